//! Gathers from the owners of a node's state what the absence watch and the metrics need.

use super::Health;
use crate::{
    handle::{Backend, Status},
    runtime::{
        monitoring::{
            absence::ChainTip,
            metrics::{self, NodeFigures},
        },
        sync::SyncContext,
    },
};
use ledger::state::{StateView, entries::ValidatorSets};

impl Health {
    pub(super) fn check_absence(&self, node: &dyn Backend) {
        let (state, genesis) = (node.state(None).ok(), node.genesis());
        if let Some(Ok(names)) = state.as_ref().map(|state| state.validator_names(genesis)) {
            self.alarms.set_names(names);
        }
        let tip = state.and_then(|state| self.tip(&state));
        self.absence.check(tip.as_ref(), &self.alarms);
    }

    /// `None` if this node is behind, or cannot tell whether it is.
    fn tip(&self, state: &StateView) -> Option<ChainTip> {
        let SyncContext {
            id,
            network,
            chain,
            replica,
            diagnostics,
            ..
        } = &*self.context;
        let validators = state.entry::<ValidatorSets>(&()).ok()??.next;
        let own = validators.get(&id.public_key.address());
        let decides_alone = own.is_some_and(|own| validators.is_quorum(own.power));
        // A node that follows some spaces runs no replica, and is always behind.
        let is_behind = replica.is_running() && self.context.progress().is_some();
        let follows = !is_behind
            && (decides_alone || !network.peers().is_empty())
            && diagnostics.went_back().is_none()
            && self.alarms.needs_upgrade().is_none();
        follows.then(|| ChainTip {
            height: state.height().max(chain.highest_certified()),
            is_voting: replica.is_voting(),
            validators,
        })
    }

    /// All metrics as text. `protocol` is the version in force.
    pub fn metrics(&self, status: &Status, protocol: u32, protocol_supported: u32) -> String {
        let context = &self.context;
        metrics::text(&NodeFigures {
            status,
            protocol,
            protocol_supported,
            transactions_total: context.chain.transactions_total(),
            attestations_agreed: context.chain.attestations_agreed(),
            highest_certified: context.chain.highest_certified(),
            jobs_failing: context.jobs.problems().len(),
            clocks_wrong: self.wrong_clocks().len(),
            double_signers: self.double_signers().len(),
            roots_differing: self.differing_roots().len(),
            snapshots: context.snapshots.figures(),
            network: context.network.metrics(),
            disk: &context.disk.usage(),
            alarms: &self.alarms,
            absence: &self.absence,
            instruments: &self.instruments,
        })
    }
}
