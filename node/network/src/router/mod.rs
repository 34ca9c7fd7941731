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
//! - For a validator that it is not connected to, it asks two validators that are, or else more
//!   peers. A peer without a vote asks on in turn. A validator that is down costs nothing.
//! - A set of votes is large, and most validators have its votes. So each node passes it to a few.
//! - A node without a vote asks two validators for each decided block with its certificate.
//! - A node with a peer that only gossip reaches gossips all messages, its own and those of others.
//!   So does a node that more than eight strangers ask for votes. But if more than eight strangers
//!   would need gossip, it does so for them only while it lacks a link to a validator. The same
//!   holds for a stranger that floods it.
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

use crate::packet::{Needs, Packet};
use held::{HeldHeight, HeldMessage};
use ledger::{
    certificate::Certificate, hash::Address, keys::PublicKey, state::entries::ValidatorSets,
    units::Height,
};
use links::{FEW_PEERS, LinkState, Links, Turns};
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
    Gossip {
        packet: Arc<Packet>,
        is_own: bool,
    },
    Greeting(PublicKey, Needs),
}

/// The last decided block.
#[derive(Debug)]
struct Decision {
    certificate: Certificate,
    /// `None` if the block has come in another way.
    proposal: Option<HeldMessage>,
}

impl Decision {
    fn messages(&self) -> Vec<HeldMessage> {
        let signatures = self.certificate.signatures.iter();
        let votes = signatures.map(|signed| SignedVote {
            vote: self.certificate.vote(signed.validator),
            signature: signed.signature,
        });
        let votes = HeldMessage::new(Message::RoundEnded(VoteSet(votes.collect())), None);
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
    /// The signers that some peer gets. Cached like `gossips`, so that a vote reads no links.
    served: BTreeSet<Address>,
    gossips: bool,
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
            served: BTreeSet::new(),
            gossips: false,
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
        if validators != self.validators {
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

    fn ask_peers(&mut self) {
        self.greet(false);
    }

    fn greet(&mut self, only_new: bool) {
        if self.height.is_none() {
            return;
        }
        self.links.serve(&self.own, &self.validators);
        self.served = self
            .links
            .0
            .values()
            .flat_map(|peer| &peer.served)
            .copied()
            .collect();
        self.gossips = self.links.need_gossip();
        if only_new && !self.links.has_ungreeted_peer() {
            return;
        }
        let turns = Turns {
            feeders: self.turn,
            relays: self.relay_turn,
            // A node without a vote would not notice that its relays send nothing.
            doubts_relays: self.doubts_relays_until.is_some()
                || !self.validators.contains(&self.own),
        };
        for (peer, needs) in self
            .links
            .new_needs(&self.own, &self.validators, turns, only_new)
        {
            self.routes.push(Route::Greeting(peer, needs));
        }
    }

    /// Whether consensus messages that arrive by gossip must be forwarded by gossip.
    pub const fn gossips(&self) -> bool {
        self.gossips
    }

    /// Whether a message that this peer has gossiped must be forwarded by gossip. The list of peers
    /// lags behind the network, and a peer that it lacks may be one that only gossip reaches.
    pub fn forwards_gossip_of(&self, peer: &PublicKey) -> bool {
        self.gossips() || !self.links.0.contains_key(&peer.address())
    }

    /// Whether some peer may lack the transactions that a validator has sent to all of its own.
    pub fn has_peer_without(&self, validator: &Address) -> bool {
        let peers = self.links.0.values().filter(|peer| !peer.is_left_out);
        let mut needs = peers.map(|peer| peer.link.needs.as_ref());
        needs.any(|needs| needs.is_none_or(|needs| needs.unreached.contains(validator)))
    }

    /// Whether some peer may lead to a validator that lacks what a node without a vote has sent to
    /// all of its own peers.
    pub fn has_peer_beyond(&self, origin: &Address) -> bool {
        let needs = self
            .links
            .0
            .get(origin)
            .and_then(|p| p.link.needs.as_deref());
        let Some(Needs { unreached, .. }) = needs else {
            return true;
        };
        let others = self.links.0.iter().filter(|(a, _)| *a != origin);
        let mut others = others.map(|(_, peer)| peer.link.needs.as_deref());
        let reaches_more = |needs: Option<&Needs>| match needs {
            Some(needs) => !unreached.is_subset(&needs.unreached),
            None => !unreached.is_empty(),
        };
        self.validators.is_subset(unreached) || others.any(reaches_more)
    }

    /// Sends a message of this node.
    pub fn broadcast(&mut self, message: Message, now: Duration) {
        let own = self.own;
        let (held, _) = self.hold(message, None, now);
        // Gossip takes a node's own messages to all its peers.
        if self.gossips() {
            self.gossip(held, true)
        } else if held.signer.is_none() {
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
            self.gossip(held, false);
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
        let held = HeldMessage::new(message, from);
        let is_near = self
            .height
            .is_some_and(|at| about == at || about == at.next());
        let is_new = is_near && self.held.entry(about).or_default().add(&held);
        if is_new && self.validators.contains(&self.own) {
            self.stuck.start(now);
            if self.height == Some(about) {
                self.stuck.record_progress(from.is_none(), now);
            }
        }
        (held, is_new)
    }

    /// A block is decided. `sets` are the validators after it.
    pub fn commit(&mut self, certificate: &Certificate, sets: &ValidatorSets, now: Duration) {
        let ended = self.held.remove(&certificate.height).unwrap_or_default();
        self.held.retain(|height, _| *height > certificate.height);
        let decision = Decision {
            proposal: ended.decided_proposal(certificate),
            certificate: certificate.clone(),
        };
        if self.links.0.values().any(LinkState::wants_blocks) {
            self.send(&decision.messages(), |_, peer| peer.wants_blocks());
        }
        for peer in self.links.0.values_mut() {
            peer.has_decision = peer.wants_blocks();
        }
        self.send_to_validators(&ended.dissent());
        if decision.proposal.is_none()
            && !self.validators.contains(&self.own)
            && now >= self.turn_ends
        {
            (self.turn, self.turn_ends) = (self.turn.wrapping_add(1), now + FEEDERS_PAUSE);
            self.ask_peers();
        }
        self.decision = Some(decision);
        self.begin(certificate.height, sets);
        if !self.held.is_empty() && self.validators.contains(&self.own) {
            self.stuck.start(now);
        }
        self.has_due_greetings |= self
            .doubts_relays_until
            .take_if(|until| *until <= now)
            .is_some();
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

    fn gossip(&mut self, HeldMessage { packet, .. }: HeldMessage, is_own: bool) {
        if self.gossips() {
            self.routes.push(Route::Gossip { packet, is_own });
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
