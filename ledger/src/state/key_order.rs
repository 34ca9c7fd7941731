//! The keys of a space in byte order. The tree places records by the hash of their key, so this is an
//! index beside it: no root covers it, and nothing proves that a range is complete.
//!
//! ```
//! use ledger::state::key_order::KeyRange;
//!
//! let range = KeyRange { prefix: b"sensor/".into(), to: Some(b"sensor/5".into()), ..KeyRange::default() };
//! assert!(range.contains(b"sensor/5") && !range.contains(b"sensor/50"));
//! ```

use super::{
    entries::{KEY_BYTES_MAX, Key, SPACE_BITS, record_subtree},
    tree::{EntryRef, Place, Prefix, Subtree, Tree},
};
use crate::codec;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, ops::Bound};

/// The keys that have a prefix and lie between two keys, which both belong to the range.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyRange {
    pub prefix: Vec<u8>,
    pub from: Option<Vec<u8>>,
    pub to: Option<Vec<u8>>,
    /// Whether the highest key comes first.
    pub reverse: bool,
}

impl KeyRange {
    pub fn contains(&self, key: &[u8]) -> bool {
        key.starts_with(&self.prefix)
            && self.from.as_deref().is_none_or(|from| from <= key)
            && self.to.as_deref().is_none_or(|to| key <= to)
    }

    /// Whether a list in this order has `first` before `second`.
    pub fn is_before(&self, first: &[u8], second: &[u8]) -> bool {
        first != second && (first < second) != self.reverse
    }

    /// The rest of the range from the key `next` on.
    #[must_use]
    pub fn continued_at(mut self, next: Vec<u8>) -> Self {
        *(if self.reverse {
            &mut self.to
        } else {
            &mut self.from
        }) = Some(next);
        self
    }

    /// The key at which a list begins to look. `None` is above all keys.
    pub fn start(&self) -> Option<Vec<u8>> {
        match self.reverse {
            true => self.to.clone().into_iter().chain(self.after_prefix()).min(),
            false => Some(
                self.from
                    .clone()
                    .unwrap_or_default()
                    .max(self.prefix.clone()),
            ),
        }
    }

    /// The lowest key after all that have the prefix.
    fn after_prefix(&self) -> Option<Vec<u8>> {
        let last = self.prefix.iter().rposition(|byte| *byte < u8::MAX)?;
        Some([&self.prefix[..last], &[self.prefix[last] + 1]].concat())
    }
}

/// The bytes with which the places of all records of a space begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SpaceId([u8; 8]);

impl SpaceId {
    pub fn of(space: &str) -> Self {
        Self(record_subtree(space))
    }
}

/// The records of each space that takes at least this much memory, the largest first. This reads
/// only nodes that are so large.
pub fn large_spaces(state: &Tree, memory_bytes_min: u64) -> Vec<(SpaceId, Tree)> {
    let records = Prefix::of(&Place([Key::RECORD; 32]), 8);
    let (mut open, mut spaces) = (Vec::from_iter(state.subtree(&records)), Vec::new());
    while let Some(subtree) = open.pop() {
        if subtree.totals().memory_bytes() < memory_bytes_min {
            continue;
        }
        let prefix = subtree.prefix();
        match prefix.bits().0.first_chunk() {
            Some(id) if prefix.bit_count() >= SPACE_BITS => {
                spaces.push((SpaceId(*id), Tree::from(subtree)));
            }
            _ => open.extend(subtree.children().into_iter().flat_map(<[_; 2]>::from)),
        }
    }
    let bytes = |(_, records): &(SpaceId, Tree)| records.totals().memory_bytes();
    spaces.sort_by_key(|space| std::cmp::Reverse(bytes(space)));
    spaces
}

/// The keys that only one of two versions of a space has, and for each whether that is `new`. They
/// come in small groups, so this keeps to any budget.
pub fn changed_keys(
    old: &Tree,
    new: &Tree,
) -> impl Iterator<Item = Vec<(Box<[u8]>, bool)>> + use<> {
    old.differing_parts(new).map(|(old, new)| {
        let changes = old.changes(&new).filter_map(|difference| {
            let entry = difference.old.xor(difference.new)?;
            match codec::decode_unchecked(entry.key, KEY_BYTES_MAX) {
                Ok(Key::Record { key, .. }) => Some((key.into(), difference.new.is_some())),
                _ => None,
            }
        });
        changes.collect()
    })
}

