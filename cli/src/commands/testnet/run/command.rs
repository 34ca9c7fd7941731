//! Starts the command of `testnet run`, passes signals on to it, and gets its exit code.

use crate::{
    failure::{Failure, Result},
    files::with_users_umask,
    testnet::process::is_ignored,
};
use rustix::{
    io::Errno,
    process::{Pid, Signal, WaitOptions, getpgrp, kill_process},
    termios::tcgetpgrp,
};
use std::{
    ffi::{OsStr, OsString},
    fs::File,
    io,
    path::Path,
    process::{Child, Command},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

/// The exit codes of a shell (POSIX, 2.8.2).
pub const NOT_EXECUTABLE: i32 = 126;
pub const NOT_FOUND: i32 = 127;
const SIGNALLED: i32 = 128;

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The signals that would end the runner, each with whether it has arrived.
pub struct CaughtSignals(Vec<(Signal, Arc<AtomicBool>)>);

impl CaughtSignals {
    pub fn listen() -> Result<Self> {
        let mut caught = Vec::new();
        for signal in [Signal::HUP, Signal::INT, Signal::QUIT, Signal::TERM] {
            // A handler would undo `nohup`, also for the command.
            if signal == Signal::HUP && is_ignored(signal.as_raw()) {
                continue;
            }
            let flag = Arc::default();
            signal_hook::flag::register(signal.as_raw(), Arc::clone(&flag))
                .map_err(|e| Failure::failed("io", format!("cannot handle signals: {e}")))?;
            caught.push((signal, flag));
        }
        Ok(Self(caught))
    }

    pub fn is_set(&self) -> bool {
        self.exit_code().is_some()
    }

    /// The exit code of a process that a signal which has arrived would have ended.
    pub fn exit_code(&self) -> Option<i32> {
        let (signal, _) = self
            .0
            .iter()
            .find(|(_, flag)| flag.load(Ordering::Relaxed))?;
        Some(SIGNALLED + signal.as_raw())
    }

    fn take(&self) -> Option<Signal> {
        let mut all = self.0.iter();
        let (signal, _) = all.find(|(_, flag)| flag.swap(false, Ordering::Relaxed))?;
        Some(*signal)
    }
}

pub fn spawn(
    program: &OsStr,
    arguments: &[OsString],
    dir: &Path,
    urls: &[String],
) -> io::Result<Child> {
    let mut command = Command::new(program);
    command
        .args(arguments)
        .env("TINTYPE_DIR", dir)
        .env("TINTYPE_NODES", urls.join(","));
    with_users_umask(|| command.spawn())
}

/// Waits until the command has exited, and reaps the nodes that exit meanwhile.
pub fn wait(child: &Child, signals: &CaughtSignals) -> Result<i32> {
    let command = Pid::from_child(child);
    loop {
        match rustix::process::wait(WaitOptions::NOHANG) {
            Ok(Some((pid, status))) if pid == command => {
                let signalled = || SIGNALLED + status.terminating_signal().unwrap_or_default();
                return Ok(status.exit_status().unwrap_or_else(signalled));
            }
            Ok(Some(_)) | Err(Errno::INTR) => {}
            Ok(None) => std::thread::sleep(POLL_INTERVAL),
            Err(e) => {
                return Err(Failure::failed(
                    "io",
                    format!("cannot wait for the command: {e}"),
                ));
            }
        }
        if let Some(signal) = signals.take().filter(|signal| !is_from_terminal(*signal)) {
            // If the command has just exited, the next round finds that.
            let _ = kill_process(command, signal);
        }
    }
}

/// A terminal sends Ctrl-C to the whole group, and a second one makes many test runners skip their
/// cleanup.
fn is_from_terminal(signal: Signal) -> bool {
    let is_foreground = |terminal| tcgetpgrp(terminal) == Ok(getpgrp());
    [Signal::INT, Signal::QUIT].contains(&signal) && File::open("/dev/tty").is_ok_and(is_foreground)
}
