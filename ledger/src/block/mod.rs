//! Blocks: a header with the state root after the block, the transactions, and the certificate of the parent block.
//!
//! The hash of a block is the hash of its header. The header names everything that the block's validity depends on: the parent,
//! the transactions with their outcomes, the resulting state, and the validators of this height and the next.
//!
//! The rules for what a header must contain are in [`rules`].

pub mod rules;
#[cfg(test)]
mod tests;
mod transaction_tree;

pub use transaction_tree::{TransactionPath, TransactionTree, transactions_root};

use crate::{
    certificate::Certificate,
    codec::{self, CodecError},
    hash::{
        Address, BlockHash, CertificateHash, ChainId, Domain, StateRoot, TransactionIdsHash,
        TransactionsRoot, TxId, ValidatorSetHash, hash,
    },
    outcome::Outcome,
    transaction::{SignedTransaction, TransactionError, VerifiedTransaction, verify_batch},
    units::{Height, Round, TimestampMs},
    untrusted::Untrusted,
};
use serde::{Deserialize, Serialize};

/// The most bytes that an encoded block, with its certificate, may have when it is read from a peer or a disk.
pub const BLOCK_BYTES_MAX: usize = 20 << 20;

/// The part of a block that its hash covers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    /// The version of the [rules](crate::protocol) under which the block is executed.
    pub protocol_version: u32,
    pub chain: ChainId,
    /// The first block has height 1.
    pub height: Height,
    /// The round in which the block was first proposed. It keeps this round when it is proposed again.
    pub round: Round,
    /// The hash of the previous block; all zeros in the first block.
    pub parent: BlockHash,
    /// The hash of the certificate of the previous block, which this block contains; all zeros in the first block.
    pub parent_certificate: CertificateHash,
    /// The time that the proposer claims. It is later than the parent's. Programs can read it.
    pub time: TimestampMs,
    pub proposer: Address,
    /// The hash of the list of transaction ids. A node that has a list of ids can check at once whether it is this block's.
    pub transaction_ids: TransactionIdsHash,
    /// The Merkle root over the transactions and their outcomes.
    pub transactions_root: TransactionsRoot,
    /// The root of the whole state after this block.
    pub state_root: StateRoot,
    /// The validators who vote on this block.
    pub validators: ValidatorSetHash,
    /// The validators who vote on the next block.
    pub next_validators: ValidatorSetHash,
}

impl Header {
    pub fn hash(&self) -> BlockHash {
        hash(Domain::Header, &codec::encode(self)).into()
    }
}

/// A block whose transactions are verified. Whether the whole block is valid is known only after its execution.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    pub header: Header,
    /// In the order of execution.
    pub transactions: Vec<VerifiedTransaction>,
    /// The proof that the parent is final; `None` in the first block.
    pub parent_certificate: Option<Certificate>,
}

impl Block {
    pub fn hash(&self) -> BlockHash {
        self.header.hash()
    }

    /// The encodings of `before`, of the [`UnverifiedBlock`] and of `after`, without cloning the
    /// transactions.
    pub fn encode_between(&self, before: &impl Serialize, after: &impl Serialize) -> Vec<u8> {
        let transactions = Vec::from_iter(self.transactions.iter().map(|t| t.signed()));
        // Room for an outcome of each transaction, the header and two certificates.
        let bytes = self.transactions.iter().map(|t| t.encoded_bytes() + 16);
        let expected = usize::try_from(bytes.sum::<u64>()).unwrap_or(0) + 4096;
        let block = (&self.header, transactions, &self.parent_certificate);
        codec::encode_expecting(&(before, block, after), expected)
    }

    pub fn to_unverified(&self) -> UnverifiedBlock {
        UnverifiedBlock {
            header: self.header.clone(),
            transactions: self
                .transactions
                .iter()
                .map(|t| t.signed().clone())
                .collect(),
            parent_certificate: self.parent_certificate.clone(),
        }
    }
}

/// A block as it is stored and sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnverifiedBlock {
    pub header: Header,
    pub transactions: Vec<SignedTransaction>,
    pub parent_certificate: Option<Certificate>,
}

