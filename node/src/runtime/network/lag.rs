//! Finds out that this node is behind although it keeps up with its peers, because they are too.
//!
//! A peer's status has only the peer's own last block. So a node whose last block looks old asks
//! its peers for the highest certified header that they know of. The clock decides only when to
//! ask: the node counts as behind once it has verified such a header.

use super::{branches::is_abandoned, statuses::HEAD_BYTES_MAX};
use crate::runtime::{
    chain_view::Tip,
    services::{Services, peer_heads::check_head},
    threads::clock,
};
use futures_util::future::join_all;
use ledger::{block::CertifiedHeader, codec, units::Height};
use p2p::{Peer, Request, Response};
use std::{convert::Infallible, sync::atomic::Ordering, time::Duration};

/// The height in a [`Request::Light`] that asks for that header.
pub const HIGHEST_KNOWN: Height = Height(u64::MAX);
/// A block looks old after this time. A long pause of an idle chain is no excuse, because the chain
/// may be busy.
const AGE_MAX: Duration = Duration::from_secs(2);
const ASK_EVERY: Duration = Duration::from_millis(500);
/// While its height stays the same, a node repeats the question at least once in this many rounds.
const ROUNDS_PER_REPEAT: usize = 10;
const PEERS_PER_ROUND: usize = 2;
/// In the first round, a relay may not have heard from its own relay yet.
const ROUNDS_UNTIL_READY: usize = 2;
/// A silent peer delays readiness by no more than this for each round.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

impl Services {
    /// Whether the last block looks old, and the peers have not yet been asked for a later one.
    pub fn may_lag_with_peers(&self, tip: &Tip) -> bool {
        let has_asked = &self.monitor.diagnostics.has_asked_about_lag;
        !has_asked.load(Ordering::Relaxed) && age_of(tip) > AGE_MAX
    }
}

fn age_of(tip: &Tip) -> Duration {
    tip.head.as_ref().map_or(Duration::ZERO, |head| {
        Duration::from_millis(clock::now().unix.0.saturating_sub(head.header.time.0))
    })
}

pub async fn watch(services: &Services) -> Infallible {
    let (mut rounds, mut turn) = (0_usize, 0_usize);
    let mut asked_at = Height::GENESIS;
    loop {
        tokio::time::sleep(ASK_EVERY).await;
        // The tip holds a state, and so must be dropped before any wait.
        let (gets_blocks, age, height) = {
            let tip = services.chain.tip();
            let gets_blocks = tip.has_committed() && services.chain.stalled().is_none();
            (gets_blocks, age_of(&tip), tip.height)
        };
        // Beside a quorum, a late block usually means slow processors, and requests would add load.
        let is_overdue = age > services.chain.idle.saturating_add(AGE_MAX)
            && !services.peers.driver.read(|core, _| core.reaches_quorum());
        let is_due = asked_at != height
            || is_overdue
            || rounds < ROUNDS_UNTIL_READY
            || rounds.is_multiple_of(ROUNDS_PER_REPEAT);
        if gets_blocks && age > AGE_MAX && is_due {
            asked_at = height;
            let peers = services.peers.heads.all();
            turn = (turn + PEERS_PER_ROUND) % peers.len().max(1);
            let asked = peers.iter().cycle().skip(turn);
            let asked = asked.take(PEERS_PER_ROUND.min(peers.len()));
            let answers = join_all(asked.map(|(peer, _)| ask(services, *peer)));
            let _ = tokio::time::timeout(ANSWER_TIMEOUT, answers).await;
        }
        rounds = if gets_blocks { rounds + 1 } else { 0 };
        let has_asked = &services.monitor.diagnostics.has_asked_about_lag;
        has_asked.store(rounds >= ROUNDS_UNTIL_READY, Ordering::Relaxed);
    }
}

async fn ask(services: &Services, peer: Peer) {
    let request = Request::Light {
        height: HIGHEST_KNOWN,
    };
    let Ok(Response::Light(Some(payload))) = services.peers.network.request(peer, request).await
    else {
        return;
    };
    let chain = &services.chain;
    if let Ok(head) = codec::decode::<CertifiedHeader>(&payload.0, HEAD_BYTES_MAX)
        && head.header.height > chain.highest_certified()
        && !is_abandoned(&head.header, chain, &services.peers.branches)
        && check_head(chain, &services.id.chain_id, &head)
    {
        chain.record_certified(&head);
    }
}
