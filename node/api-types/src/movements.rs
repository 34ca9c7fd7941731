//! JSON documents about the changes of balances.

use super::HeightRange;
use ledger::{
    hash::{Address, TxId},
    movement::{self, MovementKind},
    units::{Amount, Height, TimestampMs},
};
use serde::{Deserialize, Serialize};

/// One reason for which balances have changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Movement {
    /// `transfer`, `fee`, `deposit`, `refund` of a deposit, or `payout` of a program. Later versions
    /// may add kinds.
    pub kind: String,
    /// The account that pays. Null for a refund.
    pub from: Option<Address>,
    /// The account that receives. Null for a deposit, which its entry keeps.
    pub to: Option<Address>,
    pub amount: Amount,
    /// Only from a client, in an event or a statement. It is false: no proof covers a movement.
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub verified: Option<bool>,
}

impl From<movement::Movement> for Movement {
    fn from(one: movement::Movement) -> Self {
        Self {
            kind: one.kind.name().into(),
            from: one.from,
            to: one.to,
            amount: one.amount,
            verified: None,
        }
    }
}

impl Movement {
    pub fn is(&self, kind: MovementKind) -> bool {
        self.kind == kind.name()
    }

    /// What it adds to the balance of an account.
    pub fn change_of(&self, account: &Address) -> i128 {
        let part = |side: Option<Address>| i128::from(side == Some(*account));
        i128::from(self.amount.0) * (part(self.to) - part(self.from))
    }
}

/// A movement, and its transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct PlacedMovement {
    /// Id of the transaction.
    pub id: TxId,
    pub height: Height,
    /// Position of the transaction in its block, from 0.
    pub index: u32,
    /// The block's time, in milliseconds since the Unix epoch.
    pub time: TimestampMs,
    #[serde(flatten)]
    pub movement: Movement,
    /// What a transfer is for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memo: Option<String>,
    /// The reference of the transaction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reference: Option<String>,
}

/// A page of the movements of an account. No proof covers it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AccountMovements {
    /// Newest first.
    pub movements: Vec<PlacedMovement>,
    /// Use this as `?before=` to get the next page; null on the last page.
    pub next: Option<String>,
    /// The first height of the period. It is `until` + 1 if the period has no block.
    pub since: Height,
    /// The last height of the period.
    pub until: Height,
    /// Whether no later block can belong to the period: `until` was a height, or a time after which
    /// the node has a block.
    #[serde(default)]
    pub closed: bool,
    /// The heights of the period of which the node may lack movements, lowest first. Of these it
    /// lists the transfers, if it has the blocks.
    pub missing: Vec<HeightRange>,
}
