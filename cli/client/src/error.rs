//! Why a request failed: a kind, a stable code, what happened, and what to do about it.

use ledger::units::Height;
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

/// Whether a request that has failed is worth another attempt, see [`Error::retry`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// The same node may succeed in a moment, and another one at once.
    Later,
    /// This node will probably fail again, but another one may succeed.
    OtherNode,
    Never,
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

    /// Whether the request is worth another attempt. This is [`Retry::Never`] if a transaction may
    /// have been committed: [`Sender::send`](crate::Sender::send) says how to repeat that safely.
    pub fn retry(&self) -> Retry {
        let status = self.details.get("status").and_then(Value::as_str);
        let is_undecided = matches!(status, Some("pending" | "unknown"));
        match (self.kind, &*self.code) {
            // A second transaction could pay twice.
            _ if is_undecided => Retry::Never,
            // That the state has no such entry is an answer.
            _ if self.is_absence() => Retry::Never,
            // The nodes answer, so waiting for them does not help.
            (_, "other_chain") => Retry::Never,
            // Nodes keep different parts of the chain.
            (_, "pruned" | "not_found" | "future_height" | "not_followed") => Retry::OtherNode,
            // This node does not prove its answer, or who it is.
            (_, "unverified" | "bad_certificate") => Retry::OtherNode,
            // The node is overloaded, or its proxy shows a page of its own during a restart.
            (_, "busy" | "not_ready" | "timeout" | "internal" | "bad_answer") => Retry::Later,
            (ErrorKind::Unreachable, _) => Retry::Later,
            // Every node applies the same rules, and the caller must learn of a false answer.
            (ErrorKind::Refused | ErrorKind::NotVerified, _) => Retry::Never,
            // The cause is on this machine, such as a file or a device.
            (ErrorKind::Failed, _) => Retry::Never,
        }
    }

    /// Whether a [`ProofChecker`](crate::ProofChecker) has found that the state has no such entry.
    pub fn is_absence(&self) -> bool {
        self.code == "not_found" && self.details.contains_key("verified")
    }

    /// The height of the state that has no such entry.
    pub(crate) fn absent_at(&self) -> Option<Height> {
        let height = self.details.get("height")?.as_u64()?;
        self.is_absence().then_some(Height(height))
    }

    /// Whether this is `behind` for a verified state that is too old.
    pub(crate) fn is_old_state(&self) -> bool {
        self.details.contains_key("age_seconds") && self.details.contains_key("node_height")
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
