//! Reports the connections that addresses prevent: this node's own, and those between validators.

use super::{Services, directory::Directory};
use crate::{
    directory::{
        ip_version_mismatch,
        mesh::{Mesh, UnreachedByNode},
    },
    runtime::{
        lock,
        monitoring::absence::{SentryReport, SentryRole, SpareOverLinks},
    },
};
use ledger::{hash::Address, units::Power, validators::ValidatorSet};
use node_network::PeerLink;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

/// A missing link counts after this time. By then, a validator that starts has dialled the others,
/// and one that has crashed is known to be absent.
const MISSING_FOR_MIN: Duration = Duration::from_secs(10);
/// Pairs of validators that a notice names. The others are only counted.
const PAIRS_NAMED_MAX: usize = 3;
/// The links that a sentry reports, in 8 KiB.
const RELAYS_REPORTED_MAX: usize = 256;

impl Directory {
    /// Why this node has no peer and how to fix that, if its addresses or its folder are the cause.
    pub fn why_no_peer(&self) -> Option<String> {
        ip_version_mismatch(self.config()).or_else(|| self.why_isolated())
    }

    pub fn address_notices(&self) -> Vec<String> {
        Vec::from_iter(lock(&self.missing_links).notice.clone())
    }

    pub fn spare_over_links(&self) -> Option<SpareOverLinks> {
        lock(&self.missing_links).spare
    }
}

/// Renews the notice and the limits. This can take milliseconds with hundreds of validators.
pub fn check_links(services: &Services) {
    let watch = &services.monitor.absence;
    let validators = watch.validators();
    let absence = watch.last_report();
    let absent = absence.as_ref().map(|report| report.addresses());
    let votes = |address: &Address| absent.as_ref().is_some_and(|all| !all.contains(address));
    let links = services.peers.driver.links();
    let sentries = watch.sentry_reports();
    let mesh = Mesh {
        validators: &validators,
        present: validators
            .iter()
            .map(|one| one.address)
            .filter(votes)
            .collect(),
        unreached: unreached_by_node(services, &validators, &links),
        follower_links: follower_links(own_address(services), &links, &sentries),
    };
    let lasting = lasting_gaps(services, &mesh);
    let (mut role, is_sentry) = sentry_role(services, &mesh, &links);
    let is_behind_sentries = role.wants_reports;
    let is_limited = is_behind_sentries || !lasting.is_empty();
    let seen = (is_limited && absent.is_some()).then(|| mesh.spare_nodes());
    let seen = seen.flatten();
    role.report = absence.filter(|_| is_sentry).map(|absence| SentryReport {
        absence,
        spare_nodes: seen.and_then(|count| count.try_into().ok()),
        relays: mesh.relays().copied().take(RELAYS_REPORTED_MAX).collect(),
    });
    watch.set_sentry_role(role);

    // Both figures are lower bounds.
    let spare = seen.max(told_spare(&mesh, &sentries));
    let lowered = spare.filter(|count| is_limited && mesh.has_power_for(count + 1));
    // A validator that is out of sight may have failed just now, which is no fault of the layout.
    let knows_cause = !lasting.is_empty() && (!is_behind_sentries || mesh.shows_all());
    let explained = lowered.filter(|_| knows_cause);
    let notice = explained.map(|count| notice_of(services, &lasting, count));
    let mut found = lock(&services.peers.directory.missing_links);
    found.notice = notice;
    found.spare = match lowered {
        Some(count) => Some(SpareOverLinks::Known {
            validators: count as u64,
            power: mesh.power_within(count).cast_signed(),
        }),
        None => (is_limited && spare.is_none()).then_some(SpareOverLinks::Unknown),
    };
}

fn own_address(services: &Services) -> Address {
    let network = &services.peers.network;
    network.key_of(network.local()).address()
}

