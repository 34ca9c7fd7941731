//! `tintype testnet [up]`: creates the testnet if needed, starts all nodes, and shows their status.

use crate::{
    archives::{completeness::CompletenessArgs, download::NamedArchive},
    failure::{Exit, Failure, Result},
    nodes::{
        context::Context,
        status::{NetworkStatus, Poller},
        view,
    },
    output::{
        interrupt::StopSignals,
        table::{grouped, visible},
    },
    setup::{
        accounts_file::{self, AccountOptions},
        first_block::{FIRST_BLOCK_TIMEOUT, first_block},
        settle::settle_unless,
    },
    testnet::{
        LocalNode, Testnet,
        create::{self, KeepArgs, MemoryArgs, Plan, create_successor},
        explorer_link::ExplorerLink,
        fork::{fork_origin_text, fork_plan},
        launch,
        layout::Layout,
        lock::{LauncherLock, TestnetLock, lock_testnet_unless},
        network_config, ports, process, twin,
    },
};
use clap::Args;
use ledger::genesis::Generated;
use node::{config::is_origin, platform::BROWSER_OPENER};
use recovery::{RecoveryOptions, restore::replaced, sources::undone::Undone};
use serde::Serialize;
use std::{
    path::PathBuf,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

/// How long nodes may take to stop after their launcher died.
const ORPHANS_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a start waits for the fault tolerance, which nodes compute twice a second.
const TOLERANCE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct UpArgs {
    /// Number of validators in a new testnet [default: 4]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=100))]
    pub validators: Option<u16>,
    /// Number of followers (nodes that do not vote) in a new testnet, named after the validators; at most 100 [default: 0]
    #[arg(long, value_name = "N")]
    pub followers: Option<usize>,
    /// Give each validator of a new testnet a sentry as its only peer; other followers connect only to the sentries
    #[arg(long)]
    pub sentries: bool,
    /// Number of blocks between snapshots in a new testnet [default: 100]
    #[arg(long, value_name = "BLOCKS", value_parser = clap::value_parser!(u64).range(1..))]
    pub snapshot_interval: Option<u64>,
    /// Number of accounts with 1,000,000 each in a new testnet: alice, bob, carol, dave, account5 and so on [default: 4]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1000))]
    pub accounts: Option<u16>,
    /// More accounts for a new testnet: CSV, TSV, JSON or JSON Lines with the columns `address`, `balance` and optionally `name`
    #[arg(long, value_name = "FILE", conflicts_with = "fork")]
    pub accounts_file: Option<PathBuf>,
    /// Confirm the addresses in --accounts-file that are in hex. Hex has no checksum
    #[arg(long, requires = "accounts_file")]
    pub new_address: bool,
    /// Balances in --accounts-file without a unit are the integers that the ledger stores
    #[arg(long, requires = "accounts_file")]
    pub raw: bool,
    /// Number of generated records in the initial state of a new testnet, to test large states [default: 0]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(..=Generated::COUNT_MAX))]
    pub entries: Option<u64>,
    /// Make a new testnet private: only validators and members can connect, and entries cost no deposit
    #[arg(long, conflicts_with = "fork")]
    pub private: bool,
    /// Protocol version that a new testnet begins with; a fork keeps that of its source [default: the newest]
    #[arg(long, value_name = "N", conflicts_with = "fork", value_parser = crate::output::version::parse_protocol)]
    pub protocol: Option<u32>,
    /// First port to use, with two ports per node; also moves an existing testnet [default: free
    /// ports from 26000]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1024..))]
    pub base_port: Option<u16>,
    /// Start with the state of another network: an exported snapshot, the URL of a node, or a height or `latest` of ./testnet. alice, bob, carol and dave get their usual
    /// balance in addition
    #[arg(long, value_name = "FILE|URL", conflicts_with_all = ["entries", "snapshot_interval", "fresh"])]
    pub fork: Option<String>,
    /// With --fork: let `tx` send as any account, such as `tx transfer ADDRESS bob 5`, without its key
    #[arg(long, requires = "fork")]
    pub impersonate: bool,
    /// With --fork: continue although the source is missing committed blocks
    #[arg(long, requires = "fork")]
    pub allow_incomplete: bool,
    /// Let web pages of this origin use the nodes, such as http://localhost:3000; `*` allows all pages (repeatable)
    #[arg(long, value_name = "ORIGIN", value_parser = parse_origin)]
    pub allow_origin: Vec<String>,
    #[command(flatten)]
    pub unit: super::unit::UnitArgs,
    #[command(flatten)]
    pub keep: KeepArgs,
    #[command(flatten)]
    pub memory: MemoryArgs,
    /// Delete the existing nodes and genesis, and start a new chain
    #[arg(long)]
    pub fresh: bool,
    /// Start even if a restore has replaced this chain, and remove the marks of its nodes
    #[arg(long)]
    pub resume_replaced: bool,
    /// Open the explorer in the browser
    #[arg(long)]
    pub open: bool,
    /// Run in the background; returns after the first block, once all followers have it
    #[arg(long)]
    pub detach: bool,
}

fn parse_origin(text: &str) -> std::result::Result<String, &'static str> {
    match is_origin(text) {
        true => Ok(text.to_owned()),
        false => Err("write it with scheme, host and port, such as http://localhost:3000, or `*`"),
    }
}

