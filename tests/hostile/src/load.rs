//! A small steady load. Each client sends some dozens of transfers a second through its own node. Without load a chain makes only one block
//! a second, and an attack could not slow it measurably.

use crate::{attack::Attack, pause::pause, testnet::Testnet};
use anyhow::Result;
use client::{Options, Sender};
use ledger::{hash::Address, transaction::Operation, units::Amount};
use std::{sync::atomic::Ordering, time::Duration};

/// Time between a client's transfers.
const PACE: Duration = Duration::from_millis(15);
/// How long a client waits after a node refused a transfer or did not answer.
const AFTER_REFUSAL: Duration = Duration::from_millis(100);

/// Starts a client for each node. Dropping them stops them.
pub fn start(testnet: &Testnet, nodes: &[&str]) -> Result<Vec<Attack>> {
    let (to, amount) = (Address([7; 32]), Amount(1));
    let start = |(client, name): (&str, &&str)| {
        let (key, node) = (testnet.client_key(client)?, testnet.node(name)?);
        Ok(Attack::start(move |stop| {
            let transfer = [Operation::Transfer { to, amount }];
            // The client does not wait for the result. If a transfer is lost, a later one uses
            // its nonce.
            let options = Options::waiting(None);
            while !stop.load(Ordering::Relaxed) {
                let sent = Sender::new(&node.client)
                    .and_then(|sender| sender.new_address().send(&key, &transfer, options));
                pause(if sent.is_ok() { PACE } else { AFTER_REFUSAL });
            }
        }))
    };
    let clients = ["alice", "bob", "carol", "dave"].into_iter();
    clients.zip(nodes).map(start).collect()
}
