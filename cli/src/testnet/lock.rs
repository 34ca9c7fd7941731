//! The two locks of a testnet.
//!
//! The launcher lock allows one launcher per testnet, and stops its nodes when the launcher dies. The launcher holds `launcher.lock`
//! exclusively while it runs in the foreground. Each of its nodes waits for a shared lock on the same file. The kernel releases the lock
//! when the launcher ends for any reason, and the nodes then stop.
//!
//! A command that changes a testnet locks the testnet's folder before it reads anything, and keeps the lock until it is done. The functions
//! that it calls may take the lock again. Only a command that waits for long releases the lock meanwhile: a launcher in the foreground, and `add` and
//! `resync` while their node syncs, which may need a `heal` or a `start`. No node inherits the lock, because Rust opens all files with
//! `O_CLOEXEC`.
//!
//! The lock on the folder is taken before the launcher lock. A launcher that stops takes them in the other order, which cannot deadlock
//! because nobody waits long for the launcher lock.

use super::{Testnet, process::interrupted};
use crate::{
    failure::{Failure, Result},
    output::observer::NOTES,
};
use node::{config::is_same_file, platform::Process};
use rustix::{
    fs::{FlockOperation, flock},
    io::Errno,
};
use serde::{Deserialize, Serialize};
use std::{
    cell::RefCell,
    fs::{File, OpenOptions},
    io::{Seek, Write},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    rc::{Rc, Weak},
    time::{Duration, Instant},
};

/// How long to wait for a launcher that is just ending.
const ACQUIRE_TIMEOUT: Duration = Duration::from_millis(800);
/// How long other commands may hold the lock on the folder.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(600);
/// A longer wait for that lock is explained to the user.
const SILENT_WAIT: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// The launcher lock. Released when dropped.
#[derive(Debug)]
pub struct LauncherLock(#[allow(dead_code, reason = "only held until it is dropped")] File);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holder {
    pub pid: u32,
    /// The process's start time in kernel ticks, since pids are reused.
    pub started_ticks: u64,
    /// Where it was started. The file of release 0.1.1 is missing this.
    #[serde(default)]
    pub dir: Option<PathBuf>,
}

impl Holder {
    /// `None` if it has ended, or has not written its id yet.
    pub fn process(&self) -> Option<Process> {
        let (pid, started_ticks) = (self.pid, self.started_ticks);
        Some(Process { pid, started_ticks }).filter(|process| pid != 0 && process.is_alive())
    }

    /// Whether it runs in another folder. A copy made of hard links shares the lock with that one.
    fn is_of_original(&self, testnet: &Testnet) -> bool {
        self.dir.as_deref().is_some_and(|dir| {
            !is_same_file(dir, testnet.dir())
                && is_same_file(&Testnet::at(dir).lock_file(), &testnet.lock_file())
        })
    }
}

impl LauncherLock {
    /// # Errors
    /// `already_running` if another launcher holds it.
    pub fn acquire(testnet: &Testnet) -> Result<Self> {
        let path = testnet.lock_file();
        let mut file = open(&path)?;
        match lock_within(&file, ACQUIRE_TIMEOUT) {
            Ok(()) => {}
            Err(Errno::WOULDBLOCK) => return Err(already_running(testnet)),
            Err(e) => return Err(Failure::io("cannot lock", &path, &e.into())),
        }
        let Process { pid, started_ticks } = Process::with_id(std::process::id());
        // JSON cannot hold other paths.
        let dir = testnet.dir().canonicalize().ok();
        let dir = dir.filter(|dir| dir.to_str().is_some());
        let holder = serde_json::to_string(&Holder {
            pid,
            started_ticks,
            dir,
        })
        .unwrap_or_default();
        let written = file
            .set_len(0)
            .and_then(|()| file.rewind())
            .and_then(|()| file.write_all(holder.as_bytes()));
        written.map_err(|e| Failure::io("cannot write", &path, &e))?;
        Ok(Self(file))
    }
}

