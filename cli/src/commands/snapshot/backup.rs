//! `snapshot export --every`: exports a node's newest snapshot again and again, and deletes old exports.
//!
//! Only the first export must succeed. A later one that fails is tried again, also with other nodes of the testnet, until it succeeds or
//! there is a newer snapshot.

use super::{
    export::{ExportArgs, SnapshotHeight, export_to_file, newest_with_picture, upload},
    location::Location,
    node_snapshot::NodeSnapshot,
    objects::BucketSnapshot,
    trust::{Trust, check_same_chain, newer_snapshot},
};
use crate::{
    api,
    context::Context,
    failure::{Failure, Result},
};
use client::paths;
use ledger::{hash::ChainId, units::Height};
use snapshot::{archive::UnverifiedArchive, manifest::Manifest};
use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

/// How often to ask for a new snapshot.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The pause after an export that failed.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// The end of the names of exported files.
const EXTENSION: &str = "tintype";

/// Where exports are kept.
enum Destination {
    /// A folder with one file for each height.
    Folder(PathBuf),
    Bucket(Location),
}

impl Destination {
    fn open(to: &str, chain: ChainId) -> Result<Self> {
        if let Some(location) = Location::parse(to)? {
            if location.height.is_some() {
                return Err(
                    Failure::usage("the URL names a height, but each export has its own")
                        .help("remove the height from the URL"),
                );
            }
            return Ok(Self::Bucket(location));
        }
        let folder = PathBuf::from(to);
        fs::create_dir_all(&folder).map_err(|e| Failure::io("cannot create", &folder, &e))?;
        exports_in(&folder, chain)?;
        Ok(Self::Folder(folder))
    }

    fn export(&self, context: &Context, source: &NodeSnapshot, args: &ExportArgs) -> Result {
        match self {
            Self::Bucket(location) => upload(context, source, location, args),
            Self::Folder(folder) => {
                let height = source.manifest.height();
                let file = folder.join(format!("{height}.{EXTENSION}"));
                if file.exists() && !args.force {
                    let shown = file.display();
                    context.out.note(&format!("{shown} already exists"));
                    return Ok(());
                }
                export_to_file(context, source, &file, args)
            }
        }
    }

    /// Deletes all but the newest `keep` exports up to `exported`. Higher ones stay and do not
    /// count, or a chain that went back with `testnet load` would lose each new export.
    fn retain(&self, keep: usize, exported: &Manifest) -> Result {
        match self {
            Self::Bucket(location) => BucketSnapshot::retain(location, keep, exported),
            Self::Folder(folder) => retain_files(folder, keep, exported),
        }
    }
}

/// Exports the named snapshot, and from then on the newest one each time the chain has `every` more blocks.
///
/// # Errors
/// If the first export fails.
pub fn run(context: &Context, args: &ExportArgs, every: u64) -> Result {
    let mut trust = args.trust.resolve(context)?;
    let client = context.client()?;
    let chain = client.get::<api::Status>(paths::STATUS)?.chain_id;
    let destination = Destination::open(&args.to, chain)?;
    if args.height == SnapshotHeight::Latest && newest_with_picture(&client)?.is_none() {
        context.out.note("waiting for the first snapshot");
        while newest_with_picture(&client)?.is_none() {
            std::thread::sleep(POLL_INTERVAL);
        }
    }
    let first = args.height.resolve(&client)?;
    let keep = args.keep.and_then(|keep| usize::try_from(keep).ok());
    let export = |height: Option<Height>, from: Height, trust: &Trust| -> Result<_> {
        let client = context.client()?;
        let newest = match height {
            Some(height) => Some(height),
            None => newest_with_picture(&client)?.filter(|height| *height >= from),
        };
        let Some(height) = newest else {
            return Ok(None);
        };
        let source = NodeSnapshot::open(client, height, trust)?;
        destination.export(context, &source, args)?;
        if let Some(keep) = keep {
            destination.retain(keep, &source.manifest)?;
        }
        Ok(Some(source.manifest))
    };
    let mut exported = export(Some(first), first, &trust)?;
    let mut next = first;
    let mut reported = String::new();
    loop {
        if let Some(manifest) = exported.take() {
            next = manifest.height().after(every);
            // The validators may change completely over time. Each snapshot is verified with the one before.
            trust = Trust::Snapshot(Box::new(manifest));
            reported.clear();
        }
        std::thread::sleep(POLL_INTERVAL);
        match export(None, next, &trust) {
            Ok(done) => exported = done,
            Err(failure) => {
                if failure.message != reported {
                    let why = &failure.message;
                    context.out.note(&format!("trying again: {why}"));
                    reported = failure.message;
                }
                std::thread::sleep(RETRY_INTERVAL);
            }
        }
    }
}

/// The height of an exported file.
fn height_of(path: &Path) -> Option<u64> {
    let is_export = path.extension().is_some_and(|end| end == EXTENSION);
    let name = path.file_stem().filter(|_| is_export)?.to_str()?;
    name.parse()
        .ok()
        .filter(|height: &u64| height.to_string() == name)
}

/// The exports in a folder, oldest first.
///
/// # Errors
/// If one is of another chain or a newer program. Damaged ones pass.
fn exports_in(folder: &Path, chain: ChainId) -> Result<Vec<(u64, PathBuf)>> {
    let failed = |e: std::io::Error| Failure::io("cannot read", folder, &e);
    let mut exports = Vec::new();
    for entry in fs::read_dir(folder).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        exports.extend(height_of(&path).map(|height| (height, path)));
    }
    exports.sort_unstable();
    for (_, path) in &exports {
        let file = fs::File::open(path).map_err(|e| Failure::io("cannot open", path, &e))?;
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
        fs::remove_file(&path).map_err(|e| Failure::io("cannot delete", &path, &e))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::snapshot::fixtures::snapshot;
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
