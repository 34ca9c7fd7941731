//! Checks that the command lines in the help texts and in the documentation are valid.

use super::*;
use clap::CommandFactory;

#[test]
fn the_command_line_is_valid() {
    Cli::command().debug_assert();
}

fn examples(command: &clap::Command) -> Vec<String> {
    let text = command.get_after_help().map(ToString::to_string);
    let text = text.unwrap_or_default();
    let lines = text.lines().map(str::trim);
    let typed = lines.filter(|line| line.starts_with("tintype "));
    let without_comment = |line: &str| line.split(" #").next().map(str::to_owned);
    typed.filter_map(without_comment).collect()
}

#[test]
fn every_command_has_examples_that_parse() {
    let cli = Cli::command();
    let mut all = examples(&cli);
    for command in cli.get_subcommands() {
        let shown = examples(command);
        assert!(!shown.is_empty(), "{} has no example", command.get_name());
        all.extend(shown);
    }
    for line in all {
        Cli::read(
            line.replace("PUBLIC_KEY", &"ab".repeat(32))
                .split_whitespace(),
        )
        .unwrap_or_else(|e| panic!("{line}: {e}"));
    }
}

/// A new node always takes free ports, so `--base-port` must be rejected, not ignored.
#[test]
fn options_without_effect_are_rejected() {
    let line = "tintype testnet add --base-port 43000";
    assert!(Cli::read(line.split(' ')).is_err());
}

#[test]
fn documented_command_lines_parse() {
    for line in [
        "testnet",
        "testnet --validators 7 --fresh --detach",
        "testnet up --snapshot-interval 10",
        "testnet status --watch --json",
        "testnet add --validator --sync snapshot",
        "testnet kill node0",
        "testnet logs node0 --follow",
        "tx transfer alice bob 5 --from alice --no-wait --nonce 3",
        "tx put s k v --if-version 2",
        "tx space create s --writer bob --writer carol",
        "tx validator add node4",
        "query block latest",
        "query record s k --height 4",
        "snapshot take --node http://127.0.0.1:1",
        "query space s --all --height 4",
        "verify roots --height 9",
        "verify chain --trust 3:abababababababababababababababababababababababababababababababab",
        "verify ledger node0",
        "diff node0 node1",
        "bench --seconds 3 --rate 50 --accounts 10",
        "node --dir x --until-lock-freed y",
    ] {
        let words = std::iter::once("tintype").chain(line.split(' '));
        Cli::read(words).unwrap_or_else(|e| panic!("{line}: {e}"));
    }
}

#[test]
fn numbers_may_be_grouped_and_keep_their_ranges() {
    let read = |line: &str| match Cli::read(line.split(' ')) {
        Ok(cli) => format!("{:?}", cli.command),
        Err(error) => error.to_string(),
    };
    for (line, part) in [
        ("tintype tx transfer a b 1,000,005", "whole: 1000005"),
        ("tintype testnet --entries 1_000", "entries: Some(1000)"),
        (
            "tintype tx put s -1 -3.5",
            r#"key: "-1", value: Some("-3.5")"#,
        ),
        ("tintype tx put s k 1,000", r#"value: Some("1,000")"#),
        ("tintype tx transfer a b 1,5", "a comma may only"),
        ("tintype tx transfer a b -5", "cannot be negative"),
        (
            "tintype tx transfer a b 5 --timeout 100,000",
            "not in 1..=86400",
        ),
    ] {
        assert!(read(line).contains(part), "{line}: {}", read(line));
    }
}

#[test]
fn every_node_counts_wherever_it_stands() {
    let line = "tintype --node a verify --node b,c roots --node d";
    assert_eq!(
        Cli::read(line.split(' ')).unwrap().node,
        ["a", "b", "c", "d"]
    );
}

#[test]
fn the_help_has_each_command_under_one_task() {
    let help = Cli::read(["tintype", "--help"]).unwrap_err().to_string();
    let groups = help
        .split("\n\n")
        .filter(|part| part.starts_with("Commands to "));
    let rows = groups.flat_map(|group| group.lines().skip(1));
    let mut listed = Vec::from_iter(rows.filter_map(|row| row.split_whitespace().next()));
    let cli = Cli::command();
    let visible = cli
        .get_subcommands()
        .filter(|command| !command.is_hide_set());
    let mut all = Vec::from_iter(visible.map(clap::Command::get_name));
    listed.sort_unstable();
    all.sort_unstable();
    assert_eq!(listed, all);
}

#[test]
fn an_unknown_command_suggests_nested_ones_and_synonyms() {
    for (typed, suggested) in [
        ("tintype transfer alice bob 5", "tintype tx transfer"),
        ("tintype balance bob", "tintype query account"),
        ("tintype query balance bob", "tintype query account"),
        ("tintype heal", "tintype testnet heal"),
    ] {
        let error = Cli::read(typed.split(' ')).unwrap_err().to_string();
        assert!(error.contains(suggested), "{error}");
    }
}
