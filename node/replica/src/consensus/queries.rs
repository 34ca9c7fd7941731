//! What the replica asks consensus. These methods do not change it.

use super::*;

impl Consensus {
    pub fn height(&self) -> LedgerHeight {
        self.library.height().0
    }

    /// The current round, or 0 before the first one.
    pub fn round(&self) -> LedgerRound {
        to_ledger_round(self.library.round()).unwrap_or_default()
    }

    /// Whether a round is close enough to the current one. The library ignores messages of later rounds.
    pub fn is_within_reach(&self, round: LedgerRound) -> bool {
        let reach = i64::from(library::MAX_FUTURE_ROUND_LOOKAHEAD);
        i64::from(round.0) <= self.library.round().as_i64().saturating_add(reach)
    }

    /// Whether a round is the current one, and this node still waits for its proposal: it has not prevoted.
    pub fn awaits_proposal(&self, round: LedgerRound) -> bool {
        self.library.round() == core::Round::new(round.0) && self.library.driver.step_is_propose()
    }

    /// Whether the library has a block's proposal in a round, and knows whether the block is valid.
    pub fn is_validated(&self, round: LedgerRound, block: BlockHash) -> bool {
        self.proposal(round, block).is_some()
    }

    /// What the current round waits for.
    pub fn waiting_for(&self) -> WaitingFor {
        let driver = &self.library.driver;
        let (step, kind) = if driver.step_is_prevote() {
            (ConsensusStep::Prevotes, VoteType::Prevote)
        } else if driver.step_is_precommit() || driver.step_is_commit() {
            (ConsensusStep::Precommits, VoteType::Precommit)
        } else {
            (ConsensusStep::Proposal, VoteType::Prevote)
        };
        let votes = driver.votes().per_round(driver.round());
        let has_voted = |validator: &ledger::hash::Address| {
            votes.is_some_and(|votes| votes.get_vote(kind, &Address(*validator)).is_some())
        };
        let round = to_ledger_round(driver.round()).unwrap_or_default();
        let set = self.library.validator_set().ledger();
        WaitingFor::of((self.height(), round, step), set, has_voted)
    }

    /// Whether the library has room for another block's proposal in a round. It keeps two blocks for each round, and one for which it knows a
    /// polka of that round.
    pub fn has_room(&self, round: LedgerRound, block: BlockHash) -> bool {
        let height = self.library.height();
        let round = core::Round::new(round.0);
        !self
            .library
            .exceeds_per_round_cap(height, round, &types::Value(block))
    }

    /// Whether a quorum is known to have prevoted or precommitted a block, in any round of this height.
    pub fn has_quorum_support(&self, block: BlockHash) -> bool {
        let driver = &self.library.driver;
        let value = types::Value(block);
        let quorum = self.library.params.threshold_params.quorum;
        let total = core::ValidatorSet::total_voting_power(driver.validator_set());
        let precommits = |round: &core::Round| {
            let votes = driver.votes().per_round(*round).map(|r| r.votes());
            votes.map_or(0, |v| {
                v.get_weight(VoteType::Precommit, &NilOrVal::Val(value))
            })
        };
        driver
            .polka_certificates()
            .iter()
            .any(|c| c.value_id == value)
            || driver
                .votes()
                .all_rounds()
                .keys()
                .any(|r| quorum.is_met(precommits(r), total))
    }

    /// Whether a quorum has voted in a round, for any blocks or for none.
    pub fn has_quorum(
        &self,
        (height, round): (LedgerHeight, LedgerRound),
        kind: ledger::certificate::VoteKind,
    ) -> bool {
        let kind = match kind {
            ledger::certificate::VoteKind::Prevote => VoteType::Prevote,
            ledger::certificate::VoteKind::Precommit => VoteType::Precommit,
        };
        let votes = self
            .library
            .driver
            .votes()
            .per_round(core::Round::new(round.0));
        let power = ledger::units::Power(votes.map_or(0, |votes| votes.votes().weight_sum(kind)));
        height == self.height() && self.library.validator_set().ledger().is_quorum(power)
    }

    /// The validators that are known to have voted for a block in any round. May contain duplicates.
    pub fn voters_for(&self, block: BlockHash) -> Vec<ledger::hash::Address> {
        let value = types::Value(block);
        let driver = &self.library.driver;
        let votes = driver.votes().all_rounds().values();
        let votes = votes.flat_map(|round| round.received_votes());
        let single = votes.filter(|vote| vote.message.value == NilOrVal::Val(value));
        let polkas = driver.polka_certificates().iter();
        let polkas = polkas.filter(|polka| polka.value_id == value);
        single
            .map(|vote| vote.message.validator.0)
            .chain(polkas.flat_map(|polka| polka.polka_signatures.iter().map(|s| s.address.0)))
            .collect()
    }

    /// The blocks that a quorum is known to have prevoted, with their rounds. Each round has at most one.
    pub fn polkas(&self) -> impl Iterator<Item = (LedgerRound, BlockHash)> {
        let polkas = self.library.driver.polka_certificates().iter();
        polkas.filter_map(|polka| Some((to_ledger_round(polka.round)?, polka.value_id.0)))
    }

    /// A quorum's prevotes for a block in a round.
    pub fn polka(&self, round: LedgerRound, block: BlockHash) -> Option<VoteSet> {
        let mut polkas = self.library.driver.polka_certificates().iter();
        let polka =
            polkas.find(|p| (to_ledger_round(p.round), p.value_id.0) == (Some(round), block))?;
        let votes = polka.votes(&Chain).filter_map(|vote| from_core_vote(&vote));
        Some(VoteSet(votes.collect()))
    }

    /// Whether a quorum has precommitted a block in one round. Then the block is final.
    pub fn is_decided(&self) -> bool {
        let driver = &self.library.driver;
        let quorum = self.library.params.threshold_params.quorum;
        let total = core::ValidatorSet::total_voting_power(driver.validator_set());
        driver.votes().all_rounds().values().any(|round| {
            let blocks = round.received_votes().iter().filter(|vote| {
                let vote = &vote.message;
                vote.kind == VoteType::Precommit && vote.value != NilOrVal::Nil
            });
            let weight = |value| round.votes().get_weight(VoteType::Precommit, value);
            blocks
                .map(|vote| weight(&vote.message.value))
                .any(|power| quorum.is_met(power, total))
        })
    }

    /// The signed proposal of a block in a round, if the block was validated.
    pub fn proposal(&self, round: LedgerRound, block: BlockHash) -> Option<SignedProposal> {
        let height = self.library.height();
        let round = core::Round::new(round.0);
        let full =
            self.library
                .full_proposal_at_round_and_value(&height, round, &types::Value(block))?;
        from_core_proposal(&full.proposal)
    }

    pub fn timer_count(&self) -> usize {
        self.host.timers.len()
    }

    /// Whether this node itself has signed a vote.
    pub fn has_signed(&self, vote: &ledger::certificate::Vote) -> bool {
        self.host.guard.has_signed(vote)
    }
}
