//! Takes a snapshot on one node, or waits until all have written one that the chain was asked for.

use crate::{
    failure::{Failure, Result},
    names::token_file::read_token,
    nodes::{REMOTE_TIMEOUT, context::Context, running_client},
};
use client::{Client, Readiness, api, paths};
use ledger::units::Height;
use node::config::NodeDir;
use std::{
    path::Path,
    time::{Duration, Instant},
};

/// How long a node may take to write a snapshot.
const TAKE_TIMEOUT: Duration = Duration::from_secs(300);
/// A chain may defer a snapshot by a block for each validator, until the previous picture closes,
/// and as many again until a regular snapshot. The command waits longer while these blocks come.
const DEFERRED_BLOCKS_MAX: u64 = 2 * ledger::validators::VALIDATORS_MAX as u64;
/// How long the other nodes are watched after the first one has the snapshot.
const OTHERS_TIMEOUT: Duration = Duration::from_secs(5);
const ANSWER_TIMEOUT: Duration = Duration::from_millis(1500);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// # Errors
/// `unauthorized` for a node on another host, unless `token_file` has its token.
pub fn take_on_one_node(
    context: &Context,
    client: Client,
    token_file: Option<&Path>,
) -> Result<api::Snapshot> {
    let client = match token_file {
        Some(file) => client.with_token(Some(read_token(context, file)?)),
        None => as_own_node(context, &client).unwrap_or(client),
    };
    let taken = client.post(paths::SNAPSHOTS, &serde_json::json!({}), TAKE_TIMEOUT);
    Ok(taken.map_err(|error| match &*error.code {
        "unauthorized" => error.help(
            "run this on the node's host with --dir, give its `api-token` with --token-file, or ask all nodes with --from KEY",
        ),
        _ => error,
    })?)
}

/// A URL may lead to the node of `--dir`. Any node can claim to be that one, so the token goes to
/// the address in the folder, not to the URL.
fn as_own_node(context: &Context, client: &Client) -> Option<Client> {
    NodeDir::new(&context.dir).config().ok()?;
    let own = running_client(context.members().ok()?.first()?)?;
    let key = |node: &Client| {
        let answer = node.get_within::<api::StatusDocument>(paths::STATUS, REMOTE_TIMEOUT);
        Some(answer.ok()?.node_key())
    };
    (key(&own)? == key(client)?).then_some(own)
}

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
