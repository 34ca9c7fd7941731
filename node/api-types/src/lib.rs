//! The JSON documents and the paths of the API. Clients read answers with the same types that the node writes them with.
//!
//! **Internal.** Use these types through `tintype-client`, which keeps them stable.
//!
//! Hashes, keys and signatures are lower-case hex. Heights, amounts and other quantities are numbers. Later versions may add fields, so
//! clients must ignore fields they do not know.

mod absence;
mod attestations;
mod events;
mod facts;
mod inclusion;
mod key_range;
mod key_token;
mod lists;
mod members;
mod movements;
mod network;
mod nodes;
mod operations;
mod past;
pub mod paths;
mod pictures;
mod programs;
mod references;
mod remedies;
mod snapshots;
mod state_entries;
mod states;
mod sync;
mod testnet_faults;
mod time;
mod to_sign;
mod transactions;
mod upgrade;

pub use absence::{
    Absence, AbsentValidator, FaultTolerance, Outage, Outages, StatusDocument, StatusWithAbsence,
};
pub use attestations::{Attestations, SignedRoot};
pub use events::{Alarm, BlockEvent, Event, EventPosition, Lagged};
pub use facts::{
    BlockEventFacts, BlockFacts, ErrorFacts, Extended, PlacedAction, TransactionFacts, TypedAction,
};
pub use inclusion::{InclusionProof, ReceiptPageProof, TransactionProof};
pub use key_range::{ProvenRecord, RecordRange};
pub use key_token::KeyToken;
pub use lists::{Accounts, ListedAccount, ListedSpace, SpaceSummary, Spaces};
pub use members::{ConnectedPeer, Members, Peers, SignerStatus};
pub use movements::{AccountMovements, Movement, MovementsById, PlacedMovement};
pub use network::{ChartSample, Charts, ExtendedNetwork, Network, NetworkFacts, NetworkNode};
pub use nodes::{ListedNode, Nodes};
pub use operations::{History, Operation, RecordKey, TransactionContent, TransactionDetail};
pub use past::{HeightRange, PastHeights};
pub use pictures::{NodePart, Picture, PictureList, PictureTransactions};
pub use programs::{
    BlockWithReceipts, CallResult, ExactJson, ProgramError, ProgramEvent, QueryResult, Receipt,
};
pub use references::{ChainUnit, Reference};
pub use remedies::{Remedy, RemedyKind, RemedyValidator};
pub use snapshots::{FailedSnapshot, Snapshot, SnapshotDetail, SnapshotList, Snapshots};
pub use state_entries::{EntryChange, decode_entry, entry_name};
pub use states::{StateParts, StateRange};
pub use sync::{Backfill, Origin, SyncProgress};
pub use testnet_faults::{ChangedBalance, Partition, SlowLink, TestnetFault};
pub use time::parse_time;
pub use to_sign::{InvalidOperation, OperationError};
pub use transactions::{
    DryRun, PendingTransactions, Submission, TransactionAnswer, TransactionStatusKind,
    WithFailedOperation,
};
pub use upgrade::{Upgrade, UpgradeApproval, UpgradeValidator};

use ledger::{
    block::Header,
    certificate::Certificate,
    genesis::Parameters,
    hash::{Address, BlockHash, ChainId, Hash, StateRoot, TxId},
    keys::PublicKey,
    state::{Code, entries, tree::Place},
    units::{Amount, Height, Nonce, Power, Round, TimestampMs, Version},
    validators::ValidatorSet,
};
use serde::{Deserialize, Serialize};

// The documents as nodes send them.
pub type ExtendedAnswer = Extended<TransactionAnswer, TransactionFacts>;
pub type ExtendedDryRun = Extended<DryRun, TransactionFacts>;
pub type ExtendedDetail = Extended<TransactionDetail, TransactionFacts>;
pub type ExtendedBlock = Extended<Block, BlockFacts>;
pub type ExtendedBlockEvent = Extended<BlockEvent, BlockEventFacts>;
pub type ExtendedError = Extended<ErrorBody, ErrorFacts>;

