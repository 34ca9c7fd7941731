//! The packets that travel on a direct stream.

use crate::feed::{FeedId, FeedPosition, FeedPositions};
use ledger::{
    certificate::VoteKind,
    codec::{self, CodecError},
    hash::BlockHash,
    units::{Height, Round, TimestampMs},
    validators::VALIDATORS_MAX,
};
use replica::message::{LinkNotice, MESSAGE_BYTES_MAX, Message, NOTICE_IDS_MAX};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Sets of votes that a router holds for one height.
pub const SETS_MAX: usize = 32;
/// The most bitmaps in a summary. They are those of the newest rounds.
pub const BITMAPS_MAX: usize = 128;
const ABSENCE_BYTES_MAX: usize = 15 << 10;
/// Proposals that a router holds for one height. Each may have 2 MiB.
pub const PROPOSALS_MAX: usize = 4;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Packet {
    Message(Message),
    /// Only keeps the numbers of the later variants.
    Unused,
    Notice(LinkNotice),
    /// The sender's height makes no progress, and it asks for the messages that it lacks.
    Holds(HeldSummary),
    Heartbeat(Heartbeat),
    Decided(DecidedBlock),
    /// The newest envelopes that the sender has of some feeds.
    Positions(FeedPositions),
    Room(RelayRoom),
}

/// What a node that relays a feed to validators tells its source about its own links.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelayRoom {
    pub feed: FeedId,
    /// The links can take `bytes` beyond this item.
    pub after: FeedPosition,
    pub bytes: u64,
    pub bytes_per_second: u64,
}

/// An item of the feed of blocks. Nothing in it is verified before the replica gets its messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DecidedBlock {
    /// `None` if the sender has fetched the block.
    pub proposal: Option<Message>,
    /// The certificate, as a set of votes.
    pub votes: Message,
    /// The feeds that have advanced since the previous block. They contain its transactions.
    pub positions: FeedPositions,
}

impl DecidedBlock {
    pub fn height(&self) -> Height {
        self.votes.height()
    }

    /// About the size of its encoding.
    pub fn bytes(&self) -> u64 {
        let proposal = match &self.proposal {
            Some(Message::Proposal(_, block)) => {
                size_of_val(&block.transactions[..]) + size_of_val(block.parent_signatures())
            }
            _ => 0,
        };
        let votes = size_of_val(self.votes.votes());
        let positions = self.positions.len() * size_of::<(FeedId, FeedPosition)>();
        (proposal + votes + positions) as u64
    }

    fn check_bounds(&self) -> Result<(), CodecError> {
        let has_right_kinds = matches!(self.votes, Message::RoundEnded(_))
            && matches!(self.proposal, None | Some(Message::Proposal(..)));
        if !has_right_kinds {
            return Err(CodecError::Malformed("a block has other messages".into()));
        }
        if self.positions.len() > VALIDATORS_MAX {
            return Err(too_long());
        }
        self.proposal.iter().try_for_each(Message::check_bounds)?;
        self.votes.check_bounds()
    }
}

/// The messages of one height that a node has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldSummary {
    pub height: Height,
    pub proposals: BTreeSet<(Round, BlockHash)>,
    /// Bit `i` stands for the vote of the height's `i`-th validator, in the order of addresses.
    pub votes: BTreeMap<VoteSubject, Vec<u8>>,
    pub sets: BTreeSet<SetSubject>,
}

pub type VoteSubject = (Round, VoteKind, Option<BlockHash>);

/// What a set of votes proves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SetSubject {
    Polka(Round),
    RoundEnded(Round, Option<BlockHash>),
    RoundSkipped(Round),
}

impl HeldSummary {
    fn is_bounded(&self) -> bool {
        self.proposals.len() <= PROPOSALS_MAX
            && self.sets.len() <= SETS_MAX
            && self.votes.len() <= BITMAPS_MAX
            && self
                .votes
                .values()
                .all(|bits| bits.len() <= VALIDATORS_MAX.div_ceil(8))
    }
}

/// What a node tells each peer every few seconds. Nothing in it is verified.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heartbeat {
    pub height: Height,
    pub earliest_block: Height,
    pub clock: TimestampMs,
    /// A fingerprint of the sender's newest evidence of double signing, or 0.
    pub evidence: u64,
    /// Whether the sender relies on validators to tell it who is absent.
    pub wants_absence: bool,
    /// The sender's encoded report of absent validators, if it has one and the receiver wants it.
    pub absence: Option<Vec<u8>>,
}

impl Packet {
    /// The label in metrics.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Message(Message::Vote(_)) => "vote",
            Self::Message(Message::Proposal(..)) => "proposal",
            Self::Message(_) => "vote_set",
            Self::Holds(_) => "summary",
            Self::Notice(_) | Self::Positions(_) | Self::Room(_) | Self::Unused => "notice",
            Self::Decided(_) => "block",
            Self::Heartbeat(_) => "heartbeat",
        }
    }

    /// Decodes a packet from a peer.
    ///
    /// # Errors
    /// [`CodecError`] if it is malformed, or a list in it is too long.
    pub fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        let packet = codec::decode(bytes, MESSAGE_BYTES_MAX)?;
        match &packet {
            Self::Message(message) => message.check_bounds()?,
            Self::Notice(notice) if notice.ids().len() > NOTICE_IDS_MAX => return Err(too_long()),
            Self::Holds(summary) if !summary.is_bounded() => return Err(too_long()),
            Self::Heartbeat(Heartbeat {
                absence: Some(report),
                ..
            }) if report.len() > ABSENCE_BYTES_MAX => {
                return Err(too_long());
            }
            Self::Decided(block) => block.check_bounds()?,
            Self::Positions(all) if all.len() > VALIDATORS_MAX => return Err(too_long()),
            _ => {}
        }
        Ok(packet)
    }
}

pub(crate) fn too_long() -> CodecError {
    CodecError::Malformed("a list is too long".into())
}
