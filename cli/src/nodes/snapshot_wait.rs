//! Waits until the nodes have written a snapshot that the chain was asked for.

use super::{REMOTE_TIMEOUT, context::Context};
use crate::failure::{Failure, Result};
use client::{Client, Readiness, api, paths};
use ledger::units::Height;
use std::time::{Duration, Instant};

/// How long a node may take to write a snapshot.
pub const TAKE_TIMEOUT: Duration = Duration::from_secs(300);
/// A chain may defer a snapshot by a block for each validator, until the previous picture closes,
/// and as many again until a regular snapshot. The command waits longer while these blocks come.
const DEFERRED_BLOCKS_MAX: u64 = 2 * ledger::validators::VALIDATORS_MAX as u64;
/// How long the other nodes are watched after the first one has the snapshot.
const OTHERS_TIMEOUT: Duration = Duration::from_secs(5);
const ANSWER_TIMEOUT: Duration = Duration::from_millis(1500);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The first snapshot of `client` from `height` on.
///
/// # Errors
/// `snapshot_failed` if this node, or another running one, cannot write it.
pub fn wait_for_snapshot(
    context: &Context,
    client: &Client,
    height: Height,
) -> Result<api::Snapshot> {
    let list = || Ok(client.get(paths::SNAPSHOTS)?);
    let mut reached = height;
    let taken = loop {
        if let Some(taken) = watch(client, list, height, Instant::now() + TAKE_TIMEOUT)? {
            break taken;
        }
        let before = std::mem::replace(&mut reached, client.status(REMOTE_TIMEOUT)?.height);
        if reached <= before || reached > height.after(DEFERRED_BLOCKS_MAX) {
            let message = format!("{} has not taken the snapshot yet", client.name());
            return Err(Failure::failed("timeout", message)
                .help("see `tintype snapshot list`, and `tintype status` for problems"));
        }
    };
    let deadline = Instant::now() + OTHERS_TIMEOUT;
    let takes_part = |other: &&Client| {
        other.url() != client.url() && other.readiness(ANSWER_TIMEOUT) == Some(Readiness::Synced)
    };
    for other in context.clients()?.iter().filter(takes_part) {
        let list = || Ok(other.get_within(paths::SNAPSHOTS, ANSWER_TIMEOUT)?);
        match watch(other, list, taken.height, deadline) {
            Ok(Some(_)) => {}
            Err(failure) if failure.code == "snapshot_failed" => return Err(failure),
            Ok(None) | Err(_) => {
                let note = format!("{} has not taken the snapshot yet", other.name());
                context.out.note(&note);
            }
        }
    }
    Ok(taken)
}

/// Asks a node for its `list` until that has a snapshot from `height` on. `None` at the deadline.
fn watch(
    node: &Client,
    list: impl Fn() -> Result<api::SnapshotList>,
    height: Height,
    deadline: Instant,
) -> Result<Option<api::Snapshot>> {
    loop {
        let api::SnapshotList {
            snapshots, failed, ..
        } = list()?;
        if let Some(taken) = snapshots.into_iter().rfind(|s| s.height >= height) {
            return Ok(Some(taken));
        }
        if let Some(api::FailedSnapshot { height, cause }) = failed.filter(|f| f.height >= height) {
            let name = node.name();
            let message = format!("{name} cannot write the snapshot of height {height}: {cause}");
            return Err(Failure::failed("snapshot_failed", message)
                .help("check the node's disk and its folder `snapshots`, and try again"));
        }
        if Instant::now() > deadline {
            return Ok(None);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}
