//! `status --backfilled`: whether nodes have all older blocks that their limits allow.

use super::troubles;
use crate::{
    failure::{Exit, Failure, Result},
    nodes::status::{NetworkStatus, NodeStatus},
};
use ledger::units::Height;
use std::time::Duration;

/// How long to wait for a peer that has the missing blocks. It may be connecting or restarting.
const SOURCE_TIMEOUT: Duration = Duration::from_secs(15);

/// Why a node lacks blocks. The reason that needs the operator most is the last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Lack {
    Unfinished,
    NoSource,
    TurnedOff,
}

impl Lack {
    fn of(node: &NodeStatus) -> Option<Self> {
        match node.backfill {
            None if node.earliest_block == Some(Height(1)) => None,
            None => Some(Self::TurnedOff),
            Some(backfill) if backfill.earliest.is_some_and(|at| at <= backfill.target) => None,
            Some(backfill) if backfill.no_source => Some(Self::NoSource),
            Some(_) => Some(Self::Unfinished),
        }
    }

    fn worst(status: &NetworkStatus) -> Option<Self> {
        status.nodes.iter().filter_map(Self::of).max()
    }
}

/// # Errors
/// Exit code 4 if a node lacks older blocks.
pub(super) fn check(status: &NetworkStatus) -> Result {
    let trouble = |node: &NodeStatus| {
        let why = match Lack::of(node)? {
            Lack::Unfinished => "has not finished its backfill",
            Lack::NoSource => "has no peer with older ones",
            Lack::TurnedOff => "does not backfill",
        };
        Some(match node.earliest_block {
            Some(first) => format!("has no blocks before {first}, and {why}"),
            None => format!("has no blocks, and {why}"),
        })
    };
    let (Some(lack), Some(message)) = (Lack::worst(status), troubles(status, trouble)) else {
        return Ok(());
    };
    let help = match lack {
        Lack::Unfinished => {
            "wait for it with --wait SECONDS, and keep the nodes that have these blocks running"
        }
        Lack::NoSource => {
            "add a node that has these blocks to `p2p.peers`, and restart; if all nodes have pruned them, only a backup can have them"
        }
        Lack::TurnedOff => {
            "remove `backfill = false` from its tintype.toml, and restart it without --no-backfill; a follower of spaces keeps no blocks"
        }
    };
    Err(Failure::new(Exit::Disagreement, "not_backfilled", message).help(help))
}

/// Whether waiting any longer would not help.
pub(super) fn is_stuck(status: &NetworkStatus, waited: Duration) -> bool {
    status.nodes.iter().all(|node| node.ready)
        && match Lack::worst(status) {
            Some(Lack::TurnedOff) => true,
            Some(Lack::NoSource) => waited >= SOURCE_TIMEOUT,
            Some(Lack::Unfinished) | None => false,
        }
}
