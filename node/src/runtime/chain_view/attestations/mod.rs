//! Compares the state roots that nodes attest at snapshot heights with this node's own, and keeps them
//! with their signatures for clients. Pure.
//!
//! At every snapshot height, each node signs and gossips its state root. A node that finds that its state has diverged attests it at that
//! very height. An attestation for a height that this node has not reached waits until it has. A node with another root is reported once,
//! and again only after it has agreed in between: so a node that attests a wrong root at every height causes one alarm.
//!
//! A diverged validator halts, so its vote for a later block shows that it was repaired. A node that was cut off has missed the new
//! attestation, but still gets those blocks. It then no longer reports the difference, and serves no attestation up to it: an earlier one
//! would claim an agreement that the difference has disproved. A vote excuses only one difference until the validator has agreed again,
//! because a liar keeps voting.
//!
//! Everything is bounded: the heights that can be compared, the nodes, the attestations stored for each node, and the attestations
//! checked for each node.

use ledger::{
    envelope::{Attestation, AttestedRoot},
    hash::{Address, StateRoot},
    keys::PublicKey,
    units::Height,
};
use std::collections::BTreeMap;

/// How many of this node's own roots are remembered. Every height is, since a node that has diverged attests its root at once.
const HEIGHTS_MAX: usize = 1024;
const NODES_MAX: usize = 512;
const ROOTS_PER_NODE_MAX: usize = 8;

/// A node whose state root is not this node's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Difference {
    pub node: PublicKey,
    pub height: Height,
    pub own_root: StateRoot,
    pub other_root: StateRoot,
}

/// What other nodes have attested, and this node's own roots.
#[derive(Debug, Default)]
pub struct Attestations {
    own: BTreeMap<Height, StateRoot>,
    attested_roots: BTreeMap<PublicKey, BTreeMap<Height, Attestation>>,
    /// Nodes whose last comparable attestation was another root, and its height.
    differing: BTreeMap<PublicKey, Height>,
    /// The height of the first difference of each of those nodes after which it has voted.
    repaired: BTreeMap<PublicKey, Height>,
    /// Attestations that agreed with this node.
    pub agreed_total: u64,
}

impl Attestations {
    /// Records this node's own root at a height. Returns the nodes that have attested another one.
    pub fn record_own(&mut self, height: Height, own_root: StateRoot) -> Vec<Difference> {
        if self.own.insert(height, own_root).is_some() {
            return Vec::new();
        }
        while self.own.len() > HEIGHTS_MAX {
            self.own.pop_first();
        }
        let attested: Vec<(PublicKey, StateRoot)> = self
            .attested_roots
            .iter()
            .filter_map(|(node, attested_roots)| {
                Some((*node, attested_roots.get(&height)?.claim.root))
            })
            .collect();
        attested
            .into_iter()
            .filter_map(|(node, other_root)| self.compare(node, height, own_root, other_root))
            .collect()
    }

    /// Records which validators have signed the certificate of `height`.
    pub fn record_votes(&mut self, height: Height, has_voted: impl Fn(Address) -> bool) {
        for (node, differs_at) in &self.differing {
            if *differs_at < height && has_voted(node.address()) {
                self.repaired.entry(*node).or_insert(*differs_at);
            }
        }
    }

    /// The nodes that still differ, each with the height of its attestation.
    pub fn differing(&self) -> Vec<(PublicKey, Height)> {
        let all = self.differing.iter().map(|(node, height)| (*node, *height));
        all.filter(|(node, height)| !self.is_outdated(node, *height))
            .collect()
    }

    fn is_outdated(&self, node: &PublicKey, attested: Height) -> bool {
        self.repaired.get(node).is_some_and(|at| attested <= *at)
    }

    fn compare(
        &mut self,
        node: PublicKey,
        height: Height,
        own_root: StateRoot,
        other_root: StateRoot,
    ) -> Option<Difference> {
        if own_root == other_root {
            self.agreed_total += 1;
            self.differing.remove(&node);
            self.repaired.remove(&node);
            return None;
        }
        let is_new = self.differing.insert(node, height).is_none();
        is_new.then_some(Difference {
            node,
            height,
            own_root,
            other_root,
        })
    }

    /// Whether an attestation is worth verifying while this node is at height `newest`. Honest nodes attest each height once, in
    /// ascending order. So a node can make others verify one attestation for each new block, and those for the heights within reach once.
    /// A node's first attestation may be older, because a diverged node repeats its last one.
    pub fn is_worth_checking(&self, node: &PublicKey, height: Height, newest: Height) -> bool {
        let is_within_reach = height.0.abs_diff(newest.0) <= HEIGHTS_MAX as u64;
        let last = self
            .attested_roots
            .get(node)
            .and_then(BTreeMap::last_key_value);
        match last {
            Some((last, _)) => is_within_reach && height > *last,
            None => is_within_reach || height < newest,
        }
    }

    /// Whether this is a node's newest attestation, and is not known to agree with this node: the
    /// root differs, or this node cannot compare it any more.
    pub fn may_repeat_divergence(&self, attestation: &Attestation) -> bool {
        let AttestedRoot { height, root } = attestation.claim;
        let of_node = self.attested_roots.get(&attestation.node);
        let newest = of_node.and_then(|all| all.values().next_back());
        newest == Some(attestation) && self.own.get(&height) != Some(&root)
    }

    /// Records an attestation whose signature was verified.
    pub fn record(&mut self, attestation: Attestation) -> Option<Difference> {
        let (node, claim) = (attestation.node, attestation.claim);
        let replaced = self.keep(attestation);
        if replaced.is_some_and(|replaced| replaced.claim == claim) {
            return None;
        }
        let own_root = *self.own.get(&claim.height)?;
        self.compare(node, claim.height, own_root, claim.root)
    }

    /// Stores an attestation without comparing it. Returns the one that it replaces.
    pub fn keep(&mut self, attestation: Attestation) -> Option<Attestation> {
        let node = attestation.node;
        if self.attested_roots.len() >= NODES_MAX && !self.attested_roots.contains_key(&node) {
            // With so many nodes, some have ceased to be validators. Forget the one whose last attestation is for the lowest height.
            let oldest = self
                .attested_roots
                .iter()
                .min_by_key(|(_, attested_roots)| attested_roots.keys().last());
            let oldest = oldest.map(|(node, _)| *node)?;
            self.attested_roots.remove(&oldest);
            self.differing.remove(&oldest);
            self.repaired.remove(&oldest);
        }
        let attested_roots = self.attested_roots.entry(node).or_default();
        let replaced = attested_roots.insert(attestation.claim.height, attestation);
        while attested_roots.len() > ROOTS_PER_NODE_MAX {
            attested_roots.pop_first();
        }
        replaced
    }

    /// The newest attestation of each node, up to `height`.
    pub fn newest(&self, height: Height) -> Vec<Attestation> {
        self.attested_roots
            .values()
            .filter_map(|of_node| of_node.range(..=height).next_back())
            .filter(|(height, attestation)| !self.is_outdated(&attestation.node, **height))
            .map(|(_, attestation)| attestation.clone())
            .collect()
    }
}

#[cfg(test)]
mod tests;
