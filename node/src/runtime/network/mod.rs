//! Serves peers: checks their messages before these are forwarded, answers their requests, and asks them for their latest block.

mod approvals;
mod branches;
mod budget;
mod deliveries;
mod envelopes;
mod lag;
mod pictured;
mod records;
mod request_limiter;
mod requests;
mod stand_ins;
mod statuses;
mod verdicts;

pub use deliveries::DeliveryThreads;

use crate::{
    runtime::{monitoring::instruments::DropReason, services::Services},
    tasks,
};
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
    let mut spreading = std::pin::pin!(approvals::spread(&services));
    let mut keeping = std::pin::pin!(pictured::keep(&services));
    let mut driving = std::pin::pin!(services.peers.driver.run());
    let mut lagging = std::pin::pin!(lag::watch(&services));
    let mut heartbeats = std::pin::pin!(stand_ins::send_heartbeats(&services));
    let mut certifying = std::pin::pin!(stand_ins::spread(&services));
    let mut listing = std::pin::pin!(records::exchange(&services));
    loop {
        tokio::select! {
            never = &mut listing => match never {},
            never = &mut heartbeats => match never {},
            never = &mut certifying => match never {},
            never = &mut lagging => match never {},
            never = &mut driving => match never {},
            due = services.peers.driver.due_statuses() => status_requests.send(&services, due),
            never = &mut keeping => match never {},
            never = &mut spreading => match never {},
            event = events.recv() => match event {
                Some(event) => handle(&services, event, &threads, &limiter),
                None => return,
            },
            _ = interval.tick() => {
                let head = services.chain.head();
                services.peers.membership.check_age(head.map(|head| head.header.time));
                services.peers.network.withhold_addresses(services.is_far_behind());
                let peers = services.peers.network.peers().into_iter();
                let connected: BTreeSet<Peer> = peers.map(|info| info.peer).collect();
                services.peers.heads.retain(&connected);
                services.peers.branches.retain(&connected);
                let addresses: Vec<_> =
                    connected.iter().map(|peer| services.peers.network.key_of(*peer).address()).collect();
                services.monitor.diagnostics.clocks.retain(|address| addresses.contains(address));
                services.peers.driver.step(NetworkInput::OwnStatus(statuses::own(&services)));
                status_requests.send(&services, statuses::with_doubtful_clocks(&services, connected));
            }
        }
    }
}

impl Services {
    /// Whether neither this node nor the peer is on a branch that the chain has left.
    fn listens_to(&self, peer: Peer) -> bool {
        self.peers.branches.admits(peer) && self.monitor.diagnostics.went_back().is_none()
    }
}

fn handle(
    services: &Arc<Services>,
    event: Event,
    threads: &DeliveryThreads,
    limiter: &Arc<RequestLimiter>,
) {
    let (peers, diagnostics) = (&services.peers, &services.monitor.diagnostics);
    match event {
        Event::Connected { peer } => {
            tracing::info!(%peer, "connected");
            diagnostics.set_had_peer();
            peers.stand_ins.is_due.notify_one();
            peers.directory.on_connected(peer);
        }
        Event::Disconnected { peer } => {
            tracing::info!(%peer, "disconnected");
            peers.heads.remove(&peer);
            peers.branches.remove(&peer);
            let gone = peers.network.key_of(peer).address();
            diagnostics.clocks.retain(|other| *other != gone);
            peers
                .driver
                .step(NetworkInput::Disconnected(peers.network.key_of(peer)));
        }
        Event::Acknowledged { peer, probe } => {
            let from = peers.network.key_of(peer);
            peers
                .driver
                .step(NetworkInput::Acknowledged { from, probe });
        }
        Event::WrongChain { peer, theirs } => {
            tracing::warn!(%peer, theirs, "a peer belongs to another chain");
            // Anybody can connect with another chain, which says nothing about this one.
            let is_validator = services.chain.is_validator(&peers.network.key_of(peer));
            if is_validator || peers.network.peers().is_empty() {
                diagnostics.set_met_other_chain();
            }
        }
        Event::Delivered(delivery) if !services.listens_to(delivery.from) => {
            services.drop_delivery(&delivery, DropReason::OtherBranch);
        }
        Event::Delivered(delivery) => threads.enqueue(services, delivery),
        // The abandoned blocks have valid certificates, so a new node would take them for the chain's.
        Event::Request { .. } if diagnostics.went_back().is_some() => {}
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
                    .wait(&services.chain, &services.peers.network, from, &request)
                    .await
                    && reply.is_awaited()
                {
                    requests::answer(&services, from, request, reply, permit).await;
                }
            });
        }
    }
}
