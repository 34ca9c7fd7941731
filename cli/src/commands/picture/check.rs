//! `tintype picture check`: checks the picture in an archive, without a node.

use crate::{
    archives::{completeness::CompletenessArgs, download::NamedArchive, trust::TrustArgs},
    failure::{Exit, Failure, Result},
    names::Names,
    nodes::{context::Context, strictness::StrictArgs},
    output::table::{fields, grouped},
};
use ledger::{hash::Address, state::State, units::Height};
use recovery::{
    RecoveryOptions,
    archive::loaded::no_picture,
    restore::replay::recover,
    trust::Trust,
    waiting_outcome::{WaitingOutcome, failures_text},
};
use serde::Serialize;

#[derive(Debug, Serialize)]
struct PictureCheckReport {
    ok: bool,
    /// Whether the archive has every report, and every transaction that they list.
    complete: bool,
    height: Height,
    /// The nodes that had not reported. Transactions that waited only there are unknown.
    missing: Vec<Address>,
    /// Followers that had sent no report. Those that are not in `missing` have left.
    silent_followers: Vec<Address>,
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
    #[serde(skip)]
    has_genesis: bool,
}

/// # Errors
/// Exit code 4 if a signature, a hash or a proof is wrong, or if there is no root of trust.
pub(super) fn run(
    context: &Context,
    file: &str,
    trust: &TrustArgs,
    completeness: CompletenessArgs,
    strict: StrictArgs,
) -> Result {
    let options = RecoveryOptions {
        needs_picture: true,
        is_for_restore: false,
        ..trust.for_recovery(context)?
    };
    let named = NamedArchive::get(context, file, || trust.resolve(context))?;
    let recovery = recover(std::slice::from_ref(&named.location), &options, None)?;
    strict.check_trusted(context, &recovery)?;
    let (trust, supply, mut found) = (recovery.trust, recovery.supply, recovery.completeness);
    found.expect_followers(|node| context.dir.has_left(node));
    if found.lacks_picture {
        return Err(no_picture(named.origin().unwrap_or(file)).into());
    }
    let (unknown, supply_after) = (found.unknown.len() as u64, recovery.state.supply());
    let supply_at_genesis = supply_at_genesis(&trust)?;
    let report = PictureCheckReport {
        ok: supply == supply_after && supply_at_genesis.is_none_or(|total| total == supply),
        complete: completeness.check(context, &found)?,
        trusted: !matches!(trust, Trust::SelfSigned),
        supply_at_genesis,
        height: recovery.snapshot_height,
        missing: found.missing.into_iter().collect(),
        silent_followers: found.silent_followers.into_iter().collect(),
        waiting: found.listed,
        unknown,
        supply,
        supply_after,
        transactions: recovery.outcomes,
        has_genesis: matches!(trust, Trust::Genesis(_)),
    };
    context.out.result(&report, || report.text(context));
    match report.ok {
        true => Ok(()),
        false => Err(Failure::silent(Exit::Disagreement)),
    }
}

impl PictureCheckReport {
    fn text(&self, context: &Context) -> String {
        let count = |outcome: &str| {
            let matching = self.transactions.iter().filter(|t| t.outcome == outcome);
            grouped(matching.count() as u64)
        };
        let at_genesis = match self.supply_at_genesis {
            Some(supply) => supply.to_string(),
            None if self.has_genesis => "unknown: this chain continues another one".into(),
            None => "unknown: set --genesis".into(),
        };
        let text = fields(&[
            ("height", grouped(self.height.0)),
            ("missing nodes", Names::of(&context.dir).list(&self.missing)),
            ("waiting", grouped(self.waiting)),
            ("known by id only", grouped(self.unknown)),
            ("will be applied", count("applied")),
            ("will fail", count("failed")),
            ("inadmissible", count("inadmissible")),
            ("trusted", if self.trusted { "yes" } else { "no" }.into()),
            ("supply at genesis", at_genesis),
            ("supply", self.supply.to_string()),
            ("supply afterwards", self.supply_after.to_string()),
            ("complete", if self.complete { "yes" } else { "no" }.into()),
            ("ok", if self.ok { "yes" } else { "no" }.into()),
        ]);
        text + &failures_text(&self.transactions)
    }
}

fn supply_at_genesis(trust: &Trust) -> Result<Option<u128>> {
    match trust {
        // A network that continues another one can begin with additional accounts.
        Trust::Genesis(genesis) if genesis.content.continues.is_none() => {
            let state = State::genesis(&genesis.content);
            let state = state.map_err(|e| Failure::failed("genesis_malformed", e.to_string()))?;
            Ok(Some(state.supply()))
        }
        _ => Ok(None),
    }
}
