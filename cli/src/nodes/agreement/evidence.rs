//! Gathers the evidence for the verdicts, with about one request for each node.
//!
//! 1. Each node's status has its newest root. A node that is further ahead supplies its own root
//!    and the certificate for that height, so a fork shows between nodes at different heights.
//! 2. Validators that do not answer are represented by their attestations.
//! 3. All nodes are asked for their root at one common height.

use super::{
    AnsweringNode, ComparisonOptions, ComparisonRole, JudgedNode, NodeToCompare, NodeVerdict,
    RootComparison, SOURCES_MAX,
    asked_node::{AskedNode, NO_STATE},
    certificates::{Certification, Uncertified},
    hidden,
    verdict::{RootEvidence, RootSource, RootVerdict, UnknownReason},
};
use crate::nodes::ask_all;
use client::api::ListedNode;
use ledger::{keys::PublicKey, light::LightBlock, units::Height};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// How many attested heights without a certificate are compared with the nodes that answer.
const UNCERTIFIED_HEIGHTS_MAX: usize = 4;

pub(super) struct EvidenceSearch<'a> {
    options: ComparisonOptions<'a>,
    nodes: Vec<AskedNode>,
    added: Vec<ListedNode>,
    blocks: BTreeMap<Height, Certification>,
}

impl<'a> EvidenceSearch<'a> {
    pub fn new(given: Vec<NodeToCompare>, mut options: ComparisonOptions<'a>) -> Self {
        let mut nodes = Vec::new();
        for node in given {
            nodes.push(AskedNode::new(node, &nodes, options.height));
        }
        // With --node, the nodes may run another chain than the default folder.
        if let Some(first) = nodes.iter().find_map(AskedNode::answer) {
            let chain = first.status.chain_id;
            options.certifier = options.certifier.filter(|one| one.applies_to(chain));
        }
        Self {
            options,
            nodes,
            added: Vec::new(),
            blocks: BTreeMap::new(),
        }
    }

    pub fn run(mut self) -> RootComparison {
        match self.options.height {
            Some(height) => self.ask_everybody(height),
            None => self.compare_newest_roots(),
        }
        self.certify_claims();
        self.add_validators();
        self.add_attestations();
        let height = self.options.height.or_else(|| self.common_height());
        if let Some(height) = height {
            self.ask_everybody(height);
            self.certify_claims();
            self.detect_fork(height);
        }
        self.finish(height)
    }

    /// The nodes that answer, with their indexes. The best source for `height` comes first.
    fn ranked(&self, height: Height) -> Vec<(usize, &AnsweringNode)> {
        let answering = self.nodes.iter().enumerate();
        let mut ranked =
            Vec::from_iter(answering.filter_map(|(at, node)| Some((at, node.answer()?))));
        ranked.sort_by_key(|(at, answer)| {
            let status = &answer.status;
            let is_healthy = status.ready && status.spaces.is_empty();
            Reverse((
                answer.keeps(height),
                self.nodes[*at].is_selected(),
                is_healthy,
                status.height,
            ))
        });
        ranked
    }

    fn sources(&self, height: Height) -> Vec<&AnsweringNode> {
        self.ranked(height)
            .into_iter()
            .map(|(_, answer)| answer)
            .collect()
    }

    fn claimed_heights(&self) -> BTreeSet<Height> {
        let claims = self.nodes.iter().map(|node| &node.claims);
        claims
            .flat_map(|one| one.roots.keys().copied().chain(one.diverged_at))
            .collect()
    }

    fn ask_everybody(&mut self, height: Height) {
        let answers = ask_all(&self.nodes, |node| node.root(height));
        for (node, answer) in self.nodes.iter_mut().zip(answers) {
            node.record(height, answer);
        }
    }

    fn compare_newest_roots(&mut self) {
        for node in &mut self.nodes {
            if let Some(height) = node.claims.diverged_at {
                node.record(height, node.root(height));
            }
        }
        let found = ask_all(&Vec::from_iter(self.claimed_heights()), |&height| {
            let ranked = self.ranked(height).into_iter();
            let ahead = ranked.filter(|(_, answer)| answer.status.height > height);
            ahead
                .take(SOURCES_MAX)
                .find_map(|(at, answer)| Some((at, height, answer.root(height).ok()?)))
        });
        for (at, height, root) in found.into_iter().flatten() {
            self.nodes[at].record(height, Ok(root));
        }
    }

