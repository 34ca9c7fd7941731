//! The sentences below the status table: differences, faults, problems, notices, fault tolerance and versions.
//! A small window shows the first ones.

use crate::{
    nodes::{
        agreement::text,
        status::{NetworkStatus, NodeStatus, State},
    },
    output::table::{counted, grouped},
    testnet::describe_fault,
};
use client::api::{Absence, AbsentValidator, TestnetFault};

pub(super) fn below_table(status: &NetworkStatus) -> Vec<String> {
    let causes = status.verdicts().into_iter().filter_map(|(name, verdict)| {
        Some((
            name,
            format!("{} ({})", verdict.cause()?, verdict.evidence()),
        ))
    });
    let causes = text::by_text(causes).into_iter();
    let mut lines = Vec::from_iter(causes.map(|(names, cause)| format!("ALARM  {names}: {cause}")));
    lines.extend(
        status
            .comparison
            .certificate_fault
            .iter()
            .map(|fault| format!("ALARM  {fault}")),
    );
    let faults = status.faults.iter();
    lines.extend(faults.map(|fault| format!("FAULT  {}", fault_text(fault, status))));
    let mut add = |kind: &str, texts: &dyn Fn(&NodeStatus) -> Vec<String>| {
        let grouped = by_text(status, texts).into_iter();
        lines.extend(grouped.map(|(names, text)| format!("{kind}  {names}: {text}")));
    };
    add("PROBLEM", &|node| {
        // The table says all that is known of a node on this machine.
        let failure = node.failure.iter().filter(|_| node.is_silent_remote());
        (failure.map(ToString::to_string))
            .chain(node.other_chain_text(status.chain_id))
            .chain(node.own_problems().map(ToString::to_string))
            .collect()
    });
    add("NOTICE", &|node| {
        // The table does not explain these two verdicts.
        let verdict = &node.verdict;
        let explanation = match node.state {
            State::Running if node.ready => verdict
                .why
                .as_ref()
                .map(|why| format!("its agreement is unknown: {why}")),
            State::Unreachable if verdict.agrees() => {
                Some(format!("{} ({})", verdict.summary(), verdict.evidence()))
            }
            _ => None,
        };
        explanation
            .into_iter()
            .chain(node.notices.clone())
            .collect()
    });
    if status.running().next().is_some() {
        lines.push(format!("fault tolerance: {}", tolerance_text(status)));
        lines.extend(
            status
                .absence
                .absent_validators
                .as_deref()
                .and_then(absent_line),
        );
    }
    let versions = by_text(status, |node| node.version.iter().cloned().collect());
    if versions.len() > 1 {
        let each = versions
            .iter()
            .map(|(names, version)| format!("{version} on {names}"));
        lines.push(format!("versions: {}", each.collect::<Vec<_>>().join("; ")));
    }
    lines
}

/// A fault with all nodes that it concerns, and for a partition also its effect.
pub fn fault_text(fault: &TestnetFault, status: &NetworkStatus) -> String {
    let text = describe_fault(fault, status.nodes.iter().map(|node| node.name.as_str()));
    match status
        .partition_effect()
        .filter(|_| matches!(fault, TestnetFault::Partition(_)))
    {
        Some(effect) => format!("{text}; {effect}"),
        None => text,
    }
}

/// Each text once, with the names of the nodes that have it.
fn by_text(
    status: &NetworkStatus,
    texts: impl Fn(&NodeStatus) -> Vec<String>,
) -> Vec<(String, String)> {
    let nodes = status.nodes.iter();
    text::by_text(nodes.flat_map(|node| texts(node).into_iter().map(|text| (&*node.name, text))))
}

fn tolerance_text(status: &NetworkStatus) -> String {
    let verdict = tolerance_verdict(
        &status.absence,
        status.running().all(|node| !node.validator),
    );
    let unnoticed = Vec::from_iter(status.unnoticed.iter().map(String::as_str));
    let Some(figure) = &status.absence.fault_tolerance else {
        let is_new = |node: &NodeStatus| node.height.is_none_or(|height| height.0 <= 1);
        if status.nodes.iter().all(is_new) && status.nodes.iter().any(|node| node.validator) {
            return "waiting for the first votes".into();
        }
        return if unnoticed.is_empty() {
            verdict
        } else {
            "unknown".into()
        };
    };
    // The nodes need some seconds to miss the votes of a node that is cut off.
    let has_noticed = status.absence.absent_validators.iter().flatten().count() > 0;
    if status.is_partitioned() && !has_noticed {
        return "unknown".into();
    }
    let (absent, total) = (figure.absent_power, figure.total_power);
    let source = match &unnoticed[..] {
        [] => format!("says {}", status.reported_by.as_deref().unwrap_or_default()),
        names => format!("counting {}", text::names(names)),
    };
    format!("{verdict} (power {absent} of {total} is absent, {source})")
}

/// What may still fail, or else whom to ask. `is_follower` says that no validator was asked.
pub fn tolerance_verdict(absence: &Absence, is_follower: bool) -> String {
    match &absence.fault_tolerance {
        Some(figure) if figure.spare_power < 0 => {
            "too many validators are absent for new blocks".into()
        }
        Some(figure) => match figure.spare_validators {
            0 => "one more failure can stop the chain".into(),
            count => format!("{} may fail", counted(count, "more validator")),
        },
        None if absence.absent_validators.is_some() => {
            "unknown; ask a sentry that is connected to all other sentries".into()
        }
        None if is_follower => "unknown; ask a validator".into(),
        None => "unknown".into(),
    }
}

fn absent_line(absent: &[AbsentValidator]) -> Option<String> {
    let text = |validator: &AbsentValidator| {
        let name = validator.name.clone();
        let name = name.unwrap_or_else(|| validator.address.to_bech32());
        format!(
            "{name} since height {}",
            grouped(validator.absent_since_height.0)
        )
    };
    let absent: Vec<String> = absent.iter().map(text).collect();
    (!absent.is_empty()).then(|| format!("absent: {}", absent.join("; ")))
}
