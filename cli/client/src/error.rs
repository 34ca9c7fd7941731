//! Why a request failed: a kind, a stable code, what happened, and what to do about it.

use serde::Serialize;
use serde_json::{Map, Value};
use std::{borrow::Cow, fmt};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The request failed, or timed out.
    Failed,
    /// The ledger refused the transaction, or has no such thing.
    Refused,
    /// The answer is proven wrong, or cannot be verified.
    NotVerified,
    /// The node could not be reached, or is not ready.
    Unreachable,
}

/// Why a request failed.
#[derive(Clone, Debug, PartialEq)]
pub struct Error {
    pub kind: ErrorKind,
    /// A stable `snake_case` code.
    pub code: Cow<'static, str>,
    pub message: String,
    /// What to do about it. May be empty.
    pub help: Cow<'static, str>,
    /// Partial results, for example the transaction's id.
    pub details: Map<String, Value>,
}

pub type Result<T = ()> = std::result::Result<T, Error>;

impl Error {
    pub fn new(
        kind: ErrorKind,
        code: impl Into<Cow<'static, str>>,
        message: impl Into<String>,
    ) -> Self {
        Self {
            kind,
            code: code.into(),
            message: message.into(),
            help: Cow::Borrowed(""),
            details: Map::new(),
        }
    }

    pub fn failed(code: &'static str, message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Failed, code, message)
    }

    #[must_use]
    pub fn help(mut self, help: impl Into<Cow<'static, str>>) -> Self {
        self.help = help.into();
        self
    }

    /// Adds the fields of `details`.
    #[must_use]
    pub fn with_details<T: Serialize>(mut self, details: &T) -> Self {
        if let Ok(Value::Object(map)) = serde_json::to_value(details) {
            self.details = map;
        }
        self
    }

    /// Takes what else a node's error document says, such as `first_height_searched`, as details.
    pub(crate) fn with_further_fields(self, document: &[u8]) -> Self {
        let document: Value = serde_json::from_slice(document).unwrap_or_default();
        let mut error = self.with_details(&document["error"]);
        let is_known = |name: &str| matches!(name, "code" | "message" | "help");
        error.details.retain(|name, _| !is_known(name));
        if document["error"]["first_height_searched"].as_u64() > Some(1) {
            error.details.insert("complete".into(), false.into());
        }
        error
    }
}

impl From<ledger::keys::DeviceError> for Error {
    fn from(error: ledger::keys::DeviceError) -> Self {
        Self::failed("device_failed", error.to_string()).help(
            "check the device; some sign only about 2,000 bytes, so send less in one transaction",
        )
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Error {}
