//! Answers the questions of the HTTP API and of peers: [`Services`] passes each one to the owner of
//! the answer.

mod chain;
mod peers;
mod state;
mod submission;

use crate::{
    handle::{
        Absence, Backend, Backfill, ChainReader, ChartSample, Event, Outages, ReadError, Refusal,
        StateReader, Status, Submitter,
    },
    runtime::{
        health::Health,
        services::{Services, spaces::Spaces},
    },
};
use ledger::{block::Header, genesis::Genesis, keys::PublicKey, state::State, units::Height};
use tokio::sync::broadcast;

/// The answer of a node that has no state yet.
const NO_STATE: &str = "it has no state yet: it is starting, or fetching a snapshot";

impl Backend for Services {
    fn chain(&self) -> Result<&dyn ChainReader, ReadError> {
        match self.spaces {
            Some(_) => Err(ReadError::FollowsSpaces),
            None => Ok(self),
        }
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

    fn status(&self) -> Status {
        match &self.spaces {
            Some(spaces) => self.status_of_spaces(spaces),
            None => self.status_of_chain(),
        }
    }

    fn is_connected(&self, node: &PublicKey) -> Option<bool> {
        let peer = self
            .network
            .peer_of(node)
            .filter(|_| self.spaces.is_none())?;
        Some(self.network.reaches(peer))
    }

    fn is_private(&self) -> bool {
        self.membership.is_private()
    }

    fn peers(&self) -> api_types::Peers {
        self.connected_peers()
    }

    fn nodes(&self) -> api_types::Nodes {
        self.listed_nodes()
    }

    fn is_member(&self, key: &PublicKey) -> bool {
        self.membership.has(key)
    }

    fn signer(&self) -> Option<api_types::SignerStatus> {
        self.signer_status()
    }

    fn charts(&self) -> Vec<ChartSample> {
        match self.spaces {
            Some(_) => Vec::new(),
            None => self.charts.samples(),
        }
    }

    fn remedies(&self) -> Vec<api_types::Remedy> {
        Health::of(self).diagnosis().remedies
    }

    fn notices(&self) -> Vec<String> {
        Health::of(self).notices()
    }

    fn faults(&self) -> Option<Vec<api_types::TestnetFault>> {
        Some(self.faults.as_ref()?.active())
    }

    fn why_abandoned(&self) -> Option<String> {
        let proof = self.diagnostics.went_back();
        let proof = proof.map(|proof| proof.to_string());
        proof.or_else(|| Health::of(self).lost_blocks())
    }

    fn sent_transactions(&self, height: Height) -> Option<u64> {
        self.chain.sent_transactions(height)
    }

    fn absence(&self) -> Absence {
        self.absence.absence()
    }

    fn last_vote_age(&self, validator: &PublicKey) -> Option<std::time::Duration> {
        Some(self.absence.last_vote_at(&validator.address())?.elapsed())
    }

    fn outages(&self) -> Outages {
        self.absence.outages()
    }

    fn subscribe(&self) -> broadcast::Receiver<Event> {
        self.events.subscribe()
    }

    fn metrics(&self) -> String {
        let (protocol, supported) = match self.spaces {
            Some(_) => (
                self.head().map(|head| head.header.protocol_version),
                ledger::protocol::NEWEST,
            ),
            None => (
                self.chain
                    .newest_state()
                    .map(|state| state.protocol_version()),
                self.upgrades.software.chain_protocol,
            ),
        };
        Health::of(self).metrics(&self.status(), protocol.unwrap_or(0), supported)
    }
}

impl Services {
    fn status_of_chain(&self) -> Status {
        let (chain, network) = (&self.chain, &self.network);
        let peers = network.peers().len();
        let listening = network.listening();
        let sync = self.progress();
        let stalled = chain.stalled();
        let validators = chain.next_validators();
        let tip = chain.tip();
        let head = tip.head.map(|head| head.header);
        let alarm = Health::of(self).diverged();
        let earliest_block = chain.history_start();
        // Without peers, a node of a chain with several validators cannot know whether the chain has gone on.
        let cut_off = peers == 0 && validators.len() > 1;
        let ready = chain.has_committed()
            && sync.is_none()
            && !cut_off
            && stalled.is_none()
            && alarm.is_none()
            && self.diagnostics.went_back().is_none()
            && self.alarms.needs_upgrade().is_none();
        Status {
            name: self.id.name.clone(),
            public_key: self.id.public_key,
            version: env!("CARGO_PKG_VERSION").into(),
            chain_id: self.id.chain_id,
            chain_name: self.id.genesis.chain_name.clone(),
            validator: validators.get(&self.id.public_key.address()).is_some() && !self.is_spare(),
            voting: self.replica.is_voting(),
            height: tip.height,
            earliest_block,
            backfill: self.backfills.then(|| Backfill {
                earliest: earliest_block,
                target: earliest_block
                    .filter(|_| {
                        self.has_backfilled
                            .load(std::sync::atomic::Ordering::Relaxed)
                    })
                    .unwrap_or_else(|| self.genesis().base_height().next()),
            }),
            block_hash: head.as_ref().map(Header::hash),
            block_time: head.as_ref().map(|header| header.time),
            state_root: tip.root,
            last_block_transactions: tip.transactions,
            peers: peers as u64,
            p2p: listening.iter().map(ToString::to_string).collect(),
            mempool: self.replica.mempool_count() as u64,
            snapshot: self.snapshots.newest(),
            origin: self.sync_status.origin(),
            sync,
            fetched: self.sync_status.fetched(),
            alarm,
            disputed: chain.disputed().as_ref().map(State::height),
            round: self.replica.round(),
            stands_still_seconds: stalled.map(|since| since.as_secs()),
            problems: Health::of(self).diagnosis().problems,
            votes_included: self.vote_inclusion.recent(),
            ready,
            spaces: Vec::new(),
        }
    }

    /// The status by the newest snapshot of the followed spaces. This node has no blocks and runs
    /// no replica, so it has no mempool, round or votes to report.
    fn status_of_spaces(&self, spaces: &Spaces) -> Status {
        let (status, head) = (self.status_of_chain(), self.head().map(|head| head.header));
        Status {
            validator: false,
            height: head.as_ref().map(|head| head.height).unwrap_or_default(),
            earliest_block: None,
            backfill: None,
            block_hash: head.as_ref().map(Header::hash),
            block_time: head.as_ref().map(|head| head.time),
            state_root: head.as_ref().map(|head| head.state_root),
            snapshot: None,
            sync: self.sync_status.snapshot_progress(),
            // This node fetches each snapshot, so there is always a last one.
            fetched: None,
            alarm: None,
            stands_still_seconds: None,
            ready: head.is_some()
                && status.peers > 0
                && self.diagnostics.went_back().is_none()
                && !spaces.last_fetch_failed()
                && self.alarms.needs_upgrade().is_none(),
            spaces: spaces.names().to_vec(),
            ..status
        }
    }

    /// The error for a height above the latest one.
    fn ahead(&self, asked: Height, latest: Height) -> ReadError {
        match self.replica.is_running() {
            true => ReadError::Future { asked, latest },
            false => ReadError::NotReady(NO_STATE.into()),
        }
    }

    fn check_running(&self) -> Result<(), ReadError> {
        match self.replica.is_running() {
            true => Ok(()),
            false => Err(ReadError::NotReady(NO_STATE.into())),
        }
    }
}
