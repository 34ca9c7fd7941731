//! Refuses a restore while the old chain runs, because a payment would then be final on only one.
//!
//! No node of the old chain may run in a folder that the command sees. A node on another host may
//! belong to an operator who takes no part, so it counts only if its chain can still commit.

use super::RestoreArgs;
use crate::{
    failure::{Failure, Result},
    home::Home,
    nodes::{
        KnownNode, REMOTE_TIMEOUT, Selection, ask_all, context::Context, credentials, local_nodes,
        remedies::quoted_path,
    },
    output::table::visible,
    testnet::DEFAULT_DIR,
};
use client::{BAD_CERTIFICATE_CODE, Client, paths};
use ledger::{
    hash::ChainId,
    keys::PublicKey,
    units::{Height, Power},
};
use node::config::{NodeDir, wait_for_ending_processes};
use recovery::{restore::replay::Recovery, trust::read_genesis};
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
    let mut folders = nearby_folders(context, args);
    folders.retain(|folder| is_of_chain(folder, chain));
    let local = nodes_of(&folders).filter(|dir| is_of_chain(dir.path(), chain));
    // These may have lost their genesis or their settings.
    let named = args.key_folders().into_iter();
    let named = named.chain([context.dir.to_path_buf()]).map(NodeDir::new);
    let named = named.filter(|dir| !dir.genesis_file().exists());
    refuse_running(&Vec::from_iter(
        local.chain(named).chain(args.source_nodes()),
    ))?;
    let remotes = remote_nodes(&folders);
    refuse_live_remotes(&remotes, old)?;
    check_silent_remotes(context, args, &remotes)
}

/// The folders that may contain transactions which the sources are missing. A running node is left
/// out unless its key is used, because it is always ahead of a backup that is only rehearsed.
pub fn folders_to_compare(context: &Context, args: &RestoreArgs) -> Vec<PathBuf> {
    let nearby = nearby_folders(context, args);
    let stopped = nodes_of(&nearby).filter(|dir| !dir.is_running());
    let all = stopped.map(|dir| dir.path().to_owned());
    Vec::from_iter(BTreeSet::from_iter(all.chain(args.key_folders())))
}

fn nodes_of(folders: &BTreeSet<PathBuf>) -> impl Iterator<Item = NodeDir> {
    let local = folders.iter().flat_map(|dir| local_nodes(dir)).flatten();
    local.filter_map(|node| Some(node.local()?.dir.clone()))
}

fn is_of_chain(folder: &Path, chain: ChainId) -> bool {
    read_genesis(&NodeDir::new(folder).genesis_file()).is_ok_and(|genesis| genesis.chain == chain)
}

/// The folders of nodes, testnets and clients that the arguments and the defaults lead to.
fn nearby_folders(context: &Context, args: &RestoreArgs) -> BTreeSet<PathBuf> {
    let genesis = args
        .trust
        .genesis
        .iter()
        .flat_map(|file| file.canonicalize());
    let mut folders = args.key_folders();
    folders.extend(genesis.filter_map(|file| Some(file.parent()?.to_owned())));
    folders.extend(args.from.iter().map(PathBuf::from));
    folders.extend([context.dir.to_path_buf(), DEFAULT_DIR.into()]);
    folders.extend(std::env::var_os("TINTYPE_DIR").map(PathBuf::from));
    // A source may be a copy of a folder whose node runs on.
    let copies = args.source_nodes().into_iter();
    folders.extend(copies.filter_map(|copy| copy.started_elsewhere()));
    let folders = folders.iter().flat_map(|folder| folder.canonicalize());
    let with_testnet = |folder: PathBuf| testnet_of(&folder).into_iter().chain([folder]);
    folders.flat_map(with_testnet).collect()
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
    for folder in folders {
        // A remote whose token is missing is reported when it refuses the request.
        let _ = credentials::load(folder);
    }
    let homes = folders.iter().map(Home::at);
    let known = homes.flat_map(|home| Selection::of(&home, &[]));
    let known = known.flat_map(|selection| [selection.nodes, selection.others].concat());
    let remote = known.filter(|node| matches!(node, KnownNode::Remote(_) | KnownNode::Found(_)));
    remote.flat_map(|node| node.client()).collect()
}

/// What the guard reads of `/v1/status`. A restore takes the data of every release, so the guard must
/// not overlook a node whose other fields differ.
#[derive(serde::Deserialize)]
struct RunningNode {
    chain_id: ChainId,
    public_key: PublicKey,
    height: Height,
    stands_still_seconds: Option<u64>,
}

/// Fails if the nodes that answer have a quorum, or if one of them gets a new block.
fn refuse_live_remotes(nodes: &[Client], old: &Recovery) -> Result {
    let ask = |node: &Client| {
        let answer: RunningNode = node.get_within(paths::STATUS, REMOTE_TIMEOUT).ok()?;
        (answer.chain_id == old.last.chain_id).then_some(answer)
    };
    let gets_block = |node: &Client, first: &RunningNode| {
        let deadline = Instant::now() + WATCH_TIMEOUT;
        while let Some(status) = ask(node) {
            if status.height > first.height {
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
        Some((node.name().to_owned(), first.public_key, is_live))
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

/// Handles the nodes that follow a live chain, as their probe shows, but do not say which one.
///
/// A missing certificate authority is the operator's to add. A refused key is only reported,
/// because a node of the new chain refuses it, too, and other hosts may have restored first.
fn check_silent_remotes(context: &Context, args: &RestoreArgs, nodes: &[Client]) -> Result {
    let silent = ask_all(nodes, |node| {
        let error = node.status(REMOTE_TIMEOUT).err()?;
        let is_about_tls = [BAD_CERTIFICATE_CODE, "tls_required"].contains(&&*error.code);
        let probed = match is_about_tls {
            true => Client::new(node.name(), &node.url().replacen("https://", "http://", 1)),
            false if error.code == "unauthorized" => node.clone(),
            false => return None,
        };
        let (status, _) = probed.fetch("/ready", REMOTE_TIMEOUT).ok()?;
        (status == 200).then(|| (node.name().to_owned(), error, is_about_tls))
    });
    for (name, error, is_about_tls) in silent.into_iter().flatten() {
        let message = format!(
            "{name} follows a running chain, which may be the old one: {}",
            error.message
        );
        if is_about_tls && !args.force {
            let help = format!("{}. If it runs the new chain, pass --force", error.help);
            return Err(Failure::failed("node_running", message).help(help));
        }
        context.out.note(&format!("warning: {}", visible(&message)));
    }
    Ok(())
}
