//! Peers that offer a chain's snapshots as nodes do. A test can delay, change or omit each of their answers.

use super::{
    snapshots::{chain, listed},
    test_peer::TestPeer,
};
use harness::{
    in_process::{Net, change_config},
    wait::wait_for,
};
use ledger::{
    codec,
    genesis::{Generated, PROTOCOL_VERSION},
    hash::ChainId,
    keys::SecretKey,
    test_chain,
    transaction::Operation,
    units::{Amount, Height},
};
use node::config::NodeDir;
use p2p::{Event, Peer, Reply, Request, Response, SnapshotOffer, Status};
use serde_json::json;
use snapshot::{
    chunk::ChunkId,
    manifest::{Manifest, ManifestId},
    store::Store,
};
use std::{
    fs,
    sync::{Arc, Mutex, mpsc::Sender},
};
use tempfile::TempDir;

/// Enough records for about fifteen chunks.
const RECORDS: u64 = 10_000;

/// Gives a chain that has not started a state with many chunks.
pub fn with_many_chunks(dir: &NodeDir) {
    let mut genesis = dir.genesis().unwrap();
    genesis.parameters.chunk_bytes_max = 80 << 10;
    genesis.generated = Some(Generated::of(RECORDS));
    fs::write(dir.genesis_file(), serde_json::to_vec(&genesis).unwrap()).unwrap();
}

/// A chain of one validator that has been stopped, and its snapshots.
pub struct Chain {
    pub dir: NodeDir,
    pub store: Store,
    folder: TempDir,
}

impl Chain {
    /// Creates a chain with snapshots at heights 10, 20 and 30.
    ///
    /// A node skips a snapshot while it writes the one before. So the chain makes no empty blocks,
    /// and gets no transaction until each snapshot is written.
    pub fn ended() -> Self {
        let (folder, dir) = chain(100);
        with_many_chunks(&dir);
        change_config(&dir, |c| c.timing.idle_block_interval_ms = 600_000);
        let (mut genesis, key) = (dir.genesis().unwrap(), test_chain::key(99));
        genesis.accounts[0].address = key.address();
        fs::write(dir.genesis_file(), serde_json::to_vec(&genesis).unwrap()).unwrap();
        let net = Net::start(std::slice::from_ref(&dir), |_, _| {});
        net.reach(0, 0);
        let mut nonces = 0..;
        let mut commit_block = || {
            let (to, amount) = (key.address(), Amount(0));
            let (nonce, transfer) = (nonces.next().unwrap(), Operation::Transfer { to, amount });
            let signed = test_chain::signed(genesis.chain_id(), &key, nonce, 1_000, vec![transfer]);
            let body = json!({"transaction": hex::encode(codec::encode(&signed))});
            wait_for("a block", || {
                net.post(0, "/v1/transactions?wait=5", &body)?["height"].as_u64()
            })
        };
        for height in [10, 20, 30] {
            while commit_block() < height {}
            wait_for("a snapshot", || {
                listed(&net).contains(&height).then_some(())
            });
        }
        net.stop();
        let store = Store::open(&dir.snapshots()).unwrap();
        Self { dir, store, folder }
    }

    /// A folder with the given name beside the chain's.
    pub fn beside(&self, name: &str) -> NodeDir {
        NodeDir::new(self.folder.path().join(name))
    }

    pub fn manifest(&self, height: u64) -> Arc<Manifest> {
        let mut manifests = self.store.manifests().into_iter();
        manifests.find(|m| m.height().0 == height).unwrap()
    }
}

/// What a source reports that it has.
#[derive(Clone)]
pub struct Offers(Arc<Mutex<Status>>);

impl Offers {
    /// Offers another snapshot. If `blocks_are_gone` is set, the source no longer has blocks up to its height.
    pub fn add(&self, manifest: &Manifest, blocks_are_gone: bool) {
        let mut status = self.0.lock().unwrap();
        status.height = manifest.height();
        if blocks_are_gone {
            status.earliest_block = manifest.height().next();
        }
        let offer = SnapshotOffer {
            height: manifest.height(),
            manifest: manifest.id().0,
            root: manifest.root(),
            bytes: manifest.totals().bytes,
            chunks: u32::try_from(manifest.chunks().len()).unwrap(),
        };
        status.snapshots.insert(0, offer);
    }
}

