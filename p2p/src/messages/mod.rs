//! Requests between nodes, and their answers. Payloads that belong to other crates are opaque bytes here. The requester
//! decodes and verifies them.

use ledger::{
    codec,
    envelope::NodeCertificate,
    hash::{BlockHash, ChainId, Hash, StateRoot, TxId},
    units::{Height, Round, TimestampMs},
};
use serde::{Deserialize, Serialize};

/// The maximum number of blocks in one answer. More would not fit anyway, and no peer may make a node read its whole
/// log at once.
pub const BLOCKS_ASKED_MAX: u32 = 256;
/// The maximum number of transactions in one request: those of a full block, and their ids fit into a request.
pub const BODIES_ASKED_MAX: usize = 4096;
/// After this many bytes no further transaction is added to an answer. The requester then asks again for the rest. The
/// whole answer is held in memory, and a few answers per second are enough to follow the fastest chain.
pub const BODIES_BYTES_MAX: usize = 1 << 20;
/// The maximum number of approvals in one request: one of each validator.
pub const APPROVALS_SENT_MAX: usize = ledger::validators::VALIDATORS_MAX;
/// The maximum number of certificates in one request: one of each validator.
pub const CERTIFICATES_SENT_MAX: usize = ledger::validators::VALIDATORS_MAX;
/// The maximum number of records in one answer: those of the members, and of two validator sets with stand-ins.
pub const RECORDS_SENT_MAX: usize =
    ledger::members::MEMBERS_MAX + 4 * ledger::validators::VALIDATORS_MAX;
/// The size of each part of a file but the last.
pub const FILE_PART_BYTES: usize = 512 << 10;
/// The maximum number of snapshots in a status. A node keeps only a few.
pub const SNAPSHOTS_OFFERED_MAX: usize = 64;
/// The maximum number of addresses in the answer to [`WireRequest::Peers`].
pub(crate) const PEERS_PER_ANSWER_MAX: usize = 32;
pub(crate) const PEERS_BYTES_MAX: u32 = 8 << 10;

/// Bytes that another crate encodes and decodes.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Payload(#[serde(with = "codec::bytes")] pub Vec<u8>);

impl std::fmt::Debug for Payload {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Payload({} bytes)", self.0.len())
    }
}

impl From<Vec<u8>> for Payload {
    fn from(bytes: Vec<u8>) -> Self {
        Self(bytes)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// The peer's height, and the data that it has.
    Status,
    /// Committed blocks, starting at `from`.
    Blocks {
        from: Height,
        /// The maximum number of blocks, up to [`BLOCKS_ASKED_MAX`].
        max: u32,
    },
    /// The transactions with these ids, up to [`BODIES_ASKED_MAX`].
    Bodies {
        /// The ids in strictly ascending order. Without this rule, repeated ids would give a small request a large
        /// answer.
        ids: Vec<TxId>,
    },
    Proposal {
        height: Height,
        round: Round,
        block: BlockHash,
    },
    /// The manifest of a snapshot.
    Manifest { id: Hash },
    Chunk {
        /// The chunk's id, which is the hash of its subtree.
        id: Hash,
        /// An older chunk that the requester has. The answer may be a patch on it.
        base: Option<Hash>,
    },
    /// The state root after the block of a height.
    Root { height: Height },
    /// The data that a light client needs to verify a block's header.
    Light { height: Height },
    /// Passes on approvals of an upgrade, up to [`APPROVALS_SENT_MAX`].
    Approvals(Vec<Payload>),
    /// The validators whose votes the peer misses.
    Absence,
    /// The time on the peer's clock.
    Clock,
    /// Passes on which nodes stand for validators, up to [`CERTIFICATES_SENT_MAX`].
    Certificates(Vec<NodeCertificate>),
    /// The signed records of the validators and members.
    Records,
    /// The [`FILE_PART_BYTES`] of a file from `offset` on.
    File { file: ChainFile, offset: u64 },
}

/// What a new node needs besides a snapshot and blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ChainFile {
    Genesis,
    /// Describes the past of a restored chain.
    PastOffer,
    PastBlocks,
}

/// The answer to the [`Request`] of the same name, or [`Response::Pruned`]. The maximum encoded size is
/// [`crate::RESPONSE_BYTES_MAX`], and less for some kinds (status 64 KiB, light 128 KiB, bodies, proposal, manifest and
/// chunk 8 MiB).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Response {
    /// The peer's own report about its data.
    Status(Box<Status>),
    /// The blocks in order, starting at the requested height. Empty if the peer does not have that block yet.
    Blocks(Vec<Payload>),
    /// The requested transactions that the peer has, in the requested order, up to [`BODIES_BYTES_MAX`].
    Bodies(Vec<Payload>),
    /// The proposal; `None` if the peer does not have it.
    Proposal(Option<Payload>),
    /// The manifest; `None` if the peer does not have it.
    Manifest(Option<Payload>),
    /// The chunk, whole or as a patch on the requested base; `None` if the peer does not have it.
    Chunk(Option<Payload>),
    /// The state root; `None` if the peer does not have it.
    Root(Option<StateRoot>),
    /// The header, certificate and validators; `None` if the peer does not have them.
    Light(Option<Payload>),
    /// The peer has already deleted the requested data.
    Pruned {
        /// The lowest height for which the peer still has this kind of data (blocks, roots or states).
        earliest: Height,
    },
    /// The peer has received the approvals.
    Approvals,
    /// The peer's report; `None` if it does not know from the votes who is absent.
    Absence(Option<Payload>),
    Clock(TimestampMs),
    /// The peer has received the certificates.
    Certificates,
    Records(Vec<Payload>),
    /// Only the last part is shorter than [`FILE_PART_BYTES`]. `None` if the peer lacks the file.
    File(Option<Payload>),
}

