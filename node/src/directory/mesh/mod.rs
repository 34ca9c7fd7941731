//! Computes how many failures a chain survives if its validators are not all connected. Pure.
//!
//! Nodes relay votes, so a star makes blocks, but only while its hub runs. The exact figure takes
//! exponential time, and a node sees only its own links and those of its peers. So this is a lower
//! bound: two validators stay in contact through `k` failures if they have a link, or more than `k`
//! common neighbours. The chain survives if a group of such validators is a quorum without its `k`
//! strongest members.
//!
//! # Trust
//! A peer can lie about its own links. That changes only what the node reports to its operator.

use ledger::{hash::Address, units::Power, validators::ValidatorSet};
use std::collections::{BTreeMap, BTreeSet};

/// For this node and each of its peers, the validators that it is not connected to.
pub type UnreachedByNode = BTreeMap<Address, BTreeSet<Address>>;

pub struct Mesh<'a> {
    pub validators: &'a ValidatorSet,
    /// The validators that vote.
    pub present: Vec<Address>,
    pub unreached: UnreachedByNode,
}

impl Mesh<'_> {
    /// `None` if neither end has told this node.
    fn is_linked(&self, node: &Address, validator: &Address) -> Option<bool> {
        let says = |from, to| Some(!self.unreached.get(from)?.contains(to));
        let back = self
            .validators
            .get(node)
            .and_then(|_| says(validator, node));
        says(node, validator).into_iter().chain(back).min()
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
    /// nodes without a vote, as with sentries.
    pub fn spare_nodes(&self) -> Option<usize> {
        let is_relay = |node: &&Address| self.validators.get(node).is_none();
        let relays: Vec<&Address> = self.unreached.keys().filter(is_relay).collect();
        let paths = self.count_paths(&relays);
        let failures: Vec<usize> = (0..self.present.len()).collect();
        let too_many = failures.partition_point(|count| self.survives(*count, &paths));
        (too_many > 0 || relays.is_empty()).then_some(too_many.saturating_sub(1))
    }

    /// For each pair of `present`, the number of common neighbours, or the maximum for a link.
    fn count_paths(&self, relays: &[&Address]) -> Vec<Vec<usize>> {
        let links_of = |validator| {
            let nodes = self.present.iter().chain(relays.iter().copied());
            let is_linked =
                |node| node == validator || self.is_linked(node, validator) == Some(true);
            Vec::from_iter(nodes.map(is_linked))
        };
        let links: Vec<Vec<bool>> = self.present.iter().map(links_of).collect();
        let paths_from = |own: &Vec<bool>| {
            let count = |(is_linked, theirs): (&bool, &Vec<bool>)| {
                if *is_linked {
                    return usize::MAX;
                }
                own.iter().zip(theirs).filter(|(a, b)| **a && **b).count()
            };
            own.iter().zip(&links).map(count).collect()
        };
        links.iter().map(paths_from).collect()
    }

    fn survives(&self, failures: usize, paths: &[Vec<usize>]) -> bool {
        let mut candidates: Vec<usize> = (0..paths.len()).collect();
        // The best connected first, so that one validator at the edge does not shut out the core.
        candidates.sort_by_cached_key(|one| paths[*one].iter().filter(|n| **n <= failures).count());
        let mut group: Vec<usize> = Vec::new();
        for one in candidates {
            if group.iter().all(|other| paths[one][*other] > failures) {
                group.push(one);
            }
        }
        let powers = self.sorted_powers(group.iter().map(|one| &self.present[*one]));
        self.validators
            .is_quorum(Power(powers.iter().rev().skip(failures).sum()))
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

#[cfg(test)]
mod tests;
