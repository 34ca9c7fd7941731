//! Combines what the nodes know of the validators: their versions and approvals, and who runs.

use super::changes::quorum_text;
use crate::{
    failure::{Exit, Failure, Result},
    names::{Names, short_address},
    nodes::{ask_all, context::Context},
};
use client::{
    Client,
    api::{Upgrade, UpgradeValidator},
    paths,
};
use ledger::{hash::Address, units::Power};
use node::config::NodeDir;
use std::time::Duration;

/// How long one of several nodes may take to answer. It may be paused.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// A node that follows the chain may be this far behind another that is asked at the same time.
const LAG_BLOCKS_MAX: u64 = 5;

/// Returns the node with the newest program and block, and what it knows, with the versions that any
/// node reports. A node knows only those of its peers, which behind a sentry is no other validator.
/// During an upgrade, other nodes may run programs that cannot answer.
pub fn best_informed(context: &Context) -> Result<(Client, Upgrade)> {
    let clients = context.clients()?;
    let answers = ask_all(&clients, ask);
    let highest = answers.iter().flatten().map(|one| one.height).max();
    let own = NodeDir::new(&context.dir).config().ok().map(|own| own.name);
    let rank = |client: &Client, upgrade: &Upgrade| {
        let connected = upgrade.validators.iter().filter_map(|v| v.supports);
        // The token of a remote may allow no approval.
        let is_own = own.as_deref() == Some(client.name());
        (
            upgrade.protocol,
            upgrade.supports,
            connected.count(),
            is_own && Some(upgrade.height.after(LAG_BLOCKS_MAX)) >= highest,
            upgrade.height,
        )
    };
    let best = (clients.into_iter().zip(&answers).rev())
        .max_by_key(|(client, answer)| answer.as_ref().ok().map(|one| rank(client, one)));
    let (client, answer) = best.ok_or_else(|| Failure::unreachable("no node is running"))?;
    let mut upgrade = answer.clone()?;
    for other in answers.iter().flatten() {
        add_versions(&mut upgrade, other);
    }
    let names = Names::of(&context.dir);
    for validator in &mut upgrade.validators {
        validator.name = (validator.name.take()).or_else(|| names.name_of(&validator.address));
    }
    upgrade.validators.sort_by_key(name);
    Ok((client, upgrade))
}

/// Adds the validators' versions from another node's answer. If two answers differ, the lower counts.
pub fn add_versions(upgrade: &mut Upgrade, other: &Upgrade) {
    for validator in &mut upgrade.validators {
        let reported = other
            .validators
            .iter()
            .find(|v| v.address == validator.address);
        if let Some(reported) = reported.filter(|_| other.chain_id == upgrade.chain_id)
            && let Some(supports) = reported.supports
            && validator.supports.is_none_or(|known| supports < known)
        {
            validator.supports = Some(supports);
            validator.version.clone_from(&reported.version);
        }
    }
}

/// The nodes that follow the chain of `asked`, as far as any known node sees. The word of a node that
/// lags or has no peer does not count.
pub fn seen_following(context: &Context, asked: &Client) -> Vec<Address> {
    let Ok(own) = ask(asked) else {
        return Vec::new();
    };
    let answers = ask_all(&context.clients().unwrap_or_default(), ask);
    let is_current = |other: &Upgrade| {
        other.chain_id == own.chain_id
            && other.height.after(LAG_BLOCKS_MAX) >= own.height
            && other.connected.len() > 1
    };
    let current = answers.into_iter().flatten().filter(is_current);
    current.flat_map(|other| other.following).collect()
}

pub fn ask(client: &Client) -> Result<Upgrade> {
    Ok(client.get_within(paths::UPGRADE, ANSWER_TIMEOUT)?)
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
