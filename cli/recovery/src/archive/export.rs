//! Copies a node's snapshot with its supplement to a file, a folder of files, or a backup's place.

use crate::{
    archive::{collect::collect, completeness::Completeness, report::ArchiveReport},
    error::{io_error, store_error, usage},
    fetch::node_snapshot::NodeSnapshot,
    files::atomic_file::AtomicFile,
    layout::{
        objects::{BucketSnapshot, check_chain, manifests},
        segments,
        supplement::Supplement,
    },
    observer::Observer,
    place::BackupPlace,
    trust::{check_same_chain, newer_snapshot},
};
use client::{Error, Result};
use ledger::{hash::ChainId, store::disk, units::Height};
use snapshot::{
    archive::{ArchiveError, ArchiveWriter, Section, UnverifiedArchive},
    manifest::Manifest,
};
use std::{
    fs,
    io::BufWriter,
    path::{Path, PathBuf},
};

const EXTENSION: &str = "tintype";

#[derive(Debug)]
pub enum Destination {
    File(PathBuf),
    /// A folder with one file for each height.
    Files(PathBuf),
    Objects(BackupPlace),
}

pub struct Exporter<'a> {
    pub to: Destination,
    /// Whether to overwrite a file, or to upload all chunks again.
    pub force: bool,
    pub observer: &'a dyn Observer,
    /// Says whether an export is complete. If it fails, nothing is written.
    pub judge: &'a (dyn Fn(&Completeness) -> Result<bool> + Sync),
}

impl Exporter<'_> {
    /// Returns `None` if the folder has this export already. A failure leaves no partial snapshot.
    pub fn export(&self, source: &mut NodeSnapshot) -> Result<Option<ArchiveReport>> {
        self.export_after(source, &|_| ())
    }

    /// Like [`Self::export`]. Before it writes, it calls `wait` with the height of the block that
    /// certifies the picture.
    pub fn export_after(
        &self,
        source: &mut NodeSnapshot,
        wait: &dyn Fn(Height),
    ) -> Result<Option<ArchiveReport>> {
        let height = source.manifest.height();
        let path = match &self.to {
            Destination::Objects(place) => {
                return self.export_with(source, wait, |source, supplement, advance| {
                    let uploaded =
                        BucketSnapshot::export(place, source, supplement, self.force, advance)?;
                    Ok(ArchiveReport::of_upload(
                        &place.name_at(height),
                        &source.manifest,
                        uploaded,
                    ))
                });
            }
            Destination::File(path) => path.clone(),
            Destination::Files(folder) => folder.join(format!("{height}.{EXTENSION}")),
        };
        if matches!(self.to, Destination::Files(_)) && path.exists() && !self.force {
            self.observer
                .note(&format!("{} already exists", path.display()));
            return Ok(None);
        }
        let mut output = AtomicFile::create(&path, self.force, self.observer)?;
        self.export_with(source, wait, |source, supplement, advance| {
            let bytes = write(source, supplement, output.file(), &path, advance)?;
            output.commit()?;
            Ok(ArchiveReport::of(
                &path.display().to_string(),
                &source.manifest,
                bytes,
            ))
        })
    }

    fn export_with(
        &self,
        source: &mut NodeSnapshot,
        wait: &dyn Fn(Height),
        store: impl FnOnce(&NodeSnapshot, Option<&Supplement>, &dyn Fn(u64)) -> Result<ArchiveReport>,
    ) -> Result<Option<ArchiveReport>> {
        let supplement = collect(source, self.observer)?;
        let found = Completeness::of(source.manifest.header(), supplement.as_ref());
        let complete = (self.judge)(&found)?;
        if let Some(supplement) = &supplement {
            wait(supplement.certified_at());
        }
        let blocks_behind = source.blocks_behind()?;
        let advance = self.observer.progress(source.manifest.totals().bytes);
        let stored = store(source, supplement.as_ref(), &*advance)?;
        let mut report = stored.with_picture(supplement.as_ref(), complete);
        report.blocks_behind = Some(blocks_behind);
        Ok(Some(report))
    }
}

impl Destination {
    /// Creates the folder for regular exports, and refuses a place of another chain.
    pub fn prepare(&self, chain: ChainId) -> Result {
        if let Self::Files(folder) | Self::Objects(BackupPlace::Folder(folder)) = self {
            disk::create_dir(folder).map_err(store_error)?;
            exports_in(folder, chain)?;
            return check_chain(&BackupPlace::Folder(folder.clone()), chain);
        }
        match self {
            Self::Objects(place) if place.height().is_some() => {
                Err(usage("the URL names a height, but each export has its own")
                    .help("remove the height from the URL"))
            }
            Self::Objects(place) => check_chain(place, chain),
            _ => Ok(()),
        }
    }