/// Raw bytes, in the description of the API.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[cfg_attr(feature = "schema", schema(value_type = String, format = Binary))]
pub struct Bytes(pub Vec<u8>);

/// The answer to a failed request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ErrorDocument {
    #[cfg_attr(feature = "schema", schema(value_type = ExtendedError))]
    pub error: ErrorBody,
    /// With `?proof=true`: the proof that the requested entry does not exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub absence: Option<Box<StateProof>>,
}

/// An error, for programs and for people.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ErrorBody {
    /// A stable `snake_case` code.
    #[cfg_attr(feature = "schema", schema(example = "not_found"))]
    pub code: String,
    /// What went wrong.
    pub message: String,
    /// What to do about it.
    pub help: String,
}

/// The process is running.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Health {
    /// Always `ok`.
    #[cfg_attr(feature = "schema", schema(example = "ok"))]
    pub status: String,
}

/// The node follows the chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Ready {
    /// Always `true`: a node that is not ready answers with an error.
    pub ready: bool,
    /// The last committed height.
    #[cfg_attr(feature = "schema", schema(value_type = u64))]
    pub height: Height,
}

/// The state of the node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Status {
    /// The node's name in its configuration.
    pub name: String,
    /// Version of the binary.
    pub version: String,
    /// The node's public key.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub public_key: PublicKey,
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub chain_id: ChainId,
    pub chain_name: String,
    /// Whether the node is a validator of the next height.
    pub validator: bool,
    /// Whether the node votes. False on a validator that lost its data and does not know yet what it signed before.
    pub voting: bool,
    /// Whether the node follows the chain.
    pub ready: bool,
    /// The last committed height.
    #[cfg_attr(feature = "schema", schema(value_type = u64))]
    pub height: Height,
    /// Hash of the last committed block; null at genesis.
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub block_hash: Option<BlockHash>,
    /// Time of the last committed block, in milliseconds since the Unix epoch; null at genesis.
    #[cfg_attr(feature = "schema", schema(value_type = Option<u64>))]
    pub block_time: Option<TimestampMs>,
    /// State root after the last committed block; null while the node has no state yet.
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub state_root: Option<StateRoot>,
    /// Transactions in the last committed block.
    pub last_block_transactions: u64,
    /// Height of the first block that the node has.
    #[cfg_attr(feature = "schema", schema(value_type = Option<u64>))]
    pub earliest_block: Option<Height>,
    /// Progress of fetching older blocks; null on a node that does not fetch them.
    #[serde(default)]
    pub backfill: Option<Backfill>,
    /// Number of connected peers.
    pub peers: u64,
    /// The addresses on which the node listens for peers.
    pub p2p: Vec<String>,
    /// Number of pending transactions.
    pub mempool: u64,
    /// The latest complete snapshot.
    pub snapshot: Option<Snapshot>,
    /// The state that the node started from; null until this is decided.
    #[serde(default)]
    pub origin: Option<Origin>,
    /// Progress of the current sync; null if there is none.
    pub sync: Option<SyncProgress>,
    /// The snapshot that the node has fetched in the last minute, with the progress at its end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fetched: Option<SyncProgress>,
    /// The alarm, if this node disagrees with the chain.
    pub alarm: Option<String>,
    /// The first height at which another node has a different state. `tintype diff` shows the difference.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = Option<u64>))]
    pub disputed: Option<Height>,
    /// The round in which validators try to agree on the next block. Each failed attempt begins a new one.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = u32))]
    pub round: Round,
    /// Seconds since the last block became final, if this is longer than an idle chain pauses. `problems` says why.
    pub stands_still_seconds: Option<u64>,
    /// What is wrong with this node, one sentence each. For example: it cannot follow the chain, the chain has stopped, this validator's
    /// votes do not arrive, or its key is used on two machines. Empty if all is well.
    #[serde(default)]
    pub problems: Vec<String>,
    /// Whether this validator's votes reach the others; null on other nodes, and before there are certificates to check.
    #[serde(default)]
    pub votes_included: Option<VotesIncluded>,
    /// The spaces that the node follows, from snapshot to snapshot. Empty if it follows the whole chain.
    #[serde(default)]
    pub spaces: Vec<String>,
}

