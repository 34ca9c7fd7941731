//! The metrics and probes of a running backup, and the small HTTP server that offers them.

use crate::backup::{BackupJob, BackupProgress};
use client::{Error, Result};
use ledger::units::{Height, TimestampMs};
use std::{
    collections::BTreeSet,
    io::{self, Read, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread,
    time::{Duration, Instant},
};

/// A backup that hangs or cannot keep up is not ready after this long.
const BEHIND_MAX: Duration = Duration::from_secs(30);
/// Requests are answered one by one, so each gets only this long, and this many bytes.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
const REQUEST_BYTES_MAX: usize = 8 << 10;
/// The pause after a failed accept, whose usual cause is a lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, Default)]
pub struct BackupMonitor(Arc<Mutex<BackupState>>);

#[derive(Debug, Default)]
struct BackupState {
    height: Height,
    time: TimestampMs,
    snapshot: Height,
    missing: u64,
    caught_up_at: Option<Instant>,
    failing: BTreeSet<BackupJob>,
}

impl BackupMonitor {
    pub fn observe(&self, progress: &BackupProgress<'_>) {
        let mut state = self.state();
        match *progress {
            BackupProgress::Snapshot(report) => state.snapshot = report.height,
            BackupProgress::Blocks { last, .. } => {
                (state.height, state.time) = (last.height, last.time)
            }
            BackupProgress::CaughtUp(last) => {
                (state.height, state.time) = (last.height, last.time);
                state.caught_up_at = Some(Instant::now());
            }
            BackupProgress::Missing(count) => state.missing = count,
            BackupProgress::Failing(job, true) => drop(state.failing.insert(job)),
            BackupProgress::Failing(job, false) => drop(state.failing.remove(&job)),
            BackupProgress::OlderBlocks(_) | BackupProgress::Gap(_) => {}
        }
    }

    /// Answers requests until the process ends.
    pub fn serve(&self, address: SocketAddr) -> Result {
        let failed = |error: io::Error| {
            Error::failed("port_taken", format!("cannot listen on {address}: {error}"))
                .help("choose another address with --http")
        };
        let (listener, monitor) = (TcpListener::bind(address).map_err(failed)?, self.clone());
        thread::spawn(move || {
            for stream in listener.incoming() {
                match stream {
                    Ok(stream) => drop(monitor.answer(&stream)),
                    Err(_) => thread::sleep(ACCEPT_PAUSE),
                }
            }
        });
        Ok(())
    }

    fn answer(&self, mut stream: &TcpStream) -> io::Result<()> {
        let (begun, mut head, mut length) = (Instant::now(), [0; REQUEST_BYTES_MAX], 0);
        while !head[..length].ends_with(b"\r\n\r\n") {
            // A timeout of zero is an error.
            stream.set_read_timeout(Some(REQUEST_TIMEOUT.saturating_sub(begun.elapsed())))?;
            match stream.read(&mut head[length..])? {
                0 => return Ok(()),
                count => length += count,
            }
        }
        let head = String::from_utf8_lossy(&head[..length]);
        let (status, body) = self
            .state()
            .page(head.split([' ', '?']).nth(1).unwrap_or_default());
        let response = format!(
            "HTTP/1.1 {status}\r\ncontent-type: text/plain; version=0.0.4\r\n\
             content-length: {}\r\nconnection: close\r\n\r\n{body}",
            body.len()
        );
        stream.write_all(response.as_bytes())
    }

    fn state(&self) -> MutexGuard<'_, BackupState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl BackupState {
    fn page(&self, path: &str) -> (&'static str, String) {
        match (path, self.problem()) {
            ("/metrics", _) => ("200 OK", self.metrics()),
            ("/health", _) | ("/ready", None) => ("200 OK", "ok\n".into()),
            ("/ready", Some(why)) => ("503 Service Unavailable", format!("{why}\n")),
            _ => ("404 Not Found", "use /health, /ready or /metrics\n".into()),
        }
    }

    fn problem(&self) -> Option<&'static str> {
        match self.failing.first() {
            Some(BackupJob::Blocks) => Some("the backup fails to store new blocks"),
            Some(BackupJob::Snapshots) => Some("the backup fails to store snapshots"),
            Some(BackupJob::OlderBlocks) => Some("the backup fails to store older blocks"),
            None if self
                .caught_up_at
                .is_some_and(|at| at.elapsed() < BEHIND_MAX) =>
            {
                None
            }
            None => Some("the backup has not caught up with the node"),
        }
    }

    fn metrics(&self) -> String {
        let gauges = [
            (
                "ready",
                "1 if /ready passes",
                u64::from(self.problem().is_none()),
            ),
            ("height", "Height of the last stored block", self.height.0),
            (
                "block_timestamp_seconds",
                "Time of the last stored block",
                self.time.0 / 1000,
            ),
            (
                "snapshot_height",
                "Height of the last stored snapshot",
                self.snapshot.0,
            ),
            (
                "missing_blocks",
                "Older blocks that are still to be stored, or lost in gaps",
                self.missing,
            ),
        ];
        let lines = gauges.map(|(name, help, value)| {
            let name = format!("tintype_backup_{name}");
            format!("# HELP {name} {help}.\n# TYPE {name} gauge\n{name} {value}\n")
        });
        lines.concat()
    }
}
