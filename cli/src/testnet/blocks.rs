//! Which blocks a node's folder holds, and whether the testnet would lose one without that folder.
//!
//! The answer comes from the files, so it is the same for a running node, a stopped one and a saved
//! copy. A block in a log counts only if it can be read and its checksum is right.

use super::{LocalNode, Testnet};
use crate::failure::{Exit, Failure, Result};
use ledger::{
    block::{CommittedBlock, Header},
    heights::{Heights, merged, within, without},
    store::{LogReader, volume},
    units::Height,
};
use node::{config::NodeDir, earlier_logs, past::Past};
use std::{
    path::Path,
    time::{Duration, Instant},
};

/// How long the other nodes may take to store the blocks that a leaving one has just stored.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The most ranges of heights that a message lists.
const RANGES_SHOWN_MAX: usize = 5;

#[derive(Debug, Default)]
pub struct HeldBlocks {
    /// The block log, and the logs from before a jump to a snapshot.
    pub logged: Heights,
    /// The history from before a restore.
    past: Heights,
    /// The logs that a resync or a repair has set aside. No peer gets these blocks.
    set_aside: Heights,
    /// Whether the block log or the history cannot be opened, so that it may hold any block.
    is_partly_unknown: bool,
}

impl HeldBlocks {
    /// Reads all blocks of the folder. The node may run.
    pub fn of(dir: &NodeDir) -> Self {
        let (ledger, mut held) = (dir.ledger(), Self::default());
        if volume::is_used(&ledger) {
            let blocks = readable_blocks(&ledger);
            held.is_partly_unknown = blocks.is_none();
            held.logged = blocks.unwrap_or_default();
        }
        let aside = ["set-aside", "damaged"].map(|word| volume::aside_paths(&ledger, word));
        for folder in aside.concat() {
            let blocks = readable_blocks(&folder).unwrap_or_default();
            if earlier_logs::is_marked(&folder) {
                held.logged.extend(blocks);
            } else {
                held.set_aside.extend(blocks);
            }
        }
        held.logged = merged(held.logged);
        match Past::open(&dir.past()) {
            Ok(past) => held.past = past.map_or_default(|past| past.ranges().to_vec()),
            Err(_) => held.is_partly_unknown = true,
        }
        held
    }
}

/// `None` if the log cannot be opened.
fn readable_blocks(folder: &Path) -> Option<Heights> {
    let (log, ..) = LogReader::open_to_damage(folder).ok()?;
    let mut ranges = Heights::new();
    let Some((first, last)) = log.first().zip(log.last()) else {
        return Some(ranges);
    };
    for height in (first.0..=last.0).map(Height) {
        if !matches!(log.read(height), Ok(Some(_))) {
            continue;
        }
        match ranges.last_mut() {
            Some(range) if range.end().next() == height => *range = *range.start()..=height,
            _ => ranges.push(height..=height),
        }
    }
    Some(ranges)
}

/// What a command does to the blocks of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// Deletes the whole folder.
    Folder,
    /// Sets the logs aside.
    Logs,
}

/// # Errors
/// `still_needed` if the nodes with these names have a block that no other node can serve.
pub fn refuse_loss(testnet: &Testnet, names: &[String], loss: Loss) -> Result {
    let nodes = testnet.nodes()?;
    let newest = nodes.iter().filter_map(|node| last_block(&node.dir));
    let chain = Height(1)..=newest.map(|last| last.height).max().unwrap_or_default();
    let (leaving, staying): (Vec<LocalNode>, Vec<LocalNode>) =
        (nodes.into_iter()).partition(|node| names.contains(&node.name));
    let mut lost = Heights::new();
    for node in &leaving {
        let held = HeldBlocks::of(&node.dir);
        let mut own = held.logged;
        if loss == Loss::Folder {
            lost.extend(held.past);
            // Higher ones were abandoned by a load.
            own.extend(within(&held.set_aside, std::slice::from_ref(&chain)));
            own.extend(held.is_partly_unknown.then(|| chain.clone()));
        }
        lost.extend(without(&own, &expired(node, *chain.end())));
    }
    lost = merged(lost);
    let deadline = Instant::now() + CATCH_UP_TIMEOUT;
    while !lost.is_empty() {
        for node in &staying {
            let held = HeldBlocks::of(&node.dir);
            lost = without(&lost, &[held.logged, held.past].concat());
            if lost.is_empty() {
                return Ok(());
            }
        }
        if Instant::now() > deadline {
            return Err(still_needed(names, &lost));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// The blocks that `ledger.keep_blocks` has given up. They only wait for their segment's deletion.
fn expired(node: &LocalNode, newest: Height) -> Heights {
    let config = node.dir.config().ok();
    let kept = config.and_then(|config| config.ledger.keep_blocks);
    Vec::from_iter(kept.map(|kept| Height(1)..=Height(newest.0.saturating_sub(kept))))
}

fn still_needed(names: &[String], lost: &Heights) -> Failure {
    let shown = lost.iter().take(RANGES_SHOWN_MAX);
    let mut ranges = Vec::from_iter(shown.map(|one| format!("{} to {}", one.start(), one.end())));
    ranges.extend((lost.len() > RANGES_SHOWN_MAX).then(|| "more".to_owned()));
    let message = format!(
        "no other node has these blocks of {}: {}",
        names.join(" and "),
        ranges.join(", ")
    );
    Failure::new(Exit::Refused, "still_needed", message).help(
        "let another node copy them, such as a new one from `tintype testnet add --backfill`, or add --force",
    )
}

/// The header of the last block in the block log.
pub fn last_block(dir: &NodeDir) -> Option<Header> {
    let (log, _) = LogReader::open(&dir.ledger()).ok()?;
    header_in(&log, log.last()?)
}

/// The header at this height in the block log.
pub fn header_at(dir: &NodeDir, height: Height) -> Option<Header> {
    header_in(&LogReader::open_to_damage(&dir.ledger()).ok()?.0, height)
}

fn header_in(log: &LogReader, height: Height) -> Option<Header> {
    let record = log.read(height).ok()??;
    CommittedBlock::logged_header(&record.payload).ok()
}
