//! What happens when the host has too little memory for a program.
//!
//! Other nodes have enough, so a failed allocation must never become a result. It ends the process,
//! unless it happens in a [`trial`], whose result no block depends on.
//!
//! `wasmi` reports a failed allocation in five ways:
//!
//! | for | as | noticed by |
//! |---|---|---|
//! | a memory or a table | a call of the limiter | [`Limiter`] |
//! | the stack | a trap code | [`guarded`] |
//! | compiled instructions | an error of translation | [`guarded`] |
//! | the types of a module, and the items of an instance | a panic | [`guarded`] |
//! | everything else | an abort, like all Rust code | |

use crate::program::limits::{MEMORY_BYTES_MAX, TABLE_ELEMENTS_MAX};
use rayon::{ThreadPool, ThreadPoolBuilder};
use std::{
    hint::black_box,
    io::Write,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    sync::OnceLock,
};
use wasmi::{
    Error, ResourceLimiter, StoreLimits, StoreLimitsBuilder, TrapCode,
    errors::{ErrorKind, LimiterError, MemoryError, TableError},
};

/// A trial begins only if this much could be allocated, since most allocations abort if they fail.
/// It covers the worst transaction: compiling nested loops takes up to 32 MiB for a moment.
const TRIAL_BYTES: usize = 64 << 20;
/// `wasmi` exports no type for two of its reports. Its version is pinned, and
/// `ledger/tests/memory.rs` notices other words.
const WASMI_WORDS: &str = "ran out of system memory";

/// The one thread of all trials. The allocator keeps freed memory for each thread, so on the
/// threads of a server's requests the compiler's buffers would stay many times.
static TRIALS: OnceLock<ThreadPool> = OnceLock::new();

/// The host could not give a program the memory to which it is entitled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("there is too little free memory to run a program")]
#[non_exhaustive]
pub struct OutOfMemory;

/// Runs a query or a dry run. Trials take turns on one thread.
///
/// # Errors
/// If memory is short. Outside of a trial, that ends the process with exit code 1.
pub fn trial<T: Send>(work: impl FnOnce() -> T + Send) -> Result<T, OutOfMemory> {
    check_room(TRIAL_BYTES)?;
    let trials = match TRIALS.get() {
        Some(trials) => trials,
        None => {
            let builder = ThreadPoolBuilder::new().num_threads(1);
            let built = builder.thread_name(|_| "trials".into()).build();
            let built = built.map_err(|_| OutOfMemory)?;
            TRIALS.get_or_init(|| built)
        }
    };
    let ended = trials.install(|| catch_unwind(AssertUnwindSafe(work)));
    ended.map_err(|panic| match panic.is::<OutOfMemory>() {
        true => OutOfMemory,
        false => resume_unwind(panic),
    })
}

/// The pages are never touched, so this costs two system calls.
pub(super) fn check_room(bytes: usize) -> Result<(), OutOfMemory> {
    let mut room = Vec::<u8>::new();
    let reserved = room.try_reserve_exact(bytes);
    drop(black_box(room));
    reserved.map_err(|_| OutOfMemory)
}

/// Leaves the trial, or ends the process. A panic would end only one thread of a node.
fn give_up() -> ! {
    let trials = TRIALS.get();
    if trials.is_some_and(|trials| trials.current_thread_index().is_some()) {
        resume_unwind(Box::new(OutOfMemory));
    }
    let _ = writeln!(
        std::io::stderr(),
        "error: {OutOfMemory}. Its result would differ from that of other nodes, so this process \
         ends. Free some memory or raise the limit, and start it again"
    );
    std::process::exit(1)
}

/// Calls `wasmi`, and returns only if that got all the memory that it asked for. The caller must
/// also ask the store's [`Limiter`], if there is one.
pub(super) fn guarded<T>(work: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
    let ended = catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        match panic.downcast_ref::<String>() {
            Some(text) if text.contains(WASMI_WORDS) => give_up(),
            _ => resume_unwind(panic),
        }
    });
    match ended.as_ref().map_err(Error::kind) {
        Err(ErrorKind::TrapCode(TrapCode::OutOfSystemMemory)) => give_up(),
        Err(ErrorKind::Translation(why)) if why.to_string().starts_with(WASMI_WORDS) => give_up(),
        _ => ended,
    }
}

/// Enforces the protocol's limits on memories and tables. [`StoreLimits`] alone gives the same
/// error for a failed allocation.
pub(super) struct Limiter {
    limits: StoreLimits,
    /// The interpreter's frames cannot unwind, so the failure is only noted at first.
    has_host_failed: bool,
}

impl Limiter {
    pub(super) fn new() -> Self {
        let limits = StoreLimitsBuilder::new()
            .memory_size(MEMORY_BYTES_MAX)
            .table_elements(TABLE_ELEMENTS_MAX)
            .tables(1)
            .trap_on_grow_failure(true);
        Self {
            limits: limits.build(),
            has_host_failed: false,
        }
    }

    /// Returns only if no allocation has failed.
    pub(super) fn check_host(&self) {
        if self.has_host_failed {
            give_up();
        }
    }
}

impl ResourceLimiter for Limiter {
    fn memory_growing(
        &mut self,
        current: usize,
        desired: usize,
        maximum: Option<usize>,
    ) -> Result<bool, LimiterError> {
        self.limits.memory_growing(current, desired, maximum)
    }

    fn table_growing(
        &mut self,
        current: usize,
        desired: usize,
        maximum: Option<usize>,
    ) -> Result<bool, LimiterError> {
        self.limits.table_growing(current, desired, maximum)
    }

    fn memory_grow_failed(&mut self, error: &MemoryError) -> Result<(), LimiterError> {
        self.has_host_failed |= matches!(error, MemoryError::OutOfSystemMemory);
        self.limits.memory_grow_failed(error)
    }

    fn table_grow_failed(&mut self, error: &TableError) -> Result<(), LimiterError> {
        self.has_host_failed |= matches!(error, TableError::OutOfSystemMemory);
        self.limits.table_grow_failed(error)
    }

    fn instances(&self) -> usize {
        self.limits.instances()
    }

    fn tables(&self) -> usize {
        self.limits.tables()
    }

    fn memories(&self) -> usize {
        self.limits.memories()
    }
}
