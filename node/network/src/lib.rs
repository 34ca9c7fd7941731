//! Decides what a node sends, requests and relays, as one pure state machine.
//!
//! [`NetworkCore::step`] takes one input and the time, and returns effects. Its *driver* is the
//! runtime or the simulator, and only moves bytes, verifies signatures and starts a timer. The core
//! is separate from the replica, so that links stay busy while the replica executes a block.
//!
//! - `router` sends and relays consensus messages.
//! - `relay` chooses the paths on which transactions and decided blocks travel.
//! - `envelope_sender` sends them, as fast as the links carry them.
//! - `downloads` tracks the data that this node lacks, and `fetcher` chooses whom to ask for it.
//! - `status` sends heartbeats, and chooses whose height to have proven.
//!
//! **Internal.** This API can change in any release. Apps use `tintype-client`.

mod answers;
mod downloads;
mod envelope_sender;
mod feed;
mod fetcher;
mod greeting;
mod io;
mod packet;
mod relay;
mod router;
mod status;

pub use downloads::BODIES_ASKED_MAX;
pub use envelope_sender::Transmission;
pub use feed::{
    FeedGreeting, FeedId, FeedOffer, FeedPosition, FeedPurpose, FeedSubscription, ShortId,
};
pub use fetcher::{FetchVerdict, RequestId};
pub use greeting::{GREETING_BYTES_MAX, Needs};
pub use io::{Fetched, NetworkEffect, NetworkInput, Wanted};
pub use packet::{
    DecidedBlock, HEARTBEAT_VERSION, Heartbeat, HeldSummary, PACING_VERSION, Packet, RelayRoom,
};
pub use router::{PeerLink, Route};
pub use status::{OwnStatus, STATUS_EVERY};

use answers::{AnswerBudget, Released};
use downloads::Downloads;
use envelope_sender::EnvelopeSender;
use ledger::{
    envelope::EnvelopeId,
    hash::{Address, ChainId},
    keys::{PublicKey, SecretKey, Signature},
    state::entries::ValidatorSets,
};
use relay::Relay;
use replica::{
    Forwarding, Input, NetworkCommand, Pace,
    message::{GossipNotice, Message},
};
use router::Router;
use status::StatusExchange;
use std::{collections::BTreeSet, time::Duration};

/// Envelopes of direct streams that are remembered. When there are more, all are forgotten.
const DIRECT_REMEMBERED_MAX: usize = 1 << 14;

/// The least time between two [`NetworkInput::Peers`]. Its cost grows with the number of peers.
pub fn peers_pause(peers: usize) -> Duration {
    Duration::from_millis(4 * peers.max(5) as u64)
}

/// Times count from any fixed moment, on a clock that never goes back.
#[derive(Debug)]
pub struct NetworkCore {
    own: Address,
    router: Router,
    relay: Relay,
    sender: EnvelopeSender,
    downloads: Downloads,
    status: StatusExchange,
    answers: AnswerBudget,
    /// The signatures of envelopes that were sent or received on a direct stream. Gossipsub does
    /// not know them, so it does not recognise a relayed copy as a duplicate.
    direct_envelopes: BTreeSet<[u8; 64]>,
    sender_due: Option<Duration>,
    may_have_new_pace: bool,
}

impl NetworkCore {
    pub fn new(key: SecretKey, chain: ChainId) -> Self {
        let own = key.public_key();
        Self {
            own: own.address(),
            router: Router::new(&own),
            relay: Relay::new(own.address()),
            sender: EnvelopeSender::new(key, chain),
            downloads: Downloads::new(&own),
            status: StatusExchange::default(),
            answers: AnswerBudget::default(),
            direct_envelopes: BTreeSet::new(),
            sender_due: None,
            may_have_new_pace: true,
        }
    }

    pub fn step(&mut self, input: NetworkInput, now: Duration) -> Vec<NetworkEffect> {
        let mut effects = Vec::new();
        // Polling reads every link, which would make the cost of a height quadratic.
        let mut skips_polling = match &input {
            NetworkInput::Packet { packet, .. } => !matches!(
                packet,
                Packet::Notice(_) | Packet::Room(_) | Packet::Decided(_)
            ),
            NetworkInput::Envelope { origin, .. } => !self.sender.relays(&origin.address()),
            _ => false,
        };
        self.handle(input, now, &mut effects);
        skips_polling &= !self.update_relay(now);
        for mut route in self.router.take_routes() {
            if let Route::Greeting(peer, needs) = &mut route {
                needs.feeds = self.relay.greeting(peer);
            }
            effects.push(NetworkEffect::Route(route));
        }
        let blocks = self.relay.release_block(now).into_iter();
        effects.extend(blocks.map(NetworkEffect::Replica));
        if let Some(missing) = self.relay.take_due_fetch(now) {
            self.downloads.want_proposed(missing, now, &mut effects);
        }
        if !skips_polling {
            self.poll_sender(now, &mut effects);
            self.downloads.poll(now, &mut effects);
        }
        effects
    }