impl UnverifiedBlock {
    /// Verifies the size, the chain and the signature of each transaction.
    pub fn verify_transactions(self, chain: &ChainId) -> Result<Block, BlockError> {
        let untrusted = self.transactions.into_iter().map(Untrusted::new).collect();
        let transactions = verify_batch(untrusted, chain)
            .into_iter()
            .enumerate()
            .map(|(index, t)| t.map_err(|source| BlockError::Transaction { index, source }))
            .collect::<Result<_, _>>()?;
        Ok(Block {
            header: self.header,
            transactions,
            parent_certificate: self.parent_certificate,
        })
    }

    /// Converts a block from this node's own log or write-ahead log without verifying its signatures again. This node verified
    /// them before it wrote the block. Executing the block still checks its transactions and its state root.
    ///
    /// The type does not show where a block came from, so `tests/tests/tidy/` lists the files that may call this.
    pub fn from_own_log(self) -> Block {
        Block {
            header: self.header,
            transactions: VerifiedTransaction::from_own_log(self.transactions),
            parent_certificate: self.parent_certificate,
        }
    }
}

/// A block with the certificate that makes it final and the outcomes of its transactions. This is what the log stores and peers
/// send.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommittedBlock {
    pub block: UnverifiedBlock,
    pub certificate: Certificate,
    /// The outcome of each transaction, in order, so that an index can be built without executing anything. The header proves the
    /// codes ([`verified_outcomes`](Self::verified_outcomes)), but not the numbers beside them.
    pub outcomes: Vec<Outcome>,
}

impl CommittedBlock {
    pub fn decode(bytes: &[u8]) -> Result<Untrusted<Self>, CodecError> {
        codec::decode(bytes, BLOCK_BYTES_MAX).map(Untrusted::new)
    }

    /// Decodes a block that this node has logged, without checking again that its encoding is canonical.
    pub fn from_log(payload: &[u8]) -> Result<Self, CodecError> {
        codec::decode_unchecked(payload, BLOCK_BYTES_MAX)
    }

    /// Decodes only the header of a block that this node has logged.
    pub fn logged_header(payload: &[u8]) -> Result<Header, CodecError> {
        codec::decode_first(payload)
    }

    /// The transaction ids with their outcomes. Checks the outcome codes against the transactions root in the header.
    pub fn verified_outcomes(&self) -> Result<Vec<(TxId, Outcome)>, BlockError> {
        let ids = SignedTransaction::ids(&self.block.transactions).into_iter();
        let (found, expected) = (self.outcomes.len(), ids.len());
        if found != expected {
            return Err(BlockError::OutcomeCount { found, expected });
        }
        let outcomes: Vec<_> = ids.zip(self.outcomes.iter().copied()).collect();
        let found = transactions_root(outcomes.iter().map(|(id, outcome)| (*id, outcome)));
        let claimed = self.block.header.transactions_root;
        if found != claimed {
            return Err(BlockError::Outcomes { claimed, found });
        }
        Ok(outcomes)
    }
}

impl Untrusted<CommittedBlock> {
    /// Checks that the transactions and the parent's certificate are those that the header names.
    ///
    /// This does not check whether they are valid: [`UnverifiedBlock::verify_transactions`] verifies the transactions, consensus
    /// verifies the certificate, and execution checks the rest of the header.
    pub fn verify_body(self) -> Result<CommittedBlock, rules::HeaderError> {
        let UnverifiedBlock {
            header,
            transactions,
            parent_certificate,
        } = &self.claim().block;
        let ids = SignedTransaction::ids(transactions);
        header.check_body(ids, parent_certificate.as_ref())?;
        Ok(self.into_verified())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertifiedHeader {
    pub header: Header,
    pub certificate: Certificate,
}

/// Why a block is refused before it is executed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BlockError {
    #[error("transaction {index} of the block: {source}")]
    Transaction {
        index: usize,
        source: TransactionError,
    },
    #[error("the block has {found} outcomes for {expected} transactions")]
    OutcomeCount { found: usize, expected: usize },
    #[error(
        "the header says transactions root {claimed}, the transactions and their outcomes give {found}"
    )]
    Outcomes {
        claimed: TransactionsRoot,
        found: TransactionsRoot,
    },
}

pub fn transaction_ids_hash(ids: impl IntoIterator<Item = TxId>) -> TransactionIdsHash {
    let ids = Vec::from_iter(ids.into_iter().map(|id| id.0));
    hash(Domain::TransactionIds, ids.as_flattened()).into()
}
