//! The state that a new network starts from, taken from a snapshot of another one.

use super::create::{SuccessorPlan, now};
use crate::{failure::Result, output::table::counted};
use recovery::{
    RecoveryOptions,
    files::workspace::Workspace,
    restore::replay::{Recovery, recover},
    waiting_outcome::WaitingOutcome,
};

/// Plans a testnet with the newest state of another network and what was waiting there, from a
/// source of `restore` or a node's URL. It is checked only for consistency.
pub fn fork_plan(
    from: &str,
    allows_impersonation: bool,
    options: &RecoveryOptions,
    workspace: &mut Workspace,
) -> Result<SuccessorPlan> {
    Ok(SuccessorPlan {
        recovery: recover(&[from.to_owned()], options, Some(workspace))?,
        validator_keys: Vec::new(),
        funds_accounts: true,
        allows_impersonation,
    })
}

/// Says which network and moment a fork continues.
/// `is_verified` says whether the snapshot was verified with a genesis.
pub(crate) fn fork_origin_text(recovery: &Recovery, is_verified: bool) -> String {
    let warning = match is_verified {
        true => "",
        false => "the snapshot was not checked against a genesis; ",
    };
    let outcomes = &recovery.outcomes;
    let missing = recovery.completeness.missing.len() as u64;
    let is_applied = |waiting: &&WaitingOutcome| waiting.outcome == "applied";
    let applied = outcomes.iter().filter(is_applied).count();
    let incomplete = match missing {
        0 => String::new(),
        missing => format!(
            " (without those of {}, which had not reported)",
            counted(missing, "node")
        ),
    };
    format!(
        "continues chain {:.12} after height {}, whose block is {} old\n\
         {applied} of {} waiting transactions were applied{incomplete}\n\
         left out: {}\n{}\
         {warning}for a newer snapshot, run `tintype snapshot take` on that chain first",
        recovery.last.chain_id,
        recovery.last.height,
        age_text(now().0.saturating_sub(recovery.time.0) / 1000),
        outcomes.len() + recovery.completeness.unknown.len(),
        recovery.undone.summary(),
        recovery.undone.lines()
    )
}

fn age_text(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7_200 => format!("{} minutes", seconds / 60),
        7_200..172_800 => format!("{} hours", seconds / 3_600),
        _ => format!("{} days", seconds / 86_400),
    }
}
