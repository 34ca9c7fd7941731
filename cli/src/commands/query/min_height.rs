//! Chooses a node that has reached the height of `--min-height`.

use crate::{
    context::Context,
    failure::{Failure, Result},
};
use client::{CATCH_UP_TIMEOUT, Client, Readiness};
use ledger::units::Height;
use std::time::{Duration, Instant};

/// How long one of several nodes may take to answer. It may be paused.
const PROBE_TIMEOUT: Duration = Duration::from_millis(1500);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The best node that has this height. Its client refuses older answers, too.
///
/// # Errors
/// `behind` if no node gets there within [`CATCH_UP_TIMEOUT`].
pub fn client_at(context: &Context, min_height: Height) -> Result<Client> {
    let deadline = Instant::now() + CATCH_UP_TIMEOUT;
    loop {
        let mut answers = Vec::new();
        for client in context.clients()? {
            let Ok(status) = client.status(PROBE_TIMEOUT) else {
                continue;
            };
            let missing = min_height.0.saturating_sub(status.height.0);
            let rank = (missing, Readiness::of(&status));
            answers.push((rank, status.height, client));
            if rank == (0, Readiness::Synced) {
                break;
            }
        }
        let Some((_, height, client)) = answers.into_iter().min_by_key(|(rank, ..)| *rank) else {
            // The usual choice has the error for nodes that do not answer.
            return Ok(context.client()?.with_min_height(Some(min_height)));
        };
        if height >= min_height {
            return Ok(client.with_min_height(Some(min_height)));
        }
        if Instant::now() >= deadline {
            return Err(Failure::from(client.behind(height, min_height)));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}
