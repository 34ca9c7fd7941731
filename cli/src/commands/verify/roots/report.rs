//! The text of `verify roots`: a headline, a row for each node, and the certified root.

use crate::{
    nodes::{
        agreement::{NodeVerdict, text},
        roots::Roots,
    },
    output::table::{counted, grouped, or_dash, short, table, visible},
};

/// A busy chain makes a few blocks while its nodes are asked.
const BEHIND_BLOCKS_MIN: u64 = 20;
/// With more nodes, those with the same verdict and evidence share a row.
const ROWS_MAX: usize = 12;

pub(super) fn report(roots: &Roots) -> String {
    let mut verdicts = roots.verdicts();
    let mut headline = text::headline(&verdicts, roots.has_trust);
    match roots.validators_not_checked {
        None if roots.has_trust => headline += "; no validator was checked against a certificate",
        None | Some(0) => {}
        Some(1) => headline += "; 1 validator was not checked",
        Some(count) => headline += &format!("; {count} validators were not checked"),
    }
    verdicts.sort_by_key(|(_, verdict)| verdict.rank());
    let mut groups: Vec<(Vec<&str>, Vec<String>)> = Vec::new();
    for &(name, verdict) in &verdicts {
        let cells = cells(roots, name, verdict);
        match groups.iter_mut().find(|(_, known)| *known == cells) {
            Some((names, _)) if verdicts.len() > ROWS_MAX => names.push(name),
            _ => groups.push((vec![name], cells)),
        }
    }
    let row = |(names, cells): (Vec<&str>, _)| [vec![text::names(&names)], cells].concat();
    let rows = Vec::from_iter(groups.into_iter().map(row));
    let table = table(&["NODE", "VERDICT", "STATE-ROOT", "EVIDENCE"], &rows);
    let footer: String = footer(roots)
        .iter()
        .map(|line| format!("{}\n", visible(line)))
        .collect();
    format!("{}\n{table}{footer}", visible(&headline))
}

fn cells(roots: &Roots, name: &str, verdict: &NodeVerdict) -> Vec<String> {
    let mut root = verdict.result.compared().and_then(|compared| compared.root);
    let mut notes = vec![verdict.evidence()];
    if let Some(node) = roots.nodes.iter().find(|node| node.name == name) {
        root = root.or(node.root);
        let newest = roots.nodes.iter().map(|node| node.latest).max();
        let behind = newest.unwrap_or_default().0 - node.latest.0;
        if behind >= BEHIND_BLOCKS_MIN && verdict.agrees() {
            notes.push(counted(behind, "block") + " behind");
        }
        notes.extend(
            node.same_as
                .iter()
                .map(|other| format!("the same node as {other}")),
        );
    }
    vec![
        verdict.summary(),
        or_dash(root.map(|root| short(&root))),
        notes.join("; "),
    ]
}

fn footer(roots: &Roots) -> Vec<String> {
    if let Some(certificate) = &roots.certificate {
        let signers = Vec::from_iter(certificate.signers.iter().map(String::as_str));
        return vec![
            format!(
                "certified at height {} by {}:",
                grouped(certificate.height.0),
                text::names(&signers)
            ),
            format!("  {}", certificate.root),
        ];
    }
    let mut lines = Vec::from_iter(roots.certificate_fault.clone());
    if let Some(root) = roots.root {
        lines.push(format!("claimed for height {}:", grouped(roots.height.0)));
        lines.push(format!("  {root}"));
    }
    if !roots.has_trust {
        lines.push(
            "to check certificates, set --dir to the folder with the genesis.json of these nodes"
                .into(),
        );
    }
    if roots.verdicts().len() == 1 {
        lines.push(
            "only one node was asked; name others with --node or `tintype remote add`".into(),
        );
    }
    lines
}
