//! Stores how many bytes of the WAL were synced, to distinguish a truncated WAL from one with a torn tail.
//!
//! A torn tail consists of bytes that were never synced, so nothing that depends on them was sent. If bytes that *were* synced
//! are missing, because somebody truncated the file or the disk lost its end, the node has forgotten what it signed, and the
//! remaining records do not show it.
//!
//! So after each sync the length is written to `wal/synced`: the salt of the WAL file as u64, the length as u64, and the CRC-32
//! of both. This file is not synced itself. It never claims more than is true, and if a power failure leaves an older version,
//! that only claims less.

use super::super::{Result, disk, error::IoContext};
use std::{
    fs::{File, OpenOptions},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

pub(super) const NAME: &str = "synced";
const FILE_BYTES: usize = 20;

#[derive(Debug)]
pub(super) struct SyncedLength {
    file: File,
    path: PathBuf,
    stored: (u64, u64),
}

impl SyncedLength {
    /// Opens the file in the folder of the WAL, or creates an empty one.
    pub(super) fn open(dir: &Path) -> Result<Self> {
        let path = dir.join(NAME);
        let file = OpenOptions::new()
            .create(true)
            .truncate(false)
            .read(true)
            .write(true)
            .open(&path)
            .at("open", &path)?;
        let mut note = [0; FILE_BYTES];
        // A short or torn file says nothing.
        let stored = match file.read_exact_at(&mut note, 0) {
            Ok(()) => decode(&note).unwrap_or_default(),
            Err(_) => (0, 0),
        };
        Ok(Self { file, path, stored })
    }

    /// The number of bytes that were synced in the WAL file with this salt; 0 if unknown.
    pub(super) fn bytes_of(&self, salt: u64) -> u64 {
        let (of, bytes) = self.stored;
        if of == salt { bytes } else { 0 }
    }

    /// Stores that `bytes` bytes of the WAL file with this salt are synced.
    pub(super) fn note(&mut self, salt: u64, bytes: u64) -> Result<()> {
        if self.stored != (salt, bytes) {
            disk::write_at(&self.file, &self.path, &encode(salt, bytes), 0)?;
            self.stored = (salt, bytes);
        }
        Ok(())
    }
}

fn encode(salt: u64, bytes: u64) -> [u8; FILE_BYTES] {
    let mut note = [0; FILE_BYTES];
    note[..8].copy_from_slice(&salt.to_be_bytes());
    note[8..16].copy_from_slice(&bytes.to_be_bytes());
    let checksum = crc32fast::hash(&note[..16]);
    note[16..].copy_from_slice(&checksum.to_be_bytes());
    note
}

fn decode(note: &[u8; FILE_BYTES]) -> Option<(u64, u64)> {
    let (content, checksum) = note.split_first_chunk::<16>()?;
    let (salt, bytes) = content.split_first_chunk::<8>()?;
    let bytes: &[u8; 8] = bytes.try_into().ok()?;
    let holds = crc32fast::hash(content).to_be_bytes() == checksum;
    holds.then(|| (u64::from_be_bytes(*salt), u64::from_be_bytes(*bytes)))
}
