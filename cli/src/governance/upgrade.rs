//! What `tx upgrade` and `query upgrade` share: asks the nodes how far an upgrade is.

use super::changes::quorum_text;
use crate::{
    failure::{Exit, Failure, Result},
    names::{Names, short_address},
    nodes::context::Context,
};
use client::{
    Client,
    api::{Upgrade, UpgradeValidator},
    paths,
};
use ledger::units::Power;
use std::time::Duration;

/// How long one of several nodes may take to answer. It may be paused.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns the node with the newest program and block, and what it knows. During an upgrade, other
/// nodes may run programs that cannot answer.
pub fn best_informed(context: &Context) -> Result<(Client, Upgrade)> {
    let answers = context
        .clients()?
        .into_iter()
        .map(|client| ask(&client).map(|upgrade| (client, upgrade)));
    let rank = |(_, upgrade): &(Client, Upgrade)| {
        let connected = upgrade.validators.iter().filter_map(|v| v.supports);
        (
            upgrade.protocol,
            upgrade.supports,
            connected.count(),
            upgrade.height,
        )
    };
    let best = answers
        .rev()
        .max_by_key(|answer| answer.as_ref().ok().map(rank));
    let none = || Failure::unreachable("no node is running");
    let (client, mut upgrade) = best.ok_or_else(none)??;
    let names = Names::of(&context.dir);
    for validator in &mut upgrade.validators {
        validator.name = (validator.name.take()).or_else(|| names.name_of(&validator.address));
    }
    upgrade.validators.sort_by_key(name);
    Ok((client, upgrade))
}

pub fn ask(client: &Client) -> Result<Upgrade> {
    match client.get_within(paths::UPGRADE, ANSWER_TIMEOUT) {
        Err(error) if error.code == "not_found" => {
            let message = format!(
                "{} runs a release that predates upgrades and supports only protocol 5",
                client.name()
            );
            Err(unsupported(message)
                .help("update tintype on the node, or ask another node with --node"))
        }
        answer => Ok(answer?),
    }
}

pub fn unsupported(message: String) -> Failure {
    Failure::new(Exit::Refused, "unsupported_protocol", message)
}

/// A validator's name, or the first digits of its address.
pub fn name(validator: &UpgradeValidator) -> String {
    validator
        .name
        .clone()
        .unwrap_or_else(|| short_address(&validator.address))
}

pub fn has_approved(validator: &UpgradeValidator, version: u32) -> bool {
    validator.approvals.iter().any(|a| a.protocol == version)
}

/// The voting power of the validators that count.
pub fn power_of(upgrade: &Upgrade, counts: &dyn Fn(&UpgradeValidator) -> bool) -> Power {
    let counted = upgrade.validators.iter().filter(|v| counts(v));
    Power(counted.fold(0, |sum, v| v.power.0.saturating_add(sum)))
}

/// Who approves and how many must, such as `2 (paris, rome); 3 of 4 needed`.
pub fn tally(upgrade: &Upgrade, approves: impl Fn(&UpgradeValidator) -> bool) -> String {
    let approving = upgrade.validators.iter().filter(|v| approves(v));
    let mut who: Vec<String> = approving.map(name).collect();
    who.sort();
    let who = if who.is_empty() {
        "none".into()
    } else {
        who.join(", ")
    };
    let all: Vec<Power> = upgrade.validators.iter().map(|v| v.power).collect();
    quorum_text(power_of(upgrade, &approves), &who, &all)
}