    /// Passes the decisions of the router and the relay on. Returns whether there were any.
    fn update_relay(&mut self, now: Duration) -> bool {
        if let Some(relaying) = self.router.take_relaying() {
            self.relay.set_votes(relaying);
        }
        let Some(update) = self.relay.update(now) else {
            return false;
        };
        self.sender.set_plan(update.plan, now);
        self.router
            .set_wants_blocks(self.relay.lacks_block_source());
        self.router.greet_again(&update.greetings);
        true
    }

    fn handle(&mut self, input: NetworkInput, now: Duration, effects: &mut Vec<NetworkEffect>) {
        let fetcher = &mut self.downloads.fetcher;
        match input {
            NetworkInput::Tick => self.router.tick(now),
            NetworkInput::Begin {
                height,
                sets,
                incarnation,
            } => {
                self.router.begin(height, &sets);
                self.relay.begin(height, now);
                self.sender.begin(incarnation);
                self.follow_chain(&sets, now);
                // The replica has missed the answers that came before its start.
                effects.extend(
                    self.status
                        .heads()
                        .map(Input::PeerHead)
                        .map(NetworkEffect::Replica),
                );
            }
            NetworkInput::Committed(certificate, sets) => {
                let (proposal, votes) = self.router.commit(&certificate, &sets, now);
                if let Some(position) = self.sender.own_position() {
                    self.relay.record_envelope(self.own, position, false, now);
                }
                if let Some(block) = self.relay.commit(&certificate, proposal, votes, now) {
                    self.sender.add_block(block);
                }
                self.downloads.commit(certificate.height, now);
                self.follow_chain(&sets, now);
            }
            NetworkInput::Command(command) => self.execute(command, now, effects),
            NetworkInput::OwnKey(key) if key.address() == self.own => {}
            NetworkInput::OwnKey(key) => {
                self.own = key.address();
                self.router.set_own(&key);
                self.relay.set_own(self.own);
                self.sender.set_own(self.own);
            }
            NetworkInput::OwnStatus(mut own) => {
                own.is_behind = self.relay.is_catching_up(own.is_behind, now);
                let is_saturated = self.sender.is_saturated();
                let followers = self.relay.follower_count();
                self.answers
                    .observe(is_saturated, followers, self.released(now));
                self.sender.set_behind(own.is_behind);
                self.relay.set_condition(own.is_behind, is_saturated);
                self.router.set_saturated(is_saturated);
                let positions = self.relay.tell_positions(now).into_iter();
                effects.extend(positions.map(NetworkEffect::Route));
                let is_validator = own.validators.get(&self.own).is_some();
                let due = self.status.tick(&own, is_validator);
                effects.extend(due.heartbeats.into_iter().map(NetworkEffect::Route));
                effects.extend(due.requests.into_iter().map(NetworkEffect::RequestStatus));
            }
            NetworkInput::Peers(mut links) => {
                fetcher.set_connected(links.iter().map(|link| link.key).collect());
                let new = self.status.set_peers(&links);
                effects.extend(new.into_iter().map(NetworkEffect::RequestStatus));
                links.retain(|link| link.receives_gossip);
                self.relay.set_links(&links);
                self.router.set_links(links, now);
            }
            NetworkInput::Disconnected(peer) => {
                self.status.forget(&peer);
                effects.push(NetworkEffect::Replica(Input::PeerDisconnected(peer)));
            }
            NetworkInput::Packet {
                from,
                packet,
                by_gossip,
            } => effects.extend(
                self.receive(from, packet, by_gossip, now)
                    .map(NetworkEffect::Replica),
            ),
            NetworkInput::Envelope {
                from,
                origin,
                id,
                bytes,
                by_gossip,
            } => {
                let address = origin.address();
                let position = FeedPosition::of_envelope(&id);
                self.relay
                    .record_envelope(address, position, from != origin, now);
                if let Some(bytes) = bytes.filter(|_| self.sender.relays(&address)) {
                    let source = (!by_gossip).then_some(from);
                    self.sender.relay(address, position, bytes.into(), source);
                }
            }
            NetworkInput::Acknowledged { from, probe } => {
                self.sender.acknowledge(&from, probe, now)
            }
            NetworkInput::Head(head) => {
                self.status.record_head(head);
                self.relay.expect_block(&head, now);
                effects.push(NetworkEffect::Replica(Input::PeerHead(head)));
            }
            NetworkInput::EnvelopesHandled(block) => self.downloads.envelopes_handled(block, now),
            NetworkInput::Fetch {
                ticket,
                wanted,
                holders,
            } => {
                self.downloads.want_for_caller(ticket, wanted, holders, now);
            }
            NetworkInput::Verdict(peer, verdict) => self.downloads.judge(peer, verdict, now),
            NetworkInput::Progress(id, bytes) => fetcher.record_progress(id, bytes, now),
            NetworkInput::Arrived(id) => fetcher.record_arrival(id, now),
            NetworkInput::Answer(id, answer) => {
                effects.extend(
                    self.relay
                        .record_answer(&answer, now)
                        .map(NetworkEffect::Replica),
                );
                effects.extend(
                    self.downloads
                        .receive(id, answer, now)
                        .map(NetworkEffect::Replica),
                );
            }
        }
    }

