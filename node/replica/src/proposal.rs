//! Creates blocks and proposes them.

use crate::{
    Replica,
    candidates::Validity,
    consensus::ConsensusError,
    io::{NetworkCommand, StepContext},
    malachite_context,
    message::{Message, PROPOSAL_TRANSACTIONS_MAX, WalRecord},
};
use arc_malachitebft_core_consensus as library;
use arc_malachitebft_core_types as core;
use ledger::{
    block::{Block, Header},
    hash::{BlockHash, CertificateHash},
    program::receipt::PAGES_MAX,
    state::{ExecutedBlock, Execution},
    transaction::VerifiedTransaction,
    units::{Height, Round, TimestampMs},
};
use std::sync::Arc;

/// Each round whose block has failed divides the size of later ones by this, down to the minimum.
/// The voters may have lacked its transactions, and the oldest are the most likely to have arrived.
const SHRINK_DIVISOR: u64 = 8;
const SHRUNK_BYTES_MIN: u64 = 32 << 10;

impl Replica {
    /// Restores this height's blocks and this node's own proposals from the write-ahead log.
    pub(crate) fn recover_candidates(&mut self, wal: &[WalRecord]) {
        for record in wal {
            match record {
                WalRecord::Block(block) => {
                    let block = Arc::new(block.as_ref().clone().from_own_log());
                    let validity = self.validate(&block, None);
                    let hash = self.candidates.insert(block);
                    self.candidates.record_validity(&hash, validity);
                }
                WalRecord::Validated {
                    round,
                    proposer,
                    block,
                    synced,
                    ..
                } if *proposer == self.address && !synced => {
                    self.candidates.record_own(*round, *block);
                }
                _ => {}
            }
        }
        // A crash may have come between a block and its validation. Then consensus needs the result again.
        for record in wal {
            if let WalRecord::Proposal(proposal) = record {
                self.candidates.add_proposal(*proposal);
            }
        }
    }

    /// Proposes a block in a round in which it is this node's turn. Creates it unless this node has proposed one in this round before.
    pub(crate) fn propose(
        &mut self,
        round: Round,
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        let hash = match self.candidates.own_proposal(round) {
            Some(hash) => hash,
            None => {
                let time = step.now.unix.max(self.earliest_time());
                let (block, executed) = self
                    .repeat_late_block(round, time)
                    .unwrap_or_else(|| self.make_block(round, time));
                let hash = self.candidates.insert(Arc::new(block));
                self.candidates
                    .record_validity(&hash, Validity::Valid(Box::new(executed)));
                self.log_block(&hash, step)?;
                self.candidates.record_own(round, hash);
                hash
            }
        };
        let value = library::LocallyProposedValue::new(
            malachite_context::Height(self.next_height()),
            core::Round::new(round.0),
            malachite_context::Value(hash),
        );
        self.consensus
            .feed(library::Input::Propose(value), step.journal)
    }

    /// The approvals with which the next block can switch to a newer protocol.
    pub(crate) fn upgrade_quorum(&self) -> Option<Vec<VerifiedTransaction>> {
        self.upgrade_approvals
            .quorum(&self.state.upgrade_context(), self.config.protocol_max)
    }

    /// This node's late block again, for a later round. It needs no execution, so it is in time even
    /// if one of its transactions takes longer than any timeout so far.
    fn repeat_late_block(&self, round: Round, time: TimestampMs) -> Option<(Block, ExecutedBlock)> {
        let hash = self.late_block?;
        let Validity::Valid(executed) = self.candidates.validity(&hash)? else {
            return None;
        };
        let mut block = Block::clone(self.candidates.block(&hash)?);
        block.header.round = round;
        // If the clock was set back since, the others may not accept the block's time.
        (block.header.time <= time).then(|| (block, ExecutedBlock::clone(executed)))
    }

