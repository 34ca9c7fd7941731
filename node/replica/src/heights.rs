//! Handles the actions of consensus, commits its decisions, and begins the next height.

use crate::{
    Replica,
    candidates::Candidates,
    consensus::{Action, ConsensusError},
    inputs::peer_blocks,
    io::{Committed, Effect, NetworkCommand, Now, StepContext, Timer},
    message::{Message, WalRecord},
    startup::{self, Startup},
    validation::AHEAD_MS_MAX,
    voting::VotingStart,
    waiting::HeightPhase,
};
use ledger::{
    block::CertifiedHeader,
    certificate::{Certificate, Vote, VoteKind},
    picture::Pictures,
    state::Outcome,
    transaction::Operation,
    units::Round,
};
use std::{sync::Arc, time::Duration};

/// How often a node that waits for the genesis time reads its clock, which may be corrected.
const GENESIS_CHECK_MS: u64 = 1_000;
/// For how many idle blocks a requested snapshot waits for a node that has not reported.
const REPORT_PAUSES: u64 = 3;

impl Replica {
    /// Handles actions until consensus has no more, and begins the next height when one is finished.
    pub(crate) fn run_consensus(
        &mut self,
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        loop {
            let mut actions = self.consensus.take_actions();
            if self.halted {
                return Ok(());
            }
            let has_quorum = |position, kind| self.consensus.has_quorum(position, kind);
            let validators = self.state.next_validators();
            self.latency.observe(validators, has_quorum, step.now.unix);
            self.consensus
                .set_learned(self.latency.timeouts(self.config.timeouts));
            if actions.is_empty() && !self.validate_next(step)? && !self.advance(step)? {
                return Ok(());
            }
            // A validator with two thirds of the power decides while it proposes. Publish its block before handling the decision, which
            // ends the height: the others need the block.
            actions.sort_by_key(|a| !matches!(a, Action::PublishProposal(_)));
            for action in actions {
                if self.halted {
                    break;
                }
                self.handle_action(action, step)?;
            }
        }
    }

    /// Begins a height or feeds a synced block, if there is reason to. Returns whether it did.
    fn advance(&mut self, step: &mut StepContext<'_>) -> Result<bool, ConsensusError> {
        let has_just_finished = self.phase == HeightPhase::Finished;
        if has_just_finished {
            self.phase = HeightPhase::Pausing;
            let height = self.next_height();
            self.emit(Effect::SetTimer(Timer::Idle(height), self.config.idle));
            let for_report = self.pause_for_delayed_report();
            self.awaits_report = for_report.is_some();
            if let Some(pause) = for_report {
                self.emit(Effect::SetTimer(Timer::DelayedReport(height), pause));
            }
            // The next block would miss all that has arrived during the sync, and the clients of
            // this block would also wait for the sync of the next vote.
            self.collects_transactions = step.journal.was_commit_slow();
            if self.collects_transactions {
                self.emit(Effect::SetTimer(Timer::AfterSlowCommit, Duration::ZERO));
            }
        }
        if self.phase == HeightPhase::Pausing && !self.collects_transactions {
            let has_transactions = !self.awaits_report
                && !self.mempool.has_nothing_ready()
                && !self.waits_for_fuel(step.now);
            let height = self.next_height();
            let set = self.state.next_validators();
            let early = self.early.get(&height);
            let work = has_transactions && !self.is_before_genesis(step.now)
                || early.is_some_and(|early| early.has_begun_elsewhere(set))
                || self.block_sync.has_block(height)
                || self.state.long_transaction().is_some()
                || !self.awaits_report && self.hurries_to_snapshot()
                || self.startup.as_ref().is_some_and(|startup| startup.is_due);
            if work && has_just_finished && self.is_quorum_alone() {
                // Otherwise this step would last for the whole backlog, with one time for all blocks.
                self.emit(Effect::SetTimer(Timer::Idle(height), Duration::ZERO));
            } else if work {
                self.begin_height(step)?;
            }
            return Ok(self.phase != HeightPhase::Pausing);
        }
        self.feed_synced(step)
    }

    /// A picture closes after a number of blocks, and a long report needs seconds on a slow link.
    /// So while one is on its way, each block waits longer than the last, up to the pause of an idle chain.
    fn pause_for_delayed_report(&self) -> Option<Duration> {
        let delayed = &self.pacing.pace.delayed_senders;
        let picture = delayed.first().and_then(|_| self.state.pictures())?.newest;
        let mut missing = picture.reports.iter().filter(|report| !report.is_complete);
        let is_awaited = self.state.height() < picture.closes_after()
            && missing.any(|report| delayed.contains(&report.node));
        let blocks = self.state.height().0 - picture.height.0;
        is_awaited.then(|| Duration::from_millis(blocks * blocks))
    }

    fn is_quorum_alone(&self) -> bool {
        let set = self.state.next_validators();
        set.get(&self.address)
            .is_some_and(|own| set.is_quorum(own.power))
    }