/// How many recent certificates by other validators include this validator's vote. Some never do, because a certificate needs only the
/// votes of a quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct VotesIncluded {
    /// Number of certificates checked, at most 100.
    pub certificates: u64,
    /// Number of these with this validator's vote.
    pub included: u64,
}

/// The state that an answer comes from, and the proof of the answer if the client asked for one.
///
/// The proof is the canonical encoding of a `Proof` in hex, or of a `RangeProof` for a list. It leads to `state_root`, which is part of
/// `header`, whose hash is signed in `certificate`. A client that knows the validators of this height can check all of this without
/// trusting the node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct StateProof {
    /// Height of the state.
    #[cfg_attr(feature = "schema", schema(value_type = u64))]
    pub height: Height,
    /// Root of the state.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub state_root: StateRoot,
    /// Whether the answering node has a certificate for this root. A client that checks the proof replaces this with its own result.
    pub verified: bool,
    /// The proof in hex. Only with `?proof=true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof: Option<String>,
    /// The header of this height, except at genesis. Only with `?proof=true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<Object>))]
    pub header: Option<Header>,
    /// The certificate of the header. Only with `?proof=true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<Object>))]
    pub certificate: Option<Certificate>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Account {
    #[serde(flatten)]
    pub account: ListedAccount,
    /// Nonce for the next transaction. Counts transactions that are pending on this node.
    #[cfg_attr(feature = "schema", schema(value_type = u64))]
    pub next_nonce: Nonce,
    /// The state that this answer comes from.
    #[serde(flatten)]
    pub state_proof: StateProof,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Record {
    pub space: String,
    #[serde(flatten)]
    pub record: SpaceRecord,
    /// The state that this answer comes from.
    #[serde(flatten)]
    pub state_proof: StateProof,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Space {
    pub space: String,
    #[serde(flatten)]
    pub summary: SpaceSummary,
    /// Deposit that the owner paid.
    #[cfg_attr(feature = "schema", schema(value_type = u64))]
    pub deposit: Amount,
    /// Size of its records in bytes.
    pub bytes: u64,
    /// Root of the subtree with the records; null if there are none.
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub records_root: Option<Hash>,
    /// The state that this answer comes from.
    #[serde(flatten)]
    pub state_proof: StateProof,
}

/// A page of the records of a space, in the order of their places in the state tree. Places are hashes, so this is not the order of the
/// keys.
///
/// With `?proof=true` the proof is the canonical encoding of a `RangeProof` in hex. It proves that these are the records after `?after=`,
/// and that none is missing between them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Records {
    pub space: String,
    pub records: Vec<SpaceRecord>,
    /// Use this as `?after=`, with the same `?height=`, to get the next page; null on the last page.
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub next_after: Option<Place>,
    /// The state that this answer comes from.
    #[serde(flatten)]
    pub state_proof: StateProof,
}

/// A record without the name of its space.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SpaceRecord {
    /// The key as text. Invalid UTF-8 is replaced.
    pub key: String,
    /// The key in hex.
    pub key_hex: String,
    /// The value as text; null if it is not UTF-8.
    pub value: Option<String>,
    /// The value in hex.
    pub value_hex: String,
    #[cfg_attr(feature = "schema", schema(value_type = u64))]
    pub version: Version,
    /// Address of the account that wrote the record.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub writer: Address,
    /// Height of the block that wrote the record.
    #[cfg_attr(feature = "schema", schema(value_type = u64))]
    pub written_at: Height,
    /// Deposit that the writer paid. It is returned when the record is deleted.
    #[cfg_attr(feature = "schema", schema(value_type = u64))]
    pub deposit: Amount,
}

