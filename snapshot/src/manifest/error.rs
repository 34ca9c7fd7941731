//! Errors of manifests, and which of them prove that the sender is dishonest.

use super::{CHUNK_BYTES_MAX_MAX, CHUNK_BYTES_MAX_MIN, CHUNKS_MAX};
use crate::chunk;
use ledger::{
    codec::CodecError,
    hash::{Hash, StateRoot},
    light::LightError,
    newer::NewerData,
    state::tree::{FoldError, Prefix},
};

/// Returned when a manifest is invalid.
#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    #[error("the manifest cannot be decoded: {0}")]
    Codec(#[from] CodecError),
    /// The format or the protocol is that of a newer program.
    #[error("the manifest has {0}; use a newer version of tintype")]
    Newer(NewerData),
    /// A hash shows that the manifest was written with a version that this program supports.
    #[error("the manifest's version is damaged: it reads {0}")]
    DamagedVersion(NewerData),
    /// It is not the requested manifest.
    #[error("the manifest has id {found}, expected {expected}")]
    WrongId { found: Hash, expected: Hash },
    /// The header cannot be verified.
    #[error(transparent)]
    Light(#[from] LightError),
    #[error("the manifest lists {found} chunks, more than the maximum of {CHUNKS_MAX}")]
    TooManyChunks { found: usize },
    /// The chunk size is outside the range that a chain can choose.
    #[error(
        "the manifest has a chunk size of {0} bytes, outside the valid range of {CHUNK_BYTES_MAX_MIN} to {CHUNK_BYTES_MAX_MAX}"
    )]
    ChunkBytesMax(u64),
    /// A chunk is larger than any state can have.
    #[error(
        "the manifest lists a chunk of {bytes} bytes at {prefix}, more than the maximum of {}",
        chunk::BYTES_MAX
    )]
    ChunkTooLarge { prefix: Prefix, bytes: u64 },
    /// The chunks do not form a tree, or were cut with another chunk size.
    #[error("the manifest's chunks do not form a snapshot: {0}")]
    Fold(#[from] FoldError),
    /// The chunks form another state than the one in the header.
    #[error("the manifest's chunks have state root {found}, but the header has {expected}")]
    WrongRoot {
        found: StateRoot,
        expected: StateRoot,
    },
}

impl ManifestError {
    /// Whether this proves that the peer which sent the manifest is dishonest, or runs broken software. An honest peer
    /// never answers a request for this id with such a manifest.
    pub const fn proves_fault(&self) -> bool {
        match self {
            Self::Newer(_) => false,
            Self::Light(error) => error.is_misbehaviour(),
            _ => true,
        }
    }
}
