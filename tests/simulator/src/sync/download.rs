//! Downloads a snapshot chunk by chunk with the real [`Joiner`], and starts the node from it.

use super::{SyncProcess, SyncTask};
use crate::{
    Simulation, Violation,
    fetching::{Fetch, SyncObject},
    snapshots::StoredSnapshot,
};
use ledger::state::{State, tree::Tree};
use node_sync::{
    download::{self, OfferFeed},
    trust::Trust,
};
use snapshot::{
    chunk::ChunkId,
    manifest::{Manifest, ManifestId, UntrustedManifest},
    scope::Scope,
    sync::{ChunkRequest, Input, Joiner, ObjectId, Output, StoredChunk},
};
use std::{collections::VecDeque, sync::Arc};

/// In a world with crashes, the chance of one after each chunk.
const CRASH_PERCENT: u64 = 25;

pub(super) struct Download {
    joiner: Joiner<usize>,
    offers: OfferFeed<usize>,
    inputs: VecDeque<Input<usize>>,
}

impl Simulation {
    fn download(&mut self, node: usize) -> Option<&mut Download> {
        match &mut self.nodes[node].process {
            Some(SyncProcess {
                task: SyncTask::Download(download),
                ..
            }) => Some(download),
            _ => None,
        }
    }

    pub(super) fn start_download(&mut self, node: usize, trust: Trust) -> Result<(), Violation> {
        let is_trusted = |peer: &usize| trust.validators.get(&self.nodes[*peer].address).is_some();
        let validators = self.others(node).filter(is_trusted).collect();
        let config =
            download::joiner_config(trust, Scope::Whole, self.origin.chain, &self.origin.genesis);
        let store = &self.nodes[node].disk.snapshots;
        let target = store
            .target
            .as_ref()
            .and_then(|target| UntrustedManifest::decode(&target.encode()).ok());
        let resume = target.and_then(|target| download::resumable(target, &config));
        self.report.downloads_resumed += u64::from(resume.is_some());
        let stored = store.fetched.keys().copied().collect();
        let previous = store.newest().map(StoredSnapshot::loaded);
        let mut joiner = Joiner::new(config, self.now_us / 1000, stored, resume, previous)
            .with_banned_peers(self.process(node).banned.clone());
        joiner.prefer(validators);
        self.process(node).task = SyncTask::Download(Box::new(Download {
            joiner,
            offers: OfferFeed::default(),
            inputs: VecDeque::new(),
        }));
        self.tick_download(node)
    }

    pub(super) fn tick_download(&mut self, node: usize) -> Result<(), Violation> {
        let own = self.nodes[node].disk.height();
        let peers = self.process(node).peers.statuses.clone();
        let Some(running) = self.download(node) else {
            return Ok(());
        };
        let Some(interval) = download::tick_interval(&running.joiner, own) else {
            self.nodes[node].disk.snapshots.clear_target();
            return self.fail_attempt(node, "the blocks were faster");
        };
        running.inputs.extend(running.offers.inputs(peers));
        self.schedule_sync_tick(node, interval);
        self.feed_joiner(node, Input::Tick)
    }

    pub(super) fn receive_manifest(
        &mut self,
        node: usize,
        peer: usize,
        id: ManifestId,
        bytes: Option<Vec<u8>>,
    ) -> Result<(), Violation> {
        let wanted = ObjectId::Manifest(id);
        let input = match bytes {
            Some(bytes) => Input::Manifest { peer, id, bytes },
            None => Input::NotFound { peer, wanted },
        };
        self.feed_joiner(node, input)
    }

    pub(super) fn receive_chunk(
        &mut self,
        node: usize,
        peer: usize,
        request: &ChunkRequest,
        bytes: Option<Vec<u8>>,
    ) -> Result<(), Violation> {
        let id = request.id();
        let wanted = ObjectId::Chunk(id);
        let input = match bytes {
            Some(bytes) => Input::Chunk {
                peer,
                id,
                verified: request.verify(&bytes),
                bytes,
            },
            None => Input::NotFound { peer, wanted },
        };
        self.feed_joiner(node, input)
    }

