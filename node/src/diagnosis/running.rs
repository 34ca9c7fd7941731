//! The problems and remedies that follow from what a running node observes.

use super::{DIVERGED, Diagnosis, STOP_THE_NODE, facts::RuntimeFacts, obstacle::obstacle, signer};
use crate::replica::NotVoting;
use api_types::{Problem, ProblemKind, Remedy, RemedyKind as Kind};
use ledger::units::Power;

const UNSAVED: &str = "this node's files are damaged, and its memory may hold the only copy of the \
                       state: do not stop the node before it has saved its state";

impl Diagnosis {
    pub(super) fn add_runtime(&mut self, node: &RuntimeFacts) {
        if node.has_unsaved_state {
            self.add(ProblemKind::UnsavedState, UNSAVED, Kind::KeepRunning);
        }
        // All other problems would follow from either of these, and blame healthy nodes.
        if let Some(problem) = &node.needs_upgrade {
            return self.add(ProblemKind::NeedsUpgrade, problem, Kind::UpdateProgram);
        }
        if let Some(problem) = &node.went_back {
            return self.add(ProblemKind::AbandonedBranch, problem, Kind::Inspect);
        }
        // A diverged node rejects the next block itself.
        if !node.has_diverged {
            self.add_chain(node);
        }
        self.add_own_votes(node);
        self.add_keys_and_roots(node);
        self.add_clocks(node);
        self.add_jobs(node);
        self.problems.extend_from_slice(&node.absent_validators);
        let remedies = std::mem::take(&mut self.remedies).into_iter();
        self.remedies = remedies
            .map(|remedy| with_arguments(remedy, node))
            .collect();
    }

    fn add_chain(&mut self, node: &RuntimeFacts) {
        let network = &node.network;
        let obstacle = obstacle(network);
        if let Some(problem) = &node.before_genesis {
            self.report(ProblemKind::BeforeGenesis, problem);
        }
        if let Some(problem) = &node.lost_blocks {
            self.report(ProblemKind::LostBlocks, problem);
        }
        if let Some(why) = &obstacle {
            // A node that gets no blocks cannot tell what the chain waits for.
            let problem = format!("this node cannot follow the chain: {why}");
            self.report(ProblemKind::CannotFollow, problem);
        } else if let (Some(height), Some(what)) = (node.stalled_height, &node.waiting_for) {
            let problem = format!("the chain is stalled: height {height} waits for {what}");
            self.problems.push(Problem {
                height: Some(height),
                ..Problem::new(ProblemKind::Stalled, problem)
            });
        }
        if node.before_genesis.is_some() {
            return self.advise(Kind::Wait);
        }

        let is_stuck = node.is_validator && node.lacks_state && obstacle.is_some()
            || node.stalled_height.is_some()
            || node.lost_blocks.is_some()
            || node.not_voting.is_some() && node.is_stalled;
        if network.is_shut_out() && network.was_validator_key {
            self.advise(Kind::SwitchKey);
        } else if network.is_shut_out() {
            self.advise(Kind::AddMember);
        } else if obstacle.is_some() {
            if network.undialable.is_some() || network.needs_trust() {
                self.advise(Kind::FixFiles);
            }
            self.advise(Kind::Reconnect);
        } else if is_stuck && !network.is_sole_validator || !node.absent_validators.is_empty() {
            self.advise(Kind::StartValidators);
        }
        if network.has_peers_of_other_chain() {
            self.advise(Kind::JoinNewChain);
        }

        let is_lost = node.is_stalled || node.validators.len() == 1 && node.lost_blocks.is_some();
        // Peers that refuse a member are alive. A validator, however, may be the last one to run
        // the restore that the others have begun.
        let peers_are_alive =
            network.is_shut_out() || network.has_peers_of_other_chain() && !node.is_validator;
        if is_stuck && is_lost && !peers_are_alive {
            self.advise(Kind::Restore);
        }
    }