impl UpArgs {
    fn plan(&self) -> Plan {
        Plan {
            validators: self.validators.map(usize::from),
            followers: self.followers,
            sentries: self.sentries,
            snapshot_interval: self.snapshot_interval,
            accounts: self.accounts.map(usize::from),
            entries: self.entries,
            private: self.private,
            has_unit: self.unit.is_given(),
            protocol: self.protocol,
            base_port: self.base_port,
            fresh: self.fresh,
        }
    }
}

/// # Errors
/// If the folder contains something else, a launcher or node is already running, a requested port is in use, or a node does not start.
pub fn run(context: &Context, args: &UpArgs) -> Result {
    let testnet = Testnet::at(&context.dir);
    let plan = args.plan();
    let unit = args.unit.checked(args.protocol)?;
    let options = AccountOptions {
        unit: unit.as_ref(),
        // The file of an existing testnet is compared with its genesis.
        new_address: args.new_address || (testnet.genesis_file().exists() && !args.fresh),
        raw: args.raw,
    };
    let listed = match &args.accounts_file {
        Some(file) => accounts_file::read(file, context, &options, &create::is_usual_name)?,
        None => Vec::new(),
    };
    let signals = StopSignals::listen()?;
    let is_interrupted = || signals.is_set();
    if !testnet.genesis_file().exists() {
        let base = plan.base_port.unwrap_or(ports::FIRST_PORT);
        ports::wait_for_release(plan.node_count()?, base);
    }
    let mut changing = Some(create::lock_for_creation(&testnet, &plan, &is_interrupted)?);
    if !testnet.genesis_file().exists() {
        // Checked before writing a lock file into somebody else's folder.
        create::needs_creation(&testnet, &plan)?;
    }
    let lock = acquire_lock(context, &testnet, args)?;
    let fork = |from| create_fork(context, &testnet, &plan, from, args);
    let undone = args.fork.as_deref().map(fork).transpose()?;
    let is_new = undone.is_some() || create::ensure_with(&testnet, &plan, &listed)?;
    context.dir.reload();
    let new_base = args.base_port.filter(|_| !is_new);
    if let Some(base) = new_base {
        // Refused before any setting has changed.
        ports::from_base(testnet.nodes()?.len(), base)?;
    }
    let nodes = prepare_nodes(context, &testnet, args)?;
    if let Some(base) = new_base {
        move_to_ports(context, &testnet, &nodes, base)?;
    }
    if !context.out.is_json() {
        describe_chain(context, &testnet, is_new)?;
    }
    let launcher_lock = (!args.detach).then(|| testnet.lock_file());
    let mut children = launch::start(
        context.out,
        &testnet,
        &nodes,
        launcher_lock.as_deref(),
        &is_interrupted,
    )?;
    show_explorer(context, &testnet, args.open)?;
    let mut poller = Poller::new(&testnet)?;
    let limit = first_block_limit(&nodes);
    let mut set_up = || -> Result {
        if let Some(unit) = &unit {
            first_block(&mut poller, &testnet, limit, &is_interrupted)?;
            super::unit::ensure(context, unit)?;
        }
        if is_new && !testnet.followers()?.is_empty() {
            first_block(&mut poller, &testnet, limit, &is_interrupted)?;
            super::followers::set_up(context, &mut poller, limit, &is_interrupted)?;
        }
        Ok(())
    };
    let welcome = || match is_new {
        true => super::welcome::print(context, &testnet, args.detach || unit.is_some()),
        false => Ok(()),
    };
    let result = if let Err(failure) = set_up() {
        Err(failure)
    } else if args.detach {
        show_first_block(context, undone, &mut poller, limit, &is_interrupted)
            .and_then(|()| welcome())
    } else {
        changing = None;
        let footer = "Press Ctrl-C to stop all nodes. Run other commands in another terminal";
        let is_over = || {
            children.reap();
            // The nodes of a deleted testnet exit by themselves.
            is_interrupted() || !testnet.lock_file().exists()
        };
        welcome().and_then(|()| view::watch(context.out, &mut poller, footer, is_over))
    };
    if args.detach && result.is_ok() {
        return Ok(());
    }
    let by_ctrl_c = signals.by_ctrl_c();
    stop(context, &testnet, &nodes, &signals, changing);
    children.reap();
    drop(lock);
    result?;
    if by_ctrl_c {
        return Err(Failure::silent(Exit::Interrupted));
    }
    Ok(())
}

