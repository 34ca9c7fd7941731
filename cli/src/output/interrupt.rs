//! Handling of Ctrl-C and SIGTERM.
//!
//! Some commands stop by themselves, see [`StopSignals`]. For all others, a background thread waits for the signal, reports what the
//! command leaves unfinished, and ends the process with exit code 130. Commands register unfinished work while they run, see
//! [`set_unfinished`]. If a result was already printed, nothing is printed after it.

use crate::{
    failure::{Exit, Failure, Result},
    output::{Output, stop_printing},
};
use serde_json::{Map, Value};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use std::{
    collections::BTreeMap,
    io::Read,
    os::unix::net::UnixStream,
    path::PathBuf,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

/// Something that a command has started and not finished, and how to report it if the command is interrupted.
#[derive(Clone, Debug, Default)]
pub struct UnfinishedWork {
    /// The state it is left in.
    pub message: String,
    pub help: String,
    /// Fields to add to the JSON document.
    pub details: Map<String, Value>,
    /// An incomplete file to remove.
    pub partial_file: Option<PathBuf>,
}

type Unfinished = BTreeMap<&'static str, UnfinishedWork>;

static UNFINISHED: Mutex<Unfinished> = Mutex::new(BTreeMap::new());
/// Held while the process must not end.
static POSTPONED: Mutex<()> = Mutex::new(());

/// Postpones the end of the process until it is dropped.
#[must_use = "it postpones the end only while it lives"]
#[derive(Debug)]
pub struct Postponed(
    #[expect(dead_code, reason = "only its lifetime matters")] MutexGuard<'static, ()>,
);

/// Lets a command finish something that it must not leave half done. Ctrl-C ends the process right after that.
pub fn postpone() -> Postponed {
    Postponed(POSTPONED.lock().unwrap_or_else(PoisonError::into_inner))
}

fn unfinished() -> MutexGuard<'static, Unfinished> {
    UNFINISHED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Registers unfinished work under the name `what`, or replaces it.
pub fn set_unfinished(what: &'static str, work: UnfinishedWork) {
    unfinished().insert(what, work);
}

/// Removes the unfinished work registered as `what`.
pub fn clear_unfinished(what: &'static str) {
    unfinished().remove(what);
}

/// Starts the thread that ends the process on Ctrl-C or SIGTERM.
pub fn listen(out: Output) -> Result {
    let failed = |e: std::io::Error| {
        Failure::failed("io", format!("cannot start the thread for signals: {e}"))
    };
    let (mut receiver, sender) = UnixStream::pair().map_err(failed)?;
    for signal in [SIGINT, SIGTERM] {
        let sender = sender.try_clone().map_err(failed)?;
        signal_hook::low_level::pipe::register(signal, sender).map_err(failed)?;
    }
    let wait = move || {
        if receiver.read_exact(&mut [0]).is_ok() {
            exit(out);
        }
    };
    std::thread::Builder::new()
        .name("interrupt".into())
        .spawn(wait)
        .map(drop)
        .map_err(failed)
}

fn exit(out: Output) {
    let _nothing_is_half_done = postpone();
    // Both locks are held until the process ends, so nothing is printed, begun or finished after this.
    let printed = stop_printing();
    let unfinished = unfinished();
    for work in unfinished.values() {
        if let Some(path) = &work.partial_file {
            let _ = std::fs::remove_file(path);
        }
    }
    if printed.as_ref().is_some_and(|printed| !**printed) {
        out.interrupted(&failure(&unfinished));
    }
    std::process::exit(i32::from(Exit::Interrupted as u8));
}

/// The failure that reports all unfinished work.
fn failure(unfinished: &Unfinished) -> Failure {
    let part = |of: fn(&UnfinishedWork) -> &str| {
        let parts: Vec<&str> = unfinished
            .values()
            .map(of)
            .filter(|p| !p.is_empty())
            .collect();
        parts.join("; ")
    };
    let message = match part(|work| &work.message) {
        states if states.is_empty() => "interrupted".to_owned(),
        states => format!("interrupted: {states}"),
    };
    let mut failure = Failure::new(Exit::Interrupted, "interrupted", message);
    failure.help = part(|work| &work.help).into();
    for work in unfinished.values() {
        failure.details.extend(work.details.clone());
    }
    failure
}

/// The signals that ask a command to stop, for commands that stop by themselves.
#[derive(Clone, Debug, Default)]
pub struct StopSignals {
    stop: Arc<AtomicBool>,
    by_ctrl_c: Arc<AtomicBool>,
}

impl StopSignals {
    /// Catches the signals from now on.
    pub fn listen() -> Result<Self> {
        let signals = Self::default();
        let pairs = [
            (SIGINT, &signals.by_ctrl_c),
            (SIGINT, &signals.stop),
            (SIGTERM, &signals.stop),
            (SIGHUP, &signals.stop),
        ];
        for (signal, flag) in pairs {
            signal_hook::flag::register(signal, Arc::clone(flag))
                .map_err(|e| Failure::failed("io", format!("cannot handle signals: {e}")))?;
        }
        Ok(signals)
    }

    pub fn is_set(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Whether one of them was Ctrl-C.
    pub fn by_ctrl_c(&self) -> bool {
        self.by_ctrl_c.load(Ordering::Relaxed)
    }

    /// Clears the flag, to detect the next signal.
    pub fn reset(&self) {
        self.stop.store(false, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_unfinished_work_is_reported_in_one_document() {
        let none = failure(&BTreeMap::new());
        assert_eq!(none.message, "interrupted");
        let work = |message: &str, field: &str| UnfinishedWork {
            message: message.into(),
            help: String::new(),
            details: Map::from_iter([(field.to_owned(), Value::from("x"))]),
            ..UnfinishedWork::default()
        };
        let both = failure(&BTreeMap::from([
            ("node", work("node4 stays", "name")),
            ("transaction", work("it may become final", "id")),
        ]));
        assert_eq!(both.exit, Exit::Interrupted);
        let document = both.document();
        assert_eq!(document["error"]["code"], "interrupted");
        assert_eq!(
            document["error"]["message"],
            "interrupted: node4 stays; it may become final"
        );
        assert_eq!(
            (&document["name"], &document["id"]),
            (&"x".into(), &"x".into())
        );
    }
}
