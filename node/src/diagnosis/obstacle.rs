//! Finds out why a node cannot follow the chain, in words that help its operator. Pure.

use ledger::{keys::PublicKey, units::Height};
use std::time::Duration;

/// How long a node searches for peers before it reports that it finds none.
const PATIENCE: Duration = Duration::from_secs(4);

/// Why a node cannot get a snapshot that it needs.
#[derive(Clone, Debug)]
pub enum NoSnapshot {
    /// The operator must name another trusted block.
    NeedsTrust(String),
    Other(String),
}

#[derive(Clone, Debug, Default)]
pub struct Observations {
    pub waited: Duration,
    pub peers: usize,
    pub had_peer: bool,
    /// Whether a connection was ever made, even if it failed later.
    pub had_connection: bool,
    /// Whether a node that this one expects on its chain has recently answered for another chain.
    pub other_chain: bool,
    /// This node's key, if a peer has recently refused it because the chain is private.
    pub refused_key: Option<PublicKey>,
    /// Whether the refused key has ever been a validator's, as far as this node knows.
    pub was_validator_key: bool,
    /// Why this host cannot dial any of the node's peers.
    pub undialable: Option<String>,
    /// Says which peer this node has recently refused because its release is too old.
    pub outdated_peer: Option<String>,
    /// Whether this node belongs to a testnet that the user has partitioned.
    pub is_partitioned: bool,
    pub is_sole_validator: bool,
    /// Whether this node has had no block for a long time.
    pub is_stalled: bool,
    pub no_snapshot: Option<NoSnapshot>,
    /// Whether it executes blocks. A new node, or one that follows only some spaces, waits only for a snapshot.
    pub executes_blocks: bool,
    /// The height of the next block that this node needs.
    pub next: Height,
    /// Whether a peer has that block.
    pub has_next: bool,
    /// Whether a peer has reached that height, even if it has pruned the block.
    pub has_peer_ahead: bool,
    /// Whether a peer has proven that the next block is final, but this node has not received it for a long time.
    pub is_left_behind: bool,
}

impl Observations {
    /// Whether only a snapshot lets this node continue, for which it must trust another block.
    pub(super) const fn needs_trust(&self) -> bool {
        matches!(self.no_snapshot, Some(NoSnapshot::NeedsTrust(_)))
            && !(self.executes_blocks && self.has_next)
    }

    fn why_no_snapshot(&self) -> Option<String> {
        let (NoSnapshot::NeedsTrust(why) | NoSnapshot::Other(why)) = self.no_snapshot.as_ref()?;
        Some(why.clone())
    }

    pub(super) const fn is_shut_out(&self) -> bool {
        self.refused_key.is_some() && self.peers == 0
    }

    /// Members that a restore has left behind can still be connected to each other.
    pub(super) const fn has_peers_of_other_chain(&self) -> bool {
        self.other_chain && !self.is_sole_validator && (self.peers == 0 || self.is_stalled)
    }
}

/// Why the node cannot follow the chain, if a reason is known.
pub fn obstacle(observed: &Observations) -> Option<String> {
    if let Some(key) = observed.refused_key.filter(|_| observed.is_shut_out()) {
        let key = key.to_bech32();
        return Some(if observed.was_validator_key {
            format!(
                "the network is private, and its peers refuse the validator key {key}: unless they \
                 are behind, the key was replaced or removed"
            )
        } else {
            format!(
                "the network is private, and this node is no member: unless they removed its key \
                 on purpose, the validators admit it with `tintype tx member add {key}`"
            )
        });
    }
    if observed.has_peers_of_other_chain() {
        return Some(
            "its peers belong to another chain, as after a restore: compare genesis.json and \
             `p2p.peers` with those of the other nodes"
                .into(),
        );
    }
    if observed.is_sole_validator && !observed.is_left_behind {
        return observed
            .why_no_snapshot()
            .filter(|_| !observed.executes_blocks);
    }
    if observed.waited < PATIENCE {
        return None;
    }
    if observed.peers > 0 {
        return no_blocks(observed);
    }
    let why = if let Some(why) = &observed.undialable {
        why
    } else if observed.is_partitioned {
        "it has no peer on its side of the testnet's partition"
    } else if let Some(why) = &observed.outdated_peer {
        why
    } else if observed.had_peer {
        "it has lost all its peers: check its network, and that no other machine uses the same key"
    } else if observed.had_connection {
        "the nodes that it reaches close the connection: they have no room for another peer"
    } else {
        "it reaches no other node: check that the nodes listed under `peers` in its tintype.toml are running"
    };
    Some(why.into())
}

/// Why a node with peers gets no blocks from them.
fn no_blocks(observed: &Observations) -> Option<String> {
    let next = observed.next;
    match observed.why_no_snapshot() {
        Some(why) if !observed.executes_blocks => Some(why),
        Some(why) if !observed.has_next => {
            Some(format!("no peer has block {next} any more, and {why}"))
        }
        _ if !observed.is_left_behind => None,
        _ if !observed.has_peer_ahead => Some(format!(
            "the chain has advanced, but no peer has reached block {next}: check the peers' own connections"
        )),
        _ if observed.has_next => Some(format!(
            "the chain has advanced, but no peer sends block {next}, although some claim to have it"
        )),
        _ => Some(format!(
            "the chain has advanced, but no peer has block {next} any more, and none offers a snapshot"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn assert_mentions(observed: &Observations, words: &str) {
        let found = obstacle(observed).unwrap_or_default();
        assert!(found.contains(words), "{observed:?}: {found}");
    }

    fn without_peers() -> Observations {
        Observations {
            waited: PATIENCE,
            executes_blocks: true,
            next: Height(7),
            ..Observations::default()
        }
    }

    fn with_peers() -> Observations {
        Observations {
            peers: 3,
            had_peer: true,
            had_connection: true,
            ..without_peers()
        }
    }

    #[test]
    fn a_node_without_peers_says_why_it_has_none() {
        let mut observed = without_peers();
        assert_mentions(&observed, "reaches no other node");
        observed.had_connection = true;
        assert_mentions(&observed, "no room");
        observed.had_peer = true;
        assert_mentions(&observed, "lost all its peers");
        observed.outdated_peer = Some("it refuses an old peer".into());
        assert_mentions(&observed, "an old peer");
        observed.waited = Duration::ZERO;
        assert_eq!(obstacle(&observed), None);
    }

    #[test]
    fn a_node_that_gets_no_blocks_says_which_one_it_needs_and_why_it_has_no_snapshot() {
        let mut observed = with_peers();
        assert_eq!(obstacle(&observed), None, "the chain may stand still");
        observed.is_left_behind = true;
        assert_mentions(&observed, "no peer has reached block 7");
        observed.has_peer_ahead = true;
        assert_mentions(
            &observed,
            "no peer has block 7 any more, and none offers a snapshot",
        );
        observed.no_snapshot = Some(NoSnapshot::Other("its clock is wrong".into()));
        assert_mentions(
            &observed,
            "no peer has block 7 any more, and its clock is wrong",
        );
        observed.has_next = true;
        assert_mentions(&observed, "no peer sends block 7");
        observed.is_sole_validator = true;
        assert_mentions(&observed, "no peer sends block 7");
        observed.is_sole_validator = false;
        observed.is_left_behind = false;
        assert_eq!(obstacle(&observed), None, "blocks come");
        observed.executes_blocks = false;
        assert_eq!(obstacle(&observed), observed.why_no_snapshot());
    }
}
