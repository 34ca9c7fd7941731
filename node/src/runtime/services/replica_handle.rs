//! The handle to the replica's thread: sends it requests, and reads the figures that it publishes.

use crate::{
    handle::Refusal,
    replica::{Answers, Input, NotVoting, WaitingFor, mempool::Mempool, message::Message},
    runtime::lock,
};
use ledger::{
    hash::{Address, BlockHash, TxId},
    transaction::VerifiedTransaction,
    units::{Height, Nonce, Round},
};
use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering},
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    time::Duration,
};
use tokio::sync::oneshot;

/// Requests that may wait for the replica. Further ones are dropped; peers send them again.
pub const WAITING_MAX: usize = 1 << 14;
/// How long a client waits for its account's next nonce before it gets the nonce in the last state.
const NONCE_TIMEOUT: Duration = Duration::from_secs(5);

pub enum ReplicaRequest {
    Input(Input),
    /// The answer to a request. The network core gets it on this thread, so that the replica never
    /// asks for data that waits in its own queue.
    Fetched(node_network::NetworkInput),
    /// A peer's consensus message, or its transactions, whose signatures were verified.
    FromPeer {
        input: Input,
        /// Called with the number of transactions that the mempool accepted.
        report_accepted: Option<ReportAccepted>,
        /// The permit from the network. It is kept until the input is processed.
        permit: p2p::DeliveryPermit,
    },
    /// A client's transactions whose signatures were verified.
    Submit {
        transactions: Vec<VerifiedTransaction>,
        answer: oneshot::Sender<Answers>,
    },
    /// Returns those of these transactions that are pending or in a proposed block.
    Bodies {
        ids: Vec<TxId>,
        /// Whether the peer is a validator, which may need them to check a proposal.
        urgent: bool,
        answer: oneshot::Sender<Vec<VerifiedTransaction>>,
    },
    /// Returns the proposal of a block that is not final yet, for a peer.
    Proposal {
        height: Height,
        round: Round,
        block: BlockHash,
        answer: oneshot::Sender<Option<Message>>,
    },
    /// Returns the nonce for an account's next transaction.
    NextNonce {
        address: Address,
        answer: SyncSender<Nonce>,
    },
    /// Makes the node of a testnet diverge, see `Replica::corrupt_balance`.
    CorruptBalance(Address),
    /// Wakes the thread, so that it checks whether to stop, and how much it may release to the network.
    Wake,
}

/// Called with the number of transactions that the mempool accepted.
pub type ReportAccepted = Box<dyn FnOnce(usize) + Send>;

/// Sends requests to the replica's thread, and reads what it publishes. Clones share both.
#[derive(Clone)]
pub struct ReplicaHandle {
    requests: SyncSender<ReplicaRequest>,
    figures: Arc<ReplicaFigures>,
    envelopes: Arc<EnvelopeCounts>,
}

/// How many envelopes have arrived, and how many of them are checked and passed on.
#[derive(Default)]
pub struct EnvelopeCounts {
    queued: AtomicUsize,
    checked: AtomicUsize,
}

impl EnvelopeCounts {
    pub fn record_queued(&self) {
        self.queued.fetch_add(1, Ordering::Relaxed);
    }

    pub fn record_checked(&self, count: usize) {
        self.checked.fetch_add(count, Ordering::Release);
    }

    pub fn queued(&self) -> usize {
        self.queued.load(Ordering::Relaxed)
    }

    pub fn checked(&self) -> usize {
        self.checked.load(Ordering::Acquire)
    }
}

/// Figures that only the replica's thread writes.
#[derive(Default)]
pub struct ReplicaFigures {
    is_running: AtomicBool,
    mempool: AtomicUsize,
    held: AtomicUsize,
    is_voting: AtomicBool,
    round: AtomicU32,
    waiting_for: Mutex<Option<WaitingFor>>,
    not_voting: Mutex<Option<NotVoting>>,
}

impl ReplicaHandle {
    pub fn new() -> (Self, Receiver<ReplicaRequest>) {
        let (requests, receiver) = sync_channel(WAITING_MAX);
        let handle = Self {
            requests,
            figures: Arc::default(),
            envelopes: Arc::default(),
        };
        (handle, receiver)
    }

    pub fn envelopes(&self) -> &EnvelopeCounts {
        &self.envelopes
    }

    /// Sends a request without waiting. Returns false if the replica is overloaded or has stopped.
    pub fn send(&self, request: ReplicaRequest) -> bool {
        self.requests.try_send(request).is_ok()
    }

