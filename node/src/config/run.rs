//! `run.json`, and the process that wrote it.

use super::ConfigError;
use serde::{Deserialize, Serialize};
use std::{fs, io, path::Path};

/// The content of `run.json`: where to find a running node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunInfo {
    pub pid: u32,
    /// When the process started, in kernel clock ticks since boot. Process ids are reused; together with this they identify a process.
    pub started_ticks: u64,
    /// `http://ADDRESS:PORT`.
    pub http: String,
    /// The multiaddress that peers dial. It includes the peer id.
    pub p2p: String,
}

impl RunInfo {
    /// Describes this process.
    ///
    /// # Errors
    /// If `/proc` cannot be read.
    pub fn of_this_process(http: String, p2p: String) -> Result<Self, ConfigError> {
        let pid = std::process::id();
        let stat = process_stat(pid).ok_or_else(|| {
            ConfigError::io(Path::new("/proc/self/stat"), io::ErrorKind::NotFound.into())
        })?;
        let started_ticks = stat.started_ticks;
        Ok(Self {
            pid,
            started_ticks,
            http,
            p2p,
        })
    }

    /// The process that wrote this, if it still exists.
    pub fn process(&self) -> Option<ProcessStat> {
        process_stat(self.pid)
            .filter(|stat| stat.started_ticks == self.started_ticks && !stat.has_ended())
    }

    pub fn is_alive(&self) -> bool {
        self.process().is_some()
    }
}

/// The state of a process, from `/proc/PID/stat`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProcessStat {
    /// `R` (running), `S` (sleeping), `T` (stopped), `Z` (ended, but not yet reaped) and others.
    pub state: char,
    /// When the process started, in kernel clock ticks since boot.
    pub started_ticks: u64,
    pub threads: u64,
}

impl ProcessStat {
    /// The state is that of the first thread. Another one can still wait for the disk, and the
    /// process keeps its locks and ports until then.
    pub(super) const fn has_ended(&self) -> bool {
        matches!(self.state, 'Z' | 'X') && self.threads <= 1
    }
}

/// Reads the state of a process. Returns `None` if it does not exist.
pub fn process_stat(pid: u32) -> Option<ProcessStat> {
    parse_stat(&fs::read_to_string(format!("/proc/{pid}/stat")).ok()?)
}

pub(super) fn parse_stat(text: &str) -> Option<ProcessStat> {
    // Field 2 is the program's name in parentheses. It can contain spaces and parentheses itself.
    let (_, rest) = text.rsplit_once(')')?;
    let mut fields = rest.split_whitespace();
    let state = fields.next()?.chars().next()?;
    // These are fields 20 and 22 of the line. The state is field 3.
    let threads = fields.nth(16)?.parse().ok()?;
    let started_ticks = fields.nth(1)?.parse().ok()?;
    Some(ProcessStat {
        state,
        started_ticks,
        threads,
    })
}
