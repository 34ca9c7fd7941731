//! The messages that peers send, and limits on how many may wait for the node.

use crate::{lock, peer::Peer};
use ledger::{envelope::ENVELOPE_BYTES_MAX, validators::VALIDATORS_MAX};
use libp2p::gossipsub::MessageId;
use std::{
    collections::HashMap,
    fmt,
    sync::{Arc, Mutex},
    time::Instant,
};

/// A kind of message. Each has its own size limit and queue limit, so that a flood on one channel does not affect
/// the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Channel {
    /// Proposals, votes, certificates and the other packets of a direct stream.
    Consensus,
    /// Transactions in their envelopes, on a direct stream.
    Transactions,
    /// Attested state roots, by gossip.
    Attestations,
}

impl Channel {
    pub const fn bytes_max(self) -> usize {
        match self {
            // Enough for the transaction ids of the largest block.
            Self::Consensus => 4 << 20,
            Self::Transactions => ENVELOPE_BYTES_MAX,
            // An attestation has 136 bytes.
            Self::Attestations => 4 << 10,
        }
    }

    /// The maximum number and size of the messages that wait for the node. One peer may use a quarter of it.
    const fn queue_max(self) -> Load {
        let (messages, bytes) = match self {
            Self::Consensus => (2048, 32 << 20),
            // Transactions are many and small: a busy node sends one every few milliseconds, and all of them wait while
            // a block is executed.
            Self::Transactions => (4096, 48 << 20),
            // All validators attest at one height, and one relay may bring all their attestations.
            Self::Attestations => (4 * VALIDATORS_MAX, 8 << 20),
        };
        Load { messages, bytes }
    }
}

/// Identifies a received message.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct DeliveryId {
    /// `None` for a message on a direct stream.
    hash: Option<[u8; 32]>,
    pub(crate) channel: Channel,
    pub(crate) bytes: usize,
}

impl DeliveryId {
    pub(crate) fn attestation(id: &MessageId, bytes: usize) -> Option<Self> {
        let hash = Some(id.0.as_slice().try_into().ok()?);
        Some(Self {
            hash,
            channel: Channel::Attestations,
            bytes,
        })
    }

    pub(crate) const fn direct(channel: Channel, bytes: usize) -> Self {
        Self {
            hash: None,
            channel,
            bytes,
        }
    }

    pub(crate) fn to_message_id(self) -> Option<MessageId> {
        self.hash.map(|hash| MessageId::new(&hash))
    }
}

impl fmt::Debug for DeliveryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.hash {
            Some([a, b, c, d, ..]) => write!(f, "DeliveryId({a:02x}{b:02x}{c:02x}{d:02x})"),
            None => f.write_str("DeliveryId(direct)"),
        }
    }
}

/// A received message that needs the node's [`Verdict`]. Keep its [`DeliveryPermit`] until the message is fully
/// processed, even after the verdict.
#[derive(Debug)]
pub struct Delivery {
    pub channel: Channel,
    /// The peer that sent or forwarded the message. The content names the author.
    pub from: Peer,
    /// Identifies the message in the verdict.
    pub id: DeliveryId,
    /// The content. It is not verified.
    pub data: Vec<u8>,
    /// Counts the message against the queue limits until it is dropped.
    pub permit: DeliveryPermit,
}

/// The node's decision about a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The message is valid and new. Forward it if it has come by gossip.
    Accept,
    /// The message is valid and new, and all peers get it in another way. Do not forward it.
    Keep,
    /// Do not forward the message, but nobody is at fault: it is old, too early, or cannot be checked.
    Ignore,
    /// The message is proven invalid, and the peer that forwarded it should have noticed. Counts as
    /// [`crate::Fault::Rejected`].
    Reject,
}

/// The result of publishing a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PublishOutcome {
    /// The message is being sent to every connected peer.
    Sent,
    /// The message was published or received before, and is not sent again.
    Duplicate,
    /// No connected peer receives gossip.
    NoPeers,
    /// The queues of all peers are full.
    Dropped,
}

/// A number of messages, and their total size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Load {
    messages: usize,
    bytes: usize,
}

impl Load {
    fn fits(self, bytes: usize, max: Self, share: usize) -> bool {
        self.messages < max.messages / share && self.bytes + bytes <= max.bytes / share
    }

    fn add(&mut self, bytes: usize) {
        self.messages += 1;
        self.bytes += bytes;
    }

    fn remove(&mut self, bytes: usize) {
        self.messages -= 1;
        self.bytes -= bytes;
    }
}

/// A group of peers whose waiting messages share a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Group {
    All,
    /// All peers that are neither preferred nor configured. They must leave room for votes.
    Strangers,
    One(Peer),
}

impl Group {
    /// The groups that a peer belongs to.
    fn of(peer: Peer, is_preferred: bool) -> impl Iterator<Item = Self> {
        let strangers = (!is_preferred).then_some(Self::Strangers);
        [Self::All, Self::One(peer)].into_iter().chain(strangers)
    }

    /// The group may use one part in this many of a channel's limits.
    const fn divisor(self) -> usize {
        match self {
            Self::All => 1,
            Self::Strangers => 2,
            Self::One(_) => 4,
        }
    }
}

type Loads = HashMap<(Channel, Group), Load>;

/// Limits the messages that wait for the node, for each channel and group of peers. Clones share the limits.
#[derive(Clone, Debug, Default)]
pub(crate) struct DeliveryLimiter(Arc<Mutex<Loads>>);

impl DeliveryLimiter {
    /// Reserves room for a message. Returns `None` if a group that the peer belongs to is at its limit.
    pub(crate) fn acquire(
        &self,
        channel: Channel,
        from: Peer,
        is_preferred: bool,
        bytes: usize,
    ) -> Option<DeliveryPermit> {
        let mut loads = lock(&self.0);
        let max = channel.queue_max();
        let fits = |group: Group| {
            let load = loads.get(&(channel, group)).copied().unwrap_or_default();
            load.fits(bytes, max, group.divisor())
        };
        if !Group::of(from, is_preferred).all(fits) {
            return None;
        }
        for group in Group::of(from, is_preferred) {
            loads.entry((channel, group)).or_default().add(bytes);
        }
        Some(DeliveryPermit {
            limiter: self.clone(),
            channel,
            from,
            is_preferred,
            bytes,
            arrived_at: Instant::now(),
        })
    }
}

/// Counts a message against the limits of its channel and its sender until it is dropped. If the processing of a
/// message continues elsewhere, pass the permit on.
#[derive(Debug)]
pub struct DeliveryPermit {
    limiter: DeliveryLimiter,
    channel: Channel,
    from: Peer,
    is_preferred: bool,
    bytes: usize,
    pub arrived_at: Instant,
}

impl Drop for DeliveryPermit {
    fn drop(&mut self) {
        let mut loads = lock(&self.limiter.0);
        for group in Group::of(self.from, self.is_preferred) {
            let key = (self.channel, group);
            if let Some(load) = loads.get_mut(&key) {
                load.remove(self.bytes);
                if load.messages == 0 {
                    loads.remove(&key);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
