//! Decides where consensus messages go. It is a pure state machine beside the replica: verified
//! messages and the list of peers go in, and [`Route`]s come out.
//!
//! Votes go straight to validators, because with gossip a node gets several copies of each. The
//! receiver says what it needs: a sender cannot tell a validator that is down from one behind a relay.
//!
//! # Protocol
//! Each node tells each peer what it [`Needs`], and a peer sends nothing else. When a node asks for
//! another signer, the peer also sends that signer's earlier messages of the current height.
//!
//! - A validator asks each other validator for that one's own messages. So each travels once.
//! - For a validator that it is not connected to, it asks two peers that are, or else more peers.
//!   A follower asks on in turn. A validator that is down costs nothing.
//! - A set of votes is large, and most validators have its votes. So each node passes it to a few.
//! - Followers get decided blocks as a feed (see `relay`). Among earlier releases, which offer no
//!   feeds, a follower asks two validators for each block with its certificate.
//! - A peer without a direct stream gets all messages by gossipsub, which no other peer gets.
//! - Only a few peers are served that are neither validators nor configured.
//!
//! # Faulty validators
//! A faulty validator may send to some nodes only, or different things to each.
//!
//! - A validator that gets no new message for a while asks for what it lacks (see `repair`).
//! - A vote that differs from most others is passed on to a few validators when its height ends.
//!   So double signing is noticed even if it delays nothing.

mod held;
mod links;
mod repair;
#[cfg(test)]
mod tests;

pub use links::PeerLink;

use crate::{greeting::Needs, packet::Packet};
use held::{HeldHeight, HeldMessage};
use ledger::{
    certificate::Certificate,
    hash::Address,
    keys::PublicKey,
    state::entries::ValidatorSets,
    units::{Height, Power},
    validators::ValidatorSet,
};
use links::{FEW_PEERS, LinkState, Links, StrangerRoom, Turns};
use repair::StuckTimer;
use replica::message::{Message, SignedVote, VoteSet};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// The validators that get a message which every node may send. Sending it to all would make the
/// traffic of a failed round grow with the cube of their number.
const FAN_OUT: usize = 4;
/// Each peer beyond the first few adds this to the pause between two changes of the greetings.
/// Otherwise each new connection of a forming network would cause a greeting to every peer.
const GREETING_PAUSE_PER_PEER: Duration = Duration::from_millis(50);
/// How often a node without a vote may change the validators that send it blocks.
const FEEDERS_PAUSE: Duration = Duration::from_secs(1);

/// Something to send. Routes must be taken in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Route {
    /// Send all packets to each of the peers, on their direct streams.
    Direct(Vec<PublicKey>, Vec<Arc<Packet>>),
    /// Publish a message to these peers, which have no direct streams.
    Gossip {
        to: Vec<PublicKey>,
        packet: Arc<Packet>,
        is_own: bool,
    },
    Greeting(PublicKey, Needs),
}

/// What a node does for the votes of others.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VoteRelaying {
    /// The peers that get votes from it.
    pub served: BTreeSet<Address>,
    /// Whether it asks for the messages of all validators.
    pub gets_all: bool,
}

/// The last decided block.
#[derive(Debug)]
struct Decision {
    certificate: Certificate,
    /// `None` if the block has come in another way.
    proposal: Option<HeldMessage>,
}

impl Decision {
    fn votes(&self) -> Message {
        let signatures = self.certificate.signatures.iter();
        let votes = signatures.map(|signed| SignedVote {
            vote: self.certificate.vote(signed.validator),
            signature: signed.signature,
        });
        Message::RoundEnded(VoteSet(votes.collect()))
    }

    fn messages(&self) -> Vec<HeldMessage> {
        let votes = HeldMessage::new(self.votes(), None, Duration::ZERO);
        self.proposal.iter().cloned().chain([votes]).collect()
    }
}

/// One node's routing. Times count from any fixed moment, on a clock that never goes back.
#[derive(Debug)]
pub struct Router {
    own: Address,
    /// The height that is being decided. `None` until [`Router::begin`].
    height: Option<Height>,
    /// Those of this height and the next.
    validators: BTreeSet<Address>,
    /// The sorted validators of this height, and those of the next.
    voters: [Vec<Address>; 2],
    links: Links,
    /// The validators of this height, with their powers.
    next_set: Option<ValidatorSet>,
    /// The signers that some peer gets. Cached like `gossip_peers`, so that a vote reads no links.
    served: BTreeSet<Address>,
    gossip_peers: Vec<PublicKey>,
    room: StrangerRoom,
    wants_blocks: bool,
    /// Set when it may have changed, until it is taken.
    relaying: Option<VoteRelaying>,
    /// The messages of this height and the next.
    held: BTreeMap<Height, HeldHeight>,
    decision: Option<Decision>,
    /// Peers whose needs have changed, and that get messages again when their pause ends.
    due_repeats: BTreeSet<Address>,
    stuck: StuckTimer,
    greet_from: Duration,
    has_due_greetings: bool,
    /// Chooses the relays. More peers are asked to relay until the time, if one is set.
    relay_turn: usize,
    doubts_relays_until: Option<Duration>,
    /// Chooses the validators of the next fan-out.
    fan_out_turn: usize,
    /// Chooses the peers to ask for help, or for blocks.
    turn: usize,
    turn_ends: Duration,
    routes: Vec<Route>,
}

