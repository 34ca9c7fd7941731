//! Fills the gaps of a mirror, in steps between which it follows the chain.
//!
//! A *round* first lists the lacking blocks that the source has, from the top down. It then executes
//! the listed ones for their movements, with a second walk from an earlier state. Each step changes
//! the rows and the table `gaps` in one transaction.
//!
//! # Trust
//! - Listed blocks lead by their hashes to the mirror's block above them. If the source lacks that,
//!   their last header is proven, and the gap keeps at least one block. So no gap closes unless
//!   hashes tie its two sides together.
//! - If they lead to the block above and not from the one below, the rows below are of an abandoned
//!   branch. The mirror records that, and stops.
//! - An executed block must have the hash that the mirror has for its height.

use super::{
    Mirror, MirrorProgress, Writer,
    cursor::{self, HistoryGap, Lacking},
    database::DATABASE_CODE,
    tables::Field,
};
use client::{Error, ErrorKind, Result};
use ledger::{block::Header, heights::within, units::Height};
use recovery::walk::{ChainSource, Walk};
use std::{
    ops::RangeInclusive,
    time::{Duration, Instant},
};

const ROUND_INTERVAL: Duration = Duration::from_secs(2);
/// A round that fails may have executed the whole chain, so each doubles the pause, up to 17 minutes.
const DOUBLINGS_MAX: u32 = 9;
const LISTED_BLOCKS_MAX: u64 = 256;

enum FillStep {
    /// Looks for gaps of this kind whose blocks the source has.
    Plan(Lacking),
    List(RangeInclusive<Height>),
    /// Looks for a state from which to execute some of these blocks.
    Rewind(RangeInclusive<Height>),
    Execute(Box<Walk>),
}

#[derive(Default)]
pub(super) struct GapFiller {
    /// The rest of the round. The last step is next.
    steps: Vec<FillStep>,
    ended_at: Option<Instant>,
    has_failed: bool,
    doublings: u32,
}

