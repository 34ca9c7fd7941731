//! A node's answer about a transaction, with the operation that failed.

use ledger::units::Height;
use serde::{Deserialize, Serialize};
use std::ops::Deref;

/// A [`TransactionAnswer`](api_types::TransactionAnswer) or a [`DryRun`](api_types::DryRun) with
/// the JSON fields that these types lack. Programs construct them, so they cannot get more fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Explained<T> {
    #[serde(flatten)]
    pub answer: T,
    /// The position of the operation that failed, from 0, if the node knows it. It is not proven.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_operation: Option<u64>,
    /// What its programs did, as the node says. [`get_receipt`](crate::get_receipt) proves it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub receipt: Option<api_types::Receipt>,
    /// Each change of a balance, as the node says. A lookup and a dry run have them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub movements: Option<Vec<api_types::Movement>>,
    /// The last height at which a pending or unknown transaction can be committed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_valid: Option<Height>,
    /// Whether this is the result of an earlier call, and nothing was done twice. A call with a
    /// reference always has it.
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub repeated: Option<bool>,
    /// Only from a sender, for a result in a block: whether its proof leads to a genesis that the
    /// caller has given.
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub verified: Option<bool>,
}

impl<T> From<T> for Explained<T> {
    fn from(answer: T) -> Self {
        Self {
            answer,
            failed_operation: None,
            receipt: None,
            movements: None,
            last_valid: None,
            repeated: None,
            verified: None,
        }
    }
}

impl<T> Deref for Explained<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.answer
    }
}
