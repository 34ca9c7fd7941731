//! A node's log on standard error. Peers can cause log lines, so the volume is bounded: each call site may write 100 lines at once and then
//! one every five seconds, and long lines are cut.

pub mod json;
pub mod level;

use crate::{
    failure::{Failure, Result},
    output::Output,
};
use node::config::NodeDir;
use std::{
    collections::HashMap,
    io::{self, IsTerminal, Write},
    sync::{Mutex, PoisonError},
    time::Instant,
};
use tracing::{Event, Metadata, Subscriber, callsite::Identifier};
use tracing_subscriber::{
    EnvFilter, Layer,
    filter::{FilterExt, LevelFilter},
    fmt::MakeWriter,
    layer::{Context, Filter, SubscriberExt},
    util::SubscriberInitExt,
};

/// Lines that one call site may write at once.
const LINES_AT_ONCE: f64 = 100.0;
/// Lines that one call site may write on average: 17,280 a day.
const LINES_PER_SECOND: f64 = 0.2;
/// The consensus library prints whole sets of votes in one line.
const LINE_BYTES_MAX: usize = 4 << 10;

/// Starts the log of this process, at the level that is configured in the node's folder.
///
/// # Errors
/// `bad_config` if the level is invalid.
pub fn start(dir: &NodeDir) -> Result {
    let (level, warning) = level::of_node(dir)?;
    start_at(&level)?;
    if let Some(warning) = warning {
        tracing::warn!("{warning}");
    }
    Ok(())
}

/// Prints the failure that ends the process.
pub(crate) fn report_failure(out: Output, failure: &Failure) {
    if !json::log_failure(failure) || out.is_json() {
        out.failure(failure);
    }
}

pub fn start_at(level: &str) -> Result {
    // The consensus library logs every vote at the level `info`. Gossipsub warns about each message that a slow peer misses. The network
    // layer counts these itself and writes one line a minute. Malachite also warns of each vote that a spare node leaves unsigned.
    let quiet = "arc_malachitebft_core_consensus=warn,arc_malachitebft_core_consensus::handle::vote=error,\
                 libp2p_gossipsub=error";
    let filter = EnvFilter::try_new(format!("{quiet},{level}"))
        .map_err(|e| Failure::failed("bad_config", format!("invalid log_level {level:?}: {e}")))?;
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(TruncatedStderr)
        .with_ansi(io::stderr().is_terminal() && !json::is_chosen())
        // On a full disk, log lines are lost. Reporting this on standard error, which is the same file, would panic in the thread that
        // logs.
        .log_internal_errors(false);
    let lines = match json::is_chosen() {
        true => lines.json().flatten_event(true).boxed(),
        false => lines.boxed(),
    };
    tracing_subscriber::registry()
        .with(lines.with_filter(filter.and(LineLimit::default())))
        .init();
    Ok(())
}

#[derive(Default)]
struct LineLimit(Mutex<HashMap<Identifier, Budget>>);

impl<S: Subscriber> Filter<S> for LineLimit {
    fn enabled(&self, _: &Metadata<'_>, _: &Context<'_, S>) -> bool {
        true
    }

    /// Without this, libraries that use the crate `log` would format each of their debug lines before it is discarded.
    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::TRACE)
    }

    fn event_enabled(&self, event: &Event<'_>, _: &Context<'_, S>) -> bool {
        let metadata = event.metadata();
        let skipped = {
            let mut budgets = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            let budget = budgets
                .entry(metadata.callsite())
                .or_insert_with(Budget::full);
            budget.spend(Instant::now())
        };
        if let Some(count @ 1..) = skipped {
            let target = metadata.target();
            let note = format!("(skipped {count} lines of {target} like the next one)");
            // A filter cannot log. If the write fails, the line is lost like any other.
            if json::is_chosen() {
                json::write("WARN", &note, &[]);
            } else {
                let _ = writeln!(io::stderr(), "{note}");
            }
        }
        skipped.is_some()
    }
}

/// The lines that one call site may still write.
struct Budget {
    lines: f64,
    filled_at: Instant,
    skipped: u64,
}

impl Budget {
    fn full() -> Self {
        Self {
            lines: LINES_AT_ONCE,
            filled_at: Instant::now(),
            skipped: 0,
        }
    }

    /// Spends one line. Returns how many lines were skipped before it, or `None` if this line must be skipped, too.
    fn spend(&mut self, now: Instant) -> Option<u64> {
        let seconds = now.saturating_duration_since(self.filled_at).as_secs_f64();
        self.filled_at = now;
        self.lines = (self.lines + seconds * LINES_PER_SECOND).min(LINES_AT_ONCE);
        if self.lines < 1.0 {
            self.skipped += 1;
            return None;
        }
        self.lines -= 1.0;
        Some(std::mem::take(&mut self.skipped))
    }
}

/// Standard error with each line cut after [`LINE_BYTES_MAX`].
struct TruncatedStderr;

impl MakeWriter<'_> for TruncatedStderr {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        Self
    }
}

impl Write for TruncatedStderr {
    /// The caller passes one whole event per call.
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        io::stderr().write_all(&truncated(event))?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

fn truncated(event: &[u8]) -> std::borrow::Cow<'_, [u8]> {
    match event.get(..LINE_BYTES_MAX) {
        Some(_) if json::is_chosen() => json::shortened(event).into(),
        Some(start) if event.len() > LINE_BYTES_MAX => [start, b"... (cut)\n"].concat().into(),
        _ => event.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn repeated_lines_are_limited_and_counted() {
        let mut budget = Budget::full();
        let start = budget.filled_at;
        let written =
            |budget: &mut Budget, at| (0..10_000).filter_map(|_| budget.spend(at)).count();
        assert_eq!(written(&mut budget, start), 100);
        let later = start + Duration::from_secs(50);
        assert_eq!(budget.spend(later), Some(9_900));
        assert_eq!(written(&mut budget, later), 9);
        assert_eq!(
            written(&mut budget, later + Duration::from_secs(86_400)),
            100
        );
    }

    #[test]
    fn lines_below_the_level_are_discarded_early() {
        let filter = EnvFilter::new("a=warn,info").and(LineLimit::default());
        let hint = Filter::<tracing_subscriber::Registry>::max_level_hint(&filter);
        assert_eq!(hint, Some(LevelFilter::INFO));
    }

    #[test]
    fn a_long_line_is_cut() {
        assert_eq!(*truncated(b"short\n"), *b"short\n");
        let long = vec![b'x'; 100_000];
        let cut = truncated(&long);
        assert!(cut.len() < LINE_BYTES_MAX + 20 && cut.ends_with(b"(cut)\n"));
    }
}
