//! Runs a [`TrustSearch`]: sends its requests for headers, and reports what it finds.

use super::facts::{self, time_since};
use crate::runtime::{NodeError, monitoring::jobs::Job, services::Services, threads::clock};
use futures_util::stream::{FuturesUnordered, StreamExt};
use ledger::{
    light::{Checkpoint, LightBlock, TrustRoot},
    units::{Height, TimestampMs},
};
use node_network::Wanted;
use node_sync::trust::{
    self, FollowStep, HeaderAnswer, HeaderFollower, TICK_EVERY, Trust, TrustFailure, TrustInput,
    TrustOutput, TrustSearch,
};
use p2p::{Network, Peer, Request, Response};
use std::time::Instant;
use tokio::sync::watch;

/// [`trust::has_expired`], by the system clock.
pub fn has_expired(time: TimestampMs) -> bool {
    trust::has_expired(time, clock::now().unix)
}

/// Why [`has_expired`] prevents fetching a snapshot, and what to do about it.
const EXPIRED: &str = "no snapshot can be verified: the last block of this node is more than 14 days old, and the keys of the validators that \
                       it knows may have been stolen since. Ask somebody you trust for the hash of a recent block, and start the node \
                       with --trust HEIGHT:HASH";

/// Reports that no snapshot is fetched because of [`has_expired`]: in the log, and in the status if no peer has the next block.
pub fn report_expired(services: &Services, height: Height) {
    tracing::warn!(%height, "{EXPIRED}");
    services.monitor.diagnostics.set_needs_trust(EXPIRED);
}

/// The validators that a node without a state trusts, see [`find`].
pub async fn for_new_node(
    services: &Services,
    checkpoint: Option<Checkpoint>,
    stopping: watch::Receiver<bool>,
) -> Result<Option<Trust>, NodeError> {
    let began = Instant::now();
    let search = TrustSearch::for_new_node(checkpoint, time_since(began), &facts::gather(services));
    find(services, search, began, stopping).await
}

/// Runs a search whose time is measured from `began`. Returns `None` if the node's last block has
/// expired, or it was told to stop.
///
/// # Errors
/// [`NodeError::Trust`] if no peer sends the block that the operator trusts.
pub async fn find(
    services: &Services,
    mut search: TrustSearch<Peer>,
    began: Instant,
    mut stopping: watch::Receiver<bool>,
) -> Result<Option<Trust>, NodeError> {
    let mut requests = FuturesUnordered::new();
    let mut ticks = tokio::time::interval(TICK_EVERY);
    loop {
        let input = tokio::select! {
            _ = ticks.tick() => TrustInput::Tick,
            Some(answer) = requests.next() => answer,
            _ = stopping.wait_for(|stop| *stop) => return Ok(None),
        };
        for output in search.handle(time_since(began), &facts::gather(services), input) {
            match output {
                TrustOutput::Ask { peer, height } => requests.push(async move {
                    let answer = services
                        .peers
                        .driver
                        .fetch(Wanted::Header(height), &[peer])
                        .await;
                    let answer = header_of(answer.map(|(_, response)| response));
                    TrustInput::Header {
                        peer,
                        height,
                        answer,
                    }
                }),
                TrustOutput::KeepHeaders(blocks) => {
                    let headers = &services.chain.kept_headers;
                    let kept = blocks.iter().try_for_each(|block| headers.keep(block));
                    services.monitor.jobs.report(Job::StoreValidators, kept);
                }
                TrustOutput::CheckpointMissing { checkpoint, why } => {
                    let why = format!(
                        "no peer has sent the trusted block {checkpoint} yet: {why}. Check the \
                         block in --trust or `sync.trust`"
                    );
                    services.monitor.diagnostics.set_needs_trust(&why);
                }
                TrustOutput::CheckpointReceived { checkpoint, peer } => {
                    tracing::info!(%checkpoint, %peer, "received the trusted block");
                    services.monitor.diagnostics.set_no_snapshot(None);
                }
                TrustOutput::OtherBlock {
                    checkpoint,
                    peer,
                    why,
                } => {
                    tracing::warn!(%checkpoint, %peer, why, "a peer sent a block that is not the trusted one");
                }
                TrustOutput::Done(Ok(trust)) => return Ok(Some(trust)),
                TrustOutput::Done(Err(TrustFailure::Expired(height))) => {
                    report_expired(services, height);
                    return Ok(None);
                }
                TrustOutput::Done(Err(TrustFailure::NoCheckpoint { checkpoint, why })) => {
                    return Err(NodeError::Trust { checkpoint, why });
                }
            }
        }
    }
}

fn header_of(response: Option<Response>) -> HeaderAnswer {
    match response {
        Some(Response::Light(Some(bytes))) => HeaderAnswer::Bytes(bytes.0),
        Some(Response::Light(None)) => HeaderAnswer::NotFound,
        _ => HeaderAnswer::Failed,
    }
}

/// A peer's unverified header. One that has pruned it sends the next one that it has.
pub async fn light_block(network: &Network, peer: Peer, height: Height) -> Option<LightBlock> {
    header_of(network.request(peer, Request::Light { height }).await.ok()).decode()
}

/// The header of `height`, if the peer's headers lead to it from `root`.
pub async fn follow_peer(
    network: &Network,
    root: &TrustRoot,
    peer: Peer,
    height: Height,
) -> Option<LightBlock> {
    let mut follower = HeaderFollower::towards(height);
    loop {
        let answer = light_block(network, peer, follower.wanted()).await?;
        match follower.receive(root, answer) {
            FollowStep::Ask => {}
            FollowStep::Proven(proven) => return Some(proven.block),
            FollowStep::Failed => return None,
        }
    }
}