    /// Deletes all but the newest `keep` exports up to `exported`. Higher ones stay and do not
    /// count, or a chain that went back with `testnet load` would lose each new export.
    pub fn retain(&self, keep: usize, exported: &Manifest) -> Result {
        match self {
            Self::File(_) => Ok(()),
            Self::Files(folder) => retain_files(folder, keep, exported),
            Self::Objects(place) => {
                BucketSnapshot::retain(place, keep, exported)?;
                manifests(place)?
                    .first()
                    .map_or(Ok(()), |(oldest, _)| segments::delete_up_to(place, *oldest))
            }
        }
    }
}

/// Writes an archive to `file`. `path` is its final name, for errors.
fn write(
    source: &NodeSnapshot,
    supplement: Option<&Supplement>,
    file: &mut fs::File,
    path: &Path,
    advance: &dyn Fn(u64),
) -> Result<u64> {
    let failed = |error: ArchiveError| match error {
        ArchiveError::Io(error) => io_error("cannot write", path, &error),
        error => Error::failed("io", error.to_string()),
    };
    let headers =
        Some(&source.headers).filter(|headers| supplement.is_some() || !headers.is_empty());
    let mut writer =
        ArchiveWriter::begin(BufWriter::new(file), &source.manifest, headers).map_err(failed)?;
    for chunk in source.manifest.chunks() {
        let (verified, bytes) = source.fetch(chunk)?;
        writer.put(&verified, &bytes).map_err(failed)?;
        advance(chunk.totals.bytes);
    }
    if let Some(supplement) = supplement {
        supplement.write(|section| writer.put_section(section).map_err(failed))?;
    }
    if headers.is_some() {
        writer.put_section(&Section::End).map_err(failed)?;
    }
    let (flushed, bytes) = writer.finish().map_err(failed)?;
    flushed
        .get_ref()
        .sync_all()
        .map_err(|error| failed(error.into()))?;
    Ok(bytes)
}

fn height_of(path: &Path) -> Option<u64> {
    let is_export = path.extension().is_some_and(|end| end == EXTENSION);
    let name = path.file_stem().filter(|_| is_export)?.to_str()?;
    name.parse()
        .ok()
        .filter(|height: &u64| height.to_string() == name)
}

/// The exports in a folder with their heights, oldest first.
pub(crate) fn list_exports(folder: &Path) -> Result<Vec<(u64, PathBuf)>> {
    let failed = |e: std::io::Error| io_error("cannot read", folder, &e);
    let mut exports = Vec::new();
    for entry in fs::read_dir(folder).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        exports.extend(height_of(&path).map(|height| (height, path)));
    }
    exports.sort_unstable();
    Ok(exports)
}

/// Like [`list_exports`], but fails if one is of another chain or a newer program.
fn exports_in(folder: &Path, chain: ChainId) -> Result<Vec<(u64, PathBuf)>> {
    let exports = list_exports(folder)?;
    for (_, path) in &exports {
        let file = fs::File::open(path).map_err(|e| io_error("cannot open", path, &e))?;
        let name = path.to_string_lossy();
        match UnverifiedArchive::open(file).map_err(|error| error.newer()) {
            Ok(archive) => check_same_chain(&name, archive.manifest_claimed(), chain)?,
            Err(Some(found)) => return Err(newer_snapshot(&name, found)),
            Err(None) => {}
        }
    }
    Ok(exports)
}

fn retain_files(folder: &Path, keep: usize, exported: &Manifest) -> Result {
    let mut exports = exports_in(folder, exported.header().chain)?;
    exports.retain(|(height, _)| *height <= exported.height().0);
    exports.truncate(exports.len().saturating_sub(keep));
    for (_, path) in exports {
        fs::remove_file(&path).map_err(|e| io_error("cannot delete", &path, &e))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::snapshot;
    use std::collections::BTreeSet;

    #[test]
    fn an_export_of_a_newer_program_is_not_deleted() {
        let folder = tempfile::tempdir().unwrap();
        let newer = folder.path().join("1.tintype");
        fs::write(&newer, b"tintype archive\n\x40 and more").unwrap();
        fs::write(folder.path().join("2.tintype"), "").unwrap();
        let refused = retain_files(folder.path(), 1, &snapshot(2, None).manifest).unwrap_err();
        assert!(refused.message.contains("archive format 64"), "{refused}");
        assert!(newer.exists());
    }

    #[test]
    fn only_old_exports_are_deleted() {
        let folder = tempfile::tempdir().unwrap();
        let others = ["7", "07.tintype", "notes.tintype", "8.txt", "300.tintype"];
        for name in ["9.tintype", "100.tintype", "20.tintype"]
            .iter()
            .chain(&others)
        {
            fs::write(folder.path().join(name), "").unwrap();
        }
        retain_files(folder.path(), 2, &snapshot(100, None).manifest).unwrap();
        let left = fs::read_dir(folder.path()).unwrap();
        let left: BTreeSet<String> = left
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        let expected = ["100.tintype", "20.tintype"].iter().chain(&others);
        assert_eq!(left, expected.map(ToString::to_string).collect());
    }
}
