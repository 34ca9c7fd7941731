//! Decides whether a node may vote yet. If a node's folder was wiped but its key was kept, the node does not know what it has signed.
//!
//! It can have voted at most two heights above what the others can prove. So it follows the chain without voting until it knows M, the
//! highest certificate proven by others with more than 2/3 of the total power. Then it votes from M + 3 on. A claim counts only when this
//! node's own chain has reached its height and has the same block. So a false claim can delay voting, but never allow it too early.
//!
//! A key that was copied into a new folder may be that of a lost validator, or of a new chain. It
//! counts as wiped as soon as any peer claims a block. It votes at the first height only if a quorum
//! is there without one.

use ledger::{
    hash::{Address, BlockHash},
    keys::PublicKey,
    units::{Height, Power},
    validators::ValidatorSet,
};
use std::{collections::BTreeMap, fmt};

/// The node votes from M plus this number on.
const GAP: u64 = 3;
/// Peers whose claims are kept.
const CLAIMS_MAX: usize = 512;
/// Hashes of own blocks that are kept to compare claims with.
const HASHES_MAX: usize = 100_000;

#[derive(Clone, Debug)]
pub enum VotingStart {
    /// At all heights: the node knows everything that it has signed.
    Always,
    /// From this height on.
    From(Height),
    /// Not before the node has learnt how far the others are.
    Learning(HeightClaims),
}

/// Why a validator does not vote yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NotVoting {
    /// Its write-ahead log is missing, and not enough validators have proven their heights.
    Learning {
        /// The power of the validators that have.
        power_present: Power,
        power_needed: Power,
    },
    /// It may have signed messages at all heights before this one.
    Until(Height),
}

impl fmt::Display for NotVoting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Learning {
                power_present,
                power_needed,
            } if power_present >= power_needed => f.write_str(
                "its write-ahead log is missing, so the others must first make blocks without it",
            ),
            Self::Learning {
                power_present,
                power_needed,
            } => write!(
                f,
                "its write-ahead log is missing, so it must first learn how far the others are. Validators with a power of {power_present} have \
                 proven their heights, and {power_needed} is needed. Only its direct peers can do that, and a sentry cannot \
                 vouch for others"
            ),
            Self::Until(height) => write!(
                f,
                "it votes again from height {height} on, because it may have signed votes below that which it no longer knows"
            ),
        }
    }
}

/// The first claim of each peer, and this node's own chain to compare them with.
#[derive(Clone, Debug, Default)]
pub struct HeightClaims {
    /// The height of the snapshot or genesis from which this node's chain begins.
    base: Height,
    /// The height at which the chain is before its first vote, while the key may be new.
    new_at: Option<Height>,
    claims: BTreeMap<PublicKey, (Height, BlockHash)>,
    hashes: BTreeMap<Height, BlockHash>,
}

impl VotingStart {
    /// For a node whose write-ahead log is missing.
    pub fn wiped() -> Self {
        Self::Learning(HeightClaims::default())
    }

    /// For a key that was copied into a new folder. Validators first vote after the height `first`.
    pub fn wiped_unless_at(first: Height) -> Self {
        Self::Learning(HeightClaims {
            new_at: Some(first),
            ..HeightClaims::default()
        })
    }

    /// Records the height that any peer claims, proven or not.
    pub(super) fn record_claim(&mut self, height: Height) {
        if let Self::Learning(HeightClaims { new_at, .. }) = self {
            new_at.take_if(|first| height > *first);
        }
    }

    /// Whether the validator `me` may vote as one of a new chain. `None` if it never will.
    /// `has_listened` says that all nodes that run have had the time to connect.
    pub(super) fn is_new(
        &self,
        own: Height,
        (set, me): (&ValidatorSet, &Address),
        has_listened: bool,
    ) -> Option<bool> {
        let Self::Learning(learning) = self else {
            return None;
        };
        learning.new_at.filter(|first| *first == own)?;
        let own_power = set.get(me)?.power;
        if set.is_quorum(own_power) {
            return Some(has_listened);
        }
        let power = Power(learning.proven(own, set, me).0.0 + own_power.0);
        // A restored chain has its first block only from a quorum.
        let is_restored = own > Height::GENESIS;
        Some(is_restored || power == set.total() || has_listened && set.is_quorum(power))
    }

