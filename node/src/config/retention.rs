//! The section `[ledger]`: how much of its past a node keeps.

use serde::{Deserialize, Serialize};

/// Limits for the block log and its indexes. The stricter one counts. Without any, all is kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Retention {
    /// The bytes of the block log and both indexes together.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_bytes: Option<u64>,
    /// How many of the newest blocks to keep.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_blocks: Option<u64>,
}

impl Retention {
    pub fn keeps_all(&self) -> bool {
        *self == Self::default()
    }
}
