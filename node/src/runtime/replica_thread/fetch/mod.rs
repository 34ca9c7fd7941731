//! Fetches from peers what the replica lacks: proposals that others voted for, the bodies of a proposal's transactions, and committed
//! blocks.
//!
//! Any peer may be silent or lie. So the replica increases the number of peers that are asked at the same time, the next peer is asked as
//! soon as one does not have what is missing, and only bodies that were asked for are verified. The replica says which validators to ask
//! first. Other peers come after them, in random order.

use crate::{
    replica::{FetchTargets, Input, message::Message},
    runtime::{
        lock,
        services::replica_handle::{ReplicaHandle, ReplicaRequest},
    },
    tasks,
};
use ledger::{
    block::{Block, CommittedBlock},
    certificate::Certificate,
    hash::{BlockHash, ChainId, Domain, TxId, hash},
    keys::PublicKey,
    state::State,
    transaction::{SignedTransaction, VerifiedTransaction, verify_batch},
    units::{Height, Round},
};
use p2p::{BODIES_ASKED_MAX, BODIES_BYTES_MAX, Fault, Network, Payload, Peer, Request, Response};
use rand_core::{OsRng, RngCore};
use std::{
    collections::{BTreeSet, HashMap, HashSet},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};
use tokio::{
    runtime::Handle as Tokio,
    sync::Notify,
    task::JoinSet,
    time::{Instant, timeout},
};

/// How long a peer may be silent before its request is given to the next one.
const SILENCE_MAX: Duration = Duration::from_secs(2);
/// A download of blocks that takes longer no longer explains why this node is behind.
const USUAL_DOWNLOAD_MAX: Duration = Duration::from_secs(60);
/// How much later than a proposal an envelope arrives that was sent before it.
const GOSSIP_LAG: Duration = Duration::from_millis(2);
/// The longest wait for envelopes that are being verified: a quarter of the wait for a proposal.
const GOSSIP_WAIT_MAX: Duration = Duration::from_millis(125);

/// What each fetch needs: the network to ask, and the replica to pass the answer to.
#[derive(Clone)]
struct Fetcher {
    network: Network,
    replica: ReplicaHandle,
    chain_id: ChainId,
    newest_state: NewestState,
}

pub type NewestState = Arc<dyn Fn() -> Option<State> + Send + Sync>;

pub struct BlockFetches {
    tokio: Tokio,
    fetcher: Fetcher,
    /// The replica limits the number of entries in both maps, as it limits its incomplete blocks and missing proposals.
    bodies: HashMap<BlockHash, BlockFetch>,
    proposals: HashMap<BlockHash, BlockFetch>,
}

#[derive(Default)]
struct BlockFetch {
    peers: Arc<Mutex<PeerOrder>>,
    missing: Arc<Missing>,
    /// Until when gossip may bring the bodies, which is cheaper.
    gossip_until: Option<Instant>,
    /// Each task asks one peer after the other. They end when the fetch is dropped.
    tasks: JoinSet<()>,
}

/// Decides which peer to ask next for a block.
#[derive(Default)]
struct PeerOrder {
    /// The validators to ask first, in order.
    validators: Vec<Peer>,
    /// How many of them, from the first on, are known to have the block.
    holder_count: usize,
    /// The peers that were asked, and whether each was known to have the block at that time.
    asked: HashSet<(Peer, bool)>,
}

/// The bodies that no peer has sent yet.
#[derive(Default)]
struct Missing(Mutex<BTreeSet<TxId>>);

impl Fetcher {
    fn pass_on(&self, input: Input) {
        self.replica.send(ReplicaRequest::Input(input));
    }

    /// Requests data of a proposed block, and tells the replica while it arrives.
    async fn request(&self, peer: Peer, block: BlockHash, request: Request) -> Option<Response> {
        let has_progress = Notify::new();
        let download = self.network.download(peer, request, |bytes| {
            has_progress.notify_one();
            self.replica.record_download();
            let bytes = bytes as u64;
            self.pass_on(Input::ReceivingBlockData { block, bytes });
        });
        let silence =
            async { while timeout(SILENCE_MAX, has_progress.notified()).await.is_ok() {} };
        tokio::select! {
            answer = download => answer.ok(),
            () = silence => None,
        }
    }

