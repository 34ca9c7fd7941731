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
#[doc(hidden)]
pub mod json_input;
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
mod problems;
mod programs;
mod reading;
mod references;
mod remedies;
mod snapshots;
mod state_entries;
mod states;
mod status;
mod sync;
mod testnet_faults;
mod time;
mod to_sign;
mod transactions;
mod upgrade;

pub use absence::{Absence, AbsentValidator, FaultTolerance, Outage, Outages};
pub use attestations::{Attestations, SignedRoot};
pub use events::{Alarm, BlockEvent, Event, EventPosition, Lagged};
pub use facts::{PlacedAction, TransactionFacts, TypedAction};
pub use inclusion::{InclusionProof, ReceiptPageProof, TransactionProof};
pub use key_range::{ProvenRecord, RecordRange};
pub use key_token::KeyToken;
pub use lists::{Accounts, ListedAccount, ListedSpace, SpaceSummary, Spaces};
pub use members::{ConnectedPeer, Members, Peers, SignerStatus};
pub use movements::{AccountMovements, Movement, PlacedMovement};
pub use network::{ChartSample, Charts, Network, NetworkNode};
pub use nodes::{ListedNode, Nodes};
pub use operations::{History, Operation, RecordKey, TransactionContent, TransactionDetail};
pub use past::{HeightRange, PastHeights};
pub use pictures::{NodePart, Picture, PictureList, PictureTransactions};
pub use problems::{Problem, ProblemKind};
pub use programs::{CallResult, ExactJson, ProgramError, ProgramEvent, QueryResult, Receipt};
pub use references::{ChainUnit, Reference};
pub use remedies::{Remedy, RemedyKind, RemedyValidator};
pub use snapshots::{FailedSnapshot, Snapshot, SnapshotDetail, SnapshotList, Snapshots};
pub use state_entries::{EntryChange, decode_entry, entry_name};
pub use states::{StateParts, StateRange};
pub use status::{Status, VotesIncluded};
pub use sync::{Backfill, Origin, SyncProgress};
pub use testnet_faults::{ChangedBalance, Partition, SlowLink, TestnetFault};
pub use time::parse_time;
pub use to_sign::{InvalidOperation, OperationError};
pub use transactions::{
    DryRun, FirstTransaction, PendingTransactions, Submission, TransactionAnswer,
    TransactionStatusKind,
};
pub use upgrade::{Upgrade, UpgradeApproval, UpgradeValidator};

use ledger::{
    block::Header,
    certificate::Certificate,
    genesis::Parameters,
    hash::{Address, BlockHash, Hash, StateRoot, TxId},
    keys::PublicKey,
    state::{Code, entries, tree::Place},
    units::{Amount, Height, Nonce, Power, Round, TimestampMs, Version},
    validators::ValidatorSet,
};
use serde::{Deserialize, Deserializer, Serialize};

/// Raw bytes, in the description of the API.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[cfg_attr(feature = "schema", schema(value_type = String, format = Binary))]
pub struct Bytes(pub Vec<u8>);

/// The answer to a failed request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ErrorDocument {
    pub error: ErrorBody,
    /// With `?proof=true`: the proof that the requested entry does not exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub absence: Option<Box<StateProof>>,
}

