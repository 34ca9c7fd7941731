//! The state of a [`Joiner`] and of its phases. The methods are in the files of the phases.

use super::{Config, Progress, peers::Peers};
use crate::{
    chunk::ChunkId,
    manifest::{LoadedSnapshot, Manifest, ManifestId},
};
use ledger::state::tree::{Subtree, Totals};
use std::{
    collections::{BTreeSet, HashMap, VecDeque},
    sync::Arc,
};

/// Fetches a state from peers, as described at the top of [`crate::sync`]. `P` identifies a peer.
pub struct Joiner<P> {
    pub(super) config: Config,
    pub(super) peers: Peers<P>,
    /// An older snapshot, or some of its chunks. The store has them, too.
    pub(super) previous: Option<LoadedSnapshot>,
    pub(super) stored: BTreeSet<ChunkId>,
    /// Manifests that are proven false.
    pub(super) false_manifests: BTreeSet<ManifestId>,
    /// The number of abandoned targets for which peers got strikes.
    pub(super) abandoned_targets: u32,
    pub(super) phase: Phase<P>,
}

pub(super) enum Phase<P> {
    Search(Search),
    Fetch(Box<Fetch<P>>),
    Finished,
}

#[derive(Debug)]
pub(super) struct Search {
    pub(super) since_ms: u64,
    pub(super) first_offer_ms: Option<u64>,
    /// The best manifest that was verified so far.
    pub(super) best: Option<Arc<Manifest>>,
    /// The verified target of an interrupted sync.
    pub(super) resume: Option<Arc<Manifest>>,
    /// Why the last manifest was rejected.
    pub(super) last_error: Option<String>,
}

pub(super) struct Fetch<P> {
    pub(super) manifest: Arc<Manifest>,
    /// All peers that have offered the target, including disconnected ones.
    pub(super) offered_by: BTreeSet<P>,
    pub(super) since_ms: u64,
    pub(super) last_chunk_ms: u64,
    /// The time of the last rate measurement, and the bytes that had been fetched by then.
    pub(super) measured: (u64, u64),
    /// The manifest index of each chunk in scope. Answers for other chunks may still arrive, for an earlier target.
    pub(super) indices: HashMap<ChunkId, usize>,
    /// The same indices, sorted.
    pub(super) wanted: Vec<usize>,
    /// The verified chunks, by their manifest index.
    pub(super) subtrees: Vec<Option<Subtree>>,
    /// The peers that sent chunks, by the manifest index of the chunk.
    pub(super) senders: HashMap<usize, P>,
    /// The number of chunks in scope, and their total size.
    pub(super) chunks_total: u64,
    pub(super) total: Totals,
    pub(super) chunks_done: u64,
    pub(super) done: Totals,
    pub(super) fetched_bytes: u64,
    /// Chunks that are still to be read from the store.
    pub(super) stored: VecDeque<usize>,
    /// The number of chunks that are being read from the store.
    pub(super) reads: usize,
    /// Chunks that are still to be requested. Duplicates and chunks that have arrived since are skipped later.
    pub(super) missing: VecDeque<usize>,
    /// Whether the manifest's chunk size was compared with the chain's.
    pub(super) is_chunk_size_checked: bool,
    pub(super) reported: Option<Progress>,
}
