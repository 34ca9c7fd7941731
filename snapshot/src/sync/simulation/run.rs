//! Runs one simulated sync from its seed.

use super::{
    world::{Kind, World},
    *,
};
use crate::{
    chunk::patch,
    fixtures::{CHAIN, Random, set},
    manifest::LoadedSnapshot,
};
use ledger::state::tree::Part;
use std::collections::{BTreeMap, BTreeSet};

const TICK_MS: u64 = 200;
const END_MS: u64 = 600_000;
/// How often the peers take a newer snapshot, if `moves_on` is set.
const MOVE_EVERY_MS: u64 = TICK_MS;

fn config() -> Config {
    Config {
        snapshot_interval: 100,
        ..Config::new(CHAIN, set(), Height(1))
    }
}

#[derive(Debug, PartialEq)]
pub(super) enum End {
    Done(Height),
    Failed(SyncFailure),
    Never,
}

pub(super) struct Run<'a> {
    pub(super) world: &'a World,
    pub(super) random: Random,
    pub(super) kinds: Vec<Kind>,
    pub(super) joiner: Joiner<u32>,
    pub(super) now_ms: u64,
    /// Messages in transit, by arrival time. A counter keeps the order of simultaneous ones.
    pub(super) in_transit: BTreeMap<(u64, u64), Input<u32>>,
    pub(super) sent: u64,
    pub(super) store: BTreeMap<ChunkId, Vec<u8>>,
    previous: Option<LoadedSnapshot>,
    pub(super) target: Option<Arc<Manifest>>,
    /// The heights of all targets so far.
    pub(super) targets: Vec<Height>,
    /// Whether the peers take newer snapshots during the sync. They remove older ones, except the one that was last
    /// requested.
    moves_on: bool,
    requested_from: BTreeMap<u32, ManifestId>,
    pub(super) banned: BTreeSet<u32>,
    pub(super) gone: BTreeSet<u32>,
    /// When the last chunk of each `Dripper` arrives.
    pub(super) dripped_ms: BTreeMap<u32, u64>,
    pub(super) fetched: u64,
    pub(super) fetched_bytes: usize,
    pub(super) end: End,
}

impl<'a> Run<'a> {
    pub(super) fn new(world: &'a World, seed: u64, kinds: Vec<Kind>) -> Self {
        let config = config();
        let mut run = Self {
            world,
            random: Random::new(seed + 1),
            kinds,
            joiner: Joiner::new(config, 0, BTreeSet::new(), None, None),
            previous: None,
            now_ms: 0,
            in_transit: BTreeMap::new(),
            sent: 0,
            store: BTreeMap::new(),
            target: None,
            targets: Vec::new(),
            moves_on: false,
            requested_from: BTreeMap::new(),
            banned: BTreeSet::new(),
            gone: BTreeSet::new(),
            dripped_ms: BTreeMap::new(),
            fetched: 0,
            fetched_bytes: 0,
            end: End::Never,
        };
        run.send_offers();
        run
    }

    /// The joining node has an older snapshot.
    pub(super) fn with_older(mut self) -> Self {
        let previous = self.world.previous.clone();
        for id in previous.manifest.chunk_ids() {
            self.store.insert(id, self.world.chunks[&id].clone());
        }
        let stored = self.store.keys().copied().collect();
        self.previous = Some(previous);
        self.joiner = Joiner::new(config(), 0, stored, None, self.previous.clone());
        self
    }

    /// The joining node knows one of the peers as a validator.
    pub(super) fn preferring(mut self, peer: u32) -> Self {
        self.joiner.prefer(BTreeSet::from([peer]));
        self
    }

    /// The peers take newer snapshots during the sync.
    pub(super) fn moving_on(mut self) -> Self {
        self.moves_on = true;
        self
    }

    fn offers(&self, peer: u32) -> Vec<Offer> {
        if self.moves_on {
            let requested_from = self.requested_from.get(&peer).copied();
            return self
                .world
                .newest(self.now_ms / MOVE_EVERY_MS, requested_from);
        }
        self.world.offers(self.kinds[peer as usize])
    }

    /// The height of the newest snapshot that the peers have by now.
    pub(super) fn newest(&self) -> Height {
        let newest = self.world.newest(self.now_ms / MOVE_EVERY_MS, None);
        newest.last().unwrap().height
    }

    fn send_offers(&mut self) {
        for peer in 0..self.kinds.len() as u32 {
            let offers = self.offers(peer);
            let delay_ms = self.random.below(1_000);
            if !self.gone.contains(&peer) {
                self.send_after(delay_ms, Input::Offers { peer, offers });
            }
        }
    }

    fn send_after(&mut self, delay_ms: u64, input: Input<u32>) {
        self.sent += 1;
        let at = (self.now_ms + delay_ms, self.sent);
        self.in_transit.insert(at, input);
    }

    /// The joiner's process crashes and restarts. Only the store is left.
    fn restart(&mut self) {
        self.in_transit.clear();
        let config = config();
        if self.random.chance(30)
            && let Some(bytes) = self.store.values_mut().next()
        {
            bytes[0] ^= 1;
        }
        let stored = self.store.keys().copied().collect();
        let resume = self.target.clone().filter(|_| self.random.chance(70));
        self.joiner = Joiner::new(config, self.now_ms, stored, resume, self.previous.clone());
        self.banned.clear();
        self.send_offers();
    }

