//! The open partition on disk: a sled database with the entries of the newest blocks.
//!
//! It takes small batches without a file and an fsync for each. It stays small, because sled scans
//! its whole file when it is opened.
//!
//! In a crash, sled loses the newest writes, and rarely it cannot be opened afterwards (sled #1533,
//! #1527). One flipped bit can make it lose entries without an error. So the extent is written last
//! and has the number of entries. Whatever does not match it is dropped, and added from the log.

use super::entry::{Extent, IndexEntry};
use super::sled_guard::{guarded, remove_database};
use super::{FORMAT_VERSION, IndexFolder, KEY_VERSION, META};
use crate::store::{Result, StoreError, format::be_u64};
use crate::units::Height;
use std::path::{Path, PathBuf};

const ENTRIES: &str = "entries";
const KEY_EXTENT: &str = "extent";
/// The entries in one value. sled would put large values into files of their own.
const CHUNK_ENTRIES: usize = 128;
const CHUNK_KEY_BYTES: usize = 12;

/// The extent and the sorted entries of the open partition, unless it is empty.
type Content = Option<(Extent, Vec<IndexEntry>)>;

#[derive(Debug)]
pub(super) struct OpenPartition {
    path: PathBuf,
    db: sled::Db,
    meta: sled::Tree,
    chunks: sled::Tree,
}

impl OpenPartition {
    /// Opens the database and reads it. Replaces one that is damaged or has an older format.
    pub fn open(folder: IndexFolder) -> Result<(Self, Content)> {
        let dir = folder.path.clone();
        match Self::try_open(folder) {
            Err(StoreError::Index { what, .. }) => {
                tracing::warn!(folder = %dir.display(), reason = what, "replacing the database of an index");
                remove_database(&dir)?;
                Self::try_open(IndexFolder::from(&dir))
            }
            other => other,
        }
    }

    fn try_open(folder: IndexFolder) -> Result<(Self, Content)> {
        let path = folder.path.clone();
        let db = folder.into_database()?;
        guarded(&path, || {
            let meta = db.open_tree(META)?;
            match meta.get(KEY_VERSION)? {
                Some(version) if *version == FORMAT_VERSION.to_be_bytes() => {}
                None if meta.is_empty() => {
                    meta.insert(KEY_VERSION, &FORMAT_VERSION.to_be_bytes())?;
                    db.flush()?;
                }
                _ => return Err(unsupported("it has an older format")),
            }
            let partition = Self {
                path: path.clone(),
                chunks: db.open_tree(ENTRIES)?,
                meta,
                db,
            };
            let content = partition.read()?;
            Ok((partition, content))
        })
    }

    fn read(&self) -> sled::Result<Content> {
        let Some(extent) = self.meta.get(KEY_EXTENT)? else {
            return self.chunks.clear().map(|()| None);
        };
        let extent = Extent::decode(&extent).ok_or_else(|| unsupported("its extent is damaged"))?;
        let mut entries = Vec::new();
        for chunk in &self.chunks {
            let (key, value) = chunk?;
            let (CHUNK_KEY_BYTES, (encoded, [])) = (key.len(), value.as_chunks()) else {
                return Err(unsupported("an entry has the wrong length"));
            };
            let base = Height(be_u64(&key, 0));
            entries.extend(encoded.iter().map(|entry| IndexEntry::decode(entry, base)));
        }
        // A crash may have left a part of a batch, which another batch has repeated since.
        entries.retain(|entry| (extent.span.first..=extent.span.last).contains(&entry.height));
        entries.sort_unstable();
        entries.dedup();
        match entries.len() as u64 == extent.entries {
            true => Ok(Some((extent, entries))),
            false => Err(unsupported("it has lost entries")),
        }
    }

    /// Adds the entries of the blocks from `base` on. `extent` describes the partition with them.
    pub fn add(&self, base: Height, entries: &[IndexEntry], extent: &Extent) -> Result<()> {
        guarded(&self.path, || {
            for (number, chunk) in (0_u32..).zip(entries.chunks(CHUNK_ENTRIES)) {
                let key = [&base.0.to_be_bytes()[..], &number.to_be_bytes()].concat();
                let encoded: Option<Vec<_>> = chunk.iter().map(|e| e.encode(base)).collect();
                let encoded =
                    encoded.ok_or_else(|| unsupported("a batch spans too many blocks"))?;
                self.chunks.insert(key, encoded.as_flattened())?;
            }
            self.meta.insert(KEY_EXTENT, extent.encode()).map(|_| ())
        })
    }

    pub fn clear(&self) -> Result<()> {
        guarded(&self.path, || {
            self.meta.remove(KEY_EXTENT)?;
            self.chunks.clear()
        })
    }

    pub fn flush(&self) -> Result<()> {
        guarded(&self.path, || self.db.flush().map(|_| ()))
    }

    pub fn bytes(&self) -> Result<u64> {
        guarded(&self.path, || self.db.size_on_disk())
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

fn unsupported(what: &str) -> sled::Error {
    sled::Error::Unsupported(what.to_owned())
}
