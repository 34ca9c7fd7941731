//! The status table of a network, printed once or updated live.

mod live;
mod notes;

pub use live::{watch, watch_until_closed};
pub use notes::{fault_text, tolerance_verdict};

use super::{
    agreement::text,
    others, remedies,
    status::{NetworkStatus, NodeStatus, State},
};
use crate::output::{
    Output,
    table::{grouped, or_dash, short, table, visible},
};
use ledger::{hash::StateRoot, units::Height};
use std::path::Path;

const HEADERS: [&str; 9] = [
    "NODE",
    "STATE",
    "HTTP",
    "PEERS",
    "HEIGHT",
    TRANSACTIONS,
    "STATE-ROOT",
    "SNAPSHOT",
    "AGREEMENT",
];

/// Headers for narrow terminals.
const NARROW_HEADERS: [&str; 9] = [
    "NODE",
    "STATE",
    "HTTP",
    "PEERS",
    "HEIGHT",
    TRANSACTIONS,
    "ROOT",
    "SNAP",
    "AGREE",
];

/// The columns that are left out, in this order, until the table fits.
const DISPENSABLE: [&str; 6] = [TRANSACTIONS, "SNAP", "HTTP", EARLIEST, "PEERS", "ROOT"];
/// The column of the transactions that users sent in the block at that height.
const TRANSACTIONS: &str = "TXS-IN-BLOCK";
/// The column of the first block, in front of the height.
const EARLIEST: &str = "EARLIEST";
/// Names and states are not cut to fewer characters than this.
const CELL_CHARS_MIN: usize = 7;

/// Formats the table for the width of the terminal, or in full for a file.
pub fn render_for(out: Output, status: &NetworkStatus) -> String {
    render_within(status, out.columns().unwrap_or(usize::MAX))
}

fn render_within(status: &NetworkStatus, columns: usize) -> String {
    let lines =
        |lines: Vec<String>| String::from_iter(lines.iter().map(|line| format!("{line}\n")));
    let parts = parts_within(status, columns);
    lines(parts.headline) + &parts.table + &lines(parts.notes) + &lines(parts.remedies)
}

struct ViewParts {
    /// Empty unless a node differs, or no certificate could be checked.
    headline: Vec<String>,
    table: String,
    notes: Vec<String>,
    remedies: Vec<String>,
}

/// Narrows the table to `columns`, as far as it can be.
fn parts_within(status: &NetworkStatus, columns: usize) -> ViewParts {
    let (headers, rows) = cells(status, &HEADERS, row);
    let mut table = table(&headers, &rows);
    if width(&table) > columns {
        table = narrow_table(status, columns);
    }
    let verdicts = status.verdicts();
    let mut headline = Vec::new();
    let mut notes = Vec::new();
    let summary = text::headline(&verdicts, status.comparison.has_trust);
    let is_uncertified = !status.comparison.has_trust && status.agreement.is_some();
    if is_uncertified || verdicts.iter().any(|(_, verdict)| verdict.differs()) {
        headline.push(summary);
    } else if let Some(oldest) = text::oldest_evidence(&verdicts) {
        notes.push(format!("{summary} ({oldest})"));
    }
    notes.extend(notes::below_table(status));
    notes.extend(others::text(&status.others).lines().map(str::to_owned));
    let escaped = |lines: Vec<String>| {
        lines
            .iter()
            .map(|line| visible(line).into_owned())
            .collect()
    };
    ViewParts {
        headline: escaped(headline),
        table,
        notes: escaped(notes),
        remedies: escaped(remedy_lines(status)),
    }
}

/// One command starts a testnet that is down.
fn remedy_lines(status: &NetworkStatus) -> Vec<String> {
    if !status.is_testnet_down {
        return remedies::lines(&status.remedies);
    }
    let dir = remedies::quoted_path(Path::new(&status.dir));
    vec![
        "REMEDY  Start the testnet".into(),
        format!("        run: tintype testnet --detach --dir {dir}"),
    ]
}

