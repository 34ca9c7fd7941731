//! Waits for the last transactions of the load, and says which of them are lost.
//!
//! A timeout is no verdict: a transaction is lost only if every node says that it does not have it.

use super::{
    follow::Follower,
    load::{SignedLane, Tracker},
};
use client::{Client, Lookup, api::TransactionAnswer, api::TransactionStatusKind, paths};
use ledger::hash::TxId;
use std::time::{Duration, Instant};

/// How long no transaction may be committed.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_DELAY: Duration = Duration::from_millis(20);

/// Waits until all accepted transactions are committed, for as long as some of them are.
pub fn wait_for_commits(tracker: &Tracker, follower: &Follower) {
    wait_for_zero(STALL_TIMEOUT, || match follower.is_alive() {
        true => tracker.outstanding(),
        false => 0,
    });
}

/// Waits until nothing is `left`, or until that has not fallen for `patience`.
pub fn wait_for_zero(patience: Duration, mut left: impl FnMut() -> u64) {
    let mut least = left();
    let mut advanced_at = Instant::now();
    while least > 0 && advanced_at.elapsed() < patience {
        std::thread::sleep(POLL_DELAY);
        let now_left = left();
        if now_left < least {
            least = now_left;
            advanced_at = Instant::now();
        }
    }
}

/// How many of the outstanding transactions are known to be gone. To need few requests, it asks
/// about each lane only up to its first transaction that some node has.
pub fn count_lost(clients: &[Client], lanes: &[SignedLane], tracker: &Tracker) -> u64 {
    let mut lost = 0;
    for (number, lane) in lanes.iter().enumerate() {
        for position in tracker.outstanding_in(number) {
            match is_gone(clients, &lane[position].0) {
                Ok(true) => lost += 1,
                Ok(false) => break,
                // The node that does not answer may have all the others.
                Err(_) => return lost,
            }
        }
    }
    lost
}

fn is_gone(clients: &[Client], id: &TxId) -> client::Result<bool> {
    for client in clients {
        if let Lookup::Found(answer) =
            client.lookup::<TransactionAnswer>(&paths::transaction(id))?
            && (answer.status == TransactionStatusKind::Pending || answer.height.is_some())
        {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nodes::fake_node::node;
    use serde_json::json;

    #[test]
    fn only_what_no_node_has_is_lost() {
        let lanes = [1, 2].map(|byte| vec![(TxId([byte; 32]), Vec::new())]);
        let tracker = Tracker::new(&lanes, 1);
        tracker.accept_all();
        let having = |id: TxId| {
            node("node", move |path| {
                Some(match path.contains(&id.to_string()) {
                    true => json!({"id": id, "status": "pending", "message": ""}),
                    false => json!({"status": "failed", "code": "expired", "message": ""}),
                })
            })
        };
        let [first, second] = [1, 2].map(|byte| having(TxId([byte; 32])));
        let lost = |clients: &[Client]| count_lost(clients, &lanes, &tracker);
        assert_eq!(lost(std::slice::from_ref(&first)), 1);
        assert_eq!(lost(&[first.clone(), second]), 0);
        assert_eq!(lost(&[first, node("broken", |_| None)]), 0);
    }

    #[test]
    fn the_wait_lasts_for_as_long_as_transactions_are_committed() {
        let mut left = 10;
        wait_for_zero(POLL_DELAY * 5, || {
            left -= 1;
            left
        });
        assert_eq!(left, 0);
        wait_for_zero(POLL_DELAY, || 1);
    }
}
