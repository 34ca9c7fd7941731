//! The owners that the checks of messages use.

use crate::runtime::{
    chain_view::ChainView,
    monitoring::{
        absence::AbsenceWatch,
        instruments::{DropReason, Instruments},
    },
    services::{driver::NetworkDriver, identity::Identity, replica_handle::ReplicaHandle},
};
use p2p::{Delivery, Network, Verdict};
use std::sync::Arc;

pub struct GossipContext<'a> {
    pub id: &'a Identity,
    pub absence: &'a AbsenceWatch,
    pub chain: &'a ChainView,
    pub driver: &'a Arc<NetworkDriver>,
    pub instruments: &'a Instruments,
    pub network: &'a Network,
    pub replica: &'a ReplicaHandle,
}

impl GossipContext<'_> {
    /// Counts a message that goes no further, and tells the network whether its peer is at fault.
    pub fn drop_delivery(&self, delivery: &Delivery, reason: DropReason) {
        self.instruments.count_dropped(reason);
        self.network
            .verdict(delivery.id, delivery.from, verdict_of(reason));
    }
}

/// No honest peer forwards what is malformed or forged. All else depends on how far a node is.
pub const fn verdict_of(reason: DropReason) -> Verdict {
    match reason {
        DropReason::Malformed | DropReason::Forged => Verdict::Reject,
        _ => Verdict::Ignore,
    }
}
