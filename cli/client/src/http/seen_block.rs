//! Notices that a chain went back, as after `tintype testnet load` or `--fresh`.
//!
//! A node with a lower head may only be behind. But block times increase with the height, so a
//! lower head with a later time belongs to another history. The node's word is not verified.

use super::Client;
use crate::{Error, ErrorKind, Result, paths};
use api_types::Status;
use ledger::{
    block::Header,
    hash::{BlockHash, ChainId},
    units::{Height, TimestampMs},
};
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The code of the error that says that a chain went back.
pub const WENT_BACK_CODE: &str = "chain_went_back";

/// A block that a client has seen, and that the chain must still contain. At height 0, hash and
/// time mean nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SeenBlock {
    pub chain: ChainId,
    pub height: Height,
    pub hash: BlockHash,
    pub time: TimestampMs,
}

/// The part of a light block that every protocol version has.
#[derive(Deserialize)]
struct LightSummary {
    hash: BlockHash,
    header: HeaderTime,
}

#[derive(Deserialize)]
struct HeaderTime {
    #[serde(default)]
    parent: BlockHash,
    time: TimestampMs,
}

impl From<&Header> for SeenBlock {
    fn from(header: &Header) -> Self {
        Self {
            chain: header.chain,
            height: header.height,
            hash: header.hash(),
            time: header.time,
        }
    }
}

impl From<&Status> for SeenBlock {
    fn from(status: &Status) -> Self {
        Self {
            chain: status.chain_id,
            height: status.height,
            hash: status.block_hash.unwrap_or_default(),
            time: status.block_time.unwrap_or_default(),
        }
    }
}

impl SeenBlock {
    pub(crate) fn fetch(node: &Client, chain: ChainId, height: Height) -> Result<Self> {
        let block: LightSummary = node.get_any_state(&paths::light(&height))?;
        Ok(Self {
            chain,
            height,
            hash: block.hash,
            time: block.header.time,
        })
    }

    /// Checks that the node's chain can contain this block, and returns the node's status. A node
    /// that is behind passes, so check again when it has reached this height.
    ///
    /// # Errors
    /// [`WENT_BACK_CODE`], of the kind [`ErrorKind::NotVerified`], or that of a failed request.
    pub fn check(&self, node: &Client) -> Result<Status> {
        let status: Status = node.get_any_state(paths::STATUS)?;
        let head = Self::from(&status);
        let mut why = self.conflict(&head);
        if why.is_none() && head.height > self.height && self.height > Height::GENESIS {
            why = match Self::fetch(node, self.chain, self.height) {
                Ok(theirs) => self.conflict(&theirs),
                // The node does not keep this block.
                Err(error) if error.kind == ErrorKind::Refused => None,
                Err(error) => return Err(error),
            };
        }
        why.map_or(Ok(status), |why| {
            Err(self.went_back(node, head.height, why))
        })
    }

    /// The error for a node at `height` whose chain lacks this block.
    pub(crate) fn went_back(&self, node: &Client, height: Height, why: &str) -> Error {
        let (seen, name) = (self.height, node.name());
        let message = format!(
            "the chain went back: block {seen} was seen, but {name} is at height {height} {why}"
        );
        Error::new(ErrorKind::NotVerified, WENT_BACK_CODE, message)
            .help("discard what came from the lost blocks, and start again")
            .with_details(&json!({"seen_height": seen, "node_height": height}))
    }

    /// Like [`Self::check`], but a restored chain passes if it continues after this block.
    pub(crate) fn check_across_restores(&self, node: &Client) -> Result<Status> {
        let went_back = match self.check(node) {
            Err(error) if error.code == WENT_BACK_CODE => error,
            checked => return checked,
        };
        let status: Status = node.get_any_state(paths::STATUS)?;
        if status.chain_id == self.chain {
            return Err(went_back);
        }
        match node.get_any_state::<LightSummary>(&paths::light(&self.height.next())) {
            Ok(next) if self.height > Height::GENESIS && next.header.parent == self.hash => {
                Ok(status)
            }
            // A restored chain answers only when it has begun.
            Err(error) if error.kind == ErrorKind::Unreachable => Err(error),
            _ => Err(went_back),
        }
    }

    /// Whether this block is the better evidence of the present, also if the chain was set back or
    /// replaced in between.
    pub(crate) fn supersedes(&self, old: &Self) -> bool {
        if self.chain != old.chain {
            return self.time > old.time;
        }
        self.height > old.height || old.conflict(self).is_some() && self.time > old.time
    }

    /// Why both blocks cannot be in one chain, if `other` is not the higher one.
    pub(crate) fn conflict(&self, other: &Self) -> Option<&'static str> {
        let has_hashes = ![self.hash, other.hash].contains(&BlockHash::default());
        if other.chain != self.chain {
            Some("of another chain")
        } else if has_hashes && other.height == self.height && other.hash != self.hash {
            Some("and has another block in its place")
        } else if has_hashes && other.height < self.height && other.time > self.time {
            Some("with a block that is newer")
        } else {
            None
        }
    }
}
