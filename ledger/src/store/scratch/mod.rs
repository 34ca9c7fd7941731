//! The scratch file: the pieces of a state that does not fit into memory.
//!
//! It is created at the first write. Unless it is in a node's folder, it has no name and ends
//! with the process. Nothing depends on it: snapshots and the block log are the durable state. Each
//! piece's checksum stays in memory, so a lost or misplaced write is noticed like any other damage.

mod folder;
mod free_space;

#[cfg(test)]
mod tests;

pub(crate) use folder::{EarlierFile, paced};

use super::{Result, StoreError, disk, error::IoContext};
use crate::scratch::{Extent, Scratch};
use free_space::FreeSpace;
use std::{
    cell::Cell,
    fs::{self, File},
    io,
    os::unix::fs::{FileExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::{
        Mutex, MutexGuard, OnceLock, PoisonError,
        atomic::{AtomicU64, Ordering::Relaxed},
        mpsc::{SyncSender, sync_channel},
    },
    thread,
    time::Instant,
};

/// Writes cover whole pages, or the kernel would first read the rest of one.
const PAGE_BYTES: u64 = 4096;

/// What a node writes between two syncs of the file, and what a [paced](pace_this_thread) thread
/// writes before it waits for one.
const PACED_BYTES: u64 = 8 << 20;

/// The file counts as cold until the system's cache has served so many reads in a row. Reading ahead
/// causes such a row, too, and the first read that misses after it starts that again.
const WARM_READS_MIN: u64 = 16_384;

thread_local! {
    /// What a paced thread has written since it last waited.
    static UNPACED_BYTES: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Makes this thread's writes leave the disk free half of the time. It is for threads that write
/// a whole state. The system would write their gigabytes in bursts, and each block's sync would
/// wait behind them.
pub fn pace_this_thread() {
    UNPACED_BYTES.set(Some(0));
}

/// Gets what went wrong, with the cause. It must end whatever uses the state.
pub type OnScratchFailure = fn(&ScratchError) -> !;

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct ScratchError(StoreError);

impl ScratchError {
    /// `disk_full` or `disk_error`.
    pub fn code(&self) -> &'static str {
        self.0.code()
    }
}

#[derive(Debug)]
pub struct ScratchFile {
    dir: PathBuf,
    /// The folder in which it has a name.
    kept_in: OnceLock<PathBuf>,
    file: OnceLock<File>,
    space: Mutex<FreeSpace>,
    written_bytes: AtomicU64,
    /// The reads since the last one that has waited for the disk.
    warm_reads: AtomicU64,
    /// Wakes the thread that syncs the file of a node.
    syncer: OnceLock<SyncSender<()>>,
    /// Paced threads wait for the disk one after the other.
    pacing: Mutex<()>,
    on_failure: OnScratchFailure,
}

impl ScratchFile {
    /// A file on the volume of the folder `dir`.
    pub fn new(dir: &Path, on_failure: OnScratchFailure) -> Self {
        Self {
            dir: dir.to_owned(),
            kept_in: OnceLock::new(),
            file: OnceLock::new(),
            space: Mutex::default(),
            written_bytes: AtomicU64::new(0),
            warm_reads: AtomicU64::new(0),
            syncer: OnceLock::new(),
            pacing: Mutex::default(),
            on_failure,
        }
    }

    fn file(&self) -> &File {
        self.file.get_or_init(|| self.or_fail(self.create()))
    }

    fn create(&self) -> Result<File> {
        let mut options = File::options();
        let options = options.read(true).write(true).create_new(true).mode(0o600);
        let created = if let Some(dir) = self.kept_in.get() {
            let path = dir.join(folder::PIECES);
            disk::create_dir(dir)?;
            disk::remove_file(&path)?;
            let created = options.open(path);
            created.and_then(|file| file.lock().map(|()| file))
        } else {
            let path = self
                .dir
                .join(format!("scratch-{:x}", crate::random::number()));
            let created = options.open(&path);
            created.and_then(|file| fs::remove_file(&path).map(|()| file))
        };
        created.at("create the state's scratch file in", self.folder())
    }

    fn folder(&self) -> &Path {
        self.kept_in.get().unwrap_or(&self.dir)
    }

    /// Keeps the disk up with a node's writes. The system would collect gigabytes and write them in
    /// one burst, and a block's sync would wait behind that for most of a second.
    fn sync_in_background(&self, written: u64) {
        let is_due =
            self.written_bytes.fetch_add(written, Relaxed) % PACED_BYTES + written >= PACED_BYTES;
        let Some(dir) = self.kept_in.get().filter(|_| is_due) else {
            return;
        };
        let start = || {
            let (wake, woken) = sync_channel(1);
            // Each handle is told of a failed write once, and `write_index` must be.
            let opened = File::open(dir.join(folder::PIECES));
            let sync = move || -> io::Result<()> {
                let file = opened?;
                woken.iter().try_for_each(|()| file.sync_data())
            };
            // Without the thread, only the bursts return.
            let _ = thread::Builder::new().name("scratch".into()).spawn(sync);
            wake
        };
        let _ = self.syncer.get_or_init(start).try_send(());
    }

    fn pace(&self, written: u64) -> io::Result<()> {
        let Some(bytes) = UNPACED_BYTES.get().map(|before| before + written) else {
            return Ok(());
        };
        UNPACED_BYTES.set(Some(bytes % PACED_BYTES));
        if bytes >= PACED_BYTES {
            let _turn = self.pacing.lock().unwrap_or_else(PoisonError::into_inner);
            let begun = Instant::now();
            self.file().sync_data()?;
            thread::sleep(begun.elapsed());
        }
        Ok(())
    }

    /// Lets the file end with the process.
    pub(crate) fn remove_name(&self) {
        if let Some(dir) = self.kept_in.get() {
            let _ = fs::remove_file(dir.join(folder::PIECES));
        }
    }

    /// Fails after a read. The next start must not fail in the same way.
    fn discard(&self, source: io::Error) -> ! {
        self.remove_name();
        (self.on_failure)(&ScratchError(StoreError::Io {
            doing: "read the state's scratch file in",
            path: self.folder().to_owned(),
            source,
        }))
    }

    fn or_fail<T>(&self, result: Result<T>) -> T {
        result.unwrap_or_else(|error| (self.on_failure)(&ScratchError(error)))
    }

    fn space(&self) -> MutexGuard<'_, FreeSpace> {
        self.space.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn padded(len: u32) -> u64 {
    u64::from(len).next_multiple_of(PAGE_BYTES)
}

fn read_checked(file: &File, extent: Extent) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; extent.len as usize];
    file.read_exact_at(&mut bytes, extent.offset)?;
    match crc32fast::hash(&bytes) == extent.checksum {
        true => Ok(bytes),
        false => Err(io::Error::other("it is damaged")),
    }
}

