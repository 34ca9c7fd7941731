//! Gathers from the owners of a node's state what [`diagnose`] needs.

use super::{Health, saving::has_unsaved_state};
use crate::{
    diagnosis::{
        Diagnosis, Facts, FolderFault, FolderFaultKind, NodeFacts, Observations, RuntimeFacts,
        SignerFacts, diagnose,
    },
    replica::Alarm,
    runtime::services::{Peers, Services},
};
use api_types::{Problem, ProblemKind, RemedyValidator, TestnetFault};
use ledger::validators::Validator;

impl Health<'_> {
    pub fn diagnosis(&self) -> Diagnosis {
        let mut facts = Facts {
            node: NodeFacts::Running(Box::new(self.runtime_facts())),
            ..Facts::default()
        };
        if let Some(faults) = &self.peers.faults {
            facts.injected = faults.active();
        }
        if self.monitor.diagnostics.is_replaced() {
            let text = "a restore has replaced this node's chain, and has taken over its key";
            facts
                .folder
                .push(FolderFault::new(FolderFaultKind::Replaced, text));
        }
        diagnose(&facts)
    }

    fn runtime_facts(&self) -> RuntimeFacts {
        let services = self.services;
        let Services {
            id, chain, replica, ..
        } = services;
        let (alarms, diagnostics) = (&self.monitor.alarms, &self.monitor.diagnostics);
        let lost_blocks = self.lost_blocks();
        let is_stalled = chain.stalled().is_some() && chain.highest_certified() <= self.tip.height;
        let waiting = self
            .waiting_for()
            .filter(|waiting| waiting.height > self.tip.height);
        let not_voting = self.not_voting_alarm().map(|alarm| alarm.to_string());
        let witness = self.peers.network.witness_of_shared_key();
        RuntimeFacts {
            node_key: Some(id.node_key),
            is_validator: self.tip.is_validator(&id.public_key),
            validators: if is_stalled || lost_blocks.is_some() {
                self.named_validators()
            } else {
                Vec::new()
            },
            last_block_time: self.tip.head.as_ref().map(|head| head.header.time),
            network: self.observations(),
            key_shared_at: witness
                .map(|peer| alarms.label_of(&self.peers.network.key_of(peer).address())),

            needs_upgrade: alarms.needs_upgrade(),
            went_back: diagnostics.went_back().map(|proof| proof.to_string()),
            before_genesis: self.before_genesis(),
            is_stalled,
            stalled_height: replica.waiting_for().map(|waiting| waiting.height),
            waiting_for: waiting.map(|waiting| self.text_of(&waiting)),
            absent_validators: self
                .monitor
                .absence
                .alarms()
                .iter()
                .filter_map(absence_problem)
                .collect(),
            lacks_state: !replica.is_running() && services.past.is_none(),
            lacks_own_blocks: diagnostics.lost_up_to > Some(self.tip.height),
            lost_blocks,

            votes_missing: self.votes_missing().is_some(),
            not_voting: not_voting.zip(replica.why_not_voting()),
            signer: services.signer.as_ref().map(|link| SignerFacts {
                address: link.address().into(),
                state: link.state(),
            }),
            double_signers: self.double_signers(),
            has_diverged: self.diverged().is_some(),
            differing_roots: self.differing_roots(),

            wrong_clocks: self
                .differing_clocks()
                .into_iter()
                .map(|(_, text)| text)
                .collect(),
            block_in_future: self.block_in_future(),
            is_clock_confirmed: diagnostics.clocks.confirm_own(),
            failing_jobs: self.monitor.jobs.failing(),
            is_backfilling: self.is_backfilling(),
            has_unsaved_state: has_unsaved_state(chain, &services.snapshots),
        }
    }

    pub(super) fn observations(&self) -> Observations {
        let Services {
            id, chain, replica, ..
        } = self.services;
        let Peers {
            network,
            heads,
            sync_status,
            ..
        } = self.peers;
        let diagnostics = &self.monitor.diagnostics;
        let next = self.tip.height.next();
        let executes_blocks = replica.is_running();
        let waits_for_blocks = executes_blocks
            && sync_status.snapshot_progress().is_none()
            && !self.peers.driver.is_downloading()
            && chain.stalled().is_some();
        let is_own = |validator: &Validator| validator.public_key == id.public_key;
        let refused_key = network.is_refused().then_some(id.node_key);
        Observations {
            waited: diagnostics.elapsed(),
            peers: network.peers().len(),
            had_peer: diagnostics.had_peer(),
            had_connection: network.metrics().connections_opened > 0,
            other_chain: diagnostics.met_other_chain() || network.is_refused_by_other_chain(),
            refused_key,
            was_validator_key: refused_key.is_some_and(|key| chain.has_had_validator(&key)),
            undialable: if diagnostics.had_peer() {
                None
            } else {
                self.peers.directory.why_no_peer()
            },
            outdated_peer: self.outdated_peer(),
            is_partitioned: self.is_partitioned(),
            is_sole_validator: self.tip.next_validators.iter().all(is_own),
            is_stalled: waits_for_blocks,
            no_snapshot: diagnostics.no_snapshot(),
            executes_blocks,
            next,
            has_next: heads.has_block(next),
            has_peer_ahead: heads.all().iter().any(|(_, peer)| peer.height >= next),
            is_left_behind: waits_for_blocks && chain.highest_certified() >= next,
        }
    }

    fn is_partitioned(&self) -> bool {
        let mut faults = self.peers.faults.iter().flat_map(|all| all.active());
        faults.any(|fault| matches!(fault, TestnetFault::Partition(_)))
    }

    fn is_backfilling(&self) -> bool {
        let own = self.services.chain.first_block();
        let wanted = own.and_then(|first| first.previous());
        self.peers.backfill.is_some()
            && wanted.is_some_and(|height| self.peers.heads.has_block(height))
    }

    fn named_validators(&self) -> Vec<RemedyValidator> {
        let named = |one: &Validator| {
            let name = self.monitor.alarms.name_of(&one.address);
            let name = name.unwrap_or_else(|| format!("validator-{:.8}", one.address));
            RemedyValidator {
                name,
                public_key: one.public_key,
                power: one.power,
            }
        };
        self.tip.next_validators.iter().map(named).collect()
    }
}

fn absence_problem(alarm: &Alarm) -> Option<Problem> {
    let Alarm::ValidatorAbsent {
        validator, height, ..
    } = alarm
    else {
        return None;
    };
    Some(Problem::new(ProblemKind::ValidatorAbsent, alarm.to_string()).about(*validator, *height))
}
