//! Computes how many failures a chain survives if its validators are not all connected. Pure.
//!
//! Nodes relay votes, so a star makes blocks, but only while its hub runs. The exact figure takes
//! exponential time, and a node sees only its own links and those of its peers. So this is a lower
//! bound: two nodes stay in contact through `k` failures if they have a link, or more than `k`
//! common neighbours. A group of such nodes is the *core*. A validator with at most `k` links to the
//! core counts as lost with one of these neighbours, as with its sentry. The chain survives if a
//! quorum is left without the `k` nodes that take the most power with them.
//!
//! # Trust
//! A peer can lie about its own links. That changes only what the node reports to its operator.

use ledger::{hash::Address, units::Power, validators::ValidatorSet};
use std::collections::{BTreeMap, BTreeSet};

/// For this node and each of its peers, the validators that it is not connected to.
pub type UnreachedByNode = BTreeMap<Address, BTreeSet<Address>>;

/// Stands for the number of paths between two nodes that have a link.
const LINKED: usize = usize::MAX;

pub struct Mesh<'a> {
    pub validators: &'a ValidatorSet,
    /// The validators that vote.
    pub present: Vec<Address>,
    pub unreached: UnreachedByNode,
    /// The known links between followers, the lower address first.
    pub follower_links: BTreeSet<[Address; 2]>,
}

impl Mesh<'_> {
    /// Whether one end says that there is a link, and the other does not deny it.
    fn is_linked(&self, one: &Address, other: &Address) -> bool {
        let says = |from, to| {
            self.validators.get(to)?;
            Some(!self.unreached.get(from)?.contains(to))
        };
        let claim = says(one, other).into_iter().chain(says(other, one)).min();
        claim.unwrap_or_else(|| {
            self.follower_links
                .contains(&[*one.min(other), *one.max(other)])
        })
    }

    /// The followers that are connected to a validator that votes.
    pub fn relays(&self) -> impl Iterator<Item = &Address> {
        self.unreached.keys().filter(|node| {
            self.validators.get(node).is_none()
                && self.present.iter().any(|one| self.is_linked(node, one))
        })
    }

    /// Whether a link to each validator that votes is known.
    pub fn shows_all(&self) -> bool {
        self.present.iter().all(|one| {
            let mut nodes = self.unreached.keys();
            nodes.any(|other| other != one && self.is_linked(other, one))
        })
    }

    /// The power of the validators that a node is connected to, with its own.
    pub fn power_reached_by(&self, node: &Address) -> Option<Power> {
        let unreached = self.unreached.get(node)?;
        let reached = self.validators.iter();
        let reached = reached.filter(|one| !unreached.contains(&one.address));
        Some(Power(reached.map(|one| one.power.0).sum()))
    }

    /// The pairs of voting validators that are known to have no connection.
    pub fn missing_links(&self) -> BTreeSet<[Address; 2]> {
        let mut missing = BTreeSet::new();
        for one in &self.present {
            let unreached = self.unreached.get(one).into_iter().flatten();
            for other in unreached.filter(|other| *other != one && self.present.contains(other)) {
                missing.insert([*one.min(other), *one.max(other)]);
            }
        }
        missing
    }

    /// How many nodes may fail, whichever they are. `None` if the quorum is out of sight behind
    /// followers, as for a validator behind its sentry.
    pub fn spare_nodes(&self) -> Option<usize> {
        let nodes = Vec::from_iter(self.present.iter().chain(self.relays()));
        let paths = self.count_paths(&nodes);
        let failures: Vec<usize> = (0..self.present.len()).collect();
        // Many followers that know only each other could keep the validators out of the core.
        let too_many = failures.partition_point(|count| {
            let survives = |size| self.survives(*count, &find_core(*count, &paths, size), &paths);
            survives(self.present.len()) || survives(nodes.len())
        });
        let has_relays = nodes.len() > self.present.len();
        (too_many > 0 || !has_relays).then_some(too_many.saturating_sub(1))
    }

    /// For each pair of `nodes`, the number of common neighbours, or [`LINKED`].
    fn count_paths(&self, nodes: &[&Address]) -> Vec<Vec<usize>> {
        let links_of = |one: &&Address| {
            let is_linked = |other: &&Address| one == other || self.is_linked(one, other);
            Vec::from_iter(nodes.iter().map(is_linked))
        };
        let links: Vec<Vec<bool>> = nodes.iter().map(links_of).collect();
        let paths_from = |own: &Vec<bool>| {
            let count = |(is_linked, theirs): (&bool, &Vec<bool>)| {
                if *is_linked {
                    return LINKED;
                }
                own.iter().zip(theirs).filter(|(a, b)| **a && **b).count()
            };
            own.iter().zip(&links).map(count).collect()
        };
        links.iter().map(paths_from).collect()
    }

    fn survives(&self, failures: usize, core: &[usize], paths: &[Vec<usize>]) -> bool {
        let mut lost_with = vec![0; paths.len()];
        // The core first, so that the others can choose its weakest nodes.
        let mut present = Vec::from_iter(self.present.iter().enumerate());
        present.sort_by_cached_key(|(index, _)| !core.contains(index));
        for (index, address) in present {
            let neighbours = core.iter().filter(|one| paths[index][**one] == LINKED);
            let weak_point = if core.contains(&index) || neighbours.clone().count() > failures {
                Some(&index)
            } else {
                neighbours.min_by_key(|one| lost_with[**one])
            };
            if let Some((node, validator)) = weak_point.zip(self.validators.get(address)) {
                lost_with[*node] += validator.power.0;
            }
        }
        lost_with.sort_unstable();
        let left = lost_with.iter().rev().skip(failures).sum();
        self.validators.is_quorum(Power(left))
    }

    /// The most power whose loss takes at most `count` validators with it.
    pub fn power_within(&self, count: usize) -> u64 {
        let powers = self.sorted_powers(self.present.iter());
        powers.iter().take(count + 1).sum::<u64>().saturating_sub(1)
    }

    /// Whether a quorum would be left without the `count` strongest, if all were connected.
    pub fn has_power_for(&self, count: usize) -> bool {
        let powers = self.sorted_powers(self.present.iter());
        self.validators
            .is_quorum(Power(powers.iter().rev().skip(count).sum()))
    }

    fn sorted_powers<'a>(&self, group: impl Iterator<Item = &'a Address>) -> Vec<u64> {
        let members = group.filter_map(|address| self.validators.get(address));
        let mut powers: Vec<u64> = members.map(|validator| validator.power.0).collect();
        powers.sort_unstable();
        powers
    }
}

/// Some of the first `size` nodes that all stay in contact through so many failures.
fn find_core(failures: usize, paths: &[Vec<usize>], size: usize) -> Vec<usize> {
    let mut candidates: Vec<usize> = (0..size).collect();
    // The best connected first, so that one node at the edge does not shut out the others.
    candidates.sort_by_cached_key(|one| {
        let to_others = &paths[*one][..size];
        let weak = to_others.iter().filter(|n| **n <= failures).count();
        (weak, to_others.iter().filter(|n| **n != LINKED).count())
    });
    let mut core: Vec<usize> = Vec::new();
    for one in candidates {
        if core.iter().all(|other| paths[one][*other] > failures) {
            core.push(one);
        }
    }
    core
}

#[cfg(test)]
mod tests;
