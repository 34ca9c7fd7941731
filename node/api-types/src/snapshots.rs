//! JSON documents about the snapshots on the node's disk.

use ledger::{
    hash::{Hash, StateRoot},
    units::Height,
};
use serde::{Deserialize, Serialize};

/// A snapshot on the node's disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Snapshot {
    pub height: Height,
    /// Root of the state in the snapshot.
    pub root: StateRoot,
    /// Id of the manifest.
    pub manifest: Hash,
    /// Number of entries.
    pub entries: u64,
    /// Number of chunks.
    pub chunks: u64,
    /// Size of the entries in bytes.
    pub bytes: u64,
    /// Bytes written to disk for this snapshot. Chunks that an earlier snapshot has are not written again.
    pub new_bytes: u64,
}

/// All snapshots on the node's disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Snapshots {
    /// The snapshots, newest first.
    pub snapshots: Vec<Snapshot>,
}

/// The whole answer of `/v1/snapshots`. [`Snapshots`] reads only its list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[cfg_attr(feature = "schema", schema(as = Snapshots, description = "All snapshots on the node's disk."))]
pub struct SnapshotList {
    /// The snapshots, newest first.
    pub snapshots: Vec<Snapshot>,
    /// The node's last snapshot, if it could not be written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<FailedSnapshot>,
}

/// A snapshot that a node could not write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct FailedSnapshot {
    pub height: Height,
    /// The error, for people.
    pub cause: String,
}

/// A snapshot with its manifest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SnapshotDetail {
    /// The snapshot as in `/v1/snapshots`.
    #[serde(flatten)]
    pub snapshot: Snapshot,
    /// The canonical encoding of the manifest in hex. It lists the chunks.
    pub manifest_hex: String,
}
