//! Knows which peers may be on a branch that the chain has left, so that the node ignores them.

use crate::{
    config::{ConfigError, LoadMark, NodeDir, TestnetNodes},
    runtime::lock,
};
use ledger::{
    hash::{BlockHash, ChainId},
    keys::PublicKey,
    units::{Height, Power, TimestampMs},
    validators::ValidatorSet,
};
use p2p::Peer;
use std::{
    collections::{BTreeSet, HashMap},
    sync::Mutex,
};

pub struct PeerBranches {
    load: Option<LoadMark>,
    testnet: TestnetNodes,
    /// For the connected peers that have shown their last block: whether it may be a live one.
    is_live: Mutex<HashMap<Peer, bool>>,
    /// The block of this node that a connected peer says the chain has left.
    claims: Mutex<HashMap<Peer, BlockHash>>,
}

impl PeerBranches {
    pub fn open(dir: &NodeDir, chain: ChainId) -> Result<Self, ConfigError> {
        Ok(Self {
            load: dir.load_mark(chain)?,
            testnet: TestnetNodes::new(dir),
            is_live: Mutex::default(),
            claims: Mutex::default(),
        })
    }

    /// Whether what this peer sends unasked counts.
    pub fn admits(&self, peer: Peer) -> bool {
        let is_live = lock(&self.is_live).get(&peer).copied();
        is_live.unwrap_or_else(|| self.outside_of(peer).is_none())
    }

    /// The height up to which this peer may have seen both an abandoned and a live vote.
    pub fn repeated_up_to(&self, peer: Peer) -> Height {
        self.outside_of(peer)
            .map_or(Height::GENESIS, |load| load.height)
    }

    pub fn is_before_load(&self, time: TimestampMs) -> bool {
        self.load.is_some_and(|load| time <= load.time)
    }

    /// The load, if there was one and the peer did not take part.
    pub fn outside_of(&self, peer: Peer) -> Option<LoadMark> {
        self.load
            .filter(|_| !self.testnet.has_member(&peer.public_key()))
    }

    pub fn record(&self, peer: Peer, is_live: bool) {
        lock(&self.is_live).insert(peer, is_live);
    }

    /// Records a peer's word that the chain has left `block`. Returns whether so many validators
    /// say this that one of them is correct.
    pub fn record_claim(
        &self,
        peer: Peer,
        block: BlockHash,
        set: &ValidatorSet,
        key_of: impl Fn(Peer) -> PublicKey,
    ) -> bool {
        let mut claims = lock(&self.claims);
        claims.insert(peer, block);
        let same = claims.iter().filter(|(_, claimed)| **claimed == block);
        let validators = same.filter_map(|(peer, _)| set.get(&key_of(*peer).address()));
        let validators = validators.map(|one| (one.address, one));
        let validators = std::collections::BTreeMap::from_iter(validators).into_values();
        set.has_correct_validator(Power(validators.map(|validator| validator.power.0).sum()))
    }

    pub fn remove(&self, peer: &Peer) {
        lock(&self.is_live).remove(peer);
    }

    /// Removes peers that are not connected. An answer may arrive after its peer has disconnected.
    pub fn retain(&self, connected: &BTreeSet<Peer>) {
        lock(&self.is_live).retain(|peer, _| connected.contains(peer));
        lock(&self.claims).retain(|peer, _| connected.contains(peer));
    }
}
