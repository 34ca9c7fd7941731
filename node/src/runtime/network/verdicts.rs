//! What becomes of a peer's message that this node does not use.

use crate::runtime::{monitoring::instruments::DropReason, services::Services};
use p2p::{Delivery, Verdict};

impl Services {
    /// Counts a message that goes no further, and tells the network whether its peer is at fault.
    pub(super) fn drop_delivery(&self, delivery: &Delivery, reason: DropReason) {
        self.monitor.instruments.count_dropped(reason);
        let network = &self.peers.network;
        network.verdict(delivery.id, delivery.from, verdict_of(reason));
    }
}

/// No honest peer forwards what is malformed or forged. All else depends on how far a node is.
pub const fn verdict_of(reason: DropReason) -> Verdict {
    match reason {
        DropReason::Malformed | DropReason::Forged => Verdict::Reject,
        _ => Verdict::Ignore,
    }
}
