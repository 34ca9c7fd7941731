//! Which process runs the node of a folder.
//!
//! The process holds a record lock (fcntl(2)) on `process.lock`, and the kernel tells others its id.
//! A copy of the folder has no lock, and the lock ends with its process, so neither a copy nor a
//! reused pid misleads. Asking takes no lock, and so cannot keep a node from starting. The file
//! contains the path at which the node was started. A held lock means that the node runs, also if
//! the kernel hides the holder because it is in another container.
//!
//! `run.json` has the addresses, and counts only if it names that process.

use super::{ConfigError, NodeDir, RunInfo};
use crate::platform::{Process, ProcessState};
use rustix::{
    fs::{FlockOperation, fcntl_lock},
    io::Errno,
    process::{Flock, FlockType, fcntl_getlk},
};
use std::{
    ffi::OsString,
    fs::{self, File},
    io::{self, Read},
    os::unix::{
        ffi::{OsStrExt, OsStringExt},
        fs::{FileExt, MetadataExt},
    },
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

const PROCESS_LOCK: &str = "process.lock";
/// No system has longer paths.
const PATH_BYTES_MAX: u64 = 4096;
/// How long after `kill` a process may still look as if it were running.
const SIGNAL_DELAY: Duration = Duration::from_secs(1);
/// How long a killed process may wait for the disk.
const ENDING_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Marks this process as the node of a folder. The kernel drops the lock when the process closes any
/// handle of the file, so the holder must not ask [`NodeDir::process`] about its own folder.
#[derive(Debug)]
pub struct ProcessLock {
    file: File,
    /// While it is open, no other folder gets its inode.
    folder: File,
    path: PathBuf,
}

impl ProcessLock {
    /// Waits for a process that is just ending. Returns `None` if another node runs in the folder.
    pub fn acquire(dir: &NodeDir) -> Result<Option<Self>, ConfigError> {
        wait_for_ending_processes([dir]);
        if dir.process().is_some() {
            return Ok(None);
        }
        let file = dir.path().join(PROCESS_LOCK);
        Self::try_acquire(dir.path(), &file).map_err(|e| ConfigError::io(&file, e))
    }

    fn try_acquire(dir: &Path, file: &Path) -> io::Result<Option<Self>> {
        let mut options = File::options();
        let file = options
            .write(true)
            .create(true)
            .truncate(false)
            .open(file)?;
        match fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive) {
            Err(Errno::AGAIN | Errno::ACCESS) => return Ok(None),
            locked => locked?,
        }
        let path = dir.canonicalize()?;
        let bytes = path.as_os_str().as_bytes();
        file.write_all_at(bytes, 0)?;
        file.set_len(bytes.len() as u64)?;
        Ok(Some(Self {
            file,
            folder: File::open(&path)?,
            path,
        }))
    }

    /// Whether the folder or its content was deleted. The folder itself can outlast `rm -r`, because
    /// a running node creates new files in it.
    pub fn is_deleted(&self) -> bool {
        self.file.metadata().is_ok_and(|lock| lock.nlink() == 0)
    }

    /// Whether another folder has taken the place of the locked one. The node opens files by their
    /// paths, so it would write into that folder.
    pub fn is_folder_replaced(&self) -> bool {
        let own = self.folder.metadata();
        let there = fs::metadata(&self.path);
        matches!((own, there), (Ok(own), Ok(there)) if identity(&own) != identity(&there))
    }
}

impl NodeDir {
    /// The process that runs the node of this folder. It may still be starting.
    pub fn process(&self) -> Option<Process> {
        let path = self.path().join(PROCESS_LOCK);
        let wanted = Flock::from(FlockType::WriteLock);
        let pid = fcntl_getlk(File::open(&path).ok()?, &wanted).ok()??.pid;
        // A copy made of hard links shares the lock with its original.
        let shares_lock = |other: PathBuf| is_same_file(&other.join(PROCESS_LOCK), &path);
        if self.started_elsewhere().is_some_and(shares_lock) {
            return None;
        }
        let pid = pid.and_then(|pid| pid.as_raw_pid().try_into().ok());
        Some(pid.map_or(Process::HIDDEN, Process::with_id))
    }

    /// The addresses of this folder's node, if it runs and has bound its ports.
    pub fn running(&self) -> Option<RunInfo> {
        let process = self.process()?;
        let info = self.run_info()?;
        let is_current = if process == Process::HIDDEN {
            let written =
                |file: PathBuf| fs::metadata(file).and_then(|found| found.modified()).ok();
            written(self.run_file()) >= written(self.path().join(PROCESS_LOCK))
        } else {
            // A host sees a container's process under another id, but with the same start time.
            info.pid == process.pid
                || process.started_ticks != 0 && info.started_ticks == process.started_ticks
        };
        is_current.then_some(info)
    }

    pub fn is_running(&self) -> bool {
        self.process().is_some()
    }

    /// Whether the node runs in other namespaces, where paths and addresses can differ.
    pub fn runs_in_other_container(&self) -> bool {
        self.process().is_some_and(|process| {
            process == Process::HIDDEN
                || process.has_other_network()
                || self.running().is_some_and(|info| info.pid != process.pid)
        })
    }

    /// The path at which the node was last started, if that is not this folder.
    pub fn started_elsewhere(&self) -> Option<PathBuf> {
        let mut bytes = Vec::new();
        let file = File::open(self.path().join(PROCESS_LOCK)).ok()?;
        file.take(PATH_BYTES_MAX).read_to_end(&mut bytes).ok()?;
        let path = PathBuf::from(OsString::from_vec(bytes));
        (path.is_absolute() && !is_same_file(&path, self.path())).then_some(path)
    }
}

/// Waits until the processes of these folders that were just killed have released their locks and
/// ports. `kill` returns before that. A node that keeps running delays this by a second.
pub fn wait_for_ending_processes<'a>(dirs: impl IntoIterator<Item = &'a NodeDir>) {
    let began = Instant::now();
    for dir in dirs {
        // The kernel releases `process.lock` before the other locks and the ports.
        let last = dir.process().or_else(|| Some(dir.run_info()?.writer()));
        let Some(last) = last else { continue };
        let may_end = || {
            let waited = began.elapsed();
            (waited < SIGNAL_DELAY && dir.process().is_some())
                || (waited < ENDING_TIMEOUT && last.state() == Some(ProcessState::Ending))
        };
        while may_end() {
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

/// Whether both paths lead to one file or folder, whatever their case and their links.
pub fn is_same_file(a: &Path, b: &Path) -> bool {
    matches!((fs::metadata(a), fs::metadata(b)), (Ok(a), Ok(b)) if identity(&a) == identity(&b))
}

fn identity(metadata: &fs::Metadata) -> (u64, u64) {
    (metadata.dev(), metadata.ino())
}