/// Checks that all nodes may start, and gives them the settings of the command line.
fn prepare_nodes(context: &Context, testnet: &Testnet, args: &UpArgs) -> Result<Vec<LocalNode>> {
    let nodes = testnet.nodes()?;
    if args.resume_replaced {
        nodes.iter().try_for_each(|m| replaced::unmark(&m.dir))?;
    }
    launch::check_versions(&nodes)?;
    launch::restore_missing_files(context.out, testnet, &nodes)?;
    args.keep.apply(context.out, &nodes)?;
    args.memory.apply(&nodes)?;
    network_config::allow_origins(&nodes, &args.allow_origin)?;
    Ok(nodes)
}

fn move_to_ports(context: &Context, testnet: &Testnet, nodes: &[LocalNode], base: u16) -> Result {
    // A twin can only be found on the old ports.
    let twin = twin::find(testnet)?;
    if network_config::move_to_ports(nodes, base)? {
        twin.inspect(|note| context.out.note(note));
        let note = format!("moving the existing nodes to ports from {base} on");
        context.out.note(&note);
    }
    Ok(())
}

/// Takes the launcher's lock, unless the testnet runs already. Then whoever wants to see the explorer gets its address all the same.
fn acquire_lock(context: &Context, testnet: &Testnet, args: &UpArgs) -> Result<LauncherLock> {
    let lock = LauncherLock::acquire(testnet);
    let lock = lock.and_then(|lock| wait_for_orphans(testnet).map(|()| lock));
    if lock.as_ref().is_err_and(|e| e.code == "already_running") && !args.fresh {
        show_explorer(context, testnet, args.open)?;
    }
    lock
}

