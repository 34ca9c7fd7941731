//! Fetches a snapshot from untrusted peers.
//!
//! [`Joiner`] is a state machine without clock, network or disk: [`Joiner::handle`] takes an [`Input`] and the time,
//! and returns the [`Output`]s that the caller must carry out. The same inputs give the same outputs.
//!
//! # The protocol
//! ```text
//!  offers arrive      a manifest verified,         chunks missing and           all chunks
//!                     and no newer one expected    no progress for long         verified
//!  ┌─────────┐             ┌──────────┐                    ┌──────────┐
//!  │ search  ├────────────►│  fetch   ├───── abandon ─────►│  search  │                 Done
//!  └────┬────┘             └──────────┘                    └──────────┘
//!       └─ no snapshot in time: Failed. The caller then replays all blocks.
//! ```
//! - **Search.** The joiner collects offers for [`Config::offer_window_ms`]. Then it requests manifests, the highest
//!   first, from several peers at once, but only one at a time from each. The newest manifest that verifies becomes the
//!   *target*. If a newer snapshot is offered but its manifest does not arrive, the joiner waits for it at most
//!   [`Config::newer_wait_ms`].
//! - **Fetch.** The target no longer changes. Chunks that an older local snapshot shares with the target are taken from
//!   there. Chunks in the store are read back and verified. All others are requested from the peers that offer the
//!   target, as patches where the older snapshot has a previous version. When nothing of an answer arrives for
//!   [`Config::request_timeout_ms`], another peer is asked too; near the end of the sync this happens after
//!   [`Config::hedge_ms`]. An answer that is arriving is requested again only from an idle peer, or after
//!   [`Config::receiving_ms_max`], because a slow link has no room for it twice. A late answer is still accepted. Each peer has a few request slots, and unanswered requests
//!   occupy them. An answer within [`Config::hedge_ms`] earns two slots, and a later one loses one. So a distant peer
//!   gets many requests, a slow one few, and an unresponsive one none. Preferred peers are spared while as many
//!   other peers answer that quickly.
//! - **Abandon.** The joiner abandons the target and searches again when no peer offers it any more, when no chunk has
//!   arrived for [`Config::stall_ms`], or when the transfer is too slow. Its chunks then serve as the older
//!   snapshot, so the next target costs only what is missing or has changed.
//! - **Strikes.** A valid manifest does not prove that its sender has the chunks, and a malicious peer can offer valid
//!   manifests of every height. So when a target is abandoned, all *peers* that offered it get a strike, unless the
//!   transfer rate was sufficient. Offers of peers with fewer strikes are preferred, and a peer with [`STRIKES_MAX`]
//!   strikes is no longer asked. After [`ABANDONED_TARGETS_MAX`] such targets the joiner gives up.
//!
//! # Choice of the snapshot
//! Snapshots are ranked by the fewest strikes among the peers that offer them. Next come those of preferred peers
//! ([`Joiner::prefer`]), so that unknown peers cannot cause delays, however many they are. Next come snapshots that
//! honest nodes probably have, because a second peer offers them or because their height is a multiple of the chain's
//! snapshot interval. Among equals, the newest wins.
//!
//! # Slow transfers
//! A transfer is too slow if its rate over [`Config::stall_ms`] is below [`Config::bytes_per_second_min`] and the rest
//! would take longer than [`Config::remaining_ms_max`]. The shorter limits [`Config::stall_ms_with_alternative`] and
//! [`Config::remaining_ms_max_with_alternative`] apply if a peer without strikes offers another snapshot. (If a preferred peer
//! offers the target, the other peer must be preferred as well.) Since strikes count, each target is abandoned only
//! once in this way. So a node with a slow connection does not switch back and forth.
//!
//! # Trust
//! No peer is trusted. A manifest is verified from the trusted validator set, and a chunk against its manifest, before
//! they are used: only verification creates a [`VerifiedChunk`]. The joiner asks for a ban ([`Output::Ban`]) only with
//! proof: the peer has sent bytes that an honest peer never sends. Slow answers, missing chunks and failed requests
//! prove nothing. A banned peer is never asked again, nor by a later joiner that is told about it
//! ([`Joiner::with_banned_peers`]).
//!
//! # Bounds
//! The joiner tracks at most [`PEERS_MAX`] peers and [`OFFERS_MAX`] offers per peer. It has at most
//! [`REQUESTS_PER_PEER_MAX`] requests per peer and [`REQUESTS_MAX`] in total, and earned ones for 16 MiB. Answers that it
//! has not requested are dropped unread. It holds in memory the growing tree, the target's manifest, and one other manifest.
//!
//! # Cost
//! [`Joiner::handle`] verifies manifests, and does nothing else that takes long. Verifying a chunk takes some
//! milliseconds, so the caller does it with [`ChunkRequest::verify`], on any thread and for several chunks at once. The
//! request counts as unanswered until then, which also bounds the number of chunks that wait for verification.