    /// Reads what the first transactions name from disk, so that the replica need not wait for it.
    fn prefetch<'t>(&self, transactions: impl Iterator<Item = &'t VerifiedTransaction>) {
        if let Some(state) = (self.newest_state)() {
            state.prefetch_first(transactions.map(|one| &**one));
        }
    }

    fn next_peer(&self, peers: &Mutex<PeerOrder>) -> Option<Peer> {
        lock(peers).next(&connected(&self.network))
    }
}

impl BlockFetches {
    pub fn new(
        tokio: Tokio,
        network: Network,
        replica: ReplicaHandle,
        chain_id: ChainId,
        newest_state: NewestState,
    ) -> Self {
        Self {
            tokio,
            fetcher: Fetcher {
                network,
                replica,
                chain_id,
                newest_state,
            },
            bodies: HashMap::new(),
            proposals: HashMap::new(),
        }
    }

    /// Requests a block's missing bodies from peers that were not asked before, unless enough requests are already open.
    pub fn fetch_bodies(&mut self, targets: &FetchTargets, block: BlockHash, missing: Vec<TxId>) {
        let fetch = self.bodies.entry(block).or_default();
        *fetch.missing.lock() = missing.into_iter().collect();
        let until = *fetch
            .gossip_until
            .get_or_insert(Instant::now() + GOSSIP_WAIT_MAX);
        for _ in 0..fetch.new_task_count(&self.fetcher.network, targets) {
            let (peers, missing) = (Arc::clone(&fetch.peers), Arc::clone(&fetch.missing));
            let task = fetch_bodies(self.fetcher.clone(), peers, block, missing, until);
            fetch.tasks.spawn_on(tasks::boxed(task), &self.tokio);
        }
    }

    /// Requests a block's proposal in the same way.
    pub fn fetch_proposal(
        &mut self,
        targets: &FetchTargets,
        (height, round, block): (Height, Round, BlockHash),
    ) {
        let fetch = self.proposals.entry(block).or_default();
        for _ in 0..fetch.new_task_count(&self.fetcher.network, targets) {
            let peers = Arc::clone(&fetch.peers);
            let task = fetch_proposal(self.fetcher.clone(), peers, (height, round, block));
            fetch.tasks.spawn_on(tasks::boxed(task), &self.tokio);
        }
    }

    /// Fetches committed blocks from a peer, starting at a height. The replica gets an answer even if the peer sends none.
    pub fn fetch_blocks(&self, from: PublicKey, height: Height, max: u32) {
        let task = fetch_blocks_from(self.fetcher.clone(), from, height, max);
        self.tokio.spawn(tasks::boxed(task));
    }

    /// Ends all fetches for proposals and bodies, since their height is final.
    pub fn clear(&mut self) {
        self.bodies.clear();
        self.proposals.clear();
    }
}

impl BlockFetch {
    /// Updates the order of peers. Returns how many more of them to ask now: as many as the replica allows, and at least one if a validator
    /// has voted for the block since, even if silent peers use up all requests.
    fn new_task_count(&mut self, network: &Network, targets: &FetchTargets) -> usize {
        while self.tasks.try_join_next().is_some() {}
        let node_of = |key| Some(network.peer_of(key)?.public_key());
        let mut nodes = targets.clone();
        nodes.validators = targets.validators.iter().filter_map(node_of).collect();
        let new_holder = lock(&self.peers).update(&nodes, &connected(network));
        let count = targets.requests_max.saturating_sub(self.tasks.len());
        count.max(usize::from(new_holder))
    }
}

fn connected(network: &Network) -> Vec<Peer> {
    network.peers().iter().map(|p| p.peer).collect()
}

impl PeerOrder {
    /// Returns whether a connected validator has the block and was not asked since.
    fn update(&mut self, targets: &FetchTargets, connected: &[Peer]) -> bool {
        let validators = targets.validators.iter();
        self.validators = validators.filter_map(Peer::from_public_key).collect();
        self.holder_count = targets.holder_count;
        if connected.iter().all(|peer| self.was_asked(peer)) {
            self.asked.clear();
        }
        let holders = self.validators.iter().take(self.holder_count);
        let mut holders = holders.filter(|holder| connected.contains(holder));
        holders.any(|holder| !self.was_asked(holder))
    }

