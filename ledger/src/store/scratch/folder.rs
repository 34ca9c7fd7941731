//! The folder in which a scratch file outlasts its process.
//!
//! ```text
//! pieces    the scratch file
//! ROOT      an index: a frame with the version, and the extents of the lists of one state
//! ```
//! An index is written when all that it names is durable. The caller removes it before any of that
//! space is freed. So a crash leaves each index usable.

use super::{FreeSpace, ScratchFile, UNPACED_BYTES, read_checked};
use crate::{
    hash::StateRoot,
    scratch::Extent,
    store::{Result, disk, error::IoContext, frames, volume},
};
use std::{fs::File, path::Path};

pub(super) const PIECES: &str = "pieces";
/// It changes with the encoding of a piece, a list or an index.
pub(super) const VERSION: u32 = 1;

/// The scratch file of an earlier process, and the extents of the lists that its index names.
pub(crate) struct EarlierFile {
    file: File,
    pub lists: Vec<Extent>,
}

impl EarlierFile {
    pub fn read(&self, extent: Extent) -> Option<Vec<u8>> {
        read_checked(&self.file, extent).ok()
    }
}

impl ScratchFile {
    /// Gives the file a name in `dir`. Returns false if it is in use already.
    pub(crate) fn keep_in(&self, dir: &Path) -> bool {
        self.file.get().is_none() && self.kept_in.set(dir.into()).is_ok()
    }

    /// `None` if the folder has no usable index for this root.
    pub(crate) fn find_earlier(&self, root: StateRoot) -> Option<EarlierFile> {
        let mut index = File::open(self.folder().join(root.to_string())).ok()?;
        let (VERSION, lists) = frames::read(&mut index).ok()? else {
            return None;
        };
        let path = self.folder().join(PIECES);
        let file = File::options().read(true).write(true).open(path).ok()?;
        // A process that has stopped its node may still use the file.
        file.try_lock().ok()?;
        Some(EarlierFile { file, lists })
    }

    /// Continues an earlier file, in which its lists and these pieces take space. Returns false if
    /// they cannot all be in it.
    pub(crate) fn continue_earlier(
        &self,
        EarlierFile { file, lists }: EarlierFile,
        pieces: impl Iterator<Item = Extent>,
    ) -> Result<bool> {
        let path = self.folder().join(PIECES);
        let len = file.metadata().at("read the size of", &path)?.len();
        let space = FreeSpace::around(pieces.chain(lists));
        let Some(space) = space.filter(|space| space.end() <= len) else {
            return Ok(false);
        };
        disk::set_len(&file, &path, space.end())?;
        *self.space() = space;
        Ok(self.file.set(file).is_ok())
    }

    pub(crate) fn remove_earlier(&self) -> Result<()> {
        self.remove_indexes(None)?;
        let path = self.folder().join(PIECES);
        match path.exists() {
            true => disk::remove_file(&path),
            false => Ok(()),
        }
    }

    /// Makes all writes so far durable, and then this index.
    pub(crate) fn write_index(&self, root: StateRoot, lists: &[Extent]) -> Result<()> {
        let (path, mut index) = (self.folder().join(root.to_string()), Vec::new());
        frames::write(&mut index, &(VERSION, lists)).at("encode", &path)?;
        disk::sync_data(self.file(), &self.folder().join(PIECES))?;
        disk::write_atomic(&path, &index)
    }

    /// Durably removes all indexes but one, and no file of others.
    pub(crate) fn remove_indexes(&self, kept: Option<StateRoot>) -> Result<()> {
        let mut names = volume::content(self.folder())?;
        names.retain(|name| {
            let root = name.trim_end_matches(disk::TEMPORARY_END).parse();
            root.is_ok_and(|root| Some(root) != kept)
        });
        for name in &names {
            disk::remove_file(&self.folder().join(name))?;
        }
        match names.is_empty() {
            true => Ok(()),
            false => disk::fsync_dir(self.folder()),
        }
    }
}

/// Runs `write` as if this thread were [paced](super::pace_this_thread).
pub(crate) fn paced<T>(write: impl FnOnce() -> T) -> T {
    let before = UNPACED_BYTES.replace(Some(0));
    let result = write();
    UNPACED_BYTES.set(before);
    result
}