    fn certify_claims(&mut self) {
        let Some(certifier) = self.options.certifier else {
            return;
        };
        let mut heights = Vec::from_iter(self.claimed_heights());
        heights.retain(|height| {
            *height >= certifier.first_height && !self.blocks.contains_key(height)
        });
        let blocks = ask_all(&heights, |&height| {
            certifier.certify(height, &self.sources(height))
        });
        self.blocks.extend(heights.into_iter().zip(blocks));
    }

    fn block(&self, height: Height) -> Option<&LightBlock> {
        self.blocks.get(&height)?.as_ref().ok()
    }

    fn newest_block(&self) -> Option<&LightBlock> {
        self.blocks.values().flatten().next_back()
    }

    /// The validators of the newest certified block whose keys none of the nodes has.
    fn missing_validators(&self) -> Option<Vec<ListedNode>> {
        let (certifier, block) = (self.options.certifier?, self.newest_block()?);
        let mut keys = Vec::from_iter(block.validators.iter().map(|one| one.public_key));
        keys.retain(|key| self.nodes.iter().all(|one| one.node.key != Some(*key)));
        let source = *self.sources(block.header.height).first()?;
        (!keys.is_empty()).then(|| hidden::listed(&keys, certifier, source))
    }

    fn add_validators(&mut self) {
        if !self.options.adds_validators && self.nodes.iter().all(|one| one.node.key.is_some()) {
            return;
        }
        for listed in self.missing_validators().unwrap_or_default() {
            let name = listed
                .name
                .clone()
                .unwrap_or_else(|| listed.node_key.to_bech32());
            let mut given = self.nodes.iter_mut().map(|one| &mut one.node);
            // A remote that has never answered is known only by its name.
            if let Some(node) = given.find(|node| node.key.is_none() && node.name == name) {
                node.key = listed.validator;
            } else if self.options.adds_validators {
                let asked = (self.options.unselected.iter())
                    .filter(|node| node.key == listed.validator)
                    .min_by_key(|node| node.answer.is_err());
                let node = asked.cloned().unwrap_or_else(|| NodeToCompare {
                    name,
                    key: listed.validator,
                    answer: Err("its API was not asked".into()),
                    role: ComparisonRole::Other,
                });
                self.nodes
                    .push(AskedNode::new(node, &[], self.options.height));
                self.added.push(listed);
            }
        }
    }

    /// The key of a validator for which only attestations can speak. They are not those of a
    /// signer's spare node, which shares the key of a node that answers.
    fn hidden_key(&self, node: &NodeToCompare) -> Option<PublicKey> {
        let key = node.key.filter(|_| node.answer.is_err())?;
        let is_validator = (self.newest_block())
            .is_none_or(|block| block.validators.get(&key.address()).is_some());
        let mut answers = self
            .nodes
            .iter()
            .filter_map(AskedNode::answer)
            .map(|one| &one.status);
        let is_spare = answers.any(|status| status.public_key == key && status.validator);
        (is_validator && !is_spare).then_some(key)
    }

    fn newest_height(&self) -> Option<Height> {
        let certified = self.newest_block().map(|block| block.header.height);
        certified.or_else(|| self.claimed_heights().pop_last())
    }

    /// The nodes that follow the chain. Others may have missed that a validator has diverged.
    fn current_sources(&self) -> impl Iterator<Item = &AnsweringNode> {
        let answering = self.nodes.iter().filter_map(AskedNode::answer);
        answering.filter(|one| one.status.ready && one.status.spaces.is_empty())
    }

    fn add_attestations(&mut self) {
        let keys = Vec::from_iter(self.nodes.iter().map(|one| self.hidden_key(&one.node)));
        let wanted = BTreeSet::from_iter(keys.iter().flatten().copied());
        let Some(height) = self.newest_height().filter(|_| !wanted.is_empty()) else {
            return;
        };
        let sources = self.sources(height);
        let attested = hidden::attested_roots(&wanted, height, &sources);
        let due = match self.options.height {
            None if !attested.is_empty() => {
                hidden::due_height(height, self.options.attested_up_to, &sources)
            }
            only => only,
        };
        for (at, key) in keys.into_iter().enumerate() {
            let Some(key) = key else { continue };
            let claim = attested.get(&key);
            let doubt = claim.and_then(|claim| self.doubt(&key, claim.height, due));
            let node = &mut self.nodes[at];
            node.claims.source = RootSource::Attestation;
            node.claims
                .roots
                .extend(claim.map(|claim| (claim.height, claim.root)));
            node.claims.is_absent = node.node.role == ComparisonRole::Skipped || doubt.is_some();
            node.doubt = doubt;
        }
        self.certify_claims();
        // Nodes remember their roots for longer than they keep pruned headers.
        let mut uncertified = BTreeSet::from_iter(attested.values().map(|claim| claim.height));
        uncertified.retain(|height| self.block(*height).is_none());
        for height in uncertified.into_iter().rev().take(UNCERTIFIED_HEIGHTS_MAX) {
            self.ask_everybody(height);
        }
    }

