//! The state roots of several nodes at one height, and whether they agree.

use super::{
    KnownNode, OTHER_CHAIN_HELP, REMOTE_TIMEOUT, Selection,
    agreement::{
        self, ComparisonOptions, ComparisonRole, JudgedNode, NodeToCompare, NodeVerdict,
        RootComparison, RootVerdict, UnknownReason, text::NamedVerdict,
    },
    ask_all, none_answers,
    others::OtherNode,
    status::NetworkStatus,
};
use crate::failure::{Failure, Result};
use client::{Client, api::ProblemKind};
use ledger::{
    hash::{Address, StateRoot},
    units::Height,
};
use serde::Serialize;

#[derive(Clone, Debug, Serialize)]
pub struct Roots {
    pub height: Height,
    pub agree: bool,
    /// The common root. `None` if the nodes disagree.
    pub root: Option<StateRoot>,
    pub nodes: Vec<NodeRoot>,
    /// The names of `left_out`.
    pub missing: Vec<String>,
    /// Nodes that are not running, did not respond or run another chain.
    pub left_out: Vec<LeftOutNode>,
    /// Nodes that answer, but lack a state, a valid certificate or a height in common with the others.
    pub not_compared: Vec<String>,
    /// The further validators and members, which need not answer.
    pub others: Vec<OtherNode>,
    /// The number of validators whose roots were not compared. `None` if no block is certified.
    pub validators_not_checked: Option<usize>,
    /// `None` if there is nothing to trust, or no node has a valid one for this height.
    pub certificate: Option<CertifiedRoot>,
    /// Describes a false certificate, or two valid ones for one height.
    pub certificate_fault: Option<String>,
    /// Whether there is a genesis or a block to verify certificates with.
    #[serde(skip)]
    pub has_trust: bool,
    /// A node's report that a validator differs. It is the only evidence if that node has
    /// long pruned the height.
    #[serde(skip)]
    pub reported_dispute: Option<String>,
}

/// A state root that a quorum has signed.
#[derive(Clone, Debug, Serialize)]
pub struct CertifiedRoot {
    pub height: Height,
    pub root: StateRoot,
    /// The names of the validators whose signatures the certificate contains.
    pub signers: Vec<String>,
    #[serde(skip)]
    pub signer_addresses: Vec<Address>,
}

