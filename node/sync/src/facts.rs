//! What the state machines are told about the node, its peers and the time.

use crate::heads::PeerStatus;
use ledger::{
    block::CertifiedHeader,
    genesis::Genesis,
    hash::ChainId,
    keys::PublicKey,
    state::State,
    units::{Height, TimestampMs},
    validators::ValidatorSet,
};
use replica::NotVoting;
use std::{collections::BTreeMap, time::Duration};

#[derive(Clone, Copy, Debug)]
pub struct Time {
    /// The time since the planner was created. It never decreases.
    pub elapsed: Duration,
    /// The wall clock, which may jump.
    pub unix: TimestampMs,
}

/// What a node knows at one moment.
pub struct SyncFacts<'a, P> {
    pub chain: ChainId,
    pub genesis: &'a Genesis,
    pub genesis_validators: &'a ValidatorSet,
    /// The key with which this node votes, if it is a validator.
    pub own_key: PublicKey,
    /// The newest state and its block. `None` before the first block.
    pub tip: Option<(State, CertifiedHeader)>,
    /// The highest block that a peer has proven to exist.
    pub highest_certified: Height,
    pub why_not_voting: Option<NotVoting>,
    /// The number of chunks in this node's newest snapshot.
    pub snapshot_chunks: Option<u64>,
    /// Whether an interrupted download has left chunks on disk.
    pub has_partial_snapshot: bool,
    /// Each connected peer, with the key that it votes with.
    pub connected: BTreeMap<P, PublicKey>,
    /// The peers that have said what they have.
    pub peers: BTreeMap<P, PeerStatus>,
    /// The peers that were asked for the next block, and are not sending it.
    pub withholding: Vec<PublicKey>,
}

impl<P: Ord> SyncFacts<'_, P> {
    pub(crate) fn height(&self) -> Height {
        self.tip
            .as_ref()
            .map_or(Height::GENESIS, |(state, _)| state.height())
    }

    /// The validators of the last block.
    pub(crate) fn validators(&self) -> &ValidatorSet {
        self.tip
            .as_ref()
            .map_or(self.genesis_validators, |(state, _)| {
                &state.validators().current
            })
    }

    pub(crate) fn next_validators(&self) -> &ValidatorSet {
        self.tip
            .as_ref()
            .map_or(self.genesis_validators, |(state, _)| {
                state.next_validators()
            })
    }

    /// The height of the newest snapshot that a peer ahead of this node offers.
    pub(crate) fn newest_offer(&self) -> Option<Height> {
        self.peers
            .values()
            .filter(|status| status.height > self.height())
            .filter_map(PeerStatus::newest_snapshot)
            .max()
    }

    /// The peers that claim to have the block that this node needs next.
    fn sources_of_next_block(&self) -> impl Iterator<Item = &P> {
        let next = self.height().next();
        self.peers
            .iter()
            .filter(move |(_, status)| status.has_block(next))
            .map(|(peer, _)| peer)
    }

    pub(crate) fn is_next_block_gone(&self) -> bool {
        self.sources_of_next_block().next().is_none()
    }

    /// Whether peers claim the next block, and none of them sends it.
    pub(crate) fn is_next_block_withheld(&self) -> bool {
        !self.is_next_block_gone()
            && self
                .sources_of_next_block()
                .all(|peer| self.withholds_blocks(peer))
    }

    pub(crate) fn withholds_blocks(&self, peer: &P) -> bool {
        self.connected
            .get(peer)
            .is_some_and(|key| self.withholding.contains(key))
    }
}
