//! What an operator may want to know although the node works. No notice fails a check.

use super::Health;
use crate::runtime::{
    lock, monitoring::diagnostics::TrustCheck, services::backfill_status::BackfillPhase,
};
use p2p::PEER_PROTOCOL;

impl Health<'_> {
    /// One sentence each.
    pub fn notices(&self) -> Vec<String> {
        let chain = &self.services.chain;
        let (directory, driver) = (&self.peers.directory, &self.peers.driver);
        let mut notices = directory.address_notices();
        notices.extend(self.saturated_links());
        if driver.is_downloading() && chain.stalled().is_some() {
            notices.push("this node is downloading blocks over a slow link".into());
        }
        notices.extend(self.outdated_peer());
        notices.extend(self.older_blocks());
        notices.extend(self.unchecked_trust());
        notices
    }

    pub(super) fn outdated_peer(&self) -> Option<String> {
        let (peer, software) = self.peers.network.outdated_peer()?;
        let address = self.peers.network.key_of(peer).address();
        Some(format!(
            "this node refuses the peer {}, whose release {} lacks peer protocol {PEER_PROTOCOL}: \
             upgrade that node",
            self.monitor.alarms.label_of(&address),
            software.version
        ))
    }

    fn saturated_links(&self) -> Option<String> {
        let driver = &self.peers.driver;
        let alarms = &self.monitor.alarms;
        let saturated = driver.read(|core, now| core.saturated_links(now));
        let names = saturated
            .iter()
            .map(|peer| alarms.label_of(&peer.address()));
        let mut names: Vec<String> = names.collect();
        names.sort();
        let links = if names.len() == 1 { "link" } else { "links" };
        (!names.is_empty()).then(|| {
            format!(
                "saturated {links} to {}: this node's clients submit more than the bandwidth carries",
                names.join(", ")
            )
        })
    }

    /// Blocks that all peers have pruned are worth a notice only if they leave a gap after a jump
    /// to a snapshot, which keeps the node from serving older blocks that it has.
    fn older_blocks(&self) -> Option<String> {
        let chain = &self.services.chain;
        let backfill = &self.peers.backfill;
        let first = chain
            .first_block()
            .unwrap_or_else(|| self.tip.height.next());
        let earlier = chain.earlier_logs.segments_below(first);
        // The phase changes a moment after the last block has arrived.
        let backfill = backfill.as_ref().filter(|one| first > one.target)?;
        match (backfill.phase(), earlier.last()) {
            (BackfillPhase::Complete, _)
            | (BackfillPhase::Starting | BackfillPhase::NoSource, None) => None,
            (BackfillPhase::DiskLow, _) => Some(format!(
                "this node has paused the download of the blocks before {first}, because its disk \
                 is low. It resumes when there is more free space"
            )),
            (BackfillPhase::Fetching, None) => Some(format!(
                "this node is downloading the blocks before {first}, so keep a node that has them \
                 running"
            )),
            (BackfillPhase::Starting | BackfillPhase::Fetching, Some(_)) => Some(format!(
                "this node is filling a gap in its history, and serves no blocks before {first} \
                 until then"
            )),
            (BackfillPhase::NoSource, Some(segment)) => {
                let last = first.previous()?;
                Some(format!(
                    "this node has a gap in its history, and serves no blocks before {first}: no \
                     peer has blocks {} to {last}. Add a peer that has them to `p2p.peers`, or \
                     restart one that has backfill turned off with --backfill. To give up the \
                     older blocks instead, delete {}",
                    segment.end.min(last),
                    chain.earlier_logs.names().join(" and ")
                ))
            }
        }
    }

    fn unchecked_trust(&self) -> Option<String> {
        let TrustCheck::Missed(checkpoint) = *lock(&self.monitor.diagnostics.trust_check) else {
            return None;
        };
        Some(format!(
            "the trusted block {checkpoint} is not checked: this node is past that height, and \
             neither it nor a peer has shown the block. To check the chain, restart the node with \
             --trust and a newer block"
        ))
    }
}
