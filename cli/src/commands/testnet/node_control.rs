//! `tintype testnet kill|stop|start|restart|pause|resume NAME`: controls the process of one node.

use crate::{
    failure::{Failure, Result},
    nodes::{context::Context, remedies::NodePlace},
    setup::settle::settle,
    testnet::{
        LocalNode, launch, not_running,
        process::{self, ProcessState},
    },
};
use clap::Args;
use recovery::restore::replaced;
use rustix::process::Signal;
use serde_json::json;
use std::time::{Duration, Instant};

#[derive(Clone, Debug, Args)]
pub struct NameArgs {
    /// Name of the node
    pub name: String,
}

#[derive(Clone, Debug, Args)]
pub struct StartArgs {
    /// Name of the node
    pub name: String,
    /// Start even if a restore has replaced the node's chain, and remove that mark
    #[arg(long)]
    pub resume_replaced: bool,
}

fn print_state(context: &Context, node: &LocalNode, state: &str) {
    let pid = node.dir.process().map(|process| process.pid);
    let document = json!({"name": node.name, "state": state, "pid": pid});
    context
        .out
        .result(&document, || format!("{} is {state}", node.name));
}

pub(super) fn kill(context: &Context, args: &NameArgs) -> Result {
    let node = context.testnet()?.node(&args.name)?;
    process::kill(&node)?;
    print_state(context, &node, "stopped");
    Ok(())
}

pub(super) fn stop(context: &Context, args: &NameArgs) -> Result {
    let node = context.testnet()?.node(&args.name)?;
    if process::stop_all(std::slice::from_ref(&node), &|| false).is_empty() {
        return Err(not_running(&node.name));
    }
    process::check_ended(std::slice::from_ref(&node))?;
    print_state(context, &node, "stopped");
    Ok(())
}

pub(super) fn start(context: &Context, args: &StartArgs) -> Result {
    let testnet = context.testnet()?;
    let node = testnet.node(&args.name)?;
    if args.resume_replaced {
        replaced::unmark(&node.dir)?;
    }
    launch::start_one(context.out, &testnet, &node).map_err(|failure| {
        NodePlace::in_testnet(&node.dir).explain_by_folder(&node.name, failure)
    })?;
    settle(context.out, &testnet, std::slice::from_ref(&node))?;
    print_state(context, &node, "running");
    Ok(())
}

/// Also starts a node that is stopped.
pub(super) fn restart(context: &Context, args: &NameArgs) -> Result {
    let nodes = [context.testnet()?.node(&args.name)?];
    // A node that could not start again keeps running.
    launch::check_versions(&nodes)?;
    if nodes[0].dir.config_file().exists() {
        nodes[0].dir.config()?;
    }
    process::stop_all(&nodes, &|| false);
    process::check_ended(&nodes)?;
    let args = StartArgs {
        name: args.name.clone(),
        resume_replaced: false,
    };
    start(context, &args)
}

pub(super) fn pause(context: &Context, args: &NameArgs) -> Result {
    send_signal(context, args, Signal::STOP, ProcessState::Paused)
}

pub(super) fn resume(context: &Context, args: &NameArgs) -> Result {
    send_signal(context, args, Signal::CONT, ProcessState::Running)
}

/// Sends a signal, and waits until the process is in the state `wanted`.
fn send_signal(context: &Context, args: &NameArgs, signal: Signal, wanted: ProcessState) -> Result {
    let state = format!("{wanted:?}").to_lowercase();
    let node = context.testnet()?.node(&args.name)?;
    process::signal(&node, signal)?;
    let deadline = Instant::now() + Duration::from_secs(30);
    while process::process_state(&node) != wanted {
        if Instant::now() > deadline {
            let message = format!("{} got the signal, but is not {state}", node.name);
            return Err(
                Failure::failed("timeout", message).help("check it with `tintype testnet status`")
            );
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    if wanted == ProcessState::Running {
        settle(
            context.out,
            &context.testnet()?,
            std::slice::from_ref(&node),
        )?;
    }
    print_state(context, &node, &state);
    Ok(())
}
