//! Cuts, delays and rate-limits this node's links, so that a testnet can imitate a bad network.
//!
//! Each connection has a [`ShapedStream`] between Noise and Yamux. There the peer's key is known,
//! so neither discovery nor a new connection bypasses a rule. A node delays and paces only what it
//! sends, but it cuts both directions, so a cut also applies to a peer that has no rules.
//!
//! A byte stream cannot lose one direction and keep the other, because its flow control needs both.
//! So the network task makes a one-way cut, by dropping the peer's messages after they arrive.
//!
//! Only the local node sets rules. Without rules, a read or write costs one atomic load.

mod stream;
#[cfg(test)]
mod tests;

pub(crate) use stream::ShapedStream;

use crate::{lock, peer::Peer};
use libp2p::PeerId;
use std::{
    collections::HashMap,
    num::NonZeroU64,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::time::Instant;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkCut {
    /// The connection stays open, but the peer's messages, requests and answers are lost.
    Incoming,
    /// No byte passes. Connections end after a timeout, and new ones are refused.
    Both,
}

/// The faults of the link to one peer. The default has none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkShape {
    pub cut: Option<LinkCut>,
    pub delay: Duration,
    pub bits_per_second: Option<NonZeroU64>,
}

/// The faults of all links of a node. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShapingRules {
    pub peers: Vec<(Peer, LinkShape)>,
    /// Applies to each peer that is not in `peers`.
    pub other_peers: LinkShape,
    /// Limits what the node sends to all peers together.
    pub uplink_bits_per_second: Option<NonZeroU64>,
}

impl ShapingRules {
    pub(crate) fn shape_of(&self, id: &PeerId) -> LinkShape {
        let listed = self.peers.iter().find(|(peer, _)| peer.id() == *id);
        listed.map_or(self.other_peers, |(_, shape)| *shape)
    }
}

/// The rules in force. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Shaper(Arc<SharedShaper>);

#[derive(Default)]
struct SharedShaper {
    has_rules: AtomicBool,
    state: Mutex<ShaperState>,
}

#[derive(Default)]
struct ShaperState {
    rules: ShapingRules,
    uplink_busy_until: Option<Instant>,
    /// Contains only busy links, so the limit on connections bounds it.
    links_busy_until: HashMap<PeerId, Instant>,
}

impl Shaper {
    /// Returns the previous rules.
    pub(crate) fn replace(&self, rules: ShapingRules) -> ShapingRules {
        let mut state = lock(&self.0.state);
        let has_rules = rules != ShapingRules::default();
        self.0.has_rules.store(has_rules, Ordering::Release);
        let previous = std::mem::take(&mut *state);
        state.rules = rules;
        previous.rules
    }

    pub(crate) fn cut(&self, peer: &PeerId) -> Option<LinkCut> {
        self.shape_of(peer).cut
    }

    /// The rate in the result is the lower one of the link and the uplink.
    fn shape_of(&self, peer: &PeerId) -> LinkShape {
        if !self.0.has_rules.load(Ordering::Acquire) {
            return LinkShape::default();
        }
        let rules = &lock(&self.0.state).rules;
        let mut shape = rules.shape_of(peer);
        let rates = [shape.bits_per_second, rules.uplink_bits_per_second];
        shape.bits_per_second = rates.into_iter().flatten().min();
        shape
    }

    /// Queues bytes for the uplink and the link to `peer`, and returns when both have sent them.
    fn reserve(&self, peer: PeerId, bytes: usize, now: Instant) -> Instant {
        let state = &mut *lock(&self.0.state);
        let time_at =
            |rate: NonZeroU64| Duration::from_nanos(bytes as u64 * 8 * 1_000_000_000 / rate);
        let mut sent_at = now;
        if let Some(rate) = state.rules.uplink_bits_per_second {
            sent_at = state.uplink_busy_until.unwrap_or(now).max(now) + time_at(rate);
            state.uplink_busy_until = Some(sent_at);
        }
        if let Some(rate) = state.rules.shape_of(&peer).bits_per_second {
            state.links_busy_until.retain(|_, until| *until > now);
            let busy_until = state.links_busy_until.entry(peer).or_insert(now);
            *busy_until += time_at(rate);
            sent_at = sent_at.max(*busy_until);
        }
        sent_at
    }
}
