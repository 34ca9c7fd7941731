//! Processes consensus messages from peers.
//!
//! Only messages of the current height reach the consensus library. Those of the next height are kept in [`early`](crate::early),
//! and during a pause also those of the height after it. Older votes are only compared with their signers' other votes. Messages from
//! further ahead only show that this node is behind.

use crate::{
    Alarm, Replica,
    consensus::{ConsensusError, polka_of, round_of},
    evidence::{Conflicts, Equivocation},
    io::{Effect, StepContext},
    message::{CompactBlock, Message, SignedProposal, SignedVote, VoteSet},
    signer::signer,
    waiting::HeightPhase,
};
use arc_malachitebft_core_consensus as library;
use ledger::{
    certificate::{BlockProposal, Certificate},
    hash::Address,
    keys::PublicKey,
    units::Height,
    validators::ValidatorSet,
};

impl Replica {
    pub(crate) fn receive(
        &mut self,
        from: PublicKey,
        message: Message,
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        let height = self.next_height();
        let about = message.height();
        if about < height {
            // If a key is used on two machines, both votes may come late.
            let set = self.state.validators().current.clone();
            if let Message::Vote(vote) = &message
                && self.signer(&message, &set).is_some()
            {
                self.detect_double_vote(vote, &set);
            }
            return Ok(());
        }
        if about > height.next() {
            // The peer that forwards a message may be one height behind its signer.
            self.block_sync
                .record_height(from, about.previous().unwrap_or(about));
            self.request_blocks(false);
            return Ok(());
        }
        if about == height && self.phase == HeightPhase::UnderWay {
            let decided = match &message {
                Message::RoundEnded(votes) => votes.common_block(),
                _ => None,
            };
            self.receive_current(message, step)?;
            if decided.is_some_and(|block| !self.candidates.knows(&block)) {
                // A peer sends a decision when it has the block, and the proposal too if it can.
                self.block_sync.record_height(from, height.next());
                self.request_blocks(false);
            }
            return Ok(());
        }
        // During a pause, `height` is about to begin. Its validators are known, and so are those of the height after it.
        let sets = self.state.validators();
        let set = if about == height {
            sets.next.clone()
        } else {
            sets.after_next.clone()
        };
        if let Some(signer) = self.signer(&message, &set) {
            let early = self.early.entry(about).or_default();
            early.add(signer, message);
            if let Some(signer) = set.get(&signer).filter(|_| about > height) {
                self.record_next_height(signer.public_key);
            }
        }
        Ok(())
    }

    /// Processes a message of the current height.
    pub(crate) fn receive_current(
        &mut self,
        message: Message,
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        let set = self.state.next_validators().clone();
        if message.height() != self.next_height() {
            return Ok(());
        }
        let Some(signer) = self.signer(&message, &set) else {
            // The network layer penalizes the peer that forwarded the message.
            return Ok(());
        };
        let is_single = matches!(message, Message::Vote(_) | Message::Proposal(..));
        if let Message::Vote(vote) = &message {
            self.detect_double_vote(vote, &set);
        }
        if self.guards(&signer) && is_single {
            // Another machine with the same key has signed this message. Of this validator's own messages, the write-ahead log must contain
            // only those that this node has signed. Otherwise the consensus library refuses to start from it.
            return Ok(());
        }
        self.feed_message(message, step)
    }

    /// Whether this node has the validator's key, and so logs what that signs.
    fn guards(&self, validator: &Address) -> bool {
        *validator == self.address && self.config.signer.is_none()
    }

    /// Passes a message with valid signatures to consensus.
    fn feed_message(
        &mut self,
        message: Message,
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        match message {
            Message::Vote(vote) => self
                .consensus
                .feed(library::Input::Vote(vote.into()), step.journal),
            Message::Proposal(proposal, compact) => self.receive_proposal(proposal, *compact, step),
            Message::Polka(votes) => match polka_of(&votes) {
                Some(polka) => {
                    let polka = library::Input::PolkaCertificate(polka);
                    self.consensus.feed(polka, step.journal)
                }
                None => Ok(()),
            },
            Message::RoundEnded(votes) => self.receive_round(false, &votes, step),
            Message::RoundSkipped(votes) => self.receive_round(true, &votes, step),
        }
    }

