//! Counts the places that a block reads in its parent's state.
//!
//! The count decides whether a block is valid, so it must not depend on any cache. A place counts
//! once, also if it is empty or its transaction fails.

use super::Execution;
use crate::{
    protocol::{BLOCK_PLACES_MAX, LARGE_STATE_BYTES, LARGE_STATE_ENTRIES},
    state::tree::{EntryRef, Place, Totals},
};
use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
};

pub(super) struct PlacesRead {
    /// At most [`BLOCK_PLACES_MAX`].
    places: RefCell<BTreeSet<Place>>,
    counts: Cell<bool>,
}

impl PlacesRead {
    pub(super) fn of(parent: Totals) -> Self {
        let is_large = parent.entries >= LARGE_STATE_ENTRIES || parent.bytes >= LARGE_STATE_BYTES;
        Self {
            places: RefCell::default(),
            counts: Cell::new(is_large),
        }
    }
}

impl Execution<'_> {
    /// Whether the block has read [`BLOCK_PLACES_MAX`] places of a large state, under any protocol.
    pub fn has_read_many_places(&self) -> bool {
        self.places_read.places.borrow().len() >= BLOCK_PLACES_MAX
    }

    /// Whether the places that the block has read allow it another transaction of a user.
    pub fn has_room_for_places(&self) -> bool {
        !self.rules.limits_places || !self.has_read_many_places()
    }

    /// Runs reads that not every node makes. Fuel must bound them.
    pub(super) fn uncounted<R>(&self, read: impl FnOnce() -> R) -> R {
        let counted = self.places_read.counts.replace(false);
        let result = read();
        self.places_read.counts.set(counted);
        result
    }

    pub(super) fn read_parent<R>(
        &self,
        place: &Place,
        read: impl FnOnce(Option<EntryRef<'_>>) -> R,
    ) -> R {
        if self.places_read.counts.get() && !self.has_read_many_places() {
            self.places_read.places.borrow_mut().insert(*place);
        }
        self.parent.tree().read(place, read)
    }
}