impl Router {
    pub fn new(own: &PublicKey) -> Self {
        Self {
            own: own.address(),
            height: None,
            validators: BTreeSet::new(),
            links: Links::default(),
            next_set: None,
            served: BTreeSet::new(),
            gossip_peers: Vec::new(),
            room: StrangerRoom::default(),
            wants_blocks: false,
            relaying: None,
            held: BTreeMap::new(),
            decision: None,
            due_repeats: BTreeSet::new(),
            voters: Default::default(),
            stuck: StuckTimer::default(),
            greet_from: Duration::ZERO,
            has_due_greetings: false,
            relay_turn: own.0[1].into(),
            doubts_relays_until: None,
            fan_out_turn: own.0[2].into(),
            // Nodes begin with different peers.
            turn: own.0[0].into(),
            turn_ends: Duration::ZERO,
            routes: Vec::new(),
        }
    }

    /// Removes and returns what is to be sent. Call this after each other method.
    pub fn take_routes(&mut self) -> Vec<Route> {
        std::mem::take(&mut self.routes)
    }

    /// The replica runs, with the state after the block of `height`. Until then nothing is asked for.
    pub fn begin(&mut self, height: Height, sets: &ValidatorSets) {
        self.height = Some(height.next());
        self.stuck = StuckTimer::new(sets.next.len());
        self.voters =
            [&sets.next, &sets.after_next].map(|set| set.iter().map(|one| one.address).collect());
        let validators: BTreeSet<Address> = self.voters.iter().flatten().copied().collect();
        if validators != self.validators || self.next_set.as_ref() != Some(&sets.next) {
            self.next_set = Some(sets.next.clone());
            self.validators = validators;
            self.ask_peers();
        }
    }

    /// Sets the key by which peers know this node: with a signer, that changes at a takeover.
    pub fn set_own(&mut self, own: &PublicKey) {
        if std::mem::replace(&mut self.own, own.address()) != own.address() {
            self.ask_peers();
        }
    }

    /// Replaces the list of connected peers.
    pub fn set_links(&mut self, links: Vec<PeerLink>, now: Duration) {
        self.due_repeats.extend(self.links.replace(links));
        self.has_due_greetings = true;
        if now < self.greet_from {
            self.greet(true);
        }
        self.tick(now);
    }

    /// Whether followers should get nothing that is not paced.
    pub fn set_saturated(&mut self, is_saturated: bool) {
        self.has_due_greetings |= self.room.is_saturated != is_saturated;
        self.room.is_saturated = is_saturated;
    }

    /// Whether this follower needs decided blocks, and no peer offers their feed.
    pub fn set_wants_blocks(&mut self, wants_blocks: bool) {
        if std::mem::replace(&mut self.wants_blocks, wants_blocks) != wants_blocks {
            self.ask_peers();
        }
    }

    /// `None` if nothing has changed since the last call.
    pub const fn take_relaying(&mut self) -> Option<VoteRelaying> {
        self.relaying.take()
    }

    /// Repeats the greetings of these peers, because their part about feeds has changed.
    pub fn greet_again(&mut self, peers: &[PublicKey]) {
        for peer in peers {
            let is_greeted = |route: &Route| matches!(route, Route::Greeting(to, _) if to == peer);
            let link = self.links.0.get(&peer.address());
            if let Some(needs) = link.and_then(|link| link.requested.clone())
                && !self.routes.iter().any(is_greeted)
            {
                self.routes.push(Route::Greeting(*peer, needs));
            }
        }
    }

    fn serve(&mut self) {
        self.room.reaches_quorum = self.next_set.as_ref().is_some_and(|set| {
            let is_reached =
                |address: &Address| *address == self.own || self.links.0.contains_key(address);
            let reached = set.iter().filter(|one| is_reached(&one.address));
            set.is_quorum(Power(reached.map(|one| one.power.0).sum()))
        });
        self.links.serve(&self.validators, self.room);
        let peers = self.links.0.values();
        self.served = peers
            .clone()
            .flat_map(|peer| &peer.served)
            .copied()
            .collect();
        let gossip_peers = peers.filter(|peer| peer.gets_gossip);
        self.gossip_peers = gossip_peers.map(|peer| peer.link.key).collect();
        let served = self.links.0.iter();
        let served = served.filter(|(_, peer)| !peer.served.is_empty() || peer.gets_gossip);
        self.relaying = Some(VoteRelaying {
            served: served.map(|(address, _)| *address).collect(),
            gets_all: self.links.wanted(&self.own, &self.validators).len() == self.validators.len(),
        });
    }

