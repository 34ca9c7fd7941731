//! Applies the replica's effects: passes each one to the owner of the state that it changes, to peers, or to subscribers.

use super::{
    ReplicaHandle, envelopes::EnvelopeSender, evidence::EvidenceFolder, fetch::BlockFetches,
};
use crate::{
    handle::Event,
    replica::{Alarm, Committed, Effect, Timer, message::Message, signature_cache::SignatureCache},
    runtime::{
        chain_view::ChainView,
        identity::Identity,
        monitoring::{
            absence::AbsenceWatch, alarms::Alarms, changes, instruments::Instruments,
            vote_inclusion::VoteInclusion,
        },
        relay::Relay,
        snapshots::SnapshotService,
        transactions::{TransactionTracker, pictured::PicturedBodies},
    },
};
use api_types::BlockEvent;
use ledger::{
    block::CertifiedHeader,
    codec,
    envelope::{Attestation, AttestedRoot},
    hash::{StateRoot, TxId},
    keys::SecretKey,
    units::Height,
};
use p2p::{Channel, Fault, Network, Peer};
use std::{
    cmp::Reverse,
    collections::BinaryHeap,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{runtime::Handle as Tokio, sync::broadcast};

/// A node that is this many blocks behind what others have proven is catching up, which takes seconds. Its votes are not expected until
/// it has caught up.
const CATCHING_UP_MIN: u64 = 100;

/// The owners of the state that the replica's effects change.
#[derive(Clone)]
pub struct Owners {
    pub replica: ReplicaHandle,
    pub chain: Arc<ChainView>,
    pub transactions: Arc<TransactionTracker>,
    pub pictured: Arc<PicturedBodies>,
    pub snapshots: Arc<SnapshotService>,
    pub alarms: Arc<Alarms>,
    pub evidence: Arc<EvidenceFolder>,
    pub vote_inclusion: Arc<VoteInclusion>,
    pub absence: Arc<AbsenceWatch>,
    pub instruments: Arc<Instruments>,
    pub relay: Arc<Relay>,
    pub signatures: SignatureCache,
    pub network: Network,
    pub events: broadcast::Sender<Event>,
}

#[derive(Default)]
pub struct Timers(BinaryHeap<Reverse<(Instant, Timer)>>);

impl Timers {
    /// Removes and returns a timer that has expired.
    pub fn next_due(&mut self, now: Instant) -> Option<Timer> {
        self.first().filter(|at| *at <= now)?;
        self.0.pop().map(|Reverse((_, timer))| timer)
    }

    /// When the first timer expires.
    pub fn first(&self) -> Option<Instant> {
        self.0.peek().map(|Reverse((at, _))| *at)
    }
}

pub struct EffectHandler {
    pub owners: Owners,
    pub timers: Timers,
    pub envelopes: EnvelopeSender,
    fetches: BlockFetches,
    key: SecretKey,
    id: Arc<Identity>,
}

impl EffectHandler {
    /// `incarnation` counts the node's starts.
    pub fn new(owners: Owners, key: SecretKey, id: Arc<Identity>, incarnation: u64) -> Self {
        let chain_id = id.chain_id;
        owners.absence.start(&owners.chain.next_validators());
        let network = owners.network.clone();
        let replica = owners.replica.clone();
        Self {
            timers: Timers::default(),
            envelopes: EnvelopeSender::new(network.clone(), key.clone(), chain_id, incarnation),
            fetches: BlockFetches::new(Tokio::current(), network, replica, chain_id),
            owners,
            key,
            id,
        }
    }

    pub fn apply(&mut self, effect: Effect) {
        let owners = &self.owners;
        match effect {
            Effect::Broadcast(message) => self.broadcast(message),
            Effect::SetTimer(timer, after) => {
                self.timers.0.push(Reverse((Instant::now() + after, timer)));
            }
            Effect::Gossip {
                transactions,
                epoch,
            } => self.envelopes.add(transactions, epoch),
            Effect::FetchProposal {
                targets,
                height,
                round,
                block,
            } => self
                .fetches
                .fetch_proposal(&targets, (height, round, block)),
            Effect::FetchBodies {
                targets,
                block,
                missing,
            } => self.fetches.fetch_bodies(&targets, block, missing),
            Effect::FetchBlocks { from, height, max } => {
                self.fetches.fetch_blocks(from, height, max);
            }
            Effect::Committed(committed) => self.committed(&committed),
            Effect::Mempool(changes) => owners.transactions.apply(changes, Instant::now()),
            Effect::Diverged(state) => owners.chain.keep_diverged(state),
            Effect::Alarm(alarm) => self.alarm(alarm),
            Effect::Evidence(evidence) => {
                owners.evidence.store(&evidence);
            }
            Effect::Fault { peer, what } => {
                tracing::warn!(peer = %peer.to_bech32(), what, "a peer has broken the protocol");
                if let Some(peer) = Peer::from_public_key(&peer) {
                    owners.network.penalize(peer, Fault::Forged);
                }
            }
        }
    }

    /// A block became final.
    fn committed(&mut self, committed: &Arc<Committed>) {
        self.fetches.clear();
        let Owners {
            chain,
            transactions,
            alarms,
            instruments,
            network,
            events,
            ..
        } = &self.owners;
        let Committed {
            block, executed, ..
        } = &**committed;
        let (height, root) = (executed.state.height(), executed.state.root());
        if let Some(validators) = chain.record_validators(&executed.state) {
            network.prefer(validators);
        }
        let (certificate, sets) = (&committed.certificate, executed.state.validators());
        let relay = &self.owners.relay;
        relay.route(|router, now| router.commit(certificate, sets, now));
        self.observe(committed);
        chain.publish(committed);
        self.owners.pictured.record_block(committed);
        self.record_vote_inclusion(committed);
        let ids: Vec<TxId> = executed.outcomes.iter().map(|(id, _)| *id).collect();
        for wait in transactions.record_block(height, &block.transactions) {
            instruments.finality.observe(wait.as_secs_f64());
        }
        let reports = block.transactions.iter().filter(|t| t.is_made_by_node());
        let event = BlockEvent {
            reports: reports.count() as u64,
            ..BlockEvent::new(&block.header, committed.certificate.round, ids)
        };
        let _ = events.send(Event::Block(event));
        chain.record_own_root(height, root, alarms);
        self.take_snapshot(committed);
    }

    /// Reports a block to what monitors the chain. Call this before the block is published.
    fn observe(&self, committed: &Committed) {
        let Owners {
            chain,
            absence,
            instruments,
            ..
        } = &self.owners;
        let (certificate, after) = (&committed.certificate, &committed.executed.state);
        absence.record_block(certificate, after.next_validators());
        instruments.rounds_failed.inc_by(certificate.round.0.into());
        if let Some(parent) = chain.head() {
            let interval_ms = committed
                .block
                .header
                .time
                .0
                .saturating_sub(parent.header.time.0);
            let interval = Duration::from_millis(interval_ms);
            instruments.block_interval.observe(interval.as_secs_f64());
        }
        if let Some(before) = chain.newest_state() {
            changes::log(&before, after, &self.id.genesis);
        }
    }

    /// Checks whether the parent's certificate contains this validator's vote.
    fn record_vote_inclusion(&self, committed: &Committed) {
        let header = &committed.block.header;
        let newest = self.owners.chain.highest_certified();
        let is_catching_up = newest.0 >= header.height.0 + CATCHING_UP_MIN;
        // The handle still has the value from when the block was decided.
        let is_expected = self.owners.replica.is_voting() && !is_catching_up;
        let parent = committed.block.parent_certificate.as_ref();
        let inclusion = &self.owners.vote_inclusion;
        inclusion.record(header, parent, is_expected, Instant::now());
    }

    /// Starts a snapshot if one is due at this height.
    fn take_snapshot(&mut self, committed: &Committed) {
        let state = &committed.executed.state;
        let height = state.height();
        let is_due = state.is_at_snapshot_height();
        let snapshots = &self.owners.snapshots;
        if !is_due && !snapshots.claim_early_snapshot(state) {
            return;
        }
        let begun = Instant::now();
        let certified = CertifiedHeader {
            header: committed.block.header.clone(),
            certificate: committed.certificate.clone(),
        };
        snapshots.enqueue(state.clone(), certified);
        if is_due {
            self.attest(height, state.root());
        }
        self.owners.snapshots.record_pause(begun.elapsed());
    }

    fn alarm(&self, alarm: Alarm) {
        if let Alarm::Diverged {
            height,
            own_root: Some(root),
            ..
        } = &alarm
        {
            // This tells the other nodes at once, without waiting for a snapshot height.
            self.attest(*height, *root);
        }
        self.owners.alarms.raise(alarm);
    }

    /// Publishes this node's state root at a height.
    fn attest(&self, height: Height, root: StateRoot) {
        let claim = AttestedRoot { height, root };
        let attestation = Attestation::new(&self.key, &self.id.chain_id, claim);
        let bytes = codec::encode(&attestation);
        if let Err(error) = self.owners.network.publish(Channel::Attestations, bytes) {
            tracing::warn!(%error, "cannot publish this node's state root");
        }
    }

    /// The message leaves with the next [`Relay::route`], in one write with the others of its step.
    fn broadcast(&mut self, message: Message) {
        if matches!(message, Message::Proposal(..)) {
            // Send the waiting transactions first: the proposal may contain them, and peers should not have to ask for them.
            self.envelopes.send();
        }
        if let Message::Vote(signed) = &message {
            self.owners.absence.record_own_vote(&signed.vote);
        }
        let relay = &self.owners.relay;
        relay.prepare(|router, now| router.broadcast(message, now));
    }
}
