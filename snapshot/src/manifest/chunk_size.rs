//! Checks that a snapshot uses the chain's chunk size.

use super::Manifest;
use ledger::{
    codec,
    genesis::Parameters,
    state::{entries::Key, tree::Subtree},
};

/// A snapshot uses another chunk size than the chain. Its state is correct, but no honest node has its chunks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("its chunk size is {found} bytes, the chain's is {expected}")]
pub struct WrongChunkSize {
    /// The snapshot's maximum chunk size in bytes.
    pub found: u64,
    /// The maximum chunk size in the chain's parameters.
    pub expected: u64,
}

impl Manifest {
    /// Checks that the snapshot uses the chain's chunk size. `first` is the snapshot's first chunk. The first entry of
    /// every state is the chain's parameters.
    pub fn check_chunk_size(&self, first: &Subtree) -> Result<(), WrongChunkSize> {
        let found = self.chunk_bytes_max();
        match chunk_bytes_max_of_chain(first) {
            Some(expected) if expected != found => Err(WrongChunkSize { found, expected }),
            _ => Ok(()),
        }
    }
}

fn chunk_bytes_max_of_chain(first: &Subtree) -> Option<u64> {
    let first = first.view();
    let entry = first.iter().next()?;
    let is_parameters = entry.place == Key::Parameters.place();
    let parameters = is_parameters.then(|| codec::decode(entry.value, codec::ENCODED_BYTES_MAX));
    let Parameters {
        chunk_bytes_max, ..
    } = parameters?.ok()?;
    Some(chunk_bytes_max)
}
