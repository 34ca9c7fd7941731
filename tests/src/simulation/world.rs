//! The settings of a simulation, its result, and the errors it can find.

use super::{Bandwidth, Hardware};
use ledger::{
    hash::{Address, BlockHash, Hash, StateRoot, TxId},
    units::{Height, Round},
};
use node::replica::mempool::Limits;
use std::fmt;

/// The settings of a simulation: the size of the network, and its faults.
#[derive(Clone, Copy, Debug)]
pub struct World {
    /// Determines everything that happens.
    pub seed: u64,
    pub nodes: usize,
    /// How many of the nodes start as followers. The validators let them join and leave again, one after another.
    pub joining: usize,
    /// In a run until recovery, the faults end after this many blocks or this time.
    pub faulty_blocks: u64,
    pub faulty_ms: u64,
    /// Percentage of messages that are lost.
    pub loss_percent: u64,
    /// Percentage of messages that arrive twice.
    pub duplicate_percent: u64,
    /// Each packet takes the first time, and a random one up to the second.
    pub delay_us_min: u64,
    pub delay_us_max: u64,
    pub bandwidth: Bandwidth,
    /// Whether groups of nodes are cut off from each other for a while.
    pub partitions: bool,
    /// Whether a group does not hear another one for a while, but is heard by it.
    pub one_way_partitions: bool,
    /// Whether links take seconds for a while.
    pub slow_links: bool,
    /// Each node's clock runs too fast or too slow by up to this much. Below 100.
    pub drift_percent_max: u64,
    pub clock_jumps: bool,
    /// So many of the last nodes have `slow_hardware`. The others execute in no time.
    pub slow_nodes: usize,
    pub slow_hardware: Hardware,
    /// Each node crashes after a random number of disk operations below this. `None`: never.
    pub crash_every: Option<u64>,
    /// Percentage of crashes in which the node loses all data but its key.
    pub wipe_percent: u64,
    /// Nodes prune all but this many of the blocks up to their newest snapshot. `None`: no block.
    pub blocks_kept: Option<u64>,
    pub mempool: Limits,
    /// Whether payments expire soon, and nodes can accept different ones for one nonce.
    pub payments_conflict: bool,
    /// Transactions that the client sends per simulated second.
    pub transactions_per_second: u64,
    /// Whether most of them deploy or call a program, and the validators approve changing fees.
    pub programs: bool,
    /// Percentage of proposals of which a peer sends a forged copy before the real one.
    pub forged_percent: u64,
    /// Number of peers that announce the newest head but never answer requests.
    pub silent_peers: u8,
    /// Whether an additional node runs with the key of a validator, as after a copy of its folder.
    pub twin: bool,
    /// Whether the first node does not send its proposals. It votes normally.
    pub silent_proposer: bool,
    /// Number of validators that propose and vote at random.
    pub malicious: usize,
    pub malice: Malice,
    /// Whether the malicious validators and the twins fall silent when the faults end.
    pub faulty_ones_quit: bool,
    /// Whether replicas also get the messages that a real node filters out.
    pub unfiltered: bool,
    /// The chain begins with the oldest protocol, and from this height on the validators approve
    /// the newest. Nodes crash more often around the switch.
    pub upgrade_at: Option<u64>,
    /// Whether an honest validator lacks the newest protocol until it has stopped at the switch.
    pub outdated_node: bool,
    /// Gets a line for each message, block and fault.
    pub log: Option<fn(fmt::Arguments<'_>)>,
}

/// How malicious validators behave.
#[derive(Clone, Copy, Debug)]
pub struct Malice {
    /// Percentage of an honest validator's messages that they also send.
    pub honest_percent: u64,
    /// Most blocks and votes that they make up at once.
    pub blocks_max: u64,
    pub votes_max: u64,
    /// Percentages of others' votes that they answer with the same vote.
    pub echo_prevotes_percent: u64,
    pub echo_precommits_percent: u64,
    /// Number of groups that get different messages, in different orders.
    pub audiences: usize,
    /// They hold each message back for up to this time.
    pub held_us_max: u64,
    /// They make up messages after each block, and this often.
    pub every_us: Option<u64>,
}

impl World {
    /// No faults.
    pub fn calm(seed: u64) -> Self {
        Self {
            seed,
            nodes: 4,
            joining: 0,
            faulty_blocks: 0,
            faulty_ms: 0,
            loss_percent: 0,
            duplicate_percent: 0,
            delay_us_min: 500,
            delay_us_max: 20_000,
            bandwidth: Bandwidth::Unlimited,
            partitions: false,
            one_way_partitions: false,
            slow_links: false,
            drift_percent_max: 0,
            clock_jumps: false,
            slow_nodes: 0,
            slow_hardware: Hardware::default(),
            crash_every: None,
            wipe_percent: 0,
            blocks_kept: None,
            mempool: Limits::default(),
            payments_conflict: false,
            transactions_per_second: 20,
            programs: false,
            forged_percent: 0,
            silent_peers: 0,
            twin: false,
            silent_proposer: false,
            malicious: 0,
            malice: Malice {
                honest_percent: 50,
                blocks_max: 4,
                votes_max: 8,
                echo_prevotes_percent: 25,
                echo_precommits_percent: 25,
                audiences: 3,
                held_us_max: 20_000,
                every_us: Some(300_000),
            },
            faulty_ones_quit: false,
            unfiltered: false,
            upgrade_at: None,
            outdated_node: false,
            log: None,
        }
    }

    /// The number of validators that can sign twice: the malicious ones, and the one with a twin.
    pub(super) fn dishonest(&self) -> usize {
        self.malicious + usize::from(self.twin)
    }

    /// The number of faulty validators that the smallest validator set tolerates.
    pub(super) const fn tolerated(&self) -> usize {
        (self.nodes - self.joining - 1) / 3
    }

    /// The first validator's key runs on two nodes.
    pub fn with_twin(seed: u64) -> Self {
        Self {
            twin: true,
            ..Self::calm(seed)
        }
    }

    /// One of four validators proposes and votes at random.
    pub fn with_malicious(seed: u64) -> Self {
        Self {
            malicious: 1,
            ..Self::calm(seed)
        }
    }

    /// Messages are lost and repeated, and nodes crash.
    pub fn rough(seed: u64) -> Self {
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
    /// The bytes on all links with their headers, while a load runs.
    pub bytes_sent: u64,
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
    /// How often a node started over from a snapshot, because a peer had pruned its next block.
    pub snapshots_fetched: u64,
    /// The most rounds that a height took after the faults had ended.
    pub rounds_after_faults: u64,
    pub elapsed_ms: u64,
    /// Hash of everything that happened. Equal seeds must give equal traces.
    pub trace: Hash,
}

impl Report {
    /// What a swarm adds up, to show that its worlds did have their faults.
    pub fn counts(&self) -> [(&'static str, u64); 22] {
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
            ("seconds of slow execution", self.executing_ms / 1000),
            ("crashes", self.crashes),
            ("wipes", self.wipes),
            ("snapshots fetched", self.snapshots_fetched),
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
