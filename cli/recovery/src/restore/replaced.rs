//! Keeps a node of a replaced chain from starting again.
//!
//! Its answers would still verify with the old genesis, and with a quorum the old chain would go on
//! beside the new one. So a restore that takes over a folder's key writes `replaced` there.

use crate::{error::store_error, restore::report::RestoreReport, sources::nodes_in};
use client::{Error, Result};
use ledger::{keys::SecretKey, store::disk, text::shown::visible};
use node_folder::config::{NodeDir, read_bytes};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

/// More than the sentence in a mark has with the longest path.
const MARK_BYTES_MAX: u64 = 8192;

/// Marks the folders that have a key of the new chain in `new`: those of the key files, and those
/// among the sources. Records in the report which were marked, and returns warnings.
pub fn mark(
    report: &mut RestoreReport,
    new: &Path,
    keys: &[(&Path, &SecretKey)],
    sources: &[String],
) -> Vec<String> {
    let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let files = keys.iter().flat_map(|(file, _)| {
        // The file may be a link into a node's folder, or out of it.
        [std::path::absolute(file).unwrap_or_default(), real(file)]
    });
    let beside_keys = files.filter_map(|file| file.parent().map(NodeDir::new));
    let in_sources = sources
        .iter()
        .flat_map(|source| nodes_in(Path::new(source)).unwrap_or_default());
    let mut folders: BTreeMap<PathBuf, NodeDir> = beside_keys
        .chain(in_sources)
        .filter(|dir| dir.genesis_file().exists() && keys.iter().any(|(_, key)| dir.has_key(key)))
        .map(|dir| (real(dir.path()), dir))
        .collect();
    folders.remove(&real(new));
    let chain = report.chain_id.unwrap_or_default();
    let sentence = format!(
        "a restore has given its key to chain {chain} in {}\n",
        real(new).display()
    );
    let mut warnings = Vec::new();
    for (path, dir) in folders {
        let shown = path.display().to_string();
        // A damaged disk is often mounted read-only, and that must not prevent the restore.
        match disk::write_atomic(&dir.replaced(), sentence.as_bytes()) {
            Ok(()) => report.replaced.push(shown),
            Err(error) => warnings.push(format!(
                "cannot mark {shown} as replaced, so see to it that its node never starts: {error}"
            )),
        }
    }
    warnings
}

/// # Errors
/// `replaced` if the folder has the mark.
pub fn refuse(dir: &NodeDir) -> Result {
    if !dir.replaced().exists() {
        return Ok(());
    }
    let bytes = read_bytes(&dir.replaced(), MARK_BYTES_MAX).unwrap_or_default();
    let sentence = String::from_utf8_lossy(&bytes);
    let why = Some(sentence.trim()).filter(|why| !why.is_empty());
    let message = format!(
        "the chain in {} was replaced: {}",
        dir.path().display(),
        visible(why.unwrap_or("a restore has taken over its key"))
    );
    Err(Error::failed("replaced", message).help(
        "start the new chain's folder instead; if the restore was given up, start this one with \
         --resume-replaced, which removes the mark",
    ))
}

/// Lets the folder's node start again.
pub fn unmark(dir: &NodeDir) -> Result {
    if dir.replaced().exists() {
        disk::remove_file(&dir.replaced()).map_err(store_error)?;
        disk::fsync_dir(dir.path()).map_err(store_error)?;
    }
    Ok(())
}