    /// For a node that has its write-ahead log. `next` is the height at which it would vote. `signed` is the highest height at which it
    /// may have signed anything. `unrecorded` is the highest height at which it may have signed something that the log does not contain.
    pub fn resume(next: Height, signed: Option<Height>, unrecorded: Option<Height>) -> Self {
        match signed.max(unrecorded) {
            Some(highest) if highest > next || unrecorded >= Some(next) => {
                Self::From(highest.next())
            }
            _ => Self::Always,
        }
    }

    /// Tells the height of the state that the replica starts from.
    pub(super) fn begin(&mut self, base: Height) {
        if let Self::Learning(learning) = self {
            learning.base = base;
        }
    }

    pub(super) fn may_vote(&self, height: Height) -> bool {
        match self {
            Self::Always => true,
            Self::From(from) => height >= *from,
            Self::Learning(_) => false,
        }
    }

    /// Records the height that a validator has proven. Only its first proof counts, since it cannot prove less later. The caller must not
    /// pass unproven claims: a false one would remain, and this node would never vote.
    pub(super) fn record_proven_height(
        &mut self,
        peer: PublicKey,
        height: Height,
        block: BlockHash,
    ) {
        if let Self::Learning(HeightClaims { claims, .. }) = self
            && claims.len() < CLAIMS_MAX
        {
            claims.entry(peer).or_insert((height, block));
        }
    }

    pub(super) fn committed(&mut self, height: Height, block: BlockHash) {
        if let Self::Learning(HeightClaims { hashes, .. }) = self {
            hashes.insert(height, block);
            while hashes.len() > HASHES_MAX {
                hashes.pop_first();
            }
        }
    }

    /// Checks whether enough is known. Returns the height from which on this node may vote, when that is first known.
    pub(super) fn try_start(
        &mut self,
        own: Height,
        set: &ValidatorSet,
        me: &Address,
    ) -> Option<Height> {
        let Self::Learning(learning) = self else {
            return None;
        };
        let (power, highest) = learning.proven(own, set, me);
        set.is_quorum(power).then(|| {
            let from = highest.after(GAP);
            *self = Self::From(from);
            from
        })
    }

    /// Why this node does not vote at the height after `own`. `None` if it may.
    pub(super) fn why_not_voting(
        &self,
        own: Height,
        set: &ValidatorSet,
        me: &Address,
    ) -> Option<NotVoting> {
        match self {
            _ if self.may_vote(own.next()) => None,
            Self::Always => None,
            Self::From(from) => Some(NotVoting::Until(*from)),
            Self::Learning(learning) => Some(NotVoting::Learning {
                power_present: learning.proven(own, set, me).0,
                power_needed: ValidatorSet::quorum_of(set.total()),
            }),
        }
    }
}

impl HeightClaims {
    /// The power of the other validators whose claims this node's chain confirms, and the highest height that they claim.
    fn proven(&self, own: Height, set: &ValidatorSet, me: &Address) -> (Power, Height) {
        let mut power = Power(0);
        let mut highest = Height::GENESIS;
        for (peer, (height, block)) in &self.claims {
            let address = peer.address();
            // A claim at or below the start of this node's chain cannot be compared, but also cannot be too high.
            let shown = *height <= self.base || self.hashes.get(height) == Some(block);
            match set.get(&address) {
                Some(validator) if address != *me && *height <= own && shown => {
                    power.0 += validator.power.0;
                    highest = highest.max(*height);
                }
                _ => {}
            }
        }
        (power, highest)
    }
}

#[cfg(test)]
mod tests;
