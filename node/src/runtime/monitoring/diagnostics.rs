//! What this node has observed while connecting to the chain. Explains to the operator why the node cannot follow it.

use super::clocks::ValidatorClocks;
use crate::diagnosis::NoSnapshot;
use crate::runtime::lock;
use ledger::{hash::BlockHash, light::Checkpoint, store::disk, units::Height};
use serde::{Deserialize, Serialize};
use std::{
    fmt, fs,
    path::{Path, PathBuf},
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

/// How long a peer of another chain is remembered. A configured one is dialled every few seconds.
const OTHER_CHAIN_REMEMBERED: Duration = Duration::from_secs(20);

/// A peer has proven that the chain has left this node's history.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct WentBack {
    /// This node's last block, and its height.
    pub block: BlockHash,
    pub height: Height,
}

impl WentBack {
    /// `None` also if the file is damaged: the next peer proves it again.
    pub fn read(file: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(file).ok()?).ok()
    }
}

impl fmt::Display for WentBack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the chain went back, as after `tintype testnet load`: it has continued without this \
             node's block {}. This node's data is not the chain's any more: replace it with a new node. \
             But if the validators have lost their data, keep this folder, and restore from it",
            self.height
        )
    }
}

/// Whether this node has compared its chain with the block that the operator trusts.
#[derive(Clone, Copy, Debug, Default)]
pub enum TrustCheck {
    /// The block is the right one, or the operator has named none.
    #[default]
    Passed,
    /// The node compares the block as soon as it has reached this height.
    Due(Height),
    /// The node is past the block, and has not found it.
    Missed(Checkpoint),
}

pub struct Diagnostics {
    /// The last block that the node once had, if its block log ended earlier at its start.
    pub lost_up_to: Option<Height>,
    pub clocks: ValidatorClocks,
    /// The last reason in the log why this node cannot follow the chain.
    pub logged_obstacle: Mutex<Option<String>>,
    /// Since when this validator follows the chain without voting.
    pub not_voting_since: Mutex<Option<Instant>>,
    pub trust_check: Mutex<TrustCheck>,
    /// Whether peers have had the time to prove a later block, since this node's blocks resumed.
    pub has_asked_about_lag: AtomicBool,
    went_back: Mutex<Option<WentBack>>,
    /// Keeps `went_back`, so that the node does not serve its branch again after a restart.
    file: PathBuf,
    started: Instant,
    had_peer: AtomicBool,
    met_other_chain_at: Mutex<Option<Instant>>,
    /// Whether a restore has marked the folder since the node started.
    is_replaced: AtomicBool,
    /// Why this node cannot get a snapshot that it needs, as the end of a sentence.
    no_snapshot: Mutex<Option<NoSnapshot>>,
}

impl Diagnostics {
    pub fn open(file: PathBuf, started: Instant) -> Self {
        Self {
            started,
            clocks: ValidatorClocks::default(),
            logged_obstacle: Mutex::default(),
            lost_up_to: None,
            not_voting_since: Mutex::default(),
            trust_check: Mutex::default(),
            has_asked_about_lag: AtomicBool::new(false),
            went_back: Mutex::new(WentBack::read(&file)),
            file,
            had_peer: AtomicBool::new(false),
            met_other_chain_at: Mutex::default(),
            is_replaced: AtomicBool::new(false),
            no_snapshot: Mutex::default(),
        }
    }

    pub fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    /// Whether a node at this height may be on a false chain, which it is about to find out.
    pub fn awaits_trust_check(&self, height: Height) -> bool {
        matches!(*lock(&self.trust_check), TrustCheck::Due(due) if due <= height)
    }

    pub fn had_peer(&self) -> bool {
        self.had_peer.load(Ordering::Relaxed)
    }

    pub fn set_had_peer(&self) {
        self.had_peer.store(true, Ordering::Relaxed);
    }

    pub fn met_other_chain(&self) -> bool {
        lock(&self.met_other_chain_at).is_some_and(|at| at.elapsed() < OTHER_CHAIN_REMEMBERED)
    }

    pub fn set_met_other_chain(&self) {
        *lock(&self.met_other_chain_at) = Some(Instant::now());
    }

    pub fn is_replaced(&self) -> bool {
        self.is_replaced.load(Ordering::Relaxed)
    }

    pub fn set_replaced(&self, is_replaced: bool) {
        self.is_replaced.store(is_replaced, Ordering::Relaxed);
    }

    pub fn went_back(&self) -> Option<WentBack> {
        *lock(&self.went_back)
    }

    pub fn set_went_back(&self, proof: WentBack) {
        if lock(&self.went_back).replace(proof).is_some() {
            return;
        }
        // This cannot fail: the proof has only a hash and a number.
        let text = serde_json::to_vec(&proof).unwrap_or_default();
        if let Err(error) = disk::write_atomic(&self.file, &text) {
            tracing::error!(%error, "cannot record that the chain went back");
        }
    }

    /// Forgets that the chain went back, if the node has got another last block since.
    pub fn record_own_head(&self, block: Option<BlockHash>) {
        let outdated = lock(&self.went_back).take_if(|proof| Some(proof.block) != block);
        if outdated.is_some() {
            // A file that stays is about another block, and is dropped again after the next start.
            let _ = fs::remove_file(&self.file);
        }
    }

    pub fn no_snapshot(&self) -> Option<NoSnapshot> {
        lock(&self.no_snapshot).clone()
    }

    /// Records why this node cannot get a snapshot that it needs, as the end of a sentence. `None` if it has one, or needs none.
    pub fn set_no_snapshot(&self, why: Option<&str>) {
        *lock(&self.no_snapshot) = why.map(|why| NoSnapshot::Other(why.into()));
    }

    /// Like [`Self::set_no_snapshot`], for a reason that another trusted block ends.
    pub fn set_needs_trust(&self, why: &str) {
        *lock(&self.no_snapshot) = Some(NoSnapshot::NeedsTrust(why.into()));
    }
}
