//! Looks for files of a newer program in a store's folder, without changing anything.
//!
//! Only the first bytes of a manifest, chunk or patch are read. If they name a newer version,
//! the checksum decides whether that is damage. Damage and failed reads are left to the store.

use super::{
    INCOMPLETE, TARGET,
    disk::{self, Content, NEWER_BYTES_MAX},
    locations::hashes_in,
    patches,
};
use crate::{chunk::newer_form, manifest::newer_version};
use ledger::{newer::NewerData, store::StoreError};
use rayon::iter::{IndexedParallelIterator, IntoParallelRefIterator, ParallelIterator};
use std::{
    fs::File,
    io::Read,
    path::{Path, PathBuf},
};

/// A large store has a hundred thousand chunks, and a start must not wait for a read of each. A later
/// form of chunks shows in the format of their manifests, too.
const CHECKED_FILES_MAX: usize = 4096;

/// The folder of a store in which no file is too new for this program.
#[derive(Debug)]
pub struct SupportedFolder(pub(super) PathBuf);

impl SupportedFolder {
    /// Fails only with [`StoreError::Newer`]. The folder need not exist, and its node may run.
    pub fn check(dir: &Path) -> Result<Self, StoreError> {
        let manifest = |path: &Path| find_newer(path, newer_version);
        check_each(&dir.join("manifests"), manifest)?;
        check_each(&dir.join(INCOMPLETE), manifest)?;
        check_each(&dir.join("parts"), manifest)?;
        let target = dir.join("sync").join(TARGET);
        StoreError::refuse_newer(&target, manifest(&target))?;
        check_each(&dir.join("chunks"), |path| find_newer(path, newer_form))?;
        check_each(&dir.join("patches"), |path| {
            patches::find_newer(open(path)?)
        })?;
        Ok(Self(dir.to_owned()))
    }
}

fn check_each(
    folder: &Path,
    find: impl Fn(&Path) -> Option<NewerData> + Sync,
) -> Result<(), StoreError> {
    let files = hashes_in(folder).unwrap_or_default();
    files
        .par_iter()
        .take(CHECKED_FILES_MAX)
        .try_for_each(|(_, path)| StoreError::refuse_newer(path, find(path)))
}

fn find_newer(path: &Path, is_newer: fn(&[u8]) -> Option<NewerData>) -> Option<NewerData> {
    let mut start = [0; 8];
    open(path)?.read_exact(&mut start).ok()?;
    is_newer(&start)?;
    match disk::read(path, NEWER_BYTES_MAX).ok()? {
        Content::Intact(content) => is_newer(&content),
        Content::Missing | Content::Damaged(_) => None,
    }
}

/// Opens only a regular file, because anything else could block.
fn open(path: &Path) -> Option<File> {
    path.is_file().then(|| File::open(path).ok())?
}