impl Roots {
    /// The verdicts on all nodes, whether they answer or not.
    pub fn verdicts(&self) -> Vec<NamedVerdict<'_>> {
        let nodes = self.nodes.iter().map(|node| (&*node.name, &node.verdict));
        nodes
            .chain(
                self.left_out
                    .iter()
                    .map(|node| (&*node.name, &node.verdict)),
            )
            .chain(self.others.iter().map(|node| (&*node.name, &node.verdict)))
            .collect()
    }

    /// The number of nodes that have this height. One with two URLs counts once.
    pub fn distinct(&self) -> usize {
        let counts = |node: &&NodeRoot| node.root.is_some() && node.same_as.is_none();
        self.nodes.iter().filter(counts).count()
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct NodeRoot {
    pub name: String,
    /// `None` if the node does not have this height.
    pub root: Option<StateRoot>,
    /// Why `root` is `None`.
    pub why: Option<String>,
    /// If `root` is `None`: another height at which the node agrees with others, and its root there.
    pub agrees_at: Option<RootAt>,
    /// The node's newest height.
    pub latest: Height,
    /// Whether the node has halted because its state up to this height differs from the certified one.
    pub diverged: bool,
    /// An earlier node of the list that reports the same name and key.
    pub same_as: Option<String>,
    pub verdict: NodeVerdict,
}

#[derive(Clone, Copy, Debug, Serialize)]
#[non_exhaustive]
pub struct RootAt {
    pub height: Height,
    pub root: StateRoot,
}

#[derive(Clone, Debug, Serialize)]
pub struct LeftOutNode {
    pub name: String,
    pub why: String,
    pub verdict: NodeVerdict,
    #[serde(skip)]
    pub has_other_chain: bool,
}

/// Also names the nodes that the survey of `selection` has left out.
///
/// # Errors
/// Like [`compare`].
pub fn of_survey(
    status: &NetworkStatus,
    selection: &Selection,
    is_height_given: bool,
) -> Result<Roots> {
    let (mut left_out, mut failures) = (Vec::new(), Vec::new());
    for (node, judged) in status.nodes.iter().zip(&status.comparison.nodes) {
        let Err(why) = &judged.node.answer else {
            continue;
        };
        let name = judged.node.name.clone();
        let has_other_chain = node.other_chain_text(status.chain_id).is_some();
        failures.push(match has_other_chain {
            true => Failure::failed("other_chain", format!("{name} {why}")).help(OTHER_CHAIN_HELP),
            false => node.silence(),
        });
        left_out.push(LeftOutNode {
            name,
            why: why.clone(),
            verdict: judged.verdict.clone(),
            has_other_chain,
        });
    }
    if status.running().next().is_none() && !selection.has_remotes() && !selection.is_given {
        return Err(selection.none_running());
    }
    if failures.len() == status.nodes.len() {
        return Err(none_answers(&failures));
    }
    Ok(Roots {
        missing: left_out.iter().map(|node| node.name.clone()).collect(),
        left_out,
        others: status.others.clone(),
        ..report(&status.comparison, is_height_given)?
    })
}

/// Compares the nodes with each other, at `height` or else at the newest height of each. It checks
/// no certificate, and skips nodes that do not respond.
///
/// # Errors
/// Exit code 5 if no node responds, 3 if none has the height.
pub fn compare(clients: &[Client], height: Option<Height>) -> Result<Roots> {
    let answers = ask_all(clients, |client| {
        KnownNode::Remote(client.clone()).answer(REMOTE_TIMEOUT)
    });
    if answers.iter().all(Result::is_err) {
        let failures: Vec<Failure> = answers.into_iter().filter_map(Result::err).collect();
        return Err(none_answers(&failures));
    }
    let nodes = answers
        .into_iter()
        .flatten()
        .map(|answer| NodeToCompare::answering(answer, ComparisonRole::Selected));
    let options = ComparisonOptions {
        height,
        ..ComparisonOptions::default()
    };
    report(
        &agreement::compare(nodes.collect(), options),
        height.is_some(),
    )
}

/// The part of the report that is about the nodes that answer.
fn report(comparison: &RootComparison, is_height_given: bool) -> Result<Roots> {
    let answering = || {
        comparison
            .nodes
            .iter()
            .filter(|judged| judged.node.answer.is_ok())
    };
    let Some(height) = comparison.height else {
        let without = |judged: &JudgedNode| {
            Failure::failed(
                "unreachable",
                format!("{} has no state root", judged.node.name),
            )
            .help("run `tintype status` to check whether it is synced")
        };
        return Err(none_answers(&Vec::from_iter(answering().map(without))));
    };
    let nodes = Vec::from_iter(answering().filter_map(|judged| node_root(judged, height)));
    let root = nodes.iter().find_map(|node| node.root);
    // A diverged node differs at all later heights, but only at those that exist.
    if root.is_none() && (is_height_given || !comparison.differs) {
        let why = nodes.iter().find_map(|n| n.why.clone()).unwrap_or_default();
        return Err(Failure::not_found(format!(
            "no node has the state root of height {height}: {why}"
        ))
        .help("check the current heights with `tintype status`; old state roots are not kept"));
    }
    let is_not_compared = |judged: &&JudgedNode| {
        let has_all_spaces =
            (judged.node.answer.as_ref()).is_ok_and(|answer| answer.status.spaces.is_empty());
        match judged.verdict.result {
            RootVerdict::Differs(_) => false,
            RootVerdict::Unknown {
                reason: UnknownReason::NoCertificate,
            } => true,
            _ if is_height_given => false,
            RootVerdict::Unknown {
                reason: UnknownReason::NoRoot,
            } => true,
            _ => has_all_spaces && !judged.is_linked,
        }
    };
    Ok(Roots {
        height,
        agree: !comparison.differs,
        root: root.filter(|_| !comparison.differs),
        nodes,
        missing: Vec::new(),
        left_out: Vec::new(),
        not_compared: answering()
            .filter(is_not_compared)
            .map(|judged| judged.node.name.clone())
            .collect(),
        others: Vec::new(),
        validators_not_checked: comparison.validators_not_checked,
        certificate: comparison.block.as_ref().map(|block| CertifiedRoot {
            height,
            root: block.header.state_root,
            signers: Vec::new(),
            signer_addresses: block
                .certificate
                .signatures
                .iter()
                .map(|vote| vote.validator)
                .collect(),
        }),
        certificate_fault: comparison.certificate_fault.clone(),
        has_trust: comparison.has_trust,
        reported_dispute: answering()
            .find_map(reported_dispute)
            .filter(|_| !is_height_given),
    })
}

fn reported_dispute(judged: &JudgedNode) -> Option<String> {
    let (name, status) = (&judged.node.name, &judged.node.answer.as_ref().ok()?.status);
    let mut problems = status.problem_details.iter();
    let problem = problems.find(|problem| problem.kind == ProblemKind::RootDiffers)?;
    Some(format!("{name} reports that {problem}"))
}

fn node_root(judged: &JudgedNode, height: Height) -> Option<NodeRoot> {
    let status = &judged.node.answer.as_ref().ok()?.status;
    let agrees_at = match judged.verdict.result {
        RootVerdict::Agrees(other) if judged.root.is_err() => other.root.map(|root| RootAt {
            height: other.height,
            root,
        }),
        _ => None,
    };
    let agreement = agrees_at.map(|other| format!("agrees at height {}", other.height));
    Some(NodeRoot {
        name: judged.node.name.clone(),
        root: judged.root.clone().ok(),
        why: agreement.or_else(|| judged.root.clone().err()),
        agrees_at,
        latest: status.height,
        diverged: status.alarm.is_some()
            && (judged.verdict.result.difference()).is_some_and(|own| own.height <= height),
        same_as: judged.same_as.clone(),
        verdict: judged.verdict.clone(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nodes::fake_node::{node, status};
    use serde_json::json;
    use std::ops::RangeInclusive;

    /// A node that has these heights, and from `forks_at` on other roots. It believes that it lags.
    fn with(name: &'static str, heights: RangeInclusive<u64>, forks_at: u64) -> Client {
        node(name, move |path| match path.strip_prefix("/v1/roots/") {
            Some(height) => {
                let height = height.parse().ok().filter(|h| heights.contains(h))?;
                let root = StateRoot([u8::from(height >= forks_at); 32]);
                Some(json!({"name": name, "height": height, "root": root}))
            }
            None => {
                let mut status = status(name, *heights.end(), name == "a", &[]);
                status["state_root"] = json!(StateRoot([u8::from(*heights.end() >= forks_at); 32]));
                status["sync"] = json!(client::api::SyncProgress::default());
                Some(status)
            }
        })
    }

    #[test]
    fn a_fork_is_found_between_nodes_at_different_heights() {
        let nodes = [
            with("a", 1..=30, 99),
            with("b", 1..=12, 8),
            with("c", 1..=5, 8),
        ];
        let roots = compare(&nodes, None).unwrap();
        assert_eq!((roots.agree, roots.height), (false, Height(12)));
    }

    #[test]
    fn a_node_without_blocks_is_not_told_that_the_others_are_behind() {
        let nodes = [
            with("a", 20..=30, 99),
            with("b", 20..=30, 99),
            with("c", 0..=0, 99),
        ];
        let roots = compare(&nodes, None).unwrap();
        assert_eq!(
            roots.nodes[2].verdict.why.as_deref(),
            Some("it has no block yet")
        );
    }

    #[test]
    fn a_node_without_a_common_height_is_named() {
        let mut nodes = vec![
            with("a", 20..=30, 99),
            with("b", 20..=31, 99),
            with("c", 1..=5, 99),
        ];
        assert_eq!(compare(&nodes, None).unwrap().not_compared, ["c"]);
        nodes.push(with("d", 1..=25, 99));
        let roots = compare(&nodes, None).unwrap();
        assert!(roots.not_compared.is_empty());
        assert_eq!(
            (roots.height, roots.nodes[2].agrees_at.unwrap().height),
            (Height(25), Height(5))
        );
    }
}
