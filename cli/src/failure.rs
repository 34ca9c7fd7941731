//! The error of a command: an exit code, a stable error code, a message, and help on how to fix it.

use client::ErrorKind;
use ledger::store::StoreError;
use recovery::error;
use rustix::io::Errno;
use serde_json::{Map, Value, json};
use std::{borrow::Cow, fmt, io, path::Path};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// Any error without a code of its own.
    Failed = 1,
    /// Invalid command line.
    Usage = 2,
    /// The ledger refused the transaction, or what was asked for does not exist.
    Refused = 3,
    /// Nodes disagree, or verification failed.
    Disagreement = 4,
    Unreachable = 5,
    /// `node --supervised` cannot start until somebody helps: `EX_CONFIG` of sysexits.h.
    NeedsOperator = 78,
    Interrupted = 130,
}

/// Why a command failed. It has the exit code where [`client::Error`] has a kind, since programs that use the client have no exit codes.
#[derive(Clone, Debug, PartialEq)]
pub struct Failure {
    pub exit: Exit,
    /// A stable `snake_case` code for scripts.
    pub code: Cow<'static, str>,
    /// What happened, and to what.
    pub message: String,
    /// How to fix it. May be empty.
    pub help: Cow<'static, str>,
    /// Partial results, printed beside `error` in the JSON document.
    pub details: Map<String, Value>,
    /// Whether the message says that the folder has no testnet, although the code is another one.
    pub names_missing_testnet: bool,
}

pub type Result<T = ()> = std::result::Result<T, Failure>;

impl Failure {
    pub fn new(exit: Exit, code: impl Into<Cow<'static, str>>, message: impl Into<String>) -> Self {
        Self {
            exit,
            code: code.into(),
            message: message.into(),
            help: Cow::Borrowed(""),
            details: Map::new(),
            names_missing_testnet: false,
        }
    }

    /// Ends the process with this exit code and prints nothing.
    pub fn silent(exit: Exit) -> Self {
        Self::new(exit, "", "")
    }

    /// An error with exit code 1.
    pub fn failed(code: &'static str, message: impl Into<String>) -> Self {
        Self::new(Exit::Failed, code, message)
    }

    pub fn usage(message: impl Into<String>) -> Self {
        Self::new(Exit::Usage, "usage", message)
    }

    pub fn not_found(message: impl Into<String>) -> Self {
        Self::new(Exit::Refused, "not_found", message)
    }

    pub fn unreachable(message: impl Into<String>) -> Self {
        Self::new(Exit::Unreachable, "unreachable", message)
    }

    /// A failed file operation. `what` says which one, such as "cannot read".
    pub fn io(what: &str, path: &Path, error: &io::Error) -> Self {
        error::io_error(what, path, error).into()
    }

    #[must_use]
    pub fn help(mut self, help: impl Into<Cow<'static, str>>) -> Self {
        self.help = help.into();
        self
    }

    /// Adds partial results to the JSON document. `details` must serialise to an object.
    #[must_use]
    pub fn with_details<T: serde::Serialize>(mut self, details: &T) -> Self {
        if let Ok(Value::Object(map)) = serde_json::to_value(details) {
            self.details = map;
        }
        self
    }

    /// The usual code for a full disk, if the message of another library or process shows one.
    #[must_use]
    pub fn or_disk_full(mut self) -> Self {
        // Other codes say more, or quote a node on another host.
        let is_vague = matches!(
            &*self.code,
            "io" | "node_failed" | "node_ended" | "not_set_aside"
        );
        let shows = |errno| {
            let text = io::Error::from(errno).to_string();
            // sled prints the system's words without the number after them.
            self.message
                .contains(text.split(" (").next().unwrap_or(&text))
        };
        if is_vague && (shows(Errno::NOSPC) || shows(Errno::DQUOT)) {
            self.code = "disk_full".into();
            if self.details.is_empty() {
                self.help = "free some space, and run the command again".into();
            }
        }
        self
    }

    pub fn document(&self) -> Value {
        let mut document = self.details.clone();
        let error = json!({"code": self.code, "message": self.message, "help": self.help});
        document.insert("error".into(), error);
        Value::Object(document)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Failure {}

impl From<client::Error> for Failure {
    fn from(error: client::Error) -> Self {
        let exit = match error.kind {
            ErrorKind::Failed if error.code == error::USAGE_CODE => Exit::Usage,
            ErrorKind::Failed if error.code == client::PLAIN_HTTP_CODE => Exit::Usage,
            ErrorKind::Failed => Exit::Failed,
            ErrorKind::Refused => Exit::Refused,
            ErrorKind::NotVerified => Exit::Disagreement,
            ErrorKind::Unreachable => Exit::Unreachable,
        };
        let help = match &*error.code {
            "unverified" => {
                "try another --node; `query` shows the answer anyway with --unverified".into()
            }
            _ => error.help,
        };
        Self {
            help,
            details: error.details,
            ..Self::new(exit, error.code, error.message)
        }
    }
}

/// For a command's callback, whose failure comes back through a library.
impl From<Failure> for client::Error {
    fn from(failure: Failure) -> Self {
        let kind = match failure.exit {
            Exit::Refused => ErrorKind::Refused,
            Exit::Disagreement => ErrorKind::NotVerified,
            Exit::Unreachable => ErrorKind::Unreachable,
            Exit::Failed | Exit::Usage | Exit::NeedsOperator | Exit::Interrupted => {
                ErrorKind::Failed
            }
        };
        Self {
            details: failure.details,
            ..Self::new(kind, failure.code, failure.message).help(failure.help)
        }
    }
}

impl From<ledger::keys::DeviceError> for Failure {
    fn from(error: ledger::keys::DeviceError) -> Self {
        client::Error::from(error).into()
    }
}

impl From<node::diagnosis::FolderFault> for Failure {
    fn from(fault: node::diagnosis::FolderFault) -> Self {
        Self::new(Exit::Failed, fault.code, fault.message).help(fault.help)
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        error::store_error(error).into()
    }
}

impl From<node::config::ConfigError> for Failure {
    fn from(error: node::config::ConfigError) -> Self {
        use node::config::ConfigError as E;
        let message = error.to_string();
        match error {
            E::Store(error) => error.into(),
            E::Io { path, source } => Self::io("cannot use", &path, &source),
            E::KeyExposed { advice, .. } => Self::failed("key_exposed", message).help(advice),
            E::KeyMalformed { .. } => Self::failed("key_malformed", message),
            E::KeyLocked { .. } => Self::failed("key_locked", message),
            E::DeviceAway { .. } => Self::failed("key_locked", message)
                .help("connect the device, or check the key's URI"),
            E::Tls { .. } => Self::failed("config_malformed", message)
                .help("check `tls_certificate` and `tls_key` under [http] in tintype.toml"),
            E::Genesis { .. } => Self::failed("genesis_malformed", message),
            E::Malformed { .. } | E::Value { .. } => Self::failed("config_malformed", message)
                .help("fix the file; `tintype init` creates a valid one for comparison"),
        }
    }
}