    /// Whether a block would be empty, because all ready transactions wait for fuel. Such blocks
    /// would follow each other at once, until the transactions expire.
    fn waits_for_fuel(&mut self, now: Now) -> bool {
        let wait = self.mempool.wait_for_fuel(now.unix);
        if let Some(wait) = wait
            && !std::mem::replace(&mut self.has_fuel_timer, true)
        {
            self.emit(Effect::SetTimer(Timer::Fuel, wait));
        }
        wait.is_some()
    }

    /// Whether empty blocks should follow at once, because a requested snapshot waits for them.
    /// They do not while reports may be on their way, which the snapshot could shut out.
    fn hurries_to_snapshot(&self) -> bool {
        let is_final = |Pictures { newest, .. }| {
            newest.has_all_reports() || self.state.height() >= newest.height.after(REPORT_PAUSES)
        };
        self.awaits_snapshot
            && self.state.rules().requests_leave_room
            && self.state.pictures().is_none_or(is_final)
    }

    pub(crate) fn is_before_genesis(&self, now: Now) -> bool {
        self.head.is_none() && now.unix <= self.config.genesis_time
    }

    /// Pauses if the time of the genesis has not passed, and returns whether it did. Like any
    /// pause, this one ends when others have begun: then this node's clock is slow.
    pub(crate) fn wait_for_genesis(&mut self, now: Now) -> bool {
        if !self.is_before_genesis(now) {
            return false;
        }
        self.phase = HeightPhase::Pausing;
        let left_ms = self.earliest_time().0 - now.unix.0;
        let wait = Duration::from_millis(left_ms.min(GENESIS_CHECK_MS));
        self.emit(Effect::SetTimer(Timer::Idle(self.next_height()), wait));
        true
    }

    /// Continues the height at which this node stopped, as soon as it may.
    pub(crate) fn begin_first_height(
        &mut self,
        wal: Vec<WalRecord>,
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        let is_due = !wal.is_empty() || !self.wait_for_genesis(step.now);
        if self.config.asks_peers_first {
            let startup = self.startup.insert(Startup::default());
            (startup.wal, startup.is_due) = (wal, is_due);
            self.phase = HeightPhase::Pausing;
            self.emit(Effect::SetTimer(Timer::Startup, startup::TICK));
        } else if is_due {
            self.start_consensus(&wal, false, step)?;
        }
        Ok(())
    }

    /// Begins the next height, unless this validator still waits to hear from its peers.
    pub(crate) fn begin_height(
        &mut self,
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        let height = self.next_height();
        let is_voting = self.is_voting();
        let is_decided = self.is_decided_elsewhere();
        let mut wal = Vec::new();
        if let Some(startup) = &mut self.startup {
            let voters = self.state.next_validators();
            let own = self.state.height();
            let me = &self.address;
            let is_new = (self.voting).is_new(own, (voters, me), startup.has_listened());
            startup.is_due = (is_voting || is_new.is_some())
                && !is_decided
                && (startup.must_wait(height, self.decided, voters, me) || is_new == Some(false));
            if startup.is_due {
                return Ok(());
            }
            if is_new.is_some() && !is_decided {
                step.journal.allow_voting_from(height)?;
                self.voting = VotingStart::From(height);
            }
            wal = std::mem::take(&mut startup.wal);
        }
        match is_decided {
            // The records matter only if the node continues to vote.
            true => wal.clear(),
            false => self.startup = None,
        }
        self.phase = HeightPhase::UnderWay;
        self.proposers.begin_height(step.now.unix);
        self.start_consensus(&wal, is_decided, step)?;
        let early = self.early.remove(&self.next_height()).unwrap_or_default();
        for message in early.into_messages() {
            self.receive_current(message, step)?;
        }
        Ok(())
    }

    fn start_consensus(
        &mut self,
        wal: &[WalRecord],
        is_decided: bool,
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        let height = self.next_height();
        self.recover_candidates(wal);
        let starts_at = self.voting.try_start(
            self.state.height(),
            self.state.next_validators(),
            &self.address,
        );
        if let Some(from) = starts_at {
            // Make this durable before the first signature. Otherwise the node would not know what it has signed after a crash.
            step.journal.allow_voting_from(from)?;
        }
        let votes = self.voting.may_vote(height) && !is_decided;
        let set = self.state.next_validators().clone();
        self.emit(Effect::SetTimer(
            Timer::BlockSync(height),
            peer_blocks::CHECK_PEERS_AFTER,
        ));
        let proposer = set.proposer(height, Round(0)).address;
        let usual = self.latency.timeouts(self.config.timeouts);
        let first_round = self.proposers.first_round_timeouts(&proposer, &set, usual);
        self.consensus.set_first_round(first_round);
        self.consensus.start(height, &set, votes, wal, step.journal)
    }

