//! Gossips the transactions that this node's clients submit. Several share one signed and numbered envelope.
//!
//! A quiet node sends each envelope at once. A busy node sends one every few milliseconds. So collecting adds no latency when there is
//! nothing to collect.

use ledger::{
    codec,
    envelope::{ENVELOPE_TRANSACTIONS_MAX, Envelope},
    hash::ChainId,
    keys::SecretKey,
    transaction::{SignedTransaction, VerifiedTransaction},
    units::Height,
};
use p2p::{Channel, Network};
use std::time::{Duration, Instant};

/// An envelope is sent when its transactions have this many bytes, far below the channel's limit.
const FILL_BYTES: u64 = 1 << 20;
/// The minimum time between two envelopes. Transactions that arrive in between share one.
const COLLECT: Duration = Duration::from_millis(3);

/// Collects transactions, and sends them in envelopes.
pub struct EnvelopeSender {
    network: Network,
    key: SecretKey,
    chain_id: ChainId,
    /// How many times this node has started.
    incarnation: u64,
    /// How many envelopes were sent since the start.
    sequence: u64,
    /// The last snapshot height that this node had committed when it accepted the waiting transactions.
    epoch: Height,
    waiting: Vec<SignedTransaction>,
    waiting_bytes: u64,
    sent_at: Instant,
}

impl EnvelopeSender {
    pub fn new(network: Network, key: SecretKey, chain_id: ChainId, incarnation: u64) -> Self {
        Self {
            network,
            key,
            chain_id,
            incarnation,
            sequence: 0,
            epoch: Height::GENESIS,
            waiting: Vec::new(),
            waiting_bytes: 0,
            sent_at: Instant::now(),
        }
    }

    /// Adds transactions that this node accepted when `epoch` was the last snapshot height.
    pub fn add(&mut self, transactions: Vec<VerifiedTransaction>, epoch: Height) {
        if epoch != self.epoch {
            // An envelope has one epoch.
            self.send();
            self.epoch = epoch;
        }
        for transaction in transactions {
            self.waiting_bytes += transaction.encoded_bytes();
            self.waiting.push(transaction.signed().clone());
            if self.waiting_bytes >= FILL_BYTES || self.waiting.len() >= ENVELOPE_TRANSACTIONS_MAX {
                self.send();
            }
        }
        self.send_due(Instant::now());
    }

    /// When the waiting transactions are to be sent.
    pub fn next_due(&self) -> Option<Instant> {
        (!self.waiting.is_empty()).then(|| self.sent_at + COLLECT)
    }

    /// Sends the waiting transactions if the last envelope was sent long enough ago.
    pub fn send_due(&mut self, now: Instant) {
        if self.next_due().is_some_and(|due| due <= now) {
            self.send();
        }
    }

    pub fn send(&mut self) {
        if self.waiting.is_empty() {
            return;
        }
        self.waiting_bytes = 0;
        let transactions = std::mem::take(&mut self.waiting);
        let number = (self.incarnation, self.sequence);
        self.sequence += 1;
        let envelope = Envelope::seal(&self.key, &self.chain_id, number, self.epoch, transactions);
        let bytes = codec::encode(&envelope);
        if let Err(error) = self.network.publish(Channel::Transactions, bytes) {
            tracing::warn!(%error, "cannot gossip clients' transactions");
        }
        self.sent_at = Instant::now();
    }
}