/// An error, for programs and for people.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ErrorBody {
    /// A stable `snake_case` code.
    #[cfg_attr(feature = "schema", schema(example = "not_found"))]
    pub code: String,
    /// What went wrong.
    pub message: String,
    /// What to do about it.
    pub help: String,
    /// With `not_found` for a transaction: no block from this height on has it. An earlier one may.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_height_searched: Option<Height>,
    /// The transaction that may be committed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<TxId>,
    /// `unknown` if the transaction may be committed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<TransactionStatusKind>,
    /// The last height at which that transaction can be committed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_valid: Option<Height>,
    /// Whether `first` had the same operations.
    #[serde(default, deserialize_with = "reading::ignored")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repeated: Option<bool>,
    /// The transaction that has used the reference of a refused one, if one has.
    #[serde(default, deserialize_with = "reading::ignored")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first: Option<FirstTransaction>,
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
    pub height: Height,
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
    pub height: Height,
    /// Root of the state.
    pub state_root: StateRoot,
    /// False in every answer without a proof. With `?proof=true`, only the node's claim that it has
    /// a certificate for this root. A client that checks the proof replaces this with its own result.
    pub verified: bool,
    /// Only without `?proof=true`: whether the node has a certificate for this root. This is the
    /// node's word, like the rest of such an answer.
    #[serde(default, deserialize_with = "reading::ignored")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certified: Option<bool>,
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
    pub deposit: Amount,
    /// Size of its records in bytes.
    pub bytes: u64,
    /// Root of the subtree with the records; null if there are none.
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
    pub version: Version,
    /// Address of the account that wrote the record.
    pub writer: Address,
    /// Height of the block that wrote the record.
    pub written_at: Height,
    /// Deposit that the writer paid. It is returned when the record is deleted.
    pub deposit: Amount,
}

impl SpaceRecord {
    pub fn new(key: &[u8], record: entries::Record) -> Self {
        Self {
            key: String::from_utf8_lossy(key).into_owned(),
            key_hex: const_hex::encode(key),
            value_hex: const_hex::encode(&record.value),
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
    pub height: Height,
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
    pub address: Address,
    pub public_key: PublicKey,
    /// Voting power.
    pub power: Power,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Block {
    pub height: Height,
    pub hash: BlockHash,
    /// Hash of the previous block.
    pub parent: BlockHash,
    /// The proposer's clock, in milliseconds since the Unix epoch.
    pub time: TimestampMs,
    /// The round in which the block was first proposed.
    pub round: Round,
    /// Address of the proposer.
    pub proposer: Address,
    /// State root after the block.
    pub state_root: StateRoot,
    /// Ids of the transactions, in order.
    pub transactions: Vec<TxId>,
    /// Outcome codes of the transactions, in the same order. The header's `transactions_root` covers the ids and outcomes.
    #[serde(default)]
    pub outcomes: Option<Vec<Code>>,
    /// The complete header. Its hash is the block's hash.
    #[cfg_attr(feature = "schema", schema(value_type = Object))]
    pub header: Header,
    /// The certificate that makes the block final.
    #[cfg_attr(feature = "schema", schema(value_type = Object))]
    pub certificate: Certificate,
    /// Number of transactions that somebody has sent: all but reports of nodes and pages of receipts.
    #[serde(default, deserialize_with = "reading::lenient")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = u64, required = true))]
    pub sent_transactions: Option<u64>,
    /// The transactions with their contents. Only with `?details=true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "without_receipts")]
    pub transactions_detail: Option<Vec<TransactionDetail>>,
    /// Use this as `?from=` to get the next page of `transactions_detail`. Missing on the last page.
    #[serde(default, deserialize_with = "reading::lenient")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<u32>,
}

impl Block {
    /// Leaves only what its header proves.
    pub fn remove_claims(&mut self) {
        (self.sent_transactions, self.next) = (None, None);
        for detail in self.transactions_detail.iter_mut().flatten() {
            detail.remove_claims();
        }
    }
}

/// A block proves its receipts by the pages among its transactions, so the node's copies are dropped.
fn without_receipts<'de, D: Deserializer<'de>>(
    field: D,
) -> Result<Option<Vec<TransactionDetail>>, D::Error> {
    let mut details = Option::<Vec<TransactionDetail>>::deserialize(field)?;
    for detail in details.iter_mut().flatten() {
        detail.facts.receipt = None;
    }
    Ok(details)
}

/// The state root after a height, as this node computed it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Root {
    /// Name of the node.
    pub name: String,
    pub height: Height,
    pub root: StateRoot,
}
