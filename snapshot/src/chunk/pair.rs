//! A pair: an older version of a chunk, whole, and the patch that leads from it to the chunk.
//!
//! On a chain in use, nearly every stored chunk has patches. Compressing it anew for each request
//! would cost the provider as much as verifying costs the receiver. A pair is sent, and stored
//! again, as it lies on the disk.
//!
//! ```text
//! form u8 = 0 ‖ length of the base u32 ‖ the base, as a whole chunk ‖ a patch
//! ```
//!
//! # Trust
//! The base must hash to the id that the patch names, so it can be stored under that id. No manifest
//! vouches for the entries that the patch removes, so their size is bounded by that of the chunk.

use super::{ChunkError, ENCODED_BYTES_MAX, PAIR, VerifiedChunk, build_whole, patch};
use ledger::state::tree::Part;

/// The largest base for a chunk of this size, uncompressed. This rules out the base of a chunk that
/// was split, which would be sent once for each half.
const fn base_bytes_max(chunk_bytes: u64) -> u64 {
    chunk_bytes + chunk_bytes / 4
}

/// Encodes a stored chunk. Returns `None` if the whole chunk is the better answer.
pub(crate) fn encode(
    base: &[u8],
    newest_first: &[Vec<u8>],
    chunk: &Part,
) -> Result<Option<Vec<u8>>, ChunkError> {
    let [_form, declared @ ..] = *base
        .first_chunk::<9>()
        .ok_or(ChunkError::MissingHeader(base.len()))?;
    if u64::from_be_bytes(declared) > base_bytes_max(chunk.totals.bytes) {
        return Ok(None);
    }
    // At most ENCODED_BYTES_MAX, which fits.
    let length = u32::try_from(base.len()).unwrap_or(u32::MAX).to_be_bytes();
    let patch = patch::compose(newest_first, chunk.totals.bytes)?;
    let pair = patch.map(|patch| [&[PAIR][..], &length, base, &patch].concat());
    Ok(pair.filter(|pair| pair.len() <= ENCODED_BYTES_MAX))
}

/// The base and the patch. `None` if these bytes are no pair.
pub(crate) fn split(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.strip_prefix(&[PAIR])?.split_first_chunk()?;
    rest.split_at_checked(usize::try_from(u32::from_be_bytes(*length)).ok()?)
}

/// Verifies the parts of a pair. The resulting chunk may have at most `bytes_max` bytes.
pub(crate) fn verify(
    (base, patch): (&[u8], &[u8]),
    chunk: &Part,
    bytes_max: u64,
) -> Result<VerifiedChunk, ChunkError> {
    let base = build_whole(base, base_bytes_max(bytes_max))?;
    patch::verify_in_place(base, patch, chunk, bytes_max)
}
