//! Bulk senders that load the links, an ordinary client beside them, and what both experience.

use super::{Simulation, Violation, key, origin::BULK_ACCOUNTS_FROM};
use ledger::{
    block::UnverifiedBlock,
    codec,
    hash::{Address, TxId},
    transaction::Operation,
    units::{Amount, Height, Nonce},
};
use std::collections::BTreeMap;

/// How often the senders fill up their transactions in flight.
const REFILL_EVERY_US: u64 = 50_000;
/// A value is shorter than the limit of a record.
const VALUE_BYTES_MAX: u64 = 60_000;
/// The load ends after this time, even if the chain has stalled.
const TIME_US_MAX: u64 = 120_000_000;

/// What bulk senders submit. Each has an account, and sends through the node with its number,
/// counted from `first_node`.
#[derive(Clone, Copy, Debug)]
pub struct Load {
    pub senders: usize,
    pub first_node: usize,
    /// The transactions of each sender, and how many of them it has pending at most.
    pub transactions: u64,
    pub in_flight: u64,
    /// The most that each sender submits in a second.
    pub per_second: u64,
    /// The bytes that each transaction has besides one transfer.
    pub extra_bytes: u64,
}

impl Load {
    /// Transfers through four nodes, of which each keeps some seconds of a 2 Mbit/s link pending.
    pub const TRANSFERS: Self = Self {
        senders: 4,
        first_node: 0,
        transactions: 2_500,
        in_flight: 1_000,
        per_second: u64::MAX,
        extra_bytes: 0,
    };
}

/// What a [`Load`] has experienced.
#[derive(Clone, Copy, Debug, Default)]
pub struct LoadReport {
    /// Until its last transaction was in a block.
    pub elapsed_ms: u64,
    /// The longest time without a block that had one of its transactions.
    pub gap_ms_max: u64,
    /// All bytes on the links, in percent of those that take each transaction to each node once.
    pub overhead_percent: u64,
    /// The bytes that a validator has sent for each committed transaction, on average.
    pub validator_bytes_per_transaction: u64,
    /// The longest that one of its transactions has waited for a block.
    pub wait_ms_max: u64,
    /// The longest that an observer has taken to commit a block after the first node did. Faulty
    /// relays, and nodes that are slow or may freeze, are left out.
    pub lag_ms_max: u64,
    /// The longest that the ordinary client has waited for a payment through the first node.
    pub payment_ms_max: u64,
    /// The pictures that were taken, and the complete reports in them.
    pub pictures: u64,
    pub reports: u64,
    /// The complete reports of validators in the last picture.
    pub validator_reports: u64,
    pub failed_rounds: u64,
    /// Whether all transactions were committed.
    pub is_complete: bool,
}

#[derive(Debug, Default)]
pub(super) struct LoadProgress {
    /// The sender of each of its transactions that is in no block yet, and when it was sent.
    pending: BTreeMap<TxId, (usize, u64)>,
    sent: BTreeMap<usize, u64>,
    committed: BTreeMap<usize, u64>,
    committed_bytes: u64,
    /// The ordinary client's open payment, and when it was sent.
    payment: Option<(TxId, u64)>,
    last_block_us: u64,
    /// The bytes on the links with their headers: all, and those that validators have sent.
    bytes_sent: u64,
    validator_bytes_sent: u64,
    /// When each block of the load was first committed.
    committed_at_us: BTreeMap<Height, u64>,
    report: LoadReport,
}

impl Simulation {
    pub(super) const fn has_load(&self) -> bool {
        self.load.is_some()
    }

    /// Runs until all transactions of a load are in blocks. The ordinary client makes one payment
    /// after the other meanwhile, and requests a snapshot with the second.
    ///
    /// # Errors
    /// [`Violation`] if something happened that must never happen.
    pub fn run_load(mut self, load: Load) -> Result<LoadReport, Violation> {
        // Observers need a few seconds to find their sources.
        let first_height = Height(if self.world.observers > 0 { 6 } else { 2 });
        self.run_until(|simulation| simulation.height() >= first_height)?;
        let began_us = self.now_us;
        self.load = Some(LoadProgress {
            last_block_us: began_us,
            ..LoadProgress::default()
        });
        let total = load.transactions * load.senders as u64;
        let committed = |simulation: &Self| {
            let progress = simulation.load.iter();
            progress.flat_map(|p| p.committed.values()).sum::<u64>()
        };
        while committed(&self) < total && self.now_us < began_us + TIME_US_MAX {
            self.refill(load)?;
            let next_us = self.now_us + REFILL_EVERY_US;
            self.run_until(|simulation| simulation.now_us >= next_us)?;
        }
        let is_complete = committed(&self) == total;
        let ended_us = self.now_us;
        let committed = committed(&self);
        let progress = self.load.get_or_insert_default();
        let (bytes_sent, validator_bytes_sent) =
            (progress.bytes_sent, progress.validator_bytes_sent);
        let (payment, payment_ms_max) = (progress.payment, progress.report.payment_ms_max);
        // The last picture may still be open, and observers may lag.
        self.run_until(|simulation| simulation.now_us >= ended_us + 10_000_000)?;
        for node in 0..self.world.nodes {
            self.record_lag(node, self.nodes[node].disk.height().next());
        }
        let progress = self.load.take().unwrap_or_default();
        let validators = self.world.genesis_validators() as u64;
        let needed_bytes = progress.committed_bytes * (self.nodes.len() as u64 - 1);
        let open_payment_us = payment.map_or(0, |(_, at_us)| ended_us - at_us);
        let pictures = self.nodes[0]
            .replica
            .as_ref()
            .and_then(|replica| replica.state().pictures());
        let reports = pictures
            .iter()
            .flat_map(|pictures| &pictures.newest.reports);
        let validator_reports = reports
            .filter(|one| one.is_validator && one.is_complete)
            .count() as u64;
        let report = self.finish()?;
        Ok(LoadReport {
            elapsed_ms: (ended_us - began_us) / 1000,
            gap_ms_max: (progress.report.gap_ms_max)
                .max(ended_us.saturating_sub(progress.last_block_us) / 1000),
            overhead_percent: bytes_sent * 100 / needed_bytes.max(1),
            payment_ms_max: payment_ms_max.max(open_payment_us / 1000),
            validator_bytes_per_transaction: validator_bytes_sent / validators / committed.max(1),
            wait_ms_max: progress.report.wait_ms_max,
            lag_ms_max: progress.report.lag_ms_max,
            pictures: report.snapshot_heights,
            reports: report.pictures,
            failed_rounds: report.failed_rounds,
            validator_reports,
            is_complete,
        })
    }

