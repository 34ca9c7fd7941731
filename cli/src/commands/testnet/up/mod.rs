//! `tintype testnet [up]`: creates the testnet if needed, starts all nodes, and shows their status.

mod args;
mod orphans;

pub use args::UpArgs;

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
        create::{self, Plan, create_successor},
        explorer_link::ExplorerLink,
        fork::{fork_origin_text, fork_plan},
        launch,
        layout::Layout,
        lock::{LauncherLock, TestnetLock, lock_testnet_unless},
        network_config, ports, process, saved, twin,
    },
};
use ledger::{currency::Unit, genesis::Generated};
use node::platform::BROWSER_OPENER;
use orphans::wait_for_orphans;
use recovery::{RecoveryOptions, restore::replaced, sources::undone::Undone};
use serde::Serialize;
use std::time::Duration;

/// How long a start waits for the fault tolerance, which a node knows once all validators have voted.
const TOLERANCE_TIMEOUT: Duration = Duration::from_secs(5);

/// What ends the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lifetime {
    /// The end of this process.
    Foreground,
    /// `testnet down`.
    Detached,
    /// The end of the command of `testnet run`.
    Temporary,
}

/// A testnet whose nodes have bound their ports. It stays locked until this is dropped.
pub(super) struct Launched {
    testnet: Testnet,
    nodes: Vec<LocalNode>,
    children: launch::Children,
    is_new: bool,
    unit: Option<Unit>,
    undone: Option<Undone>,
    launcher_lock: LauncherLock,
    changing: Option<TestnetLock>,
}

/// # Errors
/// If the folder contains something else, a launcher or node is already running, a requested port is in use, or a node does not start.
pub fn run(context: &Context, args: &UpArgs) -> Result {
    let signals = StopSignals::listen()?;
    let is_interrupted = || signals.is_set();
    let lifetime = if args.detach {
        Lifetime::Detached
    } else {
        Lifetime::Foreground
    };
    let mut launched = start(context, args, lifetime, &is_interrupted)?;
    let testnet = launched.testnet.clone();
    let mut poller = Poller::new(&testnet)?;
    let (is_new, has_block) = (launched.is_new, args.detach || launched.unit.is_some());
    let welcome = || match is_new {
        true => super::welcome::print(context, &testnet, has_block),
        false => Ok(()),
    };
    let result = if let Err(failure) = launched.set_up(context, &mut poller, &is_interrupted) {
        Err(failure)
    } else if args.detach {
        let (undone, limit) = (launched.undone.take(), launched.first_block_limit());
        show_first_block(context, undone, &mut poller, limit, &is_interrupted)
            .and_then(|()| welcome())
    } else {
        launched.changing = None;
        let footer = "Press Ctrl-C to stop all nodes. Run other commands in another terminal";
        let is_over = || {
            launched.children.reap();
            // The nodes of a deleted testnet exit by themselves.
            is_interrupted() || !testnet.lock_file().exists()
        };
        welcome().and_then(|()| view::watch(context.out, &mut poller, footer, is_over))
    };
    if args.detach && result.is_ok() {
        return Ok(());
    }
    let by_ctrl_c = signals.by_ctrl_c();
    stop(
        context,
        &testnet,
        &launched.nodes,
        &signals,
        launched.changing,
    );
    launched.children.reap();
    drop(launched.launcher_lock);
    result?;
    if by_ctrl_c {
        return Err(Failure::silent(Exit::Interrupted));
    }
    Ok(())
}

/// Creates the testnet if needed, and starts all nodes.
pub(super) fn start(
    context: &Context,
    args: &UpArgs,
    lifetime: Lifetime,
    is_interrupted: &dyn Fn() -> bool,
) -> Result<Launched> {
    let testnet = Testnet::at(&context.dir);
    let unit = args.unit.checked(args.protocol)?;
    let plan = args.plan()?;
    let options = AccountOptions {
        unit: unit.as_ref(),
        // The file of an existing testnet is compared with its genesis.
        new_address: args.new_address || (testnet.genesis_file().exists() && !args.fresh),
        raw: args.raw,
    };
    let is_taken = |name: &str| plan.is_own_name(name);
    let listed = match &args.accounts_file {
        Some(file) => accounts_file::read(file, context, &options, &is_taken)?,
        None => Vec::new(),
    };
    if !testnet.genesis_file().exists() {
        let base = plan.base_port.unwrap_or(ports::FIRST_PORT);
        ports::wait_for_release(plan.node_count()?, base);
    }
    let changing = create::lock_for_creation(&testnet, &plan, is_interrupted)?;
    if !testnet.genesis_file().exists() {
        // Checked before writing a lock file into somebody else's folder.
        create::needs_creation(&testnet, &plan)?;
    }
    let launcher_lock = acquire_lock(context, &testnet, args)?;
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
    if lifetime == Lifetime::Temporary {
        // A later save would cost a restart. But the copy must include what `set_up` sends.
        if unit.is_none() && testnet.followers()?.is_empty() {
            saved::save_unstarted(&testnet, saved::INITIAL)?;
        }
    } else if !context.out.is_json() {
        describe_chain(context, &testnet, is_new)?;
    }
    let lock_file = (lifetime == Lifetime::Foreground).then(|| testnet.lock_file());
    let children = launch::start(
        context.out,
        &testnet,
        &nodes,
        lock_file.as_deref(),
        is_interrupted,
    )?;
    if lifetime != Lifetime::Temporary || args.open {
        show_explorer(context, &testnet, args.open)?;
    }
    Ok(Launched {
        testnet,
        nodes,
        children,
        is_new,
        unit,
        undone,
        launcher_lock,
        changing: Some(changing),
    })
}

impl Launched {
    /// Sends the transactions for what a genesis cannot contain.
    pub(super) fn set_up(
        &self,
        context: &Context,
        poller: &mut Poller,
        is_interrupted: &dyn Fn() -> bool,
    ) -> Result {
        let limit = self.first_block_limit();
        if let Some(unit) = &self.unit {
            first_block(poller, &self.testnet, limit, is_interrupted)?;
            super::unit::ensure(context, unit)?;
        }
        if self.is_new && !self.testnet.followers()?.is_empty() {
            first_block(poller, &self.testnet, limit, is_interrupted)?;
            super::followers::set_up(context, poller, limit, is_interrupted)?;
        }
        Ok(())
    }

    pub(super) fn first_block_limit(&self) -> Duration {
        match self.nodes.as_slice() {
            [] => FIRST_BLOCK_TIMEOUT,
            [first, ..] => process::with_genesis_time(FIRST_BLOCK_TIMEOUT, first),
        }
    }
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
        let started = process::background(BROWSER_OPENER, process::Session::Own)
            .arg(link.for_browser(testnet)?)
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
