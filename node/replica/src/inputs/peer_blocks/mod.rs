//! Block sync: a replica that is behind fetches committed blocks from its peers, and executes them one after the other.
//!
//! Most peers may be silent or lie, and creating identities costs nothing. So a claim to be ahead causes only requests, and a block
//! counts only if its certificate is valid. The network core chooses which of the peers to ask.
//!
//! A fast chain moves on while a batch is executed, and its messages are dropped meanwhile. So a peer that has sent
//! several blocks is asked once more without a claim, until it has at most one. From then on the messages are kept.

mod handlers;

use ledger::{
    block::Block, certificate::Certificate, hash::BlockHash, keys::PublicKey, units::Height,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// A replica checks whether others are ahead when a height has lasted this long, and again after each further such time.
pub(crate) const CHECK_PEERS_AFTER: Duration = Duration::from_millis(700);
/// Fetched blocks that may wait to be executed.
const QUEUE_MAX: usize = 256;
/// Bytes of the blocks that may wait. The block of the current height is accepted in any case.
const QUEUE_BYTES_MAX: u64 = 32 << 20;
/// Peers whose heights are remembered; more than can be connected.
const PEERS_MAX: usize = 1024;

/// The state of block sync: which peers are ahead, and the blocks that wait.
#[derive(Debug, Default)]
pub(crate) struct BlockSync {
    peers: BTreeMap<PublicKey, Peer>,
    queue: BTreeMap<Height, QueuedBlock>,
    /// The height whose certificate was already passed to the library.
    fed_height: Option<Height>,
    /// Whether other nodes had finished the last block before this node got it.
    is_late: bool,
}

#[derive(Debug, Default)]
struct Peer {
    /// The height of the last block that the peer claims to have.
    height: Height,
    is_proven: bool,
    /// Its last answer had several blocks.
    sent_batch: bool,
}

/// A fetched block that waits to be executed.
#[derive(Debug)]
pub(crate) struct QueuedBlock {
    peer: PublicKey,
    block: Arc<Block>,
    certificate: Certificate,
    pub(crate) bytes: u64,
}

impl QueuedBlock {
    pub(crate) fn new(peer: PublicKey, block: Arc<Block>, certificate: Certificate) -> Self {
        let signature_bytes = size_of::<ledger::certificate::CommitSignature>() as u64;
        let parents = block.parent_certificate.as_ref();
        let signatures = certificate.signatures.len() + parents.map_or(0, |c| c.signatures.len());
        let transactions = block.transactions.iter().map(|t| t.encoded_bytes());
        Self {
            peer,
            bytes: transactions.sum::<u64>() + signatures as u64 * signature_bytes,
            block,
            certificate,
        }
    }
}

impl BlockSync {
    /// Records that a peer seems to work on the height `current_height`.
    pub(crate) fn record_height(&mut self, peer: PublicKey, current_height: Height) {
        let Some(committed) = current_height.previous() else {
            return;
        };
        if self.peers.len() >= PEERS_MAX && !self.peers.contains_key(&peer) {
            // So many peers cannot be connected, so some have gone. The others report again.
            self.peers.clear();
        }
        let known = self.peers.entry(peer).or_default();
        known.height = known.height.max(committed);
    }

    /// Records whether a peer has proven its last block.
    fn set_proven(&mut self, peer: &PublicKey, is_proven: bool) {
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.is_proven = is_proven;
        }
    }

    /// The first height from `height` on whose block is missing.
    fn first_missing(&self, height: Height) -> Height {
        let mut missing = height;
        while self.queue.contains_key(&missing) {
            missing = missing.next();
        }
        missing
    }

    pub(crate) fn forget(&mut self, peer: &PublicKey) {
        self.peers.remove(peer);
    }

    pub(crate) fn committed(&mut self, height: Height) {
        self.queue.retain(|h, _| *h > height);
        self.is_late = self.fed_height.take() == Some(height);
    }

    /// Whether the peers are few, and the queue has only the next blocks from `height` on.
    pub(crate) fn is_bounded(&self, height: Height) -> bool {
        let near = height..height.after(QUEUE_MAX as u64);
        self.peers.len() <= PEERS_MAX && self.queue.keys().all(|queued| near.contains(queued))
    }

    pub(crate) fn has_block(&self, height: Height) -> bool {
        self.queue.contains_key(&height)
    }

    pub(crate) fn block(&self, height: Height, hash: &BlockHash) -> Option<Arc<Block>> {
        let queued = self.queue.get(&height);
        let queued = queued.filter(|queued| queued.certificate.block == *hash);
        queued.map(|queued| queued.block.clone())
    }

    /// Whether the queue has reached a fraction of its limits: `part` is the denominator.
    fn is_filled(&self, part: usize) -> bool {
        let bytes: u64 = self.queue.values().map(|queued| queued.bytes).sum();
        self.queue.len() * part >= QUEUE_MAX || bytes * part as u64 >= QUEUE_BYTES_MAX
    }

    /// The peers that claim to have a block. Those that have proven their height come first.
    fn holders(&self, height: Height, own: &PublicKey) -> Vec<PublicKey> {
        let mut peers = Vec::from_iter(self.peers.iter().filter(|(_, peer)| peer.height >= height));
        peers.sort_by_key(|(key, peer)| (!peer.is_proven, *key < own));
        peers.into_iter().map(|(key, _)| *key).collect()
    }

    /// A peer that has sent no block counts as having none, until it reports its height again.
    fn record_answer(&mut self, peer: &PublicKey, blocks: usize) {
        if let Some(known) = self.peers.get_mut(peer) {
            known.sent_batch = blocks > 1;
            if blocks == 0 {
                known.height = Height::GENESIS;
            }
        }
    }

    /// Assumes that the sender of a batch has a further block, if the batch ends at `height`.
    fn guess_after(&mut self, height: Height) {
        let is_last = !self.has_block(height.next());
        let sender = self.queue.get(&height).map(|queued| queued.peer);
        let sender = sender.and_then(|sender| self.peers.get_mut(&sender));
        if let Some(peer) = sender.filter(|p| is_last && p.sent_batch && p.height <= height) {
            peer.height = height.next();
        }
    }

    /// Keeps a missing block, if there is room.
    pub(crate) fn enqueue(&mut self, current_height: Height, queued: QueuedBlock) {
        let height = queued.block.header.height;
        let is_near = (current_height..current_height.after(QUEUE_MAX as u64)).contains(&height);
        let has_room = height == current_height || !self.is_filled(1);
        if is_near && has_room && !self.queue.contains_key(&height) {
            self.queue.insert(height, queued);
        }
    }

    /// Handles an invalid certificate for a block: drops everything from its sender, and returns the sender.
    fn reject(&mut self, height: Height) -> Option<PublicKey> {
        self.fed_height = None;
        let sender = self.queue.get(&height)?.peer;
        self.queue.retain(|_, queued| queued.peer != sender);
        self.record_answer(&sender, 0);
        Some(sender)
    }
}
