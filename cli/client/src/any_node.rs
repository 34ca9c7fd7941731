//! Asks one node after the other, until one has the data.

use crate::{Client, Error, ErrorKind};
use serde_json::{Map, Value};

/// The codes that say something about one node, and nothing about the chain. Of several nodes'
/// errors, the one that comes first here tells the caller most.
const OF_ONE_NODE: [&str; 11] = [
    "unverified",
    "pruned",
    "not_found",
    "future_height",
    "behind",
    "not_ready",
    "busy",
    "internal",
    "not_followed",
    "bad_answer",
    "unreachable",
];

/// An error of a read. A program with errors of its own implements this for [`from_any_node`].
pub trait ReadFailure: From<Error> {
    fn code(&self) -> &str;
    fn details(&self) -> &Map<String, Value>;
}

impl ReadFailure for Error {
    fn code(&self) -> &str {
        &self.code
    }

    fn details(&self) -> &Map<String, Value> {
        &self.details
    }
}

/// Runs `read` with the first node, and with the next one while a node lacks the data: it has
/// pruned them, has joined later, follows only some spaces, is behind, or does not answer.
///
/// # Errors
/// At once for an error that is an answer, such as an entry that the state does not have, and for
/// a false answer. If all nodes lack the data, the error of the one that has searched most.
pub fn from_any_node<T, E: ReadFailure>(
    nodes: impl IntoIterator<Item = Client>,
    mut read: impl FnMut(&Client) -> Result<T, E>,
) -> Result<T, E> {
    let mut failures = Vec::new();
    for node in nodes {
        let error = match read(&node) {
            Ok(answer) => return Ok(answer),
            Err(error) => error,
        };
        let rank = OF_ONE_NODE.iter().position(|code| *code == error.code());
        // Only the absence of an entry from a state has this field.
        let Some(rank) = rank.filter(|_| !error.details().contains_key("verified")) else {
            return Err(error);
        };
        let searched = error.details().get("first_height_searched");
        let searched = searched.and_then(Value::as_u64).unwrap_or(u64::MAX);
        failures.push(((rank, searched), error));
    }
    let none = || Error::new(ErrorKind::Unreachable, "unreachable", "no node was given");
    let best = failures.into_iter().min_by_key(|(rank, _)| *rank);
    Err(best.map_or_else(|| none().into(), |(_, error)| error))
}
