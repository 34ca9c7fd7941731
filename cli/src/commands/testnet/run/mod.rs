//! `tintype testnet run -- COMMAND`: runs a command with a temporary testnet.
//!
//! The command is a child of this process, the runner, and shares its terminal, descriptors and
//! process group. The nodes are detached, so every `testnet` command works on them as after
//! `--detach`. The [`keeper`] removes whatever is left, also if the runner is killed.

mod command;
mod keeper;

use super::{
    saved::save_as,
    up::{self, Lifetime, UpArgs},
};
use crate::{
    failure::{Exit, Failure, Result},
    home::Home,
    nodes::{
        context::Context,
        status::{NetworkStatus, Poller},
    },
    output::Output,
    setup::first_block::first_block,
    testnet::{Testnet, ports::Reservation, process, saved},
};
use clap::Args;
use command::{CaughtSignals, NOT_EXECUTABLE, NOT_FOUND};
use keeper::Keeper;
use std::{ffi::OsString, io::ErrorKind, time::Duration};

#[derive(Debug, Args)]
#[command(
    mut_arg("detach", |arg| arg.hide(true)),
    mut_arg("fresh", |arg| arg.hide(true)),
    mut_arg("resume_replaced", |arg| arg.hide(true))
)]
pub struct RunArgs {
    #[command(flatten)]
    pub up: UpArgs,
    /// The command and its arguments
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<OsString>,
    /// Be the keeper of a runner in this process group
    #[arg(long, value_name = "GROUP", hide = true)]
    keep_for: Option<u32>,
}

/// Exits with the command's code, unless the testnet cannot be started or removed.
pub fn run(context: &Context, args: &RunArgs) -> Result {
    if let Some(group) = args.keep_for {
        return keeper::serve(context.out, group);
    }
    if args.up.detach || context.dir_given && !context.dir_option().is_empty() {
        return Err(Failure::usage(
            "`testnet run` takes neither --dir nor --detach: its testnet is temporary",
        )
        .help(
            "set TMPDIR to choose its place, or keep a testnet with `tintype testnet --detach`",
        ));
    }
    let nodes = args.up.plan()?.node_count()?;
    let signals = CaughtSignals::listen()?;
    let ports = (args.up.base_port.is_none()).then(|| Reservation::of(nodes));
    let ports = ports.transpose()?;
    let options = UpArgs {
        base_port: ports.as_ref().map(|ports| ports.base).or(args.up.base_port),
        ..args.up.clone()
    };
    let mut keeper = Keeper::start()?;
    let context = Context {
        out: context.out,
        dir: Home::at(keeper.dir()),
        dir_given: true,
        nodes: Vec::new(),
    };
    let started = start(&context, &options, &|| signals.is_set());
    let code = match signals.exit_code() {
        Some(code) => Ok(code),
        None => started.and_then(|urls| execute(&context, args, &urls, &signals, &mut keeper)),
    };
    let removed = keeper.finish();
    if let Err(failure) = &removed {
        Output::new(false).failure(failure);
    }
    match code? {
        0 => removed.map_err(|_| Failure::silent(Exit::Failed)),
        code => std::process::exit(code),
    }
}

/// Starts the testnet, and returns the URLs of its nodes once all agree.
fn start(
    context: &Context,
    options: &UpArgs,
    is_interrupted: &dyn Fn() -> bool,
) -> Result<Vec<String>> {
    let start = || -> Result<_> {
        let launched = up::start(context, options, Lifetime::Temporary, is_interrupted)?;
        let (testnet, limit) = (context.dir.files(), launched.first_block_limit());
        let mut poller = Poller::new(testnet)?;
        launched.set_up(context, &mut poller, is_interrupted)?;
        // Nodes that start while this process holds the launcher's lock would stop with its release.
        drop(launched);
        first_block(&mut poller, testnet, limit, is_interrupted)?;
        wait_for_agreement(testnet, limit, is_interrupted)?;
        if saved::list(testnet)?.is_empty() {
            save_as(context, saved::INITIAL)?;
            wait_for_agreement(testnet, limit, is_interrupted)?;
        }
        let nodes = testnet.nodes()?.into_iter();
        Ok(nodes
            .filter_map(|node| Some(node.dir.running()?.http))
            .collect())
    };
    // The usual advice names logs, which are about to be deleted.
    start().map_err(|failure| match &*failure.code {
        "node_ended" | "timeout" => {
            failure.help("to keep the nodes' logs, give the same options to `tintype testnet`")
        }
        _ => failure,
    })
}

/// Waits until all nodes accept transactions, and have each block that one of them has now.
fn wait_for_agreement(
    testnet: &Testnet,
    limit: Duration,
    is_interrupted: &dyn Fn() -> bool,
) -> Result {
    let mut poller = Poller::new(testnet)?;
    let newest = poller
        .poll()?
        .nodes
        .iter()
        .filter_map(|node| node.height)
        .max();
    let agree = |status: &NetworkStatus| {
        let mut nodes = status.nodes.iter();
        nodes.all(|node| node.ready && node.height >= newest)
            && status.agreement.as_ref().is_some_and(|found| found.agree)
    };
    let nodes = testnet.nodes()?;
    let exited = || nodes.iter().find(|node| !node.dir.is_running());
    let status = poller.poll_until(limit, &|status| {
        agree(status) || is_interrupted() || exited().is_some()
    })?;
    if let Some(node) = exited() {
        return Err(process::ended(node, "has exited"));
    }
    if !agree(&status) {
        let message = format!("the nodes do not agree after {} s", limit.as_secs());
        return Err(Failure::failed("timeout", message).with_details(&status));
    }
    Ok(())
}

/// Runs the command, and returns the exit code that a shell would report.
fn execute(
    context: &Context,
    args: &RunArgs,
    urls: &[String],
    signals: &CaughtSignals,
    keeper: &mut Keeper,
) -> Result<i32> {
    let [program, arguments @ ..] = args.command.as_slice() else {
        return Err(Failure::usage("no command given"));
    };
    match command::spawn(program, arguments, &context.dir, urls) {
        Ok(child) => {
            keeper.watch(Some(child.id()));
            let code = command::wait(&child, signals)?;
            keeper.watch(None);
            Ok(code)
        }
        Err(error) => {
            let message = format!("cannot run {}: {error}", program.display());
            let help = "give a program and its arguments; for a line of shell, use `sh -c LINE`";
            context
                .out
                .failure(&Failure::failed("io", message).help(help));
            Ok(match error.kind() {
                ErrorKind::NotFound => NOT_FOUND,
                _ => NOT_EXECUTABLE,
            })
        }
    }
}
