//! Tells the owners of a node's state about a final block.
//!
//! The type of each step's block says whether the step runs before or after readers see the block.

use crate::runtime::{
    chain_view::{ChainView, PublishedBlock, StagedBlock},
    monitoring::{
        absence::AbsenceWatch, alarms::Alarms, changes, instruments::Instruments,
        vote_inclusion::VoteInclusion,
    },
    services::{Intake, Peers, driver::NetworkDriver, replica_handle::ReplicaHandle},
};
use api_types::{BlockEvent, Event};
use ledger::genesis::Genesis;
use node_network::NetworkInput;
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::broadcast;

/// A node that is this many blocks behind what others have proven is catching up, which takes
/// seconds. Its votes are not expected until it has caught up.
const CATCHING_UP_MIN: u64 = 100;

/// A member must not read the block that removes it, and a header needs its validator sets stored.
pub fn admit_peers(staged: &StagedBlock, peers: &Peers, chain: &ChainView) {
    let state = &staged.executed.state;
    peers.membership.follow(state);
    if let Some(validators) = chain.record_validators(state) {
        peers.network.prefer(validators);
    }
}

/// The thread `votes` checks messages against the tip, and then passes them to these two owners.
pub fn expect_next_votes(
    staged: &StagedBlock,
    driver: &Arc<NetworkDriver>,
    absence: &AbsenceWatch,
) {
    let state = &staged.executed.state;
    driver.step(NetworkInput::Committed(
        staged.certificate.clone(),
        state.validators().clone(),
    ));
    absence.record_block(&staged.certificate, state.next_validators());
}

/// Compares the block with its parent, for the metrics and the log.
pub fn observe(staged: &StagedBlock, instruments: &Instruments, genesis: &Genesis) {
    let round = staged.certificate.round;
    instruments.rounds_failed.inc_by(round.0.into());
    if let Some(parent) = &staged.parent().head {
        let time = staged.block.header.time;
        let interval = Duration::from_millis(time.0.saturating_sub(parent.header.time.0));
        instruments.block_interval.observe(interval.as_secs_f64());
    }
    if let Some(before) = &staged.parent().state {
        changes::log(before, &staged.executed.state, genesis);
    }
}

/// Checks whether the parent's certificate contains this validator's vote.
pub fn record_vote_inclusion(
    published: &PublishedBlock,
    inclusion: &VoteInclusion,
    chain: &ChainView,
    replica: &ReplicaHandle,
) {
    let header = &published.block.header;
    let is_catching_up = chain.highest_certified() >= header.height.after(CATCHING_UP_MIN);
    // The handle still has the value from when the block was decided.
    let is_expected = replica.is_voting() && !is_catching_up;
    let parent = published.block.parent_certificate.as_ref();
    inclusion.record(header, parent, is_expected, Instant::now());
}

/// A transaction that ceased to be pending before the index had it would be unknown for a moment.
pub fn settle_transactions(published: &PublishedBlock, intake: &Intake, instruments: &Instruments) {
    intake.pictured.record_block(published);
    let block = &published.block;
    let tracker = &intake.transactions;
    for wait in tracker.record_block(block.header.height, &block.transactions) {
        instruments.finality.observe(wait.as_secs_f64());
    }
}

/// Subscribers ask for the block as soon as they get its event.
pub fn announce(published: &PublishedBlock, events: &broadcast::Sender<Arc<Event>>) {
    let block = &published.block;
    let ids = published.executed.outcomes.iter().map(|(id, _)| *id);
    let reports = block.transactions.iter().filter(|t| t.is_made_by_node());
    let mut event = BlockEvent {
        reports: reports.count() as u64,
        ..BlockEvent::new(&block.header, published.certificate.round, ids.collect())
    };
    event.derive_facts();
    let _ = events.send(Arc::new(Event::Block(event)));
}

/// If a validator has attested another root, the published state is kept for a comparison.
pub fn compare_roots(published: &PublishedBlock, chain: &ChainView, alarms: &Alarms) {
    let state = &published.executed.state;
    chain.record_own_root(state.height(), state.root(), alarms);
    let votes = &published.certificate.signatures;
    chain.record_voters(state.height(), |voter| {
        votes.iter().any(|vote| vote.validator == voter)
    });
}