    /// Handles an input and all that follow from it, unless the download ends before.
    fn feed_joiner(&mut self, node: usize, input: Input<usize>) -> Result<(), Violation> {
        let now_ms = self.now_us / 1000;
        self.queue_for_joiner(node, input);
        while let Some(download) = self.download(node)
            && let Some(input) = download.inputs.pop_front()
        {
            for output in download.joiner.handle(now_ms, input) {
                if self.download(node).is_some() {
                    self.apply_joiner_output(node, output)?;
                }
            }
        }
        Ok(())
    }

    fn queue_for_joiner(&mut self, node: usize, input: Input<usize>) {
        if let Some(download) = self.download(node) {
            download.inputs.push_back(input);
        }
    }

    fn apply_joiner_output(&mut self, node: usize, output: Output<usize>) -> Result<(), Violation> {
        let store = &mut self.nodes[node].disk.snapshots;
        match output {
            Output::AskManifest { peer, id } => {
                self.request(node, peer, Fetch::Object(SyncObject::Manifest(id)));
            }
            Output::AskChunk { chunk, .. } if store.fetched.contains_key(&chunk.id()) => {
                let what = format!("it requests chunk {}, which it has", chunk.id());
                return Err(self.unexpected(node, what));
            }
            Output::AskChunk { peer, chunk } => {
                self.request(node, peer, Fetch::Object(SyncObject::Chunk(chunk.into())));
            }
            Output::Read { chunk } => {
                let id = ChunkId(chunk.hash);
                let chunk = store
                    .fetched
                    .get(&id)
                    .cloned()
                    .map_or(StoredChunk::Missing, StoredChunk::Verified);
                self.queue_for_joiner(node, Input::ChunkRead { id, chunk });
            }
            Output::Store { chunk, .. } => {
                store.fetched.insert(chunk.id(), chunk);
                self.report.chunks_fetched += 1;
                if self.world.crash_every.is_some() && self.random.chance(CRASH_PERCENT) {
                    self.crash(node);
                }
            }
            Output::Target(manifest) => {
                store.target = Some(Arc::clone(&manifest));
                self.check_header(node, manifest.header())?;
            }
            Output::Ban { peer, fault } => {
                self.process(node).banned.insert(peer);
                self.check_accusation(node, peer, &fault.to_string())?;
            }
            Output::Progress { .. } => {}
            Output::Done { tree, manifest } => self.start_from_snapshot(node, tree, manifest)?,
            Output::Failed(why) => self.fail_attempt(node, &why.to_string())?,
        }
        Ok(())
    }

    fn start_from_snapshot(
        &mut self,
        node: usize,
        tree: Tree,
        manifest: Arc<Manifest>,
    ) -> Result<(), Violation> {
        let height = manifest.height();
        let state = State::after(manifest.header(), tree).ok();
        let Some(state) = state.filter(|state| state.root() == manifest.root()) else {
            return Err(self.unexpected(node, format!("it fetched a false state {height}")));
        };
        self.nodes[node].disk.snapshots.clear_target();
        if height <= self.nodes[node].disk.height() {
            return self.fail_attempt(node, "the blocks were faster");
        }
        if state.protocol_version() > self.nodes[node].protocol_max {
            return self.replace_program(node, self.report.upgraded_at.unwrap_or(height));
        }
        self.note(format_args!("node {node} fetched the snapshot {height}"));
        self.report.snapshots_fetched += 1;
        self.prune(node, height);
        let this = &mut self.nodes[node];
        let own = this.tip().map_or(&self.origin.state, |(state, _)| state);
        let is_changing = own.validators().current != *own.next_validators();
        if is_changing || manifest.validators() != own.next_validators() {
            this.disk.keep_headers(vec![manifest.light_block()]);
        }
        this.disk.snapshots.add(this.machine.load(&state), manifest);
        self.start_over(node)
    }
}