    /// Checks the votes in a verified certificate for double signing. `set` are the validators of its height.
    pub(crate) fn detect_double_votes(&mut self, certificate: &Certificate, set: &ValidatorSet) {
        for signed in &certificate.signatures {
            let vote = SignedVote {
                vote: certificate.vote(signed.validator),
                signature: signed.signature,
            };
            self.detect_double_vote(&vote, set);
        }
    }

    /// Checks a verified vote for double signing, and remembers it.
    pub(crate) fn detect_double_vote(&mut self, vote: &SignedVote, set: &ValidatorSet) {
        let chain = &self.config.chain;
        match self.recent_votes.find_double_vote(vote, chain) {
            Some(evidence) => self.report_equivocation(evidence),
            None => self.recent_votes.record(vote, set),
        }
    }

    fn receive_round(
        &mut self,
        skip: bool,
        votes: &VoteSet,
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        // The library writes these votes to the log one by one. So leave out this validator's votes that this node has not signed.
        let is_allowed =
            |v: &&SignedVote| !self.guards(&v.vote.validator) || self.consensus.has_signed(&v.vote);
        let votes = VoteSet(votes.0.iter().filter(is_allowed).copied().collect());
        if let Some(certificate) = round_of(skip, &votes) {
            let input = library::Input::RoundCertificate(certificate);
            self.consensus.feed(input, step.journal)?;
        }
        // Malachite ignores the set if it knows that the round is over, although it may decide.
        if !skip && votes.common_block().is_some() && !self.consensus.is_decided() {
            for vote in votes
                .0
                .into_iter()
                .filter(|v| !self.guards(&v.vote.validator))
                .collect::<Vec<_>>()
            {
                self.consensus
                    .feed(library::Input::Vote(vote.into()), step.journal)?;
            }
        }
        Ok(())
    }

    fn receive_proposal(
        &mut self,
        proposal: SignedProposal,
        compact: CompactBlock,
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        let BlockProposal {
            round,
            proof_of_lock,
            ..
        } = proposal.proposal;
        // A lock in the same round or a later one is impossible. Consensus drops such a proposal too.
        if !self.consensus.is_within_reach(round) || proof_of_lock.is_some_and(|r| r >= round) {
            return Ok(());
        }
        self.consensus
            .feed(library::Input::Proposal(proposal.into()), step.journal)?;
        self.receive_block(proposal, compact, step)
    }

    /// The signer of a message, if its signatures are valid and its signers were allowed to sign it.
    fn signer(&mut self, message: &Message, set: &ValidatorSet) -> Option<Address> {
        let is_valid =
            |content, key: &_, signature: &_| self.consensus.verify(content, key, signature);
        signer(message, set, is_valid).ok()
    }

    /// Reports validators that have double-signed.
    pub(crate) fn report_conflicts(&mut self, height: Height, conflicts: Conflicts) {
        for (validator, conflicts) in conflicts {
            // The height is the last decided one or the current one.
            let sets = self.state.validators();
            let set = if height <= self.state.height() {
                &sets.current
            } else {
                &sets.next
            };
            let Some(known) = set.get(&validator) else {
                continue;
            };
            let public_key = known.public_key;
            self.report_equivocation(Equivocation {
                chain: self.config.chain,
                validator,
                public_key,
                height,
                conflicts,
            });
        }
    }

    fn report_equivocation(&mut self, evidence: Equivocation) {
        let validator = evidence.validator;
        let height = evidence.height;
        self.emit(Effect::Evidence(evidence));
        self.emit(Effect::Alarm(Alarm::Equivocation { validator, height }));
    }
}
