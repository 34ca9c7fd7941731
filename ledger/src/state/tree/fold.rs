//! Computes the root of a tree from the summaries of its parts. This is how a snapshot manifest is checked.
//!
//! # What folding proves
//! If there are at least two parts and the result is a trusted root, then the hash and the totals of every part are correct, and
//! so are the bits at which neighbours split. (For a single part, which is the whole tree, only the hash is proven.) The *other*
//! prefix bits of a part are covered by its own hash, and are proven only when its entries arrive. If entries have the promised
//! hash but another prefix, the manifest is wrong, not the sender of the entries.

use super::digest;
use super::place::{PLACE_BITS, Prefix, bit, first_difference};
use super::summary::{ENTRY_OVERHEAD_BYTES, Summary, Totals};
use crate::hash::{Hash, StateRoot};

/// The position, the hash and the totals of a subtree, without its entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub struct Part {
    /// The longest prefix that all of its places share.
    pub prefix: Prefix,
    pub hash: Hash,
    pub totals: Totals,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FoldedTree {
    pub root: StateRoot,
    pub totals: Totals,
}

/// Why parts do not make a tree, or the tree should be split differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FoldError {
    #[error("the part at {0} overlaps the one before it, or is out of order")]
    Order(Prefix),
    /// No subtree with this prefix can have these totals.
    #[error("the part at {prefix} cannot hold {} entries of {} bytes", totals.entries, totals.bytes)]
    Totals { prefix: Prefix, totals: Totals },
    #[error("the totals of the parts overflow")]
    Overflow,
    /// The part is larger than the maximum, and could be split.
    #[error(
        "the part at {prefix} has {bytes} bytes and more than one entry, but the maximum size is {bytes_max}"
    )]
    TooLarge {
        prefix: Prefix,
        bytes: u64,
        bytes_max: u64,
    },
    /// Two neighbours should be one part.
    #[error(
        "the parts below {prefix} have {bytes} bytes together and should be one, because the maximum size is {bytes_max}"
    )]
    TooSmall {
        prefix: Prefix,
        bytes: u64,
        bytes_max: u64,
    },
}

/// Computes the root of the tree that consists of `parts`, sorted by prefix. No parts make the empty tree. The cost is one hash
/// for each part.
///
/// Fails if parts overlap or are out of order, or if the totals of one are impossible.
pub fn fold(parts: &[Part]) -> Result<FoldedTree, FoldError> {
    fold_with(parts, |_| Ok(()), |_, _| Ok(()))
}

/// Like [`fold`], and also checks that the parts are those that [`super::Tree::split_by_size`] returns for `bytes_max`.
pub fn fold_split(parts: &[Part], bytes_max: u64) -> Result<FoldedTree, FoldError> {
    let check_part = |part: &Part| {
        let bytes = part.totals.bytes;
        if bytes > bytes_max && part.totals.entries > 1 {
            return Err(FoldError::TooLarge {
                prefix: part.prefix,
                bytes,
                bytes_max,
            });
        }
        Ok(())
    };
    let check_inner = |prefix: Prefix, totals: Totals| {
        if totals.bytes <= bytes_max {
            return Err(FoldError::TooSmall {
                prefix,
                bytes: totals.bytes,
                bytes_max,
            });
        }
        Ok(())
    };
    fold_with(parts, check_part, check_inner)
}

/// Folds the parts. Calls `check_part` for every part and `check_inner` for every inner node above them.
///
/// `lefts` has the left siblings on the path to the last part, with the bit at which each splits from what follows. These bits
/// increase, so there are never more than [`PLACE_BITS`].
fn fold_with(
    parts: &[Part],
    check_part: impl Fn(&Part) -> Result<(), FoldError>,
    check_inner: impl Fn(Prefix, Totals) -> Result<(), FoldError>,
) -> Result<FoldedTree, FoldError> {
    let mut lefts: Vec<(u16, Summary)> = Vec::new();
    let mut last: Option<(&Part, Summary)> = None;
    // Combines the summary of `part` with the subtrees on its left that split off below bit `above`, or with all of them.
    let fold_lefts = |lefts: &mut Vec<(u16, Summary)>, part: &Part, mut sum, above: Option<u16>| {
        while let Some((at, left)) = lefts.pop_if(|(at, _)| above.is_none_or(|above| *at > above)) {
            sum = parent(at, &left, &sum)?;
            check_inner(Prefix::of(part.prefix.bits(), at), sum.totals)?;
        }
        Ok::<Summary, FoldError>(sum)
    };
    for part in parts {
        part.check()?;
        check_part(part)?;
        if let Some((before, sum)) = last {
            let at = apart(&before.prefix, &part.prefix).ok_or(FoldError::Order(part.prefix))?;
            let left = fold_lefts(&mut lefts, before, sum, Some(at))?;
            lefts.push((at, left));
        }
        last = Some((part, part.summary()));
    }
    let sum = match last {
        Some((last, sum)) => fold_lefts(&mut lefts, last, sum, None)?,
        None => Summary {
            hash: digest::empty(),
            totals: Totals::default(),
        },
    };
    Ok(FoldedTree {
        root: sum.hash.into(),
        totals: sum.totals,
    })
}

impl Part {
    pub(super) fn summary(&self) -> Summary {
        Summary {
            hash: self.hash,
            totals: self.totals,
        }
    }

    /// Whether a subtree with this prefix can have these totals.
    fn check(&self) -> Result<(), FoldError> {
        let Totals { entries, bytes } = self.totals;
        let single = self.prefix.bit_count() == PLACE_BITS;
        let bytes_min = entries.saturating_mul(ENTRY_OVERHEAD_BYTES);
        if entries == 0 || (entries == 1) != single || bytes < bytes_min {
            return Err(FoldError::Totals {
                prefix: self.prefix,
                totals: self.totals,
            });
        }
        Ok(())
    }
}

/// The bit at which two prefixes split; `None` if one contains the other or they are out of order.
fn apart(before: &Prefix, next: &Prefix) -> Option<u16> {
    let at = first_difference(&before.bits().0, &next.bits().0);
    let shorter = before.bit_count().min(next.bit_count());
    (at < shorter && !bit(&before.bits().0, at)).then_some(at)
}

/// The summary of the parent of two subtrees. Their totals come from outside, so the sum may overflow.
pub(super) fn parent(at: u16, left: &Summary, right: &Summary) -> Result<Summary, FoldError> {
    Ok(Summary {
        hash: digest::inner(at, left, right),
        totals: left
            .totals
            .checked_add(right.totals)
            .ok_or(FoldError::Overflow)?,
    })
}