mod abandon;
mod chunk_request;
mod fetch;
mod joiner;
mod peers;
mod search;
mod state;

#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;

pub use chunk_request::ChunkRequest;
pub use state::Joiner;

use crate::{
    chunk::{ChunkError, ChunkId, VerifiedChunk},
    manifest::{Manifest, ManifestError, ManifestId, WrongChunkSize},
    scope::Scope,
};
use ledger::{
    hash::ChainId,
    state::tree::{Part, Totals, Tree},
    units::Height,
    validators::ValidatorSet,
};
use std::sync::Arc;

/// The maximum number of peers that are tracked. Further ones are ignored.
pub const PEERS_MAX: usize = 256;
/// The maximum number of offers per peer. The newest are kept.
pub const OFFERS_MAX: usize = 64;
/// The maximum number of unanswered chunk requests to a peer that has not answered quickly.
pub const REQUESTS_PER_PEER_MAX: usize = 4;
/// How many more a peer can earn by quick answers. Over a long distance, their number sets the pace.
const EARNED_REQUESTS_MAX: usize = 22;
/// The maximum number of requests to all peers together that have not timed out, besides the earned ones. All their
/// answers may have to be held in memory.
pub const REQUESTS_MAX: usize = 64;
/// The most uncompressed bytes that the earned requests to all peers may ask for.
const EARNED_BYTES_MAX: u64 = 16 << 20;
/// When a peer lacks more than this many chunks of a snapshot, it counts as not having the snapshot.
pub const MISSING_CHUNKS_MAX: usize = 64;
/// A peer with this many strikes is no longer asked.
pub const STRIKES_MAX: u32 = 3;
/// After this many abandoned targets the joiner gives up. Strikes alone are not enough, because a malicious peer can
/// come back under new identities.
pub const ABANDONED_TARGETS_MAX: u32 = 16;
/// The maximum number of banned peers, of peers with strikes, and of false manifests that are remembered.
pub const REMEMBERED_MAX: usize = 4096;
/// The maximum number of chunks that are read from the store at the same time.
pub const READS_MAX: usize = 8;
/// The maximum number of chunks whose sources [`Output::Progress`] names.
pub const SOURCES_MAX: usize = 240;
/// The maximum number of manifest requests within [`Config::hedge_ms`].
pub const MANIFEST_REQUESTS_MAX: usize = 8;

