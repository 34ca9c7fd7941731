//! Passes approvals of an upgrade to the replica and between peers.
//!
//! While approvals wait, a node sends all of them to every peer, again and again. So they also
//! reach a peer that was down, behind, or ran an older program.

use crate::{
    replica::{Input, Refusal},
    runtime::services::Services,
};
use futures_util::future::join_all;
use ledger::{codec, transaction::SignedTransaction};
use p2p::{APPROVALS_SENT_MAX, Fault, Payload, Peer, Request};
use std::{convert::Infallible, time::Duration};
use tokio::time::timeout;

/// How often approvals are sent again, and how long a silent peer may delay the next time.
const REPEAT_EVERY: Duration = Duration::from_secs(1);

/// Sends the approvals that wait, until the future is dropped.
pub async fn spread(services: &Services) -> Infallible {
    let (network, upgrades) = (&services.peers.network, &services.intake.upgrades);
    loop {
        let _ = timeout(REPEAT_EVERY, upgrades.added.notified()).await;
        let Some(state) = services.chain.newest_state() else {
            continue;
        };
        let pool = upgrades.valid_after(&state);
        let encoded: Vec<Payload> = pool
            .iter()
            .map(|a| codec::encode(a.signed()).into())
            .collect();
        if !encoded.is_empty() {
            services.replica.input(Input::UpgradeApprovals(pool));
        }
        for part in encoded.chunks(APPROVALS_SENT_MAX) {
            let peers = network.peers().into_iter();
            let requests =
                peers.map(|info| network.request(info.peer, Request::Approvals(part.to_vec())));
            let _ = timeout(REPEAT_EVERY, join_all(requests)).await;
        }
    }
}

/// Stores the approvals that a peer has sent. At most one signature is checked in vain.
pub fn receive(services: &Services, peer: Peer, approvals: &[Payload]) {
    let (network, upgrades) = (&services.peers.network, &services.intake.upgrades);
    let Some(state) = services.chain.newest_state() else {
        return;
    };
    for payload in approvals {
        let Ok(approval) = SignedTransaction::decode(&payload.0) else {
            return network.penalize(peer, Fault::Malformed);
        };
        if !upgrades.lacks(&approval) {
            continue;
        }
        match upgrades.add(approval, &state) {
            Ok(()) => {}
            Err(Refusal::Invalid(_)) => return network.penalize(peer, Fault::Forged),
            // The peer may be at another height, or know more versions.
            Err(Refusal::Upgrade(why)) => {
                tracing::debug!(%peer, %why, "an approval does not count")
            }
            Err(why) => return tracing::debug!(%peer, %why, "an approval was not stored"),
        }
    }
}
