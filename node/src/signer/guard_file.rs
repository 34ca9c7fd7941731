//! Makes a signer's guard durable with one write and one sync.
//!
//! The file has two slots, which are written in turn, so a torn write leaves the other. Its size
//! never changes, which spares the file system's journal.
//!
//! ```text
//! slot = SHA-256 of the encoding 32 ‖ length u32 ‖ encoding of (sequence u64, guard)
//! ```

use super::guard::Guard;
use ledger::{codec, hash::ChainId, store::disk::write_atomic};
use sha2::{Digest, Sha256};
use std::{
    fs::{self, File},
    io,
    os::unix::fs::{FileExt, MetadataExt},
    path::{Path, PathBuf},
};

const SLOT_BYTES: usize = 16 << 10;

pub struct GuardFile {
    file: File,
    sequence: u64,
}

impl GuardFile {
    /// A restored chain uses heights again, so each chain has a file.
    pub fn path(dir: &Path, chain: ChainId) -> PathBuf {
        dir.join(format!("guard-1-{chain}"))
    }

    /// If the file is new, or a slot is damaged, the guard does not know its floor.
    pub fn open(dir: &Path, chain: ChainId) -> io::Result<(Self, Guard)> {
        let path = Self::path(dir, chain);
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            read => read?,
        };
        let slots: Vec<_> = bytes.chunks(SLOT_BYTES).filter_map(decode).collect();
        let is_whole = slots.len() == 2;
        let newest = slots.into_iter().max_by_key(|(sequence, _)| *sequence);
        let (sequence, mut guard) = newest.unwrap_or_default();
        if !is_whole {
            guard.floor = None;
            let mut slot = encode(sequence, &guard)?;
            slot.resize(SLOT_BYTES, 0);
            write_atomic(&path, &slot.repeat(2)).map_err(io::Error::other)?;
        }
        let file = File::options().write(true).open(path)?;
        Ok((Self { file, sequence }, guard))
    }

    pub fn save(&mut self, guard: &Guard) -> io::Result<()> {
        self.sequence += 1;
        let offset = self.sequence % 2 * SLOT_BYTES as u64;
        let slot = encode(self.sequence, guard)?;
        self.file.write_all_at(&slot, offset)?;
        self.file.sync_data()?;
        // The next start would not know what was signed.
        if self.file.metadata()?.nlink() == 0 {
            return Err(io::Error::other("the guard's file was deleted"));
        }
        Ok(())
    }
}

fn encode(sequence: u64, guard: &Guard) -> io::Result<Vec<u8>> {
    let body = codec::encode(&(sequence, guard));
    let len = u32::try_from(body.len()).map_err(io::Error::other)?;
    let slot = [&Sha256::digest(&body)[..], &len.to_be_bytes(), &body].concat();
    let fits = slot.len() <= SLOT_BYTES;
    fits.then_some(slot)
        .ok_or(io::ErrorKind::FileTooLarge.into())
}

fn decode(slot: &[u8]) -> Option<(u64, Guard)> {
    let (hash, rest) = slot.split_first_chunk::<32>()?;
    let (len, rest) = rest.split_first_chunk()?;
    let body = rest.get(..u32::from_be_bytes(*len) as usize)?;
    (Sha256::digest(body)[..] == *hash).then(|| codec::decode(body, SLOT_BYTES).ok())?
}
