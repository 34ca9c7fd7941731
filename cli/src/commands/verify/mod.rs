//! `tintype verify`: checks that nodes agree, and verifies ledgers, chains and saved answers.

mod answer;
mod chain;

use crate::{
    context::Context,
    failure::{Exit, Failure, Result},
    table::{fields, or_dash, table},
    testnet::{
        Member,
        process::{ProcessState, process_state},
        roots::{Roots, compare},
    },
};
use ::node::{
    audit::{self, verify_ledger},
    config::NodeDir,
};
use clap::Subcommand;
use ledger::units::Height;
use serde::Serialize;
use std::path::Path;

/// `tintype verify ...`
#[derive(Debug, Subcommand)]
pub enum VerifyCommand {
    /// Compare the state roots of all running nodes
    Roots {
        /// Height to compare [default: the latest that all nodes have]
        #[arg(long, value_name = "H")]
        height: Option<u64>,
    },
    /// Verify the certificates up to the latest block, like a light client
    Chain(chain::ChainArgs),
    /// Verify a saved answer offline, from `query ... --json --proof` or the HTTP API with `?proof=true`
    Answer(answer::AnswerArgs),
    /// Verify every hash, signature, certificate and state root in a node's block log
    Ledger {
        /// Name or folder of the node
        ledger: String,
    },
}

#[derive(Debug, Serialize)]
struct LedgerReport {
    #[serde(flatten)]
    report: audit::Report,
    /// Whether everything that could be checked is valid.
    ok: bool,
    /// The first error and its position.
    error: Option<String>,
}

/// # Errors
/// Exit code 4 if nodes disagree, or if verification fails.
pub fn run(context: &Context, command: &VerifyCommand) -> Result {
    match command {
        VerifyCommand::Roots { height } => verify_roots(context, height.map(Height)),
        VerifyCommand::Chain(args) => chain::run(context, args),
        VerifyCommand::Answer(args) => answer::run(context, args),
        VerifyCommand::Ledger { ledger } => verify_node_ledger(context, ledger),
    }
}

/// How long the other nodes get for a block that one node has just committed.
const NEW_BLOCK_DELAY: std::time::Duration = std::time::Duration::from_secs(2);

fn verify_roots(context: &Context, height: Option<Height>) -> Result {
    let follows_chain = |member: &&Member| {
        member
            .dir
            .config()
            .map_or(true, |c| c.sync.spaces.is_empty())
    };
    let are_several =
        context.node.is_none() && context.members()?.iter().filter(follows_chain).count() > 1;
    let is_alone = |roots: &Roots| are_several && roots.with_root().len() < 2;
    let mut roots = compare(&context.clients()?, height)?;
    if is_alone(&roots) {
        std::thread::sleep(NEW_BLOCK_DELAY);
        roots = compare(&context.clients()?, height)?;
    }
    let missing = missing_nodes(context, &roots)?;
    roots.missing = missing.iter().map(|(name, _)| name.clone()).collect();
    let text = |roots: &Roots| roots_text(roots, &missing);
    if !roots.agree {
        let message = format!("state roots differ at height {}", roots.height);
        if !context.out.is_json() {
            context.out.text(&text(&roots));
        }
        return Err(Failure::new(Exit::Disagreement, "roots_differ", message)
            .help("compare the states with `tintype diff NODE NODE`, and check a node's blocks with `tintype verify ledger NAME`")
            .with_details(&roots));
    }
    if is_alone(&roots) || !roots.not_compared.is_empty() {
        let message = match is_alone(&roots) {
            true => format!(
                "nothing was compared: only one node has height {}",
                roots.height
            ),
            false => format!(
                "no height in common with the other nodes: {}",
                roots.not_compared.join(", ")
            ),
        };
        roots.agree = false;
        return Err(Failure::new(Exit::Disagreement, "not_compared", message)
            .help("start the other nodes or let them catch up; `tintype testnet status` shows their heights")
            .with_details(&roots));
    }
    context.out.result(&roots, || text(&roots));
    Ok(())
}

/// The nodes of the testnet that are not in `roots`, and why. Empty if the user chose one node with `--node`.
fn missing_nodes(context: &Context, roots: &Roots) -> Result<Vec<(String, &'static str)>> {
    if context.node.is_some() {
        return Ok(Vec::new());
    }
    let mut members = context.members()?;
    members.retain(|member| roots.nodes.iter().all(|node| node.name != member.name));
    let why = |member: &Member| match process_state(member) {
        ProcessState::Stopped => "stopped",
        ProcessState::Paused => "paused",
        ProcessState::Running => "not responding",
    };
    let absent = members.into_iter().map(|member| {
        let why = why(&member);
        (member.name, why)
    });
    Ok(absent.collect())
}

