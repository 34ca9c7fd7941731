//! The status table of a network, printed once or updated live.

mod live;
mod notes;

pub use live::watch;

use super::status::{NetworkStatus, NodeStatus, State};
use crate::{
    output::Output,
    table::{grouped, or_dash, short, table},
};

const HEADERS: [&str; 9] = [
    "NODE",
    "STATE",
    "HTTP",
    "PEERS",
    "HEIGHT",
    "TXS",
    "STATE-ROOT",
    "SNAPSHOT",
    "AGREEMENT",
];

/// Headers for narrow terminals. The height of the agreement is printed below the table.
const NARROW_HEADERS: [&str; 9] = [
    "NODE", "STATE", "HTTP", "PEERS", "HEIGHT", "TXS", "ROOT", "SNAP", "AGREE",
];

/// The columns that are left out, in this order, until the table fits.
const DISPENSABLE: [&str; 6] = ["SNAP", "TXS", "HTTP", EARLIEST, "PEERS", "ROOT"];
/// The column of the first block, in front of the height.
const EARLIEST: &str = "EARLIEST";
/// Names and states are not cut to fewer characters than this.
const CELL_CHARS_MIN: usize = 7;

fn render(status: &NetworkStatus) -> String {
    render_within(status, usize::MAX)
}

/// Formats the table for the width of the terminal, or in full for a file.
pub fn render_for(out: Output, status: &NetworkStatus) -> String {
    match out.columns() {
        Some(columns) => render_within(status, columns),
        None => render(status),
    }
}

fn render_within(status: &NetworkStatus, columns: usize) -> String {
    let (table, notes) = parts_within(status, columns);
    let notes: String = notes.iter().map(|note| format!("{note}\n")).collect();
    table + &notes
}

/// The table, narrowed to `columns` as far as it can be, and the sentences that belong below it.
fn parts_within(status: &NetworkStatus, columns: usize) -> (String, Vec<String>) {
    let (headers, rows) = cells(status, &HEADERS, row);
    let mut text = table(&headers, &rows);
    let mut notes = Vec::new();
    if width(&text) > columns {
        text = narrow_table(status, columns);
        notes.extend(agreement_line(status));
    }
    notes.extend(notes::below_table(status));
    (text, notes)
}

