//! What all kinds of sync need.

use super::{BannedPeers, SyncStatus};
use crate::{
    handle::SyncProgress,
    runtime::{
        chain_view::ChainView, disk::DiskWatch, identity::Identity, jobs::Jobs,
        monitoring::diagnostics::Diagnostics, network::peer_heads::PeerHeads,
        replica_thread::ReplicaHandle, snapshots::SnapshotService,
    },
};
use p2p::Network;
use std::sync::Arc;

/// A node counts as catching up when it is more than this many blocks behind.
const BEHIND_MAX: u64 = 2;

pub struct SyncContext {
    pub id: Arc<Identity>,
    pub network: Network,
    pub chain: Arc<ChainView>,
    pub replica: ReplicaHandle,
    pub heads: Arc<PeerHeads>,
    pub snapshots: Arc<SnapshotService>,
    pub status: Arc<SyncStatus>,
    pub diagnostics: Arc<Diagnostics>,
    pub disk: DiskWatch,
    pub jobs: Jobs,
    pub banned_peers: BannedPeers,
}

impl SyncContext {
    /// The progress of this node while it fetches a snapshot, or is behind and executes blocks.
    pub fn progress(&self) -> Option<SyncProgress> {
        if let Some(progress) = self.status.snapshot_progress() {
            return Some(progress);
        }
        let goal = self.chain.highest_certified();
        (goal.0 > self.chain.latest().0 + BEHIND_MAX).then(|| SyncProgress {
            mode: "blocks".into(),
            height: goal,
            peers: self.heads.count() as u64,
            ..SyncProgress::default()
        })
    }
}
