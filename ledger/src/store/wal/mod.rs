//! The write-ahead log (WAL) of consensus: everything that this node has signed, made durable before it is sent.
//!
//! An entry in the WAL is a *promise*: the node must never sign anything that contradicts it.
//!
//! The WAL is a single record file ([`super::records`]) with the name `promises`. Its first record, the head, says what the node
//! may have signed before the other records: nothing ever, as `tintype init` writes it, or anything up to some height. The file
//! always has its head, and it is never missing for a moment, because it is only replaced by renaming a complete and synced file.
//! So **a missing file means that the node was wiped**, and may have signed something that it no longer knows. [`Wal::open`]
//! reports this and does not create a file.
//!
//! The WAL does not interpret its entries: they are bytes with a height. A file that is shorter than before is damaged, not torn
//! (`synced_length`), and its node must not sign either.

mod remains;
mod synced_length;

pub use remains::WalRemains;

use super::error::{IoContext, StoreError};
use super::format::{FileHeader, FileKind, RecordHeader, RecordKind};
use super::records::{FailureLatch, RecordFile};
use super::scan::{self, TornTail};
use super::{Result, disk};
use crate::units::Height;
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use synced_length::SyncedLength;

/// The size at which the WAL is rewritten without the entries that are no longer needed. A start reads all of it.
pub const WAL_BYTES_MAX: u64 = 8 << 20;
pub(super) const NAME: &str = "promises";
/// The files of a WAL. Copied in this order while it grows, the copy does not look truncated.
pub const FILE_NAMES: [&str; 2] = [synced_length::NAME, NAME];

const NEVER_SIGNED: u8 = 0;
const SIGNED_UP_TO: u8 = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WalOptions {
    /// The size at which [`Wal::advance`] rewrites the file.
    pub bytes_max: u64,
}

