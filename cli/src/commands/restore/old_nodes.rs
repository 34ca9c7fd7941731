//! Refuses a restore while the old chain runs, because a payment would then be final on only one.
//!
//! No node of the old chain may run in a folder that the command sees. A node on another host may
//! belong to an operator who takes no part, so it counts only if its chain can still commit.

use super::RestoreArgs;
use crate::{
    failure::{Failure, Result},
    nodes::{
        KnownNode, REMOTE_TIMEOUT, Selection, ask_all, context::Context, local_nodes,
        remedies::quoted_path,
    },
    testnet::DEFAULT_DIR,
};
use client::{Client, api::StatusDocument, paths};
use ledger::{hash::ChainId, units::Power};
use node::config::{NodeDir, wait_for_ending_processes};
use recovery::{replay::Recovery, trust::read_genesis};
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

/// How long to watch a node that reports no stall. An idle chain makes a block each second.
const WATCH_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const REHEARSAL: &str = "To rehearse, use --dry-run or `tintype testnet --fork SOURCE --dir DIR`";

/// Call this before the sources are read: a node that stops meanwhile has blocks that were not.
pub fn refuse_running_sources(args: &RestoreArgs) -> Result {
    refuse_running(&args.source_nodes())
}

/// Checks all nodes that the sources, the keys, the genesis and the default folder lead to.
pub fn refuse_running_chain(context: &Context, args: &RestoreArgs, old: &Recovery) -> Result {
    let chain = old.last.chain_id;
    let folders = folders_of_chain(context, args, chain);
    let local = folders.iter().flat_map(|dir| local_nodes(dir)).flatten();
    let local = local.filter_map(|node| Some(node.member()?.dir.clone()));
    let local = local.filter(|dir| is_of_chain(dir.path(), chain));
    // These may have lost their genesis or their settings.
    let named = args.key_folders().into_iter().chain([context.dir.clone()]);
    let named = named.map(NodeDir::new);
    let named = named.filter(|dir| !dir.genesis_file().exists());
    refuse_running(&Vec::from_iter(
        local.chain(named).chain(args.source_nodes()),
    ))?;
    refuse_live_remotes(&remote_nodes(&folders), old)
}

fn is_of_chain(folder: &Path, chain: ChainId) -> bool {
    read_genesis(&NodeDir::new(folder).genesis_file()).is_ok_and(|genesis| genesis.chain == chain)
}

/// The folders of nodes, testnets and clients that have the old genesis.
fn folders_of_chain(context: &Context, args: &RestoreArgs, chain: ChainId) -> BTreeSet<PathBuf> {
    let genesis = args
        .trust
        .genesis
        .iter()
        .flat_map(|file| file.canonicalize());
    let mut folders = args.key_folders();
    folders.extend(genesis.filter_map(|file| Some(file.parent()?.to_owned())));
    folders.extend(args.from.iter().map(PathBuf::from));
    folders.extend([context.dir.clone(), DEFAULT_DIR.into()]);
    folders.extend(std::env::var_os("TINTYPE_DIR").map(PathBuf::from));
    // A source may be a copy of a folder whose node runs on.
    let copies = args.source_nodes().into_iter();
    folders.extend(copies.filter_map(|copy| copy.started_elsewhere()));
    let folders = folders.iter().flat_map(|folder| folder.canonicalize());
    let with_testnet = |folder: PathBuf| testnet_of(&folder).into_iter().chain([folder]);
    let all = folders.flat_map(with_testnet);
    all.filter(|folder| is_of_chain(folder, chain)).collect()
}

fn testnet_of(node: &Path) -> Option<PathBuf> {
    let parent = node.canonicalize().ok()?.parent()?.to_owned();
    let is_member = NodeDir::new(node).testnet_file().exists();
    (is_member && NodeDir::new(&parent).genesis_file().exists()).then_some(parent)
}

fn refuse_running(nodes: &[NodeDir]) -> Result {
    wait_for_ending_processes(nodes);
    let Some(running) = nodes.iter().find(|dir| dir.is_running()) else {
        return Ok(());
    };
    let stop = match testnet_of(running.path()) {
        Some(testnet) => format!(
            " with `tintype testnet down --dir {}`",
            quoted_path(&testnet)
        ),
        None => String::new(),
    };
    let message = format!(
        "the node in {} still runs the old chain",
        running.path().display()
    );
    Err(Failure::failed("node_running", message)
        .help(format!("stop all old nodes first{stop}. {REHEARSAL}")))
}

/// The remotes of these folders, and the nodes that their own nodes have found.
fn remote_nodes(folders: &BTreeSet<PathBuf>) -> Vec<Client> {
    let known = folders.iter().flat_map(|dir| Selection::of(dir, &[]));
    let known = known.flat_map(|selection| [selection.nodes, selection.others].concat());
    let remote = known.filter(|node| matches!(node, KnownNode::Remote(_) | KnownNode::Found(_)));
    remote.flat_map(|node| node.client()).collect()
}

/// Fails if the nodes that answer have a quorum, or if one of them gets a new block.
fn refuse_live_remotes(nodes: &[Client], old: &Recovery) -> Result {
    let ask = |node: &Client| {
        let answer: StatusDocument = node.get_within(paths::STATUS, REMOTE_TIMEOUT).ok()?;
        (answer.status.chain_id == old.last.chain_id).then_some(answer)
    };
    let gets_block = |node: &Client, first: &StatusDocument| {
        let deadline = Instant::now() + WATCH_TIMEOUT;
        while let Some(StatusDocument { status, .. }) = ask(node) {
            if status.height > first.status.height {
                return true;
            }
            if status.stands_still_seconds.is_some() || Instant::now() >= deadline {
                break;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        false
    };
    let answers = ask_all(nodes, |node| {
        let first = ask(node)?;
        let is_live = gets_block(node, &first);
        Some((node.name().to_owned(), first.status.public_key, is_live))
    });
    let answers = Vec::from_iter(answers.into_iter().flatten());
    let voters = old.state.next_validators();
    let running = voters.iter();
    let running =
        running.filter(|voter| answers.iter().any(|(_, key, _)| *key == voter.public_key));
    let power = Power(running.map(|voter| voter.power.0).sum());
    if !voters.is_quorum(power) && !answers.iter().any(|(.., is_live)| *is_live) {
        return Ok(());
    }
    let names = BTreeSet::from_iter(answers.into_iter().map(|(name, ..)| name));
    let message = format!(
        "the old chain can still commit blocks: it runs on {}",
        Vec::from_iter(names).join(", ")
    );
    Err(Failure::failed("node_running", message).help(format!(
        "stop all old nodes first, on every host. {REHEARSAL}"
    )))
}
