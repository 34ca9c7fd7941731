//! Printing. Results go to standard output, as text or as one JSON document. Messages for people go to standard error. It is no error if
//! the reader of standard output goes away, as in `| head`.

mod csv;
pub mod interrupt;
pub(crate) mod observer;
pub(crate) mod sync_bar;
pub mod table;
pub(crate) mod version;

pub use csv::CsvList;

use self::table::visible;
use crate::failure::Failure;
use client::api::json_input::shortened;
use ledger::text::secrets::without_passwords;
use serde::Serialize;
use std::{
    io::{self, IsTerminal, Write},
    sync::{Mutex, MutexGuard, OnceLock, PoisonError, TryLockError},
    time::{Duration, Instant},
};

/// How long to wait for a result that is being printed. The terminal may be blocked, and Ctrl-C must still work.
const PRINT_TIMEOUT: Duration = Duration::from_millis(500);
const PRINT_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A longer message of a failure quotes its input, and loses its middle. The end of a log fits.
const MESSAGE_BYTES_MAX: usize = 5000;

/// Whether a result, or a part of one, was printed. The lock is held while printing.
static PRINTED: Mutex<bool> = Mutex::new(false);

/// Why a result was not written although somebody wanted it, as on a full disk.
static WRITE_ERROR: OnceLock<io::Error> = OnceLock::new();

#[derive(Clone, Copy, Debug)]
pub struct Output {
    json: bool,
    csv: Option<CsvList>,
}

impl Output {
    pub const fn new(json: bool) -> Self {
        Self { json, csv: None }
    }

    /// Prints only this list of a result, as CSV.
    #[must_use]
    pub const fn with_csv(self, csv: Option<CsvList>) -> Self {
        Self { csv, ..self }
    }

    pub const fn csv(self) -> Option<CsvList> {
        self.csv
    }

    pub const fn is_json(self) -> bool {
        self.json
    }

    /// The usable width of the terminal in columns. `None` if standard output is not a terminal.
    pub fn columns(self) -> Option<usize> {
        let columns = || usize::from(console::Term::stdout().size().1);
        (!self.json && io::stdout().is_terminal()).then(|| columns().max(20) - 1)
    }

    /// Whether to draw progress bars.
    pub fn has_progress(self) -> bool {
        !self.json && io::stderr().is_terminal()
    }

    /// Prints a result: `document` with `--json`, otherwise `text`.
    pub fn result<T: Serialize + ?Sized>(self, document: &T, text: impl FnOnce() -> String) {
        if self.json || self.csv.is_some() {
            self.document(document);
        } else {
            self.text(&text());
        }
    }

    /// Prints a result that is written piece by piece. Ctrl-C may cut it short.
    pub fn stream(self, write: &mut dyn FnMut(&mut dyn Write) -> io::Result<()>) {
        let mut to = while_printing(|| io::BufWriter::new(io::stdout()));
        note_write_error(write(&mut to).and_then(|()| to.flush()));
    }

    /// Prints one JSON document on its own line.
    pub fn document<T: Serialize + ?Sized>(self, document: &T) {
        match serde_json::to_string(document) {
            Ok(text) => self.print_json(&text),
            Err(e) => self.note(&format!("cannot write the result as JSON: {e}")),
        }
    }

    fn print_json(self, document: &str) {
        match self.csv {
            Some(list) => note_write_error(list.print(self, document)),
            None => to_stdout(document),
        }
    }

    /// Prints text on standard output, unless that is for JSON.
    pub fn text(self, text: &str) {
        if !self.json {
            to_stdout(text.trim_end_matches('\n'));
        }
    }

    /// Draws `text` over the last `lines_before` lines of the terminal.
    pub fn redraw(self, lines_before: usize, text: &str) {
        let mut screen = String::new();
        if lines_before > 0 {
            screen.push_str(&format!("\r\x1b[{lines_before}A"));
        }
        for line in text.lines() {
            screen.push_str("\x1b[2K");
            screen.push_str(line);
            screen.push('\n');
        }
        screen.push_str("\x1b[0J");
        while_printing(|| {
            let mut out = io::stdout().lock();
            let _ = out.write_all(screen.as_bytes()).and_then(|()| out.flush());
        });
    }

    /// Whether the reader of standard output has gone away. Endless output should stop then.
    pub fn is_stdout_closed(self) -> bool {
        node::platform::is_reader_gone(&io::stdout())
    }

