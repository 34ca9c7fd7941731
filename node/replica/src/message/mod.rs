//! The consensus messages between replicas, and the records of the write-ahead log, in the canonical encoding.
//!
//! A proposal contains the block's header and the *ids* of its transactions. Peers usually have the transactions, and request the missing
//! ones.

use super::malachite_context as types;
use arc_malachitebft_core_types as core;
use ledger::{
    block::{Block, Header, UnverifiedBlock},
    certificate::{BlockProposal, Certificate, CommitSignature, Vote},
    codec::{self, CodecError},
    hash::{Address, BlockHash, TxId},
    keys::Signature,
    units::{Height, Round},
};
use serde::{Deserialize, Serialize};

/// The maximum size of an encoded message: the ids of the largest block, and some room.
pub const MESSAGE_BYTES_MAX: usize = 4 << 20;
pub const PROPOSAL_TRANSACTIONS_MAX: usize = 64 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedVote {
    pub vote: Vote,
    pub signature: Signature,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedProposal {
    pub proposal: BlockProposal,
    pub signature: Signature,
}

/// A block with its transactions' ids instead of their bodies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompactBlock {
    pub header: Header,
    /// The transactions' ids, in order.
    pub transactions: Vec<TxId>,
    pub parent_certificate: Option<Certificate>,
}

impl CompactBlock {
    pub fn parent_signatures(&self) -> &[CommitSignature] {
        let certificate = self.parent_certificate.as_ref();
        certificate.map_or(&[], |certificate| &certificate.signatures)
    }
}

impl From<&Block> for CompactBlock {
    fn from(block: &Block) -> Self {
        Self {
            header: block.header.clone(),
            transactions: block.transactions.iter().map(|t| t.id()).collect(),
            parent_certificate: block.parent_certificate.clone(),
        }
    }
}

/// Votes that justify a round: a quorum's prevotes for a block, or enough votes to leave a round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteSet(pub Vec<SignedVote>);

impl VoteSet {
    /// The block that all votes are for, if there is one.
    pub fn common_block(&self) -> Option<BlockHash> {
        let block = self.0.first()?.vote.block;
        block.filter(|_| self.0.iter().all(|signed| signed.vote.block == block))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    Vote(SignedVote),
    Proposal(SignedProposal, Box<CompactBlock>),
    /// A quorum's prevotes for a block in one round.
    Polka(VoteSet),
    /// A quorum's precommits in one round. They let a replica leave the round.
    RoundEnded(VoteSet),
    /// Votes of more than a third of the power in a later round. They let a replica skip to it.
    RoundSkipped(VoteSet),
}

impl Message {
    /// Decodes a message from a peer.
    ///
    /// # Errors
    /// [`CodecError`] if the message is malformed, or a list in it is too long.
    pub fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        let message: Self = codec::decode(bytes, MESSAGE_BYTES_MAX)?;
        message.check_bounds().map(|()| message)
    }

    pub fn check_bounds(&self) -> Result<(), CodecError> {
        let bounded = match self {
            Self::Vote(_) => true,
            Self::Proposal(_, block) => {
                block.transactions.len() <= PROPOSAL_TRANSACTIONS_MAX
                    && block.parent_signatures().len() <= ledger::validators::VALIDATORS_MAX
            }
            Self::Polka(votes) | Self::RoundEnded(votes) | Self::RoundSkipped(votes) => {
                (1..=2 * ledger::validators::VALIDATORS_MAX).contains(&votes.0.len())
            }
        };
        if bounded {
            Ok(())
        } else {
            Err(CodecError::Malformed("a list is empty or too long".into()))
        }
    }

    pub fn votes(&self) -> &[SignedVote] {
        match self {
            Self::Vote(vote) => std::slice::from_ref(vote),
            Self::Proposal(..) => &[],
            Self::Polka(votes) | Self::RoundEnded(votes) | Self::RoundSkipped(votes) => &votes.0,
        }
    }

    pub fn height(&self) -> Height {
        match self {
            Self::Vote(v) => v.vote.height,
            Self::Proposal(p, _) => p.proposal.height,
            Self::Polka(votes) | Self::RoundEnded(votes) | Self::RoundSkipped(votes) => {
                votes.0.first().map_or(Height::GENESIS, |v| v.vote.height)
            }
        }
    }
}

/// The most ids in a [`LinkNotice`].
pub const NOTICE_IDS_MAX: usize = 1024;
/// The bytes of transactions after which no further one is sent again at the same time.
pub const REPEATED_BYTES_MAX: u64 = 256 << 10;

/// What a node tells one peer about the transactions on their link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LinkNotice {
    /// The sender has sent these transactions a while ago, and they are still pending.
    Have(Vec<TxId>),
    /// The sender lacks these of them.
    Want(Vec<TxId>),
    /// Whether the sender is catching up, and wants no envelopes.
    Pause(bool),
    /// Whether envelopes for the receiver wait for the link.
    Backlog(bool),
}

impl LinkNotice {
    pub fn ids(&self) -> &[TxId] {
        match self {
            Self::Have(ids) | Self::Want(ids) => ids,
            Self::Pause(_) | Self::Backlog(_) => &[],
        }
    }
}

/// A record in the write-ahead log: something that the node must know again after a crash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WalRecord {
    /// A vote of this node or another one.
    Vote(SignedVote),
    /// A proposal of this node or another one.
    Proposal(SignedProposal),
    /// A complete block, written before the first vote on it.
    Block(Box<UnverifiedBlock>),
    /// Whether a proposed block is valid.
    Validated {
        /// The round in which the block was proposed.
        round: Round,
        /// The earlier round in which a quorum prevoted the block, if any.
        valid_round: Option<Round>,
        proposer: Address,
        block: BlockHash,
        valid: bool,
        /// Whether the block came from block sync.
        synced: bool,
    },
    /// A timeout that consensus has reacted to.
    Timeout { kind: TimeoutKind, round: Round },
    /// A quorum's prevotes that arrived in one message.
    Polka(VoteSet),
}

impl WalRecord {
    /// The encoding of [`Self::Block`], which is the third variant.
    pub(crate) fn encode_block(block: &Block) -> Vec<u8> {
        block.encode_between(&2_u32, &())
    }
}

/// Timeouts that change how a replica votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TimeoutKind {
    /// There was no proposal in time.
    Propose,
    /// The prevotes have no quorum for one block.
    Prevote,
    /// The precommits have no quorum for one block.
    Precommit,
    /// It is time to repeat messages.
    Rebroadcast,
    /// The time to collect further precommits is over.
    FinalizeHeight,
}

impl From<SignedVote> for core::SignedVote<types::Chain> {
    fn from(v: SignedVote) -> Self {
        core::SignedMessage::new(v.vote.into(), v.signature)
    }
}

impl From<SignedProposal> for core::SignedProposal<types::Chain> {
    fn from(p: SignedProposal) -> Self {
        core::SignedMessage::new(p.proposal.into(), p.signature)
    }
}

/// Converts the library's signed vote. `None` if it has no round.
pub fn from_core_vote(vote: &core::SignedVote<types::Chain>) -> Option<SignedVote> {
    Some(SignedVote {
        vote: vote.message.to_ledger()?,
        signature: vote.signature,
    })
}

/// Converts the library's signed proposal. `None` if it has no round.
pub fn from_core_proposal(proposal: &core::SignedProposal<types::Chain>) -> Option<SignedProposal> {
    let signature = proposal.signature;
    Some(SignedProposal {
        proposal: proposal.message.to_ledger()?,
        signature,
    })
}

#[cfg(test)]
mod tests;
