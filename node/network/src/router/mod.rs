//! Decides where consensus messages go. Verified messages and the table of peers go
//! in, and [`Route`]s come out.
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
//! - While a validator keeps gaining links to other validators, it is still dialling, and greets
//!   nobody. Otherwise it would recruit relays for each missing link, and failing rounds would use
//!   the CPU time that the handshakes need.
//! - Only a few peers are served that are neither validators nor configured.
//!
//! # Faulty validators
//! A faulty validator may send to some nodes only, or different things to each.
//!
//! - A validator that gets no new message for a while asks for what it lacks (see `repair`).
//! - A vote that differs from most others is passed on to a few validators when its height ends.
//!   So double signing is noticed even if it delays nothing.

mod held;
mod needs;
mod repair;
#[cfg(test)]
mod tests;

use crate::{
    greeting::Needs,
    packet::Packet,
    peers::{Peer, Peers},
};
use held::{HeldHeight, HeldMessage};
use ledger::{
    certificate::Certificate, hash::Address, keys::PublicKey, state::entries::ValidatorSets,
    units::Height,
};
use needs::{RelayChoice, needs_relayed};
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
/// Each greeting adds this to the pause before the next change. A validator is done dialling when
/// it has gained no link for twice this time for each validator.
const GREETING_PAUSE: Duration = Duration::from_millis(30);

/// Something to send. Routes must be taken in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Route {
    /// Send all packets to each of the peers, on their direct streams.
    Direct(Vec<PublicKey>, Vec<Arc<Packet>>),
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
#[derive(Debug, Default)]
pub struct Router {
    /// The height that is being decided. `None` until [`Router::begin`].
    height: Option<Height>,
    /// Those of this height and the next.
    validators: BTreeSet<Address>,
    /// The sorted validators of this height, and those of the next.
    voters: [Vec<Address>; 2],
    /// The signers that some peer gets. It is cached, so that a vote reads no peers.
    served: BTreeSet<Address>,
    /// Whether this node asks for the messages of all validators.
    pub gets_all: bool,
    /// Whether that or the peers that get votes may have changed, until the relay is told.
    pub has_new_roles: bool,
    /// The most validators that it was connected to at once, and until when it waits for more.
    reached_max: usize,
    dials_until: Duration,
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
    /// Chooses the peers to ask for help.
    turn: usize,
    /// Chooses the strangers that get votes.
    stranger_turn: usize,
    routes: Vec<Route>,
}

impl Router {
    pub fn new(own: &PublicKey) -> Self {
        // Nodes begin with different peers.
        Self {
            turn: own.0[0].into(),
            relay_turn: own.0[1].into(),
            fan_out_turn: own.0[2].into(),
            ..Self::default()
        }
    }

    /// Removes and returns what is to be sent. Call this after each other method.
    pub fn take_routes(&mut self) -> Vec<Route> {
        std::mem::take(&mut self.routes)
    }

    /// The replica runs, with the state after the block of `height`. Until then nothing is asked for.
    pub fn begin(
        &mut self,
        peers: &mut Peers,
        height: Height,
        sets: &ValidatorSets,
        now: Duration,
    ) {
        self.height = Some(height.next());
        self.stuck = StuckTimer::new(sets.next.len());
        let voters: [Vec<Address>; 2] =
            [&sets.next, &sets.after_next].map(|set| set.iter().map(|one| one.address).collect());
        if voters != self.voters {
            self.validators = voters.iter().flatten().copied().collect();
            self.voters = voters;
            self.greet_from = now;
            self.follow_peers(peers, [], now);
        }
    }

    /// Call this when peers have come or gone, or one has changed its standing. `changed` are those
    /// that need something else than before.
    pub fn follow_peers(
        &mut self,
        peers: &mut Peers,
        changed: impl IntoIterator<Item = Address>,
        now: Duration,
    ) {
        self.due_repeats.extend(changed);
        self.has_due_greetings = true;
        let reached = peers
            .listeners()
            .filter(|peer| self.validators.contains(&peer.address))
            .count();
        if reached > self.reached_max && self.validators.contains(&peers.own) {
            self.reached_max = reached;
            let is_complete = reached + 1 >= self.validators.len();
            self.dials_until = now;
            if !is_complete {
                self.dials_until += 2 * pause_for(self.validators.len());
            }
        }
        if now < self.next_greetings() {
            let has_dialled = now >= self.dials_until;
            self.greet(peers, |peer| has_dialled && peer.votes.requested.is_none());
        }
        self.tick(peers, now);
    }

