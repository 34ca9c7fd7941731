//! What is needed to serve peers.

use super::{peer_branches::PeerBranches, peer_heads::PeerHeads};
use crate::{
    handle::Handle,
    replica::signature_cache::SignatureCache,
    runtime::{
        chain_view::ChainView,
        identity::Identity,
        jobs::Jobs,
        monitoring::{
            absence::AbsenceWatch,
            alarms::Alarms,
            diagnostics::Diagnostics,
            instruments::{DropReason, Instruments},
        },
        relay::Relay,
        replica_thread::{ReplicaHandle, evidence::EvidenceFolder},
        snapshots::SnapshotService,
        transactions::pictured::PicturedBodies,
        upgrades::Upgrades,
    },
};
use p2p::{Gossip, Network, Peer, Verdict};
use std::sync::Arc;

pub struct PeerService {
    pub id: Arc<Identity>,
    pub network: Network,
    pub relay: Arc<Relay>,
    pub signatures: SignatureCache,
    pub chain: Arc<ChainView>,
    pub replica: ReplicaHandle,
    pub snapshots: Arc<SnapshotService>,
    pub pictured: Arc<PicturedBodies>,
    pub evidence: Arc<EvidenceFolder>,
    pub alarms: Arc<Alarms>,
    pub absence: Arc<AbsenceWatch>,
    pub instruments: Arc<Instruments>,
    pub upgrades: Arc<Upgrades>,
    pub heads: Arc<PeerHeads>,
    pub branches: PeerBranches,
    pub jobs: Jobs,
    pub diagnostics: Arc<Diagnostics>,
    /// Answers the questions that clients of the HTTP interface may ask, too.
    pub backend: Handle,
}

impl PeerService {
    /// Whether neither this node nor the peer is on a branch that the chain has left.
    pub(super) fn listens_to(&self, peer: Peer) -> bool {
        self.branches.admits(peer) && self.diagnostics.went_back().is_none()
    }

    /// Counts a message that goes no further, and tells the network whether its peer is at fault.
    pub(super) fn drop_gossip(&self, gossip: &Gossip, reason: DropReason) {
        self.instruments.count_dropped(reason);
        self.network
            .verdict(gossip.id, gossip.from, verdict_of(reason));
    }
}

/// No honest peer forwards what is malformed or forged. All else depends on how far a node is.
pub(super) const fn verdict_of(reason: DropReason) -> Verdict {
    match reason {
        DropReason::Malformed | DropReason::Forged => Verdict::Reject,
        _ => Verdict::Ignore,
    }
}
