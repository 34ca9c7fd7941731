//! What is needed to serve peers.

use super::peer_heads::PeerHeads;
use crate::{
    handle::Handle,
    runtime::{
        chain_view::ChainView,
        identity::Identity,
        jobs::Jobs,
        monitoring::{alarms::Alarms, diagnostics::Diagnostics},
        replica_thread::{ReplicaHandle, evidence::EvidenceFolder},
        snapshots::SnapshotService,
        transactions::pictured::PicturedBodies,
        upgrades::Upgrades,
    },
};
use p2p::Network;
use std::sync::Arc;

pub struct PeerService {
    pub id: Arc<Identity>,
    pub network: Network,
    pub chain: Arc<ChainView>,
    pub replica: ReplicaHandle,
    pub snapshots: Arc<SnapshotService>,
    pub pictured: Arc<PicturedBodies>,
    pub evidence: Arc<EvidenceFolder>,
    pub alarms: Arc<Alarms>,
    pub upgrades: Arc<Upgrades>,
    pub heads: Arc<PeerHeads>,
    pub jobs: Jobs,
    pub diagnostics: Arc<Diagnostics>,
    /// Answers the questions that clients of the HTTP interface may ask, too.
    pub backend: Handle,
}
