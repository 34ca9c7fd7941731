//! Tests of the store. They damage real files. Crashes and disk errors are injected by `disk::fault` at the n-th change of the
//! disk, so a test can go through all of them.

mod disk;
mod fixtures;
mod index;
mod log;
mod log_crashes;
mod log_damage;
mod prepend;
mod prune;
mod records;
mod records_faults;
mod volume;
mod wal;

use super::format::{FileHeader, FileKind, RecordKind};
use super::records::RecordFile;
use super::scan::TornTail;
use super::{Log, LogOptions, Result};
use crate::hash::{Domain, Hash, hash};
use crate::units::Height;
use std::fs;
use std::path::Path;

const EIO: i32 = 5;
const ENOSPC: i32 = 28;

/// The height and the payload of a record.
type Entry = (u64, Vec<u8>);

/// Creates a record file of the WAL's kind, without records.
fn new_file(path: &Path) -> Result<RecordFile> {
    RecordFile::prepare(path, FileHeader::new(FileKind::Wal, 0, None))?.publish(path)
}

fn put(file: &mut RecordFile, height: u64, payload: &[u8]) -> Result<u64> {
    file.append(RecordKind::Promise, height, &[payload])
}

/// Opens a record file and returns its records.
fn entries(path: &Path) -> Result<(RecordFile, Vec<Entry>, Option<TornTail>)> {
    let mut entries = Vec::new();
    let (file, torn_tail) = RecordFile::open(path, FileKind::Wal, |record| {
        entries.push((record.height, record.payload.to_vec()));
        Ok(())
    })?;
    Ok((file, entries, torn_tail))
}

/// Payloads of different lengths. Some are empty.
fn payload(height: u64) -> Vec<u8> {
    let len = usize::try_from(height * 7 % 41).unwrap();
    (0..len).map(|i| u8::try_from(i).unwrap() ^ 0x5A).collect()
}

fn block_hash(height: u64) -> Hash {
    hash(Domain::Header, &height.to_be_bytes())
}

/// Segments with only a few blocks.
const SMALL: LogOptions = LogOptions {
    segment_bytes_max: 400,
};

fn append_blocks(log: &mut Log, heights: impl IntoIterator<Item = u64>) -> Result<()> {
    for height in heights {
        log.append(Height(height), &block_hash(height), &payload(height))?;
        log.sync()?;
    }
    Ok(())
}

/// Creates a log with small segments and blocks of these heights.
fn make_log(dir: &Path, heights: impl IntoIterator<Item = u64>) {
    let (mut log, _) = Log::open_with(dir, SMALL).unwrap();
    append_blocks(&mut log, heights).unwrap();
}

/// The names and contents of all files in a folder.
fn files(dir: &Path) -> Vec<(String, Vec<u8>)> {
    super::disk::names(dir)
        .unwrap()
        .into_iter()
        .map(|name| {
            let bytes = fs::read(dir.join(&name)).unwrap();
            (name, bytes)
        })
        .collect()
}

/// Replaces the content of a folder by these files.
fn restore(dir: &Path, files: &[(String, Vec<u8>)]) {
    let _ = fs::remove_dir_all(dir);
    fs::create_dir_all(dir).unwrap();
    for (name, bytes) in files {
        fs::write(dir.join(name), bytes).unwrap();
    }
}
