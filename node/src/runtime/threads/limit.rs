//! Recognizes and explains a limit on threads, such as that of a container.
//!
//! Libraries panic, wait forever or blame the disk if they cannot start a thread. So a node first
//! checks that it can have its threads, and all later failures get the same words.

use super::{api_threads, verifiers_among};
use crate::platform;
use rustix::io::Errno;
use std::{io, sync::RwLock, thread};

pub const HELP: &str = "raise the limit (`docker run --pids-limit`, `TasksMax=` in systemd, or `ulimit -u`), or run fewer nodes";

/// The threads of a node beside its pools, nine of them in sled. About five only run now and then.
const FIXED_THREADS: usize = 35;
/// The threads of [`check`] only wait.
const STACK_BYTES: usize = 64 << 10;

/// The least number of threads with which a node works if its pools have this size.
pub fn threads_of_node(pool_threads: usize) -> usize {
    let verifiers = verifiers_among(pool_threads);
    FIXED_THREADS + pool_threads + 2 * verifiers + api_threads(verifiers)
}

/// Starts `count` threads, and ends them again.
///
/// # Errors
/// If the system does not allow that many more.
pub fn check(count: usize) -> io::Result<()> {
    let gate = RwLock::new(());
    thread::scope(|scope| {
        let mut started = Vec::new();
        let closed = gate.write();
        let result = (0..count).try_for_each(|_| {
            let builder = thread::Builder::new().stack_size(STACK_BYTES);
            started.push(builder.spawn_scoped(scope, || drop(gate.read()))?);
            Ok(())
        });
        drop(closed);
        // Unlike the end of the scope, this waits until the threads have exited.
        for thread in started {
            let _ = thread.join();
        }
        result
    })
}

/// Whether the text of an error or a panic says that a thread or process could not start.
pub fn is_cause_of(text: &str) -> bool {
    let error = io::Error::from(Errno::AGAIN).to_string();
    // A panic prints the system's words without the number after them.
    let words = error.split(" (").next().unwrap_or(&error);
    let subjects = ["thread", "Thread", "cannot start", "sled"];
    text.contains(words) && subjects.iter().any(|subject| text.contains(subject))
}

/// Names the limits of this process. The system does not say which one was reached.
pub fn describe() -> String {
    let user = rustix::process::getrlimit(rustix::process::Resource::Nproc).current;
    match (platform::threads_max_of_group(), user) {
        (Some(group), Some(user)) => format!(
            "the limit on threads is {group} for this container or service (`pids.max`), and {user} for this user (`ulimit -u`)"
        ),
        (Some(group), None) => {
            format!("the limit on threads is {group} for this container or service (`pids.max`)")
        }
        (None, Some(user)) => format!("the limit on threads is {user} for this user (`ulimit -u`)"),
        (None, None) => "the system has reached its limit on threads or memory".to_owned(),
    }
}