/// A node's report about itself. Nothing in it is verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    pub chain: ChainId,
    /// Always [`crate::NAME_VERSION`].
    pub version: u32,
    /// The height of the last committed block.
    pub height: Height,
    /// The height of the first stored block. Without stored blocks, this is `height` + 1.
    pub earliest_block: Height,
    /// The header and certificate of the last block, encoded; `None` at genesis. The receiver must verify them.
    pub head: Option<Payload>,
    /// The node's snapshots, newest first, up to [`SNAPSHOTS_OFFERED_MAX`].
    pub snapshots: Vec<SnapshotOffer>,
    /// The newest evidence of a validator that signed conflicting messages, encoded. The receiver must verify it.
    pub evidence: Option<Payload>,
}

/// A snapshot that a node has completely.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotOffer {
    pub height: Height,
    pub manifest: Hash,
    pub root: StateRoot,
    /// The size of the state in bytes, not verified.
    pub bytes: u64,
    /// The number of chunks, not verified.
    pub chunks: u32,
}

impl Request {
    /// The maximum size of the answer in bytes, so that a peer cannot make the requester receive more.
    pub(crate) fn answer_bytes_max(&self) -> u32 {
        match self {
            Self::Root { .. } | Self::Approvals(_) | Self::Clock | Self::Certificates(_) => 1 << 10,
            Self::File { .. } => 1 << 20,
            Self::Records => 4 << 20,
            Self::Absence => 16 << 10,
            Self::Status => 64 << 10,
            Self::Light { .. } => 128 << 10,
            Self::Bodies { .. } | Self::Proposal { .. } | Self::Chunk { .. } => 8 << 20,
            Self::Blocks { .. } | Self::Manifest { .. } => crate::RESPONSE_BYTES_MAX,
        }
    }

    /// Whether the request is within the limits that its type does not enforce. Both sides check this.
    pub(crate) fn is_bounded(&self) -> bool {
        match self {
            Self::Blocks { max, .. } => *max <= BLOCKS_ASKED_MAX,
            Self::Approvals(approvals) => approvals.len() <= APPROVALS_SENT_MAX,
            Self::Certificates(all) => all.len() <= CERTIFICATES_SENT_MAX,
            Self::Bodies { ids } => ids.len() <= BODIES_ASKED_MAX && ids.is_sorted_by(|a, b| a < b),
            Self::Status
            | Self::Absence
            | Self::Clock
            | Self::Records
            | Self::File { .. }
            | Self::Proposal { .. }
            | Self::Manifest { .. }
            | Self::Chunk { .. }
            | Self::Root { .. }
            | Self::Light { .. } => true,
        }
    }

    /// Whether `response` answers this request: it has the right kind, and no more items than requested.
    pub(crate) fn is_answered_by(&self, response: &Response) -> bool {
        match (self, response) {
            (Self::Status, Response::Status(status)) => {
                status.snapshots.len() <= SNAPSHOTS_OFFERED_MAX
            }
            (Self::Blocks { max, .. }, Response::Blocks(blocks)) => {
                u32::try_from(blocks.len()).is_ok_and(|count| count <= *max)
            }
            (Self::Bodies { ids }, Response::Bodies(bodies)) => bodies.len() <= ids.len(),
            (Self::Records, Response::Records(all)) => all.len() <= RECORDS_SENT_MAX,
            (Self::File { .. }, Response::File(part)) => part
                .as_ref()
                .is_none_or(|part| part.0.len() <= FILE_PART_BYTES),
            (Self::Proposal { .. }, Response::Proposal(_))
            | (Self::Manifest { .. }, Response::Manifest(_))
            | (Self::Chunk { .. }, Response::Chunk(_))
            | (Self::Root { .. }, Response::Root(_))
            | (Self::Light { .. }, Response::Light(_))
            | (Self::Absence, Response::Absence(_))
            | (Self::Clock, Response::Clock(_))
            | (Self::Certificates(_), Response::Certificates)
            | (Self::Approvals(_), Response::Approvals) => true,
            (Self::Blocks { .. } | Self::Root { .. }, Response::Pruned { .. }) => true,
            _ => false,
        }
    }
}

/// The request that is sent: one from the node, or one of this crate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum WireRequest {
    Node(Request),
    /// The addresses of the peers that the receiver is connected to.
    Peers,
    /// A request of the node, with the size that its link carries in about a second.
    Sized {
        request: Request,
        bytes: u32,
    },
}

/// The answer to a [`WireRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum WireResponse {
    Node(Response),
    /// Addresses with peer ids in libp2p's binary form, up to [`PEERS_PER_ANSWER_MAX`].
    Peers(Vec<Payload>),
}

#[cfg(test)]
mod tests;
