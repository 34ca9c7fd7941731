//! Decides what a node sends, requests and relays, as one pure state machine.
//!
//! [`NetworkCore::step`] takes one input and the time, and returns effects. Its *driver* is the
//! runtime or the simulator, and only moves bytes, verifies signatures and starts a timer. The core
//! is separate from the replica, so that links stay busy while the replica executes a block.
//!
//! - `peers` has one record for each peer, and judges whether it responds.
//! - `router` sends and relays consensus messages.
//! - `relay` chooses the paths on which transactions and decided blocks travel.
//! - `uplink` sends them and the answers to requests, as fast as each `link` carries them.
//! - `downloads` tracks the data that this node lacks, and `fetcher` chooses whom to ask for it.
//! - `status` sends heartbeats, and chooses whose height to have proven.
//!
//! **Internal.** This API can change in any release. Apps use `tintype-client`.

mod downloads;
mod feed;
mod fetcher;
mod greeting;
mod inputs;
mod io;
mod link;
mod packet;
mod peers;
mod relay;
mod router;
mod status;
mod uplink;

pub use downloads::BODIES_ASKED_MAX;
pub use feed::{
    FeedGreeting, FeedId, FeedOffer, FeedPosition, FeedPurpose, FeedSubscription, ShortId,
};
pub use fetcher::RequestId;
pub use greeting::{GREETING_BYTES_MAX, Needs};
pub use io::{Fetched, NetworkEffect, NetworkInput, Wanted};
pub use link::Transmission;
pub use packet::{DecidedBlock, Heartbeat, HeldSummary, Packet, RelayRoom};
pub use peers::{FetchVerdict, OWN_DELAY_MAX, PeerLink};
pub use router::Route;
pub use status::{OwnStatus, STATUS_EVERY};

use downloads::Downloads;
use ledger::{
    envelope::EnvelopeId,
    hash::ChainId,
    keys::{PublicKey, SecretKey},
};
use peers::Peers;
use relay::Relay;
use replica::{Forwarding, Pace};
use router::Router;
use status::StatusExchange;
use std::time::Duration;
use uplink::Uplink;

/// An answer that has no turn after this time is refused. Its receiver has asked another peer by then.
pub const ANSWER_WAIT_MAX: Duration = Duration::from_secs(2);

/// The least mean time between two [`NetworkInput::Peers`]. Its cost grows with the number of peers.
pub fn peers_pause(peers: usize) -> Duration {
    Duration::from_millis(4 * peers.max(5) as u64)
}

/// Times count from any fixed moment, on a clock that never goes back.
#[derive(Debug)]
pub struct NetworkCore {
    peers: Peers,
    router: Router,
    relay: Relay,
    uplink: Uplink,
    downloads: Downloads,
    status: StatusExchange,
    /// When the links and the judgement of the peers need the next tick.
    links_due: Option<Duration>,
    may_have_new_pace: bool,
}

impl NetworkCore {
    pub fn new(key: SecretKey, chain: ChainId) -> Self {
        let own = key.public_key();
        Self {
            peers: Peers::new(own.address()),
            router: Router::new(&own),
            relay: Relay::default(),
            uplink: Uplink::new(key, chain),
            downloads: Downloads::new(&own),
            status: StatusExchange::default(),
            links_due: None,
            may_have_new_pace: true,
        }
    }

    pub fn step(&mut self, input: NetworkInput, now: Duration) -> Vec<NetworkEffect> {
        let mut effects = Vec::new();
        // Polling reads every peer, which would make the cost of a height quadratic.
        let mut polls = match &input {
            NetworkInput::Packet { packet, .. } => {
                matches!(
                    packet,
                    Packet::Notice(_) | Packet::Room(_) | Packet::Decided(_)
                )
            }
            NetworkInput::Envelope { origin, .. } => {
                self.uplink.relays(&self.peers, &origin.address())
            }
            NetworkInput::Overloaded => false,
            _ => true,
        };
        self.handle(input, now, &mut effects);
        if polls && self.peers.review(now) {
            self.router.follow_peers(&mut self.peers, [], now);
            self.relay.wake();
        }
        polls |= self.update_relay(now);
        for mut route in self.router.take_routes() {
            if let Route::Greeting(key, needs) = &mut route
                && let Some(peer) = self.peers.get(key)
            {
                needs.feeds = peer.feeds.told.clone();
            }
            effects.push(NetworkEffect::Route(route));
        }
        let blocks = self.relay.release_block(now).into_iter();
        effects.extend(blocks.map(NetworkEffect::Replica));
        if let Some(missing) = self.relay.take_due_fetch(now) {
            self.downloads.want_proposed(missing, now, &mut effects);
        }
        if polls {
            self.poll_uplink(now, &mut effects);
            self.downloads.poll(&mut self.peers, now, &mut effects);
        }
        effects
    }

