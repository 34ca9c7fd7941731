//! Decides what the replica starts from. The genesis state is created only if there is no other. With millions of records that takes
//! seconds, and would need as much memory again as a fetched state.

use super::{
    catch_up,
    join::{JoinResult, join},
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
use std::sync::Arc;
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
    let configured = config.p2p.peers.len();
    let set_origin = |from: &str, height, why: &str| {
        let (from, why) = (from.into(), why.into());
        services
            .sync_status
            .set_origin(Origin { from, height, why });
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
        match fetched {
            true => set_origin("snapshot", height, "it was ahead of this node's blocks"),
            false => set_origin("folder", height, "it had a state already"),
        }
        // Not again after a snapshot was fetched: if peers take them faster than this node loads them, it would never run.
        let is_ahead = config.sync.mode == SyncMode::Snapshot
            && !fetched
            && catch_up::before_start(services, &config.sync, configured, stopping.clone()).await?;
        return Ok(match is_ahead {
            true => Decision::StartOver,
            false => start_from(state, head, voting, wal),
        });
    }
    match join(services, &config.sync, configured, stopping.clone()).await? {
        JoinResult::Stopped => return Ok(Decision::Stop),
        JoinResult::FromGenesis(why) => set_origin("genesis", Height::GENESIS, why),
        JoinResult::State(state, certified) => {
            set_origin("snapshot", state.height(), "peers offered it");
            journal.begin_after(state.height())?;
            services.snapshots.clear_sync_target()?;
            // The write-ahead log is still valid: the node has signed what is in it.
            let voting = wal::after_join(voting, journal.signed_up_to(), state.height());
            return Ok(start_from(state, Some(*certified), voting, Vec::new()));
        }
    }
    let genesis = services.id.genesis.clone();
    let made = tasks::spawn_blocking(move || genesis_state(&genesis)).await;
    let state =
        made.map_err(|_| NodeError::Crashed("the task that creates the genesis state"))??;
    Ok(start_from(state, None, voting, wal))
}
