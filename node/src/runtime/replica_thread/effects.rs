//! Applies the replica's effects: passes each one to the owner of the state that it changes, to peers, or to subscribers.

use super::commit;
use crate::{
    replica::{
        Alarm, Committed, Effect, NetworkCommand, Timer,
        message::Message,
        remote::{RemoteSigner, Signable},
    },
    runtime::{chain_view::PublishedBlock, services::Services},
};
use ledger::{
    block::CertifiedHeader,
    codec,
    envelope::{Attestation, AttestedRoot},
    hash::StateRoot,
    keys::SecretKey,
    units::Height,
};
use node_network::{FetchVerdict, NetworkInput};
use p2p::{Fault, Network};
use std::{
    cmp::Reverse,
    collections::BinaryHeap,
    sync::Arc,
    time::{Duration, Instant},
};

/// How often a diverged node tries to repeat its attestation. Gossipsub refuses it as a duplicate
/// until another message clears its cache, which the attestations of the next snapshot do.
const REPEAT_DIVERGENCE_AFTER: Duration =
    p2p::DUPLICATE_CACHE_TIME.saturating_add(Duration::from_secs(5));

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
    pub services: Arc<Services>,
    pub timers: Timers,
    /// What waits for [`Self::send_messages`].
    unsent: Vec<NetworkInput>,
    /// Whether a certificate has contained this node's vote since its start.
    has_voted: bool,
    /// The attestation with which this node has diverged, and when it was last published.
    divergence: Option<(Attestation, Instant)>,
    key: SecretKey,
}

impl EffectHandler {
    pub fn new(services: Arc<Services>, key: SecretKey) -> Self {
        let monitor = &services.monitor;
        monitor.absence.start(&services.chain.next_validators());
        Self {
            timers: Timers::default(),
            unsent: Vec::new(),
            has_voted: false,
            divergence: None,
            services,
            key,
        }
    }

    pub fn apply(&mut self, effect: Effect) {
        let services = &self.services;
        match effect {
            Effect::Network(command) => {
                if let NetworkCommand::Broadcast(Message::Vote(signed)) = &command {
                    services.monitor.absence.record_own_vote(&signed.vote);
                }
                self.unsent.push(NetworkInput::Command(command));
            }
            Effect::SetTimer(timer, after) => {
                self.timers.0.push(Reverse((Instant::now() + after, timer)));
            }
            Effect::Committed(committed) => self.committed(committed),
            Effect::Mempool(changes) => services.intake.transactions.apply(changes, Instant::now()),
            Effect::Diverged(state) => services.chain.keep_diverged(state),
            Effect::Alarm(alarm) => self.alarm(alarm),
            Effect::Evidence(evidence) => {
                services.monitor.evidence.store(&evidence);
            }
            Effect::Fault { peer, what } => {
                tracing::warn!(peer = %peer.to_bech32(), what, "a peer has broken the protocol");
                let (driver, network) = (&services.peers.driver, &services.peers.network);
                driver.step(NetworkInput::Verdict(peer, FetchVerdict::Invalid));
                if let Some(peer) = network.peer_of(&peer) {
                    network.penalize(peer, Fault::Forged);
                }
            }
        }
    }

    /// Sends the consensus messages of a step, in one write to each peer.
    pub fn send_messages(&mut self) {
        if !self.unsent.is_empty() {
            self.services.peers.driver.step_all(self.unsent.drain(..));
        }
    }

    /// A block became final.
    fn committed(&mut self, committed: Arc<Committed>) {
        self.send_messages();
        let services = &*self.services;
        let Services {
            chain,
            peers,
            monitor,
            ..
        } = services;
        let block = chain.stage(committed);
        commit::admit_peers(&block, peers, chain);
        commit::expect_next_votes(&block, &peers.driver, &monitor.absence);
        commit::observe(&block, &monitor.instruments, &services.id.genesis);

        let block = chain.publish(block);
        commit::record_vote_inclusion(&block, &monitor.vote_inclusion, chain, &services.replica);
        commit::settle_transactions(&block, &services.intake, &monitor.instruments);
        commit::announce(&block, &services.events);
        commit::compare_roots(&block, chain, &monitor.alarms);
        self.take_snapshot(&block);
        self.attest_after_start(&block);
    }

    /// A restart repairs a diverged node, but the others report it until it attests an equal root.
    /// Its first vote in a certificate shows that it is connected and has caught up.
    fn attest_after_start(&mut self, committed: &PublishedBlock) {
        if self.has_voted {
            return;
        }
        let own = self.services.id.public_key.address();
        let signatures = &committed.certificate.signatures;
        self.has_voted = signatures.iter().any(|vote| vote.validator == own);
        let state = &committed.executed.state;
        if self.has_voted && !state.is_at_snapshot_height() {
            self.attest(state.height(), state.root());
        }
    }

    /// Starts a snapshot if one is due at this height.
    fn take_snapshot(&mut self, committed: &PublishedBlock) {
        let state = &committed.executed.state;
        let height = state.height();
        let is_due = state.is_at_snapshot_height();
        let snapshots = &self.services.snapshots;
        if !is_due && !snapshots.claim_early_snapshot(state) {
            return;
        }
        let begun = Instant::now();
        let certified = CertifiedHeader {
            header: committed.block.header.clone(),
            certificate: committed.certificate.clone(),
        };
        let catches_up = self.services.progress().is_some();
        if let Some(skipped) = snapshots.enqueue(state.clone(), certified, catches_up) {
            self.services.chain.drop_in_background(skipped);
        }
        if is_due {
            self.attest(height, state.root());
        }
        self.services.snapshots.record_pause(begun.elapsed());
    }

    fn alarm(&mut self, alarm: Alarm) {
        if matches!(alarm, Alarm::Diverged { .. }) {
            self.services.snapshots.discard_scratch();
        }
        if let Alarm::Diverged {
            height,
            own_root: Some(root),
            ..
        } = &alarm
        {
            // This tells the other nodes at once, without waiting for a snapshot height.
            self.divergence = Some((self.attest(*height, *root), Instant::now()));
        }
        self.services.monitor.alarms.raise(alarm);
    }

    /// A diverged node has halted, so it attests no later height. Without a repeat, a peer that was
    /// disconnected or has restarted would never learn of the divergence.
    pub fn repeat_divergence(&mut self, now: Instant) {
        if let Some((attestation, published_at)) = &mut self.divergence
            && now >= *published_at + REPEAT_DIVERGENCE_AFTER
        {
            *published_at = now;
            publish_attestation(&self.services.peers.network, attestation);
        }
    }

    /// Publishes this node's state root at a height.
    fn attest(&self, height: Height, root: StateRoot) -> Attestation {
        let claim = AttestedRoot { height, root };
        let (id, signer) = (&self.services.id, self.services.signer.as_ref());
        let attestation = match signer.and_then(|signer| signer.sign(&Signable::Root(claim))) {
            Some((_, signature)) => Attestation {
                claim,
                node: id.public_key,
                signature,
            },
            None => Attestation::new(&self.key, &id.chain_id, claim),
        };
        self.services.chain.keep_attestation(attestation.clone());
        publish_attestation(&self.services.peers.network, &attestation);
        attestation
    }
}

fn publish_attestation(network: &Network, attestation: &Attestation) {
    if let Err(error) = network.publish(codec::encode(attestation)) {
        tracing::warn!(%error, "cannot publish this node's state root");
    }
}
