//! The manifest lists what a snapshot consists of, with everything that is needed to verify it.
//!
//! # Content
//! A manifest has the header of a block with the certificate that finalizes it, the validators of that height, and for
//! each chunk, in tree order, its prefix, hash, entry count and byte count. The chunks are the largest subtrees of at
//! most [`Manifest::chunk_bytes_max`] bytes ([`ledger::state::tree::Tree::split_by_size`]), so every node makes the same ones.
//!
//! # Trust
//! Every [`Manifest`] is verified: it comes from [`UntrustedManifest::verify`], or from a state of this node.
//! Verification checks
//! 1. the header, the certificate and the validators, with [`ledger::light::verify_skipping`];
//! 2. the chunks: together they have the state root in the header, and they were cut correctly
//!    ([`ledger::state::tree::fold_split`]). So the hash and the totals of each chunk are verified before it is fetched.
//!    Two things can be verified only with the chunk itself: the bits of its prefix beyond the point where it differs
//!    from its neighbours, and the totals of the only chunk of a *single-chunk* snapshot. [`Manifest::verify_chunk`]
//!    handles both, and tells a false manifest from an invalid chunk.
//!
//! The chain's chunk size is part of the state (parameter `chunk_bytes_max`), so it is checked later, with the first
//! chunk ([`Manifest::check_chunk_size`]). A snapshot with another chunk size shows the same state, but no honest node
//! has its chunks. So a node that stores snapshots to offer them makes this check.
//!
//! # Cost
//! 82 bytes and one hash per chunk. For example, 10 M entries of 100 bytes in chunks of 256 KiB are 6,000 chunks, and
//! 500 KB of manifest. [`CHUNKS_MAX`] and [`MANIFEST_BYTES_MAX`] bound it. Nothing is allocated for declared lengths.

mod chunk_size;
mod error;
mod version;

pub use chunk_size::WrongChunkSize;
pub use error::ManifestError;
pub(crate) use version::newer_version;

use crate::chunk::{self, ChunkError, ChunkId, VerifiedChunk};
use ledger::{
    block::{CertifiedHeader, Header},
    certificate::Certificate,
    codec::{self, CodecError},
    hash::{BlockHash, ChainId, Domain, Hash, Hasher, StateRoot},
    light::{self, Checkpoint, LightBlock, TrustedHeader},
    state::tree::{FoldedTree, Part, Prefix, Subtree, Totals, Tree, fold_split},
    units::Height,
    validators::ValidatorSet,
};
use serde::{Deserialize, Serialize};
use std::{fmt, sync::Arc};

/// The maximum number of chunks of a snapshot. With the default chunk size of 256 KiB this allows some 60 GB of state.
pub const CHUNKS_MAX: usize = 280_000;
/// The maximum size of an encoded manifest: [`CHUNKS_MAX`] chunks of 82 bytes, with the largest header, certificate and
/// validator set. It also bounds what a peer may answer.
pub const MANIFEST_BYTES_MAX: usize = 23 << 20;
/// The smallest valid `chunk_bytes_max`. Real chains have at least 80 KiB, tests use less.
pub const CHUNK_BYTES_MAX_MIN: u64 = 1 << 9;
/// The largest valid `chunk_bytes_max`, as in the genesis.
pub const CHUNK_BYTES_MAX_MAX: u64 = 4 << 20;

/// The format version: the first byte of an encoded manifest.
const FORMAT: u8 = 1;

/// Identifies a manifest: a hash over everything but the certificate, which differs from node to node.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct ManifestId(pub Hash);

impl fmt::Display for ManifestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The content that is encoded after the format byte.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Content {
    header: Header,
    certificate: Certificate,
    validators: ValidatorSet,
    chunk_bytes_max: u64,
    chunks: Vec<Part>,
}

