//! The blocks proposed at the current height: complete ones, and those that still lack transactions.
//!
//! A block is stored under the hash of its header. The header contains the hashes of its transactions and of the parent's certificate,
//! and everything stored here was checked against it. So all copies of a block are the same.

use super::message::{CompactBlock, SignedProposal};
use crate::digest_map::DigestMap;
use ledger::{
    block::Block,
    certificate::BlockProposal,
    hash::{Address, BlockHash, TxId},
    meaning::Role,
    program::receipt::{PAGES_BYTES_MAX, PAGES_MAX},
    state::ExecutedBlock,
    transaction::VerifiedTransaction,
    units::{Round, TimestampMs},
    validators::VALIDATORS_MAX,
};
use std::{
    cell::OnceCell,
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::Arc,
};

/// Blocks that a replica keeps for each round. A byzantine proposer can fill only its own rounds, so it does not displace others. The
/// consensus library keeps the same number, and also limits the rounds.
const BLOCKS_PER_ROUND_MAX: usize = 2;
/// About as many receipts of simple calls fill a page. If a block lacks more transactions than that
/// explains, executing it would probably be in vain.
const PAGE_RECEIPTS: usize = 400;

/// The blocks proposed at the current height.
#[derive(Debug, Default)]
pub(super) struct Candidates {
    complete: BTreeMap<BlockHash, CompleteBlock>,
    incomplete: BTreeMap<BlockHash, IncompleteBlock>,
    /// What this node has proposed in each round. It never proposes two blocks in one round.
    own: BTreeMap<Round, BlockHash>,
}

/// All proposals of one block, by round.
type Proposals = BTreeMap<Round, SignedProposal>;

/// What is known about a complete block's validity.
#[derive(Debug)]
pub enum Validity {
    /// The block has not been executed.
    Unknown,
    Valid(Box<ExecutedBlock>),
    /// The block is invalid, for this reason.
    Invalid(String),
}

#[derive(Debug)]
struct CompleteBlock {
    block: Arc<Block>,
    validity: Validity,
    /// The result of its body, if this node executed that to get the receipts.
    executed_body: Option<ExecutedBlock>,
    /// Proposals of the block that consensus does not know to be valid or invalid yet.
    awaiting_validation: Proposals,
    /// Whether the block is withheld until the time in its header. A timer runs until then.
    withheld: bool,
    /// The position of each transaction, computed when it is first needed.
    positions: OnceCell<HashMap<TxId, usize>>,
    /// The first round in which another node proposed the block.
    round: Option<Round>,
}

impl CompleteBlock {
    fn transaction(&self, id: &TxId) -> Option<&VerifiedTransaction> {
        let transactions = &self.block.transactions;
        let positions = self
            .positions
            .get_or_init(|| (0..).zip(transactions).map(|(n, t)| (t.id(), n)).collect());
        transactions.get(*positions.get(id)?)
    }
}

/// A block that lacks the bodies of some transactions.
#[derive(Debug)]
pub(super) struct IncompleteBlock {
    compact: CompactBlock,
    proposals: Proposals,
    /// The first round in which the block was proposed.
    round: Round,
    have: DigestMap<TxId, VerifiedTransaction>,
    have_bytes: u64,
    missing: HashSet<TxId>,
    /// Whether the transactions are larger than a block may be. Then no more of them are fetched.
    too_large: bool,
    /// Whether this node has executed the block to get its receipts.
    was_executed: bool,
}

impl IncompleteBlock {
    /// Creates an incomplete block. `have` returns the transactions that this node has.
    pub(super) fn new(
        compact: CompactBlock,
        proposal: SignedProposal,
        have: impl Fn(&TxId) -> Option<VerifiedTransaction>,
    ) -> Self {
        let round = proposal.proposal.round;
        let count = compact.transactions.len();
        let mut found = DigestMap::default();
        let mut missing = HashSet::new();
        found.reserve(count);
        for id in &compact.transactions {
            match have(id) {
                Some(transaction) => found.extend([(*id, transaction)]),
                None => missing.extend([*id]),
            }
        }
        Self {
            compact,
            proposals: Proposals::from([(round, proposal)]),
            round,
            have_bytes: found.values().map(VerifiedTransaction::encoded_bytes).sum(),
            have: found,
            missing,
            too_large: false,
            was_executed: false,
        }
    }