/// Creates a testnet with the state of another network, and tells the user what it continues. There must not be one yet.
fn create_fork(
    context: &Context,
    testnet: &Testnet,
    plan: &Plan,
    from: &str,
    args: &UpArgs,
) -> Result<Undone> {
    let mut is_verified = false;
    let fork = create_successor(testnet, plan, |workspace| {
        let archive = NamedArchive::for_new_network(context, from)?;
        is_verified = archive.origin().is_some();
        let options = RecoveryOptions {
            allows_incomplete: args.allow_incomplete,
            ..RecoveryOptions::default()
        };
        let fork = fork_plan(&archive.location, args.impersonate, &options, workspace)?;
        let found = &fork.recovery.completeness;
        if !found.losses().is_empty() {
            let completeness = CompletenessArgs {
                allow_incomplete: args.allow_incomplete,
                require_complete: false,
            };
            completeness.check(context, found)?;
        }
        Ok(fork)
    })?;
    let origin = fork_origin_text(&fork.recovery, is_verified);
    context.out.note(&origin);
    Ok(fork.recovery.undone)
}

/// Prints the address of the explorer, and opens it if the user wants to.
pub fn show_explorer(context: &Context, testnet: &Testnet, opens: bool) -> Result {
    if context.out.is_json() && !opens {
        return Ok(());
    }
    let Some(link) = ExplorerLink::of(testnet)? else {
        return Ok(());
    };
    context.out.note(&format!("see it live: {}", link.address));
    if opens {
        let started = Command::new(BROWSER_OPENER)
            .arg(link.for_browser(testnet)?)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        if let Err(error) = started {
            let message =
                format!("cannot start {BROWSER_OPENER} ({error}): open the address yourself");
            context.out.note(&message);
        }
    }
    Ok(())
}

/// Tells the user which chain the testnet runs, and what to try on it.
fn describe_chain(context: &Context, testnet: &Testnet, is_new: bool) -> Result {
    let verb = if is_new { "created" } else { "resuming" };
    let genesis = testnet.genesis()?;
    context.out.note(&format!(
        "{verb} chain {} ({:.12}) in {}",
        visible(&genesis.chain_name),
        genesis.chain_id(),
        testnet.dir().display()
    ));
    if let Some(generated) = genesis.generated {
        let (count, space) = (grouped(generated.count), Generated::SPACE);
        let key = generated.key(0);
        context.out.note(&format!(
            "the chain has {count} generated records; try `tintype query record {space} {key}{}`",
            context.dir_option()
        ));
    }
    Ok(())
}

fn stop(
    context: &Context,
    testnet: &Testnet,
    started: &[LocalNode],
    signals: &StopSignals,
    lock: Option<TestnetLock>,
) {
    context
        .out
        .tell("stopping all nodes; press Ctrl-C again to kill them");
    signals.reset();
    // A `save` or `load` that is under way would start the nodes again. They stop in any case.
    let _lock = lock.or_else(|| lock_testnet_unless(testnet, &|| signals.is_set()).ok());
    // Includes nodes that were added from another terminal.
    let nodes = testnet.nodes().unwrap_or_else(|_| started.to_vec());
    process::stop_all(&nodes, &|| signals.is_set());
}

/// The status of a testnet that has just started.
#[derive(Serialize)]
struct Started<'a> {
    #[serde(flatten)]
    status: &'a NetworkStatus,
    /// Only for a fork.
    #[serde(skip_serializing_if = "Option::is_none")]
    undone: Option<Undone>,
}

/// Waits until the first block is committed, and shows the testnet's status.
fn show_first_block(
    context: &Context,
    undone: Option<Undone>,
    poller: &mut Poller,
    limit: Duration,
    is_interrupted: &dyn Fn() -> bool,
) -> Result {
    let testnet = context.testnet()?;
    first_block(poller, &testnet, limit, is_interrupted)?;
    let mut status = settle_unless(context.out, &testnet, &testnet.nodes()?, is_interrupted)?;
    // Sentries report too low a figure until they have heard of each other's links.
    let guarded = status.nodes.iter().filter(|node| node.validator).count() as u64;
    let expected = match Layout::of(&testnet)?.has_sentries() {
        true => guarded.saturating_sub(1) / 3,
        false => 0,
    };
    let is_done = |status: &NetworkStatus| {
        let figure = status.absence.fault_tolerance.as_ref();
        figure.is_some_and(|figure| figure.spare_validators >= expected) || is_interrupted()
    };
    if !context.out.is_json() && status.faults.is_empty() && !is_done(&status) {
        status = poller.poll_until(TOLERANCE_TIMEOUT, &is_done)?;
    }
    let status = &status;
    let text = || view::render_for(context.out, status);
    context.out.result(&Started { status, undone }, text);
    Ok(())
}

