//! Assembles proposed blocks from the transactions in the mempool, and fetches the missing ones.
//!
//! A header contains the hash of its transactions' ids, so a wrong list of ids is rejected before anything is fetched or executed. A
//! complete block is executed by [`Replica::validate_next`] when its validity can change a vote.

use crate::{
    Replica,
    candidates::IncompleteBlock,
    consensus::ConsensusError,
    io::{MissingData, MissingPart, NetworkCommand, StepContext},
    message::{CompactBlock, SignedProposal},
    validation::ValidationResult,
    waiting::HeightPhase,
};
use ledger::{
    certificate::BlockProposal,
    hash::{Address, BlockHash, TxId},
    keys::PublicKey,
    transaction::VerifiedTransaction,
    units::Round,
};

/// Changes when the [`MissingData`] of a block does, and is cheaper to compute.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct MissingOutline {
    block: BlockHash,
    /// The round of the missing proposal. `None` if transactions are missing.
    round: Option<Round>,
    transactions: usize,
    holders: Vec<PublicKey>,
    has_quorum_support: bool,
}

impl Replica {
    /// Processes the block of a proposal whose signature is valid.
    pub(crate) fn receive_block(
        &mut self,
        proposal: SignedProposal,
        compact: CompactBlock,
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        // This program cannot judge the block. A verdict in the write-ahead log would bind the
        // program that replaces it. If the block becomes final, block sync brings it.
        if compact.header.protocol_version > self.config.protocol_max {
            return Ok(());
        }
        let BlockProposal { block, round, .. } = proposal.proposal;
        if self.candidates.add_proposal(proposal) || self.consensus.is_validated(round, block) {
            return Ok(());
        }
        let has_quorum_support = self.consensus.has_quorum_support(block);
        if !self.candidates.needs(proposal, has_quorum_support) {
            return Ok(());
        }
        let body = |id: &TxId| self.mempool.get(id).cloned();
        let incomplete = IncompleteBlock::new(compact, proposal, body);
        self.candidates.insert_incomplete(block, incomplete);
        self.complete(block, step)
    }

    /// Tells the network core what is missing, if that has changed: the transactions of proposed
    /// blocks, and the proposals of blocks that a quorum has prevoted. The voters have this data,
    /// so a malicious proposer cannot withhold it for long.
    pub(crate) fn fetch_missing_data(&mut self) {
        let outlines = self.missing_outlines();
        if outlines == self.fetching {
            return;
        }
        let describe = |outline: &MissingOutline| MissingData {
            block: outline.block,
            part: match outline.round {
                Some(round) => MissingPart::Proposal(self.next_height(), round),
                None => MissingPart::Bodies(self.candidates.missing(&outline.block)),
            },
            holders: outline.holders.clone(),
            has_quorum_support: outline.has_quorum_support,
            are_envelopes_delayed: self.pacing.pace.are_envelopes_delayed(),
        };
        self.send(NetworkCommand::FetchProposed(
            outlines.iter().map(describe).collect(),
        ));
        self.fetching = outlines;
    }

    pub(crate) fn missing_outlines(&self) -> Vec<MissingOutline> {
        if self.halted || self.phase != HeightPhase::UnderWay {
            return Vec::new();
        }
        let outline = |block, round, proposer, transactions| MissingOutline {
            block,
            round,
            transactions,
            holders: self.holders(block, proposer),
            has_quorum_support: self.consensus.has_quorum_support(block),
        };
        let mut outlines = Vec::new();
        for (block, proposer, transactions) in self.candidates.lacking_transactions() {
            outlines.push(outline(block, None, proposer, transactions));
        }
        for (round, block) in self.consensus.polkas() {
            if self.lacks_proposal(round, &block) && outlines.iter().all(|one| one.block != block) {
                let proposer = self
                    .state
                    .next_validators()
                    .proposer(self.next_height(), round);
                outlines.push(outline(block, Some(round), proposer.address, 0));
            }
        }
        outlines
    }

    fn lacks_proposal(&self, round: Round, block: &BlockHash) -> bool {
        let is_here = self.consensus.is_validated(round, *block)
            || self.candidates.has_proposal(round, block)
            || self.candidates.own_proposal(round) == Some(*block);
        !is_here
    }

    /// The voters of a block, and then its proposer. The peer that forwarded the proposal is not
    /// among them, since it may be any node.
    fn holders(&self, block: BlockHash, proposer: Address) -> Vec<PublicKey> {
        let mut addresses = self.consensus.voters_for(block);
        addresses.push(proposer);
        addresses.retain(|address| *address != self.address);
        // Each node begins with the voter after itself, so that not all ask the same one.
        addresses.sort_by_key(|address| (*address == proposer, *address < self.address, *address));
        addresses.dedup();
        let set = self.state.next_validators();
        addresses
            .iter()
            .filter_map(|address| Some(set.get(address)?.public_key))
            .collect()
    }

    /// Gives transactions to the blocks that lack them. An envelope often arrives just after a proposal.
    pub(crate) fn receive_bodies(
        &mut self,
        transactions: &[VerifiedTransaction],
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        let mut grown = self.candidates.add_bodies(transactions).into_iter();
        grown.try_for_each(|block| self.complete(block, step))
    }

    /// Assembles a block if it has all its transactions. A block that is too large is invalid, even if it is incomplete.
    fn complete(
        &mut self,
        block: BlockHash,
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        let bytes_max = self.state.parameters().block_bytes_max;
        let too_large = self.candidates.give_up_too_large(&block, bytes_max);
        for proposal in too_large.into_iter().flatten() {
            self.feed_validation_result(&ValidationResult::on(&proposal, false), step)?;
        }
        if !self.candidates.try_complete(&block) {
            self.compute_receipts(block, step.now);
        }
        Ok(())
    }
}
