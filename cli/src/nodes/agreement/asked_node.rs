//! Asks one node for its state roots, and remembers the answers.

use super::{AnsweringNode, ComparisonRole, NodeToCompare, verdict::NodeClaims};
use client::{api, paths};
use ledger::{hash::StateRoot, text::secrets::without_passwords, units::Height};
use std::collections::BTreeMap;

pub(super) const NO_STATE: &str = "it has no state yet";

type RootAnswer = Result<StateRoot, String>;

pub(super) struct AskedNode {
    pub node: NodeToCompare,
    pub claims: NodeClaims,
    pub same_as: Option<String>,
    /// Why its attestation cannot show that it still agrees.
    pub doubt: Option<String>,
    /// The heights for which its API has returned no root, with the reasons.
    pub refusals: BTreeMap<Height, String>,
}

impl AskedNode {
    pub(super) fn new(node: NodeToCompare, earlier: &[Self], only_height: Option<Height>) -> Self {
        let mut claims = NodeClaims::default();
        let mut same_as = None;
        if let Ok(answer) = &node.answer {
            let is_same = |other: &&Self| other.answer().is_some_and(|other| other.is_same(answer));
            same_as = earlier
                .iter()
                .find(is_same)
                .map(|first| first.node.name.clone());
            let status = &answer.status;
            if only_height.is_none() {
                claims
                    .roots
                    .extend(status.state_root.map(|root| (status.height, root)));
            }
            claims.diverged_at =
                (answer.diverged_at()).filter(|at| only_height.is_none_or(|height| *at <= height));
            claims.is_witness = node.role == ComparisonRole::Selected && same_as.is_none();
        }
        Self {
            node,
            claims,
            same_as,
            doubt: None,
            refusals: BTreeMap::new(),
        }
    }

    pub(super) fn answer(&self) -> Option<&AnsweringNode> {
        self.node.answer.as_ref().ok()
    }

    pub(super) fn is_selected(&self) -> bool {
        self.node.role == ComparisonRole::Selected
    }

    /// Sends a request, unless the answer is recorded.
    pub(super) fn root(&self, height: Height) -> RootAnswer {
        let answer = self.node.answer.as_ref()?;
        match (self.claims.roots.get(&height), self.refusals.get(&height)) {
            (Some(root), _) => Ok(*root),
            (None, Some(why)) => Err(why.clone()),
            (None, None) => answer.root(height),
        }
    }

    pub(super) fn record(&mut self, height: Height, answer: RootAnswer) {
        match answer {
            Ok(root) => {
                self.claims.roots.insert(height, root);
            }
            Err(why) => {
                self.refusals.insert(height, why);
            }
        }
    }
}

impl AnsweringNode {
    /// The two nodes of a signer have one validator's key, and are still two.
    fn is_same(&self, other: &Self) -> bool {
        self.status.name == other.status.name && self.status.node_key() == other.status.node_key()
    }

    /// A diverged node halts before it commits the block whose root it cannot reproduce.
    fn diverged_at(&self) -> Option<Height> {
        let status = &self.status;
        status.alarm.as_ref()?;
        status.disputed.max(Some(status.height.next()))
    }

    /// Whether its status suggests that it has this block's header.
    pub(super) fn keeps(&self, height: Height) -> bool {
        let status = &self.status;
        height <= status.height
            && status
                .earliest_block
                .is_none_or(|first| first <= height.next())
    }

    pub(super) fn root(&self, height: Height) -> RootAnswer {
        let status = &self.status;
        if status.state_root.is_none() {
            return Err(NO_STATE.into());
        }
        match self
            .client
            .get_within::<api::Root>(&paths::root(&height), self.limit)
        {
            Ok(answer) => Ok(answer.root),
            Err(_) if status.height < height => {
                Err(format!("it has only reached height {}", status.height))
            }
            Err(error) => Err(without_passwords(&error.message)),
        }
    }
}
