//! `tintype testnet diverge NAME`: changes one balance in a node's memory.

use super::faults::{check_supported, reaches_quorum_of_others};
use crate::{
    failure::{Failure, Result},
    names::Names,
    nodes::{
        context::Context,
        status::{NetworkStatus, NodeStatus, Poller, State},
    },
    testnet::not_running,
};
use clap::Args;
use client::{Client, api};
use ledger::{hash::Address, store::disk::write_atomic};
use serde_json::json;
use std::time::Duration;

/// How long the chain may take for the two blocks after which a node notices the change.
const NOTICE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a node that has just started may take to follow the chain.
const READY_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, Args)]
pub struct DivergeArgs {
    /// Name of the node
    pub name: String,
}

pub(super) fn run(context: &Context, args: &DivergeArgs) -> Result {
    let testnet = context.testnet()?;
    let member = testnet.node(&args.name)?;
    let name = &member.name;
    let mut poller = Poller::new(&testnet)?.patient();
    let is_starting = |node: &NodeStatus| {
        let is_troubled = node.alarm.is_some() || node.stands_still_seconds.is_some();
        node.state == State::Running && !node.ready && !is_troubled
    };
    let status = poller.poll_until(READY_TIMEOUT, &|status| {
        !status.nodes.iter().any(is_starting)
    })?;
    check_node(status.node(name).ok_or_else(|| not_running(name))?)?;
    let client = context.client_for(name)?;
    if !reaches_quorum_of_others(name, &testnet, &status, &client)? {
        let message = format!(
            "the other validators have no quorum without {name}, so no block would show the difference"
        );
        return Err(Failure::failed("cannot_diverge", message).help(
"follow the remedies of `tintype testnet status`, or diverge a new node from `tintype testnet add`"));
    }

    let names = Names::of(&context.dir);
    let account = names.address("alice").or_else(|_| first_account(&client))?;
    write_atomic(
        &member.dir.diverge_file(),
        json!(account).to_string().as_bytes(),
    )?;
    let disputed_height = |status: &NetworkStatus| {
        status
            .node(name)
            .filter(|node| node.alarm.is_some())?
            .disputed
    };
    let status = poller.poll_until(NOTICE_TIMEOUT, &|status| disputed_height(status).is_some())?;
    let height = disputed_height(&status).ok_or_else(|| {
        let message = format!("{name} has not diverged yet, because that takes two more blocks");
        Failure::failed("timeout", message).help(format!(
            "see `tintype testnet status`, or undo the change with `tintype testnet restart {name}`"
        ))
    })?;
    let document = json!({"name": name, "account": account, "height": height});
    context.out.result(&document, || {
        let account = names.name_or_prefix(&account);
        context.advice(&format!(
            "{name} has a wrong balance for {account}, and has halted at block {height}\n\
             find it with `tintype verify roots`\n"
        ))
    });
    Ok(())
}

fn check_node(node: &NodeStatus) -> Result {
    let name = &node.name;
    if node.state == State::Stopped {
        return Err(not_running(name));
    }
    check_supported(node)?;
    let why = if node.alarm.is_some() {
        "has diverged already"
    } else if !node.spaces.is_empty() {
        "follows only some spaces, and has no balances"
    } else if !node.ready {
        "does not follow the chain"
    } else {
        return Ok(());
    };
    Err(Failure::failed("cannot_diverge", format!("{name} {why}"))
        .help("choose another node, or see `tintype testnet status`"))
}

/// A restored testnet may lack the usual names.
fn first_account(client: &Client) -> Result<Address> {
    let page: api::Accounts = client.get(api::paths::ACCOUNTS)?;
    let first = page.accounts.first().map(|account| account.address);
    first.ok_or_else(|| Failure::not_found("the chain has no account"))
}
