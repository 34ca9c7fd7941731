//! The state roots of several nodes at one height, and whether they agree.

use super::status::common_root;
use crate::{
    api,
    failure::{Exit, Failure, Result},
};
use client::{Client, paths};
use ledger::{hash::StateRoot, units::Height};
use serde::Serialize;
use std::collections::BTreeSet;

#[derive(Clone, Debug, Serialize)]
pub struct Roots {
    pub height: Height,
    pub agree: bool,
    /// The common root. `None` if the nodes disagree.
    pub root: Option<StateRoot>,
    pub nodes: Vec<NodeRoot>,
    /// Nodes of the testnet that are not running or did not respond.
    pub missing: Vec<String>,
    /// Nodes that have a state, but no height in common with the others.
    pub not_compared: Vec<String>,
}

impl Roots {
    /// The names of the nodes that have this height.
    pub fn with_root(&self) -> BTreeSet<&str> {
        let nodes = self.nodes.iter().filter(|node| node.root.is_some());
        nodes.map(|node| node.name.as_str()).collect()
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct NodeRoot {
    pub name: String,
    /// `None` if the node does not have this height.
    pub root: Option<StateRoot>,
    /// Why `root` is `None`.
    pub why: Option<String>,
}

/// Compares the state roots at `height`, or else at the newest height of each node. Then it returns
/// a height at which they differ, or the one that most have. Nodes that do not respond are skipped.
///
/// # Errors
/// Exit code 5 if no node responds, 3 if none has the height.
pub fn compare(clients: &[Client], height: Option<Height>) -> Result<Roots> {
    let limit = std::time::Duration::from_secs(3);
    let mut answering = Vec::new();
    let mut last = None;
    for client in clients {
        match client.status(limit) {
            Ok(status) => answering.push((client, status)),
            Err(error) => last = Some(error.into()),
        }
    }
    let has_state = |status: &api::Status| status.spaces.is_empty() && status.state_root.is_some();
    let full: Vec<_> = answering
        .iter()
        .filter(|(_, status)| has_state(status))
        .collect();
    let clients: Vec<&Client> = answering.iter().map(|(client, _)| *client).collect();
    if let Some(height) = height {
        return compare_at(&clients, height);
    }
    let heights: BTreeSet<Height> = full.iter().map(|(_, status)| status.height).collect();
    let all = heights
        .into_iter()
        .map(|height| compare_at(&clients, height));
    let all = all.collect::<Result<Vec<Roots>>>()?;
    let shown = all
        .iter()
        .max_by_key(|roots| (!roots.agree, roots.with_root().len()));
    let Some(mut shown) = shown.cloned() else {
        let no_response = Failure::new(Exit::Unreachable, "unreachable", "no node is responding");
        return Err(last.unwrap_or(no_response));
    };
    // Nodes that have no height in common are compared through one that has a height of each.
    let mut compared = shown.with_root();
    for others in all.iter().chain(all.iter().rev()).map(Roots::with_root) {
        if !others.is_disjoint(&compared) {
            compared.extend(others);
        }
    }
    let names = full.iter().map(|(client, _)| client.name());
    shown.not_compared = names
        .filter(|name| !compared.contains(name))
        .map(str::to_owned)
        .collect();
    Ok(shown)
}

fn compare_at(clients: &[&Client], height: Height) -> Result<Roots> {
    let mut nodes = Vec::new();
    for client in clients {
        let name = client.name().to_owned();
        nodes.push(match client.get::<api::Root>(&paths::root(&height)) {
            Ok(answer) => NodeRoot {
                name,
                root: Some(answer.root),
                why: None,
            },
            Err(failure) => NodeRoot {
                name,
                root: None,
                why: Some(failure.message),
            },
        });
    }
    let known: Vec<StateRoot> = nodes.iter().filter_map(|n| n.root).collect();
    if known.is_empty() {
        let why = nodes.iter().find_map(|n| n.why.clone()).unwrap_or_default();
        return Err(Failure::not_found(format!(
            "no node has the state root of height {height}: {why}"
        ))
        .help(
            "check the current heights with `tintype testnet status`; old state roots are not kept",
        ));
    }
    let root = common_root(&known);
    Ok(Roots {
        height,
        agree: root.is_some(),
        root,
        nodes,
        missing: Vec::new(),
        not_compared: Vec::new(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake_node::{node, status};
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
        assert!(compare(&nodes, None).unwrap().not_compared.is_empty());
    }
}