/// The headers and the rows. The first blocks are shown only if a node lacks some.
fn cells(
    status: &NetworkStatus,
    headers: &[&'static str],
    row: fn(&NodeStatus, &NetworkStatus) -> Vec<String>,
) -> (Vec<&'static str>, Vec<Vec<String>>) {
    let mut headers = headers.to_vec();
    let mut rows: Vec<Vec<String>> = status.nodes.iter().map(|node| row(node, status)).collect();
    let earliest = || status.nodes.iter().map(|node| node.earliest_block);
    let lacks_blocks = earliest().flatten().any(|first| first.0 > 1);
    if let Some(at) = headers.iter().position(|h| lacks_blocks && *h == "HEIGHT") {
        headers.insert(at, EARLIEST);
        for (row, first) in rows.iter_mut().zip(earliest()) {
            row.insert(at, or_dash(first.map(|first| grouped(first.0))));
        }
    }
    (headers, rows)
}

fn narrow_table(status: &NetworkStatus, columns: usize) -> String {
    let (mut headers, mut rows) = cells(status, &NARROW_HEADERS, row_narrow);
    for header in DISPENSABLE {
        let is_too_wide = width(&table(&headers, &rows)) > columns;
        if let Some(at) = headers.iter().position(|h| is_too_wide && *h == header) {
            headers.remove(at);
            rows.iter_mut().for_each(|row| drop(row.remove(at)));
        }
    }
    // The state gives way first, and then the name.
    for at in [1, 0] {
        let excess = width(&table(&headers, &rows)).saturating_sub(columns);
        let widest = rows.iter().map(|row| width(&row[at])).max().unwrap_or(0);
        let room = widest.saturating_sub(excess).max(CELL_CHARS_MIN);
        for row in &mut rows {
            row[at] = cut(&row[at], room);
        }
    }
    table(&headers, &rows)
}

/// The number of characters in the longest line.
fn width(text: &str) -> usize {
    text.lines()
        .map(|line| line.chars().count())
        .max()
        .unwrap_or(0)
}

fn cut(line: &str, columns: usize) -> String {
    match width(line) > columns {
        true => line
            .chars()
            .take(columns.saturating_sub(1))
            .chain(['…'])
            .collect(),
        false => line.to_owned(),
    }
}

fn agreement_line(status: &NetworkStatus) -> Option<String> {
    let agreement = status.agreement.as_ref().filter(|a| a.nodes > 1)?;
    let verb = if agreement.agree { "agree" } else { "DISAGREE" };
    let (nodes, height) = (agreement.nodes, grouped(agreement.height.0));
    Some(format!("{nodes} nodes {verb} at height {height}"))
}

fn row(node: &NodeStatus, status: &NetworkStatus) -> Vec<String> {
    let role = match (node.validator, node.voting, node.spaces.len()) {
        // Only a running node says whether it is a validator: the chain can have changed that since the genesis.
        (false, _, 0) if node.state != State::Running => String::new(),
        (false, _, 0) => " (observer)".to_owned(),
        (false, _, 1) => " (syncs 1 space)".to_owned(),
        (false, _, count) => format!(" (syncs {count} spaces)"),
        (true, false, _) if node.state == State::Running && node.alarm.is_none() => {
            " (not voting yet)".to_owned()
        }
        (true, _, _) => String::new(),
    };
    let state = match &node.sync {
        Some(sync) if node.state == State::Running => {
            match (sync.bytes_done * 100).checked_div(sync.bytes_total) {
                Some(percent) => format!("syncing {percent}%"),
                // The node is executing blocks.
                None => format!(
                    "syncing {}/{}",
                    node.height.unwrap_or_default(),
                    sync.height
                ),
            }
        }
        _ if node.other_chain_text(status.chain_id).is_some() => "other chain".to_owned(),
        _ => format!("{}{role}", node.state.name()),
    };
    let is_running = node.state == State::Running;
    let agreement = match (&status.agreement, &node.alarm) {
        (_, Some(_)) => "ALARM".into(),
        _ if node.stands_still_seconds.is_some() => {
            let seconds = node.stands_still_seconds.unwrap_or_default();
            format!("no block for {seconds} s")
        }
        (Some(a), None) if node.compared && a.nodes > 1 => {
            let verb = if a.agree { "agrees" } else { "DISAGREES" };
            format!("{verb} at {}", a.height)
        }
        _ => "-".into(),
    };
    vec![
        node.name.clone(),
        state,
        or_dash(node.http.as_deref()),
        if is_running {
            node.peers.to_string()
        } else {
            "-".into()
        },
        or_dash(node.height.map(|h| grouped(h.0))),
        if is_running {
            grouped(node.transactions)
        } else {
            "-".into()
        },
        or_dash(node.state_root.map(|root| short(&root))),
        or_dash(node.snapshot.map(|s| format!("{} {:.8}", s.height, s.root))),
        agreement,
    ]
}

fn row_narrow(node: &NodeStatus, status: &NetworkStatus) -> Vec<String> {
    let mut cells = row(node, status);
    let agreement = match (&status.agreement, &node.alarm) {
        (_, Some(_)) => "ALARM",
        _ if node.stands_still_seconds.is_some() => "STUCK",
        (Some(a), None) if node.compared && a.nodes > 1 => {
            if a.agree {
                "yes"
            } else {
                "NO"
            }
        }
        _ => "-",
    };
    let is_idle = node.state == State::Running && node.sync.is_none() && node.alarm.is_none();
    let short_role = match (node.validator, node.voting) {
        _ if node.other_chain_text(status.chain_id).is_some() => None,
        (false, _) if is_idle => Some("observer"),
        (true, false) if is_idle => Some("no vote"),
        _ => None,
    };
    let changed = [
        (1, short_role.map(str::to_owned)),
        (
            2,
            node.http
                .as_ref()
                .map(|url| url.trim_start_matches("http://").to_owned()),
        ),
        (6, node.state_root.map(|root| format!("{root:.8}"))),
        (7, node.snapshot.map(|s| grouped(s.height.0))),
        (8, Some(agreement.to_owned())),
    ];
    for (at, text) in changed {
        if let (Some(cell), Some(text)) = (cells.get_mut(at), text) {
            *cell = text;
        }
    }
    cells
}

#[cfg(test)]
mod tests;
