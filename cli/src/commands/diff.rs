//! `tintype diff`: compares the states of two nodes entry by entry, and finds out which one matches the chain.

use crate::{
    failure::{Exit, Failure, Result},
    names::Names,
    nodes::{
        Selection,
        context::Context,
        proofs::proof_checker,
        status::{NodeStatus, Poller, State},
    },
    output::table::short,
    text::differences::Differences,
};
use clap::Args;
use client::{Client, api, paths};
use ledger::{
    codec,
    hash::StateRoot,
    state::tree::{Part, PlaceRange, Prefix, RANGE_PROOF_BYTES_MAX, RangeProof},
    units::Height,
};
use node::config::NodeDir;
use serde::{Serialize, de::DeserializeOwned};
use snapshot::state_diff::{ClaimedState, ProvenFault, StateHolder, decode_parts, state_diff};
use std::{cell::Cell, time::Duration};

const STATUS_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Args)]
pub struct DiffArgs {
    /// Names or URLs of two nodes, here or in --node. One is compared with the node in --dir, or else with one that agrees with the chain
    #[arg(value_name = "NODE", num_args = 0..=2)]
    pub nodes: Vec<String>,
    /// Height to compare [default: the latest height at which a node noticed a difference, or else the latest that both have]
    #[arg(long, value_name = "H")]
    height: Option<u64>,
}

/// Reads a node's state over HTTP. The data is not trusted.
struct NodeState {
    client: Client,
    height: Cell<Height>,
    messages: Cell<u64>,
}

#[derive(Debug, Serialize)]
struct NodeDiffReport {
    height: Height,
    equal: bool,
    /// The number of requests for parts of the states.
    messages: u64,
    /// The state root in the chain's certified header. Set only if the nodes differ and one of them has the header.
    certified: Option<StateRoot>,
    left: Side,
    right: Side,
    #[serde(flatten)]
    differences: Differences,
}

#[derive(Debug, Serialize)]
struct Side {
    name: String,
    root: StateRoot,
}

/// # Errors
/// Exit code 4 if the states differ, or if a node contradicts itself.
pub fn run(context: &Context, args: &DiffArgs) -> Result {
    let [first, second] = two_nodes(context, args)?;
    let (left, right) = (context.client_for(&first)?, context.client_for(&second)?);
    let heights = heights(&left, &right, args.height.map(Height))?;
    let (left, right) = (NodeState::of(left), NodeState::of(right));
    let [old, new] = roots(&left, &right, &heights)?;
    let height = left.height.get();
    let mut report = NodeDiffReport {
        height,
        equal: old == new,
        messages: 0,
        certified: None,
        left: left.side(old),
        right: right.side(new),
        differences: Differences::default(),
    };
    if report.equal {
        report.messages = left.messages.get() + right.messages.get();
        context.out.result(&report, || report.text());
        return Ok(());
    }
    for node in [&left, &right] {
        let checker = proof_checker(&context.dir, &node.client)?;
        report.certified = report.certified.or_else(|| checker.certified_root(height));
    }
    let names = Names::of(&context.dir);
    let claimed = |root, holder| ClaimedState { root, holder };
    let compared = state_diff(&claimed(old, &left), &claimed(new, &right), |difference| {
        report.differences.add(&difference, &names);
    });
    report.messages = left.messages.get() + right.messages.get();
    let differ = format!("{first} and {second} differ at height {height}");
    let failure = match compared {
        Ok(()) => {
            context.out.text(&report.text());
            let wrong = match report.certified {
                Some(root) if root == old => &report.right.name,
                Some(root) if root == new => &report.left.name,
                _ => "the wrong node",
            };
            let help = Selection::of(&context.dir, &[first, second])?.repair_advice(wrong);
            Failure::new(Exit::Disagreement, "states_differ", differ).help(help)
        }
        Err(failure) if failure.code == "pruned" => {
            let message = format!(
                "{differ}, but the states are no longer available to compare: {}",
                failure.message
            );
            Failure::new(Exit::Disagreement, "states_differ", message).help(failure.help)
        }
        Err(failure) => failure,
    };
    Err(failure.with_details(&report))
}

fn two_nodes(context: &Context, args: &DiffArgs) -> Result<[String; 2]> {
    let mut nodes = args.nodes.clone();
    // Scripts pass one `--node` to every command.
    if nodes.len() < 2 || context.nodes.len() > 1 {
        nodes.extend(context.nodes.iter().cloned());
    }
    let own = NodeDir::new(&context.dir);
    if nodes.len() == 1 && own.config_file().is_file() {
        let own = own.config()?.name;
        if own != nodes[0] {
            nodes.insert(0, own);
        }
    }
    if let [only] = nodes.as_slice()
        && let Some(other) = healthy_peer(context, only)
    {
        nodes.insert(0, other);
    }
    nodes.try_into().map_err(|nodes: Vec<String>| {
        Failure::usage(format!("`diff` compares two nodes, not {}", nodes.len()))
            .help("name two, as in `tintype diff paris rome`; `tintype verify roots` compares all")
    })
}