    fn next_greetings(&self) -> Duration {
        self.greet_from.max(self.dials_until)
    }

    /// Whether this node votes, or relays votes. Such a node notices when a height is stuck.
    fn takes_part(&self, own: &Address) -> bool {
        self.validators.contains(own) || !self.served.is_empty()
    }

    /// Returns the number of greetings.
    fn greet(&mut self, peers: &mut Peers, is_due: impl Fn(&Peer) -> bool) -> usize {
        if self.height.is_none() {
            return 0;
        }
        needs::serve(peers, &self.validators, self.stranger_turn);
        self.served = peers
            .all()
            .flat_map(|peer| &peer.votes.served)
            .copied()
            .collect();
        self.gets_all = needs::wanted(peers, &self.validators).len() == self.validators.len();
        self.has_new_roles = true;
        if !peers.listeners().any(&is_due) {
            return 0;
        }
        let is_unreached =
            |signer: &&Address| **signer != peers.own && peers.listener(signer).is_none();
        let unreached = self
            .validators
            .iter()
            .filter(is_unreached)
            .copied()
            .collect();
        let choice = RelayChoice {
            turn: self.relay_turn,
            is_in_doubt: self.doubts_relays_until.is_some(),
        };
        let new = needs::new_needs(peers, &self.validators, &unreached, choice, is_due);
        let count = new.len();
        self.routes.extend(
            new.into_iter()
                .map(|(peer, needs)| Route::Greeting(peer, needs)),
        );
        count
    }

    /// Repeats the greeting of a peer, because its part about feeds has changed.
    pub fn greet_again(&mut self, peer: &Peer) {
        let key = peer.link.key;
        let is_greeted = |route: &Route| matches!(route, Route::Greeting(to, _) if *to == key);
        if let Some(needs) = &peer.votes.requested
            && !self.routes.iter().any(is_greeted)
        {
            self.routes.push(Route::Greeting(key, needs.clone()));
        }
    }

    /// The peers that depend on this node for what a validator has sent to all of its own peers:
    /// each follower that is not connected to it, and each validator that has chosen this node as
    /// a relay. So a hundred validators that are still connecting do not all send to each other.
    pub fn peers_without(&self, peers: &Peers, validator: &Address) -> Vec<PublicKey> {
        let lacks_it = |peer: &&Peer| {
            let Some(needs) = &peer.link.needs else {
                return peer.address != *validator;
            };
            needs.unreached.contains(validator)
                && (needs.signers.contains_key(validator)
                    || !self.validators.contains(&peer.address))
        };
        peers
            .listeners()
            .filter(lacks_it)
            .map(|peer| peer.link.key)
            .collect()
    }

    /// Sends a message of this node.
    pub fn broadcast(&mut self, peers: &Peers, message: Message, now: Duration) {
        let (held, _) = self.hold(message, &peers.own, None, now);
        let needs_it = |peer: &Peer| peer.votes.served.contains(&peers.own);
        if held.signer.is_none() {
            self.fan_out(peers, &[held], needs_it)
        } else {
            self.send(peers, [&held], needs_it)
        }
    }

