//! Says what an operator can do about each problem of this node.
//!
//! Waiting is a remedy only while something happens that ends the problem. Whenever the chain
//! stands, the last remedy is a restore, which needs no quorum.

use super::Health;
use crate::{replica::NotVoting, runtime::services::peer_heads::PeerHistory};
use api_types::{Remedy, RemedyKind as Kind, RemedyValidator, TestnetFault};
use ledger::validators::Validator;

impl Health<'_> {
    /// There is at least one if the node has a problem, and none otherwise.
    pub fn remedies(&self) -> Vec<Remedy> {
        if self.services.alarms.needs_upgrade().is_some() {
            return vec![Kind::UpdateProgram.into()];
        }
        if self.services.diagnostics.went_back().is_some() {
            return vec![Kind::Inspect.into()];
        }
        let mut kinds = [self.for_chain(), self.for_own_votes()].concat();
        if let Some(faults) = &self.services.faults {
            blame_injected_faults(&mut kinds, &faults.active());
        }
        kinds.extend(self.for_host());
        if self.has_unsaved_state() {
            kinds.retain(|kind| !matches!(kind, Kind::Restart | Kind::Repair | Kind::Resync));
            kinds.push(Kind::KeepRunning);
        }
        let mut remedies: Vec<Remedy> = kinds.into_iter().map(Remedy::from).collect();
        remedies.extend(self.signer_problem().map(|(_, remedy)| remedy));
        remedies.sort_by_key(|remedy| remedy.kind);
        remedies.dedup();
        let complete = |remedy| self.with_arguments(remedy).described();
        remedies.into_iter().map(complete).collect()
    }

    /// Whether no block comes, and no peer has a later one.
    fn stands_still(&self) -> bool {
        let chain = &self.services.chain;
        chain.stalled().is_some() && chain.highest_certified() <= chain.latest()
    }

    fn for_chain(&self) -> Vec<Kind> {
        let (services, mut kinds) = (self.services, Vec::new());
        if self.before_genesis().is_some() {
            return vec![Kind::Wait];
        }
        let (validators, own) = (services.chain.next_validators(), services.id.public_key);
        // A wiped validator of a restored chain cannot even begin from the genesis.
        let lacks_state = !services.replica.is_running()
            && services.past.is_none()
            && services.chain.is_validator(&own);
        let is_stuck = lacks_state && self.obstacle().is_some()
            || services.replica.waiting_for().is_some()
            || self.lost_blocks().is_some()
            || self.not_voting_alarm().is_some() && self.stands_still();
        if self.obstacle().is_some() {
            let is_refused = services.network.is_refused() && services.network.peers().is_empty();
            kinds.push(if is_refused {
                Kind::AddMember
            } else {
                Kind::Reconnect
            });
        } else if is_stuck && validators.iter().any(|other| other.public_key != own)
            || !services.absence.alarms().is_empty()
        {
            kinds.push(Kind::StartValidators);
        }
        let is_lost = self.stands_still() || validators.len() == 1 && self.lost_blocks().is_some();
        if is_stuck && is_lost {
            kinds.push(Kind::Restore);
        }
        kinds
    }

    fn for_own_votes(&self) -> Vec<Kind> {
        if self.votes_missing().is_some() {
            return vec![Kind::Restart];
        }
        let chain = &self.services.chain;
        let lacks_blocks = self.services.diagnostics.lost_up_to > Some(chain.latest());
        match self
            .not_voting_alarm()
            .and(self.services.replica.why_not_voting())
        {
            None => Vec::new(),
            // Its log knows of later votes, so no height is safe.
            Some(_) if self.lost_blocks().is_some() => Vec::new(),
            Some(_) if lacks_blocks => vec![Kind::Reconnect],
            Some(_) if self.stands_still() => vec![Kind::VoteFrom],
            Some(NotVoting::Until(_)) => vec![Kind::Wait],
            // It hears only from the validators that it is connected to.
            Some(NotVoting::Learning { .. }) => vec![Kind::Reconnect, Kind::VoteFrom],
        }
    }

    fn for_host(&self) -> Vec<Kind> {
        let services = self.services;
        let is_filling = || {
            let own = services.chain.first_block();
            let has_more =
                |peer: &PeerHistory| peer.earliest_block.is_some_and(|at| Some(at) < own);
            services.backfills && services.heads.histories().iter().any(has_more)
        };
        let of_jobs = services.jobs.remedies().into_iter().map(|kind| match kind {
            Kind::AcceptHole if is_filling() => Kind::Wait,
            kind => kind,
        });
        let has_diverged = self.diverged().is_some();
        let others = [
            (has_diverged, Kind::Restart),
            (has_diverged, Kind::Resync),
            (!self.differing_roots().is_empty(), Kind::Inspect),
            (!self.double_signers().is_empty(), Kind::ClearEvidence),
            (!self.wrong_clocks().is_empty(), Kind::SetClock),
        ];
        let others = others.into_iter().filter(|(applies, _)| *applies);
        of_jobs.chain(others.map(|(_, kind)| kind)).collect()
    }

    fn with_arguments(&self, mut remedy: Remedy) -> Remedy {
        let chain = &self.services.chain;
        match remedy.kind {
            Kind::VoteFrom | Kind::SignerVoteFrom => {
                let head = chain.head().map(|head| head.header);
                let last = head.as_ref().map(|header| header.height);
                remedy.height = Some(last.unwrap_or_default().next());
                remedy.time = head.map(|header| header.time);
            }
            Kind::AddMember => remedy.key = Some(self.services.id.node_key),
            Kind::Restore => {
                let listed = |one: &Validator| {
                    let name = self.services.alarms.name_of(&one.address);
                    let name = name.unwrap_or_else(|| format!("validator-{:.8}", one.address));
                    RemedyValidator::new(name, one.public_key, one.power)
                };
                remedy.validators = chain.next_validators().iter().map(listed).collect();
            }
            _ => {}
        }
        remedy
    }
}

/// A fault that the user has injected explains missing blocks and votes, and is harmless to end.
fn blame_injected_faults(kinds: &mut Vec<Kind>, faults: &[TestnetFault]) {
    let is_partition = |fault| matches!(fault, &TestnetFault::Partition(_));
    let is_stalled = kinds.contains(&Kind::Restore);
    if !kinds.is_empty() && faults.iter().any(is_partition) {
        *kinds = vec![Kind::Heal];
    } else if is_stalled && !faults.is_empty() {
        kinds.retain(|kind| *kind != Kind::Restore);
        let remedy = |fault: &TestnetFault| {
            if fault.is_network_fault() {
                Kind::Heal
            } else {
                Kind::Restart
            }
        };
        kinds.extend(faults.iter().map(remedy));
    }
}