/// A node besides `given` that has the whole state, and agrees with the chain.
fn healthy_peer(context: &Context, given: &str) -> Option<String> {
    let url = context
        .client_for(given)
        .ok()
        .map(|node| node.url().to_owned());
    let status = Poller::of(&context.dir, Vec::new()).patient().poll().ok()?;
    let is_other = |node: &NodeStatus| node.name != given && node.http != url;
    let healthy = status.nodes.into_iter().filter(|node| {
        node.state == State::Running && node.verdict.agrees() && node.spaces.is_empty()
    });
    let best = healthy.filter(is_other).min_by_key(|node| !node.ready)?;
    Some(best.name)
}

/// The heights to compare, best first: those at which the nodes noticed a difference, latest first, and then the latest height that both
/// have.
fn heights(left: &Client, right: &Client, requested: Option<Height>) -> Result<Vec<Height>> {
    let [left, right] = [left.status(STATUS_TIMEOUT)?, right.status(STATUS_TIMEOUT)?];
    if left.chain_id != right.chain_id {
        let message = format!(
            "{} and {} belong to different chains",
            left.name, right.name
        );
        return Err(Failure::failed("other_chain", message));
    }
    if let Some(without) = [&left, &right].into_iter().find(|s| s.state_root.is_none()) {
        let message = format!("{} has no state yet", without.name);
        return Err(Failure::failed("not_ready", message).help(
            "it is starting or downloading a snapshot; try again when `tintype status` shows its height",
        ));
    }
    if let Some(requested) = requested {
        return Ok(vec![requested]);
    }
    let disputed = left.disputed.max(right.disputed);
    let other = left.disputed.min(right.disputed);
    let common = left.height.min(right.height);
    Ok(disputed.into_iter().chain(other).chain([common]).collect())
}

/// The state roots at the first of `heights` at which the nodes differ, or else at the last one that both have.
fn roots(left: &NodeState, right: &NodeState, heights: &[Height]) -> Result<[StateRoot; 2]> {
    let mut outcome = Err(Failure::not_found("the nodes have no common height"));
    for height in heights {
        left.height.set(*height);
        right.height.set(*height);
        outcome = left.root().and_then(|left| Ok([left, right.root()?]));
        if outcome.as_ref().is_ok_and(|[left, right]| left != right) {
            break;
        }
    }
    outcome
}

impl NodeState {
    fn of(client: Client) -> Self {
        Self {
            client,
            height: Cell::default(),
            messages: Cell::default(),
        }
    }

    fn side(&self, root: StateRoot) -> Side {
        let name = self.client.name().to_owned();
        Side { name, root }
    }

    fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        self.messages.set(self.messages.get() + 1);
        Ok(self.client.get(path)?)
    }

    fn root(&self) -> Result<StateRoot> {
        let answer: api::Root = self.get(&paths::root(&self.height.get()))?;
        Ok(answer.root)
    }

    fn inconsistent(&self, why: &dyn std::fmt::Display) -> Failure {
        let (name, height) = (self.client.name(), self.height.get());
        let message =
            format!("{name} sent inconsistent data for its state at height {height}: {why}");
        Failure::new(Exit::Disagreement, "verification_failed", message)
            .help("the node is faulty or dishonest; compare the other node with a third one")
    }

    fn bytes(&self, hex: &str) -> Result<Vec<u8>> {
        hex::decode(hex).map_err(|e| self.inconsistent(&e))
    }
}

impl StateHolder for NodeState {
    type Error = Failure;

    fn parts(&self, below: &Prefix) -> Result<Vec<Part>> {
        let (height, prefix, bits) = (self.height.get(), below.bits(), below.bit_count());
        let path = paths::state_parts(&height) + &format!("?prefix={prefix}&bits={bits}");
        let answer: api::StateParts = self.get(&path)?;
        let bytes = self.bytes(&answer.parts_hex)?;
        decode_parts(&bytes).map_err(|e| self.inconsistent(&e))
    }

    fn entries(&self, PlaceRange { from, to }: PlaceRange) -> Result<RangeProof> {
        let height = self.height.get();
        let path = paths::state_entries(&height) + &format!("?from={from}&to={to}");
        let answer: api::StateRange = self.get(&path)?;
        let bytes = self.bytes(&answer.proof)?;
        codec::decode(&bytes, RANGE_PROOF_BYTES_MAX).map_err(|e| self.inconsistent(&e))
    }

    fn fault_error(&self, fault: ProvenFault) -> Failure {
        self.inconsistent(&fault)
    }
}

impl NodeDiffReport {
    fn text(&self) -> String {
        let Self { left, right, .. } = self;
        let height = self.height;
        if self.equal {
            let root = left.root;
            return format!(
                "{} and {} agree at height {height}: state root {root}\n",
                left.name, right.name
            );
        }
        let verdict = |side: &Side| match self.certified {
            Some(root) if root == side.root => "matches the chain",
            Some(_) => "does not match the chain",
            None => "not verified",
        };
        let [left, right] =
            [left, right].map(|s| format!("{} ({}, {})", s.name, short(&s.root), verdict(s)));
        let counts = self.differences.counts();
        format!(
            "height {height}: {left} and {right}: {counts}\n{}",
            self.differences.table()
        )
    }
}
