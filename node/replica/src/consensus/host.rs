//! Handles the effects of the consensus library.

use super::super::malachite_context::Proposal;
use super::*;
use arc_malachitebft_core_types::SignedMessage;

/// The last round in which the time until a vote is repeated grows.
const REBROADCAST_GROWTH_MAX: u32 = 60;
/// The pause before a vote is repeated grows in steps of this many validators: from 5 s to 30 s
/// with 100. Each repeat costs as much as the round itself, which may only be slow.
const VALIDATORS_PER_REBROADCAST: usize = 16;

/// The state that the library leaves to its host.
pub(super) struct Host {
    pub(super) guard: SignGuard,
    /// Takes the place of the guard if a signer has the key.
    pub(super) remote: Option<remote_votes::RemoteVotes>,
    pub(super) timers: Vec<(Timeout, TimerId)>,
    pub(super) next_timer: u64,
    /// Whether the write-ahead log is being replayed. Then nothing is appended to it.
    pub(super) replaying: bool,
    /// Whether this node has signed something since the write-ahead log was last synced.
    pub(super) has_signed: bool,
    pub(super) verified: SignatureCache,
    pub(super) timeouts: Timeouts,
    pub(super) learned: Timeouts,
    pub(super) validators: usize,
    /// The timeouts for the first round of the current height.
    pub(super) first_round: Timeouts,
    pub(super) actions: Vec<Action>,
}

impl Host {
    /// Applies an effect, and returns what the library asks for.
    pub(super) fn handle(
        &mut self,
        effect: Effect<Chain>,
        journal: &mut dyn Journal,
    ) -> Result<Resume<Chain>, JournalError> {
        use Effect as E;
        match effect {
            E::CancelAllTimeouts(_) => self.timers.clear(),
            E::CancelTimeout(timeout, _) => self.timers.retain(|(t, _)| *t != timeout),
            E::ScheduleTimeout(timeout, _) => self.schedule(timeout),
            E::WalAppend(height, input, _) => self.append(height, &input, journal)?,
            E::PublishConsensusMsg(message, _) => self.publish(&message),
            E::PublishLivenessMsg(message, _) => self.publish_liveness(message),
            E::RepublishVote(vote, _) => self.publish_again(&vote),
            E::RepublishRoundCertificate(certificate, _) => self.publish_round(&certificate),
            E::GetValue(height, round, _, _) => self.propose(height, round),
            E::CertVerifiedSyncValue(response, proposer, _) => {
                self.validate_synced(&response.certificate, proposer);
            }
            E::CertRejectedSyncValue(_, _, error, _) => {
                self.actions.push(Action::RejectSynced(error.to_string()));
            }
            E::Decide(certificate, _, _) => {
                let certificate = types::to_ledger_certificate(&certificate);
                self.actions.extend(certificate.map(Action::Decided));
            }
            E::Finalize(certificate, _, evidence, _) => {
                let conflicts = conflicts(evidence.votes, evidence.proposals);
                self.report_conflicts(certificate.height.0, conflicts);
                self.actions.push(Action::Finalized);
            }
            // Every published proposal includes its block, so there is nothing to send again.
            E::StartRound(..) | E::RestreamProposal(..) => {}

            E::SignVote(vote, r) => return Ok(r.resume_with(self.sign_vote(vote, journal)?)),
            E::SignProposal(proposal, r) => {
                return Ok(r.resume_with(self.sign_proposal(proposal, journal)?));
            }
            E::VerifySignature(message, key, r) => {
                return Ok(r.resume_with(self.is_signed(&message, &key)));
            }
            E::VerifyCommitCertificate(c, set, thresholds, r) => {
                return Ok(r.resume_with(self.check_commit(&c, &set, thresholds.quorum)));
            }
            E::VerifyExtendedCommitCertificate(c, set, thresholds, _, r) => {
                let c = c.trim_vote_extensions();
                return Ok(r.resume_with(self.check_commit(&c, &set, thresholds.quorum)));
            }
            E::VerifyPolkaCertificate(c, set, thresholds, r) => {
                return Ok(r.resume_with(self.check_polka(&c, &set, thresholds.quorum)));
            }
            E::VerifyRoundCertificate(c, set, thresholds, r) => {
                return Ok(r.resume_with(self.check_round(&c, &set, &thresholds)));
            }
            E::ExtendVote(_, _, _, _, r) => return Ok(r.resume_with(None)),
            E::VerifyVoteExtension(_, _, _, _, _, _, r) => return Ok(r.resume_with(Ok(()))),
        }
        Ok(Resume::Continue)
    }

    pub(super) fn report_conflicts(&mut self, height: LedgerHeight, conflicts: Conflicts) {
        if !conflicts.is_empty() {
            self.actions
                .push(Action::ReportConflicts(height, conflicts));
        }
    }

    fn append(
        &self,
        height: Height,
        input: &Input<Chain>,
        journal: &mut dyn Journal,
    ) -> Result<(), JournalError> {
        let is_remote = |signer| {
            let remote = self.remote.as_ref();
            remote.is_some_and(|remote| remote.signer.public_key().address() == signer)
        };
        match record_of(input) {
            Some(WalRecord::Vote(signed)) if is_remote(signed.vote.validator) => Ok(()),
            Some(WalRecord::Proposal(signed)) if is_remote(signed.proposal.proposer) => Ok(()),
            Some(record) if !self.replaying => journal.append(height.0, &codec::encode(&record)),
            _ => Ok(()),
        }
    }

    fn sign_vote(
        &mut self,
        vote: Vote,
        journal: &mut dyn Journal,
    ) -> Result<SignedMessage<Chain, Vote>, JournalError> {
        let signed = match (&mut self.remote, vote.to_ledger()) {
            (Some(remote), Some(vote)) => remote.vote(vote, journal)?.into(),
            _ => self.guard.vote(vote),
        };
        self.note_own(Content::Vote(signed.message), signed.signature);
        Ok(signed)
    }

