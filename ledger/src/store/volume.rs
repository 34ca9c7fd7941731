//! Moves, empties and sets aside a store's folder, which may be on a volume of its own.
//!
//! A *fixed* folder is a mount point or a symbolic link. It cannot be renamed or removed without
//! losing the volume, and no file can be renamed into or out of it. So only its content changes,
//! and what is set aside stays inside it. A copy of a volume counts as fixed if it contains
//! `lost+found`, which only root may be able to remove.

use super::{Result, disk, error::IoContext};
use std::{
    fs::{self, File},
    io::ErrorKind,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

/// The file by which a node recognises a volume.
pub const ID_FILE: &str = "volume-id";
/// The folder that file systems have at their root, which only root can read.
pub const LOST_AND_FOUND: &str = "lost+found";
/// What file systems, file servers and desktops add to folders, besides hidden files.
const FOREIGN_NAMES: [&str; 8] = [
    LOST_AND_FOUND,
    "Thumbs.db",
    "desktop.ini",
    "$RECYCLE.BIN",
    "System Volume Information",
    "@eaDir",
    "#recycle",
    "#snapshot",
];

/// Whether other software adds entries of this name, such as `.DS_Store`. No store has hidden files.
///
/// This is for code that handles a folder as a whole. A reader looks only for the names it knows.
pub fn is_foreign(name: &str) -> bool {
    name.starts_with('.') || FOREIGN_NAMES.contains(&name)
}

/// Whether `dir` is on another mount than the folder that contains its name.
pub fn is_mounted(dir: &Path) -> bool {
    let parent = disk::parent_of(dir);
    let (Ok(own), Ok(outer)) = (fs::metadata(dir), fs::metadata(parent)) else {
        return false;
    };
    // A bind mount can have its parent's device. Renaming `.` always fails and changes nothing,
    // and Linux compares the mounts first.
    let crosses_mounts = || {
        let renamed = fs::rename(dir.join("."), parent.join("."));
        renamed.is_err_and(|error| error.kind() == ErrorKind::CrossesDevices)
    };
    own.is_dir() && (own.dev() != outer.dev() || crosses_mounts())
}

pub fn is_fixed(dir: &Path) -> bool {
    (dir.is_symlink() && !dir.is_file()) || is_mounted(dir) || dir.join(LOST_AND_FOUND).is_dir()
}

/// Whether this is the name of something that was set aside, such as `ledger.damaged-1`.
pub fn is_set_aside(name: &str) -> bool {
    let stem = name.trim_end_matches(|c: char| c.is_ascii_digit());
    stem.len() < name.len() && (stem.ends_with(".set-aside-") || stem.ends_with(".damaged-"))
}

/// The sorted names of the store's own files in `dir`. There are none if the folder is missing.
pub fn content(dir: &Path) -> Result<Vec<String>> {
    if !dir.try_exists().at("look for", dir)? {
        return Ok(Vec::new());
    }
    let mut names = disk::names(dir)?;
    names.retain(|name| name != ID_FILE && !is_foreign(name) && !is_set_aside(name));
    Ok(names)
}

/// Whether a store has used `dir`: a plain folder exists, or a fixed one has content.
pub fn is_used(dir: &Path) -> bool {
    match is_fixed(dir) {
        true => !content(dir).is_ok_and(|names| names.is_empty()),
        false => dir.exists(),
    }
}

/// An unused path `NAME.WORD-N` to which the files of `dir` can be renamed.
pub fn aside_path(dir: &Path, word: &str) -> Result<PathBuf> {
    match is_fixed(dir) {
        true => disk::free_name(&dir.join(dir.file_name().unwrap_or_default()), word),
        false => disk::free_name(dir, word),
    }
}

/// The folders that [`aside_path`] has named with this word.
pub fn aside_paths(dir: &Path, word: &str) -> Vec<PathBuf> {
    let start = format!("{}.{word}-", dir.file_name().unwrap_or_default().display());
    let mut paths = Vec::new();
    // The folder may have been moved onto a volume since, or copied from one.
    for folder in [disk::parent_of(dir), dir] {
        let mut names = disk::names(folder).unwrap_or_default();
        names.retain(|name| name.starts_with(&start) && is_set_aside(name));
        paths.extend(names.iter().map(|name| folder.join(name)));
    }
    paths
}

/// Moves all files of `dir` to [`aside_path`], durably, and returns that path.
///
/// In a fixed folder a crash may leave the files with the first names. Of a block log, that is a
/// valid beginning.
pub fn set_aside(dir: &Path, word: &str) -> Result<PathBuf> {
    let aside = aside_path(dir, word)?;
    if !is_fixed(dir) {
        disk::publish(dir, &aside)?;
        return Ok(aside);
    }
    disk::create_dir(&aside)?;
    for name in content(dir)?.iter().rev() {
        disk::publish(&dir.join(name), &aside.join(name))?;
        disk::fsync_dir(dir)?;
    }
    Ok(aside)
}

/// Removes a file or a plain folder, or the content of a fixed one. It may be missing.
pub fn clear(path: &Path) -> Result<()> {
    let remove = |path: &Path| match path.is_dir() {
        true => disk::remove_dir(path),
        false => disk::remove_file(path),
    };
    if !is_fixed(path) {
        return remove(path);
    }
    for name in content(path)?.iter().rev() {
        remove(&path.join(name))?;
    }
    disk::fsync_dir(path)
}

/// Moves a file or a folder to `to`, which must be missing or empty, durably. If one of them is a
/// fixed folder, the content is copied and then removed. After a crash, a second call completes it.
pub fn move_to(from: &Path, to: &Path) -> Result<()> {
    if is_fixed(from) || is_fixed(to) {
        copy_folder(from, to)?;
        clear(from)?;
    } else {
        disk::publish(from, to)?;
    }
    disk::fsync_dir(disk::parent_of(from))
}

fn copy_folder(from: &Path, to: &Path) -> Result<()> {
    disk::create_dir(to)?;
    for name in content(from)? {
        let (from, to) = (from.join(&name), to.join(&name));
        if from.is_dir() {
            copy_folder(&from, &to)?;
            continue;
        }
        // No store may find half a file under its final name.
        let temporary = disk::temporary_name(&to);
        fs::copy(&from, &temporary).at("write to", &temporary)?;
        disk::sync_all(&File::open(&temporary).at("open", &temporary)?, &temporary)?;
        disk::rename(&temporary, &to)?;
    }
    disk::fsync_dir(to)
}
