//! Decides what a node sends, requests and relays, as one pure state machine.
//!
//! [`NetworkCore::step`] takes one input and the time, and returns effects. Its *driver* is the
//! runtime or the simulator, and only moves bytes, verifies signatures and starts a timer. The core
//! is separate from the replica, so that links stay busy while the replica executes a block.
//!
//! - `router` sends and relays consensus messages.
//! - `envelope_sender` sends transactions, as fast as the links carry them.
//! - `downloads` tracks the data that this node lacks, and `fetcher` chooses whom to ask for it.
//! - `status` sends heartbeats, and chooses whose height to have proven.
//!
//! **Internal.** This API can change in any release. Apps use `tintype-client`.

mod downloads;
mod envelope_sender;
mod fetcher;
mod io;
mod packet;
mod router;
mod status;

pub use downloads::BODIES_ASKED_MAX;
pub use envelope_sender::Transmission;
pub use fetcher::{FetchVerdict, RequestId};
pub use io::{Fetched, NetworkEffect, NetworkInput, Wanted};
pub use packet::{HEARTBEAT_VERSION, Heartbeat, HeldSummary, Needs, PACING_VERSION, Packet};
pub use router::{PeerLink, Route};
pub use status::{OwnStatus, STATUS_EVERY};

use downloads::Downloads;
use envelope_sender::{EnvelopePeer, EnvelopeRoute, EnvelopeSender};
use ledger::{
    hash::{Address, ChainId},
    keys::{PublicKey, SecretKey, Signature},
    state::entries::ValidatorSets,
};
use replica::{Input, NetworkCommand, Pace, message::Message};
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
    sender: EnvelopeSender,
    downloads: Downloads,
    status: StatusExchange,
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
            sender: EnvelopeSender::new(key, chain),
            downloads: Downloads::new(&own),
            status: StatusExchange::default(),
            direct_envelopes: BTreeSet::new(),
            sender_due: None,
            may_have_new_pace: true,
        }
    }

    pub fn step(&mut self, input: NetworkInput, now: Duration) -> Vec<NetworkEffect> {
        let mut effects = Vec::new();
        // Polling reads every link, which would make the cost of a height quadratic.
        let skips_polling = matches!(
            input,
            NetworkInput::Packet {
                packet: Packet::Message(_) | Packet::Holds(_) | Packet::Heartbeat(_),
                ..
            }
        );
        self.handle(input, now, &mut effects);
        let routes = self.router.take_routes();
        effects.extend(routes.into_iter().map(NetworkEffect::Route));
        if !skips_polling {
            self.poll_sender(now, &mut effects);
            self.downloads.poll(now, &mut effects);
        }
        effects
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
                self.router.commit(&certificate, &sets, now);
                self.downloads.commit(certificate.height, now);
                self.follow_chain(&sets, now);
            }
            NetworkInput::Command(command) => self.execute(command, now, effects),
            NetworkInput::OwnKey(key) => {
                self.own = key.address();
                self.router.set_own(&key);
            }
            NetworkInput::OwnStatus(own) => {
                self.sender.set_behind(own.is_behind);
                let due = self.status.tick(&own);
                effects.extend(due.heartbeats.into_iter().map(NetworkEffect::Route));
                effects.extend(due.requests.into_iter().map(NetworkEffect::RequestStatus));
            }
            NetworkInput::Peers(mut links) => {
                fetcher.set_connected(links.iter().map(|link| link.key).collect());
                let new = self.status.set_peers(&links);
                effects.extend(new.into_iter().map(NetworkEffect::RequestStatus));
                links.retain(|link| link.receives_gossip);
                self.sender
                    .set_peers(links.iter().filter_map(envelope_peer).collect(), now);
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
            } => match packet {
                Packet::Message(message) => self.router.receive(&from, message, by_gossip, now),
                Packet::Stuck { .. } | Packet::Holds(_) => self.router.help(&from, &packet, now),
                Packet::Heartbeat(heartbeat) => self.status.receive(&from, &heartbeat),
                Packet::Notice(notice) => {
                    effects.extend(
                        self.sender
                            .receive(from, notice, now)
                            .map(NetworkEffect::Replica),
                    );
                }
            },
            NetworkInput::Acknowledged { from, probe } => {
                self.sender.acknowledge(&from, probe, now)
            }
            NetworkInput::Head(head) => {
                self.status.record_head(head);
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
                    self.downloads
                        .receive(id, answer, now)
                        .map(NetworkEffect::Replica),
                );
            }
        }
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
            NetworkCommand::Announce(pending) => self.sender.announce(pending, now),
            NetworkCommand::Ask { peer, ids } => self.sender.ask(&peer, ids),
            NetworkCommand::Resend { peer, transactions } => {
                self.sender.resend(&peer, transactions)
            }
            NetworkCommand::FetchProposed(all) => self.downloads.want_proposed(all, now, effects),
            NetworkCommand::FetchBlocks(missing) => self.downloads.want_blocks(missing, now),
        }
    }

    fn follow_chain(&mut self, sets: &ValidatorSets, now: Duration) {
        self.sender.follow_chain(self.own, &sets.next, now);
        self.downloads.fetcher.set_validators(&sets.next);
    }

    fn poll_sender(&mut self, now: Duration, effects: &mut Vec<NetworkEffect>) {
        let outgoing = self.sender.poll(now);
        for signature in outgoing.sealed {
            self.remember_direct(signature);
        }
        effects.extend(
            outgoing
                .published
                .into_iter()
                .map(NetworkEffect::PublishEnvelope),
        );
        for (peer, transmission) in outgoing.direct {
            effects.push(NetworkEffect::Transmit(peer, transmission));
        }
        self.sender_due = self.sender.next_tick();
        self.may_have_new_pace = true;
    }

    /// When [`NetworkInput::Tick`] is due. Each step can change it.
    pub fn next_tick(&self) -> Option<Duration> {
        let fetcher_due = self.downloads.fetcher.next_tick();
        [self.router.next_tick(), self.sender_due, fetcher_due]
            .into_iter()
            .flatten()
            .min()
    }

    /// What the links allow, if that has changed. Call this before each input of the replica.
    pub fn take_pace(&mut self, now: Duration) -> Option<Pace> {
        if !std::mem::take(&mut self.may_have_new_pace) {
            return None;
        }
        self.sender.take_pace(now)
    }

    /// Whether an idle replica should be woken for [`Self::take_pace`].
    pub fn has_awaited_credit(&self) -> bool {
        self.may_have_new_pace && self.sender.has_awaited_credit()
    }

    /// Whether a consensus message that this peer has gossiped must be forwarded by gossip.
    pub fn forwards_gossip_of(&self, peer: &PublicKey) -> bool {
        self.router.forwards_gossip_of(peer)
    }

    /// Whether some node may get an envelope or an attestation only if this one forwards it. Its
    /// origin has sent it to all its peers but a crowd, which fetches what it lacks.
    pub fn forwards(&self, from: &PublicKey, origin: &PublicKey, is_direct: bool) -> bool {
        if from != origin {
            true
        } else if self.downloads.fetcher.is_validator(origin) {
            self.router.has_peer_without(&origin.address())
        } else {
            !is_direct || self.router.has_peer_beyond(&origin.address())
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

fn envelope_peer(link: &PeerLink) -> Option<EnvelopePeer> {
    let route = match link.stream {
        _ if link.protocol? < PACING_VERSION => EnvelopeRoute::Older,
        Some(stream) if !link.is_flooding => EnvelopeRoute::Direct(stream),
        _ => EnvelopeRoute::Gossipsub,
    };
    Some(EnvelopePeer {
        key: link.key,
        is_configured: link.is_configured,
        route,
    })
}
