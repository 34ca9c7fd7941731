//! Fetches one snapshot: runs a [`Joiner`], passes it the peers' offers and answers, and does what it asks for.

mod requests;

use crate::{
    handle::SyncProgress,
    runtime::{NodeError, services::Services, threads::background},
    tasks,
};
use ::snapshot::{
    chunk::ChunkId,
    manifest::{LoadedSnapshot, ManifestId},
    scope::Scope,
    store::{ChunkToWrite, ChunkWriter, Pin, StoreError},
    sync::{ChunkSource, Input, Joiner, Output, Progress, ProvenFault, StoredChunk, SyncFailure},
};
use ledger::{keys::PublicKey, state::tree::Part};
use node_sync::{
    download::{self, OfferFeed},
    trust::Trust,
};
use p2p::Peer;
use std::{
    sync::{
        Arc,
        mpsc::{Receiver, Sender, channel},
    },
    time::Instant,
};
use tokio::sync::watch;

/// How long to search for a snapshot before the status shows what is missing.
const SEARCH_PATIENCE_MS: u64 = 3_000;
/// Verifying chunks yields to blocks, be they this node's or those of others on its machine.
/// It gets half of a normal thread's time. With much less, a busy chain outruns the sync.
const NICENESS: i32 = 3;

pub struct FetchRequest {
    pub trust: Trust,
    /// The part of the state.
    pub scope: Scope,
    /// An older snapshot: only the changes since then are fetched.
    pub previous: Option<LoadedSnapshot>,
}

/// A snapshot that was fetched and verified, and whose chunks are in the store.
pub struct FetchedSnapshot {
    pub snapshot: LoadedSnapshot,
    pub bytes: u64,
    /// Keeps the chunks until a stored manifest does.
    pub pin: Option<Pin>,
}

/// Fetches the newest trusted snapshot. Returns `None` if none can be fetched, if blocks have
/// overtaken it, or if the node was told to stop.
pub async fn fetch(
    services: &Arc<Services>,
    request: FetchRequest,
    stopping: watch::Receiver<bool>,
) -> Result<Option<FetchedSnapshot>, NodeError> {
    let shared = Arc::clone(services);
    let checkpoint = request.trust.checkpoint.clone();
    let run = move || match start_threads(&shared) {
        Ok(threads) => SnapshotFetcher::new(&shared, request, threads, stopping)?.run(),
        Err(error) => {
            tracing::warn!(%error, "cannot fetch a snapshot now");
            Ok(None)
        }
    };
    let fetched = tasks::spawn_blocking(run).await;
    services.peers.sync_status.set_progress(None);
    let fetched =
        fetched.map_err(|_| NodeError::Crashed("the thread that fetches snapshots"))??;
    if let (Some(_), Some(checked)) = (&fetched, checkpoint) {
        services.chain.kept_headers.keep(&checked)?;
    }
    Ok(fetched)
}

/// What follows an output of the joiner.
enum FetchStep {
    Continue,
    Done(LoadedSnapshot),
    Failed(SyncFailure),
}

/// A joiner with everything that it needs to fetch a snapshot.
struct SnapshotFetcher<'a> {
    services: &'a Services,
    joiner: Joiner<Peer>,
    begun: Instant,
    inputs: Receiver<Input<Peer>>,
    input_sender: Sender<Input<Peer>>,
    writer: ChunkWriter,
    verifiers: Arc<rayon::ThreadPool>,
    stopping: watch::Receiver<bool>,
    tokio: tokio::runtime::Handle,
    offers: OfferFeed<Peer>,
    /// Whether to record the target, so that a restart can resume.
    keeps_target: bool,
    /// The node removes unneeded chunks every second, and those of an unrecorded target look so.
    pin: Option<Pin>,
    /// The snapshot that is being fetched, and when that began.
    target: ManifestId,
    fetching: Instant,
}

/// The sender is gone if the node has dropped the future that waits for the download.
fn is_cancelled(stopping: &watch::Receiver<bool>) -> bool {
    *stopping.borrow() || stopping.has_changed().is_err()
}

/// Starts the threads that verify chunks, and those that write them.
fn start_threads(services: &Services) -> Result<(Arc<rayon::ThreadPool>, ChunkWriter), NodeError> {
    let pool = rayon::ThreadPoolBuilder::new()
        .num_threads(crate::runtime::threads::pool_threads())
        .thread_name(|_| "sync".into())
        .start_handler(|_| background::lower_priority(NICENESS));
    let pool = pool.build().map(Arc::new).map_err(std::io::Error::other);
    let pool = pool.map_err(NodeError::os("cannot start the threads that verify chunks"))?;
    Ok((pool, services.snapshots.start_chunk_writer()?))
}