impl Content {
    fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![FORMAT];
        bytes.extend(codec::encode(self));
        bytes
    }

    fn id(&self) -> ManifestId {
        let hashed = codec::encode(&(
            &self.header,
            &self.validators,
            self.chunk_bytes_max,
            &self.chunks,
        ));
        let hash = Hasher::new(Domain::Manifest).chain([FORMAT]).chain(hashed);
        ManifestId(hash.finish())
    }

    fn certified(&self) -> CertifiedHeader {
        CertifiedHeader {
            header: self.header.clone(),
            certificate: self.certificate.clone(),
        }
    }

    fn check_chunks(&self) -> Result<Totals, ManifestError> {
        let (found, max) = (self.chunks.len(), CHUNKS_MAX);
        if found > max {
            return Err(ManifestError::TooManyChunks { found });
        }
        if !(CHUNK_BYTES_MAX_MIN..=CHUNK_BYTES_MAX_MAX).contains(&self.chunk_bytes_max) {
            return Err(ManifestError::ChunkBytesMax(self.chunk_bytes_max));
        }
        if let Some(chunk) = self
            .chunks
            .iter()
            .find(|c| c.totals.bytes > chunk::BYTES_MAX)
        {
            return Err(ManifestError::ChunkTooLarge {
                prefix: chunk.prefix,
                bytes: chunk.totals.bytes,
            });
        }
        let parts = &self.chunks;
        let FoldedTree { root, totals } = fold_split(parts, self.chunk_bytes_max)?;
        if root != self.header.state_root {
            return Err(ManifestError::WrongRoot {
                found: root,
                expected: self.header.state_root,
            });
        }
        Ok(totals)
    }
}

/// A manifest from an untrusted source: bounded and well-formed, but not verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UntrustedManifest(Content);

impl UntrustedManifest {
    /// Decodes a manifest without verifying it.
    pub fn decode(bytes: &[u8]) -> Result<Self, ManifestError> {
        version::check(bytes)?;
        match bytes.split_first() {
            Some((&FORMAT, content)) => {
                let content: Content = codec::decode(content, MANIFEST_BYTES_MAX)?;
                Ok(Self(content))
            }
            Some((&other, _)) => {
                Err(CodecError::Malformed(format!("there is no format {other}")).into())
            }
            None => Err(CodecError::Malformed("no bytes".to_owned()).into()),
        }
    }

    /// The id, computed from the content. It is correct even if the content is false.
    pub fn id(&self) -> ManifestId {
        self.0.id()
    }

    pub fn chunk_ids(&self) -> impl Iterator<Item = ChunkId> {
        self.0.chunks.iter().map(|chunk| ChunkId(chunk.hash))
    }

    /// The height in the header, which is not verified.
    pub const fn height_claimed(&self) -> Height {
        self.0.header.height
    }

    /// What the state would take in memory, which is not verified.
    pub fn memory_bytes_claimed(&self) -> u64 {
        self.totals_claimed().memory_bytes()
    }

    /// The size of the state, which is not verified.
    pub fn totals_claimed(&self) -> Totals {
        self.0
            .chunks
            .iter()
            .fold(Totals::default(), |sum, chunk| Totals {
                entries: sum.entries.saturating_add(chunk.totals.entries),
                bytes: sum.bytes.saturating_add(chunk.totals.bytes),
            })
    }

    pub const fn chain_claimed(&self) -> ChainId {
        self.0.header.chain
    }

    /// The block that the manifest belongs to, which is not verified.
    pub fn block_claimed(&self) -> Checkpoint {
        Checkpoint {
            height: self.0.header.height,
            hash: self.0.header.hash(),
        }
    }

    /// The header with its certificate and validators, which are not verified.
    pub fn light_block(&self) -> LightBlock {
        LightBlock::new(self.0.certified(), self.0.validators.clone())
    }

    /// Verifies the manifest from a trusted validator set, as described at the top of this module.
    ///
    /// # Errors
    /// [`ManifestError`] for the first check that fails.
    pub fn verify(
        self,
        chain: &ChainId,
        trusted: &ValidatorSet,
    ) -> Result<Manifest, ManifestError> {
        light::verify_skipping(chain, trusted, &self.0.certified(), &self.0.validators)?;
        self.complete()
    }

    /// Verifies the manifest as the snapshot of a trusted block. The validators need not be trusted, because the header
    /// contains their hash.
    ///
    /// # Errors
    /// [`LightError::OtherBlock`](light::LightError::OtherBlock) for another block; otherwise as for [`Self::verify`].
    pub fn verify_block(self, trusted: Checkpoint) -> Result<Manifest, ManifestError> {
        TrustedHeader::block(trusted, self.light_block())?;
        self.complete()
    }

