//! Requests and checks the statuses that the network core asks for, and records heartbeats.

use super::branches;
use crate::{
    replica::{Alarm, NotVoting, PeerHead},
    runtime::{
        chain_view::ChainView,
        monitoring::{clocks::ClockOffset, diagnostics::Diagnostics},
        services::{Services, peer_heads::check_head},
        threads::clock,
    },
    tasks,
};
use ledger::{
    block::CertifiedHeader,
    codec,
    hash::{Domain, hash},
};
use node_network::{Heartbeat, NetworkInput, OwnStatus};
use p2p::{Fault, Network, Payload, Peer, Request, Response};
use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};
use tokio::task::JoinHandle;

pub const HEAD_BYTES_MAX: usize = 64 << 10;
/// In a larger set, a starting validator wants no reports of absences. While the network forms,
/// they would be long and change each second.
const FEW_VALIDATORS: usize = 16;

/// Each peer is asked one question at a time, so that a silent one does not use up the slots of
/// other requests.
#[derive(Default)]
pub struct StatusRequests(HashMap<Peer, JoinHandle<()>>);

impl StatusRequests {
    pub fn send(&mut self, services: &Arc<Services>, peers: BTreeSet<Peer>) {
        self.0.retain(|_, task| !task.is_finished());
        for peer in peers {
            self.0
                .entry(peer)
                .or_insert_with(|| tasks::spawn(ask(Arc::clone(services), peer)));
        }
    }
}

pub fn own(services: &Services) -> OwnStatus {
    let chain = services.chain.pin();
    let evidence = services
        .monitor
        .evidence
        .newest()
        .map(|bytes| hash(Domain::Vote, &bytes));
    let fingerprint = evidence.and_then(|hash| hash.0.first_chunk().copied());
    let absence = services.monitor.absence.own_report();
    let is_learning = matches!(
        services.replica.why_not_voting(),
        Some(NotVoting::Learning { .. })
    );
    let waits_for_votes =
        services.replica.is_voting() && services.chain.next_validators().len() > FEW_VALIDATORS;
    OwnStatus {
        heartbeat: Heartbeat {
            height: chain.tip().height,
            earliest_block: chain.earliest_block(),
            clock: clock::now().unix,
            evidence: fingerprint.map_or(0, u64::from_be_bytes),
            wants_absence: absence.is_none() && !waits_for_votes
                || services.monitor.vote_inclusion.is_in_doubt()
                || services.monitor.absence.wants_sentry_reports(),
            absence: absence.or_else(|| own_sentry_report(services)),
        },
        validators: services.chain.next_validators(),
        is_behind: services.progress().is_some(),
        is_starting: !services.replica.is_running() || is_learning,
    }
}

/// A peer that is catching up may take a former validator for a current one, and would penalize it
/// for a report that is not a validator's.
fn own_sentry_report(services: &Services) -> Option<Vec<u8>> {
    let report = services.monitor.absence.own_sentry_report();
    report.filter(|_| !services.chain.has_had_validator(&services.id.public_key))
}

pub fn record_heartbeat(services: &Services, peer: Peer, heartbeat: &Heartbeat) {
    let monitor = &services.monitor;
    services.peers.heads.record_heartbeat(&peer, heartbeat);
    let key = services.peers.network.key_of(peer);
    if services.chain.is_validator(&key) {
        monitor.diagnostics.clocks.record_heartbeat(
            key.address(),
            heartbeat.clock,
            clock::now().unix,
        );
    } else {
        let report = heartbeat.absence.as_deref();
        monitor.absence.record_sentry_report(key.address(), report);
    }
    // The first heartbeat may have left before the peer knew that this node wants reports.
    let is_informative = heartbeat.absence.is_some() || heartbeat.wants_absence;
    if is_informative && needs_absence(services, peer) {
        record_absence(services, peer, heartbeat.absence.as_deref());
    }
}

/// The peers whose clocks must be measured with a round trip.
pub fn with_doubtful_clocks(services: &Services, mut peers: BTreeSet<Peer>) -> BTreeSet<Peer> {
    let clocks = &services.monitor.diagnostics.clocks;
    let doubtful = clocks.doubtful();
    peers.retain(|peer| {
        !doubtful.is_empty() && doubtful.contains(&services.peers.network.key_of(*peer).address())
    });
    peers
}

