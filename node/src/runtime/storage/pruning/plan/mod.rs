//! Decides which segments of the block log to remove. Pure.

use crate::config::Retention;
use ledger::{
    store::{FinishedSegment, SegmentLimits},
    units::Height,
};

/// A segment or a partition of an index has at most this share of `keep_bytes`.
const BYTES_SHARE: u64 = 16;
/// A segment has at most this share of `keep_blocks`.
const BLOCKS_SHARE: u64 = 8;
/// Each segment costs a file and two fsyncs.
const SEGMENT_BYTES_MIN: u64 = 16 << 10;
const SEGMENT_BLOCKS_MIN: u64 = 8;
/// Smaller partitions would be too many.
const PARTITION_BYTES_MIN: u64 = 4 << 20;
/// Peers that sync hold blocks up to this multiple of the limits. So none can fill the disk.
const HELD_FACTOR_MAX: u64 = 2;

/// What a node has on disk.
pub struct Stored {
    /// Oldest first.
    pub segments: Vec<FinishedSegment>,
    pub log_bytes: u64,
    pub index_bytes: u64,
    pub latest: Height,
}

/// The lowest heights that are needed.
#[derive(Clone, Copy)]
pub struct Needed {
    /// By the snapshots that the node keeps, and their pictures. 0 if it has none.
    pub by_snapshots: Height,
    /// By peers that fetch a snapshot or blocks.
    pub by_peers: Height,
}

pub fn segment_limits(limits: Retention) -> SegmentLimits {
    let share = |limit: Option<u64>, share| limit.map_or(u64::MAX, |limit| limit / share);
    SegmentLimits {
        bytes: share(limits.keep_bytes, BYTES_SHARE).max(SEGMENT_BYTES_MIN),
        blocks: share(limits.keep_blocks, BLOCKS_SHARE).max(SEGMENT_BLOCKS_MIN),
    }
}

/// How large a partition of an index may get. It stays until all its blocks are gone.
pub fn partition_bytes_max(limits: Retention, log_bytes: u64) -> u64 {
    let kept = [limits.keep_bytes, limits.keep_blocks.map(|_| log_bytes)];
    let kept = kept.into_iter().flatten().min();
    kept.map_or(u64::MAX, |bytes| {
        (bytes / BYTES_SHARE).max(PARTITION_BYTES_MIN)
    })
}

impl Stored {
    /// Adds segments that are older than all others.
    pub fn prepend(&mut self, older: &[FinishedSegment]) {
        self.log_bytes += older.iter().map(|segment| segment.bytes).sum::<u64>();
        self.segments.splice(..0, older.iter().copied());
    }

    /// The oldest segments, as many as should go.
    pub fn removable(&self, limits: Retention, needed: Needed) -> &[FinishedSegment] {
        let stretch = |limit: Option<u64>| limit.map(|limit| limit.saturating_mul(HELD_FACTOR_MAX));
        let stretched = Retention {
            keep_bytes: stretch(limits.keep_bytes),
            keep_blocks: stretch(limits.keep_blocks),
        };
        let spared = self.count_above(limits, needed.by_snapshots.min(needed.by_peers));
        let forced = self.count_above(stretched, needed.by_snapshots);
        self.segments.split_at(spared.max(forced)).0
    }

    /// Whether a segment fits in front of the block `first`, so that pruning would keep it.
    pub fn has_room_below(&self, first: Height, limits: Retention) -> bool {
        let blocks = self.latest.next().0.saturating_sub(first.0);
        let bytes =
            (self.log_bytes + self.index_bytes).saturating_add(segment_limits(limits).bytes);
        limits.keep_blocks.is_none_or(|limit| blocks < limit)
            && limits.keep_bytes.is_none_or(|limit| bytes <= limit)
    }

    /// Whether the blocks that snapshots need are more than `keep_bytes` by themselves.
    pub fn cannot_keep_to(&self, limits: Retention, needed: Needed) -> bool {
        let older = self
            .segments
            .iter()
            .filter(|segment| segment.first < needed.by_snapshots);
        let rest = self.log_bytes - older.map(|segment| segment.bytes).sum::<u64>();
        limits.keep_bytes.is_some_and(|limit| rest > limit)
    }

    /// How many segments are above the limits, and have only blocks below `needed`.
    fn count_above(&self, limits: Retention, needed: Height) -> usize {
        // The indexes shrink with the log. If all of their bytes counted, a new limit on an old
        // node would take far too many blocks.
        let with_indexes = |bytes: u64| {
            let total = u128::from(self.log_bytes) + u128::from(self.index_bytes);
            u128::from(bytes) * total / u128::from(self.log_bytes.max(1))
        };
        let mut bytes = self.log_bytes;
        let goes = |segment: &&FinishedSegment| {
            let blocks_after = self.latest.next().0.saturating_sub(segment.end.0);
            let too_many = limits
                .keep_blocks
                .is_some_and(|limit| blocks_after >= limit);
            let too_large = limits
                .keep_bytes
                .is_some_and(|limit| with_indexes(bytes) > limit.into());
            bytes -= segment.bytes;
            (too_many || too_large) && segment.end <= needed.min(self.latest)
        };
        self.segments.iter().take_while(goes).count()
    }
}

#[cfg(test)]
mod tests;