fn roots_text(roots: &Roots, missing: &[(String, &str)]) -> String {
    let mut rows: Vec<Vec<String>> = roots
        .nodes
        .iter()
        .map(|n| match n.root {
            Some(root) => vec![n.name.clone(), root.to_string()],
            None => vec![
                n.name.clone(),
                "-".into(),
                n.why.clone().unwrap_or_default(),
            ],
        })
        .collect();
    rows.extend(
        missing
            .iter()
            .map(|(name, why)| vec![name.clone(), "-".into(), (*why).into()]),
    );
    let with_root = roots.nodes.iter().filter(|n| n.root.is_some()).count();
    let verdict = if !roots.agree {
        "the nodes have different state roots".into()
    } else if with_root == 1 {
        "only one node has a state root, nothing to compare".into()
    } else if with_root < rows.len() {
        format!(
            "{with_root} of {} nodes agree, the others have no state root",
            rows.len()
        )
    } else {
        "all nodes agree".to_owned()
    };
    format!(
        "height {}: {verdict}\n{}",
        roots.height,
        table(&["NODE", "STATE-ROOT", ""], &rows)
    )
}

fn verify_node_ledger(context: &Context, text: &str) -> Result {
    let dir = if Path::new(text).join("tintype.toml").is_file() {
        NodeDir::new(text)
    } else {
        context.testnet()?.member(text)?.dir
    };
    let bar = if context.out.has_progress() {
        indicatif::ProgressBar::new(0)
    } else {
        indicatif::ProgressBar::hidden()
    };
    let progress = |done: u64, total: u64| {
        bar.set_length(total);
        bar.set_position(done);
    };
    let report = verify_ledger(&dir, &progress);
    bar.finish_and_clear();
    let report = report.map_err(|e| Failure::failed("ledger_unreadable", e.to_string()))?;
    let report = LedgerReport {
        ok: report.fault.is_none(),
        error: report.fault.as_ref().map(ToString::to_string),
        report,
    };
    if let Some(error) = &report.error {
        return Err(
            Failure::new(Exit::Disagreement, "ledger_fault", error.clone())
                .help("get the blocks again with `tintype testnet resync NAME`, or with `tintype node --dir DIR --resync`")
                .with_details(&report),
        );
    }
    context.out.result(&report, || ledger_text(&report.report));
    Ok(())
}

fn ledger_text(report: &audit::Report) -> String {
    let result = if report.blocks == 0 {
        "no blocks to check"
    } else if report.unchecked.is_empty() {
        "every hash, signature, certificate and state root is valid"
    } else {
        "everything that could be checked is valid"
    };
    let mut rows = vec![
        ("blocks", report.blocks.to_string()),
        ("heights", format!("{} to {}", report.from, report.to)),
        (
            "executed from",
            or_dash(report.executed_from.map(|height| height.to_string())),
        ),
        ("result", result.into()),
    ];
    let unchecked = report.unchecked.iter();
    rows.extend(unchecked.map(|what| ("not checked", what.clone())));
    fields(&rows)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testnet::roots::NodeRoot;
    use ledger::hash::StateRoot;

    fn roots(names: &[&str]) -> Roots {
        let root = Some(StateRoot([1; 32]));
        let node = |name: &&str| NodeRoot {
            name: (*name).into(),
            root,
            why: None,
        };
        Roots {
            height: Height(7),
            agree: true,
            root,
            nodes: names.iter().map(node).collect(),
            missing: Vec::new(),
            not_compared: Vec::new(),
        }
    }

    #[test]
    fn an_empty_ledger_is_not_called_valid() {
        let empty = ledger_text(&audit::Report::default());
        assert!(
            empty.contains("no blocks to check") && !empty.contains("valid"),
            "{empty}"
        );
    }

    #[test]
    fn missing_nodes_do_not_count_as_agreeing() {
        let all = roots_text(&roots(&["node0", "node1"]), &[]);
        assert!(all.starts_with("height 7: all nodes agree\n"), "{all}");
        let some = roots_text(&roots(&["node0", "node1"]), &[("node3".into(), "stopped")]);
        assert!(some.contains("2 of 3 nodes agree"), "{some}");
        let row = some.lines().last().unwrap().split_whitespace();
        assert_eq!(row.collect::<Vec<_>>(), ["node3", "-", "stopped"]);
        let one = roots_text(&roots(&["http://127.0.0.1:26001"]), &[]);
        assert!(
            one.contains("only one node") && !one.contains("agree"),
            "{one}"
        );
    }
}
