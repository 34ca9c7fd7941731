//! Starts processes that may outlive their caller, and so must hold nothing of it.
//!
//! | | a background process has |
//! |---|---|
//! | descriptors | only the three standard ones, which are `/dev/null` unless the caller sets them |
//! | working directory | `/` |
//! | signals | none blocked, and none ignored |
//! | process group and session | its own, see [`Session`] |
//! | environment, umask and resource limits | the caller's, because they configure it; without a token |
//!
//! The calls are those of POSIX, so one path serves Linux and macOS.

#![expect(
    unsafe_code,
    reason = "the standard library cannot reset what a child inherits"
)]

use crate::failure::{Failure, Result};
use rustix::process::{Resource, getrlimit, setpgid, setsid};
use std::{
    ffi::{OsStr, c_int},
    fs, io,
    mem::MaybeUninit,
    os::{fd::RawFd, unix::process::CommandExt},
    path::PathBuf,
    process::{Command, Stdio},
    ptr,
};

const FIRST_OTHER_DESCRIPTOR: RawFd = 3;
/// The descriptors to try if the system lists none. It is the default of Linux's `fs.nr_open`.
const DESCRIPTORS_MAX: RawFd = 1 << 20;
/// The last real-time signal of Linux. Other systems refuse the numbers that they do not have.
const SIGNAL_MAX: c_int = 64;

/// In both cases, Ctrl-C in the caller's terminal does not reach the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Session {
    /// A new session, without a terminal.
    Own,
    /// A new process group in the caller's session, for a process that ends with a launcher.
    Shared,
}

pub fn own_binary() -> Result<PathBuf> {
    std::env::current_exe().map_err(|e| {
        let message = format!("cannot find the path of the tintype binary: {e}");
        Failure::failed("io", message)
    })
}

/// A command for a background process. All paths that it gets must be absolute.
pub fn background(program: impl AsRef<OsStr>, session: Session) -> Command {
    let mut command = Command::new(program);
    command
        .current_dir("/")
        .env_remove("TINTYPE_TOKEN")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    // What this process opens later is closed on exec anyway.
    let descriptors = other_descriptors();
    let detach = move || {
        match session {
            Session::Own => drop(setsid()?),
            Session::Shared => setpgid(None, None)?,
        }
        for descriptor in &descriptors {
            // Closing it now could close the pipe that reports a failed exec.
            // SAFETY: The call takes no pointer, and fails for a descriptor that is not open.
            unsafe { libc::fcntl(*descriptor, libc::F_SETFD, libc::FD_CLOEXEC) };
        }
        reset_signals()
    };
    // SAFETY: `detach` allocates nothing, and all its calls are async-signal-safe.
    unsafe { command.pre_exec(detach) };
    command
}

/// Includes each open descriptor except the three standard ones.
fn other_descriptors() -> Vec<RawFd> {
    let Ok(entries) = fs::read_dir("/dev/fd") else {
        let limit = getrlimit(Resource::Nofile).current;
        let limit = limit.and_then(|limit| limit.try_into().ok());
        let end = limit.unwrap_or(DESCRIPTORS_MAX).min(DESCRIPTORS_MAX);
        return (FIRST_OTHER_DESCRIPTOR..end).collect();
    };
    entries
        .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
        .filter(|descriptor| *descriptor >= FIRST_OTHER_DESCRIPTOR)
        .collect()
}

fn reset_signals() -> io::Result<()> {
    for signal in 1..=SIGNAL_MAX {
        // SAFETY: The default action runs no code of this process. SIGKILL and SIGSTOP only fail.
        unsafe { libc::signal(signal, libc::SIG_DFL) };
    }
    let mut none = MaybeUninit::uninit();
    // SAFETY: The first call initialises the set that the second one reads.
    let result = unsafe {
        libc::sigemptyset(none.as_mut_ptr());
        libc::sigprocmask(libc::SIG_SETMASK, none.as_ptr(), ptr::null_mut())
    };
    match result {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Whether this process ignores a signal, as `nohup` arranges for SIGHUP.
pub fn is_ignored(signal: c_int) -> bool {
    let mut action = MaybeUninit::<libc::sigaction>::zeroed();
    // SAFETY: Without a new action, the call only writes to `action`, for which zeros are valid.
    unsafe {
        libc::sigaction(signal, ptr::null(), action.as_mut_ptr());
        action.assume_init().sa_sigaction == libc::SIG_IGN
    }
}
