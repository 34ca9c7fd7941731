//! Serves peers: checks their gossip before it is forwarded, answers their requests, and asks them for their latest block.

mod approvals;
mod branches;
mod budget;
mod envelopes;
mod gossip;
mod peer_branches;
pub mod peer_heads;
mod peer_service;
mod pictured;
mod request_limiter;
mod requests;

pub use gossip::GossipThreads;
pub use peer_branches::PeerBranches;
pub use peer_service::PeerService;

use crate::{
    replica::{Alarm, Input},
    runtime::{
        clock,
        monitoring::{clocks::ClockOffset, instruments::DropReason},
    },
};
use ledger::{block::CertifiedHeader, codec, units::Height};
use p2p::{Event, Fault, Payload, Peer, Request, Response};
use peer_heads::check_head;
use request_limiter::RequestLimiter;
use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};
use tokio::{sync::mpsc, task::JoinHandle};

/// How often peers are asked for their latest block.
const ASK_HEADS_EVERY: Duration = Duration::from_secs(1);
/// In how many of these turns a validator that keeps up asks each peer once.
const TURNS_FOR_ALL_PEERS: usize = 5;
/// The maximum size of a header with its certificate.
const HEAD_BYTES_MAX: usize = 64 << 10;

/// Serves peers until the network stops.
pub async fn serve(
    service: Arc<PeerService>,
    gossip: GossipThreads,
    mut events: mpsc::Receiver<Event>,
) {
    let limiter = Arc::new(RequestLimiter::new());
    let mut head_requests = HeadRequests::default();
    let mut interval = tokio::time::interval(ASK_HEADS_EVERY);
    interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut spreading = std::pin::pin!(approvals::spread(&service));
    let mut keeping = std::pin::pin!(pictured::keep(&service));
    let mut linking = std::pin::pin!(service.relay.follow_links());
    loop {
        tokio::select! {
            never = &mut linking => match never {},
            never = &mut keeping => match never {},
            never = &mut spreading => match never {},
            event = events.recv() => match event {
                Some(event) => handle(&service, event, &gossip, &limiter, &mut head_requests),
                None => return,
            },
            _ = interval.tick() => {
                let connected: BTreeSet<Peer> =
                    service.network.peers().into_iter().map(|info| info.peer).collect();
                service.heads.retain(&connected);
                service.branches.retain(&connected);
                let addresses: BTreeSet<_> =
                    connected.iter().map(|peer| peer.public_key().address()).collect();
                service.diagnostics.clocks.retain(|address| addresses.contains(address));
                head_requests.ask_due(&service, connected);
            }
        }
    }
}

/// The peers that are being asked for their latest block. Each is asked one question at a time, so that a silent peer does not use up the
/// slots of other requests.
#[derive(Default)]
struct HeadRequests {
    tasks: HashMap<Peer, JoinHandle<()>>,
    turn: usize,
    /// This node's height in the last two turns.
    heights: [Height; 2],
}

impl HeadRequests {
    /// A validator that keeps up with the chain learns little from the answers, and asks only some.
    fn ask_due(&mut self, service: &Arc<PeerService>, connected: BTreeSet<Peer>) {
        self.tasks.retain(|_, task| !task.is_finished());
        let (height, [before, last]) = (service.chain.latest(), self.heights);
        (self.heights, self.turn) = ([last, height], self.turn.wrapping_add(1));
        let keeps_up = service.replica.is_voting()
            && height > before
            && service.chain.highest_certified() <= height.next()
            && service.heads.count() >= connected.len();
        let turns = if keeps_up { TURNS_FOR_ALL_PEERS } else { 1 };
        for peer in connected.into_iter().skip(self.turn % turns).step_by(turns) {
            self.ask(service, peer);
        }
    }

    fn ask(&mut self, service: &Arc<PeerService>, peer: Peer) {
        if self.tasks.get(&peer).is_none_or(JoinHandle::is_finished) {
            let service = Arc::clone(service);
            let task = tokio::spawn(async move {
                ask_head(Arc::clone(&service), peer).await;
                ask_absence(&service, peer).await;
                ask_clock(&service, peer).await;
            });
            self.tasks.insert(peer, task);
        }
    }
}

