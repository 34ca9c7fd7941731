//! A request for a chunk, with everything that is needed to verify the answer.

use crate::{
    chunk::{ChunkError, ChunkId, VerifiedChunk, pair, patch},
    manifest::Manifest,
};
use ledger::state::tree::{Part, Subtree};
use std::sync::Arc;

/// A request for a chunk of the target. It can be sent to the thread that verifies the answer.
#[derive(Clone, Debug)]
pub struct ChunkRequest {
    pub(super) manifest: Arc<Manifest>,
    pub(super) chunk: Part,
    /// The older local version of the chunk, if there is one. The peer may answer with a patch on it.
    pub(super) base: Option<(ChunkId, Subtree)>,
}

impl ChunkRequest {
    pub const fn id(&self) -> ChunkId {
        ChunkId(self.chunk.hash)
    }

    /// The id of the older version of the chunk. The peer may answer with a patch on it.
    pub fn base(&self) -> Option<ChunkId> {
        self.base.as_ref().map(|(id, _)| *id)
    }

    /// Verifies an answer, which is the whole chunk, a patch on [`Self::base`], or a patch with its base.
    ///
    /// # Errors
    /// [`ChunkError::NotAsListed`] proves that the manifest is false. [`ChunkError::Form`] proves nothing, since the
    /// peer may run a newer version. Every other error proves that the answer is false.
    pub fn verify(&self, bytes: &[u8]) -> Result<VerifiedChunk, ChunkError> {
        let verified = match (&self.base, patch::base_of(bytes), pair::split(bytes)) {
            (Some((_, base)), Some(_), _) => self.manifest.verify_patch(&self.chunk, base, bytes),
            (_, _, Some(parts)) => {
                pair::verify(parts, &self.chunk, self.manifest.bytes_max(&self.chunk))
            }
            _ => self.manifest.verify_chunk(&self.chunk, bytes),
        };
        Ok(verified?.kept_in(self.manifest.totals()))
    }
}
