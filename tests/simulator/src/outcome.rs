//! The result of a simulation, and the errors that it can find.

use ledger::{
    hash::{Address, BlockHash, Hash, StateRoot, TxId},
    units::{Height, Round},
};

/// The result of a simulation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RunSummary {
    /// The lowest height that all honest nodes have committed.
    pub height: u64,
    /// The state root after that height.
    pub root: StateRoot,
    /// Number of crashes, including those during a restart.
    pub crashes: u64,
    /// Number of times that a node lost its data.
    pub wipes: u64,
    /// Number of committed transactions of clients, without validators' reports and approvals.
    pub transactions: u64,
    /// The most of them in one block, and the blocks that have any.
    pub largest_block: u64,
    pub used_blocks: u64,
    pub failed_rounds: u64,
    /// How long slow nodes were busy.
    pub executing_ms: u64,
    /// Committed calls of programs that succeeded.
    pub calls: u64,
    /// Committed transactions whose program failed, and those with a program that paid a fee.
    pub program_failures: u64,
    pub program_fees: u64,
    /// Accepted transactions that their sender could not pay for after some block.
    pub unaffordable: u64,
    /// The first block of the newest protocol, if the chain has switched.
    pub upgraded_at: Option<Height>,
    /// Crashes of nodes between the first approval and the block after the switch.
    pub crashes_in_upgrade: u64,
    /// Nodes that stopped at the switch and got a newer program.
    pub programs_replaced: u64,
    /// How often the validator set changed.
    pub set_changes: u64,
    /// Number of delivered messages.
    pub messages: u64,
    /// The number of snapshot heights in the chain.
    pub snapshot_heights: u64,
    /// How often honest nodes found evidence against the key that signs twice.
    pub equivocations: u64,
    /// Number of complete reports of waiting transactions that were checked, and the transactions in their own lists.
    pub pictures: u64,
    pub waiting: u64,
    /// Number of reports of the malicious validator that list a transaction that does not exist.
    pub false_reports: u64,
    /// Number of inputs of replicas, after each of which the invariants were checked.
    pub steps: u64,
    /// Number of transactions that nodes accepted from clients.
    pub accepted: u64,
    pub partitions: u64,
    pub one_way_partitions: u64,
    /// How often the links between two groups became slow.
    pub slow_links: u64,
    pub clock_jumps: u64,
    pub freezes: u64,
    /// Envelopes that came from another node than their validator, and those of followers that a node adopted.
    pub relayed_envelopes: u64,
    pub adoptions: u64,
    /// What faulty relays have dropped, delayed or falsified.
    pub relay_faults: u64,
    /// Snapshots that nodes have started from, and the chunks and patches that they have fetched.
    pub snapshots_fetched: u64,
    pub chunks_fetched: u64,
    pub downloads_resumed: u64,
    /// How often a node learned of other validators from headers, and fetched a trusted block.
    pub header_proofs: u64,
    pub checkpoints_fetched: u64,
    pub blocks_backfilled: u64,
    /// How often a node proved that an answer in a sync was false.
    pub lies_detected: u64,
    /// Transactions that a node declared failed for good.
    pub failures_declared: u64,
    /// The most rounds that a height took after the faults had ended.
    pub rounds_after_faults: u64,
    pub elapsed_ms: u64,
    /// Hash of everything that happened. Equal seeds must give equal traces.
    pub trace: Hash,
}

impl RunSummary {
    /// What a swarm adds up, to show that its worlds did have their faults.
    pub fn counts(&self) -> [(&'static str, u64); 33] {
        [
            ("worlds", 1),
            ("steps", self.steps),
            ("blocks", self.height),
            ("accepted transactions", self.accepted),
            ("calls of programs", self.calls),
            ("failures of programs", self.program_failures),
            ("fees for programs", self.program_fees),
            ("unaffordable transactions", self.unaffordable),
            ("partitions", self.partitions),
            ("one-way partitions", self.one_way_partitions),
            ("slow links", self.slow_links),
            ("clock jumps", self.clock_jumps),
            ("freezes", self.freezes),
            ("seconds of slow execution", self.executing_ms / 1000),
            ("relayed envelopes", self.relayed_envelopes),
            ("adopted envelopes", self.adoptions),
            ("faults of relays", self.relay_faults),
            ("crashes", self.crashes),
            ("wipes", self.wipes),
            ("snapshots fetched", self.snapshots_fetched),
            ("chunks fetched", self.chunks_fetched),
            ("downloads resumed", self.downloads_resumed),
            ("header proofs", self.header_proofs),
            ("checkpoints fetched", self.checkpoints_fetched),
            ("blocks backfilled", self.blocks_backfilled),
            ("lies detected", self.lies_detected),
            ("failures declared", self.failures_declared),
            ("validator changes", self.set_changes),
            ("upgrades", u64::from(self.upgraded_at.is_some())),
            ("programs replaced", self.programs_replaced),
            ("proofs of double signing", self.equivocations),
            ("reports checked", self.pictures),
            ("false reports", self.false_reports),
        ]
    }
}

/// An error that a simulation found. `seed` replays it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Violation {
    #[error("seed {seed}: two blocks are committed at height {height}: {a:.8} and {b:.8}")]
    ConflictingBlocks {
        seed: u64,
        height: Height,
        a: BlockHash,
        b: BlockHash,
    },
    #[error(
        "seed {seed}: validator {validator:.8} signed two different {what} at height {height}, round {round}"
    )]
    SignedTwice {
        seed: u64,
        validator: Address,
        /// `votes` or `proposals`.
        what: &'static str,
        height: Height,
        round: Round,
    },
    #[error("seed {seed}: node {node} reported height {height} as committed, and lost it")]
    Lost {
        seed: u64,
        node: usize,
        height: Height,
    },
    #[error(
        "seed {seed}: the target height was not reached after {events} events; heights: {heights:?}"
    )]
    Stalled {
        seed: u64,
        events: u64,
        /// The height of each node.
        heights: Vec<u64>,
    },
    #[error(
        "seed {seed}: node {node} accepted transaction {id:.8}, and lost it at height {height}"
    )]
    LostTransaction {
        seed: u64,
        node: usize,
        id: TxId,
        height: Height,
    },
    #[error("seed {seed}: node {node}: it does not hold that {what}")]
    BrokenInvariant {
        seed: u64,
        node: usize,
        what: &'static str,
    },
    #[error("seed {seed}: after the faults {what}; heights and rounds: {positions}")]
    NotRecovered {
        seed: u64,
        what: String,
        /// The height and round of each node.
        positions: String,
    },
    #[error("seed {seed}: the packets or timers of the replicas multiply without bound")]
    Flood { seed: u64 },
    /// The evidence is invalid, or accuses an honest validator.
    #[error("seed {seed}: node {node} wrongly accuses {accused:.8}: {why}")]
    FalseAccusation {
        seed: u64,
        node: usize,
        accused: Address,
        why: String,
    },
    /// A validator's report of waiting transactions is false.
    #[error("seed {seed}: node {node}: its report for height {height} is false: {what}")]
    FalsePicture {
        seed: u64,
        node: usize,
        height: Height,
        what: String,
    },
    /// A replica failed for another reason than a crash, or raised an alarm.
    #[error("seed {seed}: node {node}: {what}")]
    Unexpected {
        seed: u64,
        node: usize,
        what: String,
    },
}
