//! The JSON document with records in the order of their keys.

use super::{SpaceRecord, StateProof};
use serde::{Deserialize, Serialize};

/// Records of a space, sorted by the bytes of their keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RecordRange {
    pub space: String,
    pub records: Vec<ProvenRecord>,
    /// The next key of the range, as text; null if there is none. Use it as `from_key`, or with `reverse` as `to_key`.
    pub next: Option<String>,
    /// The same key in hex.
    pub next_hex: Option<String>,
    /// Whether it is proven that no record of the range is missing. A node always says false.
    pub complete: bool,
    /// The state that this answer comes from. Its own proof is that of the space.
    #[serde(flatten)]
    pub state_proof: StateProof,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ProvenRecord {
    #[serde(flatten)]
    pub record: SpaceRecord,
    /// The proof of this record in hex. Only with `?proof=true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof: Option<String>,
}