/// The lock on a testnet's folder. It leaves no file behind, and is released when dropped.
#[must_use = "the testnet is locked only while this lives"]
#[derive(Debug)]
pub struct TestnetLock(#[expect(dead_code, reason = "only held until it is dropped")] Rc<File>);

thread_local! {
    /// The folder that this thread has locked. A second `flock` would wait for the first.
    static LOCKED: RefCell<Weak<File>> = const { RefCell::new(Weak::new()) };
}

/// Waits until no other command changes the testnet, and keeps others from doing so.
///
/// # Errors
/// `busy` if another command holds the lock for too long.
pub fn lock_testnet(testnet: &Testnet) -> Result<TestnetLock> {
    lock_testnet_unless(testnet, &|| false)
}

/// Like [`lock_testnet`], for a command that handles Ctrl-C itself.
pub fn lock_testnet_unless(
    testnet: &Testnet,
    is_interrupted: &dyn Fn() -> bool,
) -> Result<TestnetLock> {
    let (dir, begun, mut has_told) = (testnet.dir(), Instant::now(), false);
    let shown = dir.display();
    let identity = |found: std::fs::Metadata| (found.dev(), found.ino());
    let is_dir =
        |folder: &File| folder.metadata().map(identity).ok() == dir.metadata().map(identity).ok();
    if let Some(folder) = LOCKED.with_borrow(Weak::upgrade).filter(|own| is_dir(own)) {
        return Ok(TestnetLock(folder));
    }
    loop {
        let folder = File::open(dir).map_err(|e| Failure::io("cannot open", dir, &e))?;
        match lock_within(&folder, RETRY_INTERVAL) {
            // The folder may have been deleted or replaced since it was opened.
            Ok(()) if !is_dir(&folder) => {}
            Ok(()) => {
                let folder = Rc::new(folder);
                LOCKED.set(Rc::downgrade(&folder));
                return Ok(TestnetLock(folder));
            }
            Err(Errno::WOULDBLOCK) => {}
            Err(e) => return Err(Failure::io("cannot lock", dir, &e.into())),
        }
        if is_interrupted() {
            return Err(interrupted());
        }
        if begun.elapsed() > CHANGE_TIMEOUT {
            let seconds = CHANGE_TIMEOUT.as_secs();
            let message = format!("another command has been changing {shown} for {seconds} s");
            return Err(Failure::failed("busy", message)
                .help("wait until it is done, or stop it, and try again"));
        }
        if begun.elapsed() > SILENT_WAIT && !has_told {
            NOTES.note(&format!("waiting for another command that changes {shown}"));
            has_told = true;
        }
    }
}

impl TestnetLock {
    /// Lets other commands change the testnet while `wait` runs.
    pub fn released_during(self, testnet: &Testnet, wait: impl FnOnce() -> Result) -> Result<Self> {
        drop(self);
        wait()?;
        lock_testnet(testnet)
    }
}

/// Locks a file exclusively. Returns [`Errno::WOULDBLOCK`] if another process still holds the lock after `limit`.
pub(super) fn lock_within(file: &File, limit: Duration) -> std::result::Result<(), Errno> {
    let deadline = Instant::now() + limit;
    loop {
        match flock(file, FlockOperation::NonBlockingLockExclusive) {
            Err(Errno::WOULDBLOCK) if Instant::now() < deadline => {
                std::thread::sleep(RETRY_INTERVAL)
            }
            Err(Errno::INTR) => {}
            done => return done,
        }
    }
}

pub fn holder(testnet: &Testnet) -> Result<Option<Holder>> {
    let path = testnet.lock_file();
    if !path.exists() {
        return Ok(None);
    }
    match flock(&open(&path)?, FlockOperation::NonBlockingLockShared) {
        Err(Errno::WOULDBLOCK) => {
            let text = std::fs::read_to_string(&path).unwrap_or_default();
            let holder: Holder = serde_json::from_str(&text).unwrap_or_default();
            Ok(Some(holder).filter(|holder| !holder.is_of_original(testnet)))
        }
        Ok(()) => Ok(None),
        Err(e) => Err(Failure::io("cannot lock", &path, &e.into())),
    }
}

/// Waits until no process holds an exclusive lock on `path`. A node uses this to notice that its launcher has ended.
pub fn wait_for_release(path: &Path) -> Result {
    let file = open(path)?;
    loop {
        match flock(&file, FlockOperation::LockShared) {
            Err(Errno::INTR) => {}
            Err(e) => return Err(Failure::io("cannot lock", path, &e.into())),
            Ok(()) => return Ok(()),
        }
    }
}

fn already_running(testnet: &Testnet) -> Failure {
    let by = match holder(testnet) {
        Ok(Some(holder)) if holder.pid != 0 => format!(" (launcher process {})", holder.pid),
        _ => String::new(),
    };
    let message = format!(
        "the testnet in {} is already running{by}",
        testnet.dir().display()
    );
    Failure::failed("already_running", message).help(
        "check it with `tintype testnet status`, stop it with `tintype testnet down`, or choose another --dir",
    )
}

pub(super) fn open(path: &Path) -> Result<File> {
    OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(path)
        .map_err(|e| Failure::io("cannot open", path, &e))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_launcher_can_hold_the_lock() {
        let folder = tempfile::tempdir().unwrap();
        let testnet = Testnet::at(folder.path());
        assert_eq!(holder(&testnet).unwrap(), None);
        let lock = LauncherLock::acquire(&testnet).unwrap();
        let failure = LauncherLock::acquire(&testnet).unwrap_err();
        assert_eq!(failure.code, "already_running");
        let pid = std::process::id();
        assert_eq!(holder(&testnet).unwrap().unwrap().pid, pid);
        let linked = tempfile::tempdir().unwrap();
        let linked = Testnet::at(linked.path());
        std::fs::hard_link(testnet.lock_file(), linked.lock_file()).unwrap();
        assert_eq!(holder(&linked).unwrap(), None);
        drop(lock);
        // A child that another test is starting has the lock, too, for a moment.
        wait_for_release(&testnet.lock_file()).unwrap();
        assert_eq!(holder(&testnet).unwrap(), None);
    }
}
