//! Decides what the replica starts from. The genesis state is created only if there is no other. With millions of records that takes
//! seconds, and would need as much memory again as a fetched state.

use super::{
    catch_up::{self, SyncEnd},
    first_block,
};
use crate::{
    config::{Config, SyncMode},
    handle::Origin,
    replica::Start,
    runtime::{
        NodeError,
        services::Services,
        storage::{
            journal::DiskJournal,
            recovery::{FolderState, genesis_state, wal},
        },
    },
    tasks,
};
use ledger::{block::CertifiedHeader, units::Height};
use node_sync::planner::Stage;
use std::{pin::pin, sync::Arc};
use tokio::sync::watch;

pub enum Decision {
    /// Start the replica from this state.
    Start(Box<Start>),
    /// Open the folder again: it now has a newer snapshot.
    StartOver,
    Stop,
}

/// Decides what the replica starts from: the state in the folder, one from a peer, or the genesis state.
pub async fn choose_start(
    services: &Arc<Services>,
    config: &Config,
    folder_state: FolderState,
    journal: &mut DiskJournal,
    stopping: &watch::Receiver<bool>,
) -> Result<Decision, NodeError> {
    let FolderState {
        state,
        head,
        voting,
        wal,
        fetched,
        ..
    } = folder_state;
    let set_origin = |from: &str, height, why: &str| {
        let from = from.into();
        let why = why.into();
        let status = &services.peers.sync_status;
        status.set_origin(Origin { from, height, why });
    };
    let start_from = |state, head: Option<CertifiedHeader>, voting, wal| {
        Decision::Start(Box::new(Start {
            state,
            head,
            wal,
            voting,
            restored: Vec::new(),
        }))
    };
    if let Some(state) = state {
        let height = state.height();
        if fetched {
            set_origin("snapshot", height, "it was ahead of this node's blocks");
        } else {
            set_origin("folder", height, "it had a state already");
        }
        let stage = Stage::Starting {
            has_fetched: fetched,
        };
        let end = catch_up::run(services, config, stage, stopping.clone()).await?;
        return Ok(match end {
            SyncEnd::Fetched(_) | SyncEnd::RestartToVote => Decision::StartOver,
            SyncEnd::ExecuteBlocks(_) => start_from(state, head, voting, wal),
            SyncEnd::Stopped => Decision::Stop,
        });
    }
    match join(services, config, stopping.clone()).await? {
        SyncEnd::Stopped => return Ok(Decision::Stop),
        SyncEnd::RestartToVote => return Ok(Decision::StartOver),
        SyncEnd::ExecuteBlocks(why) => {
            if config.sync.mode == SyncMode::Blocks {
                services.snapshots.clear_sync_target()?;
            }
            log_start_from_genesis(why, config);
            set_origin("genesis", Height::GENESIS, why);
        }
        SyncEnd::Fetched(fetched) => {
            let (state, certified) = *fetched;
            set_origin("snapshot", state.height(), "peers offered it");
            journal.begin_after(state.height())?;
            services.snapshots.clear_sync_target()?;
            // The write-ahead log is still valid: the node has signed what is in it.
            let voting = wal::after_join(voting, journal.signed_up_to(), state.height());
            return Ok(start_from(state, Some(certified), voting, Vec::new()));
        }
    }
    let genesis = services.id.genesis.clone();
    let made = tasks::spawn_blocking(move || genesis_state(&genesis)).await;
    let state =
        made.map_err(|_| NodeError::Crashed("the task that creates the genesis state"))??;
    Ok(start_from(state, None, voting, wal))
}

/// On a restored chain, the first snapshot may need signatures that only this node can pass on.
async fn join(
    services: &Arc<Services>,
    config: &Config,
    stopping: watch::Receiver<bool>,
) -> Result<SyncEnd, NodeError> {
    let mut joining = pin!(catch_up::run(services, config, Stage::Joining, stopping));
    tokio::select! {
        end = &mut joining => end,
        () = first_block::relay(services), if services.id.genesis.continues.is_some() => joining.await,
    }
}

fn log_start_from_genesis(why: &str, config: &Config) {
    tracing::info!(why, "starting from the genesis and executing all blocks");
    if config.sync.trust.is_some() {
        tracing::info!(
            "no snapshot is fetched, so the trusted block is not needed yet: this node compares it \
             with its own block of that height, and stops if they differ"
        );
    }
}
