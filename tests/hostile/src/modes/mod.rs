//! The modes of attack.

mod addresses;
mod blocks;
mod claims;
mod connections;
mod disconnected;
mod evidence;
mod flood;
mod http;
mod memory;
mod proposals;
mod reports;
mod requests;
mod snapshots;
mod streams;
mod withheld;

use crate::scene::Scene;
use anyhow::Result;

pub struct Mode {
    pub name: &'static str,
    /// What the attacker does.
    pub attack: &'static str,
    /// What the network should do.
    pub expected: &'static str,
    pub run: fn(&mut Scene) -> Result<()>,
}

/// Modes that block network traffic. Each needs its own network namespace.
pub const IN_OWN_NAMESPACE: &[&str] = &["cut-cable", "power-loss"];

/// The modes of `run --short`, in this order. They share a testnet, and a validator that is taken over stays so.
pub const SHORT: &[&str] = &[
    "half-open",
    "envelope-replay",
    "two-orders",
    "future-block",
    "vote-flood",
    "silent-proposer",
    "false-head",
    "bulky-proposal",
];

/// All modes, in the order of the table in the README.
pub const ALL: &[Mode] = &[
    Mode {
        name: "two-orders",
        attack: "A validator sends four proposals, to one node in a different order than to the others, and one prevote.",
        expected: "The chain keeps going, also afterwards.",
        run: proposals::two_orders,
    },
    Mode {
        name: "withheld-transaction",
        attack: "A validator proposes a transaction that one node lacks. 12 peers forward the proposal without the transaction.",
        expected: "The node gets the transaction from other peers, and the chain keeps going.",
        run: withheld::run,
    },
    Mode {
        name: "future-block",
        attack: "A validator proposes blocks with a time one year in the future and a false proof of lock.",
        expected: "The chain keeps going.",
        run: blocks::dated_ahead,
    },
    Mode {
        name: "bulky-proposal",
        attack: "A validator proposes 35 MB of waiting transactions in a message of 5 KB.",
        expected: "All nodes keep running.",
        run: blocks::bulky,
    },
    Mode {
        name: "vote-flood",
        attack: "A validator signs 3,000 votes a second for rounds that will never start.",
        expected: "The chain keeps going.",
        run: flood::votes,
    },
    Mode {
        name: "vote-set-flood",
        attack: "A validator sends 1,000 sets of votes a second, as if each ended a round.",
        expected: "The chain keeps going.",
        run: flood::vote_sets,
    },
    Mode {
        name: "costly-blocks",
        attack: "For later rounds, a validator proposes invalid blocks that are as expensive to execute as possible.",
        expected: "The chain keeps going, and memory stays small.",
        run: blocks::costly,
    },
    Mode {
        name: "silent-proposer",
        attack: "A validator votes, but never proposes a block.",
        expected: "The chain keeps at least a third of its speed.",
        run: proposals::silent,
    },
    Mode {
        name: "false-head",
        attack: "A validator reports a head that does not exist to one that lost its data, and the true head 4 s later.",
        expected: "The other validator votes again.",
        run: claims::false_head,
    },
    Mode {
        name: "early-votes",
        attack: "A validator votes for later heights on an idle chain.",
        expected: "The chain stays idle: one block a second.",
        run: flood::early_votes,
    },
    Mode {
        name: "double-votes",
        attack: "A validator signs conflicting votes and attestations all the time.",
        expected: "Nodes have evidence, and their logs and disks stay small.",
        run: evidence::run,
    },
    Mode {
        name: "invented-reports",
        attack: "At each snapshot height, a validator reports 128,000 waiting transactions that do not exist.",
        expected: "The pictures have the reports of all other validators.",
        run: reports::invented,
    },
    Mode {
        name: "cut-cable",
        attack: "A validator's network is down for 70 s. (Needs root.)",
        expected: "It votes again.",
        run: disconnected::network_down,
    },
    Mode {
        name: "power-loss",
        attack: "A validator's machine loses power for a second. (Needs root.)",
        expected: "It votes again.",
        run: disconnected::power_loss,
    },
    Mode {
        name: "half-open",
        attack: "Connections without a handshake use up all handshake slots; a validator is restarted.",
        expected: "It votes again.",
        run: connections::half_open,
    },
    Mode {
        name: "envelope-replay",
        attack: "A peer sends 450 small valid envelopes a second: new ones, and old ones again.",
        expected: "The chain keeps going.",
        run: flood::envelopes,
    },
    Mode {
        name: "envelope-flood",
        attack: "A validator sends 3,000 new envelopes a second, each with a transaction that is never executed.",
        expected: "The chain keeps going.",
        run: flood::new_envelopes,
    },
    Mode {
        name: "deaf-peers",
        attack: "24 peers ask for all messages and never read them, while another sends envelopes of 1 MB.",
        expected: "Memory and logs stay small.",
        run: memory::deaf_peers,
    },
    Mode {
        name: "unfinished-requests",
        attack: "40 peers send one node 90 requests each, but never the last byte.",
        expected: "Memory stays small.",
        run: memory::unfinished,
    },
    Mode {
        name: "crowd",
        attack: "90 peers from one address use up all connections; a validator is restarted, and a new node joins.",
        expected: "Both can connect.",
        run: connections::crowd,
    },
    Mode {
        name: "false-heights",
        attack: "78 peers claim to be ahead but answer no requests; a validator is restarted after 10 s.",
        expected: "It votes again.",
        run: claims::false_heights,
    },
    Mode {
        name: "invented-snapshots",
        attack: "Peers offer snapshots that do not exist, newer than all others; a new node joins, and is restarted.",
        expected: "It joins from a real snapshot, and each start takes less than 30 s.",
        run: snapshots::invented,
    },
    Mode {
        name: "slow-snapshots",
        attack: "Peers offer real snapshots, but take 8 s for each part; a new node joins, and is restarted.",
        expected: "It joins from a snapshot, and each start takes less than 30 s.",
        run: snapshots::slow,
    },
    Mode {
        name: "unwanted-blocks",
        attack: "Peers claim to be ahead, and answer with large blocks that nobody requested.",
        expected: "Memory stays small.",
        run: memory::unwanted_blocks,
    },
    Mode {
        name: "through-one-node",
        attack: "Peers send messages through one node: each stays below the limit of a peer, but not all together.",
        expected: "Honest nodes stay connected to each other.",
        run: flood::through_one_node,
    },
    Mode {
        name: "greedy-peers",
        attack: "12 peers ask one node for other votes all the time, and say that they are stuck.",
        expected: "The chain keeps going.",
        run: streams::greedy_peers,
    },
    Mode {
        name: "block-requests",
        attack: "10 peers request 256 blocks again and again.",
        expected: "The chain keeps going.",
        run: requests::for_blocks,
    },
    Mode {
        name: "transaction-requests",
        attack: "10 peers request 4,096 transactions that do not exist, again and again.",
        expected: "The chain keeps going.",
        run: requests::for_bodies,
    },
    Mode {
        name: "false-addresses",
        attack: "Peers report other peers that do not exist, at the address of a bystander.",
        expected: "The nodes do not flood the bystander with connections.",
        run: addresses::run,
    },
    Mode {
        name: "greedy-client",
        attack: "One client opens 1,100 idle HTTP connections, 512 waiting requests and 2,100 event streams.",
        expected: "Other clients are served.",
        run: http::greedy_client,
    },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_readme_describes_every_mode() {
        let readme = include_str!("../../README.md");
        for mode in ALL {
            let row = format!("| `{}` | {} | {} |", mode.name, mode.attack, mode.expected);
            assert!(readme.contains(&row), "the README should have:\n{row}");
        }
        for name in SHORT {
            assert!(ALL.iter().any(|mode| mode.name == *name), "{name}");
        }
    }
}
