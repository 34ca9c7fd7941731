//! Words verdicts in one way for all commands.

use super::{NodeVerdict, RootReference, RootSource, RootVerdict};
use crate::{
    output::table::{counted, grouped, short},
    testnet::create::now,
};
use client::age_text;
use std::time::Duration;

const NAMES_MAX: usize = 5;

/// A node's name with its verdict.
pub type NamedVerdict<'a> = (&'a str, &'a NodeVerdict);

/// For example `a, b`, or `a, b, c and 97 more`.
pub fn names(all: &[&str]) -> String {
    if all.len() <= NAMES_MAX {
        return all.join(", ");
    }
    let (shown, rest) = all.split_at(3);
    format!("{} and {} more", shown.join(", "), rest.len())
}

/// Each text once, after the nodes that have it.
pub fn nodes_by_text<'a, T: AsRef<str>>(
    texts: impl IntoIterator<Item = (&'a str, T)>,
) -> Vec<(Vec<&'a str>, T)> {
    let mut groups: Vec<(Vec<&str>, T)> = Vec::new();
    for (name, text) in texts {
        match groups
            .iter_mut()
            .find(|(_, known)| known.as_ref() == text.as_ref())
        {
            Some((group, _)) => group.push(name),
            None => groups.push((vec![name], text)),
        }
    }
    groups
}

/// Like [`nodes_by_text`], with the nodes as [`names`].
pub fn by_text<'a, T: AsRef<str>>(
    texts: impl IntoIterator<Item = (&'a str, T)>,
) -> Vec<(String, T)> {
    let groups = nodes_by_text(texts).into_iter();
    groups.map(|(group, text)| (names(&group), text)).collect()
}

/// For an error message: the first few texts, each after the names of its nodes.
pub fn reasons<'a, T: AsRef<str>>(texts: impl IntoIterator<Item = (&'a str, T)>) -> String {
    let groups = by_text(texts);
    let shown = groups.iter().take(NAMES_MAX);
    let mut parts =
        Vec::from_iter(shown.map(|(names, text)| format!("{names}: {}", text.as_ref())));
    if groups.len() > NAMES_MAX {
        parts.push(format!("and {} more", groups.len() - NAMES_MAX));
    }
    parts.join("; ")
}

