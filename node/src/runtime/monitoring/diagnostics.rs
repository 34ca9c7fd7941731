//! What this node has observed while connecting to the chain. Explains to the operator why the node cannot follow it.

use crate::runtime::lock;
use ledger::{hash::BlockHash, units::Height};
use std::{
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

/// A peer has proven that the chain has left this node's history.
#[derive(Clone, Copy, Debug)]
pub struct WentBack {
    /// This node's last block, and its height.
    pub block: BlockHash,
    pub from: Height,
    /// The height of the peer's block.
    pub to: Height,
}

pub struct Diagnostics {
    went_back: Mutex<Option<WentBack>>,
    started: Instant,
    had_peer: AtomicBool,
    met_other_chain: AtomicBool,
    /// Why this node cannot get a snapshot that it needs, as the end of a sentence.
    no_snapshot: Mutex<Option<String>>,
}

impl Diagnostics {
    pub fn new() -> Self {
        Self::since(Instant::now())
    }

    /// Creates the record of a node that started at the given time.
    pub fn since(started: Instant) -> Self {
        Self {
            started,
            went_back: Mutex::default(),
            had_peer: AtomicBool::new(false),
            met_other_chain: AtomicBool::new(false),
            no_snapshot: Mutex::default(),
        }
    }

    /// How long the node has run.
    pub fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    pub fn had_peer(&self) -> bool {
        self.had_peer.load(Ordering::Relaxed)
    }

    pub fn set_had_peer(&self) {
        self.had_peer.store(true, Ordering::Relaxed);
    }

    /// Whether a node of another chain was reached.
    pub fn met_other_chain(&self) -> bool {
        self.met_other_chain.load(Ordering::Relaxed)
    }

    pub fn set_met_other_chain(&self) {
        self.met_other_chain.store(true, Ordering::Relaxed);
    }

    pub fn went_back(&self) -> Option<WentBack> {
        *lock(&self.went_back)
    }

    /// Keeps the first proof, so that the problem's text does not change with every block.
    pub fn set_went_back(&self, proof: WentBack) {
        lock(&self.went_back).get_or_insert(proof);
    }

    /// Forgets that the chain went back, if the node has got another last block since.
    pub fn record_own_head(&self, block: BlockHash) {
        lock(&self.went_back).take_if(|proof| proof.block != block);
    }

    pub fn no_snapshot(&self) -> Option<String> {
        lock(&self.no_snapshot).clone()
    }

    /// Records why this node cannot get a snapshot that it needs, as the end of a sentence. `None` if it has one, or needs none.
    pub fn set_no_snapshot(&self, why: Option<&str>) {
        *lock(&self.no_snapshot) = why.map(str::to_owned);
    }
}
