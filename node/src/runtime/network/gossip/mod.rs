//! Checks gossip on threads of its own, forwards it if it is valid, and passes it to the replica.
//!
//! Each channel has its own queue and threads, so a vote never waits behind a transaction. Messages that do not fit into a queue are
//! ignored; they are sent again. A message keeps its permit from the network until the replica has processed it. So the messages that
//! wait anywhere in this node are bounded, in total and for each peer.
//!
//! # Trust
//!
//! Nothing is forwarded unchecked. No honest node makes or forwards a consensus message with an invalid signature. Such a message is
//! rejected, which counts against the peer that sent it. Checks that depend on how far a node is (who may vote, which height is current)
//! count against nobody. Nor do superfluous messages of a validator, which are [not forwarded](crate::replica::filter). The replica
//! checks everything again and does not rely on this module.

use super::{
    PeerService,
    envelopes::{self, EnvelopeFilter},
};
use crate::replica::{
    Input, Now,
    filter::MessageFilter,
    message::{Message, SignedVote},
    signature_cache::SignatureCache,
    signer::{SignerError, signer},
};
use crate::runtime::{
    lock,
    monitoring::instruments::DropReason,
    replica_thread::{ReplicaRequest, now},
};
use ledger::{
    envelope::Attestation,
    keys::PublicKey,
    state::entries::ValidatorSets,
    units::{Height, Round},
};
use p2p::{Channel, Gossip, VERDICT_TIMEOUT, Verdict};
use std::{
    convert::Infallible,
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc, Mutex,
        mpsc::{Receiver, SyncSender, TrySendError, sync_channel},
    },
    thread,
    time::{Duration, Instant},
};

/// Consensus messages that wait to be checked. As many as the network lets wait, so that its limits for each peer decide.
const CONSENSUS_WAITING_MAX: usize = 2048;
const TRANSACTIONS_WAITING_MAX: usize = 4096;
const ATTESTATIONS_WAITING_MAX: usize = 256;
/// How long a consensus message waits for the replica while the node starts. Older messages are ignored. This leaves room for messages
/// from the end of a long start, and each verdict arrives before the network has forgotten the message.
const WAIT_FOR_REPLICA_MAX: Duration = VERDICT_TIMEOUT.saturating_sub(Duration::from_secs(3));
/// Threads that verify envelopes: as many as there are likely to be idle cores, and one more.
const VERIFYING_MAX: usize = 4;

/// A queue, and the threads that process its items. They end when the queue is dropped.
struct WorkQueue<T>(SyncSender<T>);

impl<T: Send + 'static> WorkQueue<T> {
    fn start<W>(name: &str, waiting_max: usize, workers: Vec<W>) -> io::Result<Self>
    where
        W: FnMut(T) + Send + 'static,
    {
        let (sender, receiver) = sync_channel(waiting_max);
        let receiver = Arc::new(Mutex::new(receiver));
        for mut work in workers {
            let receiver = Arc::clone(&receiver);
            let run = move || {
                loop {
                    let next = lock(&receiver).recv();
                    let Ok(item) = next else { return };
                    // A panic must cost only the message that caused it, and not the whole channel.
                    let _ = catch_unwind(AssertUnwindSafe(|| work(item)));
                }
            };
            thread::Builder::new().name(name.into()).spawn(run)?;
        }
        Ok(Self(sender))
    }

    /// Queues an item, or returns it if there is no room.
    fn enqueue(&self, item: T) -> Result<(), T> {
        self.0.try_send(item).map_err(|error| match error {
            TrySendError::Full(item) | TrySendError::Disconnected(item) => item,
        })
    }
}

/// The queues of all channels.
pub struct GossipThreads {
    consensus: WorkQueue<(Instant, Gossip)>,
    transactions: WorkQueue<Gossip>,
    attestations: WorkQueue<Gossip>,
}

impl GossipThreads {
    /// Starts the threads. Consensus messages wait for a limited time until the other end of `replica_starts` is dropped, which happens
    /// when the replica is about to run. When validators start together, one is the first, and those that start a moment later must not
    /// lose the messages that it sends only once.
    pub fn start(
        service: &Arc<PeerService>,
        replica_starts: Receiver<Infallible>,
    ) -> io::Result<Self> {
        // Weak, so that a waiting thread keeps no part of a stopped node alive.
        let weak = || Arc::downgrade(service);
        let (vote_service, attestation_service) = (weak(), weak());
        let mut checker = MessageChecker {
            verified: service.signatures.clone(),
            filter: MessageFilter::default(),
        };
        let check_votes = move |(received_at, gossip): (Instant, Gossip)| {
            // Returns at once when the other end of the channel was dropped: the replica runs.
            let _ = replica_starts
                .recv_timeout(WAIT_FOR_REPLICA_MAX.saturating_sub(received_at.elapsed()));
            if let Some(service) = vote_service.upgrade() {
                check_consensus(&service, &mut checker, gossip);
            }
        };
        let check_attestations = move |gossip| {
            if let Some(service) = attestation_service.upgrade() {
                check_attestation(&service, &gossip);
            }
        };
        let filter = Arc::new(EnvelopeFilter::new());
        let check_envelopes = |_| {
            let (service, filter) = (weak(), Arc::clone(&filter));
            move |gossip| {
                if let Some(service) = service.upgrade() {
                    envelopes::check(&service, &filter, gossip);
                }
            }
        };
        let envelopes = (0..VERIFYING_MAX).map(check_envelopes).collect();
        Ok(Self {
            // One thread, so that a validator's messages stay in order.
            consensus: WorkQueue::start("votes", CONSENSUS_WAITING_MAX, vec![check_votes])?,
            transactions: WorkQueue::start("envelopes", TRANSACTIONS_WAITING_MAX, envelopes)?,
            attestations: WorkQueue::start(
                "attestations",
                ATTESTATIONS_WAITING_MAX,
                vec![check_attestations],
            )?,
        })
    }

