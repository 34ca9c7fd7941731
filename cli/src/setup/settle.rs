//! Waits until all nodes of a testnet show what a command has done, so that the next command sees
//! it whichever node it asks.

use crate::{
    failure::Result,
    nodes::status::{NetworkStatus, NodeStatus, Poller, State},
    output::Output,
    testnet::{LocalNode, Testnet, layout::Layout, process},
};
use client::api::Partition;
use ledger::units::Height;
use std::time::{Duration, Instant};

/// The command has done its work, so this time without progress only causes a note.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(30);

/// Waits until the nodes have the newest block, and those that were just `started` take part in the
/// chain. It does not wait for what a fault or a missing quorum prevents.
pub fn settle(out: Output, testnet: &Testnet, started: &[LocalNode]) -> Result<NetworkStatus> {
    settle_unless(out, testnet, started, &|| false)
}

/// Like [`settle`], for a command that handles Ctrl-C itself.
pub fn settle_unless(
    out: Output,
    testnet: &Testnet,
    started: &[LocalNode],
    is_interrupted: &dyn Fn() -> bool,
) -> Result<NetworkStatus> {
    let mut deadline = Instant::now() + SETTLE_TIMEOUT;
    let mut poller = Poller::new(testnet)?;
    let mut status = poller.poll()?;
    let configs = started.iter().flat_map(|member| member.dir.config());
    let idle_ms = configs
        .map(|config| config.timing.idle_block_interval_ms)
        .max();
    let goal = SettledTestnet {
        height: status.nodes.iter().filter_map(|node| node.height).max(),
        started,
        layout: Layout::of(testnet)?,
        partition: testnet.partition().unwrap_or_default(),
        expects_blocks: idle_ms.is_some_and(|ms| Duration::from_millis(ms) < SETTLE_TIMEOUT / 3),
    };
    let mut fewest_late = usize::MAX;
    let mut most_peers = 0;
    let mut pause = POLL_INTERVAL;
    while let Some(late) = status.nodes.iter().find(|node| goal.awaits(node, &status)) {
        let late_count = status
            .nodes
            .iter()
            .filter(|node| goal.awaits(node, &status))
            .count();
        let peers: u64 = status.nodes.iter().map(|node| node.peers).sum();
        if late_count < fewest_late || peers > most_peers {
            fewest_late = fewest_late.min(late_count);
            most_peers = peers.max(most_peers);
            deadline = Instant::now() + SETTLE_TIMEOUT;
        }
        if Instant::now() >= deadline || is_interrupted() {
            let name = &late.name;
            out.note(&format!(
                "{name} has not caught up yet; see `tintype testnet status`"
            ));
            break;
        }
        std::thread::sleep(pause);
        let polled_at = Instant::now();
        status = poller.poll()?;
        // Polling many nodes takes the processor from them.
        pause = POLL_INTERVAL.max(polled_at.elapsed());
    }
    process::check_had_threads(started)?;
    Ok(status)
}

struct SettledTestnet<'a> {
    height: Option<Height>,
    started: &'a [LocalNode],
    layout: Layout,
    partition: Partition,
    /// A started node is ready only after a new block, which an idle chain may not make for hours.
    expects_blocks: bool,
}

impl SettledTestnet<'_> {
    fn awaits(&self, node: &NodeStatus, status: &NetworkStatus) -> bool {
        let is_started = self.started.iter().any(|member| member.name == node.name);
        if node.state == State::Unreachable {
            return is_started;
        }
        let is_late = match node.height < self.height {
            true => is_started || node.ready,
            false => self.expects_blocks && (!node.ready || is_started && is_missed(node, status)),
        };
        is_late && executes_blocks(node) && self.reaches_most_validators(node, status)
    }

    /// Voting power is ignored: it is equal in most testnets, and a mistake only changes the wait.
    fn reaches_most_validators(&self, node: &NodeStatus, status: &NetworkStatus) -> bool {
        let validators = status.nodes.iter().filter(|other| other.validator);
        let running = status.nodes.iter().filter(|other| executes_blocks(other));
        let running = Vec::from_iter(running.map(|other| other.name.as_str()));
        let reached = self.layout.reached(&node.name, &running, &self.partition);
        let reached = validators
            .clone()
            .filter(|other| reached.contains(other.name.as_str()));
        3 * reached.count() > 2 * validators.count()
    }
}

fn executes_blocks(node: &NodeStatus) -> bool {
    node.state == State::Running && node.alarm.is_none() && node.spaces.is_empty()
}

/// Whether a synced node still reports this validator as absent or diverged.
fn is_missed(node: &NodeStatus, status: &NetworkStatus) -> bool {
    let has_diverged_node = status.nodes.iter().any(|other| other.alarm.is_some());
    let reports_it = |other: &NodeStatus| {
        let mut absent = other.absence.absent_validators.iter().flatten();
        absent.any(|one| Some(one.public_key) == node.public_key)
            || !has_diverged_node && other.open_dispute().is_some()
    };
    node.validator
        && status
            .nodes
            .iter()
            .filter(|other| other.ready)
            .any(reports_it)
}