impl<'a> SnapshotFetcher<'a> {
    fn new(
        services: &'a Services,
        request: FetchRequest,
        (verifiers, writer): (Arc<rayon::ThreadPool>, ChunkWriter),
        stopping: watch::Receiver<bool>,
    ) -> Result<Self, NodeError> {
        let snapshots = &services.snapshots;
        let FetchRequest {
            trust,
            scope,
            previous,
        } = request;
        let is_whole = scope == Scope::Whole;
        let config =
            download::joiner_config(trust, scope, services.id.chain_id, &services.id.genesis);
        let resume = snapshots
            .read_sync_target()?
            .and_then(|target| download::resumable(target, &config));
        if let Some(target) = &resume {
            tracing::info!(height = %target.height(), "fetching the missing chunks of a snapshot that is partly here");
        }
        // When a node follows spaces, its old snapshot stays complete until the newer one is. A crash then loses little, so the target
        // need not be recorded.
        let keeps_target = is_whole || previous.is_none();
        // On a chain in use, peers soon drop the old target. Then its chunks are bases for patches.
        let interrupted = resume.clone().filter(|_| is_whole);
        let previous =
            previous.or_else(|| snapshots.load_fetched(interrupted?, &|| is_cancelled(&stopping)));
        let pin = snapshots.pin(previous.iter().map(|previous| &previous.manifest));
        // There may be many unknown peers, but only a limited number of validators.
        let keys = config.trusted.iter().map(|validator| &validator.public_key);
        let validators = keys
            .filter_map(|key| services.peers.network.peer_of(key))
            .collect();
        let (input_sender, inputs) = channel();
        let joiner = Joiner::new(config, 0, snapshots.chunk_ids(), resume, previous);
        let mut joiner = joiner.with_banned_peers(services.peers.banned.all());
        joiner.prefer(validators);
        Ok(Self {
            joiner,
            begun: Instant::now(),
            inputs,
            input_sender,
            writer,
            stopping,
            tokio: tokio::runtime::Handle::current(),
            offers: OfferFeed::default(),
            target: ManifestId::default(),
            keeps_target,
            pin: Some(pin),
            verifiers,
            fetching: Instant::now(),
            services,
        })
    }

    fn run(mut self) -> Result<Option<FetchedSnapshot>, NodeError> {
        let mut ticked = Instant::now();
        self.pass_offers();
        loop {
            if is_cancelled(&self.stopping) {
                return Ok(None);
            }
            let own = self.services.chain.latest();
            let Some(tick) = download::tick_interval(&self.joiner, own) else {
                tracing::info!("the blocks were faster than the snapshot");
                self.writer.finish()?;
                self.services.snapshots.clear_sync_target()?;
                return Ok(None);
            };
            // Time must pass for the joiner, even if there are always more inputs.
            let until_tick = tick.checked_sub(ticked.elapsed());
            let received = until_tick.and_then(|time| self.inputs.recv_timeout(time).ok());
            let input = received.unwrap_or_else(|| {
                ticked = Instant::now();
                self.pass_offers();
                Input::Tick
            });
            if self.writer.has_failed() {
                self.writer.finish()?;
                return Err(NodeError::Crashed("the thread that writes chunks"));
            }
            let now_ms = u64::try_from(self.begun.elapsed().as_millis()).unwrap_or(u64::MAX);
            if let Some(why) = self.joiner.search_problem(now_ms, SEARCH_PATIENCE_MS) {
                let why = format!("none of the offered snapshots could be verified yet: {why}");
                self.services
                    .monitor
                    .diagnostics
                    .set_no_snapshot(Some(&why));
            }
            for output in self.joiner.handle(now_ms, input) {
                match self.apply_output(output)? {
                    FetchStep::Continue => {}
                    FetchStep::Done(snapshot) => return self.finish(snapshot).map(Some),
                    FetchStep::Failed(why) => return self.give_up(&why).map(|()| None),
                }
            }
        }
    }

    fn pass_offers(&mut self) {
        for input in self.offers.inputs(self.services.peers.heads.statuses()) {
            let _ = self.input_sender.send(input);
        }
    }