    fn add(&mut self, bodies: &[VerifiedTransaction]) {
        for body in bodies.iter().filter(|t| self.missing.remove(&t.id())) {
            self.have_bytes += body.encoded_bytes();
            self.have.insert(body.id(), body.clone());
        }
    }

    /// Assembles the block. All its transactions must be here.
    fn assemble(mut self) -> (Block, Proposals) {
        let ids = self.compact.transactions.iter();
        let transactions = ids.filter_map(|id| self.have.remove(id)).collect();
        let block = Block {
            header: self.compact.header,
            transactions,
            parent_certificate: self.compact.parent_certificate,
        };
        (block, self.proposals)
    }
}

impl Candidates {
    /// Returns a complete block.
    pub(super) fn block(&self, hash: &BlockHash) -> Option<&Arc<Block>> {
        self.complete.get(hash).map(|complete| &complete.block)
    }

    /// Whether a block is valid. `None` if the block is not complete.
    pub(super) fn validity(&self, hash: &BlockHash) -> Option<&Validity> {
        self.complete.get(hash).map(|complete| &complete.validity)
    }

    /// Records whether a block is valid, after its execution.
    pub(super) fn record_validity(&mut self, hash: &BlockHash, validity: Validity) {
        if let Some(complete) = self.complete.get_mut(hash) {
            complete.validity = validity;
        }
    }

    /// Removes and returns a block that was executed and is valid, with the result.
    pub(super) fn take_executed(
        &mut self,
        hash: &BlockHash,
    ) -> Option<(Arc<Block>, ExecutedBlock)> {
        let complete = self.complete.remove(hash)?;
        match complete.validity {
            Validity::Valid(executed) => Some((complete.block, *executed)),
            Validity::Unknown | Validity::Invalid(_) => None,
        }
    }

    /// Finds a transaction in any of the blocks.
    pub(super) fn transaction(&self, id: &TxId) -> Option<&VerifiedTransaction> {
        let complete = self
            .complete
            .values()
            .find_map(|complete| complete.transaction(id));
        complete.or_else(|| self.incomplete.values().find_map(|i| i.have.get(id)))
    }

    /// Adds a complete block that no other node has proposed, unless it exists already.
    pub(super) fn insert(&mut self, block: Arc<Block>) -> BlockHash {
        self.insert_proposed(block, None, Proposals::new())
    }

    fn insert_proposed(
        &mut self,
        block: Arc<Block>,
        round: Option<Round>,
        awaiting_validation: Proposals,
    ) -> BlockHash {
        let hash = block.hash();
        self.incomplete.remove(&hash);
        self.complete.entry(hash).or_insert(CompleteBlock {
            block,
            validity: Validity::Unknown,
            executed_body: None,
            awaiting_validation,
            withheld: false,
            positions: OnceCell::new(),
            round,
        });
        hash
    }

    /// Proposals of complete blocks that consensus does not know to be valid or invalid yet.
    pub(super) fn awaiting_validation(&self) -> impl Iterator<Item = &SignedProposal> {
        self.complete
            .values()
            .flat_map(|complete| complete.awaiting_validation.values())
    }

    /// Records that consensus knows whether the block is valid in this round.
    pub(super) fn record_validated(&mut self, hash: &BlockHash, round: Round) {
        if let Some(complete) = self.complete.get_mut(hash) {
            complete.awaiting_validation.remove(&round);
        }
    }

    /// Adds a proposal of a complete block until consensus knows whether the block is valid in its round. Returns whether the block is
    /// complete.
    pub(super) fn add_proposal(&mut self, proposal: SignedProposal) -> bool {
        let Some(complete) = self.complete.get_mut(&proposal.proposal.block) else {
            return false;
        };
        let round = proposal.proposal.round;
        complete
            .awaiting_validation
            .entry(round)
            .or_insert(proposal);
        true
    }

    /// Marks a block as withheld until the time in its header. Returns false if it was marked before.
    pub(super) fn withhold(&mut self, hash: &BlockHash) -> bool {
        let block = self.complete.get_mut(hash);
        block.is_some_and(|complete| !std::mem::replace(&mut complete.withheld, true))
    }

    /// The time in a withheld block's header has come.
    pub(super) fn stop_withholding(&mut self, hash: &BlockHash) {
        if let Some(complete) = self.complete.get_mut(hash) {
            complete.withheld = false;
        }
    }

