//! The table of connected peers, with one record for each. All other parts of the core read it, and
//! each writes its own section of a record. `liveness` judges whether a peer responds.

mod liveness;
mod record;
mod reputation;
mod standing;
#[cfg(test)]
pub mod tests;

pub use liveness::{OWN_DELAY_MAX, SUSPECTED_FOR};
pub use record::Peer;
pub use reputation::{FetchVerdict, doubled};
pub use standing::Standing;

use crate::{feed::FeedId, greeting::Needs};
use ledger::{hash::Address, keys::PublicKey, units::Power, validators::ValidatorSet};
use liveness::Watch;
use reputation::Reputation;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// Peers that are remembered after they have left. When there are more, all are forgotten.
const DEPARTED_MAX: usize = 1024;

/// A connected peer, as the network reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerLink {
    pub key: PublicKey,
    pub is_configured: bool,
    /// The number of its direct stream, higher for a newer one. `None` for a peer that only
    /// sends and answers requests, such as a joining node or a follower of spaces.
    pub stream: Option<u64>,
    /// Its last greeting. `None` until it has said something.
    pub needs: Option<Arc<Needs>>,
}

#[derive(Debug)]
pub struct Peers {
    /// The address by which peers know this node.
    pub own: Address,
    /// Those of the next block. `None` until the replica runs.
    validators: Option<ValidatorSet>,
    /// The network bounds their number.
    by_address: BTreeMap<Address, Peer>,
    /// What speaks against peers that have left, so that a new connection does not clear it.
    departed: BTreeMap<Address, (Reputation, Option<Duration>)>,
    /// Rises when a peer may have missed what was sent before.
    pub streams_opened: u64,
    watch: Watch,
}

impl Peers {
    pub fn new(own: Address) -> Self {
        Self {
            own,
            validators: None,
            by_address: BTreeMap::new(),
            departed: BTreeMap::new(),
            streams_opened: 0,
            watch: Watch::default(),
        }
    }

    /// Replaces the connected peers. A peer with a new stream starts over, except for what speaks against it.
    /// Returns the peers that need something else than before.
    pub fn replace(&mut self, links: Vec<PeerLink>) -> Vec<Address> {
        let mut before = std::mem::take(&mut self.by_address);
        let mut changed = Vec::new();
        for link in links {
            let address = link.key.address();
            let peer = match before.remove(&address) {
                Some(mut known) if known.link.stream == link.stream => {
                    if known.link.needs != link.needs {
                        known.feeds.has_current_offers = false;
                        changed.push(address);
                    }
                    Peer { link, ..known }
                }
                known => {
                    self.streams_opened += u64::from(link.stream.is_some());
                    changed.extend(link.needs.is_some().then_some(address));
                    let mut peer = Peer::new(link, self.is_validator(&address), known);
                    if let Some(doubts) = self.departed.remove(&address) {
                        (peer.reputation, peer.liveness.suspected_at) = doubts;
                    }
                    peer
                }
            };
            self.by_address.insert(address, peer);
        }
        for (address, peer) in before {
            if self.departed.len() >= DEPARTED_MAX {
                self.departed.clear();
            }
            self.departed
                .insert(address, (peer.reputation, peer.liveness.suspected_at));
        }
        changed
    }

    /// Returns whether they have changed.
    pub fn set_validators(&mut self, validators: &ValidatorSet) -> bool {
        if self.validators() == Some(validators) {
            return false;
        }
        for peer in self.by_address.values_mut() {
            peer.is_validator = validators.get(&peer.address).is_some();
        }
        self.validators = Some(validators.clone());
        true
    }

    pub const fn validators(&self) -> Option<&ValidatorSet> {
        self.validators.as_ref()
    }

    pub fn is_validator(&self, address: &Address) -> bool {
        self.validators.iter().any(|set| set.get(address).is_some())
    }

    pub fn has_feed(&self, feed: &FeedId) -> bool {
        match feed {
            FeedId::Blocks => true,
            FeedId::Envelopes(origin) => self.is_validator(origin),
        }
    }

    /// Whether this node is a validator.
    pub fn votes(&self) -> bool {
        self.is_validator(&self.own)
    }

    /// Whether this node and the validators that it is connected to are a quorum.
    pub fn reaches_quorum(&self) -> bool {
        self.validators.iter().any(|set| {
            let is_reached = |address| address == self.own || self.listener(&address).is_some();
            let reached = set.iter().filter(|one| is_reached(one.address));
            set.is_quorum(Power(reached.map(|one| one.power.0).sum()))
        })
    }

    pub fn get(&self, key: &PublicKey) -> Option<&Peer> {
        self.by_address.get(&key.address())
    }

    pub fn get_mut(&mut self, key: &PublicKey) -> Option<&mut Peer> {
        self.by_address.get_mut(&key.address())
    }

    pub fn all(&self) -> impl Iterator<Item = &Peer> + Clone {
        self.by_address.values()
    }

    pub fn all_mut(&mut self) -> impl Iterator<Item = &mut Peer> {
        self.by_address.values_mut()
    }

    /// The peers that get consensus messages and feeds.
    pub fn listeners(&self) -> impl Iterator<Item = &Peer> + Clone {
        self.all().filter(|peer| peer.is_listener())
    }

    pub fn listeners_mut(&mut self) -> impl Iterator<Item = &mut Peer> {
        self.all_mut().filter(|peer| peer.is_listener())
    }

    pub fn listener(&self, address: &Address) -> Option<&Peer> {
        self.by_address
            .get(address)
            .filter(|peer| peer.is_listener())
    }

    pub fn listener_mut(&mut self, address: &Address) -> Option<&mut Peer> {
        self.by_address
            .get_mut(address)
            .filter(|peer| peer.is_listener())
    }
}