/// A peer that has the snapshots of a store.
pub struct Source {
    test_peer: TestPeer,
    store: Store,
    pub offers: Offers,
}

impl Source {
    /// Connects to the node at `to`, and offers the snapshots at these heights.
    pub async fn connect(seed: u8, chain: &Chain, to: &str, heights: &[u64]) -> Self {
        let id: ChainId = chain.dir.genesis().unwrap().chain_id();
        let offers = Offers(Arc::new(Mutex::new(Status {
            chain: id,
            version: PROTOCOL_VERSION,
            height: Height(0),
            earliest_block: Height(1),
            head: None,
            snapshots: Vec::new(),
            evidence: None,
        })));
        for height in heights {
            offers.add(&chain.manifest(*height), false);
        }
        Self {
            test_peer: TestPeer::connect(seed, id, to).await,
            store: chain.store.clone(),
            offers,
        }
    }

    /// Where nodes can connect to it.
    pub fn address(&self) -> String {
        self.test_peer.network.listening()[0].to_string()
    }

    /// Returns the next request for a chunk. Answers other requests.
    pub async fn next_chunk_request(&mut self) -> (ChunkId, Request, Reply) {
        loop {
            let event = self
                .test_peer
                .until(|event| matches!(event, Event::Request { .. }))
                .await;
            let Event::Request { request, reply, .. } = event else {
                continue;
            };
            match request {
                Request::Chunk { id, .. } => return (ChunkId(id), request, reply),
                _ => self.answer(&request, reply),
            }
        }
    }

    /// Answers as an honest node does.
    pub fn answer(&self, request: &Request, reply: Reply) {
        let answer = match request {
            Request::Status => {
                let status = self.offers.0.lock().unwrap().clone();
                Response::Status(Box::new(status))
            }
            Request::Manifest { id } => {
                let manifest = self.store.read_manifest(&ManifestId(*id)).ok();
                Response::Manifest(manifest.map(|m| m.encode().into()))
            }
            Request::Chunk { id, base } => {
                let bytes = self.chunk(&ChunkId(*id), base.map(ChunkId));
                Response::Chunk(bytes.map(Into::into))
            }
            // Dropping the reply refuses other requests.
            _ => return,
        };
        reply.send(answer);
    }

    pub fn chunk(&self, id: &ChunkId, base: Option<ChunkId>) -> Option<Vec<u8>> {
        let manifests = self.store.manifests();
        let (manifest, chunk) = manifests.iter().find_map(|m| Some((m, m.chunk(id)?)))?;
        self.store.chunk_for_peer(manifest, chunk, base).ok()
    }

    /// Answers all requests, except those for one manifest, which it never answers.
    pub async fn serve_except(mut self, withheld: ManifestId) {
        let mut waiting = Vec::new();
        while let Some(event) = self.test_peer.events.recv().await {
            match event {
                Event::Request { request, reply, .. }
                    if request == (Request::Manifest { id: withheld.0 }) =>
                {
                    waiting.push(reply);
                }
                Event::Request { request, reply, .. } => self.answer(&request, reply),
                _ => {}
            }
        }
    }

    /// Answers all requests, and reports those for manifests and chunks.
    pub async fn serve(mut self, asked: Sender<Request>) {
        while let Some(event) = self.test_peer.events.recv().await {
            if let Event::Request { request, reply, .. } = event {
                if matches!(request, Request::Manifest { .. } | Request::Chunk { .. }) {
                    let _ = asked.send(request.clone());
                }
                self.answer(&request, reply);
            }
        }
    }
}

/// The seeds of two test peers, ordered by their peer ids.
pub fn seeds_in_order() -> [u8; 2] {
    let peer = |seed: &u8| {
        let key = SecretKey::from_seed([*seed; 32]).public_key();
        Peer::from_public_key(&key).unwrap()
    };
    let mut seeds = [1, 2];
    seeds.sort_by_key(peer);
    seeds
}
