//! The sentences below the status table: fault tolerance, versions, alarms and problems.

use crate::{
    nodes::status::{NetworkStatus, NodeStatus, State},
    table::{counted, grouped, visible},
};
use serde_json::Value;

pub(super) fn below_table(status: &NetworkStatus) -> Vec<String> {
    let mut lines = Vec::new();
    if status.nodes.iter().any(|node| node.state == State::Running) {
        lines.push(format!("fault tolerance: {}", tolerance_text(status)));
        lines.extend(absent_line(&status.absence.absent_validators));
    }
    let versions = by_text(status, |node| node.version.iter().cloned().collect());
    if versions.len() > 1 {
        let each = versions
            .iter()
            .map(|(names, version)| format!("{version} on {names}"));
        lines.push(format!("versions: {}", each.collect::<Vec<_>>().join("; ")));
    }
    let mut add = |kind: &str, texts: &dyn Fn(&NodeStatus) -> Vec<String>| {
        let grouped = by_text(status, texts).into_iter();
        lines.extend(grouped.map(|(names, text)| format!("{kind}  {names}: {text}")));
    };
    add("ALARM", &|node| node.alarm.iter().cloned().collect());
    add("PROBLEM", &|node| {
        // The table says all that is known of a node on this machine.
        let is_remote = node.state == State::Unreachable && node.pid.is_none();
        let failure = node.failure.iter().filter(|_| is_remote);
        (failure.map(ToString::to_string))
            .chain(node.other_chain_text(status.chain_id))
            .chain(node.problems.iter().cloned())
            .collect()
    });
    lines
        .iter()
        .map(|line| visible(line).into_owned())
        .collect()
}

/// Each text once, with the names of the nodes that have it.
fn by_text(
    status: &NetworkStatus,
    texts: impl Fn(&NodeStatus) -> Vec<String>,
) -> Vec<(String, String)> {
    let mut found: Vec<(String, String)> = Vec::new();
    for node in &status.nodes {
        for text in texts(node) {
            match found.iter_mut().find(|(_, known)| *known == text) {
                Some((names, _)) => *names += &format!(", {}", node.name),
                None => found.push((node.name.clone(), text)),
            }
        }
    }
    found
}

fn tolerance_text(status: &NetworkStatus) -> String {
    let figure = &status.absence.fault_tolerance;
    let power = figure["spare_power"].as_i64();
    let (Some(power), Some(validators)) = (power, figure["spare_validators"].as_u64()) else {
        return "unknown".into();
    };
    let verdict = match validators {
        _ if power < 0 => "too many validators are absent for new blocks".into(),
        0 => "one more failure can stop the chain".into(),
        count => format!("{} may fail", counted(count, "more validator")),
    };
    let (absent, total) = (&figure["absent_power"], &figure["total_power"]);
    let name = status.reported_by.as_deref().unwrap_or_default();
    format!("{verdict} (power {absent} of {total} is absent, says {name})")
}

fn absent_line(absent: &Value) -> Option<String> {
    let text = |validator: &Value| {
        let name = validator["name"].as_str().or(validator["address"].as_str());
        let since = validator["absent_since_height"].as_u64();
        let since = since.map(|height| format!(" since height {}", grouped(height)));
        name.unwrap_or("?").to_owned() + &since.unwrap_or_default()
    };
    let absent: Vec<String> = absent.as_array()?.iter().map(text).collect();
    (!absent.is_empty()).then(|| format!("absent: {}", absent.join("; ")))
}
