//! The faults that `tintype testnet partition`, `link` and `diverge` inject into a testnet.

use ledger::hash::Address;
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(tag = "kind", rename_all = "snake_case")]
#[non_exhaustive]
pub enum TestnetFault {
    Partition(Partition),
    Link(SlowLink),
    Diverged(ChangedBalance),
    /// A fault of a later release.
    #[serde(other)]
    Unknown,
}

/// Groups of nodes between which nothing passes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Partition {
    /// The names of the nodes in each group. All other nodes form one more group.
    pub groups: Vec<Vec<String>>,
    /// If true, only the messages from the first group to the other nodes are lost.
    #[serde(default)]
    pub one_way: bool,
}

/// A delay or a rate limit. Where two overlap, the one that names more nodes applies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SlowLink {
    /// Two names for one link, one name for all links of that node, or none for all links.
    pub nodes: Vec<String>,
    /// The delay in each direction, so a round trip takes twice as long.
    pub delay_ms: Option<u64>,
    /// With one node, this limits all that it sends. Otherwise it limits each direction of a link.
    pub rate_bits_per_second: Option<u64>,
}

/// A wrong balance in the memory of one node. It lasts until that node restarts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ChangedBalance {
    pub node: String,
    pub account: Address,
}

impl TestnetFault {
    /// Whether this is a fault of the links, which `tintype testnet heal` ends.
    pub const fn is_network_fault(&self) -> bool {
        matches!(self, Self::Partition(_) | Self::Link(_))
    }
}

impl Partition {
    /// Whether the messages of the node named `from` are lost on their way to `to`.
    pub fn blocks(&self, from: &str, to: &str) -> bool {
        let group_of = |name: &str| {
            let mut groups = self.groups.iter();
            groups.position(|group| group.iter().any(|member| member == name))
        };
        group_of(from) != group_of(to) && (!self.one_way || group_of(from) == Some(0))
    }
}

impl fmt::Display for TestnetFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Partition(partition) => partition.fmt(f),
            Self::Link(link) => link.fmt(f),
            Self::Diverged(ChangedBalance { node, account }) => {
                let account = account.to_bech32();
                write!(f, "diverged: {node} has a wrong balance for {account}")
            }
            Self::Unknown => f.write_str("a fault that this version does not know"),
        }
    }
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let groups: Vec<String> = self.groups.iter().map(|group| group.join(", ")).collect();
        match groups.as_slice() {
            [first, ..] if self.one_way => write!(
                f,
                "one-way partition: messages from {first} to all other nodes are lost"
            ),
            [only] => write!(f, "partition: {only} | all other nodes"),
            several => write!(f, "partition: {}", several.join(" | ")),
        }
    }
}

impl fmt::Display for SlowLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let links = match self.nodes.as_slice() {
            [] => "links between all nodes".to_owned(),
            [node] => format!("links of {node}"),
            pair => format!("link between {}", pair.join(" and ")),
        };
        let mut limits = Vec::new();
        if let Some(ms) = self.delay_ms {
            limits.push(format!("delay {ms} ms"));
        }
        if let Some(rate) = self.rate_bits_per_second {
            let label = if self.nodes.len() == 1 {
                "uplink"
            } else {
                "rate"
            };
            let (scale, unit) = match rate {
                1_000_000_000.. => (1e9, "Gbit/s"),
                1_000_000.. => (1e6, "Mbit/s"),
                _ => (1e3, "kbit/s"),
            };
            limits.push(format!("{label} {} {unit}", rate as f64 / scale));
        }
        write!(f, "slow {links}: {}", limits.join(", "))
    }
}
