//! Chooses sealed partitions to write again as one, and merges their entries.
//!
//! A lookup searches every partition, so neighbours of similar size are merged: the size tiers of
//! a log-structured merge tree. An entry is written once for each tier. Only neighbours are merged,
//! so each partition has consecutive blocks and is deleted whole.

use super::entry::{Extent, IndexEntry};
use crate::{store::Result, units::Height};
use std::{
    cmp::Reverse,
    collections::{BinaryHeap, binary_heap::PeekMut},
    ops::Range,
};

const PARTITIONS_PER_MERGE: usize = 8;
/// A tier ends with the last partition that has at least this share of its largest one.
const TIER_SHARE: u64 = 4;

/// The partitions to write again as one, without the blocks below `from`. Together they have at
/// most `entries_max` entries, unless it is only the oldest one, which loses some.
pub(super) fn choose(extents: &[Extent], from: Height, entries_max: u64) -> Option<Range<usize>> {
    let oldest = extents.first()?;
    // A smaller one goes soon enough. This one was merged before the limit was set or lowered.
    if oldest.entries > entries_max && oldest.span.first < from {
        return Some(0..1);
    }
    let fits = |group: &[Extent]| {
        let entries: u64 = group.iter().map(|extent| extent.entries).sum();
        let blocks: u64 = group.iter().map(|extent| extent.span.blocks()).sum();
        entries <= entries_max && u32::try_from(blocks).is_ok()
    };
    let (mut start, mut rest) = (0, extents);
    loop {
        let largest = rest.iter().map(|extent| extent.entries).max()?;
        let last = rest
            .iter()
            .rposition(|extent| extent.entries >= largest / TIER_SHARE)?;
        let (tier, smaller) = rest.split_at(last + 1);
        if let Some(at) = tier.windows(PARTITIONS_PER_MERGE).position(fits) {
            return Some(start + at..start + at + PARTITIONS_PER_MERGE);
        }
        (start, rest) = (start + tier.len(), smaller);
    }
}

/// Merges sorted entries.
pub(super) fn merged(
    mut sources: Vec<impl Iterator<Item = Result<IndexEntry>>>,
) -> Result<impl Iterator<Item = Result<IndexEntry>>> {
    let mut heads = BinaryHeap::new();
    for (index, source) in sources.iter_mut().enumerate() {
        let first = source.next().transpose()?;
        heads.extend(first.map(|entry| Reverse((entry, index))));
    }
    Ok(std::iter::from_fn(move || {
        let mut head = heads.peek_mut()?;
        let Reverse((entry, index)) = *head;
        match sources[index].next() {
            Some(Ok(after)) => *head = Reverse((after, index)),
            Some(Err(error)) => return Some(Err(error)),
            None => drop(PeekMut::pop(head)),
        }
        Some(Ok(entry))
    }))
}

#[cfg(test)]
mod tests {
    use super::super::entry::Span;
    use super::*;
    use crate::hash::Hash;

    #[test]
    fn partitions_stay_few_and_are_rarely_written_again_whatever_their_sizes() {
        let patterns: [&[u64]; 5] = [&[1], &[0], &[1, 3], &[1, 1, 1, 1, 1, 1, 1, 5], &[900, 1, 0]];
        for sizes in patterns {
            let (mut extents, mut added, mut written) = (Vec::<Extent>::new(), 0, 0);
            for (height, size) in (1..=20_000).map(Height).zip(sizes.iter().cycle()) {
                let span = Span {
                    first: height,
                    last: height,
                    last_hash: Hash::default(),
                };
                let entries = size * 16_384;
                added += entries;
                extents.push(Extent { span, entries });
                while let Some(group) = choose(&extents, Height(1), u64::MAX) {
                    let entries = extents[group.clone()].iter().map(|e| e.entries).sum();
                    let span = Span {
                        last: extents[group.end - 1].span.last,
                        ..extents[group.start].span
                    };
                    written += entries;
                    extents.splice(group, [Extent { span, entries }]);
                }
                assert!(extents.len() <= 45, "{sizes:?}: {}", extents.len());
            }
            assert!(written <= added * 8, "{sizes:?}: {written} for {added}");
        }
    }
}
