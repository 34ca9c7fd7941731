//! Tells two processes that connect with one key about each other. They never connect to each other,
//! so neither would notice.

use super::Task;
use crate::{lock, peer::Peer};
use libp2p::PeerId;
use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

/// The first report also waits this long, because a restarted peer can briefly look like two.
const REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// For each connected peer that has several processes, when its next report is due.
pub(super) type SharedKeys = HashMap<Peer, Instant>;

impl Task {
    pub(super) fn report_shared_keys(&mut self, now: Instant) {
        let known = std::mem::take(&mut self.shared_keys);
        for link in self.shared.links.borrow().iter() {
            // A link has one outbox for each process.
            if let Some(direct) = &link.direct
                && direct.outboxes.len() > 1
            {
                let mut due = *known.get(&link.peer).unwrap_or(&(now + REPORT_INTERVAL));
                if due <= now {
                    direct
                        .outboxes
                        .iter()
                        .for_each(|outbox| outbox.report_shared_key());
                    due = now + REPORT_INTERVAL;
                }
                self.shared_keys.insert(link.peer, due);
            }
        }
    }

    /// The report cannot be verified, so an unknown peer must not make this node look unhealthy.
    pub(super) fn on_shared_key(&self, source: PeerId) {
        if self.dialing.is_preferred(&source) {
            let expires_at = Instant::now() + 3 * REPORT_INTERVAL;
            *lock(&self.shared.shared_key) = Peer::from_id(source).map(|peer| (peer, expires_at));
        }
    }
}