    /// Passes the decisions of the router and the relay on. Returns whether there were any.
    fn update_relay(&mut self, now: Duration) -> bool {
        if std::mem::take(&mut self.router.has_new_roles) {
            self.relay.follow_router(self.router.gets_all);
        }
        let Some(greeted) = self.relay.update(&mut self.peers, now) else {
            return false;
        };
        self.uplink.follow_shares(&mut self.peers);
        for peer in greeted.iter().filter_map(|key| self.peers.get(key)) {
            self.router.greet_again(peer);
        }
        true
    }

    fn poll_uplink(&mut self, now: Duration, effects: &mut Vec<NetworkEffect>) {
        let mut has_more = true;
        while std::mem::take(&mut has_more) {
            let outgoing = self.uplink.poll(&mut self.peers, now);
            for (key, transmission) in outgoing.direct {
                let Some(peer) = self.peers.get_mut(&key) else {
                    continue;
                };
                if peer.is_listener() {
                    effects.push(NetworkEffect::Transmit(key, transmission));
                } else if let Transmission::Probe(probe) = transmission {
                    // A peer without a stream cannot acknowledge, but its answers need the window.
                    self.uplink.acknowledge(peer, probe, now);
                    has_more = true;
                }
            }
            for (ticket, bytes_max) in outgoing.turns {
                effects.push(NetworkEffect::AnswerTurn { ticket, bytes_max });
            }
        }
        let due = [
            self.uplink.next_tick(&self.peers),
            self.peers.next_review(now),
        ];
        self.links_due = due.into_iter().flatten().min();
        self.may_have_new_pace = true;
    }

    /// When [`NetworkInput::Tick`] is due. Each step can change it.
    pub fn next_tick(&self) -> Option<Duration> {
        let all = [
            self.peers.next_check(),
            self.router.next_tick(&self.peers),
            self.relay.next_tick(),
            self.links_due,
            self.downloads.fetcher.next_tick(),
        ];
        all.into_iter().flatten().min()
    }

    /// What the links allow, if that has changed. Call this before each input of the replica.
    pub fn take_pace(&mut self, now: Duration) -> Option<Pace> {
        if !std::mem::take(&mut self.may_have_new_pace) {
            return None;
        }
        self.uplink
            .take_pace(&self.peers, now, self.relay.relayed_senders(now))
    }

    /// Whether an idle replica should be woken for [`Self::take_pace`].
    pub fn has_awaited_credit(&self) -> bool {
        self.may_have_new_pace && self.uplink.has_awaited_credit()
    }

    /// Whether this node and the validators that it is connected to are a quorum.
    pub fn reaches_quorum(&self) -> bool {
        self.peers.reaches_quorum()
    }

    /// The peers that may get a validator's attestation only from this node.
    pub fn attestation_receivers(&self, validator: &PublicKey) -> Vec<PublicKey> {
        self.router.peers_without(&self.peers, &validator.address())
    }

    /// Whether this node has asked a peer for a validator's envelopes.
    pub fn is_source(&self, peer: &PublicKey, validator: &PublicKey) -> bool {
        self.relay
            .source_of(&FeedId::Envelopes(validator.address()))
            == Some(*peer)
    }

    /// What the replica must do with the envelope of a follower that `from` has sent.
    pub fn forwarding(&self, from: &PublicKey, id: &EnvelopeId) -> Forwarding {
        relay::forwarding(&self.peers, from, id)
    }

    /// Whether a peer has said that transactions for this node wait there.
    pub fn expects_backlog(&self) -> bool {
        self.peers
            .all()
            .any(|peer| peer.sender.peer_backlog.is_set())
    }

    /// The peers for which transactions have been waiting for seconds.
    pub fn saturated_links(&self, now: Duration) -> Vec<PublicKey> {
        uplink::saturated_links(&self.peers, now)
    }

    /// Whether data that the replica needs is arriving.
    pub fn is_downloading(&self, now: Duration) -> bool {
        self.downloads.is_downloading(now)
    }

    /// The peers that were asked for the next block, and are not sending it.
    pub fn peers_withholding_blocks(&self, now: Duration) -> Vec<PublicKey> {
        self.downloads.peers_withholding_blocks(&self.peers, now)
    }
}