    fn receive(
        &mut self,
        from: PublicKey,
        packet: Packet,
        by_gossip: bool,
        now: Duration,
    ) -> Option<Input> {
        match packet {
            Packet::Message(message) => self.router.receive(&from, message, by_gossip, now),
            Packet::Stuck { .. } | Packet::Holds(_) => self.router.help(&from, &packet, now),
            Packet::Heartbeat(heartbeat) => self.status.receive(&from, &heartbeat),
            Packet::Decided(block) => {
                if self.relay.receive_block(from, &block, now) {
                    self.sender.add_block(block);
                }
            }
            Packet::Positions(positions) => self.relay.receive_positions(&from, &positions, now),
            Packet::Room(room) => self.sender.set_room(&from, &room, now),
            Packet::Notice(notice) => {
                return match self.sender.receive(&from, notice, now)? {
                    GossipNotice::Have(ids) => Some(Input::Announced {
                        peer: from,
                        ids,
                        is_repeated: self.relay.repeats_announcements_of(&from),
                    }),
                    GossipNotice::Want(ids) => Some(Input::Wanted { peer: from, ids }),
                    GossipNotice::Pause(_) | GossipNotice::Backlog(_) => None,
                };
            }
        }
        None
    }

    fn execute(
        &mut self,
        command: NetworkCommand,
        now: Duration,
        effects: &mut Vec<NetworkEffect>,
    ) {
        match command {
            NetworkCommand::Broadcast(message) => {
                if let Message::Proposal(_, block) = &message {
                    // The proposal may contain the waiting transactions, so they go first.
                    self.sender.flush(now);
                    self.poll_sender(now, effects);
                    self.sender.record_proposal(block.transactions.len());
                }
                self.router.broadcast(message, now);
            }
            NetworkCommand::Gossip {
                transactions,
                epoch,
            } => self.sender.add(transactions, epoch, now),
            NetworkCommand::PassOn {
                peer,
                transactions,
                epoch,
            } => {
                if let Some(follower) = self.relay.needs_of(&peer) {
                    self.sender.pass_on(&transactions, epoch, follower);
                }
            }
            // The queued blocks probably contain the transactions, so peers would ask in vain.
            NetworkCommand::Announce(_) if self.relay.has_queued_blocks() => {}
            NetworkCommand::Announce(pending) => self.sender.announce(pending, now),
            NetworkCommand::Ask { peer, ids } => self.sender.ask(&peer, ids),
            NetworkCommand::Resend { peer, transactions } => {
                if !transactions.is_empty() {
                    let has_backlog = self.sender.is_held_back(now);
                    self.relay.suspect_upstream(&peer, has_backlog, now);
                }
                self.sender.resend(&peer, transactions);
            }
            NetworkCommand::FetchProposed(all) => {
                let due = self.relay.defer_fetch(all);
                self.downloads.want_proposed(due, now, effects);
            }
            NetworkCommand::FetchBlocks(missing)
                if self.relay.brings_whole_block(missing.from, now) => {}
            NetworkCommand::FetchBlocks(mut missing) => {
                missing
                    .holders
                    .retain(|peer| !self.status.has_pruned(peer, missing.from));
                self.downloads.want_blocks(missing, now);
            }
        }
    }

    fn follow_chain(&mut self, sets: &ValidatorSets, now: Duration) {
        self.sender.follow_chain(&sets.next, now);
        self.relay.set_validators(&sets.next);
        let is_follower = sets.next.get(&self.own).is_none();
        self.downloads
            .fetcher
            .set_validators(&sets.next, is_follower);
    }

