//! What an operator may want to know although the node works. No notice fails a check.

use super::Health;
use crate::runtime::{lock, monitoring::diagnostics::TrustCheck, services::Services};

impl Health<'_> {
    /// One sentence each.
    pub fn notices(&self) -> Vec<String> {
        let Services {
            chain,
            directory,
            driver,
            ..
        } = self.services;
        let mut notices = directory.address_notices();
        notices.extend(self.saturated_links());
        if driver.is_downloading() && chain.stalled().is_some() {
            notices.push("this node is downloading blocks over a slow link".into());
        }
        notices.extend(self.gap());
        notices.extend(self.unchecked_trust());
        notices
    }

    fn saturated_links(&self) -> Option<String> {
        let Services { alarms, driver, .. } = self.services;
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

    /// The gap that a jump to a snapshot has left, unless the node's limits would prune it anyway.
    fn gap(&self) -> Option<String> {
        let Services { chain, heads, .. } = self.services;
        let backfill = (self.services.backfill.as_ref()).filter(|one| !one.is_complete())?;
        let first = chain
            .first_block()
            .unwrap_or_else(|| self.tip.height.next());
        let after_earlier = chain.earlier_logs.segments_below(first).last()?.end;
        let last = first.previous()?;
        if !backfill.is_waiting() || heads.has_block(last) {
            return Some(format!(
                "this node is filling a gap in its history, and serves no blocks before {first} \
                 until then"
            ));
        }
        Some(format!(
            "this node has a gap in its history, and serves no blocks before {first}: no peer has \
             blocks {} to {last}. Restart a peer with --backfill or `sync.backfill`, or add one \
             that has them to `p2p.peers`. To give up the older blocks instead, delete {}",
            after_earlier.min(last),
            chain.earlier_logs.names().join(" and ")
        ))
    }

    fn unchecked_trust(&self) -> Option<String> {
        let TrustCheck::Missed(checkpoint) = *lock(&self.services.diagnostics.trust_check) else {
            return None;
        };
        Some(format!(
            "the trusted block {checkpoint} is not checked: this node is past that height, and \
             neither it nor a peer has shown the block. To check the chain, restart the node with \
             --trust and a newer block"
        ))
    }
}
