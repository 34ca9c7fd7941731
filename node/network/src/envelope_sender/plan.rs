//! Which peers get which feeds, as `relay` decides it.

use crate::{
    feed::{FeedId, FeedPosition},
    greeting::Needs,
};
use ledger::{hash::Address, keys::PublicKey};
use std::{collections::BTreeMap, sync::Arc};

/// How much of this node's uplink a peer may use for a feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LinkPriority {
    /// The peer is a validator, or leads to one. It sets the pace.
    Validator,
    /// The peer has a window of its own, but nothing waits for it.
    Slot,
    /// All such peers share one window, and get nothing while validators wait.
    Spare,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FeedShare {
    pub priority: LinkPriority,
    /// Where a new subscription begins. `None`: at the next item.
    pub after: Option<FeedPosition>,
}

/// A peer with a direct stream that carries envelopes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedLink {
    pub key: PublicKey,
    pub address: Address,
    pub stream: u64,
    /// Whether it knows the packets about feeds.
    pub has_feeds: bool,
    /// Whether it may rely on this node to adopt its transactions.
    pub is_downstream: bool,
    pub shares: BTreeMap<FeedId, FeedShare>,
}

/// A peer of an earlier release, which gets some envelopes only by gossipsub.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GossipsubPeer {
    pub key: PublicKey,
    pub address: Address,
    /// Otherwise it gets nothing while the links are saturated.
    pub is_essential: bool,
    /// Whether it needs gossipsub even for this node's own envelopes. It cannot acknowledge them.
    pub is_unpaced: bool,
    /// `None` if it sends no greetings.
    pub needs: Option<Arc<Needs>>,
}

impl GossipsubPeer {
    pub(super) fn lacks(&self, origin: &Address) -> bool {
        let mut needs = self.needs.iter();
        self.address != *origin && needs.all(|needs| needs.unreached.contains(origin))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SendingPlan {
    pub links: Vec<PlannedLink>,
    pub gossipsub: Vec<GossipsubPeer>,
}