impl GapFiller {
    /// Takes a step if one is due, and returns whether the round goes on. A failure of the source
    /// is only reported, since the mirror can follow the chain with a gap.
    pub fn step(
        &mut self,
        mirror: &mut Mirror,
        source: &mut ChainSource<'_>,
        report: &dyn Fn(MirrorProgress<'_>),
    ) -> Result<bool> {
        let pause = ROUND_INTERVAL * (1 << self.doublings);
        if self.steps.is_empty() && self.ended_at.is_none_or(|at| at.elapsed() > pause) {
            self.steps
                .extend([Lacking::Movements, Lacking::Blocks].map(FillStep::Plan));
        }
        let Some(step) = self.steps.pop() else {
            return Ok(false);
        };
        let before = mirror.gaps()?;
        match step.run(mirror, source, &before) {
            Ok(next) => self.steps.extend(next),
            Err(error)
                if [DATABASE_CODE, "disk_full", "already_running"].contains(&&*error.code) =>
            {
                return Err(error);
            }
            Err(error) => {
                self.has_failed = true;
                report(MirrorProgress::NotFilled(&error));
            }
        }
        let gaps = mirror.gaps()?;
        if gaps != before {
            report(MirrorProgress::Filled(&gaps));
        }
        if self.steps.is_empty() {
            self.ended_at = Some(Instant::now());
            self.doublings = match std::mem::take(&mut self.has_failed) {
                true => DOUBLINGS_MAX.min(self.doublings + 1),
                false => 0,
            };
        }
        Ok(!self.steps.is_empty())
    }
}

impl FillStep {
    /// Returns the steps that follow from this one.
    fn run(
        self,
        mirror: &mut Mirror,
        source: &mut ChainSource<'_>,
        gaps: &[HistoryGap],
    ) -> Result<Vec<Self>> {
        let (walk, database) = (&mirror.walk, &mut *mirror.database);
        let Some(tip) = &walk.tip else {
            return Ok(Vec::new());
        };
        let next = match self {
            Self::Plan(lacks) => return plan(walk, source, gaps, lacks),
            Self::List(heights) => {
                let (start, end) = heights.into_inner();
                let first = start.max(Height(end.0.saturating_sub(LISTED_BLOCKS_MAX)));
                Writer::transaction(database, walk, |writer| {
                    writer.list(walk, &tip.block.header, source, first..=end)
                })?;
                first
                    .previous()
                    .filter(|_| first > start)
                    .map(|end| Self::List(start..=end))
            }
            Self::Rewind(heights) => walk
                .rewound(source, &heights)?
                .map(Box::new)
                .map(Self::Execute),
            Self::Execute(mut second) => {
                Writer::transaction(database, walk, |writer| writer.execute(&mut second, source))?;
                (second.height() < second.until).then_some(Self::Execute(second))
            }
        };
        Ok(Vec::from_iter(next))
    }
}

fn plan(
    walk: &Walk,
    source: &mut ChainSource<'_>,
    gaps: &[HistoryGap],
    lacks: Lacking,
) -> Result<Vec<FillStep>> {
    let wanted = within(&lacks.heights_in(gaps), &[Height(1)..=walk.height()]);
    if wanted.is_empty() {
        return Ok(Vec::new());
    }
    let mut steps = Vec::new();
    for run in source.heights(walk)? {
        let found = within(&wanted, std::slice::from_ref(&run));
        match lacks {
            Lacking::Blocks => steps.extend(found.into_iter().map(FillStep::List)),
            Lacking::Movements => steps.extend(
                found
                    .last()
                    .map(|last| FillStep::Rewind(*run.start()..=*last.end())),
            ),
        }
    }
    Ok(steps)
}

impl Writer<'_> {
    fn list(
        &mut self,
        walk: &Walk,
        tip: &Header,
        source: &mut ChainSource<'_>,
        heights: RangeInclusive<Height>,
    ) -> Result {
        let (first, mut last) = heights.into_inner();
        self.flush()?;
        let lacking = Lacking::Blocks.heights_in(&HistoryGap::read_all(self.database)?);
        let above = cursor::hash_at(self.database, last.next())?;
        let anchor = match &above {
            None => (last == tip.height).then(|| tip.hash()),
            Some(hash) => match source.header(walk, last.next())? {
                Some(child) if Field::hex(child.hash()) != *hash => {
                    return Err(other_block(last.next()));
                }
                child => child.map(|child| child.parent),
            },
        };
        if above.is_some() && anchor.is_none() {
            last = last.previous().unwrap_or_default();
        }
        // Another mirror may have filled them since the plan.
        if within(&[first..=last], &lacking) != [first..=last] {
            return Ok(());
        }
        let hash = anchor.map_or_else(|| walk.proven_hash(source, last), Ok)?;
        let parent = walk.list(source, first..=last, hash, &mut |block, _| {
            self.add(block, None)
        })?;
        let below = first.previous().unwrap_or_default();
        match cursor::hash_at(self.database, below)? {
            Some(hash) if hash != Field::hex(parent) => {
                // Without the anchor, the source may be the one with the abandoned branch.
                anchor.ok_or_else(|| other_block(below))?;
                self.end(false)?;
                cursor::mark_undone(self.database, hash, below)
            }
            _ => HistoryGap::replace(self.database, &[first..=last], Some(Lacking::Movements)),
        }
    }

    fn execute(&mut self, walk: &mut Walk, source: &mut ChainSource<'_>) -> Result {
        self.flush()?;
        let listed = Lacking::Movements.heights_in(&HistoryGap::read_all(self.database)?);
        let (next, mut filled) = (walk.height().next(), Vec::new());
        let skipped = walk.step(source, &mut |block, movements| {
            let (header, height) = (&block.block.header, block.block.header.height);
            if movements.is_none() || !listed.iter().any(|range| range.contains(&height)) {
                return Ok(());
            }
            if cursor::hash_at(self.database, height)? != Some(Field::hex(header.hash())) {
                return Err(other_block(height));
            }
            filled.push(height..=height);
            self.add(block, movements)
        })?;
        HistoryGap::replace(self.database, &filled, None)?;
        skipped
            .map(drop)
            .ok_or_else(|| not_verified(format!("block {next} of the source cannot be executed")))
    }
}

fn other_block(height: Height) -> Error {
    not_verified(format!(
        "the source has another block {height} than the mirror"
    ))
}

fn not_verified(message: String) -> Error {
    Error::new(ErrorKind::NotVerified, "verification_failed", message)
}
