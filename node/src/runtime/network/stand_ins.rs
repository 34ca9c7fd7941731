//! Keeps a node in touch with its signer, and passes on which nodes stand for validators.

use crate::{runtime::services::Services, signer::SignerState, tasks};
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
        return std::future::pending().await;
    };
    let mut logged = None;
    loop {
        let (link, next) = (Arc::clone(signer), services.chain.latest().next());
        let answer = tasks::spawn_blocking(move || link.heartbeat(next)).await;
        if let Ok(Some(own)) = answer {
            let _ = services
                .stand_ins
                .add(own, (&services.chain, &services.id.chain_id));
        }
        // Peers go by the certificates, so the router does, too.
        let own = services.network.key_of(services.network.local());
        services.relay.route(|router, _| router.set_own(&own));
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

/// Sends all certificates to all peers, until the future is dropped.
pub async fn spread(services: &Services) -> Infallible {
    loop {
        let _ = timeout(REPEAT_EVERY, services.stand_ins.is_due.notified()).await;
        let all = services.stand_ins.valid(&services.chain);
        for part in all.chunks(CERTIFICATES_SENT_MAX) {
            let send = |peer| {
                services
                    .network
                    .request(peer, Request::Certificates(part.into()))
            };
            let requests = services
                .network
                .peers()
                .into_iter()
                .map(|info| send(info.peer));
            let _ = tokio::join!(timeout(PAUSE, join_all(requests)), sleep(PAUSE));
        }
    }
}

/// At most one certificate is checked in vain.
pub fn receive(services: &Services, peer: Peer, certificates: Vec<NodeCertificate>) {
    let chain = (&*services.chain, &services.id.chain_id);
    let mut all = certificates.into_iter();
    if all.any(|one| services.stand_ins.add(one, chain).is_err()) {
        services.network.penalize(peer, Fault::Forged);
    }
}
