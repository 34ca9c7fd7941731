//! Which old blocks a node can send.

use ledger::units::Height;
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;

/// The heights that a node has blocks for, and those that restores have undone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct PastHeights {
    /// The blocks of this chain and of those that it continues, lowest first. Ranges may touch.
    pub blocks: Vec<HeightRange>,
    /// The heights at which a replaced chain had other blocks.
    pub undone: Vec<HeightRange>,
}

/// Consecutive heights, both ends included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct HeightRange {
    pub from: Height,
    pub to: Height,
}

impl From<&RangeInclusive<Height>> for HeightRange {
    fn from(range: &RangeInclusive<Height>) -> Self {
        let (from, to) = (*range.start(), *range.end());
        Self { from, to }
    }
}