    /// Passes an input to the replica. It is dropped while the replica accepts no requests yet, since peers send everything again.
    pub fn input(&self, input: Input) {
        if self.is_running() {
            self.send(ReplicaRequest::Input(input));
        }
    }

    /// Whether the replica accepts requests. Before that, this node is still getting a state. The replica's thread starts directly
    /// afterwards, and the requests wait for it.
    pub fn is_running(&self) -> bool {
        self.figures.is_running.load(Ordering::Acquire)
    }

    /// From now on the replica accepts requests.
    pub fn set_running(&self) {
        self.figures.is_running.store(true, Ordering::Release);
    }

    pub fn mempool_count(&self) -> usize {
        self.figures.mempool.load(Ordering::Relaxed)
    }

    /// How many transactions of this node's clients wait for the links.
    pub fn held_count(&self) -> usize {
        self.figures.held.load(Ordering::Relaxed)
    }

    pub fn is_voting(&self) -> bool {
        self.figures.is_voting.load(Ordering::Relaxed)
    }

    pub fn round(&self) -> Round {
        Round(self.figures.round.load(Ordering::Relaxed))
    }

    /// What the current height waits for, if no block has become final for a long time.
    pub fn waiting_for(&self) -> Option<WaitingFor> {
        lock(&self.figures.waiting_for).clone()
    }

    /// Why this validator does not vote yet. `None` if it votes, has diverged or is no validator.
    pub fn why_not_voting(&self) -> Option<NotVoting> {
        lock(&self.figures.not_voting).clone()
    }

    pub fn set_mempool_counts(&self, mempool: &Mempool) {
        self.figures
            .mempool
            .store(mempool.count(), Ordering::Relaxed);
        self.figures
            .held
            .store(mempool.held_count(), Ordering::Relaxed);
    }

    pub fn set_voting(&self, is_voting: bool) {
        self.figures.is_voting.store(is_voting, Ordering::Relaxed);
    }

    pub fn set_round(&self, round: Round) {
        self.figures.round.store(round.0, Ordering::Relaxed);
    }

    pub fn set_waiting_for(&self, waiting: Option<WaitingFor>) {
        *lock(&self.figures.waiting_for) = waiting;
    }

    pub fn set_not_voting(&self, why: Option<NotVoting>) {
        *lock(&self.figures.not_voting) = why;
    }

    /// Submits a client's transactions to the mempool. All are refused if the replica is overloaded or stops.
    pub async fn submit(&self, transactions: Vec<VerifiedTransaction>) -> Answers {
        let (answer, answers) = oneshot::channel();
        let count = transactions.len();
        let refuse_all = |why: &str| vec![Err(Refusal::NotReady(why.into())); count];
        let submit = ReplicaRequest::Submit {
            transactions,
            answer,
        };
        if !self.send(submit) {
            return refuse_all("it is overloaded or stopping");
        }
        // The replica may have failed after it had put them into a block.
        let undecided = |_| vec![Err(Refusal::NotStored("it is stopping".into())); count];
        answers.await.unwrap_or_else(undecided)
    }

    /// The nonce for an account's next transaction, after its pending ones.
    pub fn next_nonce(&self, address: Address) -> Option<Nonce> {
        let (answer, nonce) = sync_channel(1);
        let is_asked =
            self.is_running() && self.send(ReplicaRequest::NextNonce { address, answer });
        is_asked.then(|| nonce.recv_timeout(NONCE_TIMEOUT).ok())?
    }

    /// Returns those of the given transactions that are pending, or in a block that is not final yet.
    pub async fn transactions(&self, ids: Vec<TxId>, urgent: bool) -> Vec<VerifiedTransaction> {
        let (answer, found) = oneshot::channel();
        let request = ReplicaRequest::Bodies {
            ids,
            urgent,
            answer,
        };
        if self.is_running() && self.send(request) {
            found.await.unwrap_or_default()
        } else {
            vec![]
        }
    }

    /// The proposal of a block that is not final yet.
    pub async fn proposal(
        &self,
        height: Height,
        round: Round,
        block: BlockHash,
    ) -> Option<Message> {
        let (answer, proposal) = oneshot::channel();
        let request = ReplicaRequest::Proposal {
            height,
            round,
            block,
            answer,
        };
        let is_asked = self.is_running() && self.send(request);
        match is_asked {
            true => proposal.await.unwrap_or_default(),
            false => None,
        }
    }
}
