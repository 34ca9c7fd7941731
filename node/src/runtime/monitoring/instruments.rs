//! Histograms and counters that the parts of a node update as they work.

use prometheus_client::metrics::{counter::Counter, family::Family, histogram::Histogram};

/// The buckets of block times and finality, in seconds: from a loaded chain to a stalled one.
const CHAIN_BUCKETS: [f64; 14] = [
    0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 1.5, 2.5, 5.0, 10.0, 30.0, 120.0,
];
/// The buckets of disk syncs, in seconds: from a local SSD to a volume in trouble.
const FSYNC_BUCKETS: [f64; 13] = [
    0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0,
];

/// The name and value of a metric's only label.
pub type OneLabel = [(&'static str, &'static str); 1];

/// Why a node drops a peer's message. `docs/monitoring.md` explains each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DropReason {
    Malformed,
    Forged,
    NotReady,
    QueueFull,
    Late,
    Ahead,
    Superfluous,
    UnknownSigner,
    Unproven,
    Inadmissible,
    OverBudget,
    OtherBranch,
}

const DROP_REASONS: [(DropReason, &str); 12] = [
    (DropReason::Malformed, "malformed"),
    (DropReason::Forged, "forged"),
    (DropReason::NotReady, "not_ready"),
    (DropReason::QueueFull, "queue_full"),
    (DropReason::Late, "late"),
    (DropReason::Ahead, "ahead"),
    (DropReason::Superfluous, "superfluous"),
    (DropReason::UnknownSigner, "unknown_signer"),
    (DropReason::Unproven, "unproven"),
    (DropReason::Inadmissible, "inadmissible"),
    (DropReason::OverBudget, "over_budget"),
    (DropReason::OtherBranch, "other_branch"),
];

pub struct Instruments {
    /// The version of the binary, such as `0.1.0+1807688`.
    pub version: String,
    /// The time between the headers of two blocks.
    pub block_interval: Histogram,
    /// The time from a transaction's entry into the mempool until its block is final.
    pub finality: Histogram,
    /// Rounds that ended without a block.
    pub rounds_failed: Counter,
    pub(super) fsync: Family<OneLabel, Histogram>,
    dropped: [Counter; DROP_REASONS.len()],
}

impl Instruments {
    pub fn new(version: &str) -> Self {
        Self {
            version: version.into(),
            block_interval: Histogram::new(CHAIN_BUCKETS),
            finality: Histogram::new(CHAIN_BUCKETS),
            rounds_failed: Counter::default(),
            fsync: Family::new_with_constructor(|| Histogram::new(FSYNC_BUCKETS)),
            dropped: Default::default(),
        }
    }

    /// The histogram of the syncs of one of the node's folders.
    pub fn fsync(&self, folder: &'static str) -> Histogram {
        self.fsync.get_or_create_owned(&[("folder", folder)])
    }

    pub fn count_dropped(&self, reason: DropReason) {
        tracing::trace!(?reason, "a message is dropped");
        let mut counters = DROP_REASONS.iter().zip(&self.dropped);
        if let Some((_, counter)) = counters.find(|((known, _), _)| *known == reason) {
            counter.inc();
        }
    }

    /// The number of dropped messages for each reason.
    pub fn dropped(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let counters = DROP_REASONS.iter().zip(&self.dropped);
        counters.map(|((_, label), counter)| (*label, counter.get()))
    }
}