/// The configuration of a [`Joiner`].
#[derive(Clone, Debug)]
pub struct Config {
    pub chain: ChainId,
    /// The trusted validators: those of the genesis, or of a header that the operator has chosen.
    pub trusted: ValidatorSet,
    /// Snapshots below this height are ignored.
    pub height_min: Height,
    /// Which part of the state is fetched.
    pub scope: Scope,
    /// The chain's snapshot interval in blocks; 0 if unknown.
    pub snapshot_interval: u64,
    /// How long offers are collected after the first one, unless all preferred peers have made theirs.
    pub offer_window_ms: u64,
    /// After the offer window: how long a verified snapshot waits for a newer one that is offered.
    pub newer_wait_ms: u64,
    /// The search gives up after this time if there are no usable offers.
    pub no_snapshot_ms: u64,
    /// The search gives up after this time if no manifest has verified, regardless of offers.
    pub search_ms_max: u64,
    /// After this time without progress another peer is asked as well.
    pub request_timeout_ms: u64,
    /// After this time a request's progress no longer counts, so that a peer cannot trickle a chunk for long.
    pub receiving_ms_max: u64,
    /// The same, once all chunks are requested and some peers are idle.
    pub hedge_ms: u64,
    /// After this time an unanswered request is dropped, and no longer occupies a slot of its peer.
    pub forget_ms: u64,
    /// The target is abandoned if no chunk arrives for this time. This is also the interval over which the transfer
    /// rate is measured.
    pub stall_ms: u64,
    /// The same, if another snapshot is available.
    pub stall_ms_with_alternative: u64,
    /// The minimum transfer rate, in uncompressed bytes. A node with a slower connection can hardly follow a chain.
    pub bytes_per_second_min: u64,
    /// Below the minimum rate, the target is abandoned if the rest would take longer than this.
    pub remaining_ms_max: u64,
    /// The same, if another snapshot is available.
    pub remaining_ms_max_with_alternative: u64,
}

impl Config {
    /// The default timing.
    pub const fn new(chain: ChainId, trusted: ValidatorSet, height_min: Height) -> Self {
        Self {
            chain,
            trusted,
            height_min,
            scope: Scope::Whole,
            snapshot_interval: 0,
            offer_window_ms: 1_500,
            newer_wait_ms: 5_000,
            no_snapshot_ms: 5_000,
            search_ms_max: 30_000,
            request_timeout_ms: 5_000,
            receiving_ms_max: 45_000,
            hedge_ms: 1_000,
            forget_ms: 20_000,
            stall_ms: 30_000,
            stall_ms_with_alternative: 4_000,
            bytes_per_second_min: 128 << 10,
            remaining_ms_max: 30 * 60_000,
            remaining_ms_max_with_alternative: 15_000,
        }
    }
}

/// A snapshot that a peer claims to have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Offer {
    pub height: Height,
    pub manifest: ManifestId,
}

/// Identifies something that is requested from peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectId {
    Manifest(ManifestId),
    Chunk(ChunkId),
}

/// What the store has of a chunk.
#[derive(Clone, Debug)]
pub enum StoredChunk {
    Verified(VerifiedChunk),
    /// The chunk cannot be used. [`ChunkError::NotAsListed`] proves that the manifest is false.
    Invalid(ChunkError),
    /// The chunk is missing, or its file is damaged.
    Missing,
}

/// Where a verified chunk came from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChunkSource<P> {
    /// It was in the store already.
    Store,
    Peer(P),
}

/// An event for a [`Joiner`]. `P` identifies a peer.
#[derive(Clone, Debug)]
pub enum Input<P> {
    /// The snapshots that a peer offers now. They replace its earlier offers.
    Offers {
        peer: P,
        offers: Vec<Offer>,
    },
    /// The answer to [`Output::AskManifest`].
    Manifest {
        peer: P,
        id: ManifestId,
        /// The answer. The network limits it to `MANIFEST_BYTES_MAX` bytes.
        bytes: Vec<u8>,
    },
    /// The answer to [`Output::AskChunk`].
    Chunk {
        peer: P,
        id: ChunkId,
        /// The answer. The network limits it to `chunk::ENCODED_BYTES_MAX` bytes.
        bytes: Vec<u8>,
        /// The result of [`ChunkRequest::verify`] for these bytes.
        verified: Result<VerifiedChunk, ChunkError>,
    },
    /// More of an answer has arrived.
    Receiving {
        peer: P,
        wanted: ObjectId,
    },
    /// A peer does not have what was requested.
    NotFound {
        peer: P,
        wanted: ObjectId,
    },
    Failed {
        peer: P,
        wanted: ObjectId,
    },
    Disconnected {
        peer: P,
    },
    /// The answer to [`Output::Read`].
    ChunkRead {
        id: ChunkId,
        chunk: StoredChunk,
    },
    /// The time has advanced. Send this several times per second.
    Tick,
}

