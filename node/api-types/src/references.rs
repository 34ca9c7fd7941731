//! JSON documents about references and the unit. Each has the record that proves it.

use super::Record;
use ledger::{
    codec,
    currency::Unit,
    hash::{Hash, TxId},
    reference::{self, AppliedReference},
    units::{Amount, Height},
};
use serde::Serialize;

/// The transaction that was applied under a reference.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Reference {
    pub id: TxId,
    /// The height of its block.
    pub height: Height,
    /// The SHA-256 of its encoded operations before the reference.
    pub operations_hash: Hash,
    /// The sum of its payments.
    pub paid: Amount,
    pub record: Record,
}

impl Reference {
    /// The advice that goes with the answer that a reference is unused.
    pub const ABSENCE_HELP: &str = "a transaction with this reference may still be pending; sending it again with the same reference is safe";

    /// Whether the record with this name would store a reference.
    pub fn is_stored_at(space: &str, key: &[u8]) -> bool {
        space == reference::SPACE && key.contains(&b'/')
    }

    /// `None` if the record is not that of a reference.
    pub fn of(record: Record) -> Option<Self> {
        let value = hex::decode(&record.record.value_hex).ok()?;
        let applied: AppliedReference = codec::decode(&value, value.len()).ok()?;
        Some(Self {
            id: applied.id,
            height: record.record.written_at,
            operations_hash: applied.operations_hash,
            paid: applied.paid,
            record,
        })
    }
}

/// How people write the chain's amounts. With EUR and two decimals, the amount 1250 is 12.50 EUR.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ChainUnit {
    pub symbol: String,
    pub decimals: u8,
    pub record: Record,
}

impl ChainUnit {
    /// `None` if the record is not that of a unit.
    pub fn of(record: Record) -> Option<Self> {
        let unit: Unit = serde_json::from_str(record.record.value.as_ref()?).ok()?;
        Some(Self {
            symbol: unit.symbol().into(),
            decimals: unit.decimals(),
            record,
        })
    }
}