/// `None` unless the system's cache has all the bytes, and they are intact.
#[cfg(target_os = "linux")]
fn read_cached(file: &File, extent: Extent) -> Option<Vec<u8>> {
    let mut bytes = vec![0; extent.len as usize];
    let (buffer, flags) = (
        io::IoSliceMut::new(&mut bytes),
        rustix::io::ReadWriteFlags::NOWAIT,
    );
    let read = rustix::io::preadv2(file, &mut [buffer], extent.offset, flags).ok()?;
    (read == bytes.len() && crc32fast::hash(&bytes) == extent.checksum).then_some(bytes)
}

#[cfg(not(target_os = "linux"))]
fn read_cached(_: &File, _: Extent) -> Option<Vec<u8>> {
    None
}

impl Scratch for ScratchFile {
    fn write(&self, mut bytes: Vec<u8>) -> Extent {
        let written = u32::try_from(bytes.len()).map_err(io::Error::other);
        let written = written.and_then(|len| {
            let extent = Extent {
                checksum: crc32fast::hash(&bytes),
                offset: self.space().take(padded(len)),
                len,
            };
            bytes.resize(usize::try_from(padded(len)).map_err(io::Error::other)?, 0);
            self.file().write_all_at(&bytes, extent.offset)?;
            self.sync_in_background(padded(len));
            self.pace(padded(len))?;
            Ok(extent)
        });
        self.or_fail(written.at("write the state's scratch file in", self.folder()))
    }

    fn read(&self, extent: Extent) -> Vec<u8> {
        if let Some(bytes) = read_cached(self.file(), extent) {
            self.warm_reads.fetch_add(1, Relaxed);
            return bytes;
        }
        self.warm_reads.store(0, Relaxed);
        read_checked(self.file(), extent).unwrap_or_else(|error| self.discard(error))
    }

    fn is_cold(&self) -> bool {
        self.warm_reads.load(Relaxed) < WARM_READS_MIN
    }

    fn reject(&self) -> ! {
        self.discard(io::Error::other(
            "it is damaged: entries do not match their hash",
        ))
    }

    #[cfg(target_os = "linux")]
    fn read_ahead(&self, extent: Extent) {
        let (len, advice) = (
            u64::from(extent.len).try_into(),
            rustix::fs::Advice::WillNeed,
        );
        // The read itself reports a failing disk.
        let _ = rustix::fs::fadvise(self.file(), extent.offset, len.ok(), advice);
    }

    /// Other systems take no such advice, so the caller waits.
    #[cfg(not(target_os = "linux"))]
    fn read_ahead(&self, extent: Extent) {
        self.read(extent);
    }

    fn free(&self, extent: Extent) {
        self.space().give_back(extent.offset, padded(extent.len));
    }
}
