//! Compares the state roots of nodes, for the survey in [`super::status`].
//!
//! `evidence` asks the nodes, `verdict` judges it, and `text` words the result.
//!
//! # Trust
//! A node's API speaks only for that node. Certificates are verified from the genesis or a trusted
//! block, and name the validators. Attestations are verified with the validators' keys, so the
//! node that passes them on can withhold one, but cannot forge it.

mod asked_node;
mod certificates;
mod evidence;
mod hidden;
#[cfg(test)]
mod tests;
pub mod text;
mod verdict;

pub use certificates::Certifier;
pub use verdict::{ComparedRoot, RootReference, RootSource, RootVerdict, UnknownReason};

use client::{
    Client,
    api::{ListedNode, Status},
};
use ledger::{
    hash::StateRoot,
    keys::PublicKey,
    light::LightBlock,
    text::secrets::without_passwords,
    units::{Height, TimestampMs},
    validators::ValidatorSet,
};
use serde::Serialize;
use std::time::Duration;

/// How many nodes are asked for one header or root, or for the attestations.
const SOURCES_MAX: usize = 4;

/// A node of the expected chain, with the status that it has returned.
#[derive(Clone, Debug)]
pub struct AnsweringNode {
    pub client: Client,
    /// The time for each further request.
    pub limit: Duration,
    pub status: Status,
}

#[derive(Clone, Debug)]
pub struct NodeToCompare {
    pub name: String,
    /// The key with which it would vote, if that is known.
    pub key: Option<PublicKey>,
    /// Its answer, or why there is none.
    pub answer: Result<AnsweringNode, String>,
    pub role: ComparisonRole,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ComparisonRole {
    /// The common height is one that these nodes have.
    Selected,
    /// It gets a verdict, but no other node is compared with it.
    Other,
    /// It is known not to run this chain now, so its attestation can show only a difference.
    Skipped,
}

impl NodeToCompare {
    pub fn answering(node: AnsweringNode, role: ComparisonRole) -> Self {
        Self {
            name: without_passwords(node.client.name()),
            key: Some(node.status.public_key),
            answer: Ok(node),
            role,
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub struct ComparisonOptions<'a> {
    pub certifier: Option<&'a Certifier>,
    /// Compare at this height only.
    pub height: Option<Height>,
    /// Whether a node that agrees is shown at the common height, and not at its newest. Nodes that
    /// still sync then hold that height back.
    pub prefers_common_height: bool,
    /// Whether to add the validators that are not among the nodes.
    pub adds_validators: bool,
    /// Further nodes that were asked. Each speaks for the added validator that has its key.
    pub unselected: &'a [NodeToCompare],
    /// The attestations of the snapshots up to this height get no more time to arrive.
    pub attested_up_to: Height,
}

/// A verdict with its age or its explanation, as commands print it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct NodeVerdict {
    #[serde(flatten)]
    pub result: RootVerdict,
    /// How many blocks the compared height is behind the newest.
    pub age_blocks: Option<u64>,
    /// The time of the compared block, if it is certified.
    pub block_time: Option<TimestampMs>,
    /// Why the result is unknown.
    pub why: Option<String>,
}

impl NodeVerdict {
    pub const fn differs(&self) -> bool {
        self.result.difference().is_some()
    }

    /// Whether it differs from a certificate, and not only from other nodes.
    pub fn has_diverged(&self) -> bool {
        self.result
            .difference()
            .is_some_and(|own| own.compared_with != RootReference::Nodes)
    }

    pub const fn agrees_with_certificate(&self) -> bool {
        matches!(
            self.result,
            RootVerdict::Agrees(ComparedRoot {
                compared_with: RootReference::Certificate,
                ..
            })
        )
    }

    pub const fn agrees(&self) -> bool {
        matches!(self.result, RootVerdict::Agrees(_))
    }
}

#[derive(Clone, Debug)]
pub struct JudgedNode {
    pub node: NodeToCompare,
    pub verdict: NodeVerdict,
    /// The root that its API has returned for the common height, or why there is none.
    pub root: Result<StateRoot, String>,
    /// An earlier node that reports the same name and key.
    pub same_as: Option<String>,
    /// Whether common heights link it to the other nodes. Otherwise a fork would go unnoticed.
    pub is_linked: bool,
}

#[derive(Clone, Debug, Default)]
pub struct RootComparison {
    /// Whether a selected node or a validator differs.
    pub differs: bool,
    /// The height of that difference, or else the latest that most selected nodes have.
    pub height: Option<Height>,
    /// The verified header of that height.
    pub block: Option<LightBlock>,
    /// The given nodes in their order, and then the `added` validators.
    pub nodes: Vec<JudgedNode>,
    pub added: Vec<ListedNode>,
    /// Those of the newest certified block.
    pub validators: Option<ValidatorSet>,
    /// The number of validators that have no verdict, or an unknown one. `None` without a certified
    /// block, which would name them.
    pub validators_not_checked: Option<usize>,
    /// Describes a false certificate, or two valid ones for one height.
    pub certificate_fault: Option<String>,
    /// Whether there is a genesis or a block to verify certificates with.
    pub has_trust: bool,
}

pub fn compare(nodes: Vec<NodeToCompare>, options: ComparisonOptions<'_>) -> RootComparison {
    evidence::EvidenceSearch::new(nodes, options).run()
}