/// An action that the caller must carry out for a [`Joiner`].
#[derive(Clone, Debug)]
pub enum Output<P> {
    AskManifest {
        peer: P,
        id: ManifestId,
    },
    /// Request a chunk from a peer, and verify the answer with [`ChunkRequest::verify`].
    AskChunk {
        peer: P,
        chunk: ChunkRequest,
    },
    /// Load a chunk of the target from the store, and return it as [`Input::ChunkRead`].
    Read {
        chunk: Part,
    },
    /// Write a chunk of the target to the store.
    Store {
        chunk: VerifiedChunk,
        /// Its encoding, whole or as a patch.
        bytes: Vec<u8>,
    },
    /// The fetch of this snapshot begins. Save it as the store's sync target.
    Target(Arc<Manifest>),
    /// A peer is proven dishonest. The joiner does not use it any more.
    Ban {
        peer: P,
        fault: ProvenFault,
    },
    Progress {
        progress: Progress,
        /// Where the chunks came from; `None` for a missing one. They are in the order of the state. If there are more than
        /// [`SOURCES_MAX`], this is an even sample of them.
        sources: Vec<Option<ChunkSource<P>>>,
    },
    /// The sync is complete. There are no more outputs.
    Done {
        /// The verified state, or the part of it that is in [`Config::scope`].
        tree: Tree,
        /// The snapshot's manifest, for the store.
        manifest: Arc<Manifest>,
    },
    /// No snapshot could be fetched. There are no more outputs.
    Failed(SyncFailure),
}

/// Proof that a peer is dishonest, or runs broken software.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ProvenFault {
    /// It offered an invalid manifest.
    #[error("manifest {id} is invalid: {error}")]
    Manifest {
        id: ManifestId,
        error: Arc<ManifestError>,
    },
    /// The height in its offer is not that of the manifest.
    #[error("manifest {id} has height {found}, but was offered for height {offered}")]
    Height {
        id: ManifestId,
        found: Height,
        offered: Height,
    },
    /// It sent false bytes for a chunk.
    #[error("chunk {id} is invalid: {error}")]
    Chunk { id: ChunkId, error: ChunkError },
    /// It offered a snapshot with another chunk size than the chain's. No honest node has such a snapshot.
    #[error("manifest {id} is invalid: {error}")]
    ChunkSize {
        id: ManifestId,
        error: WrongChunkSize,
    },
    /// It offered a complete snapshot, but one of the chunks proves that the manifest is false.
    #[error("manifest {id} is invalid: {error}")]
    RefutedManifest { id: ManifestId, error: ChunkError },
}

/// Why no snapshot could be fetched.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SyncFailure {
    #[error("no peer offered a snapshot within {waited_ms} ms")]
    NoSnapshot { waited_ms: u64 },
    #[error(
        "none of the offered snapshots could be verified within {waited_ms} ms; the last error was: {last_error}"
    )]
    NoneVerified {
        waited_ms: u64,
        /// Why the last one was rejected.
        last_error: String,
    },
    /// The chunks of the verified snapshots did not arrive, or too slowly.
    #[error(
        "{attempts} attempts to fetch a snapshot failed, because no peer sent the chunks fast enough"
    )]
    Stalled {
        /// The number of targets that were abandoned.
        attempts: u32,
    },
}

/// The progress of a sync. The manifest proves all totals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    pub height: Height,
    /// The number of chunks that are verified and stored.
    pub chunks_done: u64,
    pub chunks_total: u64,
    /// The entries and uncompressed bytes of the finished chunks.
    pub done: Totals,
    /// The entries and uncompressed bytes in total.
    pub total: Totals,
    /// The number of usable peers that offer the target.
    pub peers: u64,
}
