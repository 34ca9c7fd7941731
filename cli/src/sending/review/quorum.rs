//! Refuses a change of the validators after which those that run would lack a quorum.
//!
//! A local node runs if it answers and has a peer. Another one runs if it is a known node or the peer
//! of one, has recent blocks and is not absent, or else if it signs or proposes one of the next blocks.

use super::Review;
use crate::{
    failure::{Exit, Failure, Result},
    governance::{changes::validator_sets, upgrade::seen_following},
    nodes::running_client,
    output::table::grouped,
};
use client::{api, paths};
use ledger::{hash::Address, units::Power, validators::ValidatorSet};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

/// How long a local node may take to answer. It may be paused.
const PROBE_TIMEOUT: Duration = Duration::from_millis(1500);
/// How long to watch for signs of life. An idle chain makes a block each second.
const WATCH_TIMEOUT: Duration = Duration::from_secs(6);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// `changes` are the new voting powers, where 0 removes a validator.
pub fn check(review: &Review<'_>, changes: &[(Address, Power)]) -> Result {
    // Changes that have their quorum count, even if they are not in force yet.
    let before: BTreeMap<Address, Power> = validator_sets(review.client)?
        .after_next
        .iter()
        .map(|v| (v.address, v.power))
        .collect();
    let mut after = before.clone();
    after.extend(changes.iter().copied());
    after.retain(|_, power| power.0 > 0);
    // The ledger refuses to remove the last validator, and says why.
    if after == before || after.is_empty() {
        return Ok(());
    }
    let local = local_nodes(review, &after);
    let mut running = BTreeSet::new();
    // A validator behind a sentry is no peer of the node that is asked.
    if after.keys().any(|node| !local.contains_key(node)) {
        running.extend(seen_following(review.context, review.client));
    }
    let deadline = review.client.within(WATCH_TIMEOUT).deadline();
    let mut first_height = None;
    loop {
        match review.get::<api::Upgrade>(paths::UPGRADE) {
            Ok(upgrade) => running.extend(upgrade.following),
            Err(failure) if failure.exit == Exit::Unreachable => return Err(failure),
            // The signatures below still show which of the present validators run.
            Err(_) => {}
        }
        // A peer whose signer is down follows the chain, too.
        let absence = review.get::<api::Status>(paths::STATUS)?.absence;
        for absent in absence.absent_validators.iter().flatten() {
            running.remove(&absent.address);
        }
        let head: api::LightBlock = review.get(&paths::light(&"latest"))?;
        // The block after the first one seen may have been signed already.
        if head.height > first_height.get_or_insert(head.height).next() {
            running.extend(head.certificate.signatures.iter().map(|s| s.validator));
            running.insert(head.header.proposer);
        }
        let runs = |node: &Address| local.get(node).copied().unwrap_or(running.contains(node));
        let absent: Vec<Address> = after.keys().copied().filter(|node| !runs(node)).collect();
        let power_of = |is_counted: &dyn Fn(&Address) -> bool| {
            let counted = after.iter().filter(|(node, _)| is_counted(node));
            counted.fold(0_u64, |sum, (_, power)| sum.saturating_add(power.0))
        };
        let power = power_of(&runs);
        let needed = ValidatorSet::quorum_of(Power(power_of(&|_| true))).0;
        if power >= needed {
            warn_of_absent_newcomers(review, &absent, &before);
            return Ok(());
        }
        if absent.iter().all(|node| local.contains_key(node))
            || Some(Instant::now() + POLL_INTERVAL) >= deadline
        {
            let message = format!(
                "this change would stop the chain: the running validators would have voting power {}, and {} is needed; not running: {}",
                grouped(power),
                grouped(needed),
                review.typed.names.list(&absent)
            );
            return Err(Failure::new(Exit::Refused, "no_quorum", message)
                .help("start them first, with their signers and sentries, and wait until they are synced; if one runs behind a sentry on another host, add it or its sentry with `tintype remote add NAME URL`; after --force, only they or a restore can resume the chain"));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn warn_of_absent_newcomers(
    review: &Review<'_>,
    absent: &[Address],
    before: &BTreeMap<Address, Power>,
) {
    for node in absent.iter().filter(|node| !before.contains_key(node)) {
        review.context.out.note(&format!(
            "warning: no node with the key of {} is seen to run; it counts as a failed validator until one does",
            review.typed.names.show(node)
        ));
    }
}

/// Whether each of the validators with a folder here can vote. One without a peer is left out: its
/// sentry may be down.
fn local_nodes(
    review: &Review<'_>,
    validators: &BTreeMap<Address, Power>,
) -> BTreeMap<Address, bool> {
    // With a URL in `--node`, the folder may only be a copy with the keys.
    let members = review.context.local_nodes().unwrap_or_default();
    let clients: Vec<_> = members.iter().map(running_client).collect();
    if clients.iter().all(Option::is_none) {
        return BTreeMap::new();
    }
    let nodes = members.iter().zip(clients).filter_map(|(node, client)| {
        let address = node.dir.validator_key().ok()?.address();
        validators.get(&address)?;
        let ask = |client: client::Client| client.get_within(paths::STATUS, PROBE_TIMEOUT).ok();
        let Some::<api::Status>(status) = client.and_then(ask) else {
            return Some((address, false));
        };
        let can_sign = |signer: api::SignerStatus| matches!(&*signer.state, "active" | "spare");
        let can_vote = status.spaces.is_empty()
            && status.alarm.is_none()
            && status.signer.is_none_or(can_sign);
        // A private chain may admit a node only with this change.
        let is_cut_off = status.peers == 0 && (status.validator || !status.private);
        (!can_vote || !is_cut_off).then_some((address, can_vote))
    });
    nodes.collect()
}