    /// Does what the joiner asks for.
    fn apply_output(&mut self, output: Output<Peer>) -> Result<FetchStep, NodeError> {
        match output {
            Output::AskManifest { peer, id } => self.request_manifest(peer, id),
            Output::AskChunk { peer, chunk } => self.request_chunk(peer, chunk),
            Output::Read { chunk } => {
                let id = ChunkId(chunk.hash);
                let chunk = self.read(&chunk);
                let _ = self.input_sender.send(Input::ChunkRead { id, chunk });
            }
            Output::Store { chunk, bytes } => {
                let target = self.target;
                self.writer.write(ChunkToWrite {
                    target,
                    chunk,
                    bytes,
                });
            }
            Output::Target(manifest) => {
                (self.target, self.fetching) = (manifest.id(), Instant::now());
                self.services.monitor.diagnostics.set_no_snapshot(None);
                tracing::info!(
                    height = %manifest.height(), root = %manifest.root(),
                    chunks = manifest.chunks().len(), bytes = manifest.totals().bytes,
                    "fetching the chunks of a snapshot"
                );
                let needed = self.joiner.previous().into_iter().chain([&manifest]);
                self.pin = Some(self.services.snapshots.pin(needed));
                if self.keeps_target {
                    self.services.snapshots.set_sync_target(&manifest)?;
                }
            }
            Output::Ban { peer, fault } => self.ban(peer, &fault),
            Output::Progress { progress, sources } => {
                let progress = self.sync_progress(&progress, sources);
                self.services.peers.sync_status.set_progress(Some(progress));
            }
            Output::Done { tree, manifest } => {
                return Ok(FetchStep::Done(LoadedSnapshot { manifest, tree }));
            }
            Output::Failed(why) => return Ok(FetchStep::Failed(why)),
        }
        Ok(FetchStep::Continue)
    }

    fn ban(&self, peer: Peer, fault: &ProvenFault) {
        tracing::warn!(%peer, %fault, "a peer sent wrong data for a snapshot and is not asked again");
        let peers = &self.services.peers;
        peers.banned.add(peer);
        peers.network.penalize(peer, p2p::Fault::WrongContent);
    }

    fn sync_progress(
        &self,
        progress: &Progress,
        sources: Vec<Option<ChunkSource<Peer>>>,
    ) -> SyncProgress {
        let mut senders: Vec<PublicKey> = Vec::new();
        let mut position_of = |source| {
            let key = match source {
                ChunkSource::Store => self.services.id.public_key,
                ChunkSource::Peer(peer) => Peer::public_key(&peer),
            };
            let known = senders.iter().position(|sender| *sender == key);
            known.unwrap_or_else(|| {
                senders.push(key);
                senders.len() - 1
            })
        };
        let sources = sources.into_iter();
        let sampled_chunks = sources.map(|s| s.map(&mut position_of)).collect();
        SyncProgress {
            mode: "snapshot".into(),
            height: progress.height,
            chunks_done: progress.chunks_done,
            chunks_total: progress.chunks_total,
            bytes_done: progress.done.bytes,
            bytes_total: progress.total.bytes,
            peers: progress.peers,
            senders,
            sampled_chunks,
            ..SyncProgress::default()
        }
    }

    /// Reads a chunk of the target from the store.
    fn read(&self, chunk: &Part) -> StoredChunk {
        let snapshots = &self.services.snapshots;
        let target = self.joiner.target();
        match target.map(|target| snapshots.load_chunk(target, chunk)) {
            Some(Ok(chunk)) => StoredChunk::Verified(chunk),
            Some(Err(StoreError::Chunk(error))) => StoredChunk::Invalid(error),
            Some(Err(_)) | None => StoredChunk::Missing,
        }
    }

    /// The target and its chunks stay for the next attempt.
    fn give_up(self, why: &SyncFailure) -> Result<(), NodeError> {
        tracing::warn!(%why, "cannot fetch a snapshot");
        let diagnostics = &self.services.monitor.diagnostics;
        diagnostics.set_no_snapshot(Some(&why.to_string()));
        self.writer.finish()?;
        Ok(())
    }

    /// Waits until the whole snapshot is on disk.
    fn finish(self, snapshot: LoadedSnapshot) -> Result<FetchedSnapshot, NodeError> {
        let verified_ms = self.fetching.elapsed().as_millis();
        let bytes = self.writer.finish()?;
        let manifest = &snapshot.manifest;
        tracing::info!(
            height = %manifest.height(), root = %manifest.root(), fetched_bytes = bytes,
            entries = snapshot.tree.totals().entries, verified_ms, fetch_ms = self.fetching.elapsed().as_millis(),
            "fetched and verified the snapshot"
        );
        Ok(FetchedSnapshot {
            snapshot,
            bytes,
            pin: self.pin,
        })
    }
}
