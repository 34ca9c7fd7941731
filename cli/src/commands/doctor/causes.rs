//! Finds the causes that many nodes of a testnet would report: a partition, or a node that is down.
//!
//! Each cause is one failed check, and the reports of the healthy nodes about it are left out.

use super::Check;
use crate::{
    failure::Result,
    nodes::{
        status::{
            NodeStatus, State, is_about_absence, is_about_no_blocks, is_about_stall,
            partition_effect,
        },
        view::fault_text,
    },
    testnet::{
        Member, Testnet,
        layout::Layout,
        network_config::{former_nodes, peer_id},
    },
};
use client::api::TestnetFault;
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Causes {
    pub checks: Vec<Check>,
    /// The names of the nodes that are down or gone, by their peer ids.
    pub missing_peers: BTreeMap<String, String>,
    /// The nodes that are down, and the validators behind them.
    unheard: Vec<String>,
    /// Whether one of the causes can keep blocks from the running nodes.
    pub explains_stall: bool,
}

impl Causes {
    /// A testnet whose nodes are all stopped has none.
    pub fn find(testnet: &Testnet, members: &[Member], nodes: &[NodeStatus]) -> Result<Self> {
        let mut causes = Self::default();
        if nodes.iter().all(|node| node.state == State::Stopped) {
            return Ok(causes);
        }
        // The check of the folder reports a damaged file.
        let layout = Layout::of(testnet).unwrap_or_default();
        for (member, node) in members.iter().zip(nodes) {
            let name = &member.name;
            if node.state == State::Running {
                continue;
            }
            causes.unheard.push(name.clone());
            causes
                .unheard
                .extend(layout.guarded_by(name).map(Into::into));
            if node.state == State::Stopped {
                let key = member.dir.key().ok().map(|key| key.public_key());
                causes
                    .missing_peers
                    .extend(key.map(|key| (peer_id(&key), name.clone())));
                let mut help = format!("start it with `tintype testnet start {name}`");
                if !layout.is_sentry(name) {
                    help += &format!(", or remove it with `tintype testnet remove {name}`");
                }
                let found = Err((stopped_text(name, nodes), help));
                causes.checks.push(Check::of(member, "process", found));
            }
        }
        for (name, key) in former_nodes(testnet)? {
            let help = match layout.guarded_by(&name) {
                Some(_) => format!("set it up again with `tintype testnet add {name}`"),
                None => format!("remove it with `tintype testnet remove {name}`"),
            };
            let found = Err((
                "its folder is gone, but the other nodes list it".into(),
                help,
            ));
            causes
                .checks
                .push(Check::new(format!("{name}: folder"), found));
            causes.missing_peers.insert(peer_id(&key), name.clone());
            causes.unheard.push(name);
        }
        if let Some(partition) = testnet
            .partition()
            .filter(|_| partition_effect(nodes).is_some())
        {
            let found = fault_text(&TestnetFault::Partition(partition), nodes);
            let help = "end it with `tintype testnet heal`".into();
            causes
                .checks
                .push(Check::new("network", Err((found, help))));
            causes.explains_stall = true;
        }
        causes.explains_stall |= causes.unheard.iter().any(|name| is_validator(name, nodes));
        Ok(causes)
    }

    /// Whether a problem of a running node only reports one of the causes.
    pub fn explains(&self, node: &str, problem: &str) -> bool {
        let unheard = Vec::from_iter(self.unheard.iter().map(String::as_str));
        is_about_absence(problem, &unheard)
            || self.explains_stall && is_about_stall(problem)
            || unheard.contains(&node) && is_about_no_blocks(problem)
    }
}

/// A stopped node that has joined the validators later is known as one only by its absence.
fn is_validator(name: &str, nodes: &[NodeStatus]) -> bool {
    nodes.iter().any(|node| {
        let mut absent = node.absence.absent_validators.iter().flatten();
        node.name == name && node.validator || absent.any(|one| one.name.as_deref() == Some(name))
    })
}

/// Says that a node is stopped, and what follows from that.
fn stopped_text(name: &str, nodes: &[NodeStatus]) -> String {
    let mut running = nodes.iter().filter(|node| node.state == State::Running);
    match is_validator(name, nodes) && running.all(|node| node.stands_still_seconds.is_some()) {
        true => "it is stopped, and the chain is stalled".into(),
        false => "it is stopped, while other nodes run".into(),
    }
}
