//! Keeps a private network closed.
//!
//! A peer that is not admitted is refused as soon as Noise has named it, before identify. It gets
//! only a [notice](notice), so that its operator learns why.
//!
//! The list of a new or long absent node may lack all present peers. Such a node therefore also
//! dials its configured peers. One that is not on its list is a *source*: the node asks it for
//! data, but that connection has no gossip, and no request on it is answered.

mod notice;
mod only_admitted;

pub(crate) use notice::{Notice, refuse};
pub(crate) use only_admitted::OnlyAdmitted;

use crate::{lock, peer::Peer};
use ledger::{hash::ChainId, keys::PublicKey};
use libp2p::{
    Multiaddr, PeerId,
    core::{Endpoint, transport::PortUse},
    swarm::{
        ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandlerInEvent, ToSwarm,
    },
};
use notice::NoticeHandler;
use std::{
    collections::{HashMap, HashSet},
    convert::Infallible,
    sync::{Arc, Mutex},
    task::{Context, Poll},
    time::{Duration, Instant},
};

/// How long a notice counts. A refused node dials again every few seconds.
const NOTICE_COUNTS: Duration = Duration::from_secs(20);

/// Who may connect. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Admission(Arc<Mutex<Rules>>);

#[derive(Default)]
struct Rules {
    /// `None` admits everybody.
    peers: Option<HashSet<PeerId>>,
    dials_sources: bool,
    notice_name: String,
    refused_at: HashMap<Notice, Instant>,
}

impl Admission {
    pub(crate) fn set_chain(&self, chain: &ChainId) {
        lock(&self.0).notice_name = notice::name_for(chain);
    }

    pub(crate) fn notice_name(&self) -> String {
        lock(&self.0).notice_name.clone()
    }

    pub(crate) fn set(&self, keys: Option<&[PublicKey]>) {
        let id = |key| Some(Peer::from_public_key(key)?.id());
        let peers = keys.map(|keys| keys.iter().filter_map(id).collect());
        lock(&self.0).peers = peers;
    }

    pub(crate) fn set_dials_sources(&self, dials: bool) {
        lock(&self.0).dials_sources = dials;
    }

    pub(crate) fn admits(&self, peer: &PeerId) -> bool {
        let rules = lock(&self.0);
        rules.peers.as_ref().is_none_or(|all| all.contains(peer))
    }

    /// Whether a configured peer may be dialled.
    pub(crate) fn may_dial(&self, peer: &PeerId) -> bool {
        self.admits(peer) || lock(&self.0).dials_sources
    }

    /// Whether a peer has lately sent this notice.
    pub(crate) fn has_notice(&self, notice: Notice) -> bool {
        let refused_at = lock(&self.0).refused_at.get(&notice).copied();
        refused_at.is_some_and(|at| at.elapsed() < NOTICE_COUNTS)
    }
}

#[derive(Debug, thiserror::Error)]
#[error("the network is private, and the peer is neither a validator nor a member")]
pub(crate) struct NotAdmitted;

/// Denies connections, and knows those that a new list has outdated.
pub(crate) struct Gate {
    admission: Admission,
    /// The peer of each connection, and whether it was admitted then.
    connections: HashMap<ConnectionId, (PeerId, bool)>,
}

impl Gate {
    pub(crate) fn new(admission: Admission) -> Self {
        Self {
            admission,
            connections: HashMap::new(),
        }
    }

    /// The connections to close. A source that has been admitted is then dialled anew, with gossip.
    pub(crate) fn outdated(&self) -> Vec<ConnectionId> {
        let admission = &self.admission;
        let all = self.connections.iter();
        all.filter(|(_, (peer, was))| admission.admits(peer) != *was || !admission.may_dial(peer))
            .map(|(connection, _)| *connection)
            .collect()
    }

    fn open(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        is_dialled: bool,
    ) -> Result<NoticeHandler, ConnectionDenied> {
        let is_admitted = self.admission.admits(&peer);
        let may_connect = is_admitted || is_dialled && self.admission.may_dial(&peer);
        // Gossip counts a peer's connections, and must know all of them or none.
        let mut others = self.connections.values();
        if !may_connect || others.any(|other| *other == (peer, !is_admitted)) {
            return Err(ConnectionDenied::new(NotAdmitted));
        }
        self.connections.insert(connection, (peer, is_admitted));
        Ok(NoticeHandler::new(self.admission.notice_name()))
    }
}

impl NetworkBehaviour for Gate {
    type ConnectionHandler = NoticeHandler;
    type ToSwarm = Infallible;

    fn handle_established_inbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<NoticeHandler, ConnectionDenied> {
        self.open(connection, peer, false)
    }

    fn handle_established_outbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<NoticeHandler, ConnectionDenied> {
        self.open(connection, peer, true)
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        let ended = match event {
            FromSwarm::ConnectionClosed(closed) => closed.connection_id,
            FromSwarm::DialFailure(failure) => failure.connection_id,
            FromSwarm::ListenFailure(failure) => failure.connection_id,
            _ => return,
        };
        self.connections.remove(&ended);
    }

    fn on_connection_handler_event(&mut self, _: PeerId, _: ConnectionId, notice: Notice) {
        lock(&self.admission.0)
            .refused_at
            .insert(notice, Instant::now());
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Infallible, THandlerInEvent<Self>>> {
        Poll::Pending
    }
}
