//! `tintype testnet partition|link|heal`: cuts and slows the links between the nodes.
//!
//! Each command changes the testnet's `faults.json`, and waits until every running node reports the
//! new faults in its status. Other nodes read the file when they start or resume.

mod units;

use crate::{
    failure::{Failure, Result},
    governance::changes::validator_sets,
    nodes::{
        context::Context,
        status::{NetworkStatus, NodeStatus, Poller, State},
    },
    setup::settle::settle,
    testnet::{Testnet, describe_fault, layout::Layout},
};
use clap::{ArgGroup, Args};
use client::{
    Client,
    api::{Partition, SlowLink, TestnetFault},
};
use ledger::units::Power;
use node::config::write_faults;
use serde_json::json;
use std::{collections::BTreeSet, time::Duration};

/// How long a running node may take to apply a fault.
const APPLY_TIMEOUT: Duration = Duration::from_secs(30);
/// How long `heal` waits for the chain to resume. Something else may keep it stalled.
const RESUME_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, Args)]
pub struct PartitionArgs {
    /// Comma-separated node names, such as node0,node1. The nodes that are not named form one more
    /// group, but a sentry that is not named stays with its validator
    #[arg(value_name = "GROUP", required = true)]
    pub groups: Vec<String>,
    /// Drop only the messages from the first group to the other nodes
    #[arg(long)]
    pub one_way: bool,
}

#[derive(Clone, Debug, Args)]
#[command(group = ArgGroup::new("limits").required(true).multiple(true))]
pub struct LinkArgs {
    /// One node for all its links, or two for the link between them or their sentries [default: all links]
    #[arg(value_name = "NODE", value_delimiter = ',')]
    pub nodes: Vec<String>,
    /// Delay in each direction, such as 50ms or 1.5s
    #[arg(long, value_name = "TIME", group = "limits", allow_hyphen_values = true, value_parser = units::parse_delay)]
    pub delay: Option<units::DelayMs>,
    /// Rate of each link, such as 500kbit or 5mbit. For one node, the rate of all that it sends
    #[arg(long, value_name = "RATE", group = "limits", allow_hyphen_values = true, value_parser = units::parse_rate)]
    pub rate: Option<units::BitsPerSecond>,
}

pub(super) fn partition(context: &Context, args: &PartitionArgs) -> Result {
    let testnet = context.testnet()?;
    let mut partition = Partition {
        groups: Vec::new(),
        one_way: args.one_way,
    };
    for group in &args.groups {
        let names: Vec<String> = group.split(',').map(|name| name.trim().into()).collect();
        // `node0, node1` reaches this command as two groups.
        if names.iter().any(String::is_empty) {
            return Err(
                Failure::usage(format!("the group {group:?} has an empty name"))
                    .help("write a group without spaces, as in `node0,node1`"),
            );
        }
        partition.groups.push(names);
    }
    let named = partition.groups.concat();
    check_names(&testnet, &named)?;
    let layout = Layout::of(&testnet)?;
    for group in &mut partition.groups {
        let sentries = group.iter().filter_map(|name| layout.sentry_of(name));
        let mut sentries = Vec::from_iter(sentries.map(str::to_owned));
        sentries.retain(|sentry| !named.contains(sentry));
        group.extend(sentries);
    }
    if partition.groups[0].len() == testnet.nodes()?.len() {
        return Err(Failure::usage("all nodes are in one group")
            .help("separate groups with a space, as in `node0,node1 node2,node3`"));
    }
    if args.one_way && partition.groups.len() > 2 {
        return Err(Failure::usage("a one-way partition has at most two groups")
            .help("name the group whose messages are lost"));
    }
    inject(context, &testnet, |faults| {
        faults.retain(|fault| !matches!(fault, TestnetFault::Partition(_)));
        faults.insert(0, TestnetFault::Partition(partition));
    })
}

pub(super) fn link(context: &Context, args: &LinkArgs) -> Result {
    let testnet = context.testnet()?;
    check_names(&testnet, &args.nodes)?;
    // With `--node node3`, all links would be slowed, and not those of node3.
    if args.nodes.len() > 2 || args.nodes.is_empty() && !context.nodes.is_empty() {
        return Err(
            Failure::usage("`testnet link` takes up to two nodes, without --node")
                .help("for example, `tintype testnet link node3 --delay 50ms`"),
        );
    }
    let mut nodes = match args.nodes.as_slice() {
        [a, b] => link_between(&Layout::of(&testnet)?, a, b)?,
        _ => args.nodes.clone(),
    };
    nodes.sort();
    let link = SlowLink {
        nodes,
        delay_ms: args.delay.map(|delay| delay.0),
        rate_bits_per_second: args.rate.map(|rate| rate.0),
    };
    inject(context, &testnet, |faults| add_link(faults, link))
}

/// The ends of the link that carries the traffic between two nodes.
fn link_between(layout: &Layout, a: &str, b: &str) -> Result<Vec<String>> {
    let outer = |name| layout.sentry_of(name).unwrap_or(name);
    let mut pairs = [(a, b), (outer(a), outer(b))].into_iter();
    let (a, b) = pairs
        .find(|(a, b)| layout.are_linked(a, b))
        .ok_or_else(|| {
            Failure::usage(format!(
                "{a} and {b} have no link: both connect only to the sentries"
            ))
            .help("name only one of them, to limit all its links")
        })?;
    Ok(vec![a.to_owned(), b.to_owned()])
}