    /// Verifies a manifest from this node's store: its id, its chunks and its certificate. The validators were checked
    /// against the chain when the manifest was stored.
    pub(crate) fn verify_own(self, expected: ManifestId) -> Result<Manifest, ManifestError> {
        let found = self.id();
        if found != expected {
            return Err(ManifestError::WrongId {
                found: found.0,
                expected: expected.0,
            });
        }
        let chain = self.0.header.chain;
        light::verify_alone(&chain, &self.0.certified(), &self.0.validators)?;
        self.complete()
    }

    fn complete(self) -> Result<Manifest, ManifestError> {
        let totals = self.0.check_chunks()?;
        let mut by_id: Vec<usize> = (0..self.0.chunks.len()).collect();
        by_id.sort_unstable_by_key(|index| self.0.chunks[*index].hash);
        Ok(Manifest {
            by_id,
            id: self.0.id(),
            totals,
            content: self.0,
        })
    }
}

/// A snapshot with its state in memory. Newer snapshots are compared with it to find what changed.
#[derive(Clone, Debug)]
pub struct LoadedSnapshot {
    pub manifest: Arc<Manifest>,
    /// The whole state, or only some of its chunks.
    pub tree: Tree,
}

impl LoadedSnapshot {
    /// Returns the chunk that a patch for the subtree below `prefix` can apply to, with its content.
    pub fn base_of(&self, prefix: &Prefix) -> Option<(ChunkId, Subtree)> {
        let base = self.manifest.chunk_of_all_below(prefix)?;
        let subtree = self.tree.subtree(&base.prefix)?;
        (subtree.part() == *base).then_some((ChunkId(base.hash), subtree))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    content: Content,
    id: ManifestId,
    totals: Totals,
    /// The indices of the chunks, in the order of their ids.
    by_id: Vec<usize>,
}

impl Manifest {
    /// Makes the manifest of a state of this node, and returns it with the chunks' subtrees in the same order.
    /// `validators` is the set of the header's height. It must have signed the certificate, and the tree must have the
    /// header's state root.
    ///
    /// # Errors
    /// [`ManifestError`] if the arguments do not fit together, which is a bug of the caller.
    pub fn of_tree(
        tree: &Tree,
        certified: CertifiedHeader,
        validators: ValidatorSet,
        chunk_bytes_max: u64,
    ) -> Result<(Self, Vec<Subtree>), ManifestError> {
        let subtrees = tree.split_by_size(chunk_bytes_max);
        let CertifiedHeader {
            header,
            certificate,
        } = certified;
        let content = Content {
            chunks: subtrees.iter().map(Subtree::part).collect(),
            header,
            certificate,
            validators,
            chunk_bytes_max,
        };
        let untrusted = UntrustedManifest(content);
        let id = untrusted.id();
        Ok((untrusted.verify_own(id)?, subtrees))
    }

    /// Makes a false manifest by changing this one, and returns its id and encoding.
    #[cfg(test)]
    pub(crate) fn forged(
        &self,
        forge: impl FnOnce(&mut CertifiedHeader, &mut Vec<Part>),
    ) -> (ManifestId, Vec<u8>) {
        let mut content = self.content.clone();
        let mut certified = content.certified();
        forge(&mut certified, &mut content.chunks);
        content.header = certified.header;
        content.certificate = certified.certificate;
        (content.id(), content.encode())
    }

    /// The same manifest as if it had not been verified.
    pub(crate) fn as_untrusted(&self) -> UntrustedManifest {
        UntrustedManifest(self.content.clone())
    }

    pub fn encode(&self) -> Vec<u8> {
        self.content.encode()
    }

    pub const fn id(&self) -> ManifestId {
        self.id
    }

    pub const fn header(&self) -> &Header {
        &self.content.header
    }

    /// The certificate. Other nodes may have a different one for the same block.
    pub const fn certificate(&self) -> &Certificate {
        &self.content.certificate
    }

    pub fn certified(&self) -> CertifiedHeader {
        self.content.certified()
    }

