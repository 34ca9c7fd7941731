//! `tintype testnet add`: adds a node, waits until it is synced, and makes it a validator if requested.

use super::{faults::reaches_quorum_of_others, fund};
use crate::{
    failure::{Failure, Result},
    governance::{
        approvals::{Approving, deadline_of, wait_for_height},
        changes::{Change, ChangeState},
        validator_name::default_name,
    },
    nodes::{
        ask_all, best_client, context::Context, running_client, sender::Options,
        snapshot_wait::wait_for_snapshot, status::Poller, view,
    },
    output::{
        Output,
        interrupt::{self, UnfinishedWork},
        sync_bar::{progress_bar, update_bar},
    },
    setup::settle::settle,
    testnet::{
        LocalNode, Testnet, create, launch, layout::Layout, lock::lock_testnet, not_running,
        separates,
    },
    thread_limit,
};
use clap::{Args, ValueEnum};
use client::{
    Client,
    api::{self, Origin},
};
use ledger::{
    keys::PublicKey,
    light::Checkpoint,
    members::NetworkChange,
    transaction::Operation,
    units::{Amount, Height, Power},
    validator_change::ValidatorChange,
};
use node::{
    config::{Sync, SyncMode},
    runtime::pool_threads_among,
};
use serde_json::{Map, json};
use std::time::{Duration, Instant};