    fn add_own_votes(&mut self, node: &RuntimeFacts) {
        if node.votes_missing {
            self.add(
                ProblemKind::VotesMissing,
                "this validator's votes do not count: other validators' certificates contain none \
                 of them. No validator says that they arrive",
                Kind::Restart,
            );
        }
        if let Some((problem, why)) = &node.not_voting {
            self.report(ProblemKind::NotVoting, problem);
            let gets_blocks = node.network.peers > 0 && obstacle(&node.network).is_none();
            let kinds: &[Kind] = match why {
                // Its log knows of later votes, so no height is safe.
                _ if node.lost_blocks.is_some() => &[],
                _ if node.lacks_own_blocks => &[Kind::Reconnect],
                _ if node.is_stalled => &[Kind::VoteFrom],
                NotVoting::Until(_) => &[Kind::Wait],
                // No peer is a validator, as behind a sentry. The others run, or no block would come.
                NotVoting::Learning {
                    power_present: Power(0),
                    ..
                } if gets_blocks => &[Kind::VoteFrom],
                // It hears only from the validators that it is connected to.
                NotVoting::Learning { .. } => &[Kind::Reconnect, Kind::VoteFrom],
            };
            self.remedies
                .extend(kinds.iter().copied().map(Remedy::from));
        }
        if let Some(signer) = &node.signer
            && let Some((problem, remedy)) =
                signer::problem(&signer.address, signer.state.clone(), node.stalled_height)
        {
            self.report(ProblemKind::Signer, problem);
            self.remedies.push(remedy);
        }
    }

    fn add_keys_and_roots(&mut self, node: &RuntimeFacts) {
        if let (Some(peer), Some(key)) = (&node.key_shared_at, node.node_key) {
            let problem = format!(
                "another process runs with this node's key {}, says {peer}. Peers cannot tell the \
                 two apart, so transactions that either accepts may never reach a block",
                key.to_bech32()
            );
            self.add(ProblemKind::KeyShared, problem, Kind::StopCopy);
        }
        for problem in &node.double_signers {
            self.add(ProblemKind::DoubleSigning, problem, Kind::ClearEvidence);
        }
        for problem in &node.differing_roots {
            self.problems.push(problem.clone());
            self.advise(Kind::FindDiverged);
        }
        // The status has the details under `alarm`.
        if node.has_diverged {
            self.add(ProblemKind::Diverged, DIVERGED, Kind::Restart);
            self.advise(Kind::Resync);
        }
    }

    fn add_clocks(&mut self, node: &RuntimeFacts) {
        for problem in &node.wrong_clocks {
            self.add(ProblemKind::ClockWrong, problem, Kind::SetClock);
        }
        if let (Some(problem), Some(time)) = (&node.block_in_future, node.last_block_time)
            && node.wrong_clocks.is_empty()
        {
            self.report(ProblemKind::ClockWrong, problem);
            self.advise_waiting_until(time);
            if !node.is_clock_confirmed {
                self.advise(Kind::SetClock);
            }
        }
    }

    fn add_jobs(&mut self, node: &RuntimeFacts) {
        for (problem, kind) in &node.failing_jobs {
            let mut problem = problem.clone();
            if node.has_unsaved_state && STOP_THE_NODE.contains(kind) {
                problem.push_str(". But do not stop the node before it has saved its state");
            }
            let is_ending = *kind == Kind::AcceptHole && node.is_backfilling;
            let remedy = if is_ending { Kind::Wait } else { *kind };
            self.add(ProblemKind::JobFailing, problem, remedy);
        }
    }
}

fn with_arguments(mut remedy: Remedy, node: &RuntimeFacts) -> Remedy {
    match remedy.kind {
        Kind::VoteFrom | Kind::SignerVoteFrom => {
            remedy.height = Some(node.network.next);
            remedy.time = node.last_block_time;
        }
        Kind::AddMember | Kind::StopCopy => remedy.key = node.node_key,
        Kind::Restore => remedy.validators.clone_from(&node.validators),
        _ => {}
    }
    remedy.described()
}