    /// Whether this node votes, or relays votes. Such a node notices when a height is stuck.
    fn takes_part(&self) -> bool {
        self.validators.contains(&self.own) || !self.served.is_empty()
    }

    fn ask_peers(&mut self) {
        self.greet(false);
    }

    fn greet(&mut self, only_new: bool) {
        if self.height.is_none() {
            return;
        }
        self.serve();
        if only_new && !self.links.has_ungreeted_peer() {
            return;
        }
        let turns = Turns {
            feeders: self.turn,
            relays: self.relay_turn,
            doubts_relays: self.doubts_relays_until.is_some(),
            wants_blocks: self.wants_blocks,
        };
        for (peer, needs) in self
            .links
            .new_needs(&self.own, &self.validators, turns, only_new)
        {
            self.routes.push(Route::Greeting(peer, needs));
        }
    }

    /// Whether a message that this peer has gossiped must be forwarded by gossipsub. The list of
    /// peers lags behind the network, and a peer that it lacks may be one without a direct stream.
    pub fn forwards_gossip_of(&self, peer: &PublicKey) -> bool {
        self.gossip_peers.iter().any(|other| other != peer)
            || !self.links.0.contains_key(&peer.address())
    }

    /// The peers that depend on this node for what a validator has sent to all of its own peers:
    /// each follower that is not connected to it, and each validator that has chosen this node as
    /// a relay. So a hundred validators that are still connecting do not all send to each other.
    pub fn peers_without(&self, validator: &Address) -> Vec<PublicKey> {
        let lacks_it = |(address, peer): &(&Address, &LinkState)| {
            let Some(needs) = &peer.link.needs else {
                return *address != validator;
            };
            needs.unreached.contains(validator)
                && (needs.signers.contains_key(validator) || !self.validators.contains(address))
        };
        let peers = self.links.0.iter().filter(lacks_it);
        peers.map(|(_, peer)| peer.link.key).collect()
    }

    /// Sends a message of this node.
    pub fn broadcast(&mut self, message: Message, now: Duration) {
        let own = self.own;
        let (held, _) = self.hold(message, None, now);
        self.gossip(&held, true);
        if held.signer.is_none() {
            self.fan_out(&[held], |_, peer| peer.served.contains(&own))
        } else {
            self.send([&held], |_, peer| peer.served.contains(&own))
        }
    }

    /// Relays a verified message that [passed the filter](replica::filter) to those who need it.
    pub fn receive(&mut self, from: &PublicKey, message: Message, by_gossip: bool, now: Duration) {
        let from = from.address();
        let is_late = Some(message.height()) < self.height;
        let (held, is_new) = self.hold(message, Some(from), now);
        if is_late {
            if held.is_first_hand && self.contradicts_decision(&held) {
                self.send_to_validators(&[held]);
            }
            return;
        }
        if is_new
            && !held.is_first_hand
            && let Some(peer) = self.links.0.get_mut(&from)
        {
            peer.relayed_at = self.height;
        }
        let own = self.own;
        let needs_it = |address: &Address, peer: &LinkState| {
            *address != from && peer.needs_relayed(&held, &own)
        };
        if let Some(signer) = &held.signer {
            if self.served.contains(signer) {
                self.send([&held], needs_it);
            }
        } else {
            let spreads = is_new && self.validators.len() > FAN_OUT + 1;
            self.fan_out(std::slice::from_ref(&held), |address, peer| {
                needs_it(address, peer) || spreads && *address != from && peer.served.contains(&own)
            });
        }
        if !by_gossip {
            self.gossip(&held, false);
        }
    }

    fn contradicts_decision(&self, held: &HeldMessage) -> bool {
        let both = held.vote().zip(self.decision.as_ref());
        both.is_some_and(|(vote, Decision { certificate, .. })| {
            (vote.height, vote.round) == (certificate.height, certificate.round)
                && vote.block != Some(certificate.block)
        })
    }

    /// Also returns whether the message is new.
    fn hold(
        &mut self,
        message: Message,
        from: Option<Address>,
        now: Duration,
    ) -> (HeldMessage, bool) {
        let about = message.height();
        let held = HeldMessage::new(message, from, now);
        let is_near = self
            .height
            .is_some_and(|at| about == at || about == at.next());
        let is_new = is_near && self.held.entry(about).or_default().add(&held);
        if is_new && self.takes_part() {
            self.stuck.start(now);
            if self.height == Some(about) {
                // A relay has no messages of its own that would show progress.
                let is_progress = from.is_none() || !self.validators.contains(&self.own);
                self.stuck.record_progress(is_progress, now);
            }
        }
        (held, is_new)
    }

