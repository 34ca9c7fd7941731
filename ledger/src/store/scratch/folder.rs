//! Keeps a node's scratch file for its next start, which then need not load the state's snapshot.
//!
//! ```text
//! pieces    the scratch file
//! ROOT      a frame with the version, and the extents of the lists of the state with this root
//! ```
//! An index is written when all that it names is durable. It is durably removed before any of that
//! space is used again. So a crash leaves each index usable. One that is not, for any reason, is
//! removed: the snapshot has the same state. The lists must fold to its root, and a piece must
//! have its listed hash when it is first read.

use super::{FreeSpace, ScratchFile, UNPACED_BYTES, read_checked};
use crate::{
    codec,
    hash::StateRoot,
    scratch::Extent,
    state::tree::{PieceList, PieceLists, SavedTree, StateMemory, Tree, fold},
    store::{Result, disk, error::IoContext, frames, volume},
};
use std::{
    any::Any,
    fs::File,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
};

pub(super) const PIECES: &str = "pieces";
/// It changes with the encoding of a piece, a list or an index.
pub(super) const VERSION: u32 = 1;

/// The folder in which a budget's scratch file outlasts the process.
pub struct ScratchFolder {
    dir: PathBuf,
    memory: StateMemory,
    /// Oldest first.
    saved: Mutex<Vec<SavedTree>>,
}

impl ScratchFolder {
    /// Puts the scratch file of `memory` into `dir`, which nobody else may use. Of what is there, it
    /// keeps only the state with the root `wanted`. Returns `None` if that file is in use already.
    pub fn open(
        dir: &Path,
        memory: &StateMemory,
        wanted: Option<StateRoot>,
    ) -> Result<Option<Self>> {
        let unused = file_of(memory).filter(|scratch| scratch.file.get().is_none());
        let Some(scratch) = unused.filter(|scratch| scratch.kept_in.set(dir.into()).is_ok()) else {
            return Ok(None);
        };
        let found = wanted.and_then(|root| read_saved(dir, root));
        remove_indexes(dir, wanted.filter(|_| found.is_some()))?;
        let path = dir.join(PIECES);
        let saved = match found {
            Some((file, space, lists)) => {
                disk::set_len(&file, &path, space.end())?;
                *scratch.space() = space;
                scratch.file.get_or_init(|| file);
                memory.reopen(lists)
            }
            None if path.exists() => disk::remove_file(&path).map(|()| None)?,
            None => None,
        };
        Ok(Some(Self {
            dir: dir.to_owned(),
            memory: memory.clone(),
            saved: Mutex::new(Vec::from_iter(saved)),
        }))
    }

    pub fn path(&self) -> &Path {
        &self.dir
    }

    /// The saved state with this root.
    pub fn tree(&self, root: StateRoot) -> Option<Tree> {
        let saved = self.saved();
        let found = saved.iter().find(|saved| saved.tree.root() == root);
        found.map(|saved| saved.tree.clone())
    }

    /// Saves a state durably, unless it fits into memory. The states that were saved before stay
    /// until [`Self::keep_only`]. The writes are [paced](super::pace_this_thread).
    pub fn save(&self, tree: &Tree) -> Result<()> {
        let is_needed = self.memory.spare_bytes(tree.totals()).is_none();
        let is_needed = is_needed && self.tree(tree.root()).is_none();
        let Some(scratch) = file_of(&self.memory).filter(|_| is_needed) else {
            return Ok(());
        };
        let mut all = self.saved();
        let unpaced = UNPACED_BYTES.replace(Some(0));
        let saved = self.memory.save(tree, all.last());
        UNPACED_BYTES.set(unpaced);
        let (path, mut index) = (self.dir.join(tree.root().to_string()), Vec::new());
        frames::write(&mut index, &(VERSION, saved.lists())).at("encode", &path)?;
        disk::sync_data(scratch.file(), &self.dir.join(PIECES))?;
        // A write that fails may still leave the index.
        all.push(saved);
        disk::write_atomic(&path, &index)
    }

    /// Frees what only saved states with another root need.
    pub fn keep_only(&self, root: Option<StateRoot>) -> Result<()> {
        let (mut all, is_kept) = (self.saved(), |one: &SavedTree| {
            Some(one.tree.root()) == root
        });
        if !all.iter().all(is_kept) {
            remove_indexes(&self.dir, root)?;
            all.retain(is_kept);
        }
        Ok(())
    }

    fn saved(&self) -> MutexGuard<'_, Vec<SavedTree>> {
        self.saved.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(super) fn file_of(memory: &StateMemory) -> Option<&ScratchFile> {
    (memory.scratch() as &dyn Any).downcast_ref()
}

fn remove_indexes(dir: &Path, kept: Option<StateRoot>) -> Result<()> {
    let (mut names, kept) = (volume::content(dir)?, kept.map(|root| root.to_string()));
    names.retain(|name| name != PIECES && Some(name) != kept.as_ref());
    // Other files are not the node's.
    names.retain(|name| {
        name.trim_end_matches(disk::TEMPORARY_END)
            .parse::<StateRoot>()
            .is_ok()
    });
    for name in &names {
        disk::remove_file(&dir.join(name))?;
    }
    match names.is_empty() {
        true => Ok(()),
        false => disk::fsync_dir(dir),
    }
}

/// The file, its free space and the lists of a saved state. `None` if anything is wrong with them.
fn read_saved(dir: &Path, root: StateRoot) -> Option<(File, FreeSpace, PieceLists)> {
    let mut index = File::open(dir.join(root.to_string())).ok()?;
    let (VERSION, lists): (u32, Vec<Extent>) = frames::read(&mut index).ok()? else {
        return None;
    };
    let file = File::options()
        .read(true)
        .write(true)
        .open(dir.join(PIECES));
    // A process that has stopped its node may still use the file.
    let file = file.ok().filter(|file| file.try_lock().is_ok())?;
    let read = |list: Extent| {
        let bytes = read_checked(&file, list).ok()?;
        let pieces: PieceList = codec::decode_unchecked(&bytes, bytes.len()).ok()?;
        Some((list, pieces))
    };
    let lists: Vec<_> = lists.into_iter().map(read).collect::<Option<_>>()?;
    let pieces = || lists.iter().flat_map(|(_, pieces)| pieces);
    let folded = fold(&Vec::from_iter(pieces().map(|(part, _)| *part))).ok()?;
    let taken = lists.iter().map(|(list, _)| *list);
    let space = FreeSpace::around(taken.chain(pieces().map(|(_, extent)| *extent)))?;
    let is_whole = folded.root == root && space.end() <= file.metadata().ok()?.len();
    is_whole.then_some((file, space, lists))
}