    /// Why a validator may have halted since it has `attested` a height. Not every node hears who
    /// is absent, but each one sees that an attestation of the height `due` is missing.
    fn doubt(&self, key: &PublicKey, attested: Height, due: Option<Height>) -> Option<String> {
        if let Some(only) = self.options.height {
            return (attested < only).then(|| format!("its attestation is for height {attested}"));
        }
        if self.current_sources().next().is_none() {
            return Some("no node that answers gets new blocks".into());
        }
        let absent =
            (self.current_sources()).find_map(|one| one.status.absence.absent_validators.as_ref());
        if absent
            .into_iter()
            .flatten()
            .any(|one| one.public_key == *key)
        {
            return Some("it has stopped voting".into());
        }
        let Some(due) = due else {
            return Some("no node lists the snapshots that it should have attested".into());
        };
        (attested < due).then(|| format!("it has not attested the snapshot at height {due}"))
    }

    /// Pruning excuses a missing certificate, but never for a node's newest block.
    fn certified_from(&self) -> Option<Height> {
        let first = self.options.certifier?.first_height;
        let kept = (self.nodes.iter())
            .filter_map(|node| Some(&node.answer()?.status))
            .filter(|status| status.height >= first)
            .map(|status| {
                status
                    .height
                    .min(status.earliest_block.unwrap_or(status.height))
            });
        kept.min().max(Some(first))
    }

    fn verdicts(&self, preferred_height: Option<Height>) -> Vec<RootVerdict> {
        let headers = self.blocks.values().flatten().map(|block| &block.header);
        let evidence = RootEvidence {
            certified: headers
                .map(|header| (header.height, header.state_root))
                .collect(),
            certified_from: self.certified_from(),
            preferred_height,
            nodes: self.nodes.iter().map(|node| node.claims.clone()).collect(),
        };
        evidence.verdicts()
    }

    /// Whether the nodes disagree if this one differs.
    fn decides(&self, node: &AskedNode) -> bool {
        let validator = || {
            self.newest_block()?
                .validators
                .get(&node.node.key?.address())
        };
        node.is_selected() || validator().is_some()
    }

    /// Tries the nodes' newest heights from the lowest on, because others may have pruned that.
    fn common_height(&mut self) -> Option<Height> {
        let judged = self.nodes.iter().zip(self.verdicts(None));
        let differences = judged
            .filter(|(node, _)| self.decides(node))
            .filter_map(|(_, verdict)| Some(verdict.difference()?.height));
        if let Some(height) = differences.max() {
            return Some(height);
        }
        let heights: Vec<Height> = (self.nodes.iter())
            .filter(|node| node.is_selected())
            .filter_map(|node| Some(&node.answer()?.status))
            .filter(|status| status.spaces.is_empty() && status.state_root.is_some())
            .map(|status| status.height)
            .collect();
        let mut best = None;
        for &height in BTreeSet::from_iter(&heights) {
            let reached = heights.iter().filter(|own| **own >= height).count();
            if best > Some((reached, height)) {
                break;
            }
            self.ask_everybody(height);
            let has_it = |node: &&AskedNode| node.is_selected() && node.root(height).is_ok();
            best = best.max(Some((self.nodes.iter().filter(has_it).count(), height)));
        }
        best.map(|(_, height)| height)
    }

    /// A certificate cannot say which node is right if the other root has one, too.
    fn detect_fork(&mut self, height: Height) {
        let (Some(certifier), Some(block)) = (self.options.certifier, self.block(height)) else {
            return;
        };
        let certified = block.header.state_root;
        let dissenters: Vec<&AnsweringNode> = (self.nodes.iter())
            .filter(|node| node.claims.diverged_at.is_none())
            .filter(|node| node.root(height).is_ok_and(|root| root != certified))
            .filter_map(AskedNode::answer)
            .collect();
        let other = certifier.certify(height, &dissenters);
        if other.is_ok_and(|other| other.header.state_root != certified) {
            let fork = Uncertified {
                why: "the chain has forked: two blocks have valid certificates".into(),
                is_false: true,
            };
            self.blocks.insert(height, Err(fork));
        }
    }

