//! The scratch file: the pieces of a state that does not fit into memory.
//!
//! It is created at the first write and has no name, so it ends with the process. Nothing is
//! recovered: snapshots and the block log are the durable state. Each piece's checksum stays in
//! memory, so a lost or misplaced write is noticed like any other damage. Freed space is joined
//! with its neighbours and used again, and nothing is ever moved.

use super::{Result, StoreError, error::IoContext};
use crate::scratch::{Extent, Scratch};
use rand_core::{OsRng, RngCore};
use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io,
    os::unix::fs::{FileExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, OnceLock, PoisonError},
    thread,
    time::Instant,
};

/// Writes cover whole pages, or the kernel would first read the rest of one.
const PAGE_BYTES: u64 = 4096;

/// What a [paced](pace_this_thread) thread writes before it waits for the disk.
const PACED_BYTES: u64 = 8 << 20;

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
    file: OnceLock<File>,
    space: Mutex<FreeSpace>,
    /// Paced threads wait for the disk one after the other.
    pacing: Mutex<()>,
    on_failure: OnScratchFailure,
}

impl ScratchFile {
    /// A file on the volume of the folder `dir`.
    pub fn new(dir: &Path, on_failure: OnScratchFailure) -> Self {
        Self {
            dir: dir.to_owned(),
            file: OnceLock::new(),
            space: Mutex::default(),
            pacing: Mutex::default(),
            on_failure,
        }
    }

    fn file(&self) -> &File {
        self.file.get_or_init(|| {
            let path = self.dir.join(format!("scratch-{:x}", OsRng.next_u64()));
            let mut options = File::options();
            let options = options.read(true).write(true).create_new(true).mode(0o600);
            let created = options.open(&path);
            let created = created.and_then(|file| fs::remove_file(&path).map(|()| file));
            self.or_fail(created.at("create the state's scratch file in", &self.dir))
        })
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
            self.pace(padded(len))?;
            Ok(extent)
        });
        self.or_fail(written.at("write the state's scratch file in", &self.dir))
    }

    fn read(&self, extent: Extent) -> Vec<u8> {
        let mut bytes = vec![0; extent.len as usize];
        let read = self.file().read_exact_at(&mut bytes, extent.offset);
        let read = read.and_then(|()| match crc32fast::hash(&bytes) == extent.checksum {
            true => Ok(bytes),
            false => Err(io::Error::other("it is damaged")),
        });
        self.or_fail(read.at("read the state's scratch file in", &self.dir))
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

/// The gaps in a file. No two touch, and none touches the end.
#[derive(Debug, Default)]
struct FreeSpace {
    end: u64,
    by_offset: BTreeMap<u64, u64>,
    by_len: BTreeSet<(u64, u64)>,
}

impl FreeSpace {
    /// Takes `len` bytes from the smallest gap that has them, or at the end. Returns their offset.
    fn take(&mut self, len: u64) -> u64 {
        let Some(&(gap, offset)) = self.by_len.range((len, 0)..).next() else {
            self.end += len;
            return self.end - len;
        };
        self.remove(offset);
        if gap > len {
            self.insert(offset + len, gap - len);
        }
        offset
    }

    fn give_back(&mut self, mut offset: u64, mut len: u64) {
        len += self.remove(offset + len);
        if let Some((&before, &gap)) = self.by_offset.range(..offset).next_back()
            && before + gap == offset
        {
            (offset, len) = (before, len + self.remove(before));
        }
        match offset + len == self.end {
            true => self.end = offset,
            false => self.insert(offset, len),
        }
    }

    fn insert(&mut self, offset: u64, len: u64) {
        self.by_offset.insert(offset, len);
        self.by_len.insert((len, offset));
    }

    /// Removes the gap that begins at `offset`. Returns its length, or 0.
    fn remove(&mut self, offset: u64) -> u64 {
        let len = self.by_offset.remove(&offset).unwrap_or_default();
        self.by_len.remove(&(len, offset));
        len
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{collection::vec, prelude::*};

    fn scratch(dir: &Path) -> ScratchFile {
        ScratchFile::new(dir, |error| panic!("{}: {error}", error.code()))
    }

    proptest! {
        #[test]
        fn pieces_never_overlap_and_all_space_returns(
            steps in vec((1..40_000_usize, any::<Option<prop::sample::Index>>()), 1..60),
        ) {
            let dir = tempfile::tempdir().unwrap();
            let (file, mut kept) = (scratch(dir.path()), Vec::new());
            for ((len, freed), fill) in steps.into_iter().zip(0..) {
                kept.push((file.write(vec![fill; len]), vec![fill; len]));
                if let Some(freed) = freed {
                    file.free(kept.swap_remove(freed.index(kept.len())).0);
                }
            }
            prop_assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
            for (extent, bytes) in kept {
                prop_assert!(file.read(extent) == bytes);
                file.free(extent);
            }
            let space = file.space();
            prop_assert_eq!((space.end, space.by_offset.len(), space.by_len.len()), (0, 0, 0));
        }
    }

    #[test]
    #[should_panic(expected = "it is damaged")]
    fn a_changed_byte_is_never_returned() {
        let dir = tempfile::tempdir().unwrap();
        let file = scratch(dir.path());
        let extent = file.write(vec![7; 5000]);
        file.file().write_all_at(&[8], 4999).unwrap();
        file.read(extent);
    }

    /// `/dev/null` takes writes, but refuses a sync.
    #[test]
    #[cfg(target_os = "linux")]
    fn only_a_paced_thread_waits_for_the_disk() {
        let file = scratch(Path::new("folder"));
        let null = File::options().write(true).open("/dev/null").unwrap();
        file.file.set(null).unwrap();
        file.pace(2 * PACED_BYTES).unwrap();
        pace_this_thread();
        file.write(vec![7]);
        file.pace(PACED_BYTES - 2 * PAGE_BYTES).unwrap();
        file.pace(PAGE_BYTES).unwrap_err();
        file.pace(PAGE_BYTES).unwrap();
    }

    #[test]
    #[should_panic(expected = "disk_full: cannot write the state's scratch file")]
    #[cfg(target_os = "linux")]
    fn a_full_disk_is_named() {
        let file = scratch(Path::new("folder"));
        let full = File::options().write(true).open("/dev/full").unwrap();
        file.file.set(full).unwrap();
        file.write(vec![7]);
    }
}
