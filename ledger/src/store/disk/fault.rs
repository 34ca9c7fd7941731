//! Injects faults on this thread: the n-th operation on the disk fails, the process "dies" at it, or the power fails.
//!
//! A process that dies leaves everything that it wrote. After a power failure, in the worst case, only synced bytes are left.
//! This is simulated for the content of files but not for their names: the functions that create names also sync their folder.
//!
//! Only tests call this module, but it is part of every build. As a cargo feature it made all crates compile twice, once for the
//! program and once for its tests.

#![allow(clippy::expect_used, reason = "for tests alone")]

use super::Op;
use std::cell::RefCell;
use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;

#[derive(Clone, Copy, Debug)]
enum FaultKind {
    /// This one operation fails.
    Error(i32),
    /// This operation and all later ones fail, as if the process were dead. A write leaves its first half.
    Crash,
    /// From this operation on, all that need space fail. Removing files and syncing folders still work.
    FullDisk,
}

#[derive(Default)]
struct FaultPlan {
    only: Option<Op>,
    left: u64,
    kind: Option<FaultKind>,
    dead: bool,
    seen: u64,
}

thread_local! {
    static PLAN: RefCell<FaultPlan> = RefCell::default();
    static UNSYNCED: RefCell<Option<Vec<Unsynced>>> = const { RefCell::new(None) };
}

/// A write that a power failure undoes.
struct Unsynced {
    file: File,
    file_id: (u64, u64),
    len: u64,
    from: u64,
    before: Vec<u8>,
}

/// Records unsynced writes while it exists, so that a power failure can undo them.
#[derive(Debug)]
pub struct PowerFailure(());

/// Starts to record writes that are not synced.
pub fn prepare_power_failure() -> PowerFailure {
    UNSYNCED.set(Some(Vec::new()));
    PowerFailure(())
}

impl PowerFailure {
    /// Undoes all writes that were not synced.
    pub fn fail(self) {
        for change in UNSYNCED.take().unwrap_or_default().into_iter().rev() {
            let file = change.file;
            file.set_len(change.len).expect("cut back");
            file.write_all_at(&change.before, change.from)
                .expect("written back");
        }
    }
}

impl Drop for PowerFailure {
    fn drop(&mut self) {
        UNSYNCED.set(None);
    }
}

fn file_id(file: &File) -> (u64, u64) {
    let metadata = file.metadata().expect("a file that is open");
    (metadata.dev(), metadata.ino())
}

pub(super) fn record_write(file: &File, from: u64, bytes: u64) {
    UNSYNCED.with_borrow_mut(|changes| {
        let Some(changes) = changes else { return };
        let len = file.metadata().expect("a file that is open").len();
        let kept = len.saturating_sub(from).min(bytes);
        let mut before = vec![0; usize::try_from(kept).expect("small files")];
        file.read_exact_at(&mut before, from)
            .expect("what is there");
        changes.push(Unsynced {
            file_id: file_id(file),
            file: file.try_clone().expect("another handle"),
            len,
            from,
            before,
        });
    });
}

pub(super) fn record_sync(file: &File) {
    UNSYNCED.with_borrow_mut(|changes| {
        if let Some(changes) = changes {
            let id = file_id(file);
            changes.retain(|change| change.file_id != id);
        }
    });
}

/// An injected fault. It ends when this value is dropped.
#[derive(Debug)]
pub struct ArmedFault;

impl Drop for ArmedFault {
    fn drop(&mut self) {
        PLAN.with_borrow_mut(|plan| *plan = FaultPlan::default());
    }
}

impl ArmedFault {
    /// The number of operations since the fault was injected.
    pub fn operations(&self) -> u64 {
        PLAN.with_borrow(|plan| plan.seen)
    }

    /// Whether the fault has happened.
    pub fn has_struck(&self) -> bool {
        PLAN.with_borrow(|plan| plan.kind.is_none() || plan.dead)
    }
}

pub fn count_operations() -> ArmedFault {
    crash_at(u64::MAX)
}

/// The process dies at operation `n`, counted from 0.
pub fn crash_at(n: u64) -> ArmedFault {
    arm(None, n, FaultKind::Crash)
}

/// The disk is full from operation `n` on, counted from 0. Only operations that need space fail.
pub fn full_at(n: u64) -> ArmedFault {
    arm(None, n, FaultKind::FullDisk)
}

/// The `n`-th operation of the kind `op` fails with this error number of the operating system.
pub fn fail(op: Op, n: u64, errno: i32) -> ArmedFault {
    arm(Some(op), n, FaultKind::Error(errno))
}

fn arm(only: Option<Op>, left: u64, kind: FaultKind) -> ArmedFault {
    PLAN.with_borrow_mut(|plan| {
        *plan = FaultPlan {
            only,
            left,
            kind: Some(kind),
            ..FaultPlan::default()
        }
    });
    ArmedFault
}

pub(super) fn check(op: Op, _path: &Path) -> io::Result<()> {
    PLAN.with_borrow_mut(|plan| {
        plan.seen += 1;
        let full = matches!(plan.kind, Some(FaultKind::FullDisk));
        if full && matches!(op, Op::SyncDir | Op::Remove) {
            return Ok(());
        }
        if plan.dead && full {
            return Err(io::ErrorKind::StorageFull.into());
        }
        if plan.dead {
            return Err(io::Error::other("the process is dead"));
        }
        if plan.only.is_some_and(|only| only != op) {
            return Ok(());
        }
        let Some(kind) = plan.kind else {
            return Ok(());
        };
        if plan.left > 0 {
            plan.left -= 1;
            return Ok(());
        }
        match kind {
            FaultKind::Error(errno) => {
                plan.kind = None;
                Err(io::Error::from_raw_os_error(errno))
            }
            FaultKind::Crash => {
                plan.dead = true;
                Err(io::Error::other("the process dies here"))
            }
            FaultKind::FullDisk => {
                plan.dead = true;
                Err(io::ErrorKind::StorageFull.into())
            }
        }
    })
}

/// How many bytes of a write reach the disk if the process dies at it.
pub(super) fn torn_write(len: usize) -> Option<usize> {
    PLAN.with_borrow(|plan| {
        let cuts = matches!(plan.kind, Some(FaultKind::Crash | FaultKind::FullDisk));
        let strikes = cuts && !plan.dead && plan.left == 0;
        strikes.then_some(len / 2)
    })
}
