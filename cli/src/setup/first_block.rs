//! Starts a testnet, and waits for its first block.

use super::settle::settle;
use crate::{
    failure::{Failure, Result},
    nodes::{
        context::Context,
        status::{NetworkStatus, NodeStatus, Poller},
    },
    testnet::{Testnet, launch, lock::LauncherLock, process},
};
use std::time::{Duration, Instant};

/// How long the first block may take with a small initial state. See [`process::with_genesis_time`].
pub const FIRST_BLOCK_TIMEOUT: Duration = Duration::from_secs(60);

/// Starts the nodes of an existing testnet in the background, and waits until they are ready. The
/// caller holds the lock on the testnet.
///
/// # Errors
/// If a node does not start, or no block is committed in time.
pub fn start_in_background(context: &Context, testnet: &Testnet) -> Result {
    // Holding it would make `testnet down` interrupt this command.
    drop(LauncherLock::acquire(testnet)?);
    let nodes = testnet.nodes()?;
    let never = || false;
    launch::start(context.out, testnet, &nodes, None, &never)?;
    let mut poller = Poller::new(testnet)?;
    first_block(&mut poller, testnet, FIRST_BLOCK_TIMEOUT, &never)?;
    settle(context.out, testnet, &nodes).map(drop)
}

/// Waits until a node that is ready has a new block. Before that, nodes refuse transactions.
pub fn first_block(
    poller: &mut Poller,
    testnet: &Testnet,
    limit: Duration,
    is_interrupted: &dyn Fn() -> bool,
) -> Result<NetworkStatus> {
    let height = testnet.genesis()?.base_height();
    let mut deadline = Instant::now() + limit;
    let mut most_progress = 0;
    loop {
        let polled_at = Instant::now();
        let status = poller.poll()?;
        if status.nodes.iter().any(|node| node.pid.is_none()) {
            process::check_had_threads(&testnet.nodes()?)?;
        }
        // A large testnet may need longer than the limit to connect, and to adapt its timeouts.
        // Further rounds are no progress once each node has had its turn.
        let peers: u64 = status.nodes.iter().map(|node| node.peers).sum();
        let round = status
            .nodes
            .iter()
            .map(|node| node.round)
            .max()
            .unwrap_or_default();
        let progress = peers + u64::from(round.0).min(status.nodes.len() as u64);
        if progress > most_progress {
            most_progress = progress;
            deadline = Instant::now() + limit;
        }
        let has_begun = |node: &NodeStatus| node.ready && node.height > Some(height);
        // A partition outlasts a restart, and may leave no group with a quorum.
        let is_stalled =
            |node: &NodeStatus| node.stands_still_seconds.is_some() || !node.spaces.is_empty();
        let is_stalled_on_purpose =
            !status.faults.is_empty() && status.nodes.iter().all(is_stalled);
        if status.nodes.iter().any(has_begun) || is_stalled_on_purpose {
            return Ok(status);
        }
        if is_interrupted() {
            return Err(process::interrupted());
        }
        if status.nodes.iter().all(|node| node.pid.is_none())
            && let Some(first) = testnet.nodes()?.first()
        {
            return Err(process::ended(first, "exited before the first block"));
        }
        if Instant::now() > deadline {
            let problems = status.nodes.iter();
            let problem = problems.flat_map(|node| node.problems.first()).next();
            let why = problem.map_or_else(String::new, |problem| format!(": {problem}"));
            let message = format!("no block was committed within {} s{why}", limit.as_secs());
            return Err(Failure::failed("timeout", message)
                .help("see a node's log with `tintype testnet logs node0`")
                .with_details(&status));
        }
        // Polling many nodes takes the processor from them.
        std::thread::sleep(
            (2 * polled_at.elapsed()).clamp(Duration::from_millis(20), Duration::from_secs(2)),
        );
    }
}
