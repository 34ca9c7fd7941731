//! Verifies a whole backup: it rehearses a restore to the end, and reads every older snapshot.

use crate::{
    RecoveryOptions,
    archive::{export::list_exports, stored::StoredSnapshot},
    layout::{
        objects::{BucketSnapshot, manifests},
        segments::{self, BlockSegment},
    },
    place::BackupPlace,
    restore::replay::{Recovery, recover},
    trust::{Trust, invalid_snapshot},
};
use client::Result;
use ledger::units::Height;
use std::{collections::BTreeSet, path::Path};

/// How many chunks are in memory.
const BATCH_CHUNKS: usize = 16;

/// Returns the height from which on every height can be restored, and the rehearsed recovery.
///
/// # Errors
/// `NotVerified` for any damage, also if a restore would get around it.
pub fn rehearse(name: &str, options: &RecoveryOptions) -> Result<(Height, Recovery)> {
    let recovery = recover(&[name.to_owned()], options, None)?;
    if let Some(why) = recovery
        .warnings
        .iter()
        .chain(&recovery.completeness.lost)
        .chain(&recovery.completeness.damage)
        .next()
    {
        let help = format!(
            "a restore still reaches height {}; start a new backup in another place",
            recovery.last.height
        );
        return Err(invalid_snapshot(name, why).help(help));
    }
    let (place, mut from) = (BackupPlace::open(name)?, recovery.snapshot_height);
    match &place {
        BackupPlace::Folder(path) if path.is_dir() => read_exports(path)?,
        BackupPlace::Folder(_) => return Ok((from, recovery)),
        BackupPlace::Bucket(..) => {}
    }
    let firsts = segments::list(&place)?;
    let (first_block, mut seen) = (firsts.first().copied(), BTreeSet::new());
    let after_gaps = recovery.completeness.missed.last().map(|gap| gap.to);
    for listed in manifests(&place)?
        .into_iter()
        .filter(|(height, _)| *height < recovery.snapshot_height)
    {
        let mut read = || {
            let snapshot = BucketSnapshot::open_listed(&place, listed, &Trust::SelfSigned)?;
            let unseen = snapshot
                .manifest
                .chunks()
                .iter()
                .filter(|chunk| seen.insert(chunk.hash));
            for batch in Vec::from_iter(unseen.copied()).chunks(BATCH_CHUNKS) {
                snapshot
                    .fetch(batch)
                    .into_iter()
                    .try_for_each(|chunk| chunk.map(drop))?;
            }
            check_parent_of_next(&place, &firsts, &snapshot)?;
            snapshot.supplement()
        };
        match read() {
            Ok(_)
                if first_block.is_some_and(|first| first <= listed.0.next())
                    && Some(listed.0) >= after_gaps =>
            {
                from = from.min(listed.0)
            }
            // Otherwise a running backup has deleted it meanwhile.
            Err(failure) if manifests(&place)?.contains(&listed) => return Err(failure),
            _ => {}
        }
    }
    Ok((from, recovery))
}

/// Only the newest snapshot is verified from the root of trust. The blocks tie an older one to it.
fn check_parent_of_next(
    place: &BackupPlace,
    segments: &BTreeSet<Height>,
    snapshot: &BucketSnapshot,
) -> Result {
    let height = snapshot.manifest.height();
    let Some(first) = segments.range(..=height.next()).next_back() else {
        return Ok(());
    };
    let segment = BlockSegment::read(place, *first)?;
    let next = segment.get(height.next());
    if next.is_some_and(|next| next.block.header.parent != snapshot.manifest.block()) {
        let why = "the backup's blocks do not continue from it";
        return Err(invalid_snapshot(&place.name_at(height), &why));
    }
    Ok(())
}

fn read_exports(folder: &Path) -> Result {
    for (_, file) in list_exports(folder)? {
        let read = || {
            let mut stored = StoredSnapshot::open(&file.to_string_lossy(), &Trust::SelfSigned)?;
            stored.for_each_chunk(&mut |_| Ok(()))?;
            stored.supplement()
        };
        // A running export may have deleted it meanwhile.
        if let Err(failure) = read()
            && file.exists()
        {
            return Err(failure);
        }
    }
    Ok(())
}
