//! Keeps a node in touch with its signer, and passes on which nodes stand for validators.

use crate::{
    replica::remote::RemoteSigner,
    runtime::{
        chain_view::ChainView,
        services::{
            driver::NetworkDriver, identity::Identity, peer_heads::PeerHeads,
            replica_handle::ReplicaHandle, stand_ins::StandIns,
        },
    },
    signer::{SignerLink, SignerState},
    tasks,
};
use futures_util::future::join_all;
use ledger::envelope::NodeCertificate;
use p2p::{CERTIFICATES_SENT_MAX, Fault, Network, Peer, Request};
use std::{convert::Infallible, mem::discriminant, sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};

const HEARTBEAT_EVERY: Duration = Duration::from_millis(250);
/// A peer that was behind has ignored the certificates of new validators.
const REPEAT_EVERY: Duration = Duration::from_secs(5);
/// The least time between two rounds, and the most that a silent peer delays the next.
const PAUSE: Duration = Duration::from_millis(200);

pub struct CertificateExchange<'a> {
    pub id: &'a Identity,
    pub chain: &'a ChainView,
    pub heads: &'a PeerHeads,
    pub network: &'a Network,
    pub driver: &'a Arc<NetworkDriver>,
    pub replica: &'a ReplicaHandle,
    pub stand_ins: &'a StandIns,
}

impl CertificateExchange<'_> {
    /// Sends heartbeats to the signer, if this node has one, until the future is dropped.
    pub async fn send_heartbeats(self, signer: Option<&Arc<SignerLink>>) -> Infallible {
        let Some(signer) = signer else {
            match std::future::pending::<Infallible>().await {}
        };
        let mut logged = None;
        let mut has_shown_height = false;
        loop {
            let link = Arc::clone(signer);
            let next = self.chain.latest().next();
            let answer = tasks::spawn_blocking(move || link.heartbeat(next)).await;
            if let Ok(Some(own)) = answer {
                let chain = (self.chain, &self.id.chain_id);
                let _ = self.stand_ins.add(own, chain);
                // A change that is approved now applies two blocks later.
                let would_vote = matches!(signer.state(), SignerState::Active { floor } if floor <= next.after(2));
                if has_shown_height && would_vote {
                    let _ = self.stand_ins.add_candidate(own, chain);
                } else if !has_shown_height && self.is_waiting_to_be_added() {
                    let link = Arc::clone(signer);
                    let height = self.chain.latest();
                    let shown = tasks::spawn_blocking(move || link.show_height(height));
                    has_shown_height = shown.await.is_ok() && signer.is_active();
                }
            } else {
                has_shown_height = false;
            }
            // Peers go by the certificates, so the router does, too.
            let own = self.network.key_of(self.network.local());
            self.driver.step(node_network::NetworkInput::OwnKey(own));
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
    fn is_waiting_to_be_added(&self) -> bool {
        let chain = self.chain;
        let peers = self.heads.all();
        let highest = peers.iter().map(|(_, status)| status.height).max();
        self.replica.is_running()
            && highest.is_some_and(|highest| highest <= chain.latest())
            && !chain.is_validator(&self.id.public_key)
    }

    /// Sends all certificates to all peers, until the future is dropped.
    pub async fn spread(self) -> Infallible {
        loop {
            let _ = timeout(REPEAT_EVERY, self.stand_ins.is_due.notified()).await;
            let mut all = self.stand_ins.valid(self.chain);
            all.extend(self.stand_ins.candidate(&self.id.node_key));
            for part in all.chunks(CERTIFICATES_SENT_MAX) {
                let send = |peer| {
                    self.network
                        .request(peer, Request::Certificates(part.into()))
                };
                let requests = self.network.peers().into_iter().map(|info| send(info.peer));
                let _ = tokio::join!(timeout(PAUSE, join_all(requests)), sleep(PAUSE));
            }
        }
    }

    /// At most two certificates are checked in vain.
    pub fn receive(&self, peer: Peer, certificates: Vec<NodeCertificate>) {
        let chain = (self.chain, &self.id.chain_id);
        let is_its_own = |one: &NodeCertificate| one.claim.node == peer.public_key();
        let own = certificates.last().copied().filter(is_its_own);
        let mut all = certificates.into_iter();
        if all.any(|one| self.stand_ins.add(one, chain).is_err())
            || own.is_some_and(|own| self.stand_ins.add_candidate(own, chain).is_err())
        {
            self.network.penalize(peer, Fault::Forged);
        }
    }
}
