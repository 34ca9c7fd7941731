//! [`Services`] holds the owners of a running node's state. Beside it lie the small owners that the
//! replica's thread, the network and the syncs share.

pub mod backfill_status;
pub mod banned_peers;
pub mod directory;
pub mod driver;
pub mod identity;
pub mod membership;
pub mod peer_branches;
pub mod peer_heads;
pub mod reachability;
pub mod replica_handle;
pub mod spaces;
pub mod stand_ins;
pub mod sync_status;
pub mod testnet_faults;

use super::{
    chain_view::ChainView,
    monitoring::{
        absence::AbsenceWatch, alarms::Alarms, charts::Charts, diagnostics::Diagnostics,
        disk::DiskWatch, instruments::Instruments, jobs::Jobs, vote_inclusion::VoteInclusion,
    },
    snapshots::SnapshotService,
    storage::evidence::EvidenceFolder,
    transactions::{TransactionTracker, pictured::PicturedBodies, verifier::Verifier},
    upgrades::Upgrades,
};
use crate::{
    handle::{Event, SyncProgress},
    past::Past,
    replica::signature_cache::SignatureCache,
};
use banned_peers::BannedPeers;
use driver::NetworkDriver;
use identity::Identity;
use ledger::{block::CertifiedHeader, state::StateView, units::Height};
use p2p::Network;
use peer_branches::PeerBranches;
use peer_heads::PeerHeads;
use replica_handle::ReplicaHandle;
use spaces::Spaces;
use std::sync::Arc;
use sync_status::SyncStatus;
use tokio::sync::broadcast;

/// A node counts as catching up when it is more than this many blocks behind.
const BEHIND_MAX: u64 = 2;

/// The owners of a node's state during one run, shared in one `Arc`.
///
/// No owner may hold that `Arc`: a node that starts over waits until this is dropped.
pub struct Services {
    pub id: Identity,
    /// `None` if this node has its key itself.
    pub signer: Option<Arc<crate::signer::SignerLink>>,
    /// `None` if this node follows the whole chain.
    pub spaces: Option<Spaces>,
    pub events: broadcast::Sender<Arc<Event>>,
    pub replica: ReplicaHandle,
    pub peers: Peers,
    pub monitor: Monitor,
    pub chain: Arc<ChainView>,
    pub past: Option<Past>,
    // These two are dropped last. When their threads have ended, the next run opens the folder.
    pub snapshots: Arc<SnapshotService>,
    pub intake: Intake,
}

/// The connections to other nodes, what is known about those nodes, and the downloads from them.
pub struct Peers {
    pub network: Network,
    /// `None` unless this node belongs to a testnet.
    pub faults: Option<testnet_faults::InjectedFaults>,
    pub directory: Arc<directory::Directory>,
    pub membership: membership::Membership,
    pub stand_ins: stand_ins::StandIns,
    pub driver: Arc<NetworkDriver>,
    pub heads: PeerHeads,
    pub branches: PeerBranches,
    pub banned: BannedPeers,
    pub sync_status: SyncStatus,
    /// `None` unless this node fetches the blocks from before its history.
    pub backfill: Option<backfill_status::BackfillStatus>,
}

/// What a node records about itself and the chain, for its operator.
pub struct Monitor {
    pub absence: AbsenceWatch,
    pub alarms: Alarms,
    pub charts: Charts,
    pub diagnostics: Diagnostics,
    pub disk: DiskWatch,
    pub evidence: EvidenceFolder,
    pub instruments: Instruments,
    pub jobs: Jobs,
    pub vote_inclusion: VoteInclusion,
}

/// Verifies what clients and peers submit, and tracks it on its way into a block.
pub struct Intake {
    pub signatures: SignatureCache,
    pub verifier: Verifier,
    pub upgrades: Upgrades,
    pub pictured: PicturedBodies,
    // Must stay the last field, because the next run begins when its thread has ended.
    pub transactions: Arc<TransactionTracker>,
}

impl Services {
    /// The certified header of the last block, or of the last snapshot of the followed spaces.
    pub fn head(&self) -> Option<CertifiedHeader> {
        match &self.spaces {
            Some(spaces) => Some(spaces.newest()?.manifest.certified()),
            None => self.chain.head(),
        }
    }

    /// The newest state that clients can read.
    pub fn state(&self) -> Option<StateView> {
        match &self.spaces {
            Some(spaces) => spaces.view(None).ok(),
            None if self.replica.is_running() => self.chain.newest_state().map(Into::into),
            None => None,
        }
    }

    /// Whether the chain may have shut out some of this node's peers in blocks that it still lacks.
    pub fn is_far_behind(&self) -> bool {
        self.spaces.is_none() && self.peers.membership.is_outdated() && self.progress().is_some()
    }

    /// The progress of this node while it fetches a snapshot, or is behind and executes blocks.
    pub fn progress(&self) -> Option<SyncProgress> {
        self.progress_from(self.chain.latest())
    }

    /// Like [`Self::progress`], for a view of this height.
    pub fn progress_from(&self, height: Height) -> Option<SyncProgress> {
        if let Some(progress) = self.peers.sync_status.snapshot_progress() {
            return Some(progress);
        }
        let goal = self.chain.highest_certified();
        (goal.0 > height.0 + BEHIND_MAX).then(|| SyncProgress {
            mode: "blocks".into(),
            height: goal,
            peers: self.peers.heads.count() as u64,
            ..SyncProgress::default()
        })
    }
}
