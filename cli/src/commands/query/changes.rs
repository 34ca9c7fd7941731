//! `tintype query changes`: lists changes of validators and parameters that need more approvals.

use super::QueryArgs;
use crate::{
    api, context::Context, failure::Result, names::Names, proofs::verification_text, table::table,
};
use client::{get_entries, paths, query};
use ledger::{
    genesis::Parameters,
    hash::Address,
    keys::PublicKey,
    state::entries::{Approvals, Key},
    transaction::Proposal,
    units::Height,
    validators::ValidatorSet,
};
use serde::Serialize;
use serde_json::{Map, Value, json};

/// A change that needs more approvals.
#[derive(Debug, Serialize)]
struct OpenChange {
    #[serde(flatten)]
    change: ProposedChange,
    /// The validators whose approvals count, by name if known here, otherwise by address.
    approved_by: Vec<String>,
    #[serde(skip)]
    approvers: Vec<Address>,
    power: u64,
    /// The last height at which all of these approvals count.
    last_valid: Height,
}

#[derive(Debug, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum ProposedChange {
    /// A validator's new voting power. 0 removes the validator.
    Validator {
        name: Option<String>,
        public_key: PublicKey,
        new_power: u64,
    },
    /// Changed parameters with their new values.
    Parameters { parameters: Map<String, Value> },
}

/// Lists the open changes at one height.
pub(super) fn list_changes(context: &Context, args: &QueryArgs) -> Result {
    let client = args.client(context)?;
    let set_checker = args.checker(context, &client)?;
    // The validator set determines the height and state root for the other requests, and whose approvals count.
    let path = paths::VALIDATORS.to_owned() + &query(args.height, &["proof=true"]);
    let (set, verified) = set_checker.get_verified::<api::Validators>(&path, &())?;
    let state_proof = &set.state_proof;
    let checker = set_checker.at_height(state_proof.height);
    let path = query(Some(state_proof.height.0), &["proof=true"]);
    let (in_force, _) = checker
        .get_verified::<api::ChainParameters>(&(paths::PARAMETERS.to_owned() + &path), &())?;
    let names = Names::of(&context.dir);
    let approved =
        get_entries::<Approvals>(&checker, &client, state_proof, Key::approvals_subtree())?;
    let open = approved
        .into_iter()
        .filter_map(|(key, approvals)| match key {
            Key::Approvals(proposal) => {
                open_change(&proposal, &approvals, &set, &in_force.parameters, &names)
            }
            _ => None,
        });
    let open: Vec<OpenChange> = open.collect();
    let needed = ValidatorSet::quorum_of(set.total_power);
    let document = json!({
        "height": state_proof.height,
        "changes": open,
        "power_needed": needed,
        "state_root": state_proof.state_root,
        "verified": verified,
    });
    context.out.result(&document, || {
        let row = |change: &OpenChange| {
            let approvers = change.approvers.iter();
            let approvers: Vec<String> = approvers.map(|a| names.show(a)).collect();
            vec![
                change.change.text(&names),
                approvers.join(", "),
                format!("{} of {needed}", change.power),
                change.last_valid.to_string(),
            ]
        };
        let rows: Vec<Vec<String>> = open.iter().map(row).collect();
        let list = match rows.as_slice() {
            [] => "no open changes\n".into(),
            rows => table(&["CHANGE", "APPROVED-BY", "POWER", "UNTIL-HEIGHT"], rows),
        };
        let (height, verdict) = (state_proof.height, verification_text(&checker, verified));
        format!("height {height}, verified: {verdict}\n{list}")
    });
    Ok(())
}

/// The open change to show. `None` if all of its approvals have expired.
fn open_change(
    proposal: &Proposal,
    approvals: &Approvals,
    set: &api::Validators,
    in_force: &Parameters,
    names: &Names,
) -> Option<OpenChange> {
    let next = set.state_proof.height.next();
    let counting = approvals.0.iter().filter(|a| a.last_valid >= next);
    let voters = counting.filter_map(|a| {
        let voter = set.validators.iter().find(|v| v.address == a.validator)?;
        Some((voter, a.last_valid))
    });
    let voters: Vec<(&api::Validator, Height)> = voters.collect();
    let name = |v: &api::Validator| {
        let name = names.name_of(&v.address);
        name.unwrap_or_else(|| v.address.to_string())
    };
    Some(OpenChange {
        change: ProposedChange::of(proposal, in_force, names),
        last_valid: voters.iter().map(|(_, last_valid)| *last_valid).min()?,
        approvers: voters.iter().map(|(voter, _)| voter.address).collect(),
        approved_by: voters.iter().map(|(voter, _)| name(voter)).collect(),
        power: voters
            .iter()
            .fold(0, |power, (voter, _)| voter.power.0.saturating_add(power)),
    })
}

impl ProposedChange {
    fn of(proposal: &Proposal, in_force: &Parameters, names: &Names) -> Self {
        match proposal {
            Proposal::Validator { public_key, power } => Self::Validator {
                name: names.name_of(&public_key.address()),
                public_key: *public_key,
                new_power: power.0,
            },
            Proposal::Parameters(parameters) => {
                let (now, new) = (json!(in_force), json!(parameters));
                let new = new.as_object().cloned().unwrap_or_default();
                let differs = |(name, value): &(String, Value)| now.get(name) != Some(value);
                let parameters = new.into_iter().filter(differs).collect();
                Self::Parameters { parameters }
            }
        }
    }

    /// The arguments of `tintype tx` that approve this change.
    fn text(&self, names: &Names) -> String {
        match self {
            Self::Validator {
                name,
                public_key,
                new_power,
            } => {
                // A name from the genesis alone does not lead back to the key.
                let resolves =
                    |name: &String| names.public_key(name).is_ok_and(|key| key == *public_key);
                let who = name
                    .clone()
                    .filter(resolves)
                    .unwrap_or_else(|| public_key.to_bech32());
                match new_power {
                    0 => format!("validator remove {who}"),
                    power => format!("validator add {who} --power {power}"),
                }
            }
            Self::Parameters { parameters } => {
                let one = |(name, value): (&String, &Value)| format!("parameter {name} {value}");
                let all: Vec<String> = parameters.iter().map(one).collect();
                all.join(", ")
            }
        }
    }
}