    /// Queues a message to be checked. If there is no room, it is ignored.
    pub fn enqueue(&self, service: &PeerService, gossip: Gossip) {
        let left_out = match gossip.channel {
            Channel::Consensus => {
                let queued = self.consensus.enqueue((Instant::now(), gossip));
                queued.map_err(|(_, gossip)| gossip)
            }
            Channel::Transactions => self.transactions.enqueue(gossip),
            Channel::Attestations => self.attestations.enqueue(gossip),
        };
        if let Err(gossip) = left_out {
            service.drop_gossip(&gossip, DropReason::QueueFull);
        }
    }
}

fn check_consensus(service: &PeerService, checker: &mut MessageChecker, gossip: Gossip) {
    let Ok(message) = Message::decode(&gossip.data) else {
        return service.drop_gossip(&gossip, DropReason::Malformed);
    };
    let newest = service.chain.newest_state();
    let Some(state) = newest.filter(|_| service.replica.is_running()) else {
        return service.drop_gossip(&gossip, DropReason::NotReady);
    };
    let from = gossip.from.public_key();
    let chain_position = ChainPosition {
        current_height: state.height().next(),
        round: service.replica.round(),
        sets: state.validators(),
        now: now(),
    };
    let timing = match checker.check(&message, from, &chain_position) {
        Ok(timing) => timing,
        Err(reason) => return service.drop_gossip(&gossip, reason),
    };
    service
        .network
        .verdict(gossip.id, gossip.from, timing.verdict());
    if let Message::Vote(SignedVote { vote, .. }) = &message
        && timing != MessageTiming::FarAhead
    {
        let is_direct = from.address() == vote.validator;
        service.absence.record_vote(vote, is_direct);
    }
    let request = ReplicaRequest::Gossip {
        input: Input::Message { from, message },
        report_accepted: None,
        permit: gossip.permit,
    };
    if !service.replica.send(request) {
        service.instruments.count_dropped(DropReason::QueueFull);
    }
}

/// When a consensus message has arrived that the replica needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MessageTiming {
    InTime,
    /// The vote no longer counts, but it shows that its signer is present, or has voted twice.
    Late,
    /// The validators of its height are not known yet, so it is not verified. The replica only
    /// needs to know that somebody is so far ahead.
    FarAhead,
}

impl MessageTiming {
    const fn verdict(self) -> Verdict {
        match self {
            Self::InTime => Verdict::Accept,
            Self::Late | Self::FarAhead => Verdict::Ignore,
        }
    }
}

/// This node's position in the chain when it checks a message.
struct ChainPosition<'a> {
    current_height: Height,
    round: Round,
    sets: &'a ValidatorSets,
    now: Now,
}

/// Checks consensus messages, and remembers the earlier ones that the next verdict depends on.
struct MessageChecker {
    verified: SignatureCache,
    filter: MessageFilter,
}

impl MessageChecker {
    /// Decides whether the replica needs a consensus message.
    fn check(
        &mut self,
        message: &Message,
        from: PublicKey,
        at: &ChainPosition<'_>,
    ) -> Result<MessageTiming, DropReason> {
        let about = message.height();
        let is_past = about < at.current_height;
        let set = if is_past && matches!(message, Message::Vote(_)) {
            &at.sets.current
        } else if is_past {
            return Err(DropReason::Late);
        } else if about == at.current_height {
            &at.sets.next
        } else if about == at.current_height.next() {
            &at.sets.after_next
        } else {
            let is_hint = self.filter.accepts_hint(from, at.now);
            return is_hint
                .then_some(MessageTiming::FarAhead)
                .ok_or(DropReason::Ahead);
        };
        let position = (at.current_height, at.round);
        if !self.filter.is_wanted(message, position, at.now) {
            return Err(DropReason::Superfluous);
        }
        let verified = &self.verified;
        let is_valid = |content, key: &_, signature: &_| verified.is_valid(content, key, signature);
        signer(message, set, is_valid).map_err(|error| match error {
            SignerError::NotAllowed => DropReason::UnknownSigner,
            SignerError::Unproven => DropReason::Unproven,
            SignerError::Forged => DropReason::Forged,
        })?;
        self.filter.record_passed(message, position, at.now);
        Ok(match is_past {
            true => MessageTiming::Late,
            false => MessageTiming::InTime,
        })
    }
}

/// Checks an attested state root. Only validators' attestations count, since anybody can create keys at no cost. Each validator may
/// attest one root for each height, so that it cannot make others check and forward more.
fn check_attestation(service: &PeerService, gossip: &Gossip) {
    let Ok(attestation) = Attestation::decode(&gossip.data) else {
        return service.drop_gossip(gossip, DropReason::Malformed);
    };
    let Attestation { claim, node, .. } = attestation.claim();
    let (node, height) = (*node, claim.height);
    let chain = &service.chain;
    if !chain.is_validator(&node) {
        return service.drop_gossip(gossip, DropReason::UnknownSigner);
    }
    if !chain.needs_attestation(&node, height) {
        return service.drop_gossip(gossip, DropReason::Superfluous);
    }
    let Ok(Attestation { claim, .. }) = attestation.verify(&service.id.chain_id) else {
        return service.drop_gossip(gossip, DropReason::Forged);
    };
    service
        .network
        .verdict(gossip.id, gossip.from, Verdict::Accept);
    chain.record_attestation(node, claim, &service.alarms);
}

#[cfg(test)]
mod tests;
