//! Processes that end with their test at the latest.

use crate::wait::eventually;
use rustix::process::{Pid, Signal, kill_process};
use std::process::{Child, ChildStdout, Command};

/// A started command. Dropping it kills the process, and waits for its end.
pub struct ChildProcess {
    pub(crate) child: Child,
    /// The arguments, for messages.
    pub(crate) line: String,
}

impl ChildProcess {
    pub fn start(command: &mut Command) -> Self {
        let args = Vec::from_iter(command.get_args().map(|arg| arg.to_string_lossy()));
        let line = args.join(" ");
        let child = command.spawn().unwrap();
        Self { child, line }
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Takes the output, which must be piped.
    pub fn stdout(&mut self) -> ChildStdout {
        self.child.stdout.take().unwrap()
    }

    pub fn signal(&self, signal: Signal) {
        send_signal(self.id(), signal);
    }

    pub fn is_running(&mut self) -> bool {
        self.child.try_wait().unwrap().is_none()
    }

    /// Waits for the end of the process. Returns `None` if a signal ended it.
    pub fn exit_code(&mut self) -> Option<i32> {
        let status = eventually(&format!("`{}` ends", self.line), || {
            let ended = self.child.try_wait().unwrap();
            ended.ok_or_else(|| "it still runs".into())
        });
        status.code()
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Sends a signal to a process. Does nothing if the process has ended.
pub fn send_signal(pid: u32, signal: Signal) {
    let pid = i32::try_from(pid).ok().and_then(Pid::from_raw);
    let _ = pid.map(|pid| kill_process(pid, signal));
}
