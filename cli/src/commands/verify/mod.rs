//! `tintype verify`: checks that nodes agree, and verifies ledgers, chains and saved answers.

mod answer;
mod chain;
mod roots;

use crate::{
    failure::{Exit, Failure, Result},
    nodes::{
        context::Context,
        remedies::{NodePlace, quoted_path},
    },
    output::table::{fields, or_dash},
};
use ::node::{
    audit::{self, verify_ledger},
    config::NodeDir,
};
use clap::Subcommand;
use client::api::RemedyKind;
use ledger::{light::Checkpoint, units::Height};
use serde::Serialize;

#[derive(Debug, Subcommand)]
pub enum VerifyCommand {
    /// Compare the state roots of all nodes and remotes, or of those in --node, with the certified root
    Roots {
        /// Height to compare [default: the latest that all nodes have]
        #[arg(long, value_name = "H")]
        height: Option<u64>,
        /// Trust this block instead of the genesis. Get the hash from a source you trust
        #[arg(long, value_name = "HEIGHT:HASH")]
        trust: Option<Checkpoint>,
        /// Fail unless every validator and every selected node agrees with a certified root
        #[arg(long)]
        strict: bool,
    },
    /// Verify the certificates up to the latest block, like a light client
    Chain(chain::ChainArgs),
    /// Verify a saved answer offline, from `query ... --json --proof` or the HTTP API with `?proof=true`
    Answer(answer::AnswerArgs),
    /// Verify every hash, signature, certificate and state root in a node's block log
    Ledger {
        /// Name or folder of the node [default: the folder set with --dir]
        ledger: Option<String>,
    },
}

#[derive(Debug, Serialize)]
struct LedgerReport {
    #[serde(flatten)]
    report: audit::AuditReport,
    /// Whether everything that could be checked is valid.
    ok: bool,
    /// The first error and its position.
    error: Option<String>,
}

/// # Errors
/// Exit code 4 if nodes disagree, or if verification fails.
pub fn run(context: &Context, command: &VerifyCommand) -> Result {
    match command {
        VerifyCommand::Roots {
            height,
            trust,
            strict,
        } => roots::run(context, height.map(Height), *trust, *strict),
        VerifyCommand::Chain(args) => chain::run(context, args),
        VerifyCommand::Answer(args) => answer::run(context, args),
        VerifyCommand::Ledger { ledger } => verify_node_ledger(context, ledger.as_deref()),
    }
}

fn verify_node_ledger(context: &Context, node: Option<&str>) -> Result {
    let dir = context.node_dir(node)?;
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
                .help(repair_advice(&dir))
                .with_details(&report),
        );
    }
    context.out.result(&report, || ledger_text(&report.report));
    Ok(())
}

/// A resync comes last, because it needs peers that have the blocks.
fn repair_advice(dir: &NodeDir) -> String {
    let command = |kind: RemedyKind| {
        let advice = NodePlace::of(dir).advice("", kind.into());
        advice.command.unwrap_or_default()
    };
    let first = match dir.process() {
        Some(_) => format!(
            "save the node's state with `tintype snapshot take --local --dir {}`. Then restart it",
            quoted_path(dir.path())
        ),
        None => "start the node".into(),
    };
    let (repair, resync) = (command(RemedyKind::Repair), command(RemedyKind::Resync));
    format!(
        "{first} with `{repair}`. If the fault stays and other nodes have the blocks, fetch them \
         again with `{resync}`"
    )
}

fn ledger_text(report: &audit::AuditReport) -> String {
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

    #[test]
    fn an_empty_ledger_is_not_called_valid() {
        let empty = ledger_text(&audit::AuditReport::default());
        assert!(
            empty.contains("no blocks to check") && !empty.contains("valid"),
            "{empty}"
        );
    }
}
