//! Gives each part of this folder the owners that it needs. Most parts only borrow them, so they
//! cannot change the order in which a stopping node drops its owners.

use super::{
    approvals::ApprovalExchange, branches::BranchCheck, gossip_context::GossipContext,
    pictured::PictureKeeper, records::RecordExchange, stand_ins::CertificateExchange,
};
use crate::runtime::services::{Services, reachability::LinkCheck};
use std::sync::Arc;

impl Services {
    pub(super) fn approval_exchange(&self) -> ApprovalExchange<'_> {
        ApprovalExchange {
            chain: &self.chain,
            network: &self.network,
            replica: &self.replica,
            upgrades: &self.upgrades,
        }
    }

    pub(super) fn certificate_exchange(&self) -> CertificateExchange<'_> {
        CertificateExchange {
            id: &self.id,
            chain: &self.chain,
            heads: &self.heads,
            network: &self.network,
            driver: &self.driver,
            replica: &self.replica,
            stand_ins: &self.stand_ins,
        }
    }

    pub(super) fn branch_check(&self) -> BranchCheck<'_> {
        BranchCheck {
            id: &self.id,
            alarms: &self.alarms,
            branches: &self.branches,
            chain: &self.chain,
            diagnostics: &self.diagnostics,
            heads: &self.heads,
            network: &self.network,
        }
    }

    pub(super) fn record_exchange(&self) -> RecordExchange<'_> {
        RecordExchange {
            directory: &self.directory,
            heads: &self.heads,
            jobs: &self.jobs,
            membership: &self.membership,
            network: &self.network,
        }
    }

    pub(super) fn picture_keeper(&self) -> Arc<PictureKeeper> {
        Arc::new(PictureKeeper {
            chain_id: self.id.chain_id,
            network: self.network.clone(),
            replica: self.replica.clone(),
            driver: Arc::clone(&self.driver),
            chain: Arc::clone(&self.chain),
            pictured: Arc::clone(&self.pictured),
            snapshots: Arc::clone(&self.snapshots),
            transactions: Arc::clone(&self.transactions),
        })
    }

    pub(super) fn link_check(&self) -> LinkCheck<'_> {
        LinkCheck {
            absence: &self.absence,
            alarms: &self.alarms,
            directory: &self.directory,
            network: &self.network,
            driver: &self.driver,
            follows_spaces: self.spaces.is_some(),
        }
    }

    pub(super) fn gossip_context(&self) -> GossipContext<'_> {
        GossipContext {
            id: &self.id,
            absence: &self.absence,
            chain: &self.chain,
            instruments: &self.instruments,
            network: &self.network,
            driver: &self.driver,
            replica: &self.replica,
        }
    }
}
