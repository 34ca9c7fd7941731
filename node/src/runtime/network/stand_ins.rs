//! Keeps a node in touch with its signer, and passes on which nodes stand for validators.

use crate::{
    replica::remote::RemoteSigner,
    runtime::services::{Peers, Services},
    signer::SignerState,
    tasks,
};
use futures_util::future::join_all;
use ledger::envelope::NodeCertificate;
use p2p::{CERTIFICATES_SENT_MAX, Fault, Peer, Request};
use std::{convert::Infallible, mem::discriminant, sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};

const HEARTBEAT_EVERY: Duration = Duration::from_millis(250);
/// A peer that was behind has ignored the certificates of new validators.
const REPEAT_EVERY: Duration = Duration::from_secs(5);
/// The least time between two rounds, and the most that a silent peer delays the next.
const PAUSE: Duration = Duration::from_millis(200);

/// Sends heartbeats to the signer, if this node has one, until the future is dropped.
pub async fn send_heartbeats(services: &Services) -> Infallible {
    let Some(signer) = &services.signer else {
        match std::future::pending::<Infallible>().await {}
    };
    let Peers {
        network,
        driver,
        stand_ins,
        ..
    } = &services.peers;
    let mut logged = None;
    let mut has_shown_height = false;
    loop {
        let link = Arc::clone(signer);
        let next = services.chain.latest().next();
        let answer = tasks::spawn_blocking(move || link.heartbeat(next)).await;
        if let Ok(Some(own)) = answer {
            let chain = (&*services.chain, &services.id.chain_id);
            let _ = stand_ins.add(own, chain);
            // A change that is approved now applies two blocks later.
            let would_vote =
                matches!(signer.state(), SignerState::Active { floor } if floor <= next.after(2));
            if has_shown_height && would_vote {
                let _ = stand_ins.add_candidate(own, chain);
            } else if !has_shown_height && is_waiting_to_be_added(services) {
                let link = Arc::clone(signer);
                let height = services.chain.latest();
                let shown = tasks::spawn_blocking(move || link.show_height(height));
                has_shown_height = shown.await.is_ok() && signer.is_active();
            }
        } else {
            has_shown_height = false;
        }
        // Peers go by the certificates, so the router does, too.
        let own = network.key_of(network.local());
        driver.step(node_network::NetworkInput::OwnKey(own));
        let state = signer.state();
        if logged.replace(discriminant(&state)) != Some(discriminant(&state)) {
            match state {
                SignerState::Active { .. } => tracing::info!("the signer signs for this node"),
                SignerState::Spare { .. } => tracing::info!("this node is a spare"),
                state => tracing::warn!(?state, "the signer does not sign"),
            }
        }
        sleep(HEARTBEAT_EVERY).await;
    }
}

/// Whether this node is as far as its peers, and its signer's key is no validator there.
fn is_waiting_to_be_added(services: &Services) -> bool {
    let chain = &services.chain;
    let peers = services.peers.heads.all();
    let highest = peers.iter().map(|(_, status)| status.height).max();
    services.replica.is_running()
        && highest.is_some_and(|highest| highest <= chain.latest())
        && !chain.is_validator(&services.id.public_key)
}

/// Sends all certificates to all peers, until the future is dropped.
pub async fn spread(services: &Services) -> Infallible {
    let (network, stand_ins) = (&services.peers.network, &services.peers.stand_ins);
    loop {
        let _ = timeout(REPEAT_EVERY, stand_ins.is_due.notified()).await;
        let mut all = stand_ins.valid(&services.chain);
        all.extend(stand_ins.candidate(&services.id.node_key));
        for part in all.chunks(CERTIFICATES_SENT_MAX) {
            let send = |peer| network.request(peer, Request::Certificates(part.into()));
            let requests = network.peers().into_iter().map(|info| send(info.peer));
            let _ = tokio::join!(timeout(PAUSE, join_all(requests)), sleep(PAUSE));
        }
    }
}

/// At most two certificates are checked in vain.
pub fn receive(services: &Services, peer: Peer, certificates: Vec<NodeCertificate>) {
    let (network, stand_ins) = (&services.peers.network, &services.peers.stand_ins);
    let chain = (&*services.chain, &services.id.chain_id);
    let is_its_own = |one: &NodeCertificate| one.claim.node == peer.public_key();
    let own = certificates.last().copied().filter(is_its_own);
    let mut all = certificates.into_iter();
    if all.any(|one| stand_ins.add(one, chain).is_err())
        || own.is_some_and(|own| stand_ins.add_candidate(own, chain).is_err())
    {
        network.penalize(peer, Fault::Forged);
    }
}