    pub fn light_block(&self) -> LightBlock {
        LightBlock::new(self.certified(), self.validators().clone())
    }

    pub const fn validators(&self) -> &ValidatorSet {
        &self.content.validators
    }

    /// The height of the block after which this was the state.
    pub const fn height(&self) -> Height {
        self.content.header.height
    }

    /// The hash of that block.
    pub fn block(&self) -> BlockHash {
        self.content.header.hash()
    }

    pub const fn root(&self) -> StateRoot {
        self.content.header.state_root
    }

    /// The maximum size of a chunk in bytes, uncompressed.
    pub const fn chunk_bytes_max(&self) -> u64 {
        self.content.chunk_bytes_max
    }

    /// The chunks, in tree order. Their ids are distinct.
    pub const fn chunks(&self) -> &[Part] {
        self.content.chunks.as_slice()
    }

    /// The ids of the chunks, in tree order.
    pub fn chunk_ids(&self) -> impl Iterator<Item = ChunkId> {
        self.content.chunks.iter().map(|chunk| ChunkId(chunk.hash))
    }

    /// Finds a chunk of this snapshot by its id.
    pub fn chunk(&self, id: &ChunkId) -> Option<&Part> {
        let chunks = self.chunks();
        let at = self
            .by_id
            .binary_search_by_key(&id.0, |index| chunks[*index].hash);
        Some(&chunks[self.by_id[at.ok()?]])
    }

    /// Finds the single chunk that contains everything below a prefix, if there is one.
    fn chunk_of_all_below(&self, prefix: &Prefix) -> Option<&Part> {
        let chunks = self.chunks();
        // Chunks are in tree order. So those within the prefix are adjacent, and only the chunk before them can cover
        // it.
        let first = chunks.partition_point(|c| c.prefix.bits() < prefix.bits());
        let rest = chunks.get(first..).unwrap_or_default();
        let mut within = rest.iter().take_while(|c| prefix.covers(&c.prefix));
        let covering = |c: &&Part| c.prefix.covers(prefix);
        match (within.next(), within.next()) {
            (Some(only), None) => Some(only),
            (Some(_), Some(_)) => None,
            (None, _) => {
                let before = first.checked_sub(1).and_then(|at| chunks.get(at));
                before.filter(covering).or(rest.first().filter(covering))
            }
        }
    }

    /// The total entries and bytes of the whole state.
    pub const fn totals(&self) -> Totals {
        self.totals
    }

    /// Verifies an encoded chunk of this manifest. It must be whole, not a patch.
    ///
    /// # Errors
    /// [`ChunkError::NotAsListed`] proves that the manifest is false. Every other error means that the bytes are false.
    pub fn verify_chunk(&self, chunk: &Part, bytes: &[u8]) -> Result<VerifiedChunk, ChunkError> {
        chunk::verify_within(bytes, chunk, self.bytes_max(chunk))
    }

    /// Verifies an encoded patch on `base`, which must give one of this manifest's chunks.
    ///
    /// # Errors
    /// As for [`Self::verify_chunk`]. [`ChunkError::WrongBase`] means that the bytes are false, too, if the peer was
    /// asked for a patch on `base`.
    pub fn verify_patch(
        &self,
        chunk: &Part,
        base: &Subtree,
        bytes: &[u8],
    ) -> Result<VerifiedChunk, ChunkError> {
        chunk::patch::verify_on(base, bytes, chunk, self.bytes_max(chunk))
    }

    /// Verifies a chunk from the store: a whole chunk and the patches on it.
    pub(crate) fn verify_chain(
        &self,
        chunk: &Part,
        whole: &[u8],
        newest_first: &[Vec<u8>],
    ) -> Result<VerifiedChunk, ChunkError> {
        chunk::patch::verify_chain(whole, newest_first, chunk, self.bytes_max(chunk))
    }

    /// The maximum size of a chunk. The totals of a single-chunk snapshot are not covered by any hash. So if they are
    /// false, an honest chunk must not be blamed for it.
    pub(crate) const fn bytes_max(&self, chunk: &Part) -> u64 {
        match self.chunks() {
            [_] => chunk::BYTES_MAX,
            _ => chunk.totals.bytes,
        }
    }
}

#[cfg(test)]
mod tests;