    /// The heights of all nodes that have `height`, of the nodes that share one of those, and so on.
    fn linked_heights(&self, height: Option<Height>) -> BTreeSet<Height> {
        let mut linked = BTreeSet::from_iter(height);
        loop {
            let before = linked.len();
            for node in &self.nodes {
                if node.claims.roots.keys().any(|own| linked.contains(own)) {
                    linked.extend(node.claims.roots.keys());
                }
            }
            if linked.len() == before {
                return linked;
            }
        }
    }

    fn explain(&self, node: &AskedNode, reason: UnknownReason) -> String {
        let highest = node.claims.roots.keys().last().copied().unwrap_or_default();
        let refusal = node
            .node
            .answer
            .as_ref()
            .err()
            .or(node.refusals.values().last());
        let refusal = refusal.map_or(NO_STATE, String::as_str);
        match reason {
            _ if node.node.role == ComparisonRole::Skipped => refusal.to_owned(),
            UnknownReason::NoRoot if node.claims.source == RootSource::Attestation => {
                format!("{refusal}; no node serves its attestation")
            }
            UnknownReason::NoRoot => refusal.to_owned(),
            UnknownReason::Absent => {
                format!("{refusal}; {}", node.doubt.as_deref().unwrap_or_default())
            }
            UnknownReason::NothingToCompare if highest == Height::GENESIS => {
                "it has no block yet".into()
            }
            UnknownReason::NothingToCompare => format!("no other node has height {highest}"),
            UnknownReason::NoCertificate => {
                let failure = self
                    .blocks
                    .get(&highest)
                    .and_then(|block| block.as_ref().err());
                let why = failure.map_or("", |failure| &failure.why);
                format!("no valid certificate for height {highest} ({why})")
            }
        }
    }

    fn finish(&self, height: Option<Height>) -> RootComparison {
        let linked = self.linked_heights(height);
        let newest = self.newest_height().unwrap_or_default();
        let verdicts = self.verdicts(height.filter(|_| self.options.prefers_common_height));
        let judged = |(node, result): (&AskedNode, RootVerdict)| {
            let compared_at = result.compared().map(|compared| compared.height);
            JudgedNode {
                node: node.node.clone(),
                verdict: NodeVerdict {
                    result,
                    age_blocks: compared_at.map(|at| newest.0.saturating_sub(at.0)),
                    block_time: compared_at.and_then(|at| Some(self.block(at)?.header.time)),
                    why: match result {
                        RootVerdict::Unknown { reason } => Some(self.explain(node, reason)),
                        _ => None,
                    },
                },
                root: height.map_or_else(|| Err(NO_STATE.into()), |height| node.root(height)),
                same_as: node.same_as.clone(),
                is_linked: node.claims.roots.keys().any(|own| linked.contains(own)),
            }
        };
        // A node that nobody has selected must not be able to fail the command.
        let is_selected_at = |height: &Height| {
            (self.nodes.iter())
                .any(|node| node.is_selected() && node.claims.roots.contains_key(height))
        };
        let certificate_fault = self.blocks.iter().find_map(|(height, block)| {
            let fault = block
                .as_ref()
                .err()
                .filter(|one| one.is_false && is_selected_at(height))?;
            Some(format!(
                "height {height} cannot be certified ({})",
                fault.why
            ))
        });
        let differs = (self.nodes.iter().zip(&verdicts))
            .any(|(node, verdict)| self.decides(node) && verdict.difference().is_some());
        let is_checked = |key: PublicKey| {
            let mut judged = self.nodes.iter().zip(&verdicts);
            judged.any(|(one, verdict)| one.node.key == Some(key) && verdict.compared().is_some())
        };
        let validators_not_checked = self.newest_block().map(|block| {
            let validators = block.validators.iter();
            validators.filter(|one| !is_checked(one.public_key)).count()
        });
        RootComparison {
            height,
            validators_not_checked,
            differs,
            block: height.and_then(|height| self.block(height)).cloned(),
            nodes: self.nodes.iter().zip(verdicts).map(judged).collect(),
            added: self.added.clone(),
            validators: self.newest_block().map(|block| block.validators.clone()),
            certificate_fault,
            has_trust: self.options.certifier.is_some(),
        }
    }
}
