//! Counts the places that a block reads in its parent's state.
//!
//! The count decides whether a block is valid, so it must not depend on any cache. A place counts
//! once, also if it is empty or its transaction fails.

use super::Execution;
use crate::{
    protocol::BLOCK_PLACES_MAX,
    state::tree::{EntryRef, Place},
};
use std::{cell::RefCell, collections::BTreeSet};

/// At most [`BLOCK_PLACES_MAX`].
#[derive(Default)]
pub(super) struct PlacesRead(RefCell<BTreeSet<Place>>);

impl Execution<'_> {
    /// Whether the transactions so far have read [`BLOCK_PLACES_MAX`] places, under any protocol.
    pub fn has_read_many_places(&self) -> bool {
        self.places_read.0.borrow().len() >= BLOCK_PLACES_MAX
    }

    /// Whether the places that the block has read allow it another transaction of a user.
    pub fn has_room_for_places(&self) -> bool {
        !self.rules.limits_places || !self.has_read_many_places()
    }

    pub(super) fn read_parent<R>(
        &self,
        place: &Place,
        read: impl FnOnce(Option<EntryRef<'_>>) -> R,
    ) -> R {
        if !self.has_read_many_places() {
            self.places_read.0.borrow_mut().insert(*place);
        }
        self.parent.tree().read(place, read)
    }
}
