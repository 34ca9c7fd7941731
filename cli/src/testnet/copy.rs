//! Copies files and folders, several at a time.

use ledger::store::volume;
use rayon::iter::{IntoParallelRefIterator, ParallelIterator};
use std::{fs, io, path::Path};

/// Copies a file or a folder, if it exists, without what other software has added to it.
pub fn copy(from: &Path, to: &Path) -> io::Result<()> {
    copy_with(from, to, &|from, to| fs::copy(from, to).map(|_| ()))
}

/// Like [`copy`], but both folders share the content of the files if the file system allows that. For files that are only replaced or removed,
/// and never changed.
pub fn share(from: &Path, to: &Path) -> io::Result<()> {
    copy_with(from, to, &|from, to| {
        fs::hard_link(from, to).or_else(|_| fs::copy(from, to).map(|_| ()))
    })
}

fn copy_with(
    from: &Path,
    to: &Path,
    copy_file: &(dyn Fn(&Path, &Path) -> io::Result<()> + Sync),
) -> io::Result<()> {
    if from.is_dir() {
        fs::create_dir_all(to)?;
        let mut entries: Vec<fs::DirEntry> = fs::read_dir(from)?.collect::<io::Result<_>>()?;
        entries.retain(|entry| !volume::is_foreign(&entry.file_name().to_string_lossy()));
        if volume::is_fixed(from) {
            let content = volume::content(from).map_err(io::Error::other)?;
            entries.retain(|entry| content.iter().any(|name| entry.file_name() == **name));
        }
        let copy =
            |entry: &fs::DirEntry| copy_with(&entry.path(), &to.join(entry.file_name()), copy_file);
        for_each(&entries, &copy)?;
    } else if from.exists() {
        if let Some(folder) = to.parent() {
            fs::create_dir_all(folder)?;
        }
        copy_file(from, to)?;
    }
    Ok(())
}

fn for_each(
    entries: &[fs::DirEntry],
    work: &(dyn Fn(&fs::DirEntry) -> io::Result<()> + Sync),
) -> io::Result<()> {
    entries.par_iter().try_for_each(work)
}

/// Makes a file or a folder durable, with all that it contains.
pub fn sync_tree(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        let entries: Vec<fs::DirEntry> = fs::read_dir(path)?.collect::<io::Result<_>>()?;
        for_each(&entries, &|entry| sync_tree(&entry.path()))?;
    }
    fs::File::open(path)?.sync_all()
}
