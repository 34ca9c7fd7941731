//! `tintype verify roots`: compares the state roots of all nodes, and names those that it could not.

use super::certified_root;
use crate::{
    failure::{Exit, Failure, Result},
    nodes::{
        KnownNode, Selection,
        context::Context,
        others,
        roots::{NodeRoot, Roots, compare_nodes},
    },
    output::table::{counted, table},
};
use ledger::{text::secrets::without_passwords, units::Height};
use std::time::Duration;

/// How long the other nodes get for a block that one node has just committed.
const NEW_BLOCK_DELAY: Duration = Duration::from_secs(2);
/// A busy chain makes a few blocks while its nodes are asked.
const BEHIND_BLOCKS_MIN: u64 = 20;

/// # Errors
/// Exit code 4 if nodes disagree or cannot be compared, 5 if one does not answer. The nodes of a
/// testnet are stopped at will, so those are only named.
pub fn run(context: &Context, height: Option<Height>) -> Result {
    let selection = context.selection()?;
    let is_alone = |roots: &Roots| has_several(&selection, roots) && roots.distinct() < 2;
    let mut roots = compare_nodes(&selection, height)?;
    if is_alone(&roots) && roots.nodes.len() > 1 {
        std::thread::sleep(NEW_BLOCK_DELAY);
        roots = compare_nodes(&selection, height)?;
    }
    if roots.distinct() == 1 {
        compare_with_certificate(context, &selection, &mut roots);
    }
    let Some(failure) = failure(&selection, &roots, is_alone(&roots)) else {
        context.out.result(&roots, || text(&roots));
        return Ok(());
    };
    context.out.text(&text(&roots));
    let has_compared = roots.distinct() > 1 || roots.certificate.is_some();
    roots.agree &= failure.exit == Exit::Unreachable && has_compared;
    Err(failure.with_details(&roots))
}

fn compare_with_certificate(context: &Context, selection: &Selection, roots: &mut Roots) {
    let Some(only) = roots.nodes.iter().find(|node| node.root.is_some()) else {
        return;
    };
    let is_it = |node: &&KnownNode| without_passwords(node.name()) == only.name;
    let client = selection
        .nodes
        .iter()
        .find(is_it)
        .and_then(|node| node.client().ok());
    roots.certificate =
        client.and_then(|client| certified_root::fetch(context, &client, roots.height));
    let differs = roots
        .certificate
        .iter()
        .any(|certified| Some(certified.root) != only.root);
    // A diverged node does not store the certificate that it has failed to match.
    if differs || only.diverged {
        roots.agree = false;
        roots.root = None;
    }
}

/// Whether more than one node is expected to have the whole state.
fn has_several(selection: &Selection, roots: &Roots) -> bool {
    let follows_chain = |node: &&KnownNode| {
        let config = node.member().and_then(|member| member.dir.config().ok());
        let is_hidden = roots.others.iter().any(|other| other.name == node.name());
        !is_hidden && config.is_none_or(|config| config.sync.spaces.is_empty())
    };
    selection.nodes.iter().filter(follows_chain).count() > 1
}

fn failure(selection: &Selection, roots: &Roots, is_alone: bool) -> Option<Failure> {
    let height = roots.height;
    let reasons: Vec<String> = (roots.left_out.iter())
        .map(|node| format!("{}: {}", node.name, node.why))
        .collect();
    let reasons = reasons.join("; ");
    let catch_up =
        "start the other nodes or let them catch up; `tintype status` shows their heights";
    if !roots.agree {
        let help = help_for_difference(selection, roots);
        let message = format!("state roots differ at height {height}");
        return Some(Failure::new(Exit::Disagreement, "roots_differ", message).help(help));
    }
    if roots.left_out.iter().any(|node| node.has_other_chain) {
        let help = "check its URL with `tintype remote list`, and its genesis.json";
        let message = format!("not compared: {reasons}");
        return Some(Failure::new(Exit::Disagreement, "other_chain", message).help(help));
    }
    // A validator that was found and does not answer is no reason to report a disagreement.
    let lacks_answers =
        !reasons.is_empty() && selection.nodes.iter().any(|node| node.found().is_some());
    if is_alone && !lacks_answers {
        let mut message = format!("nothing was compared: only one node has height {height}");
        message.extend((!reasons.is_empty()).then(|| format!("; {reasons}")));
        return Some(Failure::new(Exit::Disagreement, "not_compared", message).help(catch_up));
    }
    let has_compared = roots.distinct() > 1
        || roots.certificate.is_some()
        || roots.others.iter().any(|other| other.agrees.is_some());
    if !has_compared && !lacks_answers && roots.others.iter().any(|other| other.validator) {
        let message = format!(
            "nothing was compared: no other node answers, and no certificate of height {height} can be verified"
        );
        return Some(
            Failure::new(Exit::Disagreement, "not_compared", message)
                .help("see `tintype status`, or name other nodes with --node"),
        );
    }
    if !roots.not_compared.is_empty() {
        let names = roots.not_compared.join(", ");
        let message = format!("no height in common with the other nodes: {names}");
        return Some(Failure::new(Exit::Disagreement, "not_compared", message).help(catch_up));
    }
    let is_needed = |node: &KnownNode| {
        let may_stop = matches!(node, KnownNode::OfTestnet(_)) && !selection.is_given;
        !may_stop && roots.missing.iter().any(|name| name == node.name())
    };
    selection.nodes.iter().any(is_needed).then(|| {
        let (agreeing, all) = (roots.with_root().len(), selection.nodes.len());
        let message = format!("only {agreeing} of {all} nodes were compared; {reasons}");
        Failure::unreachable(message).help("start the node, or name the others with --node")
    })
}

