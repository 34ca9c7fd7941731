//! A read-only view of a state that may have only some of its entries, on a node that follows only some spaces.

use super::{
    State,
    entries::Entry,
    read::{UnreadableEntry, decoded},
    tree::{NotStored, PartialTree},
};
use crate::{hash::StateRoot, units::Height};

/// The state after one block, as far as this node stores it. Cloning it copies a pointer.
#[derive(Clone, Debug)]
pub struct StateView {
    height: Height,
    tree: PartialTree,
}

/// Why a view can neither return an entry nor say that there is none.
#[derive(Debug, thiserror::Error)]
pub enum ViewError {
    #[error(transparent)]
    NotStored(#[from] NotStored),
    #[error(transparent)]
    Unreadable(#[from] UnreadableEntry),
}

impl StateView {
    /// Wraps the stored parts of the state after the block at `height`.
    pub const fn new(height: Height, tree: PartialTree) -> Self {
        Self { height, tree }
    }

    /// The height of the block that produced this state.
    pub const fn height(&self) -> Height {
        self.height
    }

    /// The root of the whole state, the missing parts included.
    pub const fn root(&self) -> StateRoot {
        self.tree.root()
    }

    /// The tree, for proofs.
    pub const fn tree(&self) -> &PartialTree {
        &self.tree
    }

    /// An entry, or `None` if it does not exist.
    pub fn entry<E: Entry>(&self, name: &E::Name) -> Result<Option<E>, ViewError> {
        let key = E::key(name).located();
        Ok(self.tree.read(&key.place, |entry| decoded(entry, &key))??)
    }
}

impl From<State> for StateView {
    fn from(state: State) -> Self {
        let State { height, tree, .. } = state;
        Self::new(height, tree.into())
    }
}
