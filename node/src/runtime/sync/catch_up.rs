//! Fetches a newer snapshot for a node that has a state but is far behind.
//!
//! The node fetches what has changed since its own last snapshot, and continues to execute blocks meanwhile. A running replica's state is
//! never replaced. Instead the node starts over from its folder, which is the same path as after a crash.

use super::{
    fetch::{FetchRequest, fetch},
    join::{POLL_INTERVAL, store_snapshot},
    plan::{LAG_MIN, are_blocks_faster, has_heard_peers, snapshot_height_min},
    trust,
};
use crate::{
    config::{Sync as SyncConfig, SyncMode},
    replica::NotVoting,
    runtime::{NodeError, services::Services},
};
use ::snapshot::scope::Scope;
use ledger::units::Height;
use std::{
    pin::pin,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::watch;

/// How often a running node checks how far it is behind.
const LAG_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// How long a starting node waits for peers to offer snapshots, if it is configured to catch up by snapshots.
const WAIT_FOR_OFFERS: Duration = Duration::from_millis(2_000);
/// How long a starting node may take to fetch a newer snapshot. Then it continues with blocks: peers can offer snapshots that do not exist,
/// or send them slowly.
const FETCH_BEFORE_START_MAX: Duration = Duration::from_secs(10);
/// How long to wait after a snapshot could not be fetched, or came too late.
const RETRY_AFTER: Duration = Duration::from_secs(30);

/// Catches up before the replica starts, on a node that is configured to use snapshots: waits a moment for peers to offer a newer
/// snapshot, and fetches it. Returns whether the node should start over from it.
pub async fn before_start(
    services: &Arc<Services>,
    sync: &SyncConfig,
    configured: usize,
    mut stopping: watch::Receiver<bool>,
) -> Result<bool, NodeError> {
    let begun = Instant::now();
    while begun.elapsed() < WAIT_FOR_OFFERS {
        let histories = services.heads.histories();
        if let Some(height_min) = snapshot_height_min(Some(1), services.chain.latest(), &histories)
        {
            return fetch_in_time(services, sync, height_min, stopping).await;
        }
        if configured > 0 && histories.len() >= configured {
            break;
        }
        tokio::select! {
            () = tokio::time::sleep(POLL_INTERVAL) => {}
            _ = stopping.wait_for(|stop| *stop) => break,
        }
    }
    Ok(false)
}

/// Like [`fetch_ahead`], but gives up after [`FETCH_BEFORE_START_MAX`].
async fn fetch_in_time(
    services: &Arc<Services>,
    sync: &SyncConfig,
    height_min: Height,
    mut stopping: watch::Receiver<bool>,
) -> Result<bool, NodeError> {
    let (give_up, given_up) = watch::channel(false);
    let mut fetching = pin!(fetch_ahead(services, sync, height_min, given_up));
    tokio::select! {
        is_ahead = &mut fetching => return is_ahead,
        () = tokio::time::sleep(FETCH_BEFORE_START_MAX) => {
            tracing::warn!("no newer snapshot could be fetched in time: continuing with blocks");
        }
        _ = stopping.wait_for(|stop| *stop) => {}
    }
    give_up.send_replace(true);
    fetching.await
}

/// Catches up while the replica runs: when the node is so far behind that a snapshot is faster than blocks, fetches one. Returns when the
/// node should start over, from a snapshot in its store or to vote. Otherwise it does not return.
pub async fn while_running(
    services: &Arc<Services>,
    sync: &SyncConfig,
    configured: usize,
    mut stopping: watch::Receiver<bool>,
) -> Result<(), NodeError> {
    // This also applies in snapshot mode, since a running node is always a few blocks behind.
    let lag_min = (sync.mode != SyncMode::Blocks).then_some(LAG_MIN);
    let (start, begun) = (services.chain.latest(), Instant::now());
    loop {
        let before = services.chain.latest();
        let stopped = async {
            let _ = stopping.wait_for(|stop| *stop).await;
        };
        let stops = tokio::select! {
            () = tokio::time::sleep(LAG_CHECK_INTERVAL) => false,
            () = stopped => true,
        };
        if stops {
            // The caller stops too, and drops this future.
            return std::future::pending().await;
        }
        let why_not_voting = services.replica.why_not_voting();
        if votes_after_restart(start, services.chain.latest(), why_not_voting.as_ref()) {
            tracing::info!(
                "starting over to vote at the next height, for which the write-ahead log has what this node has signed"
            );
            return Ok(());
        }
        if !has_heard_peers(services.heads.count(), configured, begun.elapsed()) {
            continue;
        }
        let lag_min =
            lag_min.filter(|_| !is_with_validators(services) && !catches_up_soon(services, before));
        let own = services.chain.latest();
        let ahead = services.heads.histories_reaching(own.next());
        let Some(height_min) = snapshot_height_min(lag_min, own, &ahead) else {
            services.diagnostics.set_no_snapshot(None);
            continue;
        };
        if fetch_ahead(services, sync, height_min, stopping.clone()).await? {
            return Ok(());
        }
        // The blocks were faster, or no peer sent a snapshot. That costs only time.
        tokio::time::sleep(RETRY_AFTER).await;
    }
}

/// Whether blocks are the faster way, at their pace since the height of the last check.
fn catches_up_soon(services: &Services, before: Height) -> bool {
    let latest = services.chain.latest().0;
    let pace = (latest.saturating_sub(before.0), LAG_CHECK_INTERVAL);
    let offered = services
        .heads
        .histories()
        .into_iter()
        .filter_map(|peer| peer.snapshot);
    let lag = offered.max().unwrap_or_default().0.saturating_sub(latest);
    let own = services.snapshots.newest();
    own.is_some_and(|own| are_blocks_faster(pace, lag, own.chunks))
}

/// Whether the validators are near this node's height. Anybody can offer a snapshot far ahead, and
/// a failed attempt to fetch it delays the next one. Proof of a far height outweighs the validators'
/// word, because this node's set may be out of date.
fn is_with_validators(services: &Services) -> bool {
    services.chain.newest_state().is_some_and(|state| {
        let (far, own) = (state.height().after(LAG_MIN), services.network.local());
        let heads = &services.heads;
        services.chain.highest_certified() < far
            && heads.is_quorum_below(far, state.next_validators(), own, |peer| {
                services.network.key_of(peer)
            })
    })
}

/// Whether a validator that started at height `start` could vote at the next height if it started again.
///
/// A node that starts far below the last height that it has signed does not vote up to there, because it does not read what it has signed. It
/// must at that height: the others may need its vote to decide it.
fn votes_after_restart(start: Height, latest: Height, why_not: Option<&NotVoting>) -> bool {
    let last_signed = latest.next();
    latest > start && why_not == Some(&NotVoting::Until(last_signed.next()))
}

/// Fetches the changes from this node's last snapshot to one at `height_min` or above. Returns whether that is ahead of the blocks
/// executed by then.
async fn fetch_ahead(
    services: &Arc<Services>,
    sync: &SyncConfig,
    height_min: Height,
    stopping: watch::Receiver<bool>,
) -> Result<bool, NodeError> {
    let trust =
        trust::for_node_with_state(services, sync.trust, height_min, stopping.clone()).await;
    let Some(trust) = trust else {
        return Ok(false);
    };
    tracing::info!(own = %services.chain.latest(), snapshots_from = %trust.height_min, "this node is far behind: fetching a newer snapshot");
    let request = FetchRequest {
        trust,
        scope: Scope::Whole,
        previous: services.snapshots.loaded(),
    };
    let fetched = fetch(services, request, stopping).await?;
    let Some(fetched) = fetched else {
        return Ok(false);
    };
    let (state, _) = store_snapshot(services, fetched)?;
    let is_ahead = state.height() > services.chain.latest();
    if !is_ahead {
        // Otherwise the target is removed after the node has started over.
        services.snapshots.clear_sync_target()?;
    }
    Ok(is_ahead)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_starts_over_once_when_it_reaches_the_height_that_it_has_signed() {
        let until = NotVoting::Until(Height(58));
        let votes =
            |start, latest| votes_after_restart(Height(start), Height(latest), Some(&until));
        assert!(!votes(40, 55), "it is still behind");
        assert!(votes(40, 56), "height 57 may need its vote");
        assert!(!votes(56, 56), "starting over did not help");
        assert!(!votes(40, 57), "it votes at the next height anyway");
        assert!(!votes_after_restart(Height(40), Height(56), None));
    }
}
