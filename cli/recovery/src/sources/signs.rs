//! Finds out how far a node's chain was from the files beside its block log and write-ahead log.
//!
//! None of these files contains a block, so they can only show that blocks are missing. They cannot
//! show that none is: a crash may lose their newest entries. An unreadable one shows nothing.

use client::SeenBlock;
use ledger::{
    hash::ChainId,
    store::{Index, LogRemains, index::SEALED_FOLDER, volume},
    units::Height,
};
use node_folder::config::{NodeDir, read_bytes};
use serde::{Deserialize, de::DeserializeOwned};
use std::{
    fs,
    path::{Path, PathBuf},
};

/// The database of an index has only its newest entries. A larger one has an older format.
const DATABASE_BYTES_MAX: u64 = 64 << 20;
const MARK_BYTES_MAX: u64 = 4096;

/// A file or folder that shows that the chain has committed a block.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BlockSign {
    pub height: Height,
    pub path: PathBuf,
}

impl BlockSign {
    fn of(path: PathBuf, read: impl FnOnce(&Path) -> Option<Height>) -> Option<Self> {
        let height = read(&path).filter(|height| *height > Height::GENESIS)?;
        Some(Self { height, path })
    }

    /// The newest block that the node has stored itself.
    pub fn of_stored(dir: &NodeDir) -> Option<Self> {
        #[derive(Deserialize)]
        struct Hole {
            damaged: Height,
        }
        let executed = Self::of(dir.movements(), |log| LogRemains::open(log).ok()?.last());
        // A database cannot be copied while it is written.
        if dir.is_running() {
            return executed;
        }
        let indexed = [dir.index(), dir.history()].map(|index| Self::of(index, last_indexed));
        let hole = Self::of(dir.hole(), |file| Some(read_mark::<Hole>(file)?.damaged));
        indexed.into_iter().chain([executed, hole]).max().flatten()
    }

    /// The newest block that the node or a command has verified. Another node may have sent it.
    pub(super) fn of_verified(dir: &NodeDir, chain: ChainId) -> Option<Self> {
        // A running node may be about to get that block.
        if dir.is_running() {
            return None;
        }
        let seen = Self::of(dir.path().join("newest-block.json"), |file| {
            let block = read_mark::<SeenBlock>(file)?;
            (block.chain == chain).then_some(block.height)
        });
        let kept = Self::of(dir.validators(), |_| {
            let headers = dir.kept_headers().into_values().map(|block| block.header);
            let own = headers.filter(|header| header.chain == chain);
            own.map(|header| header.height).max()
        });
        seen.max(kept)
    }
}

fn read_mark<T: DeserializeOwned>(file: &Path) -> Option<T> {
    serde_json::from_slice(&read_bytes(file, MARK_BYTES_MAX).ok()?).ok()
}

fn last_indexed(index: &Path) -> Option<Height> {
    let last_of = |name: &String| {
        let (_, last) = name.strip_suffix(".idx")?.split_once('-')?;
        last.parse().ok()
    };
    let sealed = volume::content(&index.join(SEALED_FOLDER)).unwrap_or_default();
    last_in_database(index).max(sealed.iter().filter_map(last_of).max())
}

/// Opening a database rewrites its files, so this opens a copy.
fn last_in_database(index: &Path) -> Option<Height> {
    if fs::metadata(index.join("db")).ok()?.len() > DATABASE_BYTES_MAX {
        return None;
    }
    let copy = tempfile::tempdir().ok()?;
    for name in volume::content(index).ok()? {
        let file = index.join(&name);
        if file.is_file() {
            // `fs::copy` would keep a read-only mode.
            fs::write(
                copy.path().join(name),
                read_bytes(&file, DATABASE_BYTES_MAX).ok()?,
            )
            .ok()?;
        }
    }
    Index::open(copy.path()).ok()?.up_to()
}