/// A second command for the same nodes keeps the limit that it does not name.
fn add_link(faults: &mut Vec<TestnetFault>, new: SlowLink) {
    for fault in faults.iter_mut() {
        if let TestnetFault::Link(old) = fault
            && old.nodes == new.nodes
        {
            old.delay_ms = new.delay_ms.or(old.delay_ms);
            old.rate_bits_per_second = new.rate_bits_per_second.or(old.rate_bits_per_second);
            return;
        }
    }
    faults.push(TestnetFault::Link(new));
}

pub(super) fn heal(context: &Context) -> Result {
    let testnet = context.testnet()?;
    let was_partitioned = testnet.partition().is_some();
    let had_faults = testnet.faults().is_ok_and(|faults| !faults.is_empty());
    let mut status = apply(&testnet, &[])?;
    if was_partitioned {
        // Until their next block, the nodes would advise remedies for a stall that is over.
        let highest = status.nodes.iter().filter_map(|node| node.height).max();
        let has_resumed = |node: &NodeStatus| {
            let follows_blocks =
                node.state == State::Running && node.alarm.is_none() && node.spaces.is_empty();
            !follows_blocks || node.ready && node.height > highest
        };
        let all_resumed = |status: &NetworkStatus| status.nodes.iter().all(has_resumed);
        status = Poller::new(&testnet)?.poll_until(RESUME_TIMEOUT, &all_resumed)?;
        if !all_resumed(&status) {
            let note = "not all nodes have a new block yet; see `tintype testnet status`";
            context.out.note(&context.advice(note));
        } else {
            status = settle(context.out, &testnet, &testnet.nodes()?)?;
        }
    } else if had_faults {
        status = settle(context.out, &testnet, &[])?;
    }
    print_faults(context, &status);
    for fault in &status.faults {
        if let TestnetFault::Diverged(changed) = fault {
            let node = &changed.node;
            let note = format!("repair {node} with `tintype testnet restart {node}`");
            context.out.note(&context.advice(&note));
        }
    }
    Ok(())
}

fn check_names(testnet: &Testnet, names: &[String]) -> Result {
    let mut seen = BTreeSet::new();
    for name in names {
        testnet.node(name)?;
        if !seen.insert(name) {
            return Err(
                Failure::usage(format!("{name} is named twice")).help("name each node once")
            );
        }
    }
    Ok(())
}

/// Fails if a running node would ignore faults.
pub(super) fn check_supported(node: &NodeStatus) -> Result {
    if node.state != State::Running || node.faults.is_some() {
        return Ok(());
    }
    let name = &node.name;
    let message = format!("{name} cannot apply faults, because `tintype testnet` did not start it");
    Err(Failure::failed("faults_unsupported", message)
        .help(format!("restart it with `tintype testnet restart {name}`")))
}

/// Whether the other voting validators on the side of the node `name` are a quorum.
pub(super) fn reaches_quorum_of_others(
    name: &str,
    testnet: &Testnet,
    status: &NetworkStatus,
    client: &Client,
) -> Result<bool> {
    let validators = validator_sets(client)?.after_next;
    let partition = testnet.partition().unwrap_or_default();
    let running = status
        .nodes
        .iter()
        .filter(|node| node.state == State::Running);
    let running = Vec::from_iter(running.map(|node| node.name.as_str()));
    let reached = Layout::of(testnet)?.reached(name, &running, &partition);
    let mut power = Power(0);
    for other in testnet.nodes()? {
        let votes = status.node(&other.name).is_some_and(|node| node.voting);
        if votes
            && other.name != name
            && reached.contains(other.name.as_str())
            && let Some(validator) = validators.get(&other.dir.validator_key()?.address())
        {
            power.0 += validator.power.0;
        }
    }
    Ok(validators.is_quorum(power))
}

fn inject(
    context: &Context,
    testnet: &Testnet,
    change: impl FnOnce(&mut Vec<TestnetFault>),
) -> Result {
    let before = Poller::new(testnet)?.patient().poll()?;
    before.nodes.iter().try_for_each(check_supported)?;
    let mut faults = testnet.faults()?;
    change(&mut faults);
    print_faults(context, &apply(testnet, &faults)?);
    Ok(())
}

/// Saves the faults, and waits until they are in effect.
fn apply(testnet: &Testnet, faults: &[TestnetFault]) -> Result<NetworkStatus> {
    write_faults(testnet.dir(), faults)?;
    let is_late = |node: &NodeStatus| match node.state {
        State::Stopped | State::Paused => false,
        State::Unreachable => true,
        State::Running => {
            let applied = node.faults.iter().flatten();
            applied.filter(|fault| fault.is_network_fault()).ne(faults)
        }
    };
    let mut poller = Poller::new(testnet)?.patient();
    let status = poller.poll_until(APPLY_TIMEOUT, &|status| !status.nodes.iter().any(is_late))?;
    if let Some(NodeStatus { name, .. }) = status.nodes.iter().find(|node| is_late(node)) {
        let message = format!("the change is saved, but {name} has not applied it");
        return Err(Failure::failed("timeout", message).help(format!(
            "run the command as the owner of the testnet, or see `tintype testnet logs {name}`"
        )));
    }
    Ok(status)
}

fn print_faults(context: &Context, status: &NetworkStatus) {
    let faults = &status.faults;
    let names = status.nodes.iter().map(|node| node.name.as_str());
    context.out.result(&json!({"faults": faults}), || {
        if faults.is_empty() {
            return "the testnet has no faults\n".to_owned();
        }
        faults
            .iter()
            .map(|fault| format!("FAULT  {}\n", describe_fault(fault, names.clone())))
            .collect()
    });
}
