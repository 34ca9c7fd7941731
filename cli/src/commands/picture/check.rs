//! `tintype picture check`: checks the picture in an archive, without a node.

use crate::{
    commands::snapshot::{
        CompletenessArgs, LoadedArchive, StoredSnapshot, Trust, TrustArgs, WaitingOutcome,
        apply_waiting, failures_text,
    },
    context::Context,
    failure::{Exit, Failure, Result},
    names::Names,
    table::{fields, grouped},
};
use ledger::{hash::Address, state::State, units::Height};
use serde::Serialize;

#[derive(Debug, Serialize)]
struct Report {
    ok: bool,
    /// Whether the archive has every report, and every transaction that they list.
    complete: bool,
    height: Height,
    /// The nodes that had not reported. Transactions that waited only there are unknown.
    missing: Vec<Address>,
    /// The number of transactions that waited.
    waiting: u64,
    /// How many of them the archive has only by their ids. Nodes had dropped them before the export, or a malicious node has invented them.
    unknown: u64,
    /// Whether the archive was verified with a genesis or a trusted block, and not only checked for consistency.
    trusted: bool,
    /// All balances and deposits in the genesis, if that was given. No transaction changes their sum.
    #[serde(skip_serializing_if = "Option::is_none")]
    supply_at_genesis: Option<u128>,
    /// All balances and deposits.
    supply: u128,
    /// The same after all waiting transactions were applied.
    supply_after: u128,
    /// What each transaction does when it is applied in order.
    transactions: Vec<WaitingOutcome>,
}

/// # Errors
/// Exit code 4 if a signature, a hash or a proof is wrong.
pub(super) fn run(
    context: &Context,
    file: &str,
    trust: &TrustArgs,
    completeness: CompletenessArgs,
) -> Result {
    let (mut stored, trust) = StoredSnapshot::open_or_self_signed(context, file, trust)?;
    let mut archive = LoadedArchive::read(&mut stored, None)?;
    let picture = archive.take_picture(file)?;
    let (after, transactions) = apply_waiting(&archive.state, &picture.transactions);
    let unknown = (picture.unknown.len() + picture.unknown_prefixes.len()) as u64;
    let (supply, supply_after) = (archive.state.supply(), after.supply());
    let supply_at_genesis = supply_at_genesis(&trust)?;
    let report = Report {
        ok: supply == supply_after && supply_at_genesis.is_none_or(|total| total == supply),
        complete: completeness.check(context, Some(&picture))?,
        trusted: !matches!(trust, Trust::SelfSigned),
        supply_at_genesis,
        height: archive.manifest.height(),
        missing: picture.missing(),
        waiting: picture.transactions.len() as u64 + unknown,
        unknown,
        supply,
        supply_after,
        transactions,
    };
    context.out.result(&report, || {
        let count = |outcome: &str| {
            let matching = report.transactions.iter().filter(|t| t.outcome == outcome);
            grouped(matching.count() as u64)
        };
        let at_genesis = match report.supply_at_genesis {
            Some(supply) => supply.to_string(),
            None if matches!(trust, Trust::Genesis(_)) => {
                "unknown: this chain continues another one".into()
            }
            None => "unknown: set --genesis".into(),
        };
        let text = fields(&[
            ("height", grouped(report.height.0)),
            (
                "missing nodes",
                Names::of(&context.dir).list(&report.missing),
            ),
            ("waiting", grouped(report.waiting)),
            ("known by id only", grouped(report.unknown)),
            ("will be applied", count("applied")),
            ("will fail", count("failed")),
            ("inadmissible", count("inadmissible")),
            ("trusted", if report.trusted { "yes" } else { "no" }.into()),
            ("supply at genesis", at_genesis),
            ("supply", report.supply.to_string()),
            ("supply afterwards", report.supply_after.to_string()),
            (
                "complete",
                if report.complete { "yes" } else { "no" }.into(),
            ),
            ("ok", if report.ok { "yes" } else { "no" }.into()),
        ]);
        text + &failures_text(&report.transactions)
    });
    match report.ok {
        true => Ok(()),
        false => Err(Failure::silent(Exit::Disagreement)),
    }
}

fn supply_at_genesis(trust: &Trust) -> Result<Option<u128>> {
    match trust {
        // A network that continues another one can begin with additional accounts.
        Trust::Genesis(genesis) if genesis.continues.is_none() => {
            let state = State::genesis(genesis);
            let state = state.map_err(|e| Failure::failed("genesis_malformed", e.to_string()))?;
            Ok(Some(state.supply()))
        }
        _ => Ok(None),
    }
}