fn handle(
    service: &Arc<PeerService>,
    event: Event,
    gossip_threads: &GossipThreads,
    limiter: &Arc<RequestLimiter>,
    head_requests: &mut HeadRequests,
) {
    match event {
        Event::Connected { peer } => {
            tracing::info!(%peer, "connected");
            service.diagnostics.set_had_peer();
            head_requests.ask(service, peer);
        }
        Event::Disconnected { peer } => {
            tracing::info!(%peer, "disconnected");
            service.heads.remove(&peer);
            service.branches.remove(&peer);
            let gone = peer.public_key().address();
            service.diagnostics.clocks.retain(|other| *other != gone);
            service
                .replica
                .input(Input::PeerDisconnected(peer.public_key()));
        }
        Event::WrongChain { peer, theirs } => {
            tracing::warn!(%peer, theirs, "a peer belongs to another chain");
            service.diagnostics.set_met_other_chain();
        }
        Event::Gossip(gossip) if !service.listens_to(gossip.from) => {
            service.drop_gossip(&gossip, DropReason::OtherBranch);
        }
        Event::Gossip(gossip) => gossip_threads.enqueue(service, gossip),
        // The abandoned blocks have valid certificates, so a new node would take them for the chain's.
        Event::Request { .. } if service.diagnostics.went_back().is_some() => {}
        Event::Request {
            from,
            request,
            reply,
        } => {
            let (service, limiter) = (Arc::clone(service), Arc::clone(limiter));
            // The network limits how many requests wait, in total and for each peer.
            tokio::spawn(async move {
                if let Some(permit) = limiter
                    .wait(&service.chain, &service.network, from, &request)
                    .await
                    && reply.is_awaited()
                {
                    requests::answer(&service, from, request, reply, permit).await;
                }
            });
        }
    }
}

/// Asks a peer for its latest block.
async fn ask_head(service: Arc<PeerService>, peer: Peer) {
    let Ok(Response::Status(mut status)) = service.network.request(peer, Request::Status).await
    else {
        return;
    };
    let head = match &status.head {
        Some(head) => match codec::decode::<CertifiedHeader>(&head.0, HEAD_BYTES_MAX) {
            Ok(head) if head.header.hash() == head.certificate.block => Some(head),
            _ => return service.network.penalize(peer, Fault::Malformed),
        },
        None => None,
    };
    let (height, block) = head
        .as_ref()
        .map_or_else(Default::default, |h| (h.header.height, h.certificate.block));
    // A peer at the genesis has nothing to prove.
    let proven = head
        .as_ref()
        .is_none_or(|head| check_head(&service.chain, &service.id.chain_id, head));
    let header = head.as_ref().map(|head| &head.header);
    if !branches::can_follow(&service, peer, header, proven).await {
        // Its height would make this node believe that it is behind.
        return service.heads.remove(&peer);
    }
    if let Some(evidence) = status.evidence.take() {
        store_evidence(&service, peer, evidence);
    }
    if proven {
        service.chain.record_certified(height);
        // Blocks of a newer protocol may not even decode, but their headers do.
        let supported = service.upgrades.software.chain_protocol;
        let needed = head.map_or(0, |head| head.header.protocol_version);
        if needed > supported {
            service.alarms.raise(Alarm::NeedsUpgrade {
                height,
                needed,
                supported,
            });
        }
    }
    service.heads.record(peer, *status);
    service.replica.input(Input::PeerHead {
        peer: peer.public_key(),
        height,
        block,
        proven,
    });
}

/// Asks a validator who is absent, if this node does not know it from the votes. An older program
/// is not asked, and counts as one that does not know.
async fn ask_absence(service: &PeerService, peer: Peer) {
    let reporter = peer.public_key().address();
    if service.absence.needs_report(&reporter)
        && let Ok(Response::Absence(report)) = service.network.request(peer, Request::Absence).await
    {
        let report = report.as_ref().map(|report| &report.0[..]);
        if service.absence.record_report(reporter, report).is_err() {
            service.network.penalize(peer, Fault::Malformed);
        }
    }
}

/// Asks a validator for the time. An older program is not asked.
async fn ask_clock(service: &PeerService, peer: Peer) {
    let (key, clocks) = (peer.public_key(), &service.diagnostics.clocks);
    if !clocks.is_due(&key.address()) || !service.chain.is_validator(&key) {
        return;
    }
    let asked = clock::now().unix;
    if let Ok(Response::Clock(theirs)) = service.network.request(peer, Request::Clock).await
        && let Some(offset) = ClockOffset::measure(theirs, asked, clock::now().unix)
    {
        clocks.record(key.address(), offset);
    }
}

/// Stores evidence of double signing that a peer sent. If a key is used on two machines, often only one of them notices it.
fn store_evidence(service: &Arc<PeerService>, peer: Peer, evidence: Payload) {
    if service.evidence.newest().as_ref() == Some(&evidence.0) {
        return;
    }
    let service = Arc::clone(service);
    // On a blocking thread, since it may write to disk.
    tokio::task::spawn_blocking(move || {
        let PeerService {
            id, chain, alarms, ..
        } = &*service;
        let above = service.branches.repeated_up_to(peer);
        let stored =
            service
                .evidence
                .store_from_peer(&evidence.0, above, chain, id.chain_id, alarms);
        if stored.is_err() {
            service.network.penalize(peer, Fault::Malformed);
        }
    });
}