    fn run_until(&mut self, is_done: impl Fn(&Self) -> bool) -> Result<(), Violation> {
        while !is_done(self) {
            self.handle_next()?;
        }
        Ok(())
    }

    fn refill(&mut self, load: Load) -> Result<(), Violation> {
        for sender in 0..load.senders {
            let progress = self.load.get_or_insert_default();
            let sent = progress.sent.entry(sender).or_default();
            let committed = progress.committed.get(&sender).copied().unwrap_or(0);
            let allowed = sent.saturating_add(load.per_second / (1_000_000 / REFILL_EVERY_US));
            let nonces = *sent
                ..allowed
                    .min(load.transactions)
                    .min(committed + load.in_flight);
            *sent = nonces.end;
            let key = key(BULK_ACCOUNTS_FROM + sender);
            let sign = |nonce| self.signed(&key, Nonce(nonce), Height(u64::MAX), operations(load));
            let transactions: Vec<_> = nonces.map(sign).collect();
            let pending = &mut self.load.get_or_insert_default().pending;
            pending.extend(
                transactions
                    .iter()
                    .map(|one| (one.id(), (sender, self.now_us))),
            );
            self.submit_all(load.first_node + sender, transactions)?;
        }
        if self.load.get_or_insert_default().payment.is_none() {
            self.pay_beside_load()?;
        }
        Ok(())
    }

    fn pay_beside_load(&mut self) -> Result<(), Violation> {
        let nonce = self.accepted.next_nonce(&self.client.address());
        let operation = match nonce {
            Nonce(1) => Operation::TakeSnapshot,
            _ => transfer(),
        };
        let payment = self.signed(&self.client, nonce, Height(u64::MAX), vec![operation]);
        let is_next = |replica: &replica::Replica| {
            replica
                .next_nonce(&payment.sender())
                .is_ok_and(|next| next == nonce)
        };
        // The first node may not have the block of the last payment yet.
        if !self.nodes[0].replica.as_ref().is_some_and(is_next) {
            return Ok(());
        }
        self.load.get_or_insert_default().payment = Some((payment.id(), self.now_us));
        self.submit_all(0, vec![payment])
    }

    pub(super) fn record_sent(&mut self, node: usize, bytes: u64) {
        if let Some(progress) = &mut self.load {
            progress.bytes_sent += bytes;
            if node < self.world.genesis_validators() {
                progress.validator_bytes_sent += bytes;
            }
        }
    }

    /// Records that a node has not had this block until now.
    pub(super) fn record_lag(&mut self, node: usize, height: Height) {
        let world = &self.world;
        let is_observer = (world.genesis_validators()..world.nodes - world.slow_nodes)
            .contains(&node)
            && !world.is_faulty_relay(node)
            && !world.freezes.is_some_and(|freezes| freezes.includes(node));
        if let Some(progress) = self.load.as_mut().filter(|_| is_observer)
            && let Some(first_us) = progress.committed_at_us.get(&height)
        {
            let lag_ms = (self.now_us - first_us) / 1000;
            progress.report.lag_ms_max = progress.report.lag_ms_max.max(lag_ms);
        }
    }

    pub(super) fn record_load(&mut self, block: &UnverifiedBlock) {
        let Some(progress) = &mut self.load else {
            return;
        };
        let report = &mut progress.report;
        for signed in &block.transactions {
            let id = signed.id();
            if let Some((_, at_us)) = progress.payment.take_if(|(open, _)| *open == id) {
                report.payment_ms_max = report.payment_ms_max.max((self.now_us - at_us) / 1000);
            }
            if let Some((sender, at_us)) = progress.pending.remove(&id) {
                report.wait_ms_max = report.wait_ms_max.max((self.now_us - at_us) / 1000);
                progress
                    .committed_at_us
                    .insert(block.header.height, self.now_us);
                *progress.committed.entry(sender).or_default() += 1;
                progress.committed_bytes += codec::encode(signed).len() as u64;
                let gap_us =
                    self.now_us - std::mem::replace(&mut progress.last_block_us, self.now_us);
                report.gap_ms_max = report.gap_ms_max.max(gap_us / 1000);
            }
        }
    }
}

fn transfer() -> Operation {
    Operation::Transfer {
        to: Address([7; 32]),
        amount: Amount(1),
    }
}

/// Writes to a space that does not exist fail. They take the same bytes, and leave the state small.
fn operations(load: Load) -> Vec<Operation> {
    let mut operations = vec![transfer()];
    let mut bytes_left = load.extra_bytes;
    while bytes_left > 0 {
        let bytes = bytes_left.min(VALUE_BYTES_MAX);
        operations.push(Operation::Put {
            space: "bulk".into(),
            key: vec![1],
            value: (0..bytes).map(|_| 0).collect(),
            expected: None,
        });
        bytes_left -= bytes;
    }
    operations
}
