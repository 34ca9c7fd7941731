//! Saves the state while the next start could not rebuild it, since it may exist nowhere else.
//!
//! A start needs the newest snapshot and the blocks after it. The snapshot's own thread repairs a
//! damaged snapshot. After a damaged block, the node takes a new snapshot.

use crate::runtime::{chain_view::ChainView, services::Services, snapshots::SnapshotService};
use ::snapshot::store::StoreError;
use ledger::units::Height;
use std::{path::Path, thread, time::Duration};

/// The pause after a snapshot that has failed.
const SAVE_AGAIN_AFTER: Duration = Duration::from_secs(10);
/// The same for a node that waits to exit.
const EXIT_RETRY_AFTER: Duration = Duration::from_secs(1);

/// Whether a restart may lose the state.
pub(super) fn has_unsaved_state(chain: &ChainView, snapshots: &SnapshotService) -> bool {
    snapshots.needs_repair() || needs_new_snapshot(chain, snapshots)
}

/// A disk that has damaged one block may have damaged later ones, which nobody has read yet.
fn needs_new_snapshot(chain: &ChainView, snapshots: &SnapshotService) -> bool {
    let saved = || snapshots.newest().map(|newest| newest.height);
    let noticed_at = chain.damage_noticed_at();
    noticed_at.is_some() && noticed_at > saved()
}

pub(super) async fn save_state_after_damage(chain: &ChainView, snapshots: &SnapshotService) {
    if needs_new_snapshot(chain, snapshots)
        && let Some((state, head)) = chain.newest_certified()
        && snapshots.take_now(state, head).await.is_err()
    {
        tokio::time::sleep(SAVE_AGAIN_AFTER).await;
    }
}

/// Reads what the next start needs, and saves the state if any of it is damaged. Call this after the
/// replica has stopped. If the disk refuses, a sole validator waits for it, because no other node
/// is certain to have the state. `folder` is the node's folder.
pub fn save_before_exit(services: &Services, folder: &Path) {
    let (chain, snapshots) = (&services.chain, &services.snapshots);
    // This node has just fetched that snapshot, and its peers have it.
    if snapshots
        .newest()
        .is_some_and(|one| one.height > chain.latest())
    {
        return;
    }
    let validators = &chain.tip().next_validators;
    let is_alone = (validators.iter()).all(|one| one.public_key == services.id.public_key);
    let mut has_warned = false;
    while folder.exists()
        && let Err(error) = check_and_save(chain, snapshots)
    {
        if !is_alone || !matches!(error, StoreError::Io { .. }) {
            tracing::error!(%error, "cannot save the state, so the next start may need peers or a backup");
            return;
        }
        if !std::mem::replace(&mut has_warned, true) {
            tracing::error!(
                %error,
                "this node's files are damaged, and only its memory has the state. It exits once it has saved the state: fix this error, and do not kill the node"
            );
        }
        thread::sleep(EXIT_RETRY_AFTER);
    }
}

fn check_and_save(chain: &ChainView, snapshots: &SnapshotService) -> Result<(), StoreError> {
    snapshots.check_for_next_start()?;
    let saved = snapshots.loaded().map(|loaded| loaded.manifest.height());
    let mut later = saved.unwrap_or_default().next().0..=chain.latest().0;
    let is_readable = |height| matches!(chain.block_payload(Height(height)), Ok(Some(_)));
    if !later.all(is_readable)
        && let Some((state, head)) = chain.newest_certified()
    {
        snapshots.write(&state, head)?;
    }
    Ok(())
}
