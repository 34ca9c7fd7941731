//! Gets the first state of a new node: from a peer's snapshot, or by executing all blocks from the genesis.
//!
//! [`plan`](super::plan) decides, from what peers say in the first moments. Fetched data is verified, see [`snapshot::sync::Joiner`].
//! After a crash before the block log is reset, the folder has a complete snapshot, and the next start continues from it.

use super::{
    fetch::{FetchRequest, FetchedSnapshot, fetch},
    plan::{JoinConditions, Plan, plan},
    trust,
};
use crate::{
    config::{Sync as SyncConfig, SyncMode},
    runtime::{NodeError, services::Services, storage::recovery::FIRST_SNAPSHOT_MISSING},
};
use ::snapshot::{manifest::LoadedSnapshot, scope::Scope};
use ledger::{block::CertifiedHeader, state::State};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::watch;

/// How often to check the peers' offers.
pub const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// How long a node waits before it searches again for a snapshot that it cannot do without.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

#[expect(clippy::large_enum_variant, reason = "a node joins once")]
pub enum JoinResult {
    /// A state was fetched. The header belongs to its last block.
    State(State, Box<CertifiedHeader>),
    /// The node executes all blocks from the genesis on, for this reason.
    FromGenesis(&'static str),
    Stopped,
}

/// Gets a state for a node that has none. If the chain continues another network, this waits until a peer has a snapshot.
pub async fn join(
    services: &Arc<Services>,
    sync: &SyncConfig,
    configured: usize,
    mut stopping: watch::Receiver<bool>,
) -> Result<JoinResult, NodeError> {
    loop {
        let why = match try_to_join(services, sync, configured, stopping.clone()).await? {
            JoinResult::FromGenesis(_) if has_lost_providers(services) => continue,
            JoinResult::FromGenesis(why) => why,
            result => return Ok(result),
        };
        if services.id.genesis.continues.is_none() {
            tracing::info!(why, "starting from the genesis and executing all blocks");
            if sync.trust.is_some() {
                tracing::info!(
                    "no snapshot is fetched, so the trusted block is not needed yet: this node compares it with its own block of that height, \
                     and stops if they differ"
                );
            }
            return Ok(JoinResult::FromGenesis(why));
        }
        services
            .diagnostics
            .set_no_snapshot(Some(FIRST_SNAPSHOT_MISSING));
        tokio::select! {
            () = tokio::time::sleep(RETRY_INTERVAL) => {}
            _ = stopping.wait_for(|stop| *stop) => return Ok(JoinResult::Stopped),
        }
    }
}

/// Whether this node has a part of a snapshot, and no peer. Beginning with blocks would gain nothing.
fn has_lost_providers(services: &Services) -> bool {
    services.heads.count() == 0
        && services.snapshots.has_sync_target()
        && !services.chain.is_validator(&services.id.public_key)
}

async fn try_to_join(
    services: &Arc<Services>,
    sync: &SyncConfig,
    configured: usize,
    mut stopping: watch::Receiver<bool>,
) -> Result<JoinResult, NodeError> {
    let mut begun = Instant::now();
    // The genesis of a chain that continues another one gives no state to execute blocks on.
    let mode = match sync.mode {
        SyncMode::Blocks if services.id.genesis.continues.is_some() => SyncMode::Snapshot,
        mode => mode,
    };
    loop {
        let conditions = JoinConditions {
            peers: services.heads.count(),
            offering: services.heads.count_offering(),
            configured,
            alone: matches!(services.id.genesis.validators.as_slice(), [one] if one.public_key == services.id.public_key),
            waited: begun.elapsed(),
        };
        match plan(mode, conditions) {
            Plan::Snapshot => break,
            Plan::Blocks(why) if mode == SyncMode::Blocks => {
                services.snapshots.clear_sync_target()?;
                return Ok(JoinResult::FromGenesis(why));
            }
            _ if has_lost_providers(services) => begun = Instant::now(),
            Plan::Blocks(why) => return Ok(JoinResult::FromGenesis(why)),
            Plan::Wait => {}
        }
        tokio::select! {
            () = tokio::time::sleep(POLL_INTERVAL) => {}
            _ = stopping.wait_for(|stop| *stop) => return Ok(JoinResult::Stopped),
        }
    }
    tracing::info!("fetching a snapshot");
    let trust = trust::for_new_node(services, sync.trust, stopping.clone()).await?;
    let Some(trust) = trust else {
        return Ok(JoinResult::Stopped);
    };
    let request = FetchRequest {
        trust,
        scope: Scope::Whole,
        previous: services.snapshots.loaded(),
    };
    let fetched = fetch(services, request, stopping.clone()).await?;
    match fetched {
        Some(fetched) => {
            let (state, certified) = store_snapshot(services, fetched)?;
            Ok(JoinResult::State(state, Box::new(certified)))
        }
        None if *stopping.borrow() => Ok(JoinResult::Stopped),
        None => Ok(JoinResult::FromGenesis(
            "no peer sent the snapshot that it had offered",
        )),
    }
}

/// Makes a fetched snapshot this node's own. Its chunks are on disk already, and the manifest is written last.
pub fn store_snapshot(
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
    services.membership.follow(&state);
    // It links the validators that this node knew to the present ones, also after it is deleted.
    if *manifest.validators() != services.chain.next_validators() {
        services.chain.kept_headers.keep(&manifest.light_block())?;
    }
    services.snapshots.add_fetched(snapshot, bytes)?;
    drop(pin);
    Ok((state, certified))
}
