//! Gathers from the owners of a node's state what the absence watch and the metrics need.

use super::Health;
use crate::{
    handle::Status,
    runtime::{
        monitoring::{
            absence::ChainTip,
            metrics::{self, NodeFigures},
        },
        services::Services,
    },
};
use ledger::state::{StateView, entries::ValidatorSets};

impl Health<'_> {
    pub(super) fn check_absence(&self) {
        let state = self.services.state();
        let genesis = &self.services.id.genesis;
        if let Some(Ok(names)) = state.as_ref().map(|state| state.validator_names(genesis)) {
            self.monitor.alarms.set_names(names);
        }
        let tip = state.and_then(|state| self.followed_tip(&state));
        self.monitor
            .absence
            .check(tip.as_ref(), &self.monitor.alarms);
    }

    /// `None` if this node is behind, or cannot tell whether it is.
    fn followed_tip(&self, state: &StateView) -> Option<ChainTip> {
        let Services {
            id, chain, replica, ..
        } = self.services;
        let network = &self.peers.network;
        let diagnostics = &self.monitor.diagnostics;
        let validators = state.entry::<ValidatorSets>(&()).ok()??.next;
        let own = validators.get(&id.public_key.address());
        let decides_alone = own.is_some_and(|own| validators.is_quorum(own.power));
        // A node that follows some spaces runs no replica, and is always behind.
        let is_behind =
            replica.is_running() && self.services.progress_from(self.tip.height).is_some();
        let follows = !is_behind
            && (decides_alone || !network.peers().is_empty())
            && diagnostics.went_back().is_none()
            && self.monitor.alarms.needs_upgrade().is_none();
        follows.then(|| ChainTip {
            height: state.height().max(chain.highest_certified()),
            is_voting: replica.is_voting(),
            spare_over_links: self.peers.directory.spare_over_links(),
            validators,
        })
    }

    /// All metrics as text. `protocol` is the version in force.
    pub fn metrics(&self, status: &Status, protocol: u32, protocol_supported: u32) -> String {
        let services = self.services;
        metrics::text(&NodeFigures {
            status,
            protocol,
            protocol_supported,
            transactions_total: self.tip.transactions_total,
            attestations_agreed: services.chain.attestations_agreed(),
            highest_certified: services.chain.highest_certified(),
            jobs_failing: self.monitor.jobs.problems().len(),
            clocks_wrong: self.wrong_clocks().len(),
            double_signers: self.double_signers().len(),
            roots_differing: self.differing_roots().len(),
            links_saturated: self
                .peers
                .driver
                .read(|core, now| core.saturated_links(now))
                .len(),
            sent: self.peers.driver.sent().0,
            gossip_backlog: services.replica.held_count(),
            snapshots: services.snapshots.figures(),
            network: self.peers.network.metrics(),
            disk: &self.monitor.disk.usage(),
            alarms: &self.monitor.alarms,
            absence: &self.monitor.absence,
            instruments: &self.monitor.instruments,
        })
    }
}
