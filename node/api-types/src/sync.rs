//! JSON documents about the progress of a node that fetches state or blocks.

use ledger::{keys::PublicKey, units::Height};
use serde::{Deserialize, Serialize};

/// Progress of fetching older blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Backfill {
    /// The first block that the node has; null if it has none yet.
    pub earliest: Option<Height>,
    /// The first block that it will have in the end.
    pub target: Height,
    /// Whether the download waits because no peer has the next block.
    #[serde(default)]
    pub no_source: bool,
}

/// Progress of a sync.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SyncProgress {
    /// `snapshot` or `blocks`.
    pub mode: String,
    /// The height to reach.
    pub height: Height,
    /// Number of chunks verified and stored.
    pub chunks_done: u64,
    /// Number of chunks in total.
    pub chunks_total: u64,
    /// Bytes verified and stored.
    pub bytes_done: u64,
    /// Bytes in total.
    pub bytes_total: u64,
    /// Average speed since the sync started.
    #[serde(default)]
    pub bytes_per_second: u64,
    /// Estimated time left at this speed; null if nothing arrives.
    #[serde(default)]
    pub seconds_left: Option<u64>,
    /// Number of peers that the node fetches from.
    pub peers: u64,
    /// Public keys of the nodes that sent chunks. The node's own key stands for chunks that it already had.
    #[serde(default)]
    pub senders: Vec<PublicKey>,
    /// Which of `senders` sent each chunk; null for a missing one. The chunks are in the order of the state. If there are many, this is an
    /// even sample of them.
    #[serde(default)]
    pub sampled_chunks: Vec<Option<usize>>,
}

/// The state that a node started from, and why.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Origin {
    /// `folder` (its own data), `snapshot` (fetched from peers) or `genesis` (executes every block).
    pub from: String,
    /// Height of that state.
    pub height: Height,
    /// Explains the choice.
    pub why: String,
}