    fn sign_proposal(
        &mut self,
        proposal: Proposal,
        journal: &mut dyn Journal,
    ) -> Result<SignedMessage<Chain, Proposal>, JournalError> {
        let signed = match (&self.remote, proposal.to_ledger()) {
            (Some(remote), Some(proposal)) => remote.proposal(proposal, journal)?.into(),
            _ => self.guard.proposal(proposal),
        };
        self.note_own(Content::Proposal(signed.message), signed.signature);
        Ok(signed)
    }

    fn note_own(&mut self, content: Content, signature: Signature) {
        let remote = self
            .remote
            .as_ref()
            .map(|remote| remote.signer.public_key());
        self.has_signed = remote.is_none();
        if signature != guard::INVALID_SIGNATURE {
            let key = remote.unwrap_or_else(|| self.guard.public_key());
            self.verified.insert_own(content, key, signature);
        }
    }

    /// Publishes a vote only with its signature, which may have come after Malachite derived it.
    fn publish_vote(&mut self, vote: &SignedMessage<Chain, Vote>) {
        let signed = from_core_vote(vote).and_then(|vote| match vote.signature {
            guard::INVALID_SIGNATURE => self.remote.as_ref()?.signed(&vote.vote),
            _ => Some(vote),
        });
        self.actions.extend(signed.map(Action::PublishVote));
    }

    fn is_signed(
        &mut self,
        message: &SignedMessage<Chain, ConsensusMsg<Chain>>,
        key: &PublicKey,
    ) -> bool {
        let content = match message.message {
            ConsensusMsg::Vote(vote) => Content::Vote(vote),
            ConsensusMsg::Proposal(proposal) => Content::Proposal(proposal),
        };
        self.verified.is_valid(content, key, &message.signature)
    }

    fn propose(&mut self, height: Height, round: core::Round) {
        let round = to_ledger_round(round);
        self.actions
            .extend(round.map(|round| Action::Propose(height.0, round)));
    }

    fn validate_synced(&mut self, c: &core::ExtendedCommitCertificate<Chain>, proposer: Address) {
        if let Some(round) = to_ledger_round(c.round) {
            let height = c.height.0;
            let block = c.value_id.0;
            self.actions
                .push(Action::ValidateSynced(height, round, block, proposer.0));
        }
    }

    pub(super) fn schedule(&mut self, timeout: Timeout) {
        let timeouts = match timeout.round {
            core::Round::ZERO => self.first_round,
            _ => self.learned,
        };
        let of_kind = |timeouts: Timeouts| match timeout.kind {
            core::TimeoutKind::Propose => timeouts.propose,
            core::TimeoutKind::Prevote | core::TimeoutKind::Precommit => timeouts.vote,
            core::TimeoutKind::Rebroadcast => {
                let factor = u32::try_from(self.validators / VALIDATORS_PER_REBROADCAST);
                LinearTimeouts::default().rebroadcast * factor.unwrap_or(1).max(1)
            }
            core::TimeoutKind::FinalizeHeight(duration) => duration,
        };
        let round = timeout.round.as_u32().unwrap_or(0);
        // The other timeouts must outgrow the slowest validator, or no round would wait for it.
        let growth = match timeout.kind {
            core::TimeoutKind::Rebroadcast => round.min(REBROADCAST_GROWTH_MAX),
            _ => round,
        };
        let added = (of_kind(self.timeouts) / 2).saturating_mul(growth);
        let duration = of_kind(timeouts).saturating_add(added);
        let id = TimerId(self.next_timer);
        self.next_timer += 1;
        self.timers.retain(|(t, _)| *t != timeout);
        self.timers.push((timeout, id));
        self.actions.push(Action::Timer(id, duration));
    }

    fn publish(&mut self, message: &SignedConsensusMsg<Chain>) {
        match message {
            SignedConsensusMsg::Vote(vote) => self.publish_vote(vote),
            // Malachite has ended its wait for a proposal, and would never prevote.
            SignedConsensusMsg::Proposal(p) if p.signature == guard::INVALID_SIGNATURE => {
                self.schedule(Timeout::propose(p.message.round));
            }
            SignedConsensusMsg::Proposal(p) => {
                let proposal = from_core_proposal(p);
                self.actions.extend(proposal.map(Action::PublishProposal));
            }
        }
    }

    fn publish_again(&mut self, vote: &SignedMessage<Chain, Vote>) {
        self.actions.push(Action::RepublishProposal);
        self.publish_vote(vote);
    }

    fn publish_liveness(&mut self, message: LivenessMsg<Chain>) {
        match message {
            LivenessMsg::Vote(vote) => self.publish_vote(&vote),
            LivenessMsg::PolkaCertificate(c) => {
                let votes = c.votes(&Chain).filter_map(|v| from_core_vote(&v)).collect();
                self.actions.push(Action::PublishPolka(VoteSet(votes)));
            }
            LivenessMsg::SkipRoundCertificate(c) => self.publish_round(&c),
        }
    }

    fn publish_round(&mut self, c: &RoundCertificate<Chain>) {
        let vote = |s: &core::RoundSignature<Chain>| {
            let vote = Vote {
                kind: s.vote_type,
                height: c.height,
                round: c.round,
                value: s.value_id,
                validator: s.address,
            };
            Some(SignedVote {
                vote: vote.to_ledger()?,
                signature: s.signature,
            })
        };
        let votes = VoteSet(c.round_signatures.iter().filter_map(vote).collect());
        let skip = c.cert_type == RoundCertificateType::Skip;
        self.actions.push(Action::PublishRound { skip, votes });
    }
}
