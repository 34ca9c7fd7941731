//! Somebody with a key who reads and writes records through a node.

use client::{Client, Lookup, Options, Result, Sender, api, paths};
use ledger::{
    keys::SecretKey,
    transaction::Operation,
    units::{Height, Version},
};
use std::time::Duration;

/// The space that all records of a demo are in.
pub const SPACE: &str = "demo";
/// How long to wait until a transaction is committed.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);

pub struct Participant {
    pub name: String,
    /// The position in [`Demo::participants`](super::stage::Demo::participants).
    pub index: usize,
    pub key: SecretKey,
}

/// A record as a node shows it. If there is none, the text is empty and the version 0.
#[derive(Clone, Debug, Default)]
pub struct ShownRecord {
    pub text: String,
    pub version: Version,
}

impl Participant {
    /// Signs and sends a transaction, and waits until it is committed. Returns the height of its block.
    ///
    /// # Errors
    /// `version_mismatch` if somebody else has changed a record since it was read.
    pub fn send(&self, node: &Client, operations: &[Operation]) -> Result<Height> {
        let options = Options::waiting(Some(COMMIT_TIMEOUT));
        let sent = Sender::new(node)?
            .new_address()
            .send(&self.key, operations, options)?;
        Ok(sent.height.unwrap_or_default())
    }
}

/// # Errors
/// If the node does not answer.
pub fn read(node: &Client, key: &str) -> Result<ShownRecord> {
    let answer = node.lookup::<api::Record>(&paths::record(SPACE, key))?;
    Ok(match answer {
        Lookup::Found(api::Record { record, .. }) => ShownRecord {
            text: record.value.unwrap_or_default(),
            version: record.version,
        },
        Lookup::NotFound(..) => ShownRecord::default(),
    })
}

/// Writes a record. If `expected` is set, only if it still has this version.
pub fn put(key: &str, text: impl Into<String>, expected: Option<Version>) -> Operation {
    Operation::Put {
        space: SPACE.into(),
        key: key.into(),
        value: text.into().into_bytes(),
        expected,
    }
}

/// Deletes a record if it still has this version.
pub fn delete(key: &str, expected: Version) -> Operation {
    Operation::Delete {
        space: SPACE.into(),
        key: key.into(),
        expected: Some(expected),
    }
}