    /// The next connected peer: first the validators in their order, then other peers in random order. `None` if all have been asked. A
    /// validator is asked a second time if it has voted for the block since: it has the block now.
    fn next(&mut self, connected: &[Peer]) -> Option<Peer> {
        let others = connected.iter().filter(|peer| !self.was_asked(peer));
        let position = |peer: &&Peer| self.position(peer).unwrap_or(usize::MAX);
        let next = *others.min_by_key(|peer| (position(peer), OsRng.next_u64()))?;
        self.asked.insert(self.asked_entry(&next));
        Some(next)
    }

    fn was_asked(&self, peer: &Peer) -> bool {
        self.asked.contains(&self.asked_entry(peer))
    }

    fn asked_entry(&self, peer: &Peer) -> (Peer, bool) {
        let position = self.position(peer);
        let is_holder = position.is_some_and(|position| position < self.holder_count);
        (*peer, is_holder)
    }

    fn position(&self, peer: &Peer) -> Option<usize> {
        self.validators
            .iter()
            .position(|validator| validator == peer)
    }
}

impl Missing {
    fn lock(&self) -> MutexGuard<'_, BTreeSet<TxId>> {
        lock(&self.0)
    }

    /// The first missing ids above `after`, as many as one request may contain.
    fn next(&self, after: Option<TxId>) -> Vec<TxId> {
        let missing = self.lock();
        let above = missing.iter().filter(|id| Some(**id) > after);
        above.take(BODIES_ASKED_MAX).copied().collect()
    }

    /// Filters an answer for bodies that are still missing, so that nothing else is verified. They no longer count as missing.
    fn filter_missing(&self, bodies: Vec<Payload>) -> Vec<Payload> {
        let mut missing = self.lock();
        let id = |body: &Payload| TxId::from(hash(Domain::TransactionId, &body.0));
        bodies
            .into_iter()
            .filter(|body| missing.remove(&id(body)))
            .collect()
    }
}

/// Asks one peer after the other for a block's proposal. The replica checks it as if it had been gossiped.
async fn fetch_proposal(
    fetcher: Fetcher,
    peers: Arc<Mutex<PeerOrder>>,
    wanted: (Height, Round, BlockHash),
) {
    while let Some(peer) = fetcher.next_peer(&peers) {
        if fetch_proposal_from(&fetcher, peer, wanted).await {
            return;
        }
    }
}

/// Returns whether the peer has sent the proposal.
async fn fetch_proposal_from(
    fetcher: &Fetcher,
    peer: Peer,
    (height, round, block): (Height, Round, BlockHash),
) -> bool {
    let request = Request::Proposal {
        height,
        round,
        block,
    };
    let answer = fetcher.request(peer, block, request).await;
    let Some(Response::Proposal(Some(payload))) = answer else {
        return false;
    };
    let message = Message::decode(&payload.0).ok();
    let is_wanted =
        |message: &Message| matches!(message, Message::Proposal(p, _) if p.proposal.block == block);
    let Some(message) = message.filter(is_wanted) else {
        return false;
    };
    let from = fetcher.network.key_of(peer);
    fetcher.pass_on(Input::Message { from, message });
    true
}

/// Asks one peer after the other for bodies, until none is missing.
async fn fetch_bodies(
    fetcher: Fetcher,
    peers: Arc<Mutex<PeerOrder>>,
    block: BlockHash,
    missing: Arc<Missing>,
    gossip_until: Instant,
) {
    if Instant::now() < gossip_until {
        let _ =
            tokio::time::timeout_at(gossip_until, await_gossip(&fetcher, block, &missing)).await;
    }
    while !missing.lock().is_empty()
        && let Some(peer) = fetcher.next_peer(&peers)
    {
        fetch_bodies_from(&fetcher, peer, block, &missing).await;
    }
}

/// Waits for the envelopes that were sent before the proposal, and no longer counts their
/// transactions as missing. Under load most are here, and wait for their signatures to be verified.
async fn await_gossip(fetcher: &Fetcher, block: BlockHash, missing: &Missing) {
    tokio::time::sleep(GOSSIP_LAG).await;
    let envelopes = fetcher.replica.envelopes();
    let queued = envelopes.queued();
    while envelopes.checked() < queued {
        tokio::time::sleep(GOSSIP_LAG).await;
    }
    let ids = missing.lock().iter().copied().collect();
    let transactions = fetcher.replica.transactions(ids, false).await;
    if transactions.is_empty() {
        return;
    }
    for transaction in &transactions {
        missing.lock().remove(&transaction.id());
    }
    fetcher.pass_on(Input::Bodies {
        block,
        transactions,
    });
}