    fn handle_action(
        &mut self,
        action: Action,
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        match action {
            Action::PublishVote(vote) => {
                // The last vote of a height is published after its block was committed.
                if vote.vote.height == self.next_height() {
                    let set = self.state.next_validators().clone();
                    self.detect_double_vote(&vote, &set);
                }
                if is_for_first_proposal(&vote.vote)
                    && self.candidates.own_proposal(Round(0)).is_none()
                {
                    self.proposers.proposal_arrived(step.now.unix);
                }
                self.latency.record_own_vote(&vote.vote, step.now.unix);
                self.publish_lock(&vote.vote);
                self.send(NetworkCommand::Broadcast(Message::Vote(vote)));
            }
            Action::PublishPolka(votes) => {
                self.send(NetworkCommand::Broadcast(Message::Polka(votes)))
            }
            Action::PublishRound { skip: true, votes } => {
                self.send(NetworkCommand::Broadcast(Message::RoundSkipped(votes)));
            }
            Action::PublishRound { skip: false, votes } => {
                self.send(NetworkCommand::Broadcast(Message::RoundEnded(votes)));
            }
            Action::PublishProposal(proposal) => {
                self.proposed = Some(proposal);
                self.publish_proposal();
            }
            Action::RepublishProposal => self.publish_proposal(),
            Action::Timer(id, after) => {
                self.emit(Effect::SetTimer(Timer::Consensus(id), after));
            }
            Action::Propose(height, round)
                if height == self.next_height()
                    && self.phase == HeightPhase::UnderWay
                    && self.can_sign() =>
            {
                self.propose(round, step)?;
            }
            Action::Propose(..) => {}
            Action::ValidateSynced(height, round, block, proposer)
                if height == self.next_height() =>
            {
                self.validate_synced(round, block, proposer, step)?;
            }
            Action::ValidateSynced(..) => {}
            Action::RejectSynced(why) => self.reject_synced(&why),
            Action::Decided(certificate) => self.commit(certificate, step)?,
            Action::ReportConflicts(height, conflicts) => self.report_conflicts(height, conflicts),
            Action::Finalized => self.phase = HeightPhase::Finished,
        }
        Ok(())
    }

    /// A faulty validator can show its prevote to one node, which then locks alone, round after round.
    /// So once a round has failed, each precommit for a block comes with the prevotes behind it.
    fn publish_lock(&mut self, vote: &Vote) {
        let is_late_precommit = vote.kind == VoteKind::Precommit && vote.round > Round(0);
        if let Some(block) = vote.block.filter(|_| is_late_precommit)
            && vote.height == self.next_height()
            && let Some(polka) = self.consensus.polka(vote.round, block)
        {
            self.send(NetworkCommand::Broadcast(Message::Polka(polka)));
        }
    }

    /// Makes a decided block durable, and moves the head to it.
    fn commit(
        &mut self,
        certificate: Certificate,
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        let Some((block, executed)) = self.candidates.take_executed(&certificate.block) else {
            let what = "consensus decided a block that this node has not executed";
            return Err(ConsensusError::Library(what.into()));
        };
        let outcomes = Vec::from_iter(executed.outcomes.iter().map(|(_, o)| *o));
        // Peers may read the block as soon as it is written, with this node's precommit.
        self.consensus.sync_signatures(step.journal)?;
        step.journal.commit_parts(&block, &certificate, &outcomes)?;
        if let Some(parent) = &block.parent_certificate {
            // It may contain votes that never reached this node.
            let voted = self.state.validators().current.clone();
            self.detect_double_votes(parent, &voted);
        }
        self.proposers
            .committed(&block.header, self.state.next_validators());
        let parent = std::mem::replace(&mut self.state, executed.state.clone());
        self.head = Some(CertifiedHeader {
            header: block.header.clone(),
            certificate: certificate.clone(),
        });
        self.candidates = Candidates::default();
        self.proposed = None;
        self.late_block = None;
        self.block_sync.committed(self.state.height());
        self.voting
            .committed(self.state.height(), certificate.block);
        self.mempool
            .remove_committed(&block.transactions, &self.state);
        self.mempool.keep_long_transaction(&parent, &self.state);
        let call_times = self.execution_timer.end_height(step.now.unix);
        if block.header.time.0.saturating_sub(step.now.unix.0) > AHEAD_MS_MAX {
            self.mempool.forget_fuel()
        } else {
            self.mempool.record_calls(&block, &executed, &call_times)
        }
        let sets = self.state.validators();
        self.was_removed = sets.next.get(&self.address).is_none()
            && (self.was_removed || sets.current.get(&self.address).is_some());
        let mut outcomes = block.transactions.iter().zip(&outcomes);
        self.awaits_snapshot |= outcomes.any(|(transaction, outcome)| {
            *outcome == Outcome::APPLIED
                && transaction.operations.contains(&Operation::TakeSnapshot)
        });
        let mut waiting = Vec::new();
        if self.state.is_at_snapshot_height() {
            self.awaits_snapshot = false;
            waiting = self.mempool.pictured(self.state.height());
            self.report_waiting_transactions();
        }
        self.emit(Effect::Committed(Arc::new(Committed {
            block,
            certificate,
            executed,
            waiting,
        })));
        self.report_mempool();
        self.apply_corruption();
        Ok(())
    }
}

/// Whether this vote of this node shows that the first round's proposal is here and valid.
fn is_for_first_proposal(vote: &Vote) -> bool {
    vote.kind == VoteKind::Prevote && vote.round == Round(0) && vote.block.is_some()
}
