//! Hides the connections to sources from a protocol, so that it sends them nothing.

use super::Admission;
use libp2p::{
    Multiaddr, PeerId,
    core::{Endpoint, transport::PortUse},
    swarm::{
        ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent,
        THandlerOutEvent, ToSwarm, derive_prelude::Either, dummy,
    },
};
use std::{
    collections::HashSet,
    task::{Context, Poll},
};

pub(crate) struct OnlyAdmitted<B> {
    pub(crate) inner: B,
    admission: Admission,
    hidden: HashSet<ConnectionId>,
}

impl<B> OnlyAdmitted<B> {
    pub(crate) fn new(inner: B, admission: &Admission) -> Self {
        Self {
            inner,
            admission: admission.clone(),
            hidden: HashSet::new(),
        }
    }
}

impl<B: NetworkBehaviour> NetworkBehaviour for OnlyAdmitted<B> {
    type ConnectionHandler = Either<B::ConnectionHandler, dummy::ConnectionHandler>;
    type ToSwarm = B::ToSwarm;

    /// The gate has denied all others.
    fn handle_established_inbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        let inner = &mut self.inner;
        let handler = inner.handle_established_inbound_connection(connection, peer, local, remote);
        handler.map(Either::Left)
    }

    fn handle_established_outbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        address: &Multiaddr,
        role: Endpoint,
        port: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        if !self.admission.admits(&peer) {
            self.hidden.insert(connection);
            return Ok(Either::Right(dummy::ConnectionHandler));
        }
        self.inner
            .handle_established_outbound_connection(connection, peer, address, role, port)
            .map(Either::Left)
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        let is_hidden = match &event {
            FromSwarm::ConnectionEstablished(new) => self.hidden.contains(&new.connection_id),
            FromSwarm::AddressChange(change) => self.hidden.contains(&change.connection_id),
            FromSwarm::ConnectionClosed(closed) => self.hidden.remove(&closed.connection_id),
            FromSwarm::DialFailure(failure) => self.hidden.remove(&failure.connection_id),
            _ => false,
        };
        if !is_hidden {
            self.inner.on_swarm_event(event);
        }
    }

    fn on_connection_handler_event(
        &mut self,
        peer: PeerId,
        connection: ConnectionId,
        event: THandlerOutEvent<Self>,
    ) {
        let Either::Left(event) = event;
        self.inner
            .on_connection_handler_event(peer, connection, event);
    }

    fn poll(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<ToSwarm<B::ToSwarm, THandlerInEvent<Self>>> {
        let event = self.inner.poll(context);
        event.map(|event| event.map_in(Either::Left))
    }
}