/// This node's role, still without a report, and whether it is a sentry.
fn sentry_role(services: &Services, mesh: &Mesh<'_>, links: &[PeerLink]) -> (SentryRole, bool) {
    let validators = mesh.validators;
    let is_validator = |node: &Address| validators.get(node).is_some();
    let is_hidden = |node: &Address| {
        let reached = mesh.power_reached_by(node);
        is_validator(node) && reached.is_some_and(|power| !validators.is_quorum(power))
    };
    let peers = |is_wanted: &dyn Fn(&PeerLink, &Address) -> bool| {
        let all = links.iter().map(|link| (link, link.key.address()));
        let wanted = all.filter(|(link, address)| is_wanted(link, address));
        Vec::from_iter(wanted.map(|(_, address)| address))
    };
    let own = own_address(services);
    let has_followers = !peers(&|_, peer| !is_validator(peer)).is_empty();
    if is_validator(&own) {
        let role = SentryRole {
            wants_reports: has_followers && is_hidden(&own),
            ..SentryRole::default()
        };
        return (role, false);
    }
    let discovers = services.peers.directory.discovers();
    let guarded = peers(&|link, peer| is_hidden(peer) && (link.is_configured || !discovers));
    let is_sentry = !guarded.is_empty();
    let reached = links
        .iter()
        .filter_map(|link| validators.get(&link.key.address()));
    let reached = Power(reached.map(|validator| validator.power.0).sum());
    let hears_enough = validators.has_correct_validator(reached);
    let role = SentryRole {
        // If sentries believed each other, an old report would circle among them.
        witnesses: match is_sentry {
            true => guarded,
            false => peers(&|link, peer| link.is_configured && !is_validator(peer)),
        },
        wants_reports: is_sentry || has_followers && !hears_enough,
        report: None,
    };
    (role, is_sentry)
}

fn lasting_gaps(services: &Services, mesh: &Mesh<'_>) -> Vec<[Address; 2]> {
    let missing = mesh.missing_links();
    let since = &mut lock(&services.peers.directory.missing_links).since;
    since.retain(|pair, _| missing.contains(pair));
    let has_lasted = |pair: &[Address; 2]| {
        since.entry(*pair).or_insert_with(Instant::now).elapsed() >= MISSING_FOR_MIN
    };
    missing.into_iter().filter(has_lasted).collect()
}

/// Each peer's greeting lists the validators whose votes it needs relayed.
fn unreached_by_node(
    services: &Services,
    validators: &ValidatorSet,
    links: &[PeerLink],
) -> UnreachedByNode {
    let mut all = UnreachedByNode::new();
    for link in links {
        if let Some(needs) = &link.needs {
            all.insert(link.key.address(), needs.unreached.clone());
        }
    }
    if services.spaces.is_none() {
        let peers = Vec::from_iter(links.iter().map(|link| link.key.address()));
        let addresses = validators.iter().map(|one| one.address);
        let own = own_address(services);
        let unreached = addresses.filter(|one| *one != own && !peers.contains(one));
        all.insert(own, unreached.collect());
    }
    all
}

fn notice_of(services: &Services, missing: &[[Address; 2]], spare: usize) -> String {
    let describe = |pair: &[Address; 2]| {
        let mut names = pair.map(|validator| services.monitor.alarms.label_of(&validator));
        names.sort();
        names.join(" and ")
    };
    let mut pairs = Vec::from_iter(missing.iter().take(PAIRS_NAMED_MAX).map(describe));
    pairs.sort();
    if missing.len() > PAIRS_NAMED_MAX {
        pairs.push(format!("{} more", missing.len() - PAIRS_NAMED_MAX));
    }
    let failures = match spare {
        0 => "one failure".to_owned(),
        _ => format!("{} failures", spare + 1),
    };
    // Without discovery, the operators have chosen the links.
    let advice = if services.peers.directory.discovers() {
        "Open their ports for peers. Behind NAT, give each its public address: `--advertise` \
         for a new node, or `p2p.advertise` in tintype.toml"
    } else {
        "Give each validator a sentry of its own, and list all sentries in the `p2p.peers` of \
         each sentry. Without sentries, list all validators there"
    };
    format!(
        "{failures} can stop the chain, because some validators are connected only through \
         other nodes ({}). {advice}",
        pairs.join(", ")
    )
}

/// The lowest figure of the sentries. One that has not noticed an absence yet is left out.
fn told_spare(mesh: &Mesh<'_>, sentries: &BTreeMap<Address, SentryReport>) -> Option<usize> {
    let hash = mesh.validators.hash();
    let is_current = |report: &&SentryReport| {
        let absent = report.absence.addresses();
        let mut all = mesh.validators.iter().map(|one| &one.address);
        report.absence.validators == hash
            && all.all(|one| mesh.present.contains(one) || absent.contains(one))
    };
    let current = sentries.values().filter(is_current);
    Some(current.filter_map(|one| one.spare_nodes).min()? as usize)
}

/// The links that this node has, and those that the sentries among its peers report.
fn follower_links(
    own: Address,
    links: &[PeerLink],
    sentries: &BTreeMap<Address, SentryReport>,
) -> BTreeSet<[Address; 2]> {
    let reported = sentries.iter().flat_map(|(sentry, report)| {
        let relays = report.relays.iter();
        relays.map(move |relay| (*sentry, *relay))
    });
    let all = reported.chain(links.iter().map(|link| (own, link.key.address())));
    all.map(|(a, b)| [a.min(b), a.max(b)]).collect()
}
