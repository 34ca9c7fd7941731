//! Verifies a header of any height, from a genesis or from a trusted block.
//!
//! Later headers are verified by [`follow`]. Earlier ones are verified by its mirror image: a header
//! counts if it is the parent of a trusted one, or if a quorum of its own validators and more than a
//! third of the trusted ones have signed it. Otherwise the header half-way is verified first. The
//! first header of a restored chain has a parent on its predecessor, so this crosses restores, too.

use super::{
    Checkpoint, Clock, FollowError, LightBlock, LightError, TrustedHeader, follow,
    follow::fetch_half_way, follow_across_gaps, verify_alone, verify_skipping,
};
use crate::{
    genesis::{Genesis, GenesisError},
    units::Height,
};
use std::collections::BTreeMap;

/// Headers that lead to another one, by height. Whoever has them needs no node to verify it.
pub type HeaderPath = BTreeMap<Height, LightBlock>;

/// Where trust begins.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum TrustRoot {
    Header(TrustedHeader),
    Block(Checkpoint),
}

impl TrustRoot {
    /// What a genesis vouches with for a height: its validators, or its predecessor's last block.
    pub fn of_genesis(genesis: &Genesis, height: Height) -> Result<Self, GenesisError> {
        Ok(
            match genesis.continues.filter(|last| height <= last.height) {
                Some(last) => Self::Block(Checkpoint {
                    height: last.height,
                    hash: last.block,
                }),
                None => Self::Header(TrustedHeader::genesis(genesis)?),
            },
        )
    }

    /// Verifies `target`, and returns the headers that this took. They come from `known`, which
    /// need not be trusted, or else from `fetch`.
    pub fn verify<E>(
        &self,
        target: &LightBlock,
        clock: &Clock,
        known: &HeaderPath,
        fetch: impl FnMut(Height) -> Result<LightBlock, E>,
    ) -> Result<HeaderPath, FollowError<E>> {
        self.verify_across_gaps(target, clock, known, fetch, |_| None)
    }

    /// Like [`TrustRoot::verify`], with a node that may have pruned its blocks: see
    /// [`follow_across_gaps`].
    pub fn verify_across_gaps<E>(
        &self,
        target: &LightBlock,
        clock: &Clock,
        known: &HeaderPath,
        mut fetch: impl FnMut(Height) -> Result<LightBlock, E>,
        mut fetch_or_later: impl FnMut(Height) -> Option<LightBlock>,
    ) -> Result<HeaderPath, FollowError<E>> {
        let (mut used, mut kept) = (HeaderPath::new(), HeaderPath::new());
        let mut get = |height: Height| {
            let block = known
                .get(&height)
                .cloned()
                .map_or_else(|| fetch(height), Ok)?;
            used.insert(height, block.clone());
            Ok(block)
        };
        let trusted = match self {
            Self::Header(trusted) => trusted.clone(),
            Self::Block(checkpoint) => {
                let height = checkpoint.height;
                let block = match height == target.header.height {
                    true => target.clone(),
                    false => get(height).map_err(|source| FollowError::Fetch { height, source })?,
                };
                let trusted = TrustedHeader::block(*checkpoint, block.clone());
                let trusted = trusted.map_err(|source| FollowError::Light { height, source })?;
                if height >= target.header.height {
                    return follow_back(block, target, &mut get).map(|()| used);
                }
                trusted
            }
        };
        let or_later = |height| {
            let block = fetch_or_later(height)?;
            kept.insert(block.header.height, block.clone());
            Some(block)
        };
        match follow_across_gaps(trusted.clone(), target.clone(), clock, &mut get, or_later) {
            // The header half-way is gone, but other known ones may do.
            Err(FollowError::Fetch { .. }) if !known.is_empty() => {
                let (nearer, steps) = approach(trusted, target, known);
                follow(nearer, target.clone(), clock, &mut get)?;
                used.extend(steps);
            }
            followed => drop(followed?),
        }
        used.extend(kept);
        Ok(used)
    }
}

/// Skips from one known header to the next, until the target is within reach or none is left.
fn approach(
    mut trusted: TrustedHeader,
    target: &LightBlock,
    known: &HeaderPath,
) -> (TrustedHeader, HeaderPath) {
    let mut steps = HeaderPath::new();
    while trusted.verify(target.clone()).is_err() {
        let mut before = known.range(..target.header.height).rev();
        let step = before.find_map(|(_, block)| Some((trusted.verify(block.clone()).ok()?, block)));
        let Some((next, block)) = step else { break };
        steps.insert(next.height(), block.clone());
        trusted = next;
    }
    (trusted, steps)
}

fn follow_back<E>(
    mut trusted: LightBlock,
    target: &LightBlock,
    mut fetch: impl FnMut(Height) -> Result<LightBlock, E>,
) -> Result<(), FollowError<E>> {
    let mut pending = vec![target.clone()];
    while let Some(block) = pending.pop().filter(|block| *block != trusted) {
        let (height, later) = (block.header.height, &trusted.header);
        let (found, expected) = (block.header.hash(), later.parent);
        let verified = if height.next() != later.height {
            verify_skipping(
                &later.chain,
                &trusted.validators,
                &block.certified(),
                &block.validators,
            )
        } else if found == expected {
            verify_alone(&block.header.chain, &block.certified(), &block.validators)
        } else {
            Err(LightError::OtherBlock {
                height,
                found,
                expected,
            })
        };
        match verified {
            Ok(()) => trusted = block,
            Err(LightError::TooFar { .. } | LightError::OtherChain { .. }) => {
                let between = fetch_half_way(height, later.height, &mut fetch)?;
                pending.extend([block, between]);
            }
            Err(source) => return Err(FollowError::Light { height, source }),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
