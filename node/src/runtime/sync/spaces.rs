//! Follows the spaces from one snapshot to the next.

use super::{
    fetch::{FetchRequest, FetchedSnapshot, fetch},
    trust,
};
use crate::{
    config::Sync as SyncConfig,
    handle::Event,
    runtime::{
        NodeError,
        monitoring::jobs::Job,
        services::{Services, spaces::Spaces},
        snapshots::snapshot_info,
    },
};
use ::snapshot::{
    manifest::{LoadedSnapshot, Manifest},
    store::PartialSnapshot,
};
use ledger::{
    state::entries::{Space, ValidatorSets},
    units::Height,
};
use node_sync::{heads::PeerStatus, trust::Trust};
use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};
use tokio::sync::watch;

/// How often the node checks whether a newer snapshot is offered.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The node logs a warning when no snapshot is offered for this time.
const WARN_AFTER: Duration = Duration::from_secs(5);
/// How long the node waits after it could not fetch a snapshot.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// Follows the spaces until the node is told to stop.
///
/// # Errors
/// [`NodeError`] if the disk fails, or no peer provides the block that the operator trusts.
pub async fn follow(
    services: &Arc<Services>,
    spaces: &Spaces,
    sync: &SyncConfig,
    mut stopping: watch::Receiver<bool>,
) -> Result<(), NodeError> {
    tracing::info!(spaces = ?spaces.names(), "following these spaces");
    // The last snapshot, whose validators are trusted for the next one. It counts even if it is incomplete, or the node is to follow
    // another space now.
    let mut last = load_from_disk(services, spaces)?;
    loop {
        let newest = spaces.newest();
        let height_min = match (&newest, &last) {
            (Some(newest), _) => newest.manifest.height().next(),
            (None, Some(last)) => last.height(),
            (None, None) => Height(1),
        };
        tokio::select! {
            () = wait_for_offer(services, height_min, newest.is_none()) => {}
            _ = stopping.wait_for(|stop| *stop) => return Ok(()),
        }
        // A newer block that the operator trusts takes precedence, since the validators may have changed too much in between.
        let checkpoint = sync.trust.filter(|block| block.height >= height_min);
        let expired = last
            .as_ref()
            .filter(|last| checkpoint.is_none() && trust::has_expired(last.header().time));
        if let Some(last) = expired {
            trust::report_expired(services, last.height());
            spaces.last_fetch_failed.store(true, Ordering::Relaxed);
            tokio::select! {
                () = tokio::time::sleep(RETRY_AFTER) => continue,
                _ = stopping.wait_for(|stop| *stop) => return Ok(()),
            }
        }
        let trust = match &last {
            Some(last) if checkpoint.is_none() => Some(Trust {
                validators: last.validators().clone(),
                height_min,
                checkpoint: None,
            }),
            _ => trust::for_new_node(services, sync.trust, stopping.clone()).await?,
        };
        let Some(trust) = trust else {
            return Ok(());
        };
        let request = FetchRequest {
            trust,
            scope: spaces.scope.clone(),
            previous: newest,
        };
        let fetched = fetch(services, request, stopping.clone()).await?;
        spaces
            .last_fetch_failed
            .store(fetched.is_none(), Ordering::Relaxed);
        if let Some(fetched) = fetched {
            last = Some(Arc::clone(&fetched.snapshot.manifest));
            store_and_publish(services, spaces, fetched)?;
            continue;
        }
        // Remove what was fetched. It is fetched again if it is needed.
        services.snapshots.remove_unneeded_chunks()?;
        tokio::select! {
            () = tokio::time::sleep(RETRY_AFTER) => {}
            _ = stopping.wait_for(|stop| *stop) => return Ok(()),
        }
    }
}

/// Waits until a peer offers a snapshot at `height_min` or above. If `warns` is set, logs a warning when that takes long.
async fn wait_for_offer(services: &Services, height_min: Height, mut warns: bool) {
    let begun = Instant::now();
    let is_newer = |peer: &PeerStatus| peer.newest_snapshot() >= Some(height_min);
    while !services.peers.heads.statuses().values().any(is_newer) {
        if warns && begun.elapsed() >= WARN_AFTER {
            warns = false;
            tracing::warn!(
                "no peer has a snapshot from height {height_min} on: waiting for the next one \
                 (`tintype snapshot take` takes one now)"
            );
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Loads what the folder has of the spaces, and returns the manifest of its snapshot.
fn load_from_disk(
    services: &Services,
    spaces: &Spaces,
) -> Result<Option<Arc<Manifest>>, NodeError> {
    let snapshots = &services.snapshots;
    let Some(PartialSnapshot { manifest, tree }) = snapshots.load_partial(&spaces.scope)? else {
        return Ok(None);
    };
    if manifest.header().chain != services.id.chain_id {
        tracing::warn!(
            "the spaces in this folder belong to another chain: fetching those of this chain"
        );
        snapshots.clear_partial()?;
        snapshots.remove_unneeded_chunks()?;
        return Ok(None);
    }
    if let Some(tree) = tree {
        tracing::info!(height = %manifest.height(), entries = tree.totals().entries, "loaded the spaces from disk");
        let manifest = Arc::clone(&manifest);
        show(services, spaces, LoadedSnapshot { manifest, tree })?;
        report_missing(services, spaces);
    }
    Ok(Some(manifest))
}

/// Stores a fetched snapshot and shows it to clients.
fn store_and_publish(
    services: &Services,
    spaces: &Spaces,
    fetched: FetchedSnapshot,
) -> Result<(), NodeError> {
    let FetchedSnapshot {
        snapshot,
        bytes,
        pin,
    } = fetched;
    let manifest = Arc::clone(&snapshot.manifest);
    services.snapshots.put_partial(&manifest, &spaces.scope)?;
    drop(pin);
    show(services, spaces, snapshot)?;
    report_missing(services, spaces);
    let view = spaces.view(None).ok();
    let sets = view.and_then(|view| view.entry::<ValidatorSets>(&()).ok()?);
    if sets.is_some_and(|sets| sets.next.get(&services.id.public_key.address()).is_some()) {
        tracing::warn!(
            "this node's key belongs to a validator, but a node that follows spaces does not vote: remove `spaces` from its configuration"
        );
    }
    let info = snapshot_info(&manifest, bytes);
    let _ = services.events.send(Arc::new(Event::Snapshot(info)));
    Ok(())
}

/// Shows a snapshot to clients, after its members have taken effect.
fn show(services: &Services, spaces: &Spaces, snapshot: LoadedSnapshot) -> Result<(), NodeError> {
    spaces.add(snapshot, |view| services.peers.membership.follow_view(view))
}

/// Reports a space that the newest snapshot lacks. With a misspelt name, the node would look fine.
fn report_missing(services: &Services, spaces: &Spaces) {
    let Ok(view) = spaces.view(None) else { return };
    let is_missing = |name: &&String| matches!(view.entry::<Space>(name), Ok(None));
    let jobs = &services.monitor.jobs;
    match spaces.names().iter().find(is_missing) {
        Some(name) => jobs.fails(Job::FollowSpaces, format!("{name:?}")),
        None => jobs.works(Job::FollowSpaces),
    }
}
