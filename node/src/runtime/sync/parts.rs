//! Lends each part of this folder the owners that it needs.

use crate::runtime::{
    chain_view::ChainView,
    monitoring::{diagnostics::Diagnostics, disk::DiskWatch, jobs::Jobs},
    services::{
        Services, banned_peers::BannedPeers, driver::NetworkDriver, identity::Identity,
        peer_heads::PeerHeads, replica_handle::ReplicaHandle, sync_status::SyncStatus,
    },
    snapshots::SnapshotService,
};
use crate::signer::SignerLink;
use p2p::Network;
use std::sync::Arc;

/// For the facts of the state machines, and the search for validators to trust.
pub struct TrustContext<'a> {
    pub id: &'a Identity,
    pub chain: &'a ChainView,
    pub diagnostics: &'a Diagnostics,
    pub heads: &'a PeerHeads,
    pub driver: &'a Arc<NetworkDriver>,
    pub jobs: &'a Jobs,
    pub network: &'a Network,
    pub replica: &'a ReplicaHandle,
    pub snapshots: &'a SnapshotService,
}

/// For the download of one snapshot.
pub struct FetchContext<'a> {
    pub id: &'a Identity,
    pub banned_peers: &'a BannedPeers,
    pub chain: &'a ChainView,
    pub diagnostics: &'a Diagnostics,
    pub heads: &'a PeerHeads,
    pub network: &'a Network,
    pub snapshots: &'a SnapshotService,
    pub sync_status: &'a SyncStatus,
}

/// For the download of older blocks.
pub struct BackfillContext<'a> {
    pub chain: &'a ChainView,
    pub disk: &'a DiskWatch,
    pub heads: &'a PeerHeads,
    pub driver: &'a Arc<NetworkDriver>,
    pub jobs: &'a Jobs,
    pub network: &'a Network,
}

/// For the certificate of a restored chain's first block.
pub struct FirstBlockContext<'a> {
    pub id: &'a Identity,
    pub chain: &'a ChainView,
    pub diagnostics: &'a Diagnostics,
    pub network: &'a Network,
    pub signer: Option<&'a Arc<SignerLink>>,
    pub snapshots: &'a SnapshotService,
    pub sync_status: &'a SyncStatus,
}

impl Services {
    pub fn first_block_context(&self) -> FirstBlockContext<'_> {
        FirstBlockContext {
            id: &self.id,
            chain: &self.chain,
            diagnostics: &self.diagnostics,
            network: &self.network,
            signer: self.signer.as_ref(),
            snapshots: &self.snapshots,
            sync_status: &self.sync_status,
        }
    }

    pub(super) fn trust_context(&self) -> TrustContext<'_> {
        TrustContext {
            id: &self.id,
            chain: &self.chain,
            diagnostics: &self.diagnostics,
            heads: &self.heads,
            driver: &self.driver,
            jobs: &self.jobs,
            network: &self.network,
            replica: &self.replica,
            snapshots: &self.snapshots,
        }
    }

    pub(super) fn fetch_context(&self) -> FetchContext<'_> {
        FetchContext {
            id: &self.id,
            banned_peers: &self.banned_peers,
            chain: &self.chain,
            diagnostics: &self.diagnostics,
            heads: &self.heads,
            network: &self.network,
            snapshots: &self.snapshots,
            sync_status: &self.sync_status,
        }
    }

    pub(super) fn backfill_context(&self) -> BackfillContext<'_> {
        BackfillContext {
            chain: &self.chain,
            disk: &self.disk,
            heads: &self.heads,
            driver: &self.driver,
            jobs: &self.jobs,
            network: &self.network,
        }
    }
}
