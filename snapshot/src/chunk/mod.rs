//! A chunk: the encoding of one subtree of the state.
//!
//! # Format
//! A chunk is encoded *whole*, or as a *[`patch`]* on an older chunk. The first byte tells which. The chunk's id is the
//! hash of the resulting subtree in both cases, so both are verified in the same way.
//! ```text
//! form u8 = 1 (whole) ‖ bytes u64 ‖ zstd frame of: per entry, in the order of places
//!                                    key length u32 ‖ value length u32 ‖ key ‖ value
//! ```
//! Numbers are big-endian. `bytes` is the uncompressed length, and equals the byte count that the tree keeps for the
//! subtree. Places are not stored, because they follow from the keys. With the same zstd library the same subtree gives
//! the same bytes. Any other compression of the same entries is valid too.
//!
//! # Trust
//! The bytes come from a peer or a disk, and nothing in them is trusted. The declared length is checked against the
//! verified manifest before anything is allocated. Then the subtree is rebuilt, and its hash is compared with the
//! chunk's id.
//!
//! # Cost
//! Besides decompression, verifying takes per entry one hash for the place, two for the leaf and one for an inner node:
//! a few milliseconds for 256 KiB. Run it on a thread where this delays nothing. Verifying a patch on a subtree in
//! memory costs only this much per changed entry.

pub(crate) mod pair;
pub mod patch;
mod plain;

use ledger::{
    hash::Hash,
    newer::NewerData,
    state::tree::{BuildError, Part, Place, PrefixError, StateMemory, Subtree, Totals, Tree},
};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The maximum size of a chunk, uncompressed. This is the largest chunk size that a genesis can choose, and more than
/// any single entry (1 MiB).
pub const BYTES_MAX: u64 = 4 << 20;

/// The maximum size of an encoded chunk: the content, headers, checksums, and the 1/128 by which zstd may expand
/// incompressible bytes.
pub const ENCODED_BYTES_MAX: usize = (4 << 20) + (4 << 13) + 1024;

/// The first byte of a [`pair`]. No file has this form, so it is no version of the stored ones.
const PAIR: u8 = 0;
/// The first byte of a whole chunk.
const WHOLE: u8 = 1;
/// The first byte of a patch.
const PATCH: u8 = 2;

/// Whether the first byte of an encoded chunk names a form that was added later.
pub(crate) fn newer_form(start: &[u8]) -> Option<NewerData> {
    NewerData::version("chunk format", *start.first()?, PATCH)
}

/// Outside a store, a chunk has no checksum that could tell a newer form from damage.
fn unexpected_form(form: u8) -> String {
    match newer_form(&[form]) {
        Some(found) => {
            format!("it has {found}; unless it is damaged, use a newer version of tintype")
        }
        None => format!(
            "the chunk has an unexpected form {form}: {WHOLE} is a whole chunk, and {PATCH} a patch, which is valid only if requested"
        ),
    }
}

/// Identifies a chunk: the hash of its subtree.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct ChunkId(pub Hash);

impl fmt::Display for ChunkId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Returned when a chunk is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChunkError {
    /// The first byte is unknown, or a patch came where only a whole chunk is valid.
    #[error("{}", unexpected_form(*.0))]
    Form(u8),
    #[error("the chunk has {0} bytes, less than its header needs")]
    MissingHeader(usize),
    /// The chunk is longer than any valid encoding.
    #[error("the encoded chunk has {found} bytes, more than the maximum of {max}")]
    TooLong { found: usize, max: usize },
    /// The declared uncompressed length is larger than the manifest allows.
    #[error("the chunk declares {found} bytes, more than the {max} that the manifest allows")]
    DeclaredLength { found: u64, max: u64 },
    /// The content cannot be decompressed, or not to the declared length.
    #[error("the chunk cannot be decompressed: {0}")]
    Compression(String),
    /// An entry is truncated, or has an invalid key. Holds the entry's index.
    #[error("entry {0} of the chunk is invalid")]
    Entry(u64),
    #[error("the chunk's entries do not form a subtree: {0}")]
    Build(#[from] BuildError),
    #[error("the chunk is empty")]
    Empty,
    /// The patch applies to another chunk than the given one.
    #[error("the patch applies to chunk {found}, not to {expected}")]
    WrongBase { found: Hash, expected: Hash },
    /// The places in a patch are not in ascending order, or one is listed twice.
    #[error("the patch lists place {0} twice or out of order")]
    UnorderedPatch(Place),
    #[error("the patch has an invalid prefix: {0}")]
    Prefix(#[from] PrefixError),
    /// The entries form another subtree than the requested one.
    #[error("the chunk's entries hash to {found}, expected {expected}")]
    WrongHash { found: Hash, expected: Hash },
    /// The chunk has the requested hash, but the manifest lists a wrong prefix or wrong totals for it. This proves that
    /// the manifest is false.
    #[error(
        "the manifest lists the chunk wrongly: it is at {} with {} bytes, the manifest says {} with {}",
        found.prefix, found.totals.bytes, listed.prefix, listed.totals.bytes
    )]
    NotAsListed {
        /// What the chunk really is.
        found: Box<Part>,
        listed: Box<Part>,
    },
}

