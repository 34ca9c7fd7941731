//! Reports the connections that addresses prevent: this node's own, and those between validators.

use super::{directory::Directory, driver::NetworkDriver};
use crate::{
    directory::{
        ip_version_mismatch,
        mesh::{Mesh, UnreachedByNode},
    },
    runtime::{
        lock,
        monitoring::{
            absence::{AbsenceWatch, SpareOverLinks},
            alarms::Alarms,
        },
    },
};
use ledger::{hash::Address, validators::ValidatorSet};
use p2p::Network;
use std::time::{Duration, Instant};

/// A missing link counts after this time. By then, a validator that starts has dialled the others,
/// and one that has crashed is known to be absent.
const MISSING_FOR_MIN: Duration = Duration::from_secs(10);
/// Pairs of validators that a notice names. The others are only counted.
const PAIRS_NAMED_MAX: usize = 3;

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

pub struct LinkCheck<'a> {
    pub absence: &'a AbsenceWatch,
    pub alarms: &'a Alarms,
    pub directory: &'a Directory,
    pub driver: &'a NetworkDriver,
    pub network: &'a Network,
    pub follows_spaces: bool,
}

impl LinkCheck<'_> {
    /// Renews the notice and the limits. This can take milliseconds with hundreds of validators.
    pub fn run(&self) {
        let validators = self.absence.validators();
        let absent = self.absence.absence().absent_validators;
        let votes = |address: &Address| {
            absent
                .as_ref()
                .is_some_and(|all| all.iter().all(|one| one.address != *address))
        };
        let mesh = Mesh {
            validators: &validators,
            present: validators
                .iter()
                .map(|one| one.address)
                .filter(votes)
                .collect(),
            unreached: self.unreached_by_node(&validators),
        };
        let lasting = self.lasting_gaps(&mesh);
        let spare = if lasting.is_empty() {
            None
        } else {
            mesh.spare_nodes()
        };
        let lowered = spare.filter(|count| mesh.has_power_for(count + 1));
        let notice = lowered.map(|count| self.notice_of(&lasting, count));
        let mut found = lock(&self.directory.missing_links);
        found.notice = notice;
        found.spare = lowered.map(|count| SpareOverLinks {
            validators: count as u64,
            power: mesh.power_within(count).cast_signed(),
        });
    }

    fn lasting_gaps(&self, mesh: &Mesh<'_>) -> Vec<[Address; 2]> {
        let missing = mesh.missing_links();
        let since = &mut lock(&self.directory.missing_links).since;
        since.retain(|pair, _| missing.contains(pair));
        let has_lasted = |pair: &[Address; 2]| {
            since.entry(*pair).or_insert_with(Instant::now).elapsed() >= MISSING_FOR_MIN
        };
        missing.into_iter().filter(has_lasted).collect()
    }

    /// Each peer's greeting lists the validators whose votes it needs relayed.
    fn unreached_by_node(&self, validators: &ValidatorSet) -> UnreachedByNode {
        let address_of = |peer| self.network.key_of(peer).address();
        let links = self.driver.links();
        let mut all = UnreachedByNode::new();
        for link in &links {
            if let Some(needs) = &link.needs {
                all.insert(link.key.address(), needs.unreached.clone());
            }
        }
        if !self.follows_spaces {
            let peers = Vec::from_iter(links.iter().map(|link| link.key.address()));
            let addresses = validators.iter().map(|one| one.address);
            let unreached = addresses.filter(|address| !peers.contains(address));
            all.insert(address_of(self.network.local()), unreached.collect());
        }
        all
    }

    fn notice_of(&self, missing: &[[Address; 2]], spare: usize) -> String {
        let describe = |pair: &[Address; 2]| {
            let mut names = pair.map(|validator| self.alarms.label_of(&validator));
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
        format!(
            "{failures} can stop the chain, because some validators are connected only through \
             other nodes ({}). Open their ports for peers. Behind NAT, give each its public \
             address: `--advertise` for a new node, or `p2p.advertise` in tintype.toml",
            pairs.join(", ")
        )
    }
}