/// The headers and the rows. The first blocks are shown only if a node lacks some.
fn cells(
    status: &NetworkStatus,
    headers: &[&'static str],
    row: fn(&NodeStatus, &NetworkStatus) -> Vec<String>,
) -> (Vec<&'static str>, Vec<Vec<String>>) {
    let mut headers = headers.to_vec();
    let mut nodes = Vec::from_iter(&status.nodes);
    nodes.sort_by_key(|node| !node.verdict.differs());
    let mut rows: Vec<Vec<String>> = nodes.iter().map(|node| row(node, status)).collect();
    let earliest = || nodes.iter().map(|node| node.earliest_block);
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

/// A node that differs is shown with the root that differs. Its last block has the certified one.
fn shown_root(node: &NodeStatus) -> (Option<Height>, Option<StateRoot>) {
    match node.verdict.result.difference() {
        Some(difference) => (Some(difference.height), difference.root),
        None => (node.height, node.state_root),
    }
}

fn row(node: &NodeStatus, status: &NetworkStatus) -> Vec<String> {
    let role = match (node.validator, node.voting, node.spaces.len()) {
        // Only a running node says whether it is a validator: the chain can have changed that since the genesis.
        (false, _, 0) if node.state != State::Running => String::new(),
        (false, _, 0) if node.signer.as_deref() == Some("spare") => " (spare)".to_owned(),
        (false, _, 0) => " (follower)".to_owned(),
        (false, _, 1) => " (syncs 1 space)".to_owned(),
        (false, _, count) => format!(" (syncs {count} spaces)"),
        (true, false, _) if node.state == State::Running && node.alarm.is_none() => {
            " (not voting yet)".to_owned()
        }
        (true, _, _) => String::new(),
    };
    let state = match &node.sync {
        _ if node.alarm.is_some() => "diverged".to_owned(),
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
    let (height, root) = shown_root(node);
    let is_running = node.state == State::Running;
    let transactions = node.sent_transactions.unwrap_or(node.transactions);
    vec![
        node.name.clone(),
        state,
        or_dash(node.http.as_deref()),
        or_dash(is_running.then_some(node.peers)),
        or_dash(height.map(|h| grouped(h.0))),
        or_dash(is_running.then(|| grouped(transactions))),
        or_dash(root.map(|root| short(&root))),
        or_dash(node.snapshot.map(|s| format!("{} {:.8}", s.height, s.root))),
        agreement(node).0,
    ]
}

fn row_narrow(node: &NodeStatus, status: &NetworkStatus) -> Vec<String> {
    let mut cells = row(node, status);
    let is_idle = node.state == State::Running && node.sync.is_none() && node.alarm.is_none();
    let short_role = match (node.validator, node.voting) {
        _ if node.other_chain_text(status.chain_id).is_some() => None,
        (false, _) if is_idle => Some("follower"),
        (true, false) if is_idle => Some("no vote"),
        _ => None,
    };
    if let Some(role) = short_role {
        cells[1] = role.to_owned();
    }
    cells[2] = cells[2].trim_start_matches("http://").to_owned();
    cells[6] = or_dash(shown_root(node).1.map(|root| format!("{root:.8}")));
    cells[7] = or_dash(node.snapshot.map(|s| grouped(s.height.0)));
    cells[8] = agreement(node).1.to_owned();
    cells
}

/// The last cell of a row, for a wide and for a narrow table.
fn agreement(node: &NodeStatus) -> (String, &'static str) {
    let verdict = node.verdict.summary();
    match node.stands_still_seconds {
        _ if node.verdict.differs() => (verdict, "NO"),
        Some(seconds) => (format!("{verdict}, no block for {seconds} s"), "STUCK"),
        None if node.verdict.agrees() => (verdict, "yes"),
        None => (verdict, "?"),
    }
}

#[cfg(test)]
mod tests;
