//! Answers the HTTP API and peers. [`Services`] answers questions about the process,
//! and a [`PinnedNode`] those about the chain.

mod chain;
mod peers;
mod state;
mod status;
mod submission;

use crate::{
    handle::{
        Backend, BoxFuture, ChartSample, Event, NodeView, Outages, Position, ReadError, Refusal,
        Snapshot, Submitter,
    },
    past::Past,
    runtime::{
        chain_view::{PinnedChain, Tip},
        health::Health,
        services::{
            Services,
            spaces::{PinnedSpaces, Spaces},
        },
        threads::clock,
    },
};
use ledger::{
    envelope::Attestation,
    genesis::Genesis,
    keys::PublicKey,
    state::{FailedOperation, State},
    units::{Height, TimestampMs},
};
use std::sync::Arc;
use tokio::sync::broadcast;

/// The answer of a node that has no state yet.
const NO_STATE: &str = "it has no state yet: it is starting, or fetching a snapshot";

fn no_state() -> ReadError {
    ReadError::NotReady(NO_STATE.into())
}

/// The state of a tip, and the time that the next block would have now.
fn state_for_programs(tip: &Tip) -> Option<(State, TimestampMs)> {
    let last = tip.head.as_ref().map(|head| head.header.time);
    let time = clock::now().unix.max(last.unwrap_or_default());
    Some((tip.state.clone()?, time))
}

/// The node as one answer sees it.
struct PinnedNode<'a> {
    services: &'a Services,
    is_running: bool,
    chain: PinnedChain<'a>,
    /// `None` if this node follows the whole chain.
    spaces: Option<PinnedSpaces<'a>>,
}

impl Backend for Services {
    fn with_view(&self, read: &mut dyn FnMut(&dyn NodeView)) {
        read(&PinnedNode {
            services: self,
            // Read before the tip: a replica that runs has published its state.
            is_running: self.replica.is_running(),
            chain: self.chain.pin(),
            spaces: self.spaces.as_ref().map(Spaces::pin),
        });
    }

    fn past(&self) -> Option<&Past> {
        self.past.as_ref().filter(|_| self.spaces.is_none())
    }

    fn failed_operation(&self, position: Position) -> Option<FailedOperation> {
        self.chain.failed_operation(position)
    }

    fn take_snapshot(&self) -> BoxFuture<'_, Result<Snapshot, ReadError>> {
        Box::pin(async {
            if self.spaces.is_some() {
                return Err(ReadError::FollowsSpaces);
            }
            if !self.replica.is_running() {
                return Err(no_state());
            }
            let newest = self.chain.newest_certified();
            let no_block = || ReadError::NotReady("no block is final yet".into());
            let (state, certified) = newest.ok_or_else(no_block)?;
            self.snapshots.take_now(state, certified).await
        })
    }

    fn submitter(&self) -> Result<&dyn Submitter, Refusal> {
        match self.spaces {
            Some(_) => Err(Refusal::FollowsSpaces),
            None => Ok(self),
        }
    }

    fn genesis(&self) -> &Genesis {
        &self.id.genesis
    }

    fn is_connected(&self, node: &PublicKey) -> Option<bool> {
        let network = &self.peers.network;
        let peer = network.peer_of(node).filter(|_| self.spaces.is_none())?;
        Some(network.reaches(peer))
    }

    fn is_private(&self) -> bool {
        self.peers.membership.is_private()
    }

    fn is_member(&self, key: &PublicKey) -> bool {
        self.peers.membership.has(key)
    }

    fn charts(&self) -> Vec<ChartSample> {
        match self.spaces {
            Some(_) => Vec::new(),
            None => self.monitor.charts.samples(),
        }
    }

    fn why_abandoned(&self) -> Option<String> {
        let proof = self.monitor.diagnostics.went_back();
        let proof = proof.map(|proof| proof.to_string());
        proof.or_else(|| Health::of(self).lost_blocks())
    }

    fn last_vote_age(&self, validator: &PublicKey) -> Option<std::time::Duration> {
        Some(
            self.monitor
                .absence
                .last_vote_at(&validator.address())?
                .elapsed(),
        )
    }

    fn attestations(&self, height: Height) -> Vec<Attestation> {
        self.chain.attestations(height)
    }

    fn outages(&self) -> Outages {
        self.monitor.absence.outages()
    }

    fn subscribe(&self) -> broadcast::Receiver<Arc<Event>> {
        self.events.subscribe()
    }
}
