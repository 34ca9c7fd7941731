//! The metrics and probes of a running backup, and the small HTTP server that offers them.

use crate::backup::{BackupJob, BackupProgress};
use client::{Error, Result};
use hyper::{Request, Response, StatusCode, header, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use ledger::units::{Height, TimestampMs};
use std::{
    collections::BTreeSet,
    future, io,
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread,
    time::{Duration, Instant},
};
use tokio::{net::TcpListener, runtime, time};

/// A backup that hangs or cannot keep up is not ready after this long.
const BEHIND_MAX: Duration = Duration::from_secs(30);
/// Requests are answered one by one, so that idle clients take no file descriptors from the backup.
/// Each gets only this long, and this many bytes.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
const REQUEST_BYTES_MAX: usize = 8 << 10;
/// The pause after a failed accept, whose usual cause is a lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
const CONTENT_TYPE: &str = "text/plain; version=0.0.4";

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
        let runtime = runtime::Builder::new_current_thread().enable_all().build();
        let (runtime, monitor) = (runtime.map_err(failed)?, self.clone());
        let listener = runtime.block_on(TcpListener::bind(address));
        let listener = listener.map_err(failed)?;
        thread::spawn(move || runtime.block_on(monitor.answer_requests(listener)));
        Ok(())
    }

    async fn answer_requests(&self, listener: TcpListener) {
        let answer = service_fn(|request: Request<_>| {
            let (status, body) = self.state().page(request.uri().path());
            let head = Response::builder().header(header::CONTENT_TYPE, CONTENT_TYPE);
            future::ready(head.status(status).body(body))
        });
        let mut http = http1::Builder::new();
        http.keep_alive(false).max_buf_size(REQUEST_BYTES_MAX);
        loop {
            let Ok((stream, _)) = listener.accept().await else {
                time::sleep(ACCEPT_PAUSE).await;
                continue;
            };
            let connection = http.serve_connection(TokioIo::new(stream), answer);
            let _ = time::timeout(REQUEST_TIMEOUT, connection).await;
        }
    }

    fn state(&self) -> MutexGuard<'_, BackupState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl BackupState {
    fn page(&self, path: &str) -> (StatusCode, String) {
        match (path, self.problem()) {
            ("/metrics", _) => (StatusCode::OK, self.metrics()),
            ("/health", _) | ("/ready", None) => (StatusCode::OK, "ok\n".into()),
            ("/ready", Some(why)) => (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")),
            _ => (
                StatusCode::NOT_FOUND,
                "use /health, /ready or /metrics\n".into(),
            ),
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