/// Fetches the missing bodies that a peer has.
async fn fetch_bodies_from(fetcher: &Fetcher, peer: Peer, block: BlockHash, missing: &Missing) {
    let mut after = None;
    loop {
        let ids = missing.next(after);
        if ids.is_empty() {
            return;
        }
        let request = Request::Bodies { ids: ids.clone() };
        let Some(Response::Bodies(bodies)) = fetcher.request(peer, block, request).await else {
            return;
        };
        after = last_answered(&ids, &bodies);
        let transactions = verify_bodies(fetcher.clone(), missing.filter_missing(bodies)).await;
        if !transactions.is_empty() {
            fetcher.pass_on(Input::Bodies {
                block,
                transactions,
            });
        }
        if after.is_none() {
            return;
        }
    }
}

/// The requested id after which the peer is asked for more. `None` if it should not be asked again.
fn last_answered(requested: &[TxId], bodies: &[Payload]) -> Option<TxId> {
    let bytes: usize = bodies.iter().map(|body| body.0.len()).sum();
    // An answer that is not full contains all that the peer has.
    if bytes < BODIES_BYTES_MAX {
        return requested.last().copied();
    }
    // Continuing after an id that was not requested could repeat the same request endlessly.
    let last_sent = hash(Domain::TransactionId, &bodies.last()?.0).into();
    requested.contains(&last_sent).then_some(last_sent)
}

async fn verify_bodies(fetcher: Fetcher, bodies: Vec<Payload>) -> Vec<VerifiedTransaction> {
    let verify = move || {
        let decode = |b: &Payload| SignedTransaction::decode(&b.0).ok();
        let verified = verify_batch(
            bodies.iter().filter_map(decode).collect(),
            &fetcher.chain_id,
        );
        let verified: Vec<_> = verified.into_iter().flatten().collect();
        fetcher.prefetch(verified.iter());
        verified
    };
    let verified = tasks::spawn_blocking(verify).await;
    verified.unwrap_or_default()
}

/// Fetches committed blocks from a peer and passes them to the replica, even if there are none.
async fn fetch_blocks_from(fetcher: Fetcher, from: PublicKey, height: Height, max: u32) {
    let blocks = match fetcher.network.peer_of(&from) {
        Some(peer) => request_blocks(&fetcher, peer, height, max).await,
        None => vec![],
    };
    fetcher.pass_on(Input::Blocks { peer: from, blocks });
}

async fn request_blocks(
    fetcher: &Fetcher,
    peer: Peer,
    from: Height,
    max: u32,
) -> Vec<(Arc<Block>, Certificate)> {
    let request = Request::Blocks { from, max };
    let key = fetcher.network.key_of(peer);
    let asked_at = Instant::now();
    let download = fetcher.network.download(peer, request, |bytes| {
        if asked_at.elapsed() < USUAL_DOWNLOAD_MAX {
            fetcher.replica.record_download();
        }
        let bytes = bytes as u64;
        fetcher.pass_on(Input::ReceivingBlocks { peer: key, bytes });
    });
    let Ok(Response::Blocks(mut blocks)) = download.await else {
        return vec![];
    };
    blocks.truncate(usize::try_from(max).unwrap_or(usize::MAX));
    let (chain_id, fetcher) = (fetcher.chain_id, fetcher.clone());
    let verify = move || {
        let verify = |payload: &Payload| {
            let claimed = CommittedBlock::decode(&payload.0).ok()?;
            // The certificate covers only the header, so the body must match the header.
            let Ok(committed) = claimed.verify_body() else {
                fetcher.network.penalize(peer, Fault::WrongContent);
                return None;
            };
            // The outcomes are dropped: this node computes them when it executes the block.
            let CommittedBlock {
                block, certificate, ..
            } = committed;
            Some((
                Arc::new(block.verify_transactions(&chain_id).ok()?),
                certificate,
            ))
        };
        // Only the blocks before the first invalid one can be used.
        let blocks: Vec<_> = blocks.iter().map_while(verify).collect();
        fetcher.prefetch(blocks.iter().flat_map(|(block, _)| &block.transactions));
        blocks
    };
    tasks::spawn_blocking(verify).await.unwrap_or_default()
}

#[cfg(test)]
mod tests;