    /// A block is decided. `sets` are the validators after it. Returns its proposal, if that has come
    /// through this router, and its certificate as a set of votes.
    pub fn commit(
        &mut self,
        certificate: &Certificate,
        sets: &ValidatorSets,
        now: Duration,
    ) -> (Option<Message>, Message) {
        let ended = self.held.remove(&certificate.height).unwrap_or_default();
        self.held.retain(|height, _| *height > certificate.height);
        let decision = Decision {
            proposal: ended.decided_proposal(certificate),
            certificate: certificate.clone(),
        };
        if self.links.0.values().any(|peer| peer.gets_blocks) {
            self.send(&decision.messages(), |_, peer| peer.gets_blocks);
        }
        for peer in self.links.0.values_mut() {
            peer.has_decision = peer.gets_blocks;
        }
        self.send_to_validators(&ended.dissent());
        if decision.proposal.is_none() && self.wants_blocks && now >= self.turn_ends {
            (self.turn, self.turn_ends) = (self.turn.wrapping_add(1), now + FEEDERS_PAUSE);
            self.ask_peers();
        }
        let proposal = decision.proposal.as_ref().and_then(HeldMessage::message);
        let messages = (proposal.cloned(), decision.votes());
        self.decision = Some(decision);
        self.begin(certificate.height, sets);
        if !self.held.is_empty() && self.takes_part() {
            self.stuck.start(now);
        }
        self.has_due_greetings |= self
            .doubts_relays_until
            .take_if(|until| *until <= now)
            .is_some();
        messages
    }

    /// When to call [`Router::tick`].
    pub fn next_tick(&self) -> Option<Duration> {
        let waiting = self.due_repeats.iter().filter_map(|a| self.links.0.get(a));
        let greetings = self.has_due_greetings.then_some(self.greet_from);
        waiting
            .map(|peer| peer.repeat_from)
            .chain(greetings)
            .chain(self.stuck.due)
            .min()
    }

    pub fn tick(&mut self, now: Duration) {
        if self.stuck.due.is_some_and(|due| due <= now) {
            self.ask_for_help(now);
        }
        if self.has_due_greetings && now >= self.greet_from {
            let further_peers = u32::try_from(self.links.0.len().saturating_sub(FEW_PEERS));
            self.has_due_greetings = false;
            self.greet_from = now + GREETING_PAUSE_PER_PEER * further_peers.unwrap_or(0);
            self.ask_peers();
        }
        for address in std::mem::take(&mut self.due_repeats) {
            self.repeat(address, now);
        }
    }

    fn gossip(&mut self, held: &HeldMessage, is_own: bool) {
        if !self.gossip_peers.is_empty() {
            self.routes.push(Route::Gossip {
                to: self.gossip_peers.clone(),
                packet: Arc::clone(&held.packet),
                is_own,
            });
        }
    }

    fn send_to_validators(&mut self, messages: &[HeldMessage]) {
        if !messages.is_empty() {
            self.fan_out(messages, |_, peer| !peer.served.is_empty());
        }
    }

    /// Like [`Self::send`], but only a few of the validators get the messages, in turn. Validators
    /// of earlier releases do not pass them on, so all of them do.
    fn fan_out(&mut self, messages: &[HeldMessage], is_for: impl Fn(&Address, &LinkState) -> bool) {
        let validators = self.links.0.iter().filter(|(address, peer)| {
            is_for(address, peer) && peer.link.has_heartbeats() && self.validators.contains(address)
        });
        let mut validators = Vec::from_iter(validators.map(|(address, _)| *address));
        self.fan_out_turn = self.fan_out_turn.wrapping_add(FAN_OUT);
        let first = self.fan_out_turn % validators.len().max(1);
        validators.rotate_left(first);
        let skipped = BTreeSet::from_iter(validators.into_iter().skip(FAN_OUT));
        self.send(messages, |address, peer| {
            is_for(address, peer) && !skipped.contains(address)
        });
    }

    fn send<'a>(
        &mut self,
        messages: impl IntoIterator<Item = &'a HeldMessage>,
        is_for: impl Fn(&Address, &LinkState) -> bool,
    ) {
        let peers = self.links.0.iter().filter(|(a, peer)| is_for(a, peer));
        let to: Vec<PublicKey> = peers.map(|(_, peer)| peer.link.key).collect();
        let packets: Vec<_> = messages
            .into_iter()
            .map(|held| Arc::clone(&held.packet))
            .collect();
        if !to.is_empty() && !packets.is_empty() {
            self.routes.push(Route::Direct(to, packets));
        }
    }
}
