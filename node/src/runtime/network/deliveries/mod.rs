//! Checks the messages of peers on threads of its own, and passes valid ones to the network core and the replica.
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

mod consensus;

use super::{
    envelopes::{self, EnvelopeFilter},
    statuses,
};
use crate::runtime::{
    monitoring::instruments::DropReason,
    services::Services,
    threads::{
        verifying_threads,
        work_queue::{QueueLimits, WorkQueue},
    },
};
use consensus::MessageChecker;
use ledger::envelope::Attestation;
use p2p::{Channel, Delivery, Verdict};
use std::{
    convert::Infallible,
    io,
    sync::{Arc, mpsc::Receiver},
    time::Duration,
};

/// Consensus messages that wait to be checked. As many as the network lets wait, so that its limits for each peer decide.
const CONSENSUS_WAITING_MAX: usize = 2048;
const TRANSACTIONS_WAITING_MAX: usize = 4096;
const ATTESTATIONS_WAITING_MAX: usize = 1024;
/// How long a consensus message waits for the replica while the node starts. Older messages are ignored. This leaves room for messages
/// from the end of a long start.
/// So validators with tens of millions of entries on unequal machines may need a second round for the first block.
const WAIT_FOR_REPLICA_MAX: Duration = Duration::from_secs(3);
/// The bytes of the messages that a thread takes at once if they wait. Their signatures are verified
/// in one batch: about 2,000 transactions, or 100 votes.
const ENVELOPES_BATCH_BYTES: usize = 400 << 10;
const CONSENSUS_BATCH_BYTES: usize = 16 << 10;

pub struct DeliveryThreads {
    consensus: WorkQueue<Delivery>,
    transactions: WorkQueue<Delivery>,
    attestations: WorkQueue<Delivery>,
}

impl DeliveryThreads {
    /// Starts the threads. Consensus messages wait for a limited time until the other end of `replica_starts` is dropped, which happens
    /// when the replica is about to run. When validators start together, one is the first, and those that start a moment later must not
    /// lose the messages that it sends only once.
    pub fn start(
        services: &Arc<Services>,
        replica_starts: Receiver<Infallible>,
    ) -> io::Result<Self> {
        // Weak, so that a waiting thread keeps no part of a stopped node alive.
        let weak = || Arc::downgrade(services);
        let vote_service = weak();
        let attestation_service = weak();
        let mut checker = MessageChecker::new(services.intake.signatures.clone());
        let check_votes = move |batch: Vec<Delivery>, _| {
            let waited = batch
                .first()
                .map(|delivery| delivery.permit.arrived_at.elapsed())
                .unwrap_or_default();
            // Returns at once when the other end of the channel was dropped: the replica runs.
            let _ = replica_starts.recv_timeout(WAIT_FOR_REPLICA_MAX.saturating_sub(waited));
            if let Some(services) = vote_service.upgrade() {
                let batch = batch.into_iter();
                consensus::check(&services, &mut checker, batch, |peer, heartbeat| {
                    statuses::record_heartbeat(&services, peer, heartbeat)
                });
            }
        };
        let check_attestations = move |batch: Vec<Delivery>, _| {
            if let Some(services) = attestation_service.upgrade() {
                for delivery in &batch {
                    check_attestation(&services, delivery);
                }
            }
        };
        let filter = Arc::new(EnvelopeFilter::new());
        let check_envelopes = |_| {
            let services = weak();
            let filter = Arc::clone(&filter);
            move |batch: Vec<Delivery>, turns| {
                if let Some(services) = services.upgrade() {
                    let count = batch.len();
                    let batch = batch.into_iter();
                    envelopes::check(&services, &filter, batch, turns);
                    services.replica.envelopes().record_checked(count);
                }
            }
        };
        let envelopes = (0..verifying_threads()).map(check_envelopes).collect();

        let limits = |waiting_max, batch_max| QueueLimits {
            waiting_max,
            batch_max,
            weight: |delivery: &Delivery| delivery.data.len(),
        };
        let consensus = limits(CONSENSUS_WAITING_MAX, CONSENSUS_BATCH_BYTES);
        let transactions = limits(TRANSACTIONS_WAITING_MAX, ENVELOPES_BATCH_BYTES);
        let attestations = limits(ATTESTATIONS_WAITING_MAX, 0);
        Ok(Self {
            // One thread, so that a validator's messages stay in order.
            consensus: WorkQueue::start("votes", consensus, vec![check_votes])?,
            transactions: WorkQueue::start("envelopes", transactions, envelopes)?,
            attestations: WorkQueue::start("attestations", attestations, vec![check_attestations])?,
        })
    }

    /// Queues a message to be checked. If there is no room, it is ignored.
    pub fn enqueue(&self, services: &Services, delivery: Delivery) {
        let channel = delivery.channel;
        let left_out = match channel {
            Channel::Consensus => self.consensus.enqueue(delivery),
            Channel::Transactions => {
                let queued = self.transactions.enqueue(delivery);
                queued.map(|()| services.replica.envelopes().record_queued())
            }
            Channel::Attestations => self.attestations.enqueue(delivery),
        };
        if let Err(delivery) = left_out {
            services.drop_delivery(&delivery, DropReason::QueueFull);
        }
    }
}

/// Checks an attested state root. Only validators' attestations count, since anybody can create keys at no cost. Each validator may
/// attest one root for each height, so that it cannot make others check and forward more.
fn check_attestation(services: &Services, delivery: &Delivery) {
    let Ok(attestation) = Attestation::decode(&delivery.data) else {
        return services.drop_delivery(delivery, DropReason::Malformed);
    };
    let Attestation { claim, node, .. } = attestation.claim();
    let node = *node;
    let height = claim.height;
    let chain = &services.chain;
    if !chain.is_validator(&node) {
        return services.drop_delivery(delivery, DropReason::UnknownSigner);
    }
    let forward = || {
        let network = &services.peers.network;
        let receivers = services
            .peers
            .driver
            .read(|core, _| core.attestation_receivers(&node));
        if receivers.is_empty() && network.key_of(delivery.from) == node {
            return network.verdict(delivery.id, delivery.from, Verdict::Keep);
        }
        let peers = receivers.iter().filter_map(|key| network.peer_of(key));
        network.accept_and_forward(delivery.id, delivery.from, peers.collect());
    };
    // Nodes behind this one may have missed it. Gossip's duplicate cache bounds the rate of repeats.
    if chain.may_repeat_divergence(attestation.claim()) {
        return forward();
    }
    if !chain.needs_attestation(&node, height) {
        return services.drop_delivery(delivery, DropReason::Superfluous);
    }
    let Ok(attestation) = attestation.verify(&services.id.chain_id) else {
        return services.drop_delivery(delivery, DropReason::Forged);
    };
    forward();
    chain.record_attestation(attestation, &services.monitor.alarms);
}