    fn poll_sender(&mut self, now: Duration, effects: &mut Vec<NetworkEffect>) {
        let outgoing = self.sender.poll(now);
        for signature in outgoing.sealed {
            self.remember_direct(signature);
        }
        for (peers, envelope) in outgoing.published {
            effects.push(NetworkEffect::PublishEnvelope(peers, envelope));
        }
        for (peer, transmission) in outgoing.direct {
            effects.push(NetworkEffect::Transmit(peer, transmission));
        }
        self.sender_due = self.sender.next_tick();
        self.may_have_new_pace = true;
    }

    /// When [`NetworkInput::Tick`] is due. Each step can change it.
    pub fn next_tick(&self) -> Option<Duration> {
        let fetcher_due = self.downloads.fetcher.next_tick();
        [
            self.router.next_tick(),
            self.relay.next_tick(),
            self.sender_due,
            fetcher_due,
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// What the links allow, if that has changed. Call this before each input of the replica.
    pub fn take_pace(&mut self, now: Duration) -> Option<Pace> {
        if !std::mem::take(&mut self.may_have_new_pace) {
            return None;
        }
        self.sender.take_pace(now, self.relay.relayed_senders(now))
    }

    /// Whether an idle replica should be woken for [`Self::take_pace`].
    pub fn has_awaited_credit(&self) -> bool {
        self.may_have_new_pace && self.sender.has_awaited_credit()
    }

    /// Whether a consensus message that this peer has gossiped must be forwarded by gossip.
    pub fn forwards_gossip_of(&self, peer: &PublicKey) -> bool {
        self.router.forwards_gossip_of(peer)
    }

    /// The peers that may get a validator's attestation only from this node.
    pub fn attestation_receivers(&self, validator: &PublicKey) -> Vec<PublicKey> {
        self.router.peers_without(&validator.address())
    }

    /// Whether some peer may get an envelope only if gossipsub forwards it from here.
    pub fn forwards_envelope(&self, from: &PublicKey, validator: &PublicKey) -> bool {
        self.sender.forwards_gossip(from, &validator.address())
    }

    /// Whether this node has asked a peer for a validator's envelopes.
    pub fn is_source(&self, peer: &PublicKey, validator: &PublicKey) -> bool {
        self.relay.is_source(peer, &validator.address())
    }

    /// What the replica must do with the envelope of a follower that `from` has sent.
    pub fn forwarding(&self, from: &PublicKey, id: &EnvelopeId) -> Forwarding {
        self.relay.forwarding(from, id)
    }

    /// How many bytes of blocks or transactions an answer to this peer should have. 0: refuse it.
    pub fn answer_bytes_max(&mut self, peer: &PublicKey, now: Duration) -> u64 {
        let Some(rate) = self.answer_rate(peer, now) else {
            return u64::MAX;
        };
        let (released, has_free_slot) = (self.released(now), self.sender.has_free_slot());
        self.answers.bytes_max(rate, released, has_free_slot)
    }

    pub fn record_answer(&mut self, peer: &PublicKey, bytes: u64, now: Duration) {
        if self.answer_rate(peer, now).is_some() {
            self.answers.spend(bytes);
        }
    }

    fn answer_rate(&self, peer: &PublicKey, now: Duration) -> Option<u64> {
        let rate = self.answers.rate(self.sender.is_saturated(), now);
        rate.filter(|_| !self.relay.leads_to_validator(peer))
    }

    fn released(&self, now: Duration) -> Released {
        Released {
            bytes: self.sender.released(),
            at: now,
        }
    }

    /// Records the signature of a verified envelope from a direct stream.
    pub fn remember_direct(&mut self, signature: Signature) {
        if self.direct_envelopes.len() >= DIRECT_REMEMBERED_MAX {
            self.direct_envelopes.clear();
        }
        self.direct_envelopes.insert(signature.0);
    }

    /// Whether an envelope from gossipsub is its first copy of one that went on a direct stream.
    pub fn is_copy_of_direct(&mut self, signature: &Signature) -> bool {
        self.direct_envelopes.remove(&signature.0)
    }

    /// Whether a peer has said that transactions for this node wait there.
    pub fn expects_backlog(&self) -> bool {
        self.sender.expects_backlog()
    }

    /// The peers for which transactions have been waiting for seconds.
    pub fn saturated_links(&self, now: Duration) -> Vec<PublicKey> {
        self.sender.saturated_links(now)
    }

    /// Whether data that the replica needs is arriving.
    pub fn is_downloading(&self, now: Duration) -> bool {
        self.downloads.is_downloading(now)
    }

    /// The peers that were asked for the next block, and are not sending it.
    pub fn peers_withholding_blocks(&self, now: Duration) -> Vec<PublicKey> {
        self.downloads.peers_withholding_blocks(now)
    }
}