async fn ask(services: Arc<Services>, peer: Peer) {
    ask_head(Arc::clone(&services), peer).await;
    let network = &services.peers.network;
    let gets_heartbeats = services.spaces.is_none();
    // A follower asks at once, so that it knows the fault tolerance right after its start.
    if (!gets_heartbeats || !services.chain.is_validator(&services.id.public_key))
        && needs_absence(&services, peer)
        && let Ok(Response::Absence(report)) = network.request(peer, Request::Absence).await
    {
        record_absence(&services, peer, report.as_ref().map(|report| &report.0[..]));
    }
    let address = network.key_of(peer).address();
    if !gets_heartbeats
        || services
            .monitor
            .diagnostics
            .clocks
            .doubtful()
            .contains(&address)
    {
        ask_clock(
            network,
            &services.chain,
            &services.monitor.diagnostics,
            peer,
        )
        .await;
    }
}

async fn ask_head(services: Arc<Services>, peer: Peer) {
    let Ok(Response::Status(mut status)) =
        services.peers.network.request(peer, Request::Status).await
    else {
        return;
    };
    let head = match &status.head {
        Some(head) => match codec::decode::<CertifiedHeader>(&head.0, HEAD_BYTES_MAX) {
            Ok(head) if head.header.hash() == head.certificate.block => Some(head),
            _ => return services.peers.network.penalize(peer, Fault::Malformed),
        },
        None => None,
    };
    let (height, block) = head
        .as_ref()
        .map_or_else(Default::default, |h| (h.header.height, h.certificate.block));
    let own = services.head();
    // A peer at the genesis, or at this node's last block, has nothing to prove.
    let proven = own
        .as_ref()
        .is_some_and(|own| own.certificate.block == block)
        || head
            .as_ref()
            .is_none_or(|head| check_head(&services.chain, &services.id.chain_id, head));
    let header = head.as_ref().map(|head| &head.header);
    if !branches::can_follow(&services, peer, header, proven, own).await {
        // Its height would make this node believe that it is behind.
        services.peers.heads.remove(&peer);
        return services.peers.driver.step(NetworkInput::Disconnected(
            services.peers.network.key_of(peer),
        ));
    }
    if let Some(evidence) = status.evidence.take() {
        store_evidence(&services, peer, evidence);
    }
    if let Some(head) = head.filter(|_| proven) {
        services.chain.record_certified(&head);
        // Blocks of a newer protocol may not even decode, but their headers do.
        let supported = services.intake.upgrades.software.chain_protocol;
        let needed = head.header.protocol_version;
        if needed > supported {
            services.monitor.alarms.raise(Alarm::NeedsUpgrade {
                height,
                needed,
                supported,
            });
        }
    }
    services.peers.heads.record(peer, *status);
    services.peers.driver.step(NetworkInput::Head(PeerHead {
        peer: services.peers.network.key_of(peer),
        height,
        block,
        proven,
    }));
}

/// Whether the peer is a validator, and this node does not know from the votes who is absent.
fn needs_absence(services: &Services, peer: Peer) -> bool {
    let monitor = &services.monitor;
    let reporter = services.peers.network.key_of(peer).address();
    monitor
        .absence
        .needs_report(&reporter, monitor.vote_inclusion.is_in_doubt())
}

fn record_absence(services: &Services, peer: Peer, report: Option<&[u8]>) {
    let reporter = services.peers.network.key_of(peer).address();
    match services.monitor.absence.record_report(reporter, report) {
        Ok(true) => services.monitor.vote_inclusion.record_heard(),
        Ok(false) => {}
        Err(_) => services.peers.network.penalize(peer, Fault::Malformed),
    }
}

/// Asks a validator for the time.
async fn ask_clock(network: &Network, chain: &ChainView, diagnostics: &Diagnostics, peer: Peer) {
    let key = network.key_of(peer);
    let clocks = &diagnostics.clocks;
    if !clocks.is_due(&key.address()) || !chain.is_validator(&key) {
        return;
    }
    let asked = clock::now().unix;
    if let Ok(Response::Clock(theirs)) = network.request(peer, Request::Clock).await
        && let Some(offset) = ClockOffset::measure(theirs, asked, clock::now().unix)
    {
        clocks.record(key.address(), offset);
    }
}

/// Stores evidence of double signing that a peer sent. If a key is used on two machines, often
/// only one of them notices it.
fn store_evidence(services: &Arc<Services>, peer: Peer, evidence: Payload) {
    if services.monitor.evidence.newest().as_ref() == Some(&evidence.0) {
        return;
    }
    let services = Arc::clone(services);
    // On a blocking thread, since it may write to disk.
    drop(tasks::spawn_blocking(move || {
        let folder = &services.monitor.evidence;
        let chain = &services.chain;
        let id = services.id.chain_id;
        let above = services.peers.branches.repeated_up_to(peer);
        let stored =
            folder.store_from_peer(&evidence.0, above, chain, id, &services.monitor.alarms);
        if stored.is_err() {
            services.peers.network.penalize(peer, Fault::Malformed);
        }
    }));
}