    /// Relays a verified message that [passed the filter](replica::filter) to those who need it.
    pub fn receive(
        &mut self,
        peers: &mut Peers,
        from: &PublicKey,
        message: Message,
        now: Duration,
    ) {
        let (own, from) = (peers.own, from.address());
        let is_late = Some(message.height()) < self.height;
        let (held, is_new) = self.hold(message, &own, Some(from), now);
        if is_late {
            if held.is_first_hand && self.contradicts_decision(&held) {
                self.send_to_validators(peers, &[held]);
            }
            return;
        }
        if is_new && !held.is_first_hand {
            peers.expect_traffic(now);
            if let Some(peer) = peers.listener_mut(&from) {
                peer.votes.relayed_at = self.height;
            }
        }
        let needs_it = |peer: &Peer| peer.address != from && needs_relayed(peer, &held, &own);
        if let Some(signer) = &held.signer {
            if self.served.contains(signer) {
                self.send(peers, [&held], needs_it);
            }
        } else {
            let spreads = is_new && self.validators.len() > FAN_OUT + 1;
            self.fan_out(peers, std::slice::from_ref(&held), |peer| {
                needs_it(peer)
                    || spreads && peer.address != from && peer.votes.served.contains(&own)
            });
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
        own: &Address,
        from: Option<Address>,
        now: Duration,
    ) -> (HeldMessage, bool) {
        let about = message.height();
        let held = HeldMessage::new(message, from, now);
        let is_near = self
            .height
            .is_some_and(|at| about == at || about == at.next());
        let is_new = is_near && self.held.entry(about).or_default().add(&held);
        if is_new && self.takes_part(own) {
            self.stuck.start(now);
            if self.height == Some(about) {
                // A relay has no messages of its own that would show progress.
                let is_progress = from.is_none() || !self.validators.contains(own);
                self.stuck.record_progress(is_progress, now);
            }
        }
        (held, is_new)
    }

    /// A block is decided. `sets` are the validators after it. Returns its proposal, if that has come
    /// through this router, and its certificate as a set of votes.
    pub fn commit(
        &mut self,
        peers: &mut Peers,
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
        self.send_to_validators(peers, &ended.dissent());
        let proposal = decision.proposal.as_ref().and_then(HeldMessage::message);
        let messages = (proposal.cloned(), decision.votes());
        self.decision = Some(decision);
        self.begin(peers, certificate.height, sets, now);
        if !self.held.is_empty() && self.takes_part(&peers.own) {
            self.stuck.start(now);
        }
        self.has_due_greetings |= self
            .doubts_relays_until
            .take_if(|until| *until <= now)
            .is_some();
        messages
    }

    /// When to call [`Router::tick`].
    pub fn next_tick(&self, peers: &Peers) -> Option<Duration> {
        let waiting = self.due_repeats.iter().filter_map(|a| peers.listener(a));
        let greetings = self.has_due_greetings.then(|| self.next_greetings());
        waiting
            .map(|peer| peer.votes.repeat_from)
            .chain(greetings)
            .chain(self.stuck.due)
            .min()
    }

    pub fn tick(&mut self, peers: &mut Peers, now: Duration) {
        if self.stuck.due.is_some_and(|due| due <= now) {
            self.ask_for_help(peers, now);
        }
        if self.has_due_greetings && now >= self.next_greetings() {
            self.has_due_greetings = false;
            self.greet_from = now + pause_for(self.greet(peers, |_| true));
        }
        for address in std::mem::take(&mut self.due_repeats) {
            self.repeat(peers, address, now);
        }
    }

    fn send_to_validators(&mut self, peers: &Peers, messages: &[HeldMessage]) {
        if !messages.is_empty() {
            self.fan_out(peers, messages, |peer| !peer.votes.served.is_empty());
        }
    }

    /// Like [`Self::send`], but only a few of the validators get the messages, in turn.
    fn fan_out(&mut self, peers: &Peers, messages: &[HeldMessage], is_for: impl Fn(&Peer) -> bool) {
        let validators = peers
            .all()
            .filter(|peer| is_for(peer) && self.validators.contains(&peer.address));
        let mut validators = Vec::from_iter(validators);
        self.fan_out_turn = self.fan_out_turn.wrapping_add(FAN_OUT);
        let first = self.fan_out_turn % validators.len().max(1);
        validators.rotate_left(first);
        validators.sort_by_key(|peer| peer.is_silent());
        let skipped = BTreeSet::from_iter(validators.iter().skip(FAN_OUT).map(|peer| peer.address));
        self.send(peers, messages, |peer| {
            is_for(peer) && !skipped.contains(&peer.address)
        });
    }

    fn send<'a>(
        &mut self,
        peers: &Peers,
        messages: impl IntoIterator<Item = &'a HeldMessage>,
        is_for: impl Fn(&Peer) -> bool,
    ) {
        let to = Vec::from_iter(
            peers
                .all()
                .filter(|peer| is_for(peer))
                .map(|peer| peer.link.key),
        );
        let packets = Vec::from_iter(messages.into_iter().map(|held| Arc::clone(&held.packet)));
        if !to.is_empty() && !packets.is_empty() {
            self.routes.push(Route::Direct(to, packets));
        }
    }
}

fn pause_for(count: usize) -> Duration {
    GREETING_PAUSE * u32::try_from(count).unwrap_or(0)
}
