//! Executes a whole block, and compares the result with its header.

use super::{ExecutedBlock, Execution, Inadmissible, Progress, protocol_10::carried_by_step};
use crate::{
    block::{Block, Header},
    hash::{StateRoot, TxId, ValidatorSetHash},
    state::State,
    transaction::VerifiedTransaction,
    units::{Height, TimestampMs},
    upgrade::UpgradeError,
};

/// Why a block is invalid after its parent.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidBlock {
    #[error("the block has height {found}, expected {expected}")]
    Height { found: Height, expected: Height },
    #[error("the block's transactions have {found} bytes, at most {max} are allowed")]
    TooLarge { found: u64, max: u64 },
    #[error("transaction {id} may not be in the block: {why}")]
    Transaction { id: TxId, why: Inadmissible },
    #[error("the header says {what} {claimed}, execution finds {found}")]
    Mismatch {
        what: &'static str,
        claimed: crate::hash::Hash,
        found: crate::hash::Hash,
    },
    #[error("the block may not upgrade the protocol: {0}")]
    Upgrade(#[from] UpgradeError),
    #[error("the header says protocol version {claimed}, the version in force is {found}")]
    Protocol { claimed: u32, found: u32 },
    /// Fuel and receipts limit only the transactions that use programs.
    #[error("the block has used up its fuel, room for receipts or reads before transaction {0}")]
    NoFuel(TxId),
    #[error("the block does not end with the receipts or the step that execution finds")]
    Receipts,
}

impl<'a> Execution<'a> {
    /// Executes a whole block and compares the result with its header.
    pub fn run(parent: &'a State, block: &Block) -> Result<ExecutedBlock, InvalidBlock> {
        let (found, expected) = (block.header.height, parent.height().next());
        if found != expected {
            return Err(InvalidBlock::Height { found, expected });
        }
        Self::run_body_at(parent, &block.transactions, block.header.time)?.compared_with(block)
    }

    /// Like [`Self::run_body_at`], for transactions that do not read the time.
    pub fn run_body(
        parent: &'a State,
        transactions: &[VerifiedTransaction],
    ) -> Result<ExecutedBlock, InvalidBlock> {
        Self::run_body_at(parent, transactions, TimestampMs(0))
    }

    /// Executes the transactions of a block of this time, whatever its header and its receipts say.
    /// Receipts take none of the block's bytes.
    pub fn run_body_at(
        parent: &'a State,
        transactions: &[VerifiedTransaction],
        time: TimestampMs,
    ) -> Result<ExecutedBlock, InvalidBlock> {
        Self::run_body_observed(parent, transactions, time, &mut |_| ())
    }

    /// Like [`Self::run_body_at`], and calls `after_each` with each transaction that it has run.
    pub fn run_body_observed(
        parent: &'a State,
        transactions: &[VerifiedTransaction],
        time: TimestampMs,
        after_each: &mut dyn FnMut(&VerifiedTransaction),
    ) -> Result<ExecutedBlock, InvalidBlock> {
        let (transactions, pages) = split_pages(transactions);
        let approvals = transactions.iter().map_while(|t| t.approved_protocol());
        let (approvals, transactions) = transactions.split_at(approvals.count());
        let mut execution = Self::with_approvals(parent, approvals)?.at(time);
        let found = transactions.iter().map(|t| t.encoded_bytes()).sum();
        let max = parent.parameters().block_bytes_max;
        if found > max {
            return Err(InvalidBlock::TooLarge { found, max });
        }
        execution.changed.reserve(2 * transactions.len());
        for (position, transaction) in transactions.iter().enumerate() {
            execution.look_ahead(transactions[position..].iter());
            let lacks_fuel = !execution.has_room_for_programs() && transaction.uses_programs();
            if lacks_fuel || execution.progress_of(transaction)? != Progress::Applied {
                return Err(InvalidBlock::NoFuel(transaction.id()));
            }
            after_each(transaction);
        }
        if let Some(long) = carried_by_step(pages) {
            if execution.limit.has_sent_transactions
                || execution.progress_of(&long)? != Progress::Stepped
            {
                return Err(InvalidBlock::Receipts);
            }
            after_each(&long);
        }
        Ok(execution.finish())
    }

    fn progress_of(&mut self, transaction: &VerifiedTransaction) -> Result<Progress, InvalidBlock> {
        let id = transaction.id();
        self.offer(transaction)
            .map_err(|why| InvalidBlock::Transaction { id, why })
    }
}

impl ExecutedBlock {
    /// Compares this with the header and the receipts of the block whose body was
    /// [executed](Execution::run_body_at).
    pub fn compared_with(self, block: &Block) -> Result<Self, InvalidBlock> {
        check_header(&block.header, &self)?;
        if split_pages(&block.transactions).1 != self.pages {
            return Err(InvalidBlock::Receipts);
        }
        Ok(self)
    }
}

/// The transactions that are executed, and the receipts or the step after them.
fn split_pages(all: &[VerifiedTransaction]) -> (&[VerifiedTransaction], &[VerifiedTransaction]) {
    let pages = all
        .iter()
        .rev()
        .take_while(|t| t.role().is_made_by_execution());
    all.split_at(all.len() - pages.count())
}

fn check_header(header: &Header, executed: &ExecutedBlock) -> Result<(), InvalidBlock> {
    let (claimed, found) = (header.protocol_version, executed.state.protocol_version());
    if claimed != found {
        return Err(InvalidBlock::Protocol { claimed, found });
    }
    let sets = executed.state.validators();
    let (root, current, next): (StateRoot, ValidatorSetHash, ValidatorSetHash) =
        (executed.state.root(), sets.current.hash(), sets.next.hash());
    let claims = [
        ("validators", header.validators.into(), current.into()),
        (
            "next validators",
            header.next_validators.into(),
            next.into(),
        ),
        (
            "transaction ids",
            header.transaction_ids.into(),
            executed.transaction_ids().into(),
        ),
        (
            "transactions root",
            header.transactions_root.into(),
            executed.transactions_root().into(),
        ),
        ("state root", header.state_root.into(), root.into()),
    ];
    for (what, claimed, found) in claims {
        if claimed != found {
            return Err(InvalidBlock::Mismatch {
                what,
                claimed,
                found,
            });
        }
    }
    Ok(())
}
