//! JSON documents for comparing the states of two nodes.

use ledger::{hash::StateRoot, units::Height};
use serde::{Deserialize, Serialize};

/// A subtree of the state as a few parts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct StateParts {
    pub height: Height,
    /// Root of the whole state, as this node computed it.
    pub state_root: StateRoot,
    /// The canonical encoding of a list of `Part`s in hex, ordered by place. Their hashes combine to the hash of the subtree.
    pub parts_hex: String,
}

/// The first entries of a range of places.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct StateRange {
    pub height: Height,
    /// Root of the whole state, as this node computed it.
    pub state_root: StateRoot,
    /// The canonical encoding of a `RangeProof` in hex. It contains the entries.
    pub proof: String,
}