fn first_block_limit(nodes: &[LocalNode]) -> Duration {
    match nodes {
        [] => FIRST_BLOCK_TIMEOUT,
        [first, ..] => process::with_genesis_time(FIRST_BLOCK_TIMEOUT, first),
    }
}

/// Handles nodes that are running although no launcher is. If their launcher died, they are about to stop, and this function waits for
/// them. If they were started with `--detach`, the testnet is already running.
fn wait_for_orphans(testnet: &Testnet) -> Result {
    process::wait_for_killed(&testnet.nodes()?);
    let deadline = Instant::now() + ORPHANS_TIMEOUT;
    loop {
        let nodes = testnet.nodes()?;
        let running: Vec<&LocalNode> = nodes.iter().filter(|m| m.dir.process().is_some()).collect();
        if running.is_empty() {
            return Ok(());
        }
        let mut processes = running.iter().filter_map(|m| m.dir.process());
        if processes.any(process::is_detached) {
            return Err(already_running(testnet, &nodes, &running));
        }
        if Instant::now() > deadline {
            let orphans: Vec<LocalNode> = running.into_iter().cloned().collect();
            process::stop_all(&orphans, &|| false);
            return Ok(());
        }
        for node in running {
            if process::process_state(node) == process::ProcessState::Paused {
                process::signal(node, rustix::process::Signal::CONT)?;
            }
        }
        std::thread::sleep(Duration::from_millis(100));
    }
}

fn already_running(testnet: &Testnet, nodes: &[LocalNode], running: &[&LocalNode]) -> Failure {
    let dir = testnet.dir().display();
    let is_stopped = |m: &&LocalNode| running.iter().all(|r| r.name != m.name);
    let stopped: Vec<&str> = nodes
        .iter()
        .filter(is_stopped)
        .map(|m| m.name.as_str())
        .collect();
    let help =
        "watch it with `tintype testnet status --watch`, or stop it with `tintype testnet down`";
    let Some(first) = stopped.first() else {
        let message = format!("the testnet in {dir} is already running");
        return Failure::failed("already_running", message).help(help);
    };
    let running: Vec<&str> = running.iter().map(|m| m.name.as_str()).collect();
    let message = format!(
        "the testnet in {dir} is already running: {}; stopped: {}",
        running.join(", "),
        stopped.join(", ")
    );
    let help = format!("start a stopped node with `tintype testnet start {first}`; {help}");
    Failure::failed("already_running", message).help(help)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stopped_nodes_of_a_running_testnet_are_named() {
        let testnet = Testnet::at(std::path::Path::new("net"));
        let nodes: Vec<LocalNode> = ["node0", "node1", "node2"]
            .map(|name| LocalNode {
                name: name.into(),
                dir: testnet.node_dir(name),
            })
            .into();
        let all: Vec<&LocalNode> = nodes.iter().collect();
        let some = already_running(&testnet, &nodes, &all[..2]);
        assert_eq!(some.code, "already_running");
        assert!(
            some.message.ends_with("node0, node1; stopped: node2"),
            "{some}"
        );
        assert!(some.help.contains("testnet start node2"), "{}", some.help);
        let whole = already_running(&testnet, &nodes, &all);
        assert!(!whole.help.contains("testnet start"), "{}", whole.help);
    }
}
