//! Checks that imports between folders and between files go in one direction.

use crate::{
    files::{Breach, assert_no_breaches, assert_none, rust},
    modules::{Import, circles, imports},
};
use clap::{Command, CommandFactory};
use std::collections::BTreeSet;

const COMMANDS: &str = "cli/src/commands";

/// The allowed order of imports in each folder. A file or folder may import names further right, but not names further left. Names in the
/// same braces must not import each other. Files that are not named come last, and may import each other. `mod.rs` and `lib.rs` may import
/// everything.
const ORDERS: [(&str, &str); 10] = [
    (
        "ledger/src",
        "{schema, test_engine} > test_chain > {cursor, light, scratch_folder} > state > {block, envelope, movement, reference, upgrade} > meaning > {fees, hashed_report, program, validator_change} > transaction > {certificate, picture} > genesis > {members, validators} > {keys, store}",
    ),
    (
        "snapshot/src",
        "{store, sync, state_diff} > {archive, compare, scope} > manifest > chunk",
    ),
    (
        "p2p/src",
        "handle > task > behaviour > {commands, event, incoming_limiter} > {direct, gossip} > {config, delivery, handshake_limiter, messages}",
    ),
    (
        "node/src",
        "runtime > {api, diagnosis} > {directory, signer}",
    ),
    (
        "node/network/src",
        "inputs > {downloads, relay} > io > status > {fetcher, router, uplink} > peers > link > greeting > packet > feed",
    ),
    (
        "node/sync/src",
        "{planner, download} > trust > facts > backfill > {heads, rules}",
    ),
    (
        "node/src/runtime",
        "{bootstrap, serve} > {health, sync, network, replica_thread} > services > storage > {transactions, upgrades} > \
         {snapshots, chain_view} > movement_log > monitoring > {threads, error}",
    ),
    (
        "node/replica/src",
        "heights > inputs > {filter, pacing, proposal, reporting, status, validation} > io > {latency, mempool, proposers} > {consensus, recent_votes} > \
         {candidates, early, evidence, remote, signer, startup, timing} > message",
    ),
    (
        "cli/recovery/src",
        "{backup, restore, walk} > sources > {archive, waiting_outcome} > layout > {fetch, place} > trust > files",
    ),
    (
        "cli/src",
        "{args, permissions} > commands > {archives, bench, sending, setup} > governance > text > names > \
         nodes > home > testnet > thread_limit > log > output",
    ),
];

/// Returns the imports of all crates except test crates.
fn all_imports() -> Vec<Import> {
    let files = rust();
    let crates = files
        .iter()
        .filter(|f| f.is("/src/lib.rs") && !f.is_within("tests/"));
    let all: Vec<Import> = crates.flat_map(|lib| imports(&files, &lib.path)).collect();
    assert!(all.len() > 500, "only {} imports were found", all.len());
    all
}

/// Returns the name of the direct child of `folder` that contains `file`. `None` if `file` is elsewhere.
fn name_within<'a>(folder: &str, file: &'a str) -> Option<&'a str> {
    let within = file.strip_prefix(folder)?.strip_prefix('/')?;
    Some(within.split('/').next()?.trim_end_matches(".rs"))
}

fn names(group: &str) -> impl Iterator<Item = &str> {
    let names = group.split(['{', ',', ' ', '}']);
    names.filter(|name| !name.is_empty())
}

fn is_against_order(import: &Import) -> bool {
    ORDERS.iter().any(|(folder, order)| {
        let from = name_within(folder, &import.from);
        let to = name_within(folder, &import.to);
        let (Some(from), Some(to)) = (from, to) else {
            return false;
        };
        let groups: Vec<&str> = order.split(" > ").collect();
        let position = |name: &str| {
            let named = groups
                .iter()
                .position(|group| names(group).any(|n| n == name));
            named.unwrap_or(groups.len())
        };
        let is_exempt =
            from == to || ["mod", "lib"].contains(&from) || position(to) == groups.len();
        !is_exempt && position(to) <= position(from)
    })
}

fn breach(import: &Import) -> Breach {
    Breach {
        file: import.from.clone(),
        line: import.line,
        what: import.to.clone(),
    }
}

#[test]
fn folders_import_in_one_direction() {
    let all = all_imports();
    let against = all.iter().filter(|import| is_against_order(import));
    let breaches: Vec<Breach> = against.map(breach).collect();
    assert_no_breaches("imports against the order of their folder", &breaches);
}

#[test]
fn orders_name_what_is_there() {
    let files = rust();
    let is_there = |folder: &str, name: &str| {
        files
            .iter()
            .any(|f| name_within(folder, &f.path) == Some(name))
    };
    let missing = ORDERS.iter().flat_map(|(folder, order)| {
        let missing = order
            .split(" > ")
            .flat_map(names)
            .filter(|name| !is_there(folder, name));
        missing.map(move |name| format!("{folder}/{name}"))
    });
    assert_none(
        "names without a file in tidy/imports.rs",
        &missing.collect::<Vec<_>>(),
    );
}

/// Returns the command that `file` belongs to.
fn command_of(file: &str) -> Option<&str> {
    name_within(COMMANDS, file).filter(|name| *name != "mod")
}

#[test]
fn commands_do_not_import_each_other() {
    let all = all_imports();
    let across = all.iter().filter(|import| {
        let commands = command_of(&import.from).zip(command_of(&import.to));
        commands.is_some_and(|(from, to)| from != to)
    });
    let breaches: Vec<Breach> = across.map(breach).collect();
    assert_no_breaches("imports of one command by another", &breaches);
}

#[test]
fn the_folder_of_commands_has_one_entry_for_each_command() {
    let files = rust();
    let entries: BTreeSet<&str> = files.iter().filter_map(|f| command_of(&f.path)).collect();
    let tintype = cli::args::Cli::command();
    let commands: BTreeSet<&str> = tintype.get_subcommands().map(Command::get_name).collect();
    assert_eq!(entries, commands, "shared code belongs outside {COMMANDS}");
}

/// Imports from parent modules do not count, see [`imports`].
#[test]
fn files_do_not_import_each_other_in_circles() {
    let all = all_imports();
    let breaches: Vec<Breach> = circles(&all).into_iter().map(breach).collect();
    assert_no_breaches("imports in circles", &breaches);
}
