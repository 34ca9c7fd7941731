//! Decides for each node whether it agrees at a height, differs at a height, or is unknown. Pure.
//!
//! Each root that a node claims is compared with the certified root of that height. Without a
//! certificate, it is compared with the root that most other nodes claim. That can always show a
//! difference, but it shows agreement only if no certificate is expected.
//!
//! The caller verifies all signatures. The explorer has the same function, and
//! `docs/vectors/verdicts.json` keeps the two equal.

use ledger::{hash::StateRoot, units::Height};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct RootEvidence {
    pub certified: BTreeMap<Height, StateRoot>,
    /// The first height whose certificate some node must have. `None` if there is nothing to verify one with.
    pub certified_from: Option<Height>,
    /// The height to name if a node agrees at several. By default it is the node's highest.
    pub preferred_height: Option<Height>,
    pub nodes: Vec<NodeClaims>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct NodeClaims {
    pub roots: BTreeMap<Height, StateRoot>,
    pub source: RootSource,
    /// The height of the certified block that the node says it could not reproduce.
    pub diverged_at: Option<Height>,
    /// Whether other nodes may be compared with it. A second URL of one node is no witness.
    pub is_witness: bool,
    /// Whether it may have halted since its attestation, which then can show only a difference.
    pub is_absent: bool,
}

impl NodeClaims {
    fn has_diverged_by(&self, height: Height) -> bool {
        self.diverged_at.is_some_and(|at| at <= height)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RootSource {
    #[default]
    Api,
    Attestation,
}

/// What a node's root was compared with, from the weakest to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RootReference {
    Nodes,
    /// The node has compared its root with a certificate itself.
    Alarm,
    Certificate,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct ComparedRoot {
    pub height: Height,
    /// `None` if the node could not execute the block.
    pub root: Option<StateRoot>,
    /// `None` if there is neither a certificate nor a majority.
    pub expected_root: Option<StateRoot>,
    pub evidence: RootSource,
    pub compared_with: RootReference,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum UnknownReason {
    NoRoot,
    NoCertificate,
    NothingToCompare,
    Absent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "result")]
pub enum RootVerdict {
    Agrees(ComparedRoot),
    Differs(ComparedRoot),
    Unknown { reason: UnknownReason },
}

impl Default for RootVerdict {
    fn default() -> Self {
        unknown(UnknownReason::NoRoot)
    }
}

const fn unknown(reason: UnknownReason) -> RootVerdict {
    RootVerdict::Unknown { reason }
}

impl RootVerdict {
    pub const fn compared(&self) -> Option<&ComparedRoot> {
        match self {
            Self::Agrees(compared) | Self::Differs(compared) => Some(compared),
            Self::Unknown { .. } => None,
        }
    }

    pub const fn difference(&self) -> Option<&ComparedRoot> {
        match self {
            Self::Differs(compared) => Some(compared),
            Self::Agrees(_) | Self::Unknown { .. } => None,
        }
    }
}

impl RootEvidence {
    /// One verdict for each of the `nodes`, in their order.
    pub fn verdicts(&self) -> Vec<RootVerdict> {
        self.nodes.iter().map(|node| self.verdict(node)).collect()
    }

    fn verdict(&self, node: &NodeClaims) -> RootVerdict {
        let compared: Vec<ComparedRoot> = (node.roots.keys())
            .filter_map(|height| self.compare(node, *height))
            .collect();
        if let Some(first) = compared.iter().find(|one| one.root != one.expected_root) {
            return RootVerdict::Differs(*first);
        }
        if let Some(height) = node.diverged_at {
            return RootVerdict::Differs(ComparedRoot {
                height,
                root: node.roots.get(&height).copied(),
                expected_root: self.certified.get(&height).copied(),
                evidence: node.source,
                compared_with: RootReference::Alarm,
            });
        }
        let Some(highest) = node.roots.keys().last() else {
            return unknown(UnknownReason::NoRoot);
        };
        if node.is_absent && node.source == RootSource::Attestation {
            return unknown(UnknownReason::Absent);
        }
        let needs_certificate = self.certified_from.is_some_and(|first| *highest >= first);
        let best = compared
            .into_iter()
            .filter(|one| !needs_certificate || one.compared_with == RootReference::Certificate)
            .max_by_key(|one| (Some(one.height) == self.preferred_height, one.height));
        match best {
            Some(best) => RootVerdict::Agrees(best),
            None if needs_certificate => unknown(UnknownReason::NoCertificate),
            None => unknown(UnknownReason::NothingToCompare),
        }
    }

    /// Returns `None` if there is nothing to compare the node's root with.
    fn compare(&self, node: &NodeClaims, height: Height) -> Option<ComparedRoot> {
        let root = *node.roots.get(&height)?;
        let with = |expected_root, compared_with| ComparedRoot {
            height,
            root: Some(root),
            expected_root,
            evidence: node.source,
            compared_with,
        };
        if let Some(certified) = self.certified.get(&height) {
            return Some(with(Some(*certified), RootReference::Certificate));
        }
        if node.has_diverged_by(height) {
            return None;
        }
        let claims: Vec<StateRoot> = (self.nodes.iter())
            .filter(|other| other.is_witness && !other.has_diverged_by(height))
            .filter_map(|other| other.roots.get(&height).copied())
            .collect();
        if claims.is_empty() || claims == [root] {
            return None;
        }
        Some(with(majority(&claims), RootReference::Nodes))
    }
}

fn majority(roots: &[StateRoot]) -> Option<StateRoot> {
    let count = |root: &StateRoot| roots.iter().filter(|other| *other == root).count();
    roots
        .iter()
        .copied()
        .find(|root| 2 * count(root) > roots.len())
}
