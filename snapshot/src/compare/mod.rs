//! Finds the differences between two snapshots, chunk by chunk.
//!
//! Chunks that both snapshots share are skipped. The others are compared only with the chunks in the same place of the
//! tree. So the time is proportional to the difference, and memory holds a few chunks, whatever the size of the states.

use crate::{chunk::VerifiedChunk, manifest::Manifest};
use ledger::{
    hash::Hash,
    state::tree::{Difference, JoinError, Part, Prefix, Tree},
};
use std::collections::BTreeSet;

/// The number of places whose chunks are loaded together.
const BATCH_PLACES: usize = 16;
const BATCH_CHUNKS_MAX: usize = 4 * BATCH_PLACES;

/// A place in the tree where two states have different parts. One of the lists may be empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DifferingParts {
    /// The older state's parts in this place.
    pub old: Vec<Part>,
    /// The newer state's parts in this place.
    pub new: Vec<Part>,
}

/// Returns the places where two states have different parts, in tree order. For two snapshots, pass the chunks in their manifests.
pub fn differing_parts(old: &[Part], new: &[Part]) -> Vec<DifferingParts> {
    let hashes = |of: &[Part]| of.iter().map(|part| part.hash).collect::<BTreeSet<Hash>>();
    let (in_old, in_new) = (hashes(old), hashes(new));
    let of_old = old.iter().filter(|part| !in_new.contains(&part.hash));
    let of_new = new.iter().filter(|part| !in_old.contains(&part.hash));
    let of_old = of_old.map(|part| (false, *part));
    let mut sides: Vec<(bool, Part)> = of_old.chain(of_new.map(|part| (true, *part))).collect();
    // A prefix sorts before the prefixes that it covers.
    sides.sort_by_key(|(_, part)| (*part.prefix.bits(), part.prefix.bit_count()));
    let mut places: Vec<DifferingParts> = Vec::new();
    let mut covering: Option<Prefix> = None;
    for (is_new, part) in sides {
        if !covering.is_some_and(|covering| covering.covers(&part.prefix)) {
            covering = Some(part.prefix);
            let (old, new) = (vec![], vec![]);
            places.push(DifferingParts { old, new });
        }
        if let Some(place) = places.last_mut() {
            let side = if is_new {
                &mut place.new
            } else {
                &mut place.old
            };
            side.push(part);
        }
    }
    places
}

/// A source of verified chunks, such as an archive or a store.
pub trait ChunkSource {
    /// Returned when a chunk cannot be loaded.
    type Error;

    /// Loads and verifies several chunks, and returns them in the given order. Loading several at once helps sources
    /// with a high latency.
    ///
    /// # Errors
    /// If a chunk cannot be loaded, or is invalid.
    fn load(&self, chunks: &[Part]) -> Result<Vec<VerifiedChunk>, Self::Error>;
}

/// Returned when two snapshots cannot be compared.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CompareError<A, B> {
    /// A chunk of the older snapshot cannot be loaded.
    #[error(transparent)]
    Old(A),
    /// A chunk of the newer snapshot cannot be loaded.
    #[error(transparent)]
    New(B),
    #[error("verified chunks do not form a tree ({0}); this is a bug, please report it")]
    Join(#[from] JoinError),
}

fn join(chunks: impl Iterator<Item = VerifiedChunk>) -> Result<Tree, JoinError> {
    Tree::join(&chunks.map(VerifiedChunk::into_subtree).collect::<Vec<_>>())
}

/// One chunk of a small state can face all chunks of a large one. Those stay within the budget.
fn load<S: ChunkSource>(
    manifest: &Manifest,
    source: &S,
    chunks: &[Part],
) -> Result<impl Iterator<Item = VerifiedChunk> + use<S>, S::Error> {
    let mut loaded = Vec::new();
    for batch in chunks.chunks(BATCH_CHUNKS_MAX) {
        let keep = |chunk: VerifiedChunk| match chunks.len() > BATCH_CHUNKS_MAX {
            true => chunk.kept_in(manifest.totals()),
            false => chunk,
        };
        loaded.extend(source.load(batch)?.into_iter().map(keep));
    }
    Ok(loaded.into_iter())
}

/// Calls `on_difference` for every entry that was added, removed or changed, in tree order.
pub fn compare<A: ChunkSource, B: ChunkSource>(
    (old, old_chunks): (&Manifest, &A),
    (new, new_chunks): (&Manifest, &B),
    mut on_difference: impl FnMut(Difference<'_>),
) -> Result<(), CompareError<A::Error, B::Error>> {
    for places in differing_parts(old.chunks(), new.chunks()).chunks(BATCH_PLACES) {
        let olds: Vec<Part> = places.iter().flat_map(|at| at.old.clone()).collect();
        let news: Vec<Part> = places.iter().flat_map(|at| at.new.clone()).collect();
        let mut olds = load(old, old_chunks, &olds).map_err(CompareError::Old)?;
        let mut news = load(new, new_chunks, &news).map_err(CompareError::New)?;
        for at in places {
            let before = join(olds.by_ref().take(at.old.len()))?;
            let after = join(news.by_ref().take(at.new.len()))?;
            for (before, after) in before.differing_parts(&after) {
                before.changes(&after).for_each(&mut on_difference);
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
