//! An archive: one snapshot in one file, for transport, publication or backup.
//!
//! # The format
//! ```text
//! "tintype archive\n" 16 ‖ format u8 ‖ length u32 ‖ manifest
//! only in format 3: a frame with the headers that lead to the manifest and to the picture
//! per chunk, in the manifest's order: length u32 ‖ whole chunk
//! only in format 2: length u32 ‖ an encoded PictureRecord
//! only in format 3: a frame for each Section, up to Section::End
//! ```
//! Numbers are big-endian. Nothing follows. Only [frames](ledger::store::frames) have a checksum: the manifest's
//! hashes cover all chunks, and its certificate covers the manifest.
//!
//! # Trust
//! The file is not trusted. [`UnverifiedArchive`] has read only the manifest, and gives access to nothing else until
//! the caller has verified it ([`UnverifiedArchive::verify_by`]). Each chunk is verified as it is read. Memory is
//! allocated for bytes that were read, never for a length that the file only declares.
//!
//! # Cost
//! Reading is streaming: it holds a few chunks in memory and verifies them on all cores. With a seekable file, single
//! chunks can be read by themselves ([`ArchiveFile`]), after an index pass that makes one small read per chunk.

mod file;
mod read;
mod write;

#[cfg(test)]
mod tests;

pub use file::ArchiveFile;
pub use read::{Archive, UnverifiedArchive, VerifiedBytes};
pub use write::ArchiveWriter;

use crate::{chunk::ChunkError, manifest::ManifestError};
use ledger::{
    block::CommittedBlock, light::PictureRecord, newer::NewerData, state::tree::Prefix,
    transaction::SignedTransaction, validators::ValidatorSet,
};
use serde::{Deserialize, Serialize};
use std::io;

/// The first bytes of every archive.
const MAGIC: [u8; 16] = *b"tintype archive\n";
/// The format of an archive without a picture.
const FORMAT: u8 = 1;
/// The format of an archive with a picture of the waiting transactions.
const FORMAT_WITH_PICTURE: u8 = 2;
/// The format of an archive with headers and sections.
const FORMAT_WITH_SECTIONS: u8 = 3;
const HEAD_BYTES: usize = 16 + 1 + 4;

/// A part of what follows a snapshot. Nothing of it is verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Section {
    End,
    Picture(Box<PictureRecord>),
    /// A transaction of the picture that none of the blocks has.
    Waiting(SignedTransaction),
    /// The validators of the following blocks.
    Validators(ValidatorSet),
    Block(Box<CommittedBlock>),
}

/// Returned when an archive is invalid, or cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("not a snapshot archive: the file does not start with \"tintype archive\"")]
    NotAnArchive,
    #[error(
        "the archive has format {0}, but this version of tintype reads only formats {FORMAT} to {FORMAT_WITH_SECTIONS}"
    )]
    Format(u8),
    #[error("the archive is truncated: it ends within its manifest, at byte {offset}")]
    TruncatedManifest {
        /// The length of the file.
        offset: u64,
    },
    /// The declared length of the manifest is above [`MANIFEST_BYTES_MAX`](crate::manifest::MANIFEST_BYTES_MAX).
    #[error("the archive is invalid: its manifest cannot have {0} bytes")]
    ManifestLength(u64),
    #[error("cannot use the archive's manifest: {0}")]
    Manifest(#[from] ManifestError),
    /// The file ends before its last chunk does.
    #[error("the archive is truncated: it ends within chunk {} of {count}, at byte {offset}", .index + 1)]
    Truncated {
        /// The chunk's index, from 0. The message counts from 1.
        index: u64,
        count: u64,
        /// The length of the file.
        offset: u64,
    },
    /// A chunk is not the one that the manifest lists.
    #[error("chunk {} of {count} is invalid (byte {offset} of the archive, prefix {prefix}): {error}", .index + 1)]
    Chunk {
        /// The chunk's index, from 0. The message counts from 1.
        index: u64,
        count: u64,
        /// The byte at which the chunk starts in the file.
        offset: u64,
        /// The chunk's position in the state tree.
        prefix: Prefix,
        error: Box<ChunkError>,
    },
    #[error("the archive's picture of the waiting transactions is truncated or damaged")]
    Picture,
    #[error("the archive's headers are truncated or damaged")]
    Headers,
    #[error("the archive has unexpected data after its last chunk, from byte {0}")]
    Trailing(u64),
}

impl ArchiveError {
    /// What is too new, if a newer program wrote the archive.
    pub fn newer(&self) -> Option<NewerData> {
        match self {
            Self::Format(found) => {
                NewerData::version("archive format", *found, FORMAT_WITH_SECTIONS)
            }
            Self::Manifest(ManifestError::Newer(found)) => Some(*found),
            _ => None,
        }
    }
}
