//! The failed checks for the causes that many nodes of a testnet report: a partition, a stopped
//! node, or a node whose folder is gone.

use super::Check;
use crate::{
    failure::Result,
    nodes::{
        status::{NetworkStatus, State},
        view::fault_text,
    },
    testnet::{
        LocalNode, Testnet,
        layout::Layout,
        network_config::{former_nodes, peer_id},
    },
};
use client::api::{Problem, ProblemKind, TestnetFault};
use ledger::hash::Address;
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Causes {
    pub checks: Vec<Check>,
    /// The names of the nodes that are down or gone, by their peer ids.
    pub missing_peers: BTreeMap<String, String>,
    /// The nodes whose folders are gone. They have no row in the survey.
    gone: Vec<Address>,
    /// Whether one of the causes can keep blocks from the running nodes.
    pub explains_stall: bool,
}

impl Causes {
    /// A testnet whose nodes are all stopped has none.
    pub fn find(testnet: &Testnet, members: &[LocalNode], status: &NetworkStatus) -> Result<Self> {
        let (mut causes, nodes) = (Self::default(), &status.nodes);
        if nodes.iter().all(|node| node.state == State::Stopped) {
            return Ok(causes);
        }
        // The check of the folder reports a damaged file.
        let layout = Layout::of(testnet).unwrap_or_default();
        for (member, node) in members.iter().zip(nodes) {
            let name = &member.name;
            let is_validator = status.is_validator(node);
            let is_unheard = node.state != State::Running || status.lacks_sentry(node);
            causes.explains_stall |= is_validator && is_unheard;
            if node.state == State::Stopped {
                let key = member.dir.key().ok().map(|key| key.public_key());
                causes
                    .missing_peers
                    .extend(key.map(|key| (peer_id(&key), name.clone())));
                let mut help = format!("start it with `tintype testnet start {name}`");
                if !layout.is_sentry(name) {
                    help += &format!(", or remove it with `tintype testnet remove {name}`");
                }
                let mut running = status.running();
                let text =
                    match is_validator && running.all(|one| one.stands_still_seconds.is_some()) {
                        true => "it is stopped, and the chain is stalled",
                        false => "it is stopped, while other nodes run",
                    };
                let found = Err((text.into(), help));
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
            causes.missing_peers.insert(peer_id(&key), name);
            causes.gone.push(key.address());
            let validators = status.comparison.validators.as_ref();
            causes.explains_stall |=
                validators.is_some_and(|all| all.get(&key.address()).is_some());
        }
        let is_partition = |fault: &&TestnetFault| matches!(fault, TestnetFault::Partition(_));
        if let Some(partition) = status.faults.iter().find(is_partition)
            && status.partition_effect().is_some()
        {
            let found = fault_text(partition, status);
            let help = "end it with `tintype testnet heal`".into();
            causes
                .checks
                .push(Check::new("network", Err((found, help))));
            causes.explains_stall = true;
        }
        Ok(causes)
    }

    /// Whether a problem of a running node only reports one of the causes.
    pub fn explains(&self, problem: &Problem) -> bool {
        match problem.kind {
            ProblemKind::Stalled => self.explains_stall,
            ProblemKind::ValidatorAbsent => problem
                .validator
                .is_some_and(|one| self.gone.contains(&one)),
            _ => false,
        }
    }
}
