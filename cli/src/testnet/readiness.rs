//! Waits until nodes that were just started follow the chain.

use crate::failure::{Failure, Result};
use client::{Client, Readiness};
use ledger::units::Height;
use std::time::{Duration, Instant};

const ANSWER_TIMEOUT: Duration = Duration::from_millis(1500);
/// How long a node may take until it follows the chain.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Whether a node follows the chain and has a block.
pub fn is_ready(node: &Client) -> bool {
    node.status(ANSWER_TIMEOUT).is_ok_and(|status| {
        Readiness::of(&status) == Readiness::Synced && status.height > Height::GENESIS
    })
}

/// # Errors
/// `timeout` if a node does not follow the chain a minute after the one before it.
pub fn wait_until_ready(nodes: &[Client]) -> Result {
    for node in nodes {
        let deadline = Instant::now() + READY_TIMEOUT;
        while !is_ready(node) {
            if Instant::now() > deadline {
                let message = format!("{} does not follow the chain", node.name());
                return Err(Failure::failed("timeout", message)
                    .help("this machine may be too busy; try again"));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
    Ok(())
}
