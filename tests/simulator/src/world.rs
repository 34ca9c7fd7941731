//! The settings of a simulation.

use super::{Bandwidth, Freezes, Hardware, Lies, RelayFault, Topology};
use replica::mempool::Limits;
use std::fmt;

/// The settings of a simulation: the size of the network, and its faults.
#[derive(Clone, Copy, Debug)]
pub struct World {
    /// Determines everything that happens.
    pub seed: u64,
    pub nodes: usize,
    /// How many of the nodes start as followers. The validators let them join and leave again, one after another.
    pub joining: usize,
    /// How many of the nodes never become validators. They come before the joining ones.
    pub observers: usize,
    /// The powers of the first validators, repeated, and that of each joining one.
    pub powers: [u64; 4],
    pub joining_power: u64,
    /// Records in the genesis. A snapshot has one more chunk for about 700 of them.
    pub records: u64,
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
    pub topology: Topology,
    /// So many of the first observers, and the malicious validators, are faulty relays.
    pub faulty_relays: usize,
    pub relay_fault: Option<RelayFault>,
    /// Whether groups of nodes are cut off from each other for a while.
    pub partitions: bool,
    /// Whether a group does not hear another one for a while, but is heard by it.
    pub one_way_partitions: bool,
    /// Whether links take seconds for a while.
    pub slow_links: bool,
    /// Each node's clock runs too fast or too slow by up to this much. Below 100.
    pub drift_percent_max: u64,
    pub clock_jumps: bool,
    pub freezes: Option<Freezes>,
    /// So many of the last nodes have `slow_hardware`. The others execute in no time.
    pub slow_nodes: usize,
    pub slow_hardware: Hardware,
    /// The time that a node needs for each message.
    pub message_us: u64,
    /// Each node crashes after a random number of disk operations below this. `None`: never.
    pub crash_every: Option<u64>,
    /// Percentage of crashes in which the node loses all data but its key.
    pub wipe_percent: u64,
    pub outage: Option<Outage>,
    /// Nodes prune all but this many of the blocks up to their oldest snapshot. `None`: no block.
    pub blocks_kept: Option<u64>,
    /// Percentage of nodes that prune nothing even so.
    pub archive_percent: u64,
    /// Whether nodes differ in their mode of sync, in backfilling and in trusting a named block.
    pub varied_settings: bool,
    /// Whether a starting node needs a second to connect to some of its peers.
    pub slow_dials: bool,
    /// Percentage of a client's transactions that it sends once more, to any node.
    pub resent_percent: u64,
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
    pub lies: Lies,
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

/// The last validators of the genesis are down while the chain grows.
#[derive(Clone, Copy, Debug)]
pub struct Outage {
    pub from_height: u64,
    pub blocks: u64,
    pub validators: usize,
    /// Whether the observers are down, too.
    pub has_observers: bool,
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
            observers: 0,
            powers: [1; 4],
            joining_power: 1,
            records: 0,
            faulty_blocks: 0,
            faulty_ms: 0,
            loss_percent: 0,
            duplicate_percent: 0,
            delay_us_min: 500,
            delay_us_max: 20_000,
            bandwidth: Bandwidth::Unlimited,
            topology: Topology::Full,
            faulty_relays: 0,
            relay_fault: None,
            partitions: false,
            one_way_partitions: false,
            slow_links: false,
            drift_percent_max: 0,
            clock_jumps: false,
            freezes: None,
            slow_nodes: 0,
            slow_hardware: Hardware::default(),
            message_us: 0,
            crash_every: None,
            wipe_percent: 0,
            blocks_kept: None,
            outage: None,
            archive_percent: 0,
            varied_settings: false,
            slow_dials: false,
            resent_percent: 0,
            lies: Lies::default(),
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

    pub(super) const fn genesis_validators(&self) -> usize {
        self.nodes - self.joining - self.observers
    }

    pub(super) fn genesis_powers(&self) -> impl Iterator<Item = u64> {
        self.powers
            .into_iter()
            .cycle()
            .take(self.genesis_validators())
    }

    /// The rounds within which each validator proposes at least once.
    pub(super) fn rounds_per_turn(&self) -> u64 {
        self.genesis_powers().sum::<u64>() + self.joining as u64 * self.joining_power
    }

    /// How many validators of the genesis may be faulty, even if they are the strongest.
    pub(super) fn tolerated(&self) -> usize {
        let mut powers: Vec<u64> = self.genesis_powers().collect();
        powers.sort_unstable();
        let total: u64 = powers.iter().sum();
        let mut faulty = 0;
        let tolerated = powers.iter().rev().take_while(|power| {
            faulty += **power;
            3 * faulty < total
        });
        tolerated.count()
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

    /// Four validators, and followers that dial as many of each other as real nodes do. Each node
    /// has an uplink of so many bits a second.
    pub fn with_followers(followers: usize, uplink: u64) -> Self {
        Self {
            nodes: 4 + followers,
            observers: followers,
            topology: Topology::Followers { degree: 12 },
            bandwidth: Bandwidth::Uplinks(uplink),
            delay_us_max: 1,
            transactions_per_second: 0,
            ..Self::calm(1)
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