    /// The block that this node proposed in a round.
    pub(super) fn own_proposal(&self, round: Round) -> Option<BlockHash> {
        let hash = self.own.get(&round)?;
        self.complete.contains_key(hash).then_some(*hash)
    }

    /// Records what this node has proposed in a round. A later call does not change it.
    pub(super) fn record_own(&mut self, round: Round, hash: BlockHash) {
        self.own.entry(round).or_insert(hash);
    }

    /// Whether the block of a proposal must be fetched. If that has begun, only keeps the proposal. There is always room for a block that a
    /// quorum has voted for, since each round has at most one.
    pub(super) fn needs(&mut self, proposal: SignedProposal, has_quorum_support: bool) -> bool {
        let BlockProposal { block, round, .. } = proposal.proposal;
        if self.complete.contains_key(&block) {
            return false;
        }
        if let Some(incomplete) = self.incomplete.get_mut(&block) {
            incomplete.proposals.entry(round).or_insert(proposal);
            return false;
        }
        let complete = self.complete.values().filter_map(|complete| complete.round);
        let incomplete = self.incomplete.values().map(|i| i.round);
        has_quorum_support
            || complete.chain(incomplete).filter(|r| *r == round).count() < BLOCKS_PER_ROUND_MAX
    }

    /// Adds a block that lacks transactions.
    pub(super) fn insert_incomplete(&mut self, hash: BlockHash, incomplete: IncompleteBlock) {
        self.incomplete.insert(hash, incomplete);
    }

    /// Whether a block is here, with all its transactions or not.
    pub(super) fn knows(&self, hash: &BlockHash) -> bool {
        self.complete.contains_key(hash) || self.is_incomplete(hash)
    }

    pub(super) fn is_incomplete(&self, hash: &BlockHash) -> bool {
        self.incomplete.contains_key(hash)
    }

    /// Whether the proposal of a block for a round is here and waits for validation.
    pub(super) fn has_proposal(&self, round: Round, hash: &BlockHash) -> bool {
        let complete = self
            .complete
            .get(hash)
            .map(|complete| &complete.awaiting_validation);
        let incomplete = self.incomplete.get(hash).map(|i| &i.proposals);
        let mut proposals = complete.into_iter().chain(incomplete);
        proposals.any(|proposals| proposals.contains_key(&round))
    }

    /// The number of earlier rounds in which a block was proposed.
    pub(super) fn proposed_rounds_before(&self, round: Round) -> u32 {
        let complete = self.complete.values().filter_map(|complete| complete.round);
        let incomplete = self.incomplete.values().map(|i| i.round);
        let rounds = complete.chain(incomplete).chain(self.own.keys().copied());
        let earlier: BTreeSet<Round> = rounds.filter(|earlier| *earlier < round).collect();
        u32::try_from(earlier.len()).unwrap_or(u32::MAX)
    }

    /// The blocks whose transactions are wanted, each with its latest proposer and their number.
    pub(super) fn lacking_transactions(&self) -> impl Iterator<Item = (BlockHash, Address, usize)> {
        let wanted = self.incomplete.iter().filter(|(_, block)| !block.too_large);
        wanted.filter_map(|(hash, block)| {
            let proposer = block.proposals.values().last()?.proposal.proposer;
            Some((*hash, proposer, block.missing.len()))
        })
    }

    /// The sorted ids of the transactions that a block lacks.
    pub(super) fn missing(&self, hash: &BlockHash) -> Vec<TxId> {
        let block = self.incomplete.get(hash).into_iter();
        let mut ids: Vec<TxId> = block.flat_map(|block| &block.missing).copied().collect();
        ids.sort_unstable();
        ids
    }