    /// The bytes of transactions after which this node ends its block in a round.
    fn bytes_max(&self, round: Round) -> u64 {
        let failed = self.candidates.proposed_rounds_before(round);
        if failed == 0 {
            return u64::MAX;
        }
        let full = self.state.parameters().block_bytes_max;
        (full / SHRINK_DIVISOR.saturating_pow(failed)).max(SHRUNK_BYTES_MIN)
    }

    fn make_block(&mut self, round: Round, time: TimestampMs) -> (Block, ExecutedBlock) {
        let mut transactions = self.upgrade_quorum().unwrap_or_default();
        #[expect(clippy::expect_used, reason = "the pool applies the same check")]
        let execution =
            Execution::with_approvals(&self.state, &transactions).expect("a quorum or none");
        let mut execution = execution.at(time);
        let room = PROPOSAL_TRANSACTIONS_MAX - PAGES_MAX - transactions.len();
        let room = room.min(self.pacing.pace.proposal_transactions_max);
        let mut bytes_left = self.bytes_max(round);
        let timer = &mut self.execution_timer;
        timer.begin_block();
        transactions.extend(self.mempool.fill_until(&mut execution, room, |offered| {
            timer.record(offered);
            bytes_left = bytes_left.saturating_sub(offered.encoded_bytes());
            timer.is_budget_spent() || bytes_left == 0
        }));
        let executed = execution.finish();
        let is_late = timer.end_proposal();
        transactions.extend(executed.pages.iter().cloned());
        let sets = executed.state.validators();
        let header = Header {
            protocol_version: executed.state.protocol_version(),
            chain: self.config.chain,
            height: self.next_height(),
            round,
            parent: self.parent(),
            parent_certificate: self.parent_certificate(),
            time,
            proposer: self.address,
            transaction_ids: executed.transaction_ids(),
            transactions_root: executed.transactions_root(),
            state_root: executed.state.root(),
            validators: sets.current.hash(),
            next_validators: sets.next.hash(),
        };
        self.late_block = is_late.then(|| header.hash());
        let parent_certificate = self.head.as_ref().map(|head| head.certificate.clone());
        (
            Block {
                header,
                transactions,
                parent_certificate,
            },
            executed,
        )
    }

    /// The earliest time that the next block may have.
    pub(crate) fn earliest_time(&self) -> TimestampMs {
        let parent = self.head.as_ref().map(|head| head.header.time);
        TimestampMs(
            parent
                .unwrap_or(self.config.genesis_time)
                .0
                .saturating_add(1),
        )
    }

    fn parent(&self) -> BlockHash {
        let head = self.head.as_ref();
        head.map(|head| head.certificate.block).unwrap_or_default()
    }

    fn parent_certificate(&self) -> CertificateHash {
        let head = self.head.as_ref();
        head.map(|head| head.certificate.hash()).unwrap_or_default()
    }

    /// Appends a complete block to the write-ahead log. It becomes durable before anything is signed for it.
    pub(crate) fn log_block(
        &self,
        hash: &BlockHash,
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        if let Some(block) = self.candidates.block(hash) {
            step.journal
                .append(self.next_height(), &WalRecord::encode_block(block))?;
        }
        Ok(())
    }

    /// The proposal of a block at the current height, for a peer that lacks it.
    pub fn proposal(&self, height: Height, round: Round, block: &BlockHash) -> Option<Message> {
        let proposal = self.consensus.proposal(round, *block);
        let proposal = proposal.filter(|_| height == self.next_height())?;
        let block = self.candidates.block(block)?;
        Some(Message::Proposal(proposal, Box::new(block.as_ref().into())))
    }

    /// Publishes this node's latest proposal again, if there is one.
    pub(crate) fn publish_proposal(&mut self) {
        let message = self.proposed.and_then(|p| {
            let block = self.candidates.block(&p.proposal.block)?;
            Some(Message::Proposal(p, Box::new(block.as_ref().into())))
        });
        if let Some(message) = message {
            self.send(NetworkCommand::Broadcast(message));
        }
    }
}
