//! Follows the chain like a client: a node's event stream announces new blocks, and the ids of their transactions are fetched.

use super::load::Tracker;
use crate::failure::{Failure, Result};
use client::{Client, SeenBlock, WENT_BACK_CODE, api, bulk};
use ledger::units::Height;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
    thread::JoinHandle,
    time::Duration,
};

/// How long to wait for an event before asking the node for its height.
const EVENT_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub struct Follower {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<Result<u64>>,
}

impl Follower {
    /// Starts to follow a node from the block after `head`.
    pub fn start(client: Client, head: SeenBlock, tracker: Arc<Tracker>) -> Result<Self> {
        let failed =
            |e: std::io::Error| Failure::failed("io", format!("cannot start a thread: {e}"));
        let stop = Arc::new(AtomicBool::new(false));
        let (heights, announced) = mpsc::channel();
        let listener = (client.clone(), Arc::clone(&stop));
        // Detached: it ends with the process if the node sends nothing more.
        let _ = std::thread::Builder::new()
            .name("events".into())
            .spawn(move || listen(&listener.0, &listener.1, &heights))
            .map_err(failed)?;
        let stopped = Arc::clone(&stop);
        let thread = std::thread::Builder::new()
            .name("blocks".into())
            .spawn(move || fetch(&client, head, &stopped, &announced, &tracker))
            .map_err(failed)?;
        Ok(Self { stop, thread })
    }

    pub fn is_alive(&self) -> bool {
        !self.thread.is_finished()
    }

    /// Stops the thread and returns the number of blocks that it has seen.
    ///
    /// # Errors
    /// `chain_went_back`: the measurements then describe two histories.
    pub fn finish(self) -> Result<u64> {
        self.stop.store(true, Ordering::Relaxed);
        self.thread.join().unwrap_or(Ok(0))
    }
}

/// Sends the heights of new blocks to `heights`. Reconnects if the stream breaks.
fn listen(client: &Client, stop: &AtomicBool, heights: &mpsc::Sender<Height>) {
    while !stop.load(Ordering::Relaxed) {
        let _ = client.events("", |_, data| {
            let sent = match serde_json::from_str(data) {
                Ok(api::Event::Block(block)) => heights.send(block.height).is_ok(),
                _ => true,
            };
            sent && !stop.load(Ordering::Relaxed)
        });
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Fetches every block up to the latest known height.
fn fetch(
    client: &Client,
    mut seen: SeenBlock,
    stop: &AtomicBool,
    announced: &mpsc::Receiver<Height>,
    tracker: &Tracker,
) -> Result<u64> {
    let mut blocks = 0;
    while !stop.load(Ordering::Relaxed) {
        let event = announced.recv_timeout(EVENT_TIMEOUT).ok();
        let newest = match event.filter(|height| *height > seen.height) {
            Some(height) => height,
            None => checked_height(client, &seen)?,
        };
        while seen.height < newest && !stop.load(Ordering::Relaxed) {
            let Ok(block) = bulk::block_ids(client, seen.height.next()) else {
                break;
            };
            if block.header.parent != seen.hash {
                checked_height(client, &seen)?;
            }
            tracker.record_committed(&block.transactions);
            blocks += 1;
            seen = SeenBlock::from(&block.header);
        }
    }
    Ok(blocks)
}

/// The node's height, or that of `seen` if it does not answer. Fails if the chain went back.
fn checked_height(client: &Client, seen: &SeenBlock) -> Result<Height> {
    match seen.check(client) {
        Ok(status) => Ok(status.height),
        Err(error) if error.code == WENT_BACK_CODE => {
            Err(error.help("run the benchmark again").into())
        }
        Err(_) => Ok(seen.height),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nodes::fake_node::{node, status};
    use client::paths;
    use serde_json::Value;

    fn head(height: u64, time: u64) -> Value {
        let mut status = status("node0", height, true, &[]);
        status["block_hash"] = "11".repeat(32).into();
        status["block_time"] = time.into();
        status
    }

    #[test]
    fn a_chain_that_went_back_ends_the_benchmark() {
        let before: api::Status = serde_json::from_value(head(9, 90)).unwrap();
        let client = node("node0", |path| (path == paths::STATUS).then(|| head(5, 95)));
        let (heights, announced) = mpsc::channel();
        heights.send(Height(5)).unwrap();
        let (stop, tracker) = (AtomicBool::new(false), Tracker::new(&[], 1));
        let failure = fetch(&client, (&before).into(), &stop, &announced, &tracker).unwrap_err();
        assert_eq!(failure.code, WENT_BACK_CODE);
    }
}