    /// Gives up a block if its transactions have more bytes than a block may have. Returns its proposals when that happens.
    pub(super) fn give_up_too_large(
        &mut self,
        hash: &BlockHash,
        bytes_max: u64,
    ) -> Option<Vec<BlockProposal>> {
        let incomplete = self.incomplete.get_mut(hash);
        let incomplete = incomplete.filter(|i| !i.too_large && i.have_bytes > bytes_max)?;
        // A block has extra room for one approval of an upgrade by each validator.
        let approvals = incomplete
            .have
            .values()
            .filter(|t| t.role() == Role::Upgrade);
        let free: u64 = approvals
            .take(VALIDATORS_MAX)
            .map(|t| t.encoded_bytes())
            .sum();
        // So have its receipts, or its step.
        let pages = incomplete
            .have
            .values()
            .filter(|t| t.role().is_made_by_execution());
        let of_pages: u64 = pages.map(|t| t.encoded_bytes()).sum();
        if incomplete.have_bytes - free - of_pages.min(PAGES_BYTES_MAX as u64) <= bytes_max {
            return None;
        }
        incomplete.too_large = true;
        incomplete.have = DigestMap::default();
        Some(incomplete.proposals.values().map(|p| p.proposal).collect())
    }

    /// Adds transactions to the incomplete blocks that lack them, and returns these blocks.
    pub(super) fn add_bodies(&mut self, bodies: &[VerifiedTransaction]) -> Vec<BlockHash> {
        let mut grown = Vec::new();
        for (hash, incomplete) in self.incomplete.iter_mut().filter(|(_, i)| !i.too_large) {
            let before = incomplete.have_bytes;
            incomplete.add(bodies);
            grown.extend((incomplete.have_bytes > before).then_some(*hash));
        }
        grown
    }

    /// The time and the transactions of a block that seems to lack only its receipts, if `is_due`
    /// accepts a proposal of it at that time. Each block is returned once.
    pub(super) fn take_body_without_receipts(
        &mut self,
        hash: &BlockHash,
        is_due: impl Fn(&BlockProposal, TimestampMs) -> bool,
    ) -> Option<(TimestampMs, Vec<VerifiedTransaction>)> {
        let block = self.incomplete.get_mut(hash).filter(|b| !b.was_executed)?;
        let time = block.compact.header.time;
        let missing = block.missing.len();
        let calls = || block.have.values().filter(|t| t.uses_programs()).count();
        let seems_so =
            (1..=PAGES_MAX).contains(&missing) && missing <= calls().div_ceil(PAGE_RECEIPTS);
        if !seems_so || !block.proposals.values().any(|p| is_due(&p.proposal, time)) {
            return None;
        }
        let ids = block.compact.transactions.iter();
        let body = ids
            .take(block.have.len())
            .map(|id| block.have.get(id).cloned());
        let body = body.collect::<Option<_>>()?;
        block.was_executed = true;
        Some((time, body))
    }

    /// Completes a block with the receipts of its body, if they are all that it lacks.
    pub(super) fn add_receipts(&mut self, hash: &BlockHash, executed: ExecutedBlock) {
        if let Some(block) = self.incomplete.get_mut(hash) {
            block.add(&executed.pages);
        }
        if self.try_complete(hash)
            && let Some(complete) = self.complete.get_mut(hash)
        {
            complete.executed_body = Some(executed);
        }
    }

    pub(super) fn take_executed_body(&mut self, hash: &BlockHash) -> Option<ExecutedBlock> {
        self.complete.get_mut(hash)?.executed_body.take()
    }

    /// Whether each block's round is within reach, and at most `extra_max` blocks are beyond the
    /// limits of their rounds.
    pub(super) fn is_bounded(
        &self,
        is_within_reach: impl Fn(Round) -> bool,
        extra_max: usize,
    ) -> bool {
        let complete = self.complete.values().filter_map(|complete| complete.round);
        let mut rounds: Vec<Round> = complete
            .chain(self.incomplete.values().map(|i| i.round))
            .collect();
        rounds.sort();
        let extra = |of_round: &[Round]| of_round.len().saturating_sub(BLOCKS_PER_ROUND_MAX);
        rounds.last().is_none_or(|last| is_within_reach(*last))
            && rounds.chunk_by(Round::eq).map(extra).sum::<usize>() <= extra_max
    }

    /// Assembles a block if it has all its transactions. Returns whether it did.
    pub(super) fn try_complete(&mut self, hash: &BlockHash) -> bool {
        let incomplete = self.incomplete.remove(hash);
        match incomplete {
            Some(incomplete) if incomplete.missing.is_empty() && !incomplete.too_large => {
                let round = incomplete.round;
                let (block, proposals) = incomplete.assemble();
                self.insert_proposed(Arc::new(block), Some(round), proposals);
                true
            }
            Some(incomplete) => {
                self.incomplete.insert(*hash, incomplete);
                false
            }
            None => false,
        }
    }
}
