//! JSON documents that list the accounts and the spaces of the chain.

use super::StateProof;
use ledger::{
    hash::Address,
    state::{entries, tree::Place},
    units::{Amount, Nonce},
};
use serde::{Deserialize, Serialize};

/// A page of the accounts of the chain, in the order of their places in the state tree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Accounts {
    pub accounts: Vec<ListedAccount>,
    /// Use this as `?after=`, with the same `?height=`, to get the next page; null on the last page.
    pub next_after: Option<Place>,
    /// The state that this answer comes from.
    #[serde(flatten)]
    pub state_proof: StateProof,
}

/// An account without the state that it comes from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ListedAccount {
    /// The account's name in the genesis, if it has one.
    pub name: Option<String>,
    pub address: Address,
    pub balance: Amount,
    /// Number of transactions that the account has made.
    pub nonce: Nonce,
    /// Number of spaces and records that the account owns.
    pub entries: u64,
    /// Deposit paid when a transfer created the account.
    pub deposit: Amount,
}

impl ListedAccount {
    pub fn new(name: Option<String>, address: Address, account: &entries::Account) -> Self {
        let entries::Account {
            balance,
            nonce,
            entries,
            deposit,
        } = *account;
        Self {
            name,
            address,
            balance,
            nonce,
            entries,
            deposit,
        }
    }
}

/// A page of the spaces of the chain, in the order of their places in the state tree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Spaces {
    pub spaces: Vec<ListedSpace>,
    /// Use this as `?after=`, with the same `?height=`, to get the next page; null on the last page.
    pub next_after: Option<Place>,
    /// The state that this answer comes from.
    #[serde(flatten)]
    pub state_proof: StateProof,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ListedSpace {
    pub name: String,
    #[serde(flatten)]
    pub summary: SpaceSummary,
}

/// Who can write to a space, and how much is in it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SpaceSummary {
    /// Address of the account that created the space.
    pub owner: Address,
    /// Addresses of other accounts that can write to the space.
    pub writers: Vec<Address>,
    /// Number of changes made in the space so far.
    pub changes: u64,
    /// Number of records in the space. No proof covers it.
    pub records: u64,
}

impl SpaceSummary {
    pub fn new(space: &entries::Space, records: u64) -> Self {
        Self {
            owner: space.owner,
            writers: space.writers.clone(),
            changes: space.changes,
            records,
        }
    }
}