impl Default for WalOptions {
    fn default() -> Self {
        Self {
            bytes_max: WAL_BYTES_MAX,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WalEntry {
    pub height: Height,
    pub payload: Vec<u8>,
}

#[derive(Debug)]
pub struct WalOpened {
    pub wal: Wal,
    /// The entries at or above the requested height, in the order in which they were appended.
    pub entries: Vec<WalEntry>,
    /// The torn tail that was cut off. Nothing in it was durable, so nothing in it was sent.
    pub torn_tail: Option<TornTail>,
}

#[derive(Debug)]
pub struct Wal {
    file: RecordFile,
    synced: SyncedLength,
    dir: PathBuf,
    options: WalOptions,
    /// The highest height at which the node has or may have signed something.
    signed_up_to: Option<Height>,
    /// See [`Wal::unrecorded`].
    unrecorded: Option<Height>,
    /// For each new highest height, the offset of its first entry. All entries at or above that height have this offset or a
    /// later one.
    starts: VecDeque<Start>,
    /// The size at which the next rewrite happens.
    rewrite_at: u64,
    latch: FailureLatch,
}

#[derive(Clone, Copy, Debug)]
struct Start {
    height: Height,
    offset: u64,
}

impl Wal {
    /// Creates the WAL of a node that has never signed anything, in the folder `dir`. Creates the folder if it is missing, and
    /// fails if there is a WAL already.
    ///
    /// Only `tintype init` may call this.
    pub fn create_never_signed(dir: &Path) -> Result<()> {
        create(dir, None)
    }

    /// Creates the WAL of a node that may have signed anything up to the height `signed_up_to`. Fails if there is a WAL already.
    ///
    /// This is for a wiped node that has learned from its peers or its operator from which height on it may vote.
    pub fn create_signed_up_to(dir: &Path, signed_up_to: Height) -> Result<()> {
        create(dir, Some(signed_up_to))
    }

    /// Opens the WAL in the folder `dir` and returns its entries at or above the height `from`.
    ///
    /// `None` means that there is no WAL: the node was wiped, and must not sign before it knows from which height on it may.
    pub fn open(dir: &Path, from: Height) -> Result<Option<WalOpened>> {
        Self::open_with(dir, from, WalOptions::default())
    }

    /// Like [`Wal::open`], with options.
    pub fn open_with(dir: &Path, from: Height, options: WalOptions) -> Result<Option<WalOpened>> {
        let path = dir.join(NAME);
        if !path.try_exists().at("look for", &path)? {
            return Ok(None);
        }
        disk::remove_file(&disk::temporary_name(&path))?;
        // After a crash, a name that is visible need not be durable.
        disk::fsync_dir(dir)?;
        let mut signed_up_to = None;
        let mut unrecorded = None;
        let mut starts = VecDeque::new();
        let mut entries = Vec::new();
        let (file, torn_tail) = RecordFile::open(&path, FileKind::Wal, |record| {
            let damaged = |what| StoreError::damaged(&path, record.offset, record.number, what);
            match (record.kind, record.number, record.payload) {
                (RecordKind::WalHead, 0, [NEVER_SIGNED]) => {}
                (RecordKind::WalHead, 0, [SIGNED_UP_TO]) => {
                    unrecorded = Some(Height(record.height));
                    signed_up_to = unrecorded;
                }
                (RecordKind::Promise, 1.., payload) => {
                    let height = Height(record.height);
                    note_start(&mut starts, height, record.offset);
                    signed_up_to = signed_up_to.max(Some(height));
                    if height >= from {
                        entries.push(WalEntry {
                            height,
                            payload: payload.to_vec(),
                        });
                    }
                }
                (_, 0, _) => return Err(damaged("the WAL does not start with its head")),
                _ => return Err(damaged("the record does not belong in a WAL")),
            }
            Ok(())
        })?;
        if file.is_empty() {
            let what = "the WAL has no head";
            return Err(StoreError::damaged(&path, file.len(), 0, what));
        }
        let synced = SyncedLength::open(dir)?;
        let durable = synced.bytes_of(file.header().salt);
        if file.len() < durable {
            let records = torn_tail.map_or(0, |tail| tail.records);
            let what = format!(
                "it ends here, but {durable} bytes of it were durable: the node no longer knows everything that it has signed"
            );
            return Err(StoreError::damaged(&path, file.len(), records, what));
        }
        let mut wal = Self {
            file,
            synced,
            dir: dir.to_owned(),
            options,
            signed_up_to,
            unrecorded,
            starts,
            rewrite_at: options.bytes_max,
            latch: FailureLatch::default(),
        };
        wal.forget_below(from);
        wal.note_synced()?;
        Ok(Some(WalOpened {
            wal,
            entries,
            torn_tail,
        }))
    }

    /// Appends an entry in one write. It is durable after the next [`Wal::sync`]. Do not send what was signed before that.
    pub fn append(&mut self, height: Height, payload: &[u8]) -> Result<()> {
        self.latch.check(self.file.path())?;
        let result = self.file.append(RecordKind::Promise, height.0, &[payload]);
        let offset = self.latch.record(result)?;
        note_start(&mut self.starts, height, offset);
        self.signed_up_to = self.signed_up_to.max(Some(height));
        Ok(())
    }

    /// Makes all appended entries durable. After a failure the WAL refuses all further calls.
    pub fn sync(&mut self) -> Result<()> {
        self.latch.check(self.file.path())?;
        let result = self.file.sync().and_then(|()| self.note_synced());
        self.latch.record(result)
    }

    fn note_synced(&mut self) -> Result<()> {
        self.synced.note(self.file.header().salt, self.file.len())
    }

    /// Declares that entries below `height` are no longer needed. Call this when the block below `height` is durable in the log.
    ///
    /// When the file has more than [`WalOptions::bytes_max`], it is replaced by a new, synced file without these entries. Entries
    /// that were appended but not synced are then durable too.
    pub fn advance(&mut self, height: Height) -> Result<()> {
        self.latch.check(self.file.path())?;
        self.forget_below(height);
        if self.file.len() < self.rewrite_at {
            return Ok(());
        }
        let result = self.rewrite(height);
        self.latch.record(result)
    }

    /// The highest height at which this node may have signed something; `None` if it has never signed anything.
    pub fn signed_up_to(&self) -> Option<Height> {
        self.signed_up_to
    }

    /// The highest height at which this node may have signed something that is not in this file: before the node was wiped, or in
    /// entries that were removed since. `None` if there is no such height.
    pub fn unrecorded(&self) -> Option<Height> {
        self.unrecorded
    }

    pub fn bytes(&self) -> u64 {
        self.file.len()
    }

    fn forget_below(&mut self, height: Height) {
        while self.starts.front().is_some_and(|s| s.height < height) {
            self.starts.pop_front();
        }
    }

    fn rewrite(&mut self, height: Height) -> Result<()> {
        let path = self.dir.join(NAME);
        // The removed entries are below `height`, and not above `signed_up_to`.
        let left_out = self.signed_up_to.min(height.previous());
        let unrecorded = self.unrecorded.max(left_out);
        let mut file = prepare(&path, unrecorded)?;
        let mut starts = VecDeque::new();
        let end = self.file.len();
        let mut offset = self.starts.front().map_or(end, |start| start.offset);
        while offset < end {
            let (header, payload) = self.read(offset)?;
            if header.height >= height.0 {
                let at = file.append(RecordKind::Promise, header.height, &[&payload])?;
                note_start(&mut starts, Height(header.height), at);
            }
            offset += header.record_bytes();
        }
        self.file = file.publish(&path)?;
        self.unrecorded = unrecorded;
        self.starts = starts;
        // The needed entries may be that large themselves. Without this, every call would rewrite them.
        self.rewrite_at = self
            .options
            .bytes_max
            .max(self.file.len().saturating_mul(2));
        self.note_synced()
    }

    fn read(&self, offset: u64) -> Result<(RecordHeader, Vec<u8>)> {
        let path = self.file.path();
        let at = scan::RecordPosition {
            salt: self.file.header().salt,
            offset,
            end: self.file.len(),
        };
        scan::read_record(self.file.file(), path, at, &mut [])
            .map_err(|error| error.at(path, offset, 0))
    }
}

fn create(dir: &Path, signed_up_to: Option<Height>) -> Result<()> {
    let path = dir.join(NAME);
    disk::create_dir(dir)?;
    if path.try_exists().at("look for", &path)? {
        return Err(StoreError::Exists { path });
    }
    prepare(&path, signed_up_to)?.publish(&path).map(|_| ())
}

/// Creates a file with its head, under a temporary name.
fn prepare(path: &Path, signed_up_to: Option<Height>) -> Result<RecordFile> {
    let mut file = RecordFile::prepare(path, FileHeader::new(FileKind::Wal, 0, None))?;
    let (height, state) = match signed_up_to {
        Some(height) => (height.0, SIGNED_UP_TO),
        None => (0, NEVER_SIGNED),
    };
    file.append(RecordKind::WalHead, height, &[&[state]])?;
    Ok(file)
}

fn note_start(starts: &mut VecDeque<Start>, height: Height, offset: u64) {
    if starts.back().is_none_or(|last| last.height < height) {
        starts.push_back(Start { height, offset });
    }
}