/// The sorted keys of one version of a space. It keeps that version in memory.
#[derive(Debug, Default)]
pub struct SortedKeys {
    records: Tree,
    keys: BTreeSet<Box<[u8]>>,
}

impl SortedKeys {
    /// Moves to another version of the space, given as its [subtree](Key::space_subtree). The first
    /// call reads all keys. Later ones take time in proportion to the differences.
    pub fn update(&mut self, space: &str, records: Option<Subtree>) {
        let records = records.map(Tree::from).unwrap_or_default();
        let key_of = |entry: EntryRef<'_>| match codec::decode_unchecked(entry.key, KEY_BYTES_MAX) {
            Ok(Key::Record { space: its, key }) if its == space => Some(key.into_boxed_slice()),
            _ => None,
        };
        if self.keys.is_empty() {
            self.keys = records.iter().filter_map(key_of).collect();
        } else {
            for difference in self.records.changes(&records) {
                match (difference.old, difference.new) {
                    (None, Some(added)) => self.keys.extend(key_of(added)),
                    (Some(removed), None) => drop(key_of(removed).map(|k| self.keys.remove(&k))),
                    _ => {}
                }
            }
        }
        self.records = records;
    }

    /// The first `limit` keys of a range.
    pub fn first(&self, range: &KeyRange, limit: usize) -> Vec<Vec<u8>> {
        let after_prefix = range.after_prefix();
        let highest = match (range.to.as_deref(), after_prefix.as_deref()) {
            (Some(to), end) if end.is_none_or(|end| to < end) => Bound::Included(to),
            (_, end) => end.map_or(Bound::Unbounded, Bound::Excluded),
        };
        let lowest = range.from.as_deref().unwrap_or_default().max(&range.prefix);
        let keys: &mut dyn Iterator<Item = &Box<[u8]>> = match range.reverse {
            true => &mut self
                .keys
                .range::<[u8], _>((Bound::Unbounded, highest))
                .rev(),
            false => &mut self
                .keys
                .range::<[u8], _>((Bound::Included(lowest), Bound::Unbounded)),
        };
        let keys = keys.take_while(|key| range.contains(key)).take(limit);
        keys.map(|key| key.to_vec()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::tree::{Change, Op};
    use proptest::{collection::vec, option, prelude::*};

    fn key() -> impl Strategy<Value = Vec<u8>> {
        vec(prop::sample::select(&[0, 1, 254, 255][..]), 0..4)
    }

    proptest! {
        #[test]
        fn each_version_gives_what_a_filter_over_all_keys_gives(
            versions in vec(vec((key(), any::<bool>()), 0..60), 1..5),
            (prefix, from, to, reverse) in (key(), option::of(key()), option::of(key()), any::<bool>()),
        ) {
            let range = KeyRange { prefix: prefix[..prefix.len() / 2].to_vec(), from, to, reverse };
            let (mut tree, mut model, mut sorted) = (Tree::default(), BTreeSet::new(), SortedKeys::default());
            for changes in versions {
                for (key, exists) in changes {
                    let name = Key::Record { space: "log".into(), key: key.clone() };
                    let encoded = name.encode();
                    let op = if exists { Op::Put { key: &encoded, value: b"v" } } else { Op::Remove };
                    tree.apply(&[Change { place: name.place(), op }]).unwrap();
                    let _ = if exists { model.insert(key) } else { model.remove(&key) };
                }
                sorted.update("log", tree.subtree(&Key::space_subtree("log")));
                let mut expected: Vec<_> = model.iter().filter(|k| range.contains(k)).cloned().collect();
                if reverse {
                    expected.reverse();
                }
                expected.truncate(7);
                prop_assert_eq!(sorted.first(&range, 7), expected);
            }
        }
    }
}
