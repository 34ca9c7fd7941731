//! `tintype query changes`: lists changes of validators and parameters that need more approvals.

use super::Query;
use crate::{
    failure::Result,
    governance::changes::{ApprovalProgress, Change, ChangeState, OpenChange, differences},
    output::table::{fields, grouped},
};
use ledger::{fees::Fees, keys::PublicKey, units::Height, validators::ValidatorSet};
use serde::Serialize;
use serde_json::{Map, Value, json};

#[derive(Debug, Serialize)]
struct ListedChange {
    #[serde(flatten)]
    change: ProposedChange,
    #[serde(flatten)]
    progress: ApprovalProgress,
    /// The last height at which all of the approvals count.
    last_valid: Height,
}

#[derive(Debug, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum ProposedChange {
    /// A validator's new voting power. 0 removes the validator.
    Validator {
        /// The name that the change gives, or else the one that the key has.
        name: Option<String>,
        public_key: PublicKey,
        new_power: u64,
        /// The key that stops being a validator in the same step.
        replaces: Option<PublicKey>,
    },
    /// Changed parameters with their new values.
    Parameters { parameters: Map<String, Value> },
    /// All fees, also those that stay.
    Fees { fees: Fees },
    /// The unit of amounts.
    Unit { unit: ledger::currency::Unit },
    /// Makes the network private or open, or adds or removes a member.
    Network {
        change: ledger::members::NetworkChange,
    },
}

/// Lists the open changes at one height.
pub(super) fn list_changes(query: &Query<'_>) -> Result {
    let state = ChangeState::checked(
        query.context,
        query.client,
        query.checker,
        query.args.height,
    )?;
    let open: Vec<_> = state.open.iter().map(|open| listed(open, &state)).collect();
    let power_needed = ValidatorSet::quorum_of(state.voters().total());
    let document = json!({"changes": open, "power_needed": power_needed});
    let list = match open.as_slice() {
        [] => "no open changes\n".into(),
        open => open.iter().map(text).collect::<String>(),
    };
    query.print_list((&state.proof, state.verified), document, &list)
}

fn listed(open: &OpenChange, state: &ChangeState) -> ListedChange {
    let change = match &open.change {
        Change::Validator(change) => ProposedChange::Validator {
            name: (change.name.clone())
                .or_else(|| state.names.name_of(&change.public_key.address())),
            public_key: change.public_key,
            new_power: change.power.0,
            replaces: change.replaces,
        },
        Change::Network(change) => ProposedChange::Network { change: *change },
        Change::Unit(unit) => ProposedChange::Unit { unit: unit.clone() },
        Change::Fees(fees) => ProposedChange::Fees { fees: *fees },
        Change::Parameters(new) => ProposedChange::Parameters {
            parameters: differences(&state.parameters, new),
        },
    };
    let last_valid = open.approvals.iter().map(|a| a.last_valid).min();
    ListedChange {
        change,
        progress: ApprovalProgress::of(state, &open.change, &[]),
        last_valid: last_valid.unwrap_or_default(),
    }
}

/// The command has a line of its own, so that it can be copied whole.
fn text(listed: &ListedChange) -> String {
    let progress = &listed.progress;
    let head = fields(&[
        ("change", progress.description.clone()),
        ("approved by", progress.tally.clone()),
        ("until height", grouped(listed.last_valid.0)),
    ]);
    match &progress.command {
        Some(command) => format!("\n{head}to approve it, run:\n  {command}\n"),
        None => format!("\n{head}nothing to approve: it is made, or does not fit the validators\n"),
    }
}