impl SpaceRecord {
    pub fn new(key: &[u8], record: entries::Record) -> Self {
        Self {
            key: String::from_utf8_lossy(key).into_owned(),
            key_hex: hex::encode(key),
            value_hex: hex::encode(&record.value),
            value: String::from_utf8(record.value).ok(),
            version: record.version,
            writer: record.writer,
            written_at: record.written_at,
            deposit: record.deposit,
        }
    }
}

/// A block header with everything that a light client needs to verify it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct LightBlock {
    #[cfg_attr(feature = "schema", schema(value_type = u64))]
    pub height: Height,
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub hash: BlockHash,
    #[cfg_attr(feature = "schema", schema(value_type = Object))]
    pub header: Header,
    /// The certificate that makes the block final.
    #[cfg_attr(feature = "schema", schema(value_type = Object))]
    pub certificate: Certificate,
    /// The validators whose hash is in the header, with address, key and power.
    #[cfg_attr(feature = "schema", schema(value_type = Vec<Object>))]
    pub validators: ValidatorSet,
}

/// The validators that vote on the block of a height.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Validators {
    /// The validators, ordered by address.
    pub validators: Vec<Validator>,
    /// Sum of their voting power.
    #[cfg_attr(feature = "schema", schema(value_type = u64))]
    pub total_power: Power,
    /// The state that this answer comes from.
    #[serde(flatten)]
    pub state_proof: StateProof,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ChainParameters {
    /// The parameters by name.
    #[cfg_attr(feature = "schema", schema(value_type = Object))]
    pub parameters: Parameters,
    /// The state that this answer comes from.
    #[serde(flatten)]
    pub state_proof: StateProof,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Validator {
    /// The validator's name in the genesis, if it has one.
    pub name: Option<String>,
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub address: Address,
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub public_key: PublicKey,
    /// Voting power.
    #[cfg_attr(feature = "schema", schema(value_type = u64))]
    pub power: Power,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Block {
    #[cfg_attr(feature = "schema", schema(value_type = u64))]
    pub height: Height,
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub hash: BlockHash,
    /// Hash of the previous block.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub parent: BlockHash,
    /// The proposer's clock, in milliseconds since the Unix epoch.
    #[cfg_attr(feature = "schema", schema(value_type = u64))]
    pub time: TimestampMs,
    /// The round in which the block was first proposed.
    #[cfg_attr(feature = "schema", schema(value_type = u32))]
    pub round: Round,
    /// Address of the proposer.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub proposer: Address,
    /// State root after the block.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub state_root: StateRoot,
    /// Ids of the transactions, in order.
    #[cfg_attr(feature = "schema", schema(value_type = Vec<String>))]
    pub transactions: Vec<TxId>,
    /// Outcome codes of the transactions, in the same order. The header's `transactions_root` covers the ids and outcomes.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = Option<Vec<String>>))]
    pub outcomes: Option<Vec<Code>>,
    /// The transactions with their contents. Only with `?details=true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<Vec<ExtendedDetail>>))]
    pub transactions_detail: Option<Vec<TransactionDetail>>,
    /// The complete header. Its hash is the block's hash.
    #[cfg_attr(feature = "schema", schema(value_type = Object))]
    pub header: Header,
    /// The certificate that makes the block final.
    #[cfg_attr(feature = "schema", schema(value_type = Object))]
    pub certificate: Certificate,
}

/// The state root after a height, as this node computed it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Root {
    /// Name of the node.
    pub name: String,
    #[cfg_attr(feature = "schema", schema(value_type = u64))]
    pub height: Height,
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub root: StateRoot,
}