/// How long the new node may take to sync by default.
const FOLLOW_TIMEOUT_S: u64 = 600;
const POLL_INTERVAL: Duration = Duration::from_millis(40);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
const ACCOUNT_TIMEOUT: Duration = Duration::from_secs(10);
/// Below the default limit of 64 operations.
const ACCOUNTS_PER_TRANSACTION: usize = 50;
const APPROVAL_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, Args)]
pub struct AddArgs {
    /// Name of the node [default: the next free node0, node1, ...]
    pub name: Option<String>,
    /// Make the node a validator once it is synced; approves with the validator keys of this testnet. With sentries, it gets one, too
    #[arg(long)]
    pub validator: bool,
    /// How to sync
    #[arg(long, value_enum, default_value_t = SyncArg::Auto)]
    pub sync: SyncArg,
    /// Download older blocks in the background, which is the default, and do not take over the limits of the other nodes
    #[arg(long, overrides_with = "no_backfill")]
    pub backfill: bool,
    /// Do not download the blocks before the snapshot
    #[arg(long)]
    pub no_backfill: bool,
    #[command(flatten)]
    pub keep: create::KeepArgs,
    #[command(flatten)]
    pub memory: create::MemoryArgs,
    /// Trust this block, not the genesis, to verify a snapshot. Get the hash from a source you trust
    #[arg(long, value_name = "HEIGHT:HASH")]
    pub trust: Option<Checkpoint>,
    /// Follow only this space, and update it with each snapshot (repeatable)
    #[arg(long, value_name = "NAME", conflicts_with_all = ["validator", "sync", "backfill", "keep_bytes", "keep_blocks"])]
    pub space: Vec<String>,
    /// Seconds to wait until the node is synced
    #[arg(long, value_name = "S", default_value_t = FOLLOW_TIMEOUT_S)]
    pub timeout: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum SyncArg {
    /// From a snapshot if that is faster
    Auto,
    /// From a snapshot, which is requested first if there is none
    Snapshot,
    /// By executing every block
    Blocks,
}

/// # Errors
/// If the node does not start, does not sync in time, or is not approved as a validator.
pub fn run(context: &Context, args: &AddArgs) -> Result {
    let testnet = context.testnet()?;
    let mut lock = lock_testnet(&testnet)?;
    let mut others = other_nodes(context, &testnet, args.name.as_deref().unwrap_or(""))?;
    check_can_admit(&testnet, &others)?;
    thread_limit::check_nodes(1, pool_threads_among(testnet.nodes()?.len() + 1))?;
    let sync = Sync {
        mode: match args.sync {
            SyncArg::Auto => SyncMode::Auto,
            SyncArg::Snapshot => SyncMode::Snapshot,
            SyncArg::Blocks => SyncMode::Blocks,
        },
        backfill: !args.no_backfill,
        trust: args.trust,
        spaces: args.space.clone(),
    };
    let mut retention = args.keep.retention(context.out);
    // A testnet whose nodes all have a limit stays bounded.
    if retention.keeps_all() && !args.backfill {
        retention = create::shared_retention(&testnet.nodes()?);
    }
    let name = args.name.as_deref();
    let (node, sentry) = match args.validator {
        true => create::add_validator_node(&testnet, name, sync, retention)?,
        false => (create::add_node(&testnet, name, sync, retention)?, None),
    };
    context.dir.reload();
    let added = Vec::from_iter(sentry.iter().chain([&node]).cloned());
    args.memory.apply(&added)?;
    interrupt::set_unfinished(
        "node",
        unfinished_node(&node.name, "was created and may be starting"),
    );
    added
        .iter()
        .try_for_each(|new| admit(context, new, &others))?;
    if args.sync == SyncArg::Snapshot {
        let least = args.trust.map_or(Height(1), |block| block.height);
        if let Err(failure) = ensure_snapshot(context, &others, least) {
            let note = format!("cannot request a snapshot: {}", failure.message);
            context.out.note(&note);
        }
    }
    let limit = Duration::from_secs(args.timeout);
    if let Some(sentry) = &sentry {
        launch::start_one(context.out, &testnet, sentry)?;
        let wait = || wait_until_synced(context.out, &testnet, sentry, &others, limit);
        lock = lock.released_during(&testnet, wait).map_err(|failure| {
            let (first, name) = (failure.help.clone(), &node.name);
            failure.help(format!("{first}; then run `tintype testnet start {name}` and `tintype tx validator add {name}`"))
        })?;
        create_accounts(context, std::slice::from_ref(sentry), &others);
        others.extend(running_client(sentry));
    }
    launch::start_one(context.out, &testnet, &node)?;
    interrupt::set_unfinished("node", unfinished_node(&node.name, "is running"));
    let wait = || wait_until_synced(context.out, &testnet, &node, &others, limit);
    let _lock = lock.released_during(&testnet, wait)?;
    if args.validator {
        make_validator(context, &node, &others)?;
    } else {
        create_accounts(context, std::slice::from_ref(&node), &others);
    }
    show_synced(context, &testnet, &node.name)
}

/// Has the chain take a snapshot, unless a node has one from the height `least` on.
fn ensure_snapshot(context: &Context, others: &[Client], least: Height) -> Result {
    let has_one = |node: &Client| {
        let list = node.get_within::<api::Snapshots>(api::paths::SNAPSHOTS, ANSWER_TIMEOUT);
        list.is_ok_and(|list| list.snapshots.iter().any(|one| one.height >= least))
    };
    if ask_all(others, has_one).contains(&true) {
        return Ok(());
    }
    let client = best_client(others.to_vec()).ok_or_else(crate::testnet::all_stopped)?;
    if client
        .status(ANSWER_TIMEOUT)?
        .stands_still_seconds
        .is_some()
    {
        return Err(Failure::failed("not_ready", "the chain is stalled"));
    }
    context
        .out
        .note("there is no snapshot to sync from yet, so one is requested");
    let request = [Operation::TakeSnapshot];
    let answer = fund::send_as_faucet(context, &client, &request, Some(ACCOUNT_TIMEOUT))?;
    wait_for_snapshot(context, &client, answer.height.unwrap_or_default()).map(drop)
}

/// Fails if the chain is private, and a partition would hold up the approval of a new member.
fn check_can_admit(testnet: &Testnet, others: &[Client]) -> Result {
    if let Some(partition) = testnet.partition()
        && private_members(others).is_some()
        && let Some(client) = best_client(others.to_vec())
        && !reaches_quorum_of_others("", testnet, &Poller::new(testnet)?.poll()?, &client)?
    {
        let message = format!("no node can join this private chain during the {partition}");
        return Err(
            Failure::failed("partitioned", message).help("run `tintype testnet heal` first")
        );
    }
    Ok(())
}

/// The running nodes except `name`.
///
/// # Errors
/// If none of them is a peer of `name`: then `name` cannot sync.
pub(super) fn other_nodes(context: &Context, testnet: &Testnet, name: &str) -> Result<Vec<Client>> {
    let nodes = testnet.nodes()?;
    let others = nodes.iter().filter(|node| node.name != name);
    let mut others: Vec<Client> = others.filter_map(running_client).collect();
    if let Some(partition) = testnet.partition() {
        others.sort_by_key(|other| separates(&partition, name, other.name()));
    }
    if others.is_empty() {
        // This names the reason if they cannot start, for example before a migration.
        testnet.genesis()?;
        let dir = context.dir.display();
        let message =
            format!("no other node in {dir} is running, so there is nothing to sync from");
        return Err(Failure::unreachable(message).help("start the testnet with `tintype testnet`"));
    }
    let layout = Layout::of(testnet)?;
    let is_peer = |other: &str| layout.are_linked(name, other);
    if !others.iter().any(|other| is_peer(other.name()))
        && let Some(peer) = nodes.iter().find(|node| is_peer(&node.name))
    {
        return Err(not_running(&peer.name));
    }
    Ok(others)
}

/// Shows a synced node, how it got its state, and the testnet.
pub(super) fn show_synced(context: &Context, testnet: &Testnet, name: &str) -> Result {
    let status = settle(context.out, testnet, &[testnet.node(name)?])?;
    let node = status.nodes.iter().find(|node| node.name == name);
    let origin = node.and_then(|node| node.origin.as_ref());
    let summary = origin.map(|origin| sync_summary(name, origin));
    let mut document = json!(node);
    if let (Some(fields), Some(node)) = (document.as_object_mut(), node) {
        // As in the answers about saved and restored testnets.
        fields.insert("root".into(), json!(node.state_root));
    }
    context.out.result(&document, || {
        let table = view::render_for(context.out, &status);
        summary.unwrap_or_default() + &table
    });
    Ok(())
}

/// Describes how the new node got its state, and why that way.
fn sync_summary(name: &str, origin: &Origin) -> String {
    let Origin { from, height, why } = origin;
    let way = match from.as_str() {
        "snapshot" => format!("from the snapshot at height {height}"),
        "genesis" => "by executing every block from the genesis".into(),
        _ => format!("from the state at height {height} in its folder"),
    };
    format!("{name} is synced, {way}: {why}\n")
}

/// What to report if the command is interrupted after the node was created.
fn unfinished_node(name: &str, state: &str) -> UnfinishedWork {
    let help = format!(
        "check it with `tintype testnet status`, or stop it with `tintype testnet stop {name}`"
    );
    UnfinishedWork {
        message: format!("{name} {state}"),
        help,
        details: Map::from_iter([("name".to_owned(), name.into())]),
        ..UnfinishedWork::default()
    }
}

/// Waits until a node reports that it is synced, and is at most one block behind.
pub(super) fn wait_until_synced(
    out: Output,
    testnet: &Testnet,
    node: &LocalNode,
    others: &[Client],
    limit: Duration,
) -> Result {
    let bar = progress_bar(out);
    // The largest --timeout would overflow the clock.
    let deadline = Instant::now() + limit.min(Duration::from_secs(u32::MAX.into()));
    let name = &node.name;
    let (mut problems, mut is_fetching, mut client) = (Vec::new(), false, None);
    while Instant::now() < deadline {
        let Some(info) = node.dir.running() else {
            bar.finish_and_clear();
            return Err(crate::testnet::process::ended(
                node,
                "stopped while it was syncing",
            ));
        };
        check_not_cut_off(testnet, name, others).inspect_err(|_| bar.finish_and_clear())?;
        let client = client
            .get_or_insert_with(|| Client::new(name, &info.http).with_token(node.dir.token()));
        // Requested before the new node's status. A node that does not respond takes seconds, and the chain would have moved on.
        let highest = (!is_fetching).then(|| highest(others)).flatten();
        if let Ok(status) = client.status(ANSWER_TIMEOUT) {
            is_fetching = status
                .sync
                .as_ref()
                .is_some_and(|sync| sync.bytes_total > 0)
                && !status.ready;
            update_bar(&bar, &status, highest);
            if status.problems != problems {
                problems = status.problems.clone();
                let note = |problem| out.note(&format!("{name}: {problem}"));
                bar.suspend(|| problems.iter().for_each(note));
            }
            // A node that syncs only spaces is updated at each snapshot, not at each block.
            let has_caught_up =
                |highest| !status.spaces.is_empty() || status.height.next() >= highest;
            if status.ready && highest.is_some_and(has_caught_up) {
                bar.finish_and_clear();
                return Ok(());
            }
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    bar.finish_and_clear();
    let why: String = problems
        .iter()
        .map(|problem| format!("; {problem}"))
        .collect();
    let message = format!("{name} is not synced after {} s{why}", limit.as_secs());
    Err(Failure::failed("timeout", message).help(format!(
        "the node keeps trying; check it with `tintype testnet status` and `tintype testnet logs {name}`"
    )))
}

/// Fails if a partition separates this node from all nodes that still get blocks.
fn check_not_cut_off(testnet: &Testnet, name: &str, others: &[Client]) -> Result {
    let Some(partition) = testnet.partition() else {
        return Ok(());
    };
    let running = Vec::from_iter(others.iter().map(Client::name));
    let reached = Layout::of(testnet)?.reached(name, &running, &partition);
    let can_serve = |other: &Client| {
        reached.contains(other.name())
            && !other
                .status(ANSWER_TIMEOUT)
                .is_ok_and(|status| status.stands_still_seconds.is_some())
    };
    if others.iter().any(can_serve) {
        return Ok(());
    }
    let message = format!("{name} is running, but cannot sync because of the {partition}");
    Err(Failure::failed("partitioned", message).help("it syncs after `tintype testnet heal`"))
}

/// The latest height of all nodes. They are asked in parallel, so several silent nodes cost no more time than one.
fn highest(nodes: &[Client]) -> Option<Height> {
    let heights = ask_all(nodes, |node| Some(node.status(ANSWER_TIMEOUT).ok()?.height));
    heights.into_iter().flatten().max()
}

/// Gives each node's key an account, so that it can report its waiting transactions. Also requests a snapshot: from the first report on, pictures
/// name the node if it does not report. A testnet without a faucet does without this.
pub(super) fn create_accounts(context: &Context, nodes: &[LocalNode], others: &[Client]) {
    let Some(client) = best_client(others.to_vec()) else {
        return;
    };
    for some in nodes.chunks(ACCOUNTS_PER_TRANSACTION) {
        let keys = some.iter().flat_map(|node| node.dir.key());
        let transfers = keys.map(|key| Operation::Transfer {
            to: key.address(),
            amount: Amount(0),
        });
        let operations = Vec::from_iter(transfers.chain([Operation::TakeSnapshot]));
        let _ = fund::send_as_faucet(context, &client, &operations, Some(ACCOUNT_TIMEOUT));
    }
}

/// The members of the network, if it is private.
pub(super) fn private_members(nodes: &[Client]) -> Option<Vec<PublicKey>> {
    let answer: api::Members = best_client(nodes.to_vec())?.get(api::paths::MEMBERS).ok()?;
    answer.private.then_some(answer.members)
}

/// Makes a node a member, if the network is private and it is none.
pub(super) fn admit(context: &Context, member: &LocalNode, others: &[Client]) -> Result {
    let key = member.dir.key()?.public_key();
    let lacks_it = |_: &Client| private_members(others).is_some_and(|all| !all.contains(&key));
    let Some(client) = best_client(others.to_vec()).filter(lacks_it) else {
        return Ok(());
    };
    let change = Change::Network(NetworkChange::AddMember(key));
    approve(
        context,
        &client,
        &ChangeState::of(context, &client, None)?,
        &change,
    )
    .map(drop)
}

/// Approves with the keys of the testnet's validators. Returns the height of the last approval.
pub(super) fn approve(
    context: &Context,
    client: &Client,
    state: &ChangeState,
    change: &Change,
) -> Result<Height> {
    let options = Options::waiting(Some(APPROVAL_TIMEOUT));
    let client = &client.clone().with_deadline(Some(deadline_of(options)));
    let approving = Approving {
        context,
        client,
        state,
        change,
        options,
    };
    Ok(approving.by_all()?.answer.height.unwrap_or_default())
}

/// Makes the new node a validator, and waits until it is one.
fn make_validator(context: &Context, node: &LocalNode, others: &[Client]) -> Result {
    let public_key = node.dir.key()?.public_key();
    let client = best_client(others.to_vec()).ok_or_else(crate::testnet::all_stopped)?;
    let client = &client;
    let state = &ChangeState::of(context, client, None)?;
    let least = state.latest().iter().map(|v| v.power).min();
    let change = &Change::Validator(ValidatorChange {
        name: default_name(&node.name, &public_key, state),
        ..ValidatorChange::of_power(public_key, least.unwrap_or(Power(1)))
    });
    let approved_at = approve(context, client, state, change)?;
    // The new node may be a block behind, and not know yet that it is a validator.
    let new = running_client(node);
    let nodes: Vec<&Client> = [client].into_iter().chain(&new).collect();
    wait_for_height(
        &nodes,
        approved_at.after(2),
        deadline_of(Options::waiting(Some(APPROVAL_TIMEOUT))),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summary_says_how_a_node_synced_and_why() {
        let origin = |from: &str, why: &str| Origin {
            from: from.into(),
            height: Height(100),
            why: why.into(),
        };
        assert_eq!(
            sync_summary("node4", &origin("snapshot", "peers offered it")),
            "node4 is synced, from the snapshot at height 100: peers offered it\n"
        );
        let blocks = sync_summary("node4", &origin("genesis", "no peer has a snapshot"));
        assert!(blocks.contains("every block") && blocks.ends_with(": no peer has a snapshot\n"));
    }
}