fn help_for_difference(selection: &Selection, roots: &Roots) -> String {
    let diverged = roots.nodes.iter().find(|node| node.diverged);
    let healthy = roots
        .nodes
        .iter()
        .find(|node| !node.diverged && node.root.is_some());
    let (Some(diverged), Some(healthy)) = (diverged, healthy) else {
        return "compare the states with `tintype diff NODE NODE`, and check a node's blocks with `tintype verify ledger NAME`".into();
    };
    format!(
        "list the differences with `tintype diff {} {}`, and then {}",
        healthy.name,
        diverged.name,
        selection.repair_advice(&diverged.name)
    )
}

fn text(roots: &Roots) -> String {
    let newest = roots.nodes.iter().map(|node| node.latest).max();
    let row = |node: &NodeRoot| {
        let behind = newest.unwrap_or_default().0 - node.latest.0;
        let behind = (behind >= BEHIND_BLOCKS_MIN).then(|| counted(behind, "block") + " behind");
        let twin = node.same_as.as_ref();
        let twin = twin.map(|other| format!("the same node as {other}"));
        let diverged = node.diverged.then(|| "has diverged".to_owned());
        let notes: Vec<String> = [diverged, node.why.clone(), behind, twin]
            .into_iter()
            .flatten()
            .collect();
        let root = node.root.or(node.agrees_at.map(|other| other.root));
        let root = root.map_or("-".into(), |root| root.to_string());
        vec![node.name.clone(), root, notes.join("; ")]
    };
    let mut rows: Vec<Vec<String>> = roots.nodes.iter().map(row).collect();
    let left_out = roots.left_out.iter();
    rows.extend(left_out.map(|node| vec![node.name.clone(), "-".into(), node.why.clone()]));
    let with_root = rows.iter().filter(|row| row[1] != "-").count();
    let verdict = if !roots.agree && roots.distinct() == 1 {
        "the node's state root differs from the certified one".into()
    } else if !roots.agree {
        "the nodes have different state roots".into()
    } else if let Some(certificate) = &roots.certificate
        && with_root == roots.with_root().len()
    {
        format!(
            "only one node has answered for this height; it agrees with the certificate signed by {}",
            certificate.signers.join(", ")
        )
    } else if rows.len() == 1 {
        "only one node was asked, nothing to compare; name others with --node or `tintype remote add`".into()
    } else if roots.distinct() == 1 && with_root == roots.with_root().len() {
        "only one node has a state root, nothing to compare".into()
    } else if with_root < rows.len() {
        let without = rows.iter().filter(|row| row[1] == "-");
        let without: Vec<&str> = without.map(|row| row[0].as_str()).collect();
        let (all, without) = (rows.len(), without.join(", "));
        format!("{with_root} of {all} nodes agree, no state root from {without}")
    } else if roots.others.iter().any(|other| other.agrees != Some(true)) {
        format!("{with_root} nodes agree; for the other nodes, see below")
    } else {
        "all nodes agree".to_owned()
    };
    let table = table(&["NODE", "STATE-ROOT", ""], &rows);
    let others = others::text(&roots.others);
    format!("height {}: {verdict}\n{table}{others}", roots.height)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nodes::fake_node::{node, status};
    use client::Client;
    use serde_json::json;

    /// A node that calls itself `own_name`, and has every root up to `height`.
    fn at(name: &str, own_name: &'static str, height: u64, chain: &str) -> Client {
        let mut status = status(own_name, height, true, &[]);
        status["chain_id"] = chain.repeat(32).into();
        node(name, move |path| match path.strip_prefix("/v1/roots/") {
            Some(asked) => {
                let asked = asked.parse().ok().filter(|asked: &u64| *asked <= height)?;
                Some(json!({"name": own_name, "height": asked, "root": "00".repeat(32)}))
            }
            None => Some(status.clone()),
        })
    }

    /// The text and the error code for paris and these nodes.
    fn outcome(others: &[&Client]) -> (String, Option<String>) {
        let folder = tempfile::tempdir().unwrap();
        let paris = at("paris", "paris", 100, "00");
        let mut selection = Selection::of(folder.path(), &[paris.url().to_owned()]).unwrap();
        let all = std::iter::once(&paris).chain(others.iter().copied());
        selection.nodes = all.cloned().map(KnownNode::Remote).collect();
        let roots = compare_nodes(&selection, None).unwrap();
        let is_alone = has_several(&selection, &roots) && roots.distinct() < 2;
        let failure = failure(&selection, &roots, is_alone);
        (text(&roots), failure.map(|f| f.code.into_owned()))
    }

    #[test]
    fn only_nodes_that_were_compared_count_as_agreeing() {
        let rome = at("rome", "rome", 100, "00");
        let dead = node("bern", |_| None);
        let twin = at("proxy", "paris", 100, "00");
        let stranger = at("lima", "lima", 100, "cd");
        let slow = at("oslo", "oslo", 40, "00");
        for (others, part, code) in [
            (&[][..], "only one node was asked", None),
            (&[&rome], "height 100: all nodes agree", None),
            (&[&rome, &slow], "60 blocks behind", None),
            (
                &[&rome, &dead],
                "2 of 3 nodes agree, no state root from bern",
                Some("unreachable"),
            ),
            (&[&dead], "nothing to compare", Some("not_compared")),
            (&[&twin], "the same node as paris", Some("not_compared")),
            (&[&rome, &stranger], "runs chain cdcd", Some("other_chain")),
        ] {
            let (text, found) = outcome(others);
            assert!(text.contains(part), "{text}");
            assert_eq!(found.as_deref(), code, "{text}");
        }
    }
}
