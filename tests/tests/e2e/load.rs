//! Sends transfers continuously, and records which ones are committed.

use crate::{
    net::{CommittedTransaction, Testnet},
    program::{Program, split_args},
    wait::eventually,
};
use serde_json::Value;
use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

/// One client per account. Each uses its own node, and switches to the next node after a failure.
pub struct Load {
    stop: Arc<AtomicBool>,
    committed: Arc<Mutex<Vec<CommittedTransaction>>>,
    clients: Vec<JoinHandle<()>>,
}

impl Load {
    /// Four clients that never pause. They use all free processor time.
    pub fn heavy(net: &Testnet) -> Self {
        Self::start(net, &["alice", "bob", "carol", "dave"], Duration::ZERO)
    }

    /// One client that sends a few transfers per second.
    pub fn light(net: &Testnet) -> Self {
        Self::start(net, &["bob"], Duration::from_millis(300))
    }

    fn start(net: &Testnet, accounts: &[&'static str], pause: Duration) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let committed = Arc::new(Mutex::new(Vec::new()));
        let clients = accounts
            .iter()
            .copied()
            .enumerate()
            .map(|(index, account)| {
                let (program, stop) = (net.program().clone(), Arc::clone(&stop));
                let committed = Arc::clone(&committed);
                let mut node = index;
                thread::spawn(move || {
                    while !stop.load(Ordering::Relaxed) {
                        match send_transfer(&program, account, &format!("node{node}")) {
                            Some(transaction) => committed.lock().unwrap().push(transaction),
                            None => node = (node + 1) % 4,
                        }
                        thread::park_timeout(pause);
                    }
                })
            });
        let clients = clients.collect();
        Self {
            stop,
            committed,
            clients,
        }
    }

    /// Number of transactions that are committed so far.
    fn count(&self) -> usize {
        self.committed.lock().unwrap().len()
    }

    /// Waits until `more` further transactions are committed.
    pub fn wait_for(&self, more: usize) {
        let goal = self.count() + more;
        eventually(&format!("{goal} transactions are committed"), || {
            let count = self.count();
            (count >= goal)
                .then_some(())
                .ok_or_else(|| format!("{count} are committed"))
        });
    }

    /// Stops the clients. Returns all committed transactions.
    pub fn finish(self) -> Vec<CommittedTransaction> {
        self.stop.store(true, Ordering::Relaxed);
        for client in self.clients {
            client.join().unwrap();
        }
        self.committed.lock().unwrap().clone()
    }
}

/// Sends one transfer. Returns it if it was committed.
fn send_transfer(program: &Program, account: &str, node: &str) -> Option<CommittedTransaction> {
    let line = format!("tx transfer {account} alice 1 --node {node} --timeout 5 --json");
    let output = program.run(&split_args(&line));
    let document: Value =
        serde_json::from_str(&output.stdout).unwrap_or_else(|e| panic!("{e}: {output:?}"));
    (output.exit_code == Some(0)).then(|| CommittedTransaction::from_json(&document))
}
