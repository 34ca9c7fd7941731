//! What a client knows of the present: the newest block that it has verified, and how old a block
//! may be. [`ProofChecker`](crate::ProofChecker) holds each read of the present to both.

use super::{Client, SeenBlock};
use ledger::units::TimestampMs;
use std::{
    fs::File,
    io::{Read, Seek, Write},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

/// The default of [`Client::with_max_age`]. An idle chain makes a block each second.
pub const DEFAULT_MAX_AGE: Duration = Duration::from_secs(60);
/// A process that holds the file's lock for longer may be suspended.
const LOCK_TIMEOUT: Duration = Duration::from_millis(200);
const LOCK_POLL: Duration = Duration::from_millis(1);
/// Every block is padded to this length, so that one write replaces the block before it.
const FILE_BYTES: usize = 256;

/// The settings of a client for reads of the present.
#[derive(Clone, Debug)]
pub(crate) struct Currency {
    /// The newest block that was verified through this client or a clone.
    newest: Arc<Mutex<Option<SeenBlock>>>,
    pub max_age: Duration,
    pub is_space_follower: bool,
    /// Whether a read waits for the node to catch up.
    pub waits: bool,
    /// The time of the latest state that a read without a height has met.
    pub state_time: Arc<Mutex<Option<TimestampMs>>>,
    file: Option<PathBuf>,
}

impl Default for Currency {
    fn default() -> Self {
        Self {
            newest: Arc::default(),
            max_age: DEFAULT_MAX_AGE,
            is_space_follower: false,
            waits: true,
            state_time: Arc::default(),
            file: None,
        }
    }
}

impl Client {
    /// Sets the age of the oldest block from which a verified read of the present may come. Raise
    /// it for a chain that idles for longer than [`DEFAULT_MAX_AGE`].
    #[must_use]
    pub fn with_max_age(mut self, max_age: Duration) -> Self {
        self.currency.max_age = max_age;
        self
    }

    /// Says that the node follows only some spaces, so that its answers may be as old as its
    /// snapshot. A node's own claim to be such a follower changes nothing.
    #[must_use]
    pub fn space_follower(mut self) -> Self {
        self.currency.is_space_follower = true;
        self
    }

    /// Shares the newest verified block with all clients and processes that name this file. Reads
    /// also work if the file is damaged or cannot be written.
    #[must_use]
    pub fn remembering_in(mut self, file: impl Into<PathBuf>) -> Self {
        self.currency.file = Some(file.into());
        self
    }

    /// The newest block that was verified through this client or a clone.
    pub(crate) fn newest_block(&self) -> Option<SeenBlock> {
        *self
            .currency
            .newest
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Like [`Client::newest_block`], with that of the file.
    pub(crate) fn remembered_block(&self) -> Option<SeenBlock> {
        let stored = || read_block(&mut open_locked(self.currency.file.as_ref()?, false)?);
        match (stored(), self.newest_block()) {
            (Some(stored), Some(own)) if own.supersedes(&stored) => Some(own),
            (stored, own) => stored.or(own),
        }
    }

    /// Notes a block whose certificate was verified.
    pub(crate) fn note_verified(&self, block: SeenBlock) {
        let mut newest = self
            .currency
            .newest
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if newest.is_some_and(|old| !block.supersedes(&old)) {
            return;
        }
        *newest = Some(block);
        drop(newest);
        if let Some(file) = &self.currency.file {
            store_block(file, &block);
        }
    }
}

/// `None` if the file cannot be used.
fn open_locked(path: &Path, writes: bool) -> Option<File> {
    let mut options = File::options();
    let options = options.read(true).write(writes).create(writes);
    let file = options.truncate(false).open(path).ok()?;
    let deadline = Instant::now() + LOCK_TIMEOUT;
    // After the timeout the file is used anyway: a lost update is better than a command that hangs.
    while matches!(file.try_lock(), Err(std::fs::TryLockError::WouldBlock))
        && Instant::now() < deadline
    {
        std::thread::sleep(LOCK_POLL);
    }
    Some(file)
}

fn read_block(file: &mut File) -> Option<SeenBlock> {
    let mut text = Vec::new();
    file.take(FILE_BYTES as u64).read_to_end(&mut text).ok()?;
    serde_json::from_slice(&text).ok()
}

fn store_block(path: &Path, block: &SeenBlock) -> Option<()> {
    let mut file = open_locked(path, true)?;
    if read_block(&mut file).is_some_and(|old| !block.supersedes(&old)) {
        return None;
    }
    let (text, width) = (serde_json::to_string(block).ok()?, FILE_BYTES - 1);
    file.rewind().ok()?;
    file.write_all(format!("{text:width$}\n").as_bytes()).ok()?;
    file.set_len(FILE_BYTES as u64).ok()
}
