//! Names feeds and their items, and says what peers tell each other about them.
//!
//! A *feed* is a sequence that followers get from one peer each: the envelopes of one validator,
//! or the decided blocks.

use ledger::{envelope::EnvelopeId, hash::Address, units::Height};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The longest path of a feed. Nodes beyond it fetch blocks.
pub const PATH_NODES_MAX: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FeedId {
    Blocks,
    Envelopes(Address),
}

/// The place of an item in its feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedPosition {
    /// Stands for the process that numbers the items. Positions of two runs have no order.
    pub run: u64,
    pub sequence: u64,
}

pub type FeedPositions = BTreeMap<FeedId, FeedPosition>;

impl FeedPosition {
    /// It has reached no item.
    pub const BEFORE_ALL: Self = Self::of_block(Height::GENESIS);

    pub fn of_envelope(id: &EnvelopeId) -> Self {
        // With a signer, several nodes take turns at one feed, and each counts its own starts.
        let node = u64::from_be_bytes(std::array::from_fn(|index| id.origin.0[index]));
        Self {
            run: node ^ id.incarnation,
            sequence: id.sequence,
        }
    }

    pub const fn of_block(height: Height) -> Self {
        Self {
            run: 0,
            sequence: height.0,
        }
    }

    pub const fn has_reached(self, other: Self) -> bool {
        self.run == other.run && self.sequence >= other.sequence
    }
}

/// The first bytes of a node's address. If two nodes share them, some paths look like circles, and
/// are not used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ShortId(pub u32);

impl ShortId {
    pub fn of(address: &Address) -> Self {
        Self(u32::from_be_bytes(std::array::from_fn(|at| address.0[at])))
    }

    /// A number that orders nodes differently for each feed, and for each `chooser`.
    pub fn rank(self, feed: FeedId, chooser: Option<Self>) -> u64 {
        const ODD: u64 = 0x9E37_79B9_7F4A_7C15;
        let feed = match feed {
            FeedId::Blocks => Self(0),
            FeedId::Envelopes(address) => Self::of(&address),
        };
        let mix = |sum: u64, id: Self| (sum ^ u64::from(id.0)).wrapping_mul(ODD).rotate_left(29);
        [self, feed, chooser.unwrap_or(feed), self]
            .into_iter()
            .fold(0, mix)
    }
}

/// A node's claim that it gets a feed, and would pass it on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedOffer {
    /// The nodes that the feed passes, up to and including the sender.
    pub path: Vec<ShortId>,
    /// The last node on the path that gets the feed from a validator.
    pub root: ShortId,
    /// Whether the receiver has no slot at the sender, and should prefer another source.
    pub is_full: bool,
}

/// For whom a node wants a feed. The most urgent comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FeedPurpose {
    Validators,
    Followers,
    Itself,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedSubscription {
    pub purpose: FeedPurpose,
    /// The last item from the previous source, so that a change leaves no gap.
    pub after: Option<FeedPosition>,
}

/// The part of a greeting that is about feeds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedGreeting {
    pub offers: BTreeMap<FeedId, FeedOffer>,
    pub subscriptions: BTreeMap<FeedId, FeedSubscription>,
}

impl FeedGreeting {
    pub fn is_empty(&self) -> bool {
        self.offers.is_empty() && self.subscriptions.is_empty()
    }
}
