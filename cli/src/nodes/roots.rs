//! The state roots of several nodes at one height, and whether they agree.

use super::{
    KnownNode, REMOTE_TIMEOUT, Selection, ask_all, chain_of, none_answers, other_chain_text,
    others::{self, OtherNode},
};
use crate::{
    failure::{Failure, Result},
    testnet::process::{ProcessState, process_state},
};
use client::{Client, api, paths};
use ledger::{
    hash::{ChainId, StateRoot},
    text::secrets::without_passwords,
    units::Height,
};
use serde::Serialize;
use std::collections::BTreeSet;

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
    /// Nodes that have a state, but no height in common with the others.
    pub not_compared: Vec<String>,
    /// The further validators and members, which decide no exit code.
    pub others: Vec<OtherNode>,
    /// Set if only one node answers, and is compared with this instead.
    pub certificate: Option<CertifiedRoot>,
}

/// A state root that a quorum has signed.
#[derive(Clone, Debug, Serialize)]
pub struct CertifiedRoot {
    pub height: Height,
    pub root: StateRoot,
    /// The names of the validators whose signatures the certificate contains.
    pub signers: Vec<String>,
}

impl Roots {
    /// The names of the nodes that have this height.
    pub fn with_root(&self) -> BTreeSet<&str> {
        let nodes = self.nodes.iter().filter(|node| node.root.is_some());
        nodes.map(|node| node.name.as_str()).collect()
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
    /// Whether the node has halted because its state at this height differs from the certified one.
    pub diverged: bool,
    /// An earlier node of the list that reports the same name and key.
    pub same_as: Option<String>,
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
    #[serde(skip)]
    pub has_other_chain: bool,
}

/// [`compare`] for the nodes of a selection. It names those that it leaves out.
pub fn compare_nodes(selection: &Selection, height: Option<Height>) -> Result<Roots> {
    let answers = ask_all(&selection.nodes, |node| {
        let client = node.client()?;
        node.status(&client, REMOTE_TIMEOUT)
            .map(|answer| (client, answer))
    });
    let own_absence = answers
        .first()
        .and_then(|own| Some(own.as_ref().ok()?.1.absence.clone()));
    let mut hidden = Vec::new();
    let found: Vec<ChainId> = answers
        .iter()
        .flatten()
        .map(|(_, answer)| answer.status.chain_id)
        .collect();
    let own = selection.has_remotes().then(|| chain_of(&selection.dir));
    let Some(chain) = selection.expected_chain(own.transpose()?.flatten(), &found) else {
        let failures: Vec<Failure> = answers.into_iter().filter_map(Result::err).collect();
        return Err(match selection.has_remotes() || selection.is_given {
            true => none_answers(&failures),
            false => selection.none_running(),
        });
    };
    let (mut answering, mut left_out, mut failures) = (Vec::new(), Vec::new(), Vec::new());
    for (node, answer) in selection.nodes.iter().zip(answers) {
        let name = without_passwords(node.name());
        if let (Err(failure), Some(absence)) = (&answer, &own_absence)
            && !selection.is_given
            && !others::has_just_left(node, selection)
            && let Some(other) = OtherNode::if_hidden(node, failure, absence, true)
        {
            hidden.push(other);
            continue;
        }
        let (why, failure) = match answer.map(|(client, answer)| (client, with_node_key(answer))) {
            Ok((client, status)) if status.chain_id == chain => {
                answering.push((client, status));
                continue;
            }
            Ok((_, status)) => {
                let why = other_chain_text(status.chain_id, chain);
                let failure = Failure::failed("other_chain", format!("{name} {why}"));
                (why, failure)
            }
            Err(failure) => (why_silent(node, &failure), failure),
        };
        left_out.push(LeftOutNode {
            name,
            why,
            has_other_chain: failure.code == "other_chain",
        });
        failures.push(failure);
    }
    if answering.is_empty() {
        return Err(none_answers(&failures));
    }
    let roots = compare_answering(&answering, height)?;
    let reference = answering
        .first()
        .map(|(client, status)| (client, status.height));
    Ok(Roots {
        others: [hidden, others::ask(&selection.others, reference)].concat(),
        missing: left_out.iter().map(|node| node.name.clone()).collect(),
        left_out,
        ..roots
    })
}

fn why_silent(node: &KnownNode, failure: &Failure) -> String {
    match node.member().map(process_state) {
        Some(ProcessState::Stopped) => "stopped".into(),
        Some(ProcessState::Paused) => "paused".into(),
        Some(ProcessState::Running) => "not responding".into(),
        None => without_passwords(&failure.message),
    }
}

/// Compares the state roots at `height`, or else at the newest height of each node. Then it returns
/// a height at which they differ, or the one that most have. Nodes that do not respond are skipped.
///
/// # Errors
/// Exit code 5 if no node responds, 3 if none has the height.
pub fn compare(clients: &[Client], height: Option<Height>) -> Result<Roots> {
    let answers = ask_all(clients, answer_of);
    let answering: Vec<_> = answers.iter().flatten().cloned().collect();
    if answering.is_empty() {
        let failures: Vec<Failure> = answers.into_iter().filter_map(Result::err).collect();
        return Err(none_answers(&failures));
    }
    compare_answering(&answering, height)
}

fn answer_of(client: &Client) -> Result<(Client, api::Status)> {
    let answer = client.get_within(paths::STATUS, REMOTE_TIMEOUT)?;
    Ok((client.clone(), with_node_key(answer)))
}

/// The two nodes of a signer have one validator's key, and are still two.
fn with_node_key(answer: api::StatusDocument) -> api::Status {
    api::Status {
        public_key: answer.node_key(),
        ..answer.status
    }
}

fn compare_answering(nodes: &[(Client, api::Status)], height: Option<Height>) -> Result<Roots> {
    if let Some(height) = height {
        return compare_at(nodes, height);
    }
    let has_state = |status: &api::Status| status.spaces.is_empty() && status.state_root.is_some();
    let full = || nodes.iter().filter(|(_, status)| has_state(status));
    // A node that follows some spaces has only the heights of snapshots.
    let with_root = nodes
        .iter()
        .filter(|(_, status)| status.state_root.is_some());
    let mut heights: BTreeSet<Height> = with_root.map(|(_, status)| status.height).collect();
    // A diverged node halts before it commits the height at which its root differs.
    let diverged = nodes.iter().filter(|(_, status)| status.alarm.is_some());
    heights.extend(diverged.filter_map(|(_, status)| status.disputed));
    // A node may have pruned its height, or stopped, since its status.
    let all: Vec<Roots> = heights
        .into_iter()
        .flat_map(|h| compare_at(nodes, h))
        .collect();
    let shown = all
        .iter()
        .filter(|roots| !roots.agree || full().any(|(_, status)| status.height == roots.height))
        .max_by_key(|roots| (!roots.agree, roots.with_root().len()));
    let Some(mut shown) = shown.cloned() else {
        let without = |(client, _): &(Client, _)| {
            Failure::failed(
                "unreachable",
                format!("{} has no state root", client.name()),
            )
            .help("run `tintype status` to check whether it is synced")
        };
        return Err(none_answers(&nodes.iter().map(without).collect::<Vec<_>>()));
    };
    // Nodes that have no height in common are compared through one that has a height of each.
    let mut compared = shown.with_root();
    for others in all.iter().chain(all.iter().rev()).map(Roots::with_root) {
        if !others.is_disjoint(&compared) {
            compared.extend(others);
        }
    }
    let names = full().map(|(client, _)| without_passwords(client.name()));
    shown.not_compared = names
        .filter(|name| !compared.contains(name.as_str()))
        .collect();
    for (index, node) in shown.nodes.iter_mut().enumerate() {
        let mut agreed = all
            .iter()
            .rev()
            .filter(|roots| roots.agree && roots.distinct() > 1);
        if node.root.is_none() && !shown.not_compared.contains(&node.name) {
            node.agrees_at = agreed.find_map(|Roots { height, nodes, .. }| {
                Some(RootAt {
                    height: *height,
                    root: nodes[index].root?,
                })
            });
        }
        if let Some(RootAt { height, .. }) = node.agrees_at {
            node.why = Some(format!("agrees at height {height}"));
        }
    }
    Ok(shown)
}

fn compare_at(answering: &[(Client, api::Status)], height: Height) -> Result<Roots> {
    let nodes = ask_all(answering, |(client, status)| {
        let root = client.get::<api::Root>(&paths::root(&height));
        let is_same = |(_, other): &&(Client, api::Status)| {
            (&other.name, other.public_key) == (&status.name, status.public_key)
        };
        let first = answering
            .iter()
            .find(is_same)
            .map(|(first, _)| first.name());
        NodeRoot {
            name: without_passwords(client.name()),
            root: root.as_ref().ok().map(|answer| answer.root),
            why: root.err().map(|error| match status.height < height {
                true => format!("it has only reached height {}", status.height),
                false => without_passwords(&error.message),
            }),
            agrees_at: None,
            latest: status.height,
            diverged: status.alarm.is_some() && status.disputed == Some(height),
            same_as: first
                .filter(|first| *first != client.name())
                .map(without_passwords),
        }
    });
    let known: Vec<StateRoot> = nodes.iter().filter_map(|n| n.root).collect();
    if known.is_empty() {
        let why = nodes.iter().find_map(|n| n.why.clone()).unwrap_or_default();
        return Err(Failure::not_found(format!(
            "no node has the state root of height {height}: {why}"
        ))
        .help("check the current heights with `tintype status`; old state roots are not kept"));
    }
    let root = common_root(&known);
    Ok(Roots {
        height,
        agree: root.is_some(),
        root,
        nodes,
        missing: Vec::new(),
        left_out: Vec::new(),
        not_compared: Vec::new(),
        others: Vec::new(),
        certificate: None,
    })
}

pub(super) fn common_root(roots: &[StateRoot]) -> Option<StateRoot> {
    let first = roots.first()?;
    roots.iter().all(|root| root == first).then_some(*first)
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
                status["state_root"] = json!(StateRoot([0; 32]));
                status["sync"] = json!(api::SyncProgress::default());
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