/// For an error message: how each node differs.
pub fn causes(nodes: &[NamedVerdict<'_>]) -> String {
    reasons(
        nodes
            .iter()
            .filter_map(|(name, verdict)| Some((*name, verdict.cause()?))),
    )
}

/// Names the nodes that differ. `None` if none does.
pub fn difference(nodes: &[NamedVerdict<'_>]) -> Option<String> {
    let (differing, roots): (Vec<&str>, Vec<_>) = (nodes.iter())
        .filter_map(|(name, verdict)| Some((*name, *verdict.result.difference()?)))
        .unzip();
    let first = roots.iter().min_by_key(|one| one.height)?;
    let reference = match (first.compared_with, first.expected_root) {
        (RootReference::Nodes, None) => "each other",
        (RootReference::Nodes, Some(_)) => "the other nodes",
        _ => "the certified state",
    };
    let verb = if differing.len() == 1 {
        "differs"
    } else {
        "differ"
    };
    let mut text = format!(
        "{} {verb} from {reference} at height {}",
        names(&differing),
        grouped(first.height.0)
    );
    if roots.iter().any(|one| one.height != first.height) {
        text += " or later";
    }
    Some(text)
}

/// One line about all nodes, which begins with those that differ or are unknown.
pub fn headline(nodes: &[NamedVerdict<'_>], has_trust: bool) -> String {
    let mut parts = Vec::from_iter(difference(nodes));
    let unknown: Vec<&str> = (nodes.iter())
        .filter(|(_, verdict)| verdict.result.compared().is_none())
        .map(|(name, _)| *name)
        .collect();
    match unknown[..] {
        [] => {}
        [one] => parts.push(format!("the state of {one} is unknown")),
        _ => parts.push(format!("the states of {} are unknown", names(&unknown))),
    }
    let agreeing = Vec::from_iter(nodes.iter().filter(|(_, verdict)| verdict.agrees()));
    let reference = if !has_trust {
        ""
    } else if !agreeing
        .iter()
        .all(|(_, verdict)| verdict.agrees_with_certificate())
    {
        ", but without a certificate"
    } else if parts.is_empty() {
        " with the certified state"
    } else {
        ""
    };
    match agreeing[..] {
        [] => {}
        [(name, _)] => parts.push(format!("{name} agrees{reference}")),
        _ if parts.is_empty() => parts.push(format!("all nodes agree{reference}")),
        _ => parts.push(format!(
            "{} of {} nodes agree{reference}",
            agreeing.len(),
            nodes.len()
        )),
    }
    if !has_trust {
        parts.push("no certificate was checked".into());
    }
    parts.join("; ")
}

/// The lowest height at which a node agrees, with its age. `None` if no node agrees.
pub fn oldest_evidence(nodes: &[NamedVerdict<'_>]) -> Option<String> {
    let (height, oldest) = (nodes.iter())
        .filter(|(_, verdict)| verdict.agrees())
        .filter_map(|(_, verdict)| Some((verdict.result.compared()?.height, verdict)))
        .min_by_key(|(height, _)| *height)?;
    Some(format!(
        "height {}, {} old",
        grouped(height.0),
        oldest.age()
    ))
}

impl NodeVerdict {
    const fn word(&self) -> &'static str {
        match self.result {
            RootVerdict::Agrees(_) => "agrees",
            RootVerdict::Differs(_) => "DIFFERS",
            RootVerdict::Unknown { .. } => "unknown",
        }
    }

    /// Orders the nodes that differ first, and those that agree last.
    pub const fn rank(&self) -> u8 {
        match self.result {
            RootVerdict::Differs(_) => 0,
            RootVerdict::Unknown { .. } => 1,
            RootVerdict::Agrees(_) => 2,
        }
    }

    /// For example `agrees at 104`.
    pub fn summary(&self) -> String {
        match self.result.compared() {
            Some(compared) => format!("{} at {}", self.word(), grouped(compared.height.0)),
            None => self.word().into(),
        }
    }

    /// What the verdict rests on and how old that is, or why it is unknown.
    pub fn evidence(&self) -> String {
        let Some(compared) = self.result.compared() else {
            return self.why.clone().unwrap_or_default();
        };
        let source = match (compared.evidence, compared.compared_with) {
            // The node has halted, so its own height does not tell the age.
            (_, RootReference::Alarm) if self.block_time.is_none() => return "its alarm".into(),
            (_, RootReference::Alarm) => "its alarm",
            (RootSource::Api, _) => "its API",
            (RootSource::Attestation, _) => "its attestation",
        };
        format!("{source}, {} old", self.age())
    }

    fn age(&self) -> String {
        match self.block_time {
            Some(time) => age_text(Duration::from_millis(now().0.saturating_sub(time.0))),
            None => counted(self.age_blocks.unwrap_or_default(), "block"),
        }
    }

    /// Says how the node's root differs. `None` if it does not.
    pub fn cause(&self) -> Option<String> {
        let compared = self.result.difference()?;
        let height = grouped(compared.height.0);
        let Some(root) = compared.root.map(|root| short(&root)) else {
            return Some(format!("it cannot reproduce the certified block {height}"));
        };
        let expected = match (compared.compared_with, compared.expected_root) {
            (RootReference::Nodes, Some(root)) => format!("the other nodes have {}", short(&root)),
            (RootReference::Nodes, None) => "other nodes have another".to_owned(),
            (_, Some(root)) => format!("the validators certified {}", short(&root)),
            (_, None) => "the validators certified another".to_owned(),
        };
        Some(format!(
            "its state root at height {height} is {root}, but {expected}"
        ))
    }
}
