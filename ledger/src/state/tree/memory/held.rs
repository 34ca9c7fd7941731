//! What a block or a [long transaction](crate::state::long) holds in memory, however small the
//! cache is. So each of their pieces comes from the disk only once.
//!
//! A piece never changes, and no other gets its id. So nothing here is ever out of date.

use crate::state::tree::{EntryRef, Place, StateMemory, Tree};
use std::collections::BTreeMap;

/// The most pieces of an earlier process that one holder audits. Without instructions for SHA-256,
/// auditing all would take longer than the rest of a full block. The others have their checksums,
/// like those of this process, and a snapshot audits the ones that the block changes.
const AUDITS_MAX: usize = 32;

/// It lets go when it is dropped. A tree that is in memory adds nothing to it.
#[derive(Debug)]
pub(crate) struct Held {
    pieces: BTreeMap<u64, HeldPiece>,
    /// The key and the value, if any, by piece and place. Their pieces may take a hundred times as much.
    entries: BTreeMap<(u64, Place), Option<HeldEntry>>,
    audits_left: usize,
}

impl Default for Held {
    fn default() -> Self {
        Self {
            pieces: BTreeMap::new(),
            entries: BTreeMap::new(),
            audits_left: AUDITS_MAX,
        }
    }
}

#[derive(Debug)]
struct HeldEntry {
    memory: StateMemory,
    key: Vec<u8>,
    value: Vec<u8>,
}

impl HeldEntry {
    fn new(memory: StateMemory, entry: EntryRef<'_>) -> Self {
        let (key, value) = (entry.key.to_vec(), entry.value.to_vec());
        memory.0.hold_entry(key.len() + value.len());
        Self { memory, key, value }
    }
}

impl Drop for HeldEntry {
    fn drop(&mut self) {
        let bytes = self.key.len() + self.value.len();
        self.memory.0.release_entry(bytes);
    }
}

#[derive(Debug)]
struct HeldPiece(StateMemory, u64);

impl Drop for HeldPiece {
    fn drop(&mut self) {
        self.0.0.release(self.1);
    }
}

impl Held {
    /// Holds the piece of a place that a later block will change, and does now what it can of
    /// that block's work.
    pub fn add_changed(&mut self, tree: &Tree, place: &Place) {
        self.add_piece(tree, place);
        if let Some(piece) = tree.stored_piece(place) {
            self.entries.remove(&(piece.id, *place));
            piece.memory.0.save(piece);
        }
    }

    /// Holds the piece that reading or changing this place needs.
    pub fn add_piece(&mut self, tree: &Tree, place: &Place) {
        if let Some(piece) = tree.stored_piece(place) {
            self.pieces.entry(piece.id).or_insert_with(|| {
                piece.memory.0.hold(piece, &mut self.audits_left);
                HeldPiece(piece.memory.clone(), piece.id)
            });
        }
    }

    /// Like [`Tree::read`], and holds the entry.
    pub fn read<T>(
        &mut self,
        tree: &Tree,
        place: &Place,
        f: impl FnOnce(Option<EntryRef<'_>>) -> T,
    ) -> T {
        let piece = tree.stored_piece(place);
        let Some(piece) = piece.filter(|piece| !self.pieces.contains_key(&piece.id)) else {
            return tree.read(place, f);
        };
        let copy = |entry: EntryRef<'_>| HeldEntry::new(piece.memory.clone(), entry);
        let held = self.entries.entry((piece.id, *place));
        let held = held.or_insert_with(|| tree.read(place, |entry| entry.map(copy)));
        let place = *place;
        f(held
            .as_ref()
            .map(|HeldEntry { key, value, .. }| EntryRef { place, key, value }))
    }
}
