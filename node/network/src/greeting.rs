//! The greeting on a direct stream, which says what a node needs and offers.

use crate::{
    feed::{FeedGreeting, PATH_NODES_MAX},
    packet::too_long,
};
use ledger::{
    codec::{self, CodecError},
    hash::Address,
    units::Power,
    validators::{VALIDATORS_MAX, ValidatorSet},
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Two sets of validators count at a time.
const SIGNERS_MAX: usize = 2 * VALIDATORS_MAX;
/// One for each validator, and the blocks.
const FEEDS_MAX: usize = VALIDATORS_MAX + 1;
/// Offers are left out of a greeting that would be longer.
pub const GREETING_BYTES_MAX: usize = 64 << 10;

/// What a node wants from one peer. It holds until the node says something else.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Needs {
    /// The validators whose messages it wants, each with the number of relays that are behind it.
    pub signers: BTreeMap<Address, u8>,
    /// Only keeps its place in the encoding. It is sent as false, and ignored.
    pub unused: bool,
    /// The validators that it is not connected to.
    pub unreached: BTreeSet<Address>,
    /// Follows the other fields unless it is empty.
    #[serde(skip)]
    pub feeds: FeedGreeting,
}

impl Needs {
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = codec::encode(self);
        if self.feeds.is_empty() {
            return bytes;
        }
        let mut feeds = self.feeds.clone();
        let mut tail = codec::encode(&feeds);
        while bytes.len() + tail.len() > GREETING_BYTES_MAX && !feeds.offers.is_empty() {
            let kept = feeds.offers.len() / 2;
            feeds.offers = feeds.offers.into_iter().take(kept).collect();
            tail = codec::encode(&feeds);
        }
        bytes.extend(tail);
        bytes
    }

    /// Decodes the greeting of a peer.
    ///
    /// # Errors
    /// [`CodecError`] if it is malformed, or a list in it is too long.
    pub fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        let needs = codec::decode(bytes, bytes.len()).or_else(|_| {
            let (needs, feeds): (Self, _) = codec::decode(bytes, bytes.len())?;
            Ok::<_, CodecError>(Self { feeds, ..needs })
        })?;
        let FeedGreeting {
            offers,
            subscriptions,
        } = &needs.feeds;
        let is_bounded = needs.signers.len().max(needs.unreached.len()) <= SIGNERS_MAX
            && offers.len().max(subscriptions.len()) <= FEEDS_MAX
            && offers.values().all(|one| one.path.len() <= PATH_NODES_MAX);
        is_bounded.then_some(needs).ok_or_else(too_long)
    }

    /// Whether the sender is connected to a quorum of these validators.
    pub fn reaches_quorum(&self, validators: &ValidatorSet) -> bool {
        let reached = validators.iter();
        let reached = reached.filter(|one| !self.unreached.contains(&one.address));
        validators.is_quorum(Power(reached.map(|one| one.power.0).sum()))
    }
}
