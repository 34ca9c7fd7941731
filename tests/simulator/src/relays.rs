//! Relays that offer feeds, and do not deliver them. They follow the chain like any other node.

use super::{Simulation, World};
use node_network::{DecidedBlock, Needs, Packet, ShortId, Transmission};

const SLOW_US: u64 = 8_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RelayFault {
    /// It sends no envelope and no decided block.
    Silent,
    /// It holds each envelope back for seconds.
    Slow,
    /// It sends no envelope, claims the best path and a free slot, and invents positions.
    Lying,
}

impl World {
    pub(super) fn is_faulty_relay(&self, node: usize) -> bool {
        let first = self.genesis_validators();
        let is_chosen =
            node < self.malicious || (first..first + self.faulty_relays).contains(&node);
        is_chosen && self.relay_fault.is_some()
    }
}

impl Simulation {
    fn has_relay_fault(&self, node: usize, fault: RelayFault) -> bool {
        self.world.relay_fault == Some(fault) && self.world.is_faulty_relay(node)
    }

    /// Whether a node does not send what its core has told it to.
    pub(super) fn drops_relayed(&mut self, node: usize, transmission: &Transmission) -> bool {
        let is_silent = self.has_relay_fault(node, RelayFault::Silent);
        let drops = match transmission {
            Transmission::Piece { .. } => {
                is_silent || self.has_relay_fault(node, RelayFault::Lying)
            }
            Transmission::Packet(packet) => is_silent && matches!(**packet, Packet::Decided(_)),
            Transmission::Probe(_) => false,
        };
        self.report.relay_faults += u64::from(drops);
        drops
    }

    pub(super) fn relay_delay_us(&mut self, node: usize, transmission: &Transmission) -> u64 {
        let is_slow = self.has_relay_fault(node, RelayFault::Slow)
            && matches!(transmission, Transmission::Piece { .. });
        self.report.relay_faults += u64::from(is_slow);
        SLOW_US * u64::from(is_slow)
    }

    pub(super) fn falsify_offers(&self, node: usize, needs: &mut Needs) {
        if self.has_relay_fault(node, RelayFault::Lying) {
            let own = ShortId::of(&self.nodes[node].address);
            for (feed, offer) in &mut needs.feeds.offers {
                let roots = (0..64).map(ShortId);
                offer.root = roots.min_by_key(|id| id.rank(*feed, None)).unwrap_or(own);
                offer.path = vec![own];
                offer.is_full = false;
            }
        }
    }

    pub(super) fn falsify_positions(&self, node: usize, mut packet: Packet) -> Packet {
        if self.has_relay_fault(node, RelayFault::Lying)
            && let Packet::Positions(positions) | Packet::Decided(DecidedBlock { positions, .. }) =
                &mut packet
        {
            positions
                .values_mut()
                .for_each(|one| one.sequence += 1 << 32);
        }
        packet
    }
}