/// A chunk whose entries have the requested hash.
#[derive(Clone, Debug)]
pub struct VerifiedChunk(Subtree);

impl VerifiedChunk {
    /// Checks a newly built subtree against the manifest's entry for the chunk.
    fn new(subtree: &Subtree, chunk: &Part) -> Result<Self, ChunkError> {
        if subtree.hash() != chunk.hash {
            return Err(ChunkError::WrongHash {
                found: subtree.hash(),
                expected: chunk.hash,
            });
        }
        if subtree.part() != *chunk {
            return Err(ChunkError::NotAsListed {
                found: Box::new(subtree.part()),
                listed: Box::new(*chunk),
            });
        }
        Ok(Self(subtree.clone()))
    }

    pub const fn subtree(&self) -> &Subtree {
        &self.0
    }

    pub fn into_subtree(self) -> Subtree {
        self.0
    }

    /// The chunk, to be kept as a part of a state with these totals. If that state does not fit into
    /// the [budget of the process](StateMemory::set_for_process), the entries go to its scratch file.
    #[must_use]
    pub fn kept_in(self, state: Totals) -> Self {
        match StateMemory::needed_for(state) {
            Some(memory) => Self(memory.within(&self.0)),
            None => self,
        }
    }

    pub fn id(&self) -> ChunkId {
        ChunkId(self.0.hash())
    }
}

/// Encodes a subtree as a whole chunk.
///
/// # Errors
/// [`ChunkError::DeclaredLength`] for a subtree above [`BYTES_MAX`], which [`Tree::split_by_size`] never produces;
/// [`ChunkError::Compression`] if zstd fails.
pub fn encode(subtree: &Subtree) -> Result<Vec<u8>, ChunkError> {
    let Totals { bytes, .. } = subtree.totals();
    if bytes > BYTES_MAX {
        return Err(ChunkError::DeclaredLength {
            found: bytes,
            max: BYTES_MAX,
        });
    }
    let mut plain = Vec::with_capacity(usize::try_from(bytes).unwrap_or(0));
    for entry in &subtree.view() {
        plain::push_entry(&mut plain, entry.key, entry.value);
    }
    debug_assert_eq!(plain.len() as u64, bytes, "the tree counts what is stored");
    plain::pack(vec![WHOLE], &plain)
}

/// Verifies the encoding of a whole chunk whose totals are verified.
pub fn verify(bytes: &[u8], chunk: &Part) -> Result<VerifiedChunk, ChunkError> {
    verify_within(bytes, chunk, chunk.totals.bytes)
}

/// Like [`verify`], for a chunk whose totals are not verified. Its subtree may have at most `bytes_max` bytes.
pub(crate) fn verify_within(
    bytes: &[u8],
    chunk: &Part,
    bytes_max: u64,
) -> Result<VerifiedChunk, ChunkError> {
    VerifiedChunk::new(&build_whole(bytes, bytes_max)?, chunk)
}

/// The subtree of a whole chunk, whichever it is.
fn build_whole(bytes: &[u8], bytes_max: u64) -> Result<Subtree, ChunkError> {
    let plain = unpack_whole(bytes, bytes_max)?;
    let tree = Tree::build(plain::entries(&plain)?)?;
    tree.top().cloned().ok_or(ChunkError::Empty)
}

/// Decompresses a whole chunk to the bytes of its entries, at most `bytes_max`.
fn unpack_whole(bytes: &[u8], bytes_max: u64) -> Result<Vec<u8>, ChunkError> {
    let (form, packed) = split_form(bytes)?;
    if form != WHOLE {
        return Err(ChunkError::Form(form));
    }
    plain::unpack(packed, bytes_max.min(BYTES_MAX))
}

/// Splits an encoded chunk into its form byte and the rest.
fn split_form(bytes: &[u8]) -> Result<(u8, &[u8]), ChunkError> {
    if bytes.len() > ENCODED_BYTES_MAX {
        return Err(ChunkError::TooLong {
            found: bytes.len(),
            max: ENCODED_BYTES_MAX,
        });
    }
    let (form, packed) = bytes.split_first().ok_or(ChunkError::MissingHeader(0))?;
    Ok((*form, packed))
}

#[cfg(test)]
mod tests;
