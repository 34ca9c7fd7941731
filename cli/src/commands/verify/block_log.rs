//! `tintype verify ledger`: audits the block log in a node's folder, see [`::node::audit`].

use crate::{
    failure::{Exit, Failure, Result},
    nodes::{
        context::Context,
        remedies::{NodePlace, quoted_path},
        strictness::{StrictArgs, unchecked},
    },
    output::table::{fields, or_dash},
};
use ::node::{
    audit::{AuditReport, MissingEvidence, verify_ledger},
    config::NodeDir,
};
use client::api::RemedyKind;
use recovery::sources::signs::BlockSign;
use serde::Serialize;

#[derive(Debug, Serialize)]
struct LedgerReport {
    #[serde(flatten)]
    report: AuditReport,
    /// Whether the command has succeeded.
    ok: bool,
    /// The first error and its position.
    error: Option<String>,
}

pub(super) fn run(context: &Context, node: Option<&str>, strict: StrictArgs) -> Result {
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
    check_chain(context, &dir)?;
    let checked = match &report.fault {
        Some(fault) => Err(
            Failure::new(Exit::Disagreement, "ledger_fault", fault.to_string())
                .help(repair_advice(&dir)),
        ),
        None => strict.check(missing_evidence(&dir, &report).or_else(|| lost_end(&dir, &report))),
    };
    let report = LedgerReport {
        ok: checked.is_ok(),
        error: report.fault.as_ref().map(ToString::to_string),
        report,
    };
    checked.map_err(|failure| failure.with_details(&report))?;
    context.out.result(&report, || text(&report.report));
    Ok(())
}

/// The audit trusts the genesis beside the blocks, which whoever forged them could have replaced.
/// The default folder may be a testnet that has nothing to do with the node.
fn check_chain(context: &Context, dir: &NodeDir) -> Result {
    if !context.dir_given && !dir.path().starts_with(&context.dir) {
        return Ok(());
    }
    let found = dir.genesis()?.chain_id();
    let own = context.dir.chain_id()?;
    let Some(expected) = own.filter(|expected| *expected != found) else {
        return Ok(());
    };
    let message = format!(
        "{} has the genesis of chain {found:.12}, but {} is for chain {expected:.12}",
        dir.path().display(),
        context.dir.display()
    );
    Err(Failure::new(Exit::Disagreement, "other_chain", message)
        .help("set --dir to a folder with the genesis.json that you trust"))
}

fn missing_evidence(dir: &NodeDir, report: &AuditReport) -> Option<Failure> {
    let dir = quoted_path(dir.path());
    let remedy = match report.missing_evidence? {
        MissingEvidence::NoBlocksYet => {
            format!(
                "let the node run until it has a block: `tintype status --dir {dir}` shows its height"
            )
        }
        MissingEvidence::KeepsNoBlocks => {
            format!("check its state with `tintype verify roots --dir {dir}`")
        }
        MissingEvidence::UnusableSnapshot => format!(
            "let the node run until it has downloaded the older blocks, or until new snapshots have \
             replaced those that were not used: `tintype snapshot take --local --dir {dir}` takes one"
        ),
    };
    Some(unchecked(report.unchecked.join("; "), remedy))
}

/// A log that has lost its last blocks looks like one that a crash has interrupted.
fn lost_end(dir: &NodeDir, report: &AuditReport) -> Option<Failure> {
    if dir.is_running() {
        return None;
    }
    let sign = BlockSign::of_stored(dir).filter(|sign| sign.height > report.to)?;
    let message = format!(
        "the log ends at block {}, but {} shows that the node had block {}",
        report.to,
        sign.path.display(),
        sign.height
    );
    Some(unchecked(
        message,
        "start the node, which recovers the blocks from wal/ or its peers",
    ))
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

fn text(report: &AuditReport) -> String {
    let result = if report.blocks == 0 {
        "no blocks to check"
    } else if report.unchecked.is_empty() {
        "every hash, signature, certificate and state root is valid"
    } else if report.missing_evidence.is_none() {
        "every stored block belongs to the certified chain"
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
        let empty = text(&AuditReport::default());
        assert!(
            empty.contains("no blocks to check") && !empty.contains("valid"),
            "{empty}"
        );
    }
}