    pub(super) fn go(mut self, restarts: bool) -> Self {
        let mut next_tick_ms = 0;
        while self.end == End::Never && self.now_ms < END_MS {
            let arrives = self.in_transit.keys().next().copied();
            let input = match arrives {
                Some(key) if key.0 <= next_tick_ms => {
                    self.now_ms = key.0;
                    self.in_transit.remove(&key).unwrap()
                }
                _ => {
                    self.now_ms = next_tick_ms;
                    next_tick_ms += TICK_MS;
                    if self.moves_on && self.now_ms.is_multiple_of(MOVE_EVERY_MS) {
                        self.send_offers();
                    }
                    Input::Tick
                }
            };
            if let Input::Disconnected { peer } = input {
                self.gone.insert(peer);
            }
            let outputs = self.joiner.handle(self.now_ms, input);
            for output in outputs {
                self.apply_output(output);
            }
            if restarts && self.end == End::Never && self.random.below(150) == 0 {
                self.restart();
            }
        }
        self
    }

    /// Verifies a stored chunk like the store does.
    fn verify(
        &self,
        target: &Manifest,
        chunk: &Part,
        bytes: &[u8],
    ) -> Result<VerifiedChunk, ChunkError> {
        let previous = self.previous.as_ref();
        match patch::base_of(bytes).and_then(|_| previous?.base_of(&chunk.prefix)) {
            Some((_, base)) => target.verify_patch(chunk, &base, bytes),
            None => target.verify_chunk(chunk, bytes),
        }
    }

    fn apply_output(&mut self, output: Output<u32>) {
        match output {
            Output::AskManifest { peer, id } => self.ask(peer, ObjectId::Manifest(id), None),
            Output::AskChunk { peer, chunk } => {
                self.ask(peer, ObjectId::Chunk(chunk.id()), Some(chunk));
            }
            Output::Read { chunk } => {
                let (id, target) = (ChunkId(chunk.hash), self.target.as_ref().unwrap());
                let stored = self.store.get(&id);
                let chunk = match stored.map(|bytes| self.verify(target, &chunk, bytes)) {
                    Some(Ok(chunk)) => StoredChunk::Verified(chunk),
                    Some(Err(error)) => StoredChunk::Invalid(error),
                    None => StoredChunk::Missing,
                };
                self.send_after(1, Input::ChunkRead { id, chunk });
            }
            Output::Store { chunk, bytes } => {
                self.fetched += 1;
                self.fetched_bytes += bytes.len();
                self.store.insert(chunk.id(), bytes);
            }
            Output::Target(manifest) => {
                self.targets.push(manifest.height());
                self.target = Some(manifest);
            }
            Output::Ban { peer, fault } => {
                let kind = self.kinds[peer as usize];
                assert!(kind.is_dishonest(), "{kind:?} banned: {fault}");
                self.banned.insert(peer);
            }
            Output::Progress { progress: p, .. } => {
                assert!(p.chunks_done <= p.chunks_total && p.done.bytes <= p.total.bytes);
            }
            Output::Done { tree, manifest } => {
                let mut true_ones = self.world.chain.iter().chain(&self.world.newer);
                assert!(
                    true_ones.any(|m| m.root() == tree.root()),
                    "adopted a false state: {tree:?}"
                );
                assert_eq!(tree.root(), manifest.root());
                assert_eq!(tree.totals(), manifest.totals());
                let lacking = manifest
                    .chunk_ids()
                    .filter(|id| !self.store.contains_key(id));
                assert_eq!(lacking.count(), 0, "the store has the whole snapshot");
                self.end = End::Done(manifest.height());
            }
            Output::Failed(gave_up) => self.end = End::Failed(gave_up),
        }
    }

    fn ask(&mut self, peer: u32, wanted: ObjectId, chunk: Option<ChunkRequest>) {
        assert!(!self.banned.contains(&peer), "a banned peer is asked again");
        let kind = self.kinds[peer as usize];
        let is_chunk = matches!(wanted, ObjectId::Chunk(_));
        let of = match (wanted, &self.target) {
            (ObjectId::Manifest(id), _) => id,
            (ObjectId::Chunk(_), target) => target.as_ref().unwrap().id(),
        };
        self.requested_from.insert(peer, of);
        let delay_ms = match kind {
            Slow => 4_000 + self.random.below(11_000),
            Withholder if is_chunk => return,
            Dripper if is_chunk => {
                let last = self.dripped_ms.entry(peer).or_default();
                let arrives_ms = self.now_ms + 19_000;
                if arrives_ms < *last + 10_000 {
                    return;
                }
                *last = arrives_ms;
                19_000
            }
            _ => 10 + self.random.below(200),
        };
        let failed = kind == Flaky && self.random.chance(33);
        if kind == Leaving && self.random.chance(10) {
            self.send_after(delay_ms, Input::Disconnected { peer });
        }
        if matches!(kind, Stuck | InventedOffers) || self.gone.contains(&peer) {
            return;
        }
        let base = chunk.as_ref().and_then(ChunkRequest::base);
        let answer = self.world.answer(kind, wanted, base, &mut self.random);
        let input = match (answer, wanted) {
            _ if failed => Input::Failed { peer, wanted },
            (None, _) => Input::NotFound { peer, wanted },
            (Some(bytes), ObjectId::Manifest(id)) => Input::Manifest { peer, id, bytes },
            (Some(bytes), ObjectId::Chunk(id)) => Input::Chunk {
                peer,
                id,
                verified: chunk.unwrap().verify(&bytes),
                bytes,
            },
        };
        // Chunks are verified in parallel, so they finish in any order.
        let verifying_ms = self.random.below(20);
        self.send_after(delay_ms + verifying_ms, input);
    }
}
