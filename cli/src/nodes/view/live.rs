//! Keeps the status table up to date.
//!
//! A redraw moves the cursor up by the lines that it drew last. So no line may be wider than the
//! terminal, and all must fit on the screen.

use super::{cut, parts_within, width};
use crate::{
    failure::Result,
    nodes::status::{NetworkStatus, NodeStatus, Poller},
    output::{Output, table::wrap},
};
use rustix::termios::{self, LocalModes};
use serde_json::json;
use std::time::{Duration, Instant};

const REFRESH_INTERVAL: Duration = Duration::from_millis(500);
/// Notes can shorten the table to its header and five nodes.
const TABLE_LINES_MIN: usize = 6;
const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// For a command that only watches. It ends when its reader goes away.
pub fn watch_until_closed(out: Output, poller: &mut Poller) -> Result {
    let footer = "Press Ctrl-C to exit; the nodes keep running";
    watch(out, poller, footer, || out.is_stdout_closed())
}

/// Shows the nodes until `is_over` returns true. A terminal is redrawn in place. Otherwise the
/// table is printed when something other than the height changes, or with `--json` a document when
/// anything changes.
pub fn watch(
    out: Output,
    poller: &mut Poller,
    footer: &str,
    mut is_over: impl FnMut() -> bool,
) -> Result {
    let mut drawn: Vec<String> = Vec::new();
    let mut last: Option<NetworkStatus> = None;
    while !is_over() {
        let status = poller.poll()?;
        if let Some(columns) = out.columns() {
            let terminal = console::Term::stdout();
            // The cursor needs a line, too.
            let rows = usize::from(terminal.size().0).saturating_sub(1);
            if drawn.len() > rows || drawn.iter().any(|line| width(line) > columns) {
                // The window has shrunk, and terminals differ in where they put the old lines.
                let _ = terminal.clear_screen();
                drawn.clear();
            }
            let lines = screen(&status, footer, columns, rows);
            let typed = typed_lines().unwrap_or_default();
            let above = if drawn.is_empty() {
                0
            } else {
                drawn.len() + typed
            };
            out.redraw(above, &lines.join("\n"));
            drawn = lines;
        } else if out.is_json() {
            if json!(last) != json!(status) {
                out.document(&status);
            }
        } else if last
            .as_ref()
            .is_none_or(|last| summary(last) != summary(&status))
        {
            out.text(&super::render_for(out, &status));
        }
        last = Some(status);
        let next = Instant::now() + REFRESH_INTERVAL;
        while Instant::now() < next && !is_over() {
            std::thread::sleep(STOP_CHECK_INTERVAL);
        }
    }
    Ok(())
}

/// How often Enter has moved the cursor down since the last call. Turning the echo off instead
/// would leave the terminal that way if this process is killed.
fn typed_lines() -> Option<usize> {
    let input = std::io::stdin();
    let modes = termios::tcgetattr(&input).ok()?.local_modes;
    // A process in the background is stopped if it reads.
    let is_foreground = termios::tcgetpgrp(&input).ok()? == rustix::process::getpgrp();
    if !is_foreground || !modes.contains(LocalModes::ECHO | LocalModes::ICANON) {
        return None;
    }
    let (mut lines, mut buffer) = (0, [0; 256]);
    while rustix::io::ioctl_fionread(&input).is_ok_and(|bytes| bytes > 0) {
        let length = rustix::io::read(&input, &mut buffer).ok()?;
        lines += usize::from(buffer[..length].ends_with(b"\n"));
    }
    Some(lines)
}

/// The lines of the view. If there are too many, the headline and the first remedies stay, and
/// the table and the notes share the rest.
pub(super) fn screen(
    status: &NetworkStatus,
    footer: &str,
    columns: usize,
    rows: usize,
) -> Vec<String> {
    let parts = parts_within(status, columns);
    let wrapped = |notes: &[String]| -> Vec<String> {
        notes.iter().flat_map(|note| wrap(note, columns)).collect()
    };
    let mut headline = wrapped(&parts.headline);
    let mut table = Vec::from_iter(parts.table.lines().map(|line| cut(line, columns)));
    let mut notes = wrapped(&parts.notes);
    let mut remedies = wrapped(&parts.remedies);
    let mut footer = wrap(footer, columns);
    if headline.len() + table.len() + notes.len() + remedies.len() + footer.len() > rows {
        footer = vec![cut("… more in a taller window", columns)];
        let mut room = rows.saturating_sub(1);
        // Each part gets what the later ones leave, and at least its share.
        let mut fit = |part: &mut Vec<String>, later: usize, parts_left: usize| {
            part.truncate(room.saturating_sub(later).max(room.div_ceil(parts_left)));
            room -= part.len();
        };
        fit(&mut headline, 0, 1);
        fit(&mut remedies, notes.len() + table.len(), 3);
        fit(&mut notes, table.len().min(TABLE_LINES_MIN), 2);
        fit(&mut table, 0, 1);
    }
    [headline, table, notes, remedies, footer].concat()
}

/// The part of the status that is worth printing again when it changes. A new pid tells of a
/// restart between two polls, as with `testnet load`.
fn summary(status: &NetworkStatus) -> impl PartialEq + use<> {
    let agree = status.agreement.as_ref().is_none_or(|a| a.agree);
    let node = |n: &NodeStatus| {
        let troubles = (
            n.verdict.rank(),
            n.problems.len(),
            n.stands_still_seconds.is_some(),
        );
        (
            n.name.clone(),
            n.state,
            n.pid,
            n.ready,
            n.snapshot,
            troubles,
        )
    };
    let tolerance = status.absence.fault_tolerance.clone();
    (
        agree,
        tolerance,
        status.nodes.iter().map(node).collect::<Vec<_>>(),
    )
}
