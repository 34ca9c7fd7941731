//! What a block or a [long transaction](crate::state::long) holds, however small the cache is. So
//! each of their pieces comes from the disk only once.
//!
//! A piece never changes, and no other gets its id. So nothing here is ever out of date.

use super::copies::{Copied, Copies};
use crate::state::tree::{EntryRef, Place, StateMemory, Tree};
use std::collections::BTreeMap;

/// It lets go when it is dropped. A tree that is in memory adds nothing to it.
#[derive(Debug, Default)]
pub(crate) struct Held {
    pieces: BTreeMap<u64, HeldPiece>,
    /// The entry, if any, by piece and place. Their pieces may take a hundred times as much.
    entries: BTreeMap<(u64, Place), Option<Copied>>,
    copies: Option<Copies>,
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
            piece.memory.0.save(piece.id);
        }
    }

    /// Holds the piece that reading or changing this place needs.
    pub fn add_piece(&mut self, tree: &Tree, place: &Place) {
        if let Some(piece) = tree.stored_piece(place) {
            self.pieces.entry(piece.id).or_insert_with(|| {
                piece.memory.0.hold(piece.id);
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
        let copies = (self.copies).get_or_insert_with(|| Copies::new(piece.memory.clone()));
        let copy = || tree.read(place, |entry| entry.map(|entry| copies.add(entry)));
        let copied = *self.entries.entry((piece.id, *place)).or_insert_with(copy);
        f(copied.map(|copied| copies.get(copied, *place)))
    }

    /// Call it before the reads are repeated.
    pub fn begin_run(&mut self) {
        self.copies.iter_mut().for_each(Copies::begin_run);
    }
}
