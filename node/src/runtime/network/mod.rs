//! Serves peers: checks their messages before these are forwarded, answers their requests, and asks them for their latest block.

mod approvals;
mod branches;
mod budget;
mod deliveries;
mod envelopes;
mod gossip_context;
mod lag;
mod parts;
mod pictured;
mod records;
mod request_limiter;
mod requests;
mod stand_ins;
mod statuses;

pub use deliveries::DeliveryThreads;

use crate::{
    handle::Backend,
    runtime::{monitoring::instruments::DropReason, services::Services},
    tasks,
};
use api_types::ListedNode;
use node_network::{NetworkInput, STATUS_EVERY};
use p2p::{Event, Peer};
use request_limiter::RequestLimiter;
use statuses::StatusRequests;
use std::{collections::BTreeSet, sync::Arc};
use tokio::sync::mpsc;

/// Serves peers until the network stops.
pub async fn serve(
    services: Arc<Services>,
    threads: DeliveryThreads,
    mut events: mpsc::Receiver<Event>,
) {
    let limiter = Arc::new(RequestLimiter::new());
    let mut status_requests = StatusRequests::default();
    let mut interval = tokio::time::interval(STATUS_EVERY);
    interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut spreading = std::pin::pin!(services.approval_exchange().spread());
    let mut keeping = std::pin::pin!(services.picture_keeper().keep());
    let mut driving = std::pin::pin!(services.driver.run());
    let mut lagging = std::pin::pin!(lag::watch(&services));
    let signer = services.signer.as_ref();
    let mut heartbeats = std::pin::pin!(services.certificate_exchange().send_heartbeats(signer));
    let mut certifying = std::pin::pin!(services.certificate_exchange().spread());
    let shared = Arc::clone(&services);
    let refresh = move || refresh_nodes(&shared);
    let mut listing = std::pin::pin!(services.record_exchange().exchange(refresh));
    loop {
        tokio::select! {
            never = &mut listing => match never {},
            never = &mut heartbeats => match never {},
            never = &mut certifying => match never {},
            never = &mut lagging => match never {},
            never = &mut driving => match never {},
            due = services.driver.due_statuses() => status_requests.send(&services, due),
            never = &mut keeping => match never {},
            never = &mut spreading => match never {},
            event = events.recv() => match event {
                Some(event) => handle(&services, event, &threads, &limiter),
                None => return,
            },
            _ = interval.tick() => {
                let head = services.chain.head();
                services.membership.check_age(head.map(|head| head.header.time));
                services.network.withhold_addresses(services.is_far_behind());
                let peers = services.network.peers().into_iter();
                let connected: BTreeSet<Peer> = peers.map(|info| info.peer).collect();
                services.heads.retain(&connected);
                services.branches.retain(&connected);
                let addresses: Vec<_> =
                    connected.iter().map(|peer| services.network.key_of(*peer).address()).collect();
                services.diagnostics.clocks.retain(|address| addresses.contains(address));
                services.driver.step(NetworkInput::OwnStatus(statuses::own(&services)));
                status_requests.send(&services, statuses::with_doubtful_clocks(&services, connected));
            }
        }
    }
}

/// Checks the links between the validators, and saves the list of known nodes.
fn refresh_nodes(services: &Services) -> Vec<ListedNode> {
    services.link_check().run();
    let node: &dyn Backend = services;
    let nodes = node.read(|view| view.nodes().nodes);
    services.record_exchange().save(&nodes);
    nodes
}

impl Services {
    /// Whether neither this node nor the peer is on a branch that the chain has left.
    fn listens_to(&self, peer: Peer) -> bool {
        self.branches.admits(peer) && self.diagnostics.went_back().is_none()
    }
}

fn handle(
    services: &Arc<Services>,
    event: Event,
    threads: &DeliveryThreads,
    limiter: &Arc<RequestLimiter>,
) {
    match event {
        Event::Connected { peer } => {
            tracing::info!(%peer, "connected");
            services.diagnostics.set_had_peer();
            services.stand_ins.is_due.notify_one();
            services.directory.on_connected(peer);
        }
        Event::Disconnected { peer } => {
            tracing::info!(%peer, "disconnected");
            services.heads.remove(&peer);
            services.branches.remove(&peer);
            let gone = services.network.key_of(peer).address();
            services.diagnostics.clocks.retain(|other| *other != gone);
            services
                .driver
                .step(NetworkInput::Disconnected(services.network.key_of(peer)));
        }
        Event::Acknowledged { peer, probe } => {
            let from = services.network.key_of(peer);
            services
                .driver
                .step(NetworkInput::Acknowledged { from, probe });
        }
        Event::WrongChain { peer, theirs } => {
            tracing::warn!(%peer, theirs, "a peer belongs to another chain");
            // Anybody can connect with another chain, which says nothing about this one.
            let is_validator = services.chain.is_validator(&services.network.key_of(peer));
            if is_validator || services.network.peers().is_empty() {
                services.diagnostics.set_met_other_chain();
            }
        }
        Event::Delivered(delivery) if !services.listens_to(delivery.from) => {
            services
                .gossip_context()
                .drop_delivery(&delivery, DropReason::OtherBranch);
        }
        Event::Delivered(delivery) => threads.enqueue(&services.gossip_context(), delivery),
        // The abandoned blocks have valid certificates, so a new node would take them for the chain's.
        Event::Request { .. } if services.diagnostics.went_back().is_some() => {}
        Event::Request {
            from,
            request,
            reply,
        } => {
            let services = Arc::clone(services);
            let limiter = Arc::clone(limiter);
            // The network limits how many requests wait, in total and for each peer.
            tasks::spawn(async move {
                if let Some(permit) = limiter
                    .wait(&services.chain, &services.network, from, &request)
                    .await
                    && reply.is_awaited()
                {
                    requests::answer(&services, from, request, reply, permit).await;
                }
            });
        }
    }
}