    /// # Errors
    /// `disk_full` or `io` if a result could not be written, although standard output has a reader.
    pub fn check_written(self) -> Result<(), Failure> {
        self.check_written_with("")
    }

    /// Like [`Self::check_written`], for a command that may have paid and must not be run again.
    pub(crate) fn check_written_after_work(self) -> Result<(), Failure> {
        self.check_written_with(
            "; the command did its work, and what it sent or changed remains in effect",
        )
    }

    fn check_written_with(self, ending: &str) -> Result<(), Failure> {
        WRITE_ERROR.get().map_or(Ok(()), |error| {
            let message = format!("cannot write the result to standard output: {error}{ending}");
            if self.json {
                // The document of this failure goes the same way.
                self.note(&format!("error: {message}"));
            }
            Err(Failure::failed("io", message).or_disk_full().help(""))
        })
    }

    /// Prints a message on standard error.
    pub fn note(self, text: &str) {
        let _ = writeln!(io::stderr().lock(), "{text}");
    }

    /// A note on what the command does, for people only. Programs that read JSON get none.
    pub fn tell(self, text: &str) {
        if !self.json {
            self.note(text);
        }
    }

    /// Asks a person at a terminal. Without one, or with `--json`, the answer is yes.
    pub fn confirm(self, question: &str) -> bool {
        if !self.has_progress() || !io::stdin().is_terminal() {
            return true;
        }
        let _ = write!(io::stderr().lock(), "{question} [y/N] ");
        let mut answer = String::new();
        let _ = io::stdin().read_line(&mut answer);
        matches!(answer.trim().to_ascii_lowercase().as_str(), "y" | "yes")
    }

    /// Prints why the process ends on a signal: the document with `--json`, otherwise one line.
    pub fn interrupted(self, failure: &Failure) {
        if self.json {
            writeln_to_stdout(&failure.document().to_string());
            return;
        }
        // Erases a progress bar.
        let begin = if self.has_progress() { "\r\x1b[2K" } else { "" };
        let help = match &*failure.help {
            "" => String::new(),
            help => format!(": {}", visible(help)),
        };
        self.note(&format!("{begin}{}{help}", visible(&failure.message)));
    }

    /// Prints a failure: its document with `--json`, otherwise the message and the help.
    pub fn failure(self, failure: &Failure) {
        if failure.code.is_empty() {
            return;
        }
        let failure = &Failure {
            message: shortened(&without_passwords(&failure.message), MESSAGE_BYTES_MAX).into(),
            ..failure.clone()
        };
        if self.json {
            self.document(&failure.document());
            return;
        }
        // The text may come from a node, so it is escaped.
        self.note(&format!("error: {}", visible(&failure.message)));
        if !failure.help.is_empty() {
            self.note(&format!("help: {}", visible(&failure.help)));
        }
    }
}

/// Waits for a result that is being printed, and prevents further ones while the returned guard exists. It contains whether a result was
/// printed. `None` if the terminal is blocked.
pub fn stop_printing() -> Option<MutexGuard<'static, bool>> {
    let deadline = Instant::now() + PRINT_TIMEOUT;
    loop {
        match PRINTED.try_lock() {
            Ok(printed) => return Some(printed),
            Err(TryLockError::Poisoned(poisoned)) => return Some(poisoned.into_inner()),
            Err(TryLockError::WouldBlock) if Instant::now() > deadline => return None,
            Err(TryLockError::WouldBlock) => std::thread::sleep(PRINT_POLL_INTERVAL),
        }
    }
}

/// Runs `print`, which prints a result or a part of one. An interruption waits until it is done.
fn while_printing<T>(print: impl FnOnce() -> T) -> T {
    let mut printed = PRINTED.lock().unwrap_or_else(PoisonError::into_inner);
    *printed = true;
    print()
}

fn to_stdout(text: &str) {
    while_printing(|| writeln_to_stdout(text));
}

fn writeln_to_stdout(text: &str) {
    note_write_error(writeln!(io::stdout().lock(), "{text}"));
}

fn note_write_error(written: io::Result<()>) {
    if let Err(error) = written
        && error.kind() != io::ErrorKind::BrokenPipe
    {
        WRITE_ERROR.get_or_init(|| error);
    }
}
