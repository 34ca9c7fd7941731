//! The settings of a simulation, its result, and the errors it can find.

use ledger::{
    hash::{Address, BlockHash, Hash, StateRoot},
    units::{Height, Round},
};

/// The settings of a simulation: the size of the network, and its faults.
#[derive(Clone, Copy, Debug)]
pub struct World {
    /// Determines everything that happens.
    pub seed: u64,
    pub nodes: usize,
    /// How many of the nodes start as followers. The validators let them join and leave again, one after another.
    pub joining: usize,
    /// Percentage of messages that are lost.
    pub loss_percent: u64,
    /// Percentage of messages that arrive twice.
    pub duplicate_percent: u64,
    pub delay_us_max: u64,
    /// Each node crashes after a random number of disk operations below this. `None`: never.
    pub crash_every: Option<u64>,
    /// Percentage of crashes in which the node loses all data but its key.
    pub wipe_percent: u64,
    /// Transactions that the client sends per simulated second.
    pub transactions_per_second: u64,
    /// Percentage of proposals of which a peer sends a forged copy before the real one.
    pub forged_percent: u64,
    /// Number of peers that announce the newest head but never answer requests.
    pub silent_peers: usize,
    /// Whether an additional node runs with the key of the first one, as after a copy of its folder.
    pub twin: bool,
    /// Whether the first node does not send its proposals. It votes normally.
    pub silent_proposer: bool,
    /// Whether the first validator proposes and votes at random.
    pub malicious: bool,
    /// Whether replicas also get the messages that a real node filters out.
    pub unfiltered: bool,
    /// The chain begins with the oldest protocol, and from this height on the validators approve
    /// the newest. Nodes crash more often around the switch.
    pub upgrade_at: Option<u64>,
    /// Whether the second node lacks the newest protocol until it has stopped at the switch.
    pub outdated_node: bool,
}

impl World {
    /// No faults.
    pub const fn calm(seed: u64) -> Self {
        Self {
            seed,
            nodes: 4,
            joining: 0,
            loss_percent: 0,
            duplicate_percent: 0,
            delay_us_max: 20_000,
            crash_every: None,
            wipe_percent: 0,
            transactions_per_second: 20,
            forged_percent: 0,
            silent_peers: 0,
            twin: false,
            silent_proposer: false,
            malicious: false,
            unfiltered: false,
            upgrade_at: None,
            outdated_node: false,
        }
    }

    /// The first validator's key runs on two nodes.
    pub const fn with_twin(seed: u64) -> Self {
        Self {
            twin: true,
            ..Self::calm(seed)
        }
    }

    /// One of four validators proposes and votes at random.
    pub const fn with_malicious(seed: u64) -> Self {
        Self {
            malicious: true,
            ..Self::calm(seed)
        }
    }

    /// Messages are lost and repeated, and nodes crash.
    pub const fn rough(seed: u64) -> Self {
        Self {
            loss_percent: 5,
            duplicate_percent: 5,
            crash_every: Some(200),
            ..Self::calm(seed)
        }
    }
}

/// The result of a simulation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Report {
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
    /// How often honest nodes found evidence against the key that signs twice.
    pub equivocations: u64,
    /// Number of complete reports of waiting transactions that were checked, and the transactions in their own lists.
    pub pictures: u64,
    pub waiting: u64,
    /// Number of reports of the malicious validator that list a transaction that does not exist.
    pub false_reports: u64,
    pub elapsed_ms: u64,
    /// Hash of everything that happened. Equal seeds must give equal traces.
    pub trace: Hash,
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
