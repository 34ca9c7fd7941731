//! Records what peers say they have, and checks that a node gives up no blocks needlessly.

use crate::{Simulation, Violation};
use ledger::{block::CertifiedHeader, hash::BlockHash, units::Height};
use node_network::{Heartbeat, NetworkInput};
use node_sync::{
    heads::{PeerStatus, check_head},
    planner::Stage,
};
use replica::PeerHead;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// As `docs/reference/snapshots.md` promises: after a start, peers have this long to say that they have a block.
const TIME_TO_ANSWER: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct KnownPeers {
    pub statuses: BTreeMap<usize, PeerStatus>,
    pub highest_certified: Height,
    /// The peers that have answered since the start.
    heard: BTreeSet<usize>,
    /// The block for lack of which the running node has turned to a snapshot.
    given_up: Option<Height>,
}

impl Simulation {
    pub(crate) fn receive_head(
        &mut self,
        node: usize,
        peer: usize,
        status: PeerStatus,
        head: Option<&CertifiedHeader>,
    ) -> Result<(), Violation> {
        self.check_not_given_up(node, peer, &status)?;
        let height = status.height;
        let proven = head.is_none_or(|head| self.is_proven(node, head));
        let is_connected = self.nodes[peer].process.is_some();
        let known = &mut self.process(node).peers;
        if proven {
            known.highest_certified = known.highest_certified.max(height);
        }
        if is_connected {
            known.statuses.insert(peer, status);
        }
        let head = PeerHead {
            peer: self.nodes[peer].public_key,
            height,
            block: head.map_or(BlockHash::default(), |head| head.certificate.block),
            proven,
        };
        self.drive(node, NetworkInput::Head(head))
    }

    pub(crate) fn record_heartbeat(&mut self, node: usize, peer: usize, heartbeat: &Heartbeat) {
        let status = self.process(node).peers.statuses.get_mut(&peer);
        if let Some(status) = status.filter(|known| known.height <= heartbeat.height) {
            status.height = heartbeat.height;
            status.earliest_block = heartbeat.earliest_block;
        }
    }

    /// As in a real node, more than two blocks count as behind.
    pub(crate) fn is_behind(&mut self, node: usize) -> bool {
        self.nodes[node].disk.height().after(2) < self.process(node).peers.highest_certified
    }

    pub(crate) fn forget_status(&mut self, node: usize, peer: usize) {
        if let Some(process) = &mut self.nodes[node].process {
            process.peers.statuses.remove(&peer);
        }
    }

    fn is_proven(&self, node: usize, head: &CertifiedHeader) -> bool {
        let tip = self.nodes[node].tip();
        // All heads have true certificates. Verifying those of known validators would only cost time.
        let is_known = |own: &CertifiedHeader| {
            [own.header.validators, own.header.next_validators].contains(&head.header.validators)
        };
        if self.report.set_changes == 0 || tip.is_some_and(|(_, own)| is_known(own)) {
            return true;
        }
        check_head(
            head,
            &self.origin.chain,
            tip.map(|(state, _)| state),
            self.origin.state.next_validators(),
        )
    }

    pub(super) fn record_attempt(&mut self, node: usize) -> Result<(), Violation> {
        let next = self.nodes[node].disk.height().next();
        // Otherwise no chain here is long enough that a snapshot is faster than blocks.
        let may_be_misled = self.world.malicious > 0 && self.world.lies.false_offer_ahead.is_some();
        let mut honest = self.honest();
        let process = self.process(node);
        if process.planner.stage() != Stage::Running || may_be_misled {
            return Ok(());
        }
        let known = &mut process.peers;
        known.given_up = Some(next);
        match honest.find(|peer| {
            known
                .statuses
                .get(peer)
                .is_some_and(|status| status.has_block(next))
        }) {
            Some(peer) => Err(self.needlessly_given_up(node, next, peer)),
            None => Ok(()),
        }
    }

    fn needlessly_given_up(&self, node: usize, block: Height, peer: usize) -> Violation {
        let what = format!("it gave up block {block} for a snapshot, though node {peer} has it");
        self.unexpected(node, what)
    }

    fn check_not_given_up(
        &mut self,
        node: usize,
        peer: usize,
        status: &PeerStatus,
    ) -> Result<(), Violation> {
        let is_in_time = self.elapsed() < self.process(node).started_at + TIME_TO_ANSWER;
        let known = &mut self.process(node).peers;
        let is_first_answer = known.heard.insert(peer);
        match known.given_up {
            Some(block) if is_first_answer && is_in_time && status.has_block(block) => {
                Err(self.needlessly_given_up(node, block, peer))
            }
            _ => Ok(()),
        }
    }
}
