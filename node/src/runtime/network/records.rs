//! Keeps the [directory](crate::directory) up to date.
//!
//! A node asks each peer for its records when they connect, all peers when the validators or members
//! change, and otherwise one peer every few seconds.

use crate::{
    handle::Backend,
    runtime::{
        lock,
        monitoring::jobs::Job,
        services::{Services, directory::Directory, reachability},
    },
    tasks,
};
use api_types::ListedNode;
use futures_util::{FutureExt, StreamExt, stream::FuturesUnordered};
use ledger::keys::PublicKey;
use p2p::{Network, Peer, Request, Response};
use std::{
    collections::BTreeSet,
    convert::Infallible,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::{sleep, timeout};

const CHECK_EVERY: Duration = Duration::from_secs(1);
const REPEAT_EVERY: Duration = Duration::from_secs(5);
/// The least time between two checks, however often peers connect. It grows with the number of
/// peers, like the cost of a check and the size of an answer.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(3);
const FEW_PEERS: usize = 8;
/// An answer can have megabytes.
const ASKED_AT_ONCE_MAX: usize = 8;

/// Runs until the future is dropped.
pub async fn exchange(services: &Arc<Services>) -> Infallible {
    let mut listed = Arc::default();
    let mut repeat_at = Instant::now();
    let mut turn = 0_usize;
    let (network, directory) = (&services.peers.network, &services.peers.directory);
    let mut asking = FuturesUnordered::new();
    let mut awaited = BTreeSet::new();
    directory.check_isolation(network.local()).await;
    loop {
        let shared = Arc::clone(services);
        let nodes = tasks::spawn_blocking(move || refresh(&shared))
            .await
            .unwrap_or_default();
        let keys = Arc::new(keys_of(&nodes));
        let has_changed = std::mem::replace(&mut listed, keys) != listed;
        let mut peers = network.peers();
        peers.retain(|_| directory.discovers());
        let mut peers = Vec::from_iter(peers.iter().map(|info| info.peer));
        let further_peers = u32::try_from(peers.len().saturating_sub(FEW_PEERS)).unwrap_or(0);
        let repeats = repeat_at <= Instant::now();
        if repeats || has_changed {
            repeat_at = Instant::now() + REPEAT_EVERY;
            turn = turn.wrapping_add(1);
            introduce_known(network, directory, &nodes);
        }
        let repeated = peers
            .get(turn % peers.len().max(1))
            .copied()
            .filter(|_| repeats);
        // Silent strangers must not keep the others from their turn.
        peers.sort_by_key(|peer| !listed.contains(&peer.public_key()));
        {
            let mut asked = lock(&directory.asked);
            asked.retain(|peer| !has_changed && peers.contains(peer) && Some(*peer) != repeated);
            // With many peers, the answers are long and mostly the same.
            let count = (ASKED_AT_ONCE_MAX * FEW_PEERS).div_ceil(peers.len().max(1));
            let count = count.min(ASKED_AT_ONCE_MAX - asking.len());
            let due = peers
                .into_iter()
                .filter(|peer| !awaited.contains(peer) && asked.insert(*peer));
            for peer in Vec::from_iter(due.take(count)) {
                let network = network.clone();
                let request = ask(network, Arc::clone(directory), peer, Arc::clone(&listed));
                let answer = tasks::spawn(request);
                asking.push(answer.map(move |_| peer));
                awaited.insert(peer);
            }
        }
        sleep(PAUSE_MAX.min(PAUSE_MIN * (1 + further_peers))).await;
        tokio::select! {
            Some(peer) = asking.next() => drop(awaited.remove(&peer)),
            _ = timeout(CHECK_EVERY, directory.is_due.notified()) => {}
        }
    }
}

/// Checks the links between the validators, and saves the list of known nodes. Waits for the disk.
fn refresh(services: &Services) -> Vec<ListedNode> {
    reachability::check_links(services);
    let node: &dyn Backend = services;
    let nodes = node.read(|view| view.nodes().nodes);
    let (network, directory) = (&services.peers.network, &services.peers.directory);
    directory.note_contact(network);
    // Until it has a state and a peer, a node knows neither the members nor the signers' nodes.
    if services.peers.heads.count() > 0 && !services.peers.membership.is_outdated() {
        directory.retain(&keys_of(&nodes));
    }
    let saved = directory.save(nodes.clone());
    services.monitor.jobs.report(Job::StoreNodes, saved);
    nodes
}

fn introduce_known(network: &Network, directory: &Directory, nodes: &[ListedNode]) {
    if directory.is_isolated() {
        return;
    }
    // The members may know only this node, and only its old address.
    let dials_members = !directory.has_configured_peers() && network.peers().is_empty();
    let known = nodes
        .iter()
        .filter(|node| (node.validator.is_some() || dials_members) && !node.p2p.is_empty());
    let introduced = known.filter_map(|node| {
        let addresses = node.p2p.iter().flat_map(|text| text.parse()).collect();
        Some((Peer::from_public_key(&node.node_key)?, addresses))
    });
    network.introduce(introduced.collect());
}

fn keys_of(nodes: &[ListedNode]) -> BTreeSet<PublicKey> {
    nodes.iter().map(|node| node.node_key).collect()
}

async fn ask(
    network: Network,
    directory: Arc<Directory>,
    peer: Peer,
    listed: Arc<BTreeSet<PublicKey>>,
) {
    if let Ok(Response::Records(all)) = network.request(peer, Request::Records).await {
        let add = move || {
            if let Err(fault) = directory.add(&all, &listed) {
                network.penalize(peer, fault);
            }
        };
        let _ = tasks::spawn_blocking(add).await;
    }
}
