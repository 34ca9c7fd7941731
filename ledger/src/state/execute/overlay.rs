//! The entries that a transaction or a block has changed so far.

use crate::{
    codec::ShortBytes,
    state::{
        entries::{Entry, LocatedKey},
        read::{UnreadableEntry, decoded},
        tree::{Change, EntryRef, Op, Place},
    },
};
use std::collections::HashMap;

/// Places are outputs of SHA-256, so a fast seeded hash is safe. Nothing may depend on their order.
pub(super) type Seed = foldhash::fast::RandomState;

/// Encoded keys and values by place. The value is `None` if the entry was removed.
#[derive(Default)]
pub(super) struct Overlay(HashMap<Place, (ShortBytes, Option<ShortBytes>), Seed>);

impl Overlay {
    pub(super) fn reserve(&mut self, entries: usize) {
        self.0.reserve(entries);
    }

    /// `None` if the place has not changed.
    pub(super) fn get(&self, place: Place) -> Option<Option<EntryRef<'_>>> {
        let (key, value) = self.0.get(&place)?;
        Some(value.as_ref().map(|value| EntryRef { place, key, value }))
    }

    /// `None` if the place has not changed.
    pub(super) fn read<E: Entry>(
        &self,
        key: &LocatedKey,
    ) -> Option<Result<Option<E>, UnreadableEntry>> {
        self.get(key.place).map(|entry| decoded(entry, key))
    }

    pub(super) fn set(&mut self, key: LocatedKey, value: Option<ShortBytes>) {
        self.0.insert(key.place, (key.encoded, value));
    }

    pub(super) fn add(&mut self, later: Self) {
        self.0.extend(later.0);
    }

    /// Each change with its encoded key, in no order.
    pub(super) fn changes(&self) -> impl Iterator<Item = (&[u8], Change<'_>)> {
        self.0.iter().map(|(&place, (key, value))| {
            let put = value.as_ref().map(|value| Op::Put { key, value });
            let op = put.unwrap_or(Op::Remove);
            (key.as_slice(), Change { place, op })
        })
    }
}
