//! Closes connections that a peer has lost, when that peer connects again.
//!
//! Gossipsub sends the local subscriptions only on the first connection to a peer, and not again while any connection
//! to that peer is open. Suppose a peer restarts after a power loss, while its old connection still looks open here.
//! Then the peer never learns the subscriptions of this node, and its attestations do not arrive. Two rules prevent this:
//!
//! - If a peer dials this node while it is connected, it has lost the existing connection. All its connections are
//!   closed, including the new one. The peer dials again within a second, and everything starts from the beginning.
//! - When one connection to a peer ends, the others are closed as well: subscriptions may have been sent on the one that
//!   ended.
//!
//! Two nodes that dial each other at the same moment get two good connections. These are kept. The connections of a
//! peer that dials again and again are also kept: its key runs on two machines, which would otherwise close each
//! other's connections forever.

use libp2p::{PeerId, swarm::ConnectionId};
use std::{
    collections::{HashMap, VecDeque},
    time::{Duration, Instant},
};

/// Two nodes that dial each other at the same moment have both connections within this time: twice what a handshake may
/// take.
const SIMULTANEOUS_DIALS_WITHIN: Duration = Duration::from_secs(10);

/// The connections of a peer are closed for this reason at most once in this time.
const RESET_PAUSE: Duration = Duration::from_secs(10);
/// The maximum number of peers for which this is remembered: ten times as many as can be connected. If there are more,
/// the operating system detects dead connections, which takes a few seconds longer.
const RESETS_MAX: usize = 1024;

/// Returned when a peer dials this node and its lost connections must be closed first.
#[derive(Debug, thiserror::Error)]
#[error("the peer has an old connection, which must be closed first")]
pub(crate) struct OldConnectionOpen;

struct OpenConnection {
    id: ConnectionId,
    inbound: bool,
    since: Instant,
}

impl OpenConnection {
    /// Whether the peer must have lost this connection, because it dials us now.
    fn is_lost(&self, now: Instant) -> bool {
        // Two nodes that dial each other once never get two connections in the same direction.
        self.inbound || now.saturating_duration_since(self.since) >= SIMULTANEOUS_DIALS_WITHIN
    }
}

/// The open connections of each peer. Bounded by the limit on connections.
#[derive(Default)]
pub(crate) struct StaleConnections {
    open: HashMap<PeerId, Vec<OpenConnection>>,
    /// Peers whose connections were recently closed because they dialled again.
    resets: HashMap<PeerId, Instant>,
    /// Peers whose connections are to be closed.
    pub(crate) to_close: VecDeque<PeerId>,
}

impl StaleConnections {
    pub(crate) fn on_opened(
        &mut self,
        peer: PeerId,
        id: ConnectionId,
        inbound: bool,
        since: Instant,
    ) {
        let connection = OpenConnection { id, inbound, since };
        self.open.entry(peer).or_default().push(connection);
    }

    pub(crate) fn on_closed(&mut self, peer: PeerId, id: ConnectionId) {
        let Some(open) = self.open.get_mut(&peer) else {
            return;
        };
        open.retain(|connection| connection.id != id);
        if open.is_empty() {
            self.open.remove(&peer);
        } else {
            self.to_close.push_back(peer);
        }
    }

    /// Called when a peer has dialled us. Refuses the connection if the peer's other connections must be closed first.
    pub(crate) fn check_inbound(
        &mut self,
        peer: PeerId,
        now: Instant,
    ) -> Result<(), OldConnectionOpen> {
        let has_lost =
            |open: &Vec<OpenConnection>| open.iter().any(|connection| connection.is_lost(now));
        if !self.open.get(&peer).is_some_and(has_lost) {
            return Ok(());
        }
        self.resets
            .retain(|_, at| now.saturating_duration_since(*at) < RESET_PAUSE);
        if self.resets.contains_key(&peer) || self.resets.len() >= RESETS_MAX {
            return Ok(());
        }
        self.resets.insert(peer, now);
        self.to_close.push_back(peer);
        Err(OldConnectionOpen)
    }
}

#[cfg(test)]
mod tests;
