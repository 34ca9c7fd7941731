//! Adds the likely cause to any command's failure: its only node has diverged, or the testnet is
//! elsewhere, has an injected fault or lacks validators. It changes no error code or exit code.

use super::{context::Context, is_same_url, remedies::quoted_path, running_client};
use crate::{
    failure::Failure,
    testnet::{
        DEFAULT_DIR, LocalNode, Testnet,
        process::{ProcessState, process_state},
    },
};
use client::{api::TestnetFault, is_node_address};
use std::{
    path::{Path, PathBuf},
    time::Duration,
};

/// How many parents, and how many entries of the current folder, are searched for a testnet.
const PARENTS_MAX: usize = 3;
const ENTRIES_MAX: usize = 200;
/// The command has already used up its time.
const STATUS_TIMEOUT: Duration = Duration::from_millis(500);

pub fn explain(context: &Context, failure: &mut Failure) {
    if failure.code == "timeout"
        && let Some(name) = only_node_if_diverged(context)
    {
        failure.message += &format!("; {name} has diverged, and gets no new blocks");
        let advice = "`tintype status` shows how to repair it";
        add_help(failure, advice);
    }
    // Outside a testnet, other commands may be meant for another host. Remotes are always stored here.
    failure.help = context.with_dir(&failure.help, &["remote"]).into();
    let testnet = Testnet::at(&context.dir);
    let is_elsewhere = |node: &String| is_node_address(node) && !is_url_in(&testnet, node);
    if context.nodes.iter().any(is_elsewhere) {
        return;
    }
    if is_testnet(&context.dir) {
        if matches!(&*failure.code, "timeout" | "not_ready" | "behind") {
            explain_stall(&testnet, failure);
        }
        failure.help = context.advice(&failure.help).into();
    } else if !context.dir_given && !context.dir.names_chain() {
        explain_wrong_folder(failure);
    }
}

/// Among several nodes, a command would have left a diverged one.
fn only_node_if_diverged(context: &Context) -> Option<String> {
    let [node] = &context.selection().ok()?.nodes[..] else {
        return None;
    };
    node.answer(STATUS_TIMEOUT).ok()?.status.alarm?;
    Some(node.name().to_owned())
}

/// The earlier help stays, because it may warn against paying twice.
fn add_help(failure: &mut Failure, advice: &str) {
    let separator = if failure.help.is_empty() { "" } else { "; " };
    failure.help = format!("{advice}{separator}{}", failure.help).into();
}

fn is_url_in(testnet: &Testnet, url: &str) -> bool {
    let nodes = testnet.nodes().unwrap_or_default();
    let mut clients = nodes.iter().filter_map(running_client);
    clients.any(|client| is_same_url(client.url(), url.trim_end_matches('/')))
}

fn explain_wrong_folder(failure: &mut Failure) {
    let names_cause = failure.names_missing_testnet || failure.code == "no_testnet";
    if (names_cause || failure.code == "not_found")
        && let Some(found) = nearby_testnet()
    {
        if !names_cause {
            failure.message += &format!("; there is no testnet in {DEFAULT_DIR}");
        }
        failure.help = format!(
            "there is a testnet nearby: add `--dir {}`, or set TINTYPE_DIR",
            quoted_path(&found)
        )
        .into();
    }
}

fn is_testnet(dir: &Path) -> bool {
    let testnet = Testnet::at(dir);
    testnet.genesis_file().is_file() && testnet.lock_file().is_file()
}

fn nearby_testnet() -> Option<PathBuf> {
    let entries = std::fs::read_dir(".").ok()?.take(ENTRIES_MAX).flatten();
    let mut children = Vec::from_iter(entries.map(|entry| entry.path()));
    children.sort();
    let parents = (1..=PARENTS_MAX).map(|levels| PathBuf::from("../".repeat(levels)));
    let above = parents.flat_map(|parent| [parent.clone(), parent.join(DEFAULT_DIR)]);
    let mut all = std::iter::once(PathBuf::from("."))
        .chain(children)
        .chain(above);
    all.find(|dir| is_testnet(dir))
}

fn explain_stall(testnet: &Testnet, failure: &mut Failure) {
    let mut causes = Vec::new();
    let mut commands = Vec::new();
    let down = validators_down(testnet).unwrap_or_default();
    let mut faults = testnet.faults().unwrap_or_default();
    if !down.is_empty() {
        // Faster links would not end this stall.
        faults.retain(|fault| !matches!(fault, TestnetFault::Link(_)));
    }
    if !faults.is_empty() {
        let faults = Vec::from_iter(faults.iter().map(ToString::to_string)).join("; ");
        causes.push(format!("the testnet has an injected fault ({faults})"));
        commands.push("`tintype testnet heal`".to_owned());
    }
    for (name, state) in down {
        let (state, verb) = match state {
            ProcessState::Paused => ("paused", "resume"),
            _ => ("stopped", "start"),
        };
        causes.push(format!("{name} is {state}"));
        commands.push(format!("`tintype testnet {verb} {name}`"));
    }
    if causes.is_empty() {
        return;
    }
    failure.message += &format!("; {}", causes.join(", "));
    add_help(failure, &format!("run {}", commands.join(" and ")));
}

/// The validators of the genesis that do not run, if they are enough to stall the chain. `None`
/// if all are down, as after a failed start, which stops them itself.
fn validators_down(testnet: &Testnet) -> Option<Vec<(String, ProcessState)>> {
    let validators = testnet.genesis().ok()?.validators;
    let mut down = Vec::new();
    for validator in &validators {
        let node = LocalNode {
            name: validator.name.clone(),
            dir: testnet.node_dir(&validator.name),
        };
        let state = process_state(&node);
        if state != ProcessState::Running && node.dir.path().is_dir() {
            down.push((node.name, state));
        }
    }
    (3 * down.len() >= validators.len() && down.len() < validators.len()).then_some(down)
}
