//! The blocks that a backup lacks because the nodes had pruned them before it could fetch them.
//!
//! The empty object `gaps/FROM-TO` records each gap. It is written after the snapshot of height
//! `TO`, and the blocks go on from there.

use crate::place::BackupPlace;
use client::Result;
use ledger::units::Height;
use serde::Serialize;
use std::fmt;

const GAPS: &str = "gaps";

/// Missing blocks, both ends included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct BlockGap {
    pub from: Height,
    pub to: Height,
}

impl BlockGap {
    pub(crate) fn record(self, place: &BackupPlace) -> Result {
        let name = format!("{GAPS}/{:020}-{:020}", self.from.0, self.to.0);
        place.put(vec![(name, Vec::new())])
    }

    /// All recorded gaps, lowest first.
    pub(crate) fn list(place: &BackupPlace) -> Result<Vec<Self>> {
        let parse = |name: &str| {
            let (from, to) = name.split_once('-')?;
            let (from, to) = (from.parse().ok()?, to.parse().ok()?);
            (Height::GENESIS < from && from <= to).then_some(Self { from, to })
        };
        let mut gaps = Vec::new();
        place.list(GAPS, &mut |name, _| gaps.extend(parse(name)))?;
        gaps.sort_unstable();
        Ok(gaps)
    }

    pub(crate) fn contains(self, height: Height) -> bool {
        (self.from..=self.to).contains(&height)
    }
}

impl fmt::Display for BlockGap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { from, to } = self;
        write!(
            f,
            "the backup fell behind the nodes' pruning, and lacks blocks {from} to {to}"
        )
    }
}
