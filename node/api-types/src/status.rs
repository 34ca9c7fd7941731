//! The JSON document in which a node reports on itself.

use super::{
    Absence, Backfill, Origin, Problem, Remedy, RemedyKind, SignerStatus, Snapshot, SyncProgress,
    TestnetFault,
};
use ledger::{
    hash::{BlockHash, ChainId, StateRoot},
    keys::PublicKey,
    units::{Height, Round, TimestampMs},
};
use serde::{Deserialize, Serialize};

/// The state of the node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Status {
    /// The node's name in its configuration.
    pub name: String,
    /// Version of the binary.
    pub version: String,
    /// The node's public key.
    pub public_key: PublicKey,
    pub chain_id: ChainId,
    pub chain_name: String,
    /// Whether the node is a validator of the next height.
    pub validator: bool,
    /// Whether the node votes. False while a validator or its signer does not know what it has signed before.
    pub voting: bool,
    /// Whether the node follows the chain.
    pub ready: bool,
    /// The last committed height.
    pub height: Height,
    /// Hash of the last committed block; null at genesis.
    pub block_hash: Option<BlockHash>,
    /// Time of the last committed block, in milliseconds since the Unix epoch; null at genesis.
    pub block_time: Option<TimestampMs>,
    /// State root after the last committed block; null while the node has no state yet.
    pub state_root: Option<StateRoot>,
    /// Transactions in the last committed block.
    pub last_block_transactions: u64,
    /// Height of the first block that the node has.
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
    pub disputed: Option<Height>,
    /// The round in which validators try to agree on the next block. Each failed attempt begins a new one.
    #[serde(default)]
    pub round: Round,
    /// Seconds since the last block became final, if this is longer than an idle chain pauses. `problems` says why.
    pub stands_still_seconds: Option<u64>,
    /// What is wrong with this node, one sentence each. For example: it cannot follow the chain, the chain has stopped, this validator's
    /// votes do not arrive, or its key is used on two machines. Empty if all is well.
    #[serde(default)]
    pub problems: Vec<String>,
    /// The same problems in the same order, each with its kind.
    pub problem_details: Vec<Problem>,
    /// Whether this validator's votes reach the others; null on other nodes, and before there are certificates to check.
    #[serde(default)]
    pub votes_included: Option<VotesIncluded>,
    /// The spaces that the node follows, from snapshot to snapshot. Empty if it follows the whole chain.
    #[serde(default)]
    pub spaces: Vec<String>,
    #[serde(flatten)]
    pub absence: Absence,
    /// The time on the node's clock, in milliseconds since 1970.
    #[serde(default)]
    pub clock: Option<TimestampMs>,
    /// Number of transactions in the last block that somebody has sent: all but reports of nodes
    /// and pages of receipts. It is missing until a node has committed a block since its start.
    #[serde(default)]
    pub last_block_sent_transactions: Option<u64>,
    /// Whether the chain accepts only validators and members as peers, as far as the node knows.
    #[serde(default)]
    pub private: bool,
    /// Null unless a signer has the key of this node's validator.
    #[serde(default)]
    pub signer: Option<SignerStatus>,
    /// What an operator can do about `problems` and `alarm`, the least harmful first.
    #[serde(default)]
    pub remedies: Vec<Remedy>,
    /// What an operator may want to know although nothing is wrong, such as a saturated link.
    #[serde(default)]
    pub notices: Vec<String>,
    /// The injected faults that this node applies. Null unless it is a node of a testnet.
    #[serde(default)]
    pub faults: Option<Vec<TestnetFault>>,
}

impl Status {
    pub fn advises(&self, kind: RemedyKind) -> bool {
        self.remedies.iter().any(|remedy| remedy.kind == kind)
    }

    /// The key that identifies the node. The nodes of one signer share only the validator's.
    pub fn node_key(&self) -> PublicKey {
        let of_signer = self.signer.as_ref().map(|signer| signer.node_key);
        of_signer.unwrap_or(self.public_key)
    }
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
