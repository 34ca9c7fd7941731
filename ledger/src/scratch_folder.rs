//! Keeps a node's scratch file for its next start, which then need not load the state's snapshot.
//!
//! The lists that an earlier process has left must fold to the wanted root, and a piece must have its
//! listed hash when it is first read. A file that cannot be used is removed: the snapshot has the
//! same state.

use crate::{
    codec,
    hash::StateRoot,
    state::tree::{PieceList, PieceLists, SavedTree, StateMemory, Tree, fold},
    store::{
        Result,
        scratch::{EarlierFile, ScratchFile, paced},
    },
};
use std::{
    any::Any,
    path::Path,
    sync::{Mutex, MutexGuard, PoisonError},
};

/// The states that outlast the process in the scratch file of a budget.
pub struct ScratchFolder {
    memory: StateMemory,
    /// Oldest first.
    saved: Mutex<Vec<Saved>>,
}

struct Saved {
    pieces: SavedTree,
    /// False after a failed write of the index. Such a write may still leave one, so the pieces stay.
    has_index: bool,
}

impl Saved {
    fn root(&self) -> StateRoot {
        self.pieces.tree.root()
    }
}

impl ScratchFolder {
    /// Puts the scratch file of `memory` into `dir`, which nobody else may use. Of what is there, it
    /// keeps only the state with the root `wanted`. Returns `None` if that file is in use already.
    pub fn open(
        dir: &Path,
        memory: &StateMemory,
        wanted: Option<StateRoot>,
    ) -> Result<Option<Self>> {
        let Some(file) = file_of(memory).filter(|file| file.keep_in(dir)) else {
            return Ok(None);
        };
        file.remove_indexes(wanted)?;
        let mut saved = None;
        if let Some(root) = wanted
            && let Some(earlier) = file.find_earlier(root)
            && let Some(lists) = read_lists(&earlier, root)
            && let pieces = lists.iter().flat_map(|(_, pieces)| pieces)
            && file.continue_earlier(earlier, pieces.map(|(_, extent)| *extent))?
        {
            saved = memory.reopen(lists).map(|pieces| Saved {
                pieces,
                has_index: true,
            });
        } else {
            file.remove_earlier()?;
        }
        Ok(Some(Self {
            memory: memory.clone(),
            saved: Mutex::new(Vec::from_iter(saved)),
        }))
    }

    /// The saved state with this root.
    pub fn tree(&self, root: StateRoot) -> Option<Tree> {
        let saved = self.saved();
        let found = saved.iter().find(|saved| saved.root() == root);
        found.map(|saved| saved.pieces.tree.clone())
    }

    /// Saves a state durably, unless it fits into memory. The states that were saved before stay
    /// until [`Self::keep_only`]. The writes leave the disk free half of the time.
    pub fn save(&self, tree: &Tree) -> Result<()> {
        let is_needed = self.memory.spare_bytes(tree.totals()).is_none();
        let Some(file) = file_of(&self.memory).filter(|_| is_needed) else {
            return Ok(());
        };
        let mut all = self.saved();
        let earlier = all.iter().position(|saved| saved.root() == tree.root());
        let position = earlier.unwrap_or_else(|| {
            let newest = all.last().map(|saved| &saved.pieces);
            let pieces = paced(|| self.memory.save(tree, newest));
            all.push(Saved {
                pieces,
                has_index: false,
            });
            all.len() - 1
        });
        let saved = &mut all[position];
        if !saved.has_index {
            file.write_index(tree.root(), &saved.pieces.lists())?;
            saved.has_index = true;
        }
        Ok(())
    }

    /// Frees what only saved states with another root need.
    pub fn keep_only(&self, root: Option<StateRoot>) -> Result<()> {
        let mut all = self.saved();
        let is_kept = |one: &Saved| Some(one.root()) == root;
        if let Some(file) = file_of(&self.memory).filter(|_| !all.iter().all(is_kept)) {
            file.remove_indexes(root)?;
            all.retain(is_kept);
        }
        Ok(())
    }

    /// Makes the next start load its state from the snapshot. This process keeps its pieces.
    pub fn discard(&self) {
        file_of(&self.memory).inspect(|file| file.remove_name());
    }

    fn saved(&self) -> MutexGuard<'_, Vec<Saved>> {
        self.saved.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) fn file_of(memory: &StateMemory) -> Option<&ScratchFile> {
    (memory.scratch() as &dyn Any).downcast_ref()
}

/// `None` unless they are the lists of the state with this root.
fn read_lists(earlier: &EarlierFile, root: StateRoot) -> Option<PieceLists> {
    let read = |list: &_| {
        let bytes = earlier.read(*list)?;
        let pieces: PieceList = codec::decode_unchecked(&bytes, bytes.len()).ok()?;
        Some((*list, pieces))
    };
    let lists: PieceLists = earlier.lists.iter().map(read).collect::<Option<_>>()?;
    let pieces = lists.iter().flat_map(|(_, pieces)| pieces);
    let folded = fold(&Vec::from_iter(pieces.map(|(part, _)| *part))).ok()?;
    (folded.root == root).then_some(lists)
}
