//! Runs the [`Planner`], and fetches and stores the snapshots that it asks for.

use super::{
    facts::{self, time_since},
    fetch::{FetchRequest, FetchedSnapshot, fetch},
    trust,
};
use crate::{
    config::Config,
    runtime::{NodeError, services::Services, storage::recovery::FIRST_SNAPSHOT_MISSING},
};
use ::snapshot::{manifest::LoadedSnapshot, scope::Scope};
use ledger::{block::CertifiedHeader, state::State};
use node_sync::{
    planner::{Planner, Stage, SyncStep, WaitReason},
    trust::TrustSearch,
};
use p2p::Peer;
use std::{
    pin::pin,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{sync::watch, time::sleep};

pub enum SyncEnd {
    /// The folder has a new snapshot, with this state.
    Fetched(Box<(State, CertifiedHeader)>),
    ExecuteBlocks(&'static str),
    RestartToVote,
    Stopped,
}

/// Returns only when a running node should start over, from a new snapshot or to vote.
pub async fn while_running(
    services: &Arc<Services>,
    config: Config,
    stopping: watch::Receiver<bool>,
) -> Result<(), NodeError> {
    match run(services, &config, Stage::Running, stopping).await? {
        SyncEnd::Fetched(_) => {}
        SyncEnd::RestartToVote => tracing::info!(
            "starting over to vote at the next height, for which the write-ahead log has what this node has signed"
        ),
        // The caller stops too, and drops this future.
        SyncEnd::Stopped | SyncEnd::ExecuteBlocks(_) => std::future::pending().await,
    }
    Ok(())
}

/// Follows the planner to the end of a stage.
pub async fn run(
    services: &Arc<Services>,
    config: &Config,
    stage: Stage,
    mut stopping: watch::Receiver<bool>,
) -> Result<SyncEnd, NodeError> {
    let began = Instant::now();
    let mut planner = Planner::new(facts::settings(config), stage);
    while !*stopping.borrow() {
        // The facts hold a state, and so must be dropped before any wait.
        let step = planner.next(time_since(began), &facts::gather(services));
        match step {
            SyncStep::Wait(time, reason) => {
                let diagnostics = &services.monitor.diagnostics;
                match reason {
                    WaitReason::Undecided => {}
                    WaitReason::BlocksSuffice => diagnostics.set_no_snapshot(None),
                    WaitReason::NeedsFirstSnapshot => {
                        diagnostics.set_no_snapshot(Some(FIRST_SNAPSHOT_MISSING))
                    }
                }
                // Validators that start together get their last answers at the same moment. If one
                // kept sleeping, the others would decide the first block without it.
                let awaits_peers = stage != Stage::Running && reason == WaitReason::Undecided;
                let all_answers = services.peers.heads.answered_by(config.p2p.peers.len());
                tokio::select! {
                    () = sleep(time) => {}
                    () = all_answers, if awaits_peers => {}
                    _ = stopping.wait_for(|stop| *stop) => break,
                }
            }
            SyncStep::Fetch { trust, time_max } => {
                let (cancel, cancelled) = watch::channel(false);
                let mut attempt = pin!(attempt(services, stage, *trust, began, cancelled));
                let fetched = tokio::select! {
                    fetched = &mut attempt => fetched,
                    () = time_is_up(time_max, &mut stopping) => {
                        cancel.send_replace(true);
                        attempt.await
                    }
                };
                match fetched? {
                    Some(fetched) => return Ok(SyncEnd::Fetched(Box::new(fetched))),
                    None => planner.record_failure(time_since(began)),
                }
            }
            SyncStep::ExecuteBlocks(why) => return Ok(SyncEnd::ExecuteBlocks(why)),
            SyncStep::RestartToVote => return Ok(SyncEnd::RestartToVote),
        }
    }
    Ok(SyncEnd::Stopped)
}

async fn time_is_up(time_max: Option<Duration>, stopping: &mut watch::Receiver<bool>) {
    tokio::select! {
        () = sleep(time_max.unwrap_or_default()), if time_max.is_some() => {
            tracing::warn!("no newer snapshot could be fetched in time: continuing with blocks");
        }
        _ = stopping.wait_for(|stop| *stop) => {}
    }
}

/// Fetches what has changed since this node's last snapshot. Returns the new state, if it is ahead
/// of the blocks that were executed meanwhile.
async fn attempt(
    services: &Arc<Services>,
    stage: Stage,
    search: TrustSearch<Peer>,
    began: Instant,
    cancelled: watch::Receiver<bool>,
) -> Result<Option<(State, CertifiedHeader)>, NodeError> {
    let is_joining = stage == Stage::Joining;
    if is_joining {
        tracing::info!("fetching a snapshot");
    }
    let trust = match trust::find(services, search, began, cancelled.clone()).await {
        Ok(Some(trust)) => trust,
        Ok(None) => return Ok(None),
        Err(error) if is_joining => return Err(error),
        Err(error) => {
            tracing::warn!(%error, "not fetching a snapshot");
            return Ok(None);
        }
    };
    if !is_joining {
        tracing::info!(own = %services.chain.latest(), snapshots_from = %trust.height_min, "this node is far behind: fetching a newer snapshot");
    }
    let request = FetchRequest {
        trust,
        scope: Scope::Whole,
        previous: services.snapshots.loaded(),
    };
    let Some(fetched) = fetch(services, request, cancelled).await? else {
        return Ok(None);
    };
    let (state, certified) = store_snapshot(services, fetched)?;
    if state.height() > services.chain.latest() {
        // The target is removed once the node continues from this snapshot.
        return Ok(Some((state, certified)));
    }
    services.snapshots.clear_sync_target()?;
    Ok(None)
}

/// Makes a fetched snapshot this node's own. Its chunks are on disk already, and the manifest is written last.
fn store_snapshot(
    services: &Services,
    fetched: FetchedSnapshot,
) -> Result<(State, CertifiedHeader), NodeError> {
    let FetchedSnapshot {
        snapshot,
        bytes,
        pin,
    } = fetched;
    let LoadedSnapshot { manifest, tree } = &snapshot;
    let state = State::after(manifest.header(), tree.clone())
        .map_err(|e| NodeError::Sync(e.to_string()))?;
    let certified = manifest.certified();
    services.peers.membership.follow(&state);
    // It links the validators that this node knew to the present ones, also after it is deleted.
    let tip = services.chain.tip();
    let is_changing = (tip.head.as_ref())
        .is_some_and(|head| head.header.validators != head.header.next_validators);
    if is_changing || *manifest.validators() != tip.next_validators {
        services.chain.kept_headers.keep(&manifest.light_block())?;
    }
    services.snapshots.add_fetched(snapshot, bytes)?;
    drop(pin);
    Ok((state, certified))
}
