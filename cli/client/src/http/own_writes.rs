//! Keeps reads from answering from a state before the client's own writes or its minimum height.
//!
//! The client checks the height that an answer names.
//! An answer without a height counts only if the node had the height before the request.

use super::{Client, SeenBlock, WENT_BACK_CODE};
use crate::{Error, ErrorKind, Result, paths};
use api_types::Status;
use ledger::units::Height;
use serde::Deserialize;
use serde_json::json;
use std::{
    sync::{MutexGuard, PoisonError},
    time::{Duration, Instant},
};

/// How long a read waits for a node that is behind. A restarted node needs about a second.
pub const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);
const CATCH_UP_POLL: Duration = Duration::from_millis(25);

/// The fields in which answers name their height.
#[derive(Default, Deserialize)]
struct NamedHeights {
    height: Option<Height>,
    /// Of a history.
    to_height: Option<Height>,
    absence: Option<Box<Self>>,
    error: Option<NamedError>,
}

#[derive(Deserialize)]
struct NamedError {
    code: String,
}

/// What a path asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Subject {
    /// A part of the latest state.
    Latest,
    /// A block or a transaction: once it is found in the chain, it does not change.
    Lasting,
    /// The node itself, or a given height.
    Other,
}

/// How old an answer is.
enum Age {
    Timeless,
    At(Height),
    Unknown,
}

impl Subject {
    fn of(path: &str) -> Self {
        let (route, query) = path.split_once('?').unwrap_or((path, ""));
        let has = |name: &str| query.split('&').any(|pair| pair.starts_with(name));
        let route: Vec<&str> = route.split('/').skip(2).collect();
        match route.as_slice() {
            _ if has("height=") || has("wait=") => Self::Other,
            ["accounts" | "spaces" | "programs", ..]
            | ["validators" | "parameters" | "upgrade" | "pictures"]
            | ["blocks" | "light", "latest"] => Self::Latest,
            ["blocks" | "light" | "transactions" | "roots", _] => Self::Lasting,
            _ => Self::Other,
        }
    }

    fn age(self, status: u16, body: &[u8]) -> Age {
        let named: NamedHeights = serde_json::from_slice(body).unwrap_or_default();
        let absent_at = named.absence.and_then(|absence| absence.height);
        let height = named.to_height.or(named.height).or(absent_at);
        let is_missing = |e: NamedError| matches!(&*e.code, "not_found" | "future_height");
        if status != 200 && !named.error.is_some_and(is_missing) {
            return Age::Timeless;
        }
        match (self, height) {
            (Self::Latest, Some(height)) => Age::At(height),
            (_, Some(_)) => Age::Timeless,
            (_, None) => Age::Unknown,
        }
    }
}

impl Client {
    /// Lets reads without an explicit height answer only from this height or a later one.
    #[must_use]
    pub fn with_min_height(self, min_height: Option<Height>) -> Self {
        Self { min_height, ..self }
    }

    /// The lowest height that reads answer from: the given minimum, or the block of the last
    /// transaction that was sent through this client or a clone. Another process can use it with
    /// [`Client::with_min_height`].
    pub fn min_height(&self) -> Option<Height> {
        let written = self.written().map(|block| block.height);
        self.min_height.max(written)
    }

    /// The error `behind`: this node is at `height`, and a read needs `min_height`.
    pub fn behind(&self, height: Height, min_height: Height) -> Error {
        let node = self.label();
        let message = format!("{node} is at height {height}, but height {min_height} is needed");
        Error::new(ErrorKind::Unreachable, "behind", message)
            .help("try again later, or ask another node")
            .with_details(&json!({"node_height": height, "min_height": min_height}))
    }

    /// Notes the verified block of a transaction that was sent through this client.
    pub(crate) fn remember(&self, block: SeenBlock) {
        self.note_verified(block);
        let mut written = self.written();
        if written.is_none_or(|old| old.height < block.height || old.conflict(&block).is_some()) {
            *written = Some(block);
        }
    }

    fn written(&self) -> MutexGuard<'_, Option<SeenBlock>> {
        self.written.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Like [`Client::download`], but waits until the answer is recent enough.
    pub(super) fn fetch_recent(&self, path: &str, limit: Duration) -> Result<(u16, Vec<u8>)> {
        let subject = Subject::of(path);
        if subject == Subject::Other || self.min_height().is_none() {
            return self.download(path, limit);
        }
        let patience = self.within(limit.min(CATCH_UP_TIMEOUT));
        // The node's height before the request.
        let mut head = None;
        let mut path = path.to_owned();
        loop {
            let (status, body) = self.download(&path, limit)?;
            let height = match subject.age(status, &body) {
                Age::Timeless => return Ok((status, body)),
                Age::At(height) => Some(height),
                // A proof of absence names its height. That is safer than the status, which a
                // load balancer may get from another node.
                Age::Unknown if status == 404 && can_add_proof(subject, &path) => {
                    path += if path.contains('?') { "&" } else { "?" };
                    path += "proof=true";
                    continue;
                }
                Age::Unknown => head,
            };
            let Some(needed) = self.min_height().filter(|needed| height < Some(*needed)) else {
                return Ok((status, body));
            };
            if let Some(height) = height {
                if patience.is_late(Instant::now() + CATCH_UP_POLL) {
                    return Err(self.behind(height, needed));
                }
                std::thread::sleep(CATCH_UP_POLL);
            }
            head = Some(self.head_unless_set_back()?);
        }
    }

    /// The node's height. Forgets the client's writes if the chain has lost them.
    fn head_unless_set_back(&self) -> Result<Height> {
        let seen = *self.written();
        match seen.map(|seen| seen.check(self)) {
            Some(Err(error)) if error.code == WENT_BACK_CODE => {
                // Another thread may have written to the new chain meanwhile.
                self.written().take_if(|written| Some(*written) == seen);
            }
            Some(status) => return Ok(status?.height),
            None => {}
        }
        Ok(self.get_any_state::<Status>(paths::STATUS)?.height)
    }
}

/// Whether the path asks for an account, a space or records without a proof.
fn can_add_proof(subject: Subject, path: &str) -> bool {
    let (route, query) = path.split_once('?').unwrap_or((path, ""));
    let route: Vec<&str> = route.split('/').skip(2).collect();
    let is_entry = matches!(
        route.as_slice(),
        ["accounts" | "spaces", _] | ["spaces", _, "records"] | ["spaces", _, "records", _]
    );
    subject == Subject::Latest && is_entry && !query.contains("proof=")
}
