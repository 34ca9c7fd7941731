//! Drives the [`NetworkCore`]: tells it the peers and the time, and carries out its effects.
//!
//! Several threads call it, so votes are relayed and links stay busy while the replica executes a
//! block. Effects are applied under the lock, which keeps them in order.

mod links;
mod peer_list_pace;
mod requests;
mod turns;

use super::replica_handle::{ReplicaHandle, ReplicaRequest};
use crate::{
    replica::{Input, Pace},
    runtime::{chain_view::ChainView, lock},
    tasks,
};
use ledger::{hash::ChainId, keys::SecretKey};
use links::PeerStreams;
use links::SentCounts;
use node_network::{
    FetchVerdict, NetworkCore, NetworkEffect, NetworkInput, PeerLink, RequestId, Wanted,
};
use p2p::{Network, Peer, Response};
use peer_list_pace::PeerListPace;
use std::{
    collections::{BTreeSet, HashMap},
    convert::Infallible,
    sync::{Arc, Mutex, Weak},
    time::{Duration, Instant},
};
use tokio::{
    runtime::Handle as Tokio,
    sync::{Notify, oneshot},
    task::AbortHandle,
    time::{sleep_until, timeout_at},
};

const _: () = assert!(
    node_network::BODIES_ASKED_MAX == p2p::BODIES_ASKED_MAX
        && node_network::GREETING_BYTES_MAX == p2p::GREETING_BYTES_MAX
);

pub struct NetworkDriver {
    network: Network,
    replica: ReplicaHandle,
    /// Weak, because a request that is still running must not keep a stopped node's files open.
    chain: Weak<ChainView>,
    chain_id: ChainId,
    tokio: Tokio,
    started: Instant,
    state: Mutex<DriverState>,
    has_earlier_tick: Notify,
    has_due_status: Notify,
}

struct DriverState {
    core: NetworkCore,
    streams: PeerStreams,
    tick_at: Option<Duration>,
    due_statuses: BTreeSet<Peer>,
    requests: HashMap<RequestId, AbortHandle>,
    callers: HashMap<u64, oneshot::Sender<(Peer, Response)>>,
    /// The answers that wait for their turns.
    answers: HashMap<u64, oneshot::Sender<u64>>,
    last_ticket: u64,
}

impl NetworkDriver {
    pub fn new(
        network: Network,
        replica: ReplicaHandle,
        chain: &Arc<ChainView>,
        key: SecretKey,
        chain_id: ChainId,
    ) -> Arc<Self> {
        Arc::new(Self {
            state: Mutex::new(DriverState {
                core: NetworkCore::new(key, chain_id),
                streams: PeerStreams::new(network.clone()),
                tick_at: None,
                due_statuses: BTreeSet::new(),
                requests: HashMap::new(),
                callers: HashMap::new(),
                answers: HashMap::new(),
                last_ticket: 0,
            }),
            network,
            replica,
            chain: Arc::downgrade(chain),
            chain_id,
            tokio: Tokio::current(),
            started: Instant::now(),
            has_earlier_tick: Notify::new(),
            has_due_status: Notify::new(),
        })
    }

    pub fn step(self: &Arc<Self>, input: NetworkInput) {
        self.step_all([input]);
    }

    /// Sends the messages of all these steps in one write to each peer.
    pub fn step_all(self: &Arc<Self>, inputs: impl IntoIterator<Item = NetworkInput>) {
        for input in self.step_for_replica(inputs) {
            self.replica.input(input);
        }
    }

    /// Like [`Self::step_all`], but returns the replica's inputs instead of queueing them.
    pub fn step_for_replica(
        self: &Arc<Self>,
        inputs: impl IntoIterator<Item = NetworkInput>,
    ) -> Vec<Input> {
        let state = &mut *lock(&self.state);
        let had_credit = state.core.has_awaited_credit();
        let mut for_replica = Vec::new();
        for input in inputs {
            for effect in state.core.step(input, self.started.elapsed()) {
                for_replica.extend(self.apply(state, effect));
            }
        }
        state.streams.flush();
        if !had_credit && state.core.has_awaited_credit() {
            self.replica.send(ReplicaRequest::Wake);
        }
        if let Some(due) = state.core.next_tick()
            && state.tick_at.is_none_or(|at| due < at)
        {
            state.tick_at = Some(due);
            self.has_earlier_tick.notify_one();
        }
        for_replica
    }

    fn apply(self: &Arc<Self>, state: &mut DriverState, effect: NetworkEffect) -> Option<Input> {
        match effect {
            NetworkEffect::Route(route) => state.streams.route(route),
            NetworkEffect::Transmit(peer, transmission) => {
                state.streams.transmit(peer, transmission)
            }
            NetworkEffect::AnswerTurn { ticket, bytes_max } => {
                // Its request may have just been given up.
                let _ = state.answers.remove(&ticket)?.send(bytes_max);
            }
            NetworkEffect::RequestStatus(key) => {
                state.due_statuses.extend(state.streams.peer(&key));
                self.has_due_status.notify_one();
            }
            NetworkEffect::Request {
                id,
                peer,
                wanted,
                ticket,
            } => {
                let request =
                    Arc::clone(self).request(id, state.streams.peer(&peer), wanted, ticket);
                state.requests.retain(|_, task| !task.is_finished());
                state
                    .requests
                    .insert(id, self.tokio.spawn(tasks::boxed(request)).abort_handle());
            }
            NetworkEffect::Cancel(id) => state.requests.remove(&id)?.abort(),
            NetworkEffect::GaveUp(ticket) => drop(state.callers.remove(&ticket)),
            NetworkEffect::AwaitEnvelopes(block) => {
                self.tokio
                    .spawn(tasks::boxed(Arc::clone(self).await_envelopes(block)));
            }
            NetworkEffect::Replica(input) => return Some(input),
        }
        None
    }

    pub fn read<T>(&self, read: impl FnOnce(&NetworkCore, Duration) -> T) -> T {
        read(&lock(&self.state).core, self.started.elapsed())
    }

    pub fn take_pace(&self) -> Option<Pace> {
        lock(&self.state).core.take_pace(self.started.elapsed())
    }

    pub fn is_downloading(&self) -> bool {
        self.read(|core, now| core.is_downloading(now))
    }

    pub fn sent(&self) -> SentCounts {
        lock(&self.state).streams.sent.clone()
    }

    /// The peers as the core last got them.
    pub fn links(&self) -> Vec<PeerLink> {
        lock(&self.state).streams.links()
    }

    /// Returns the first answer of one of the holders. Report with [`Self::judge`] what it is worth.
    pub async fn fetch(
        self: &Arc<Self>,
        wanted: Wanted,
        holders: &[Peer],
    ) -> Option<(Peer, Response)> {
        let (caller, answer) = oneshot::channel();
        let ticket = {
            let state = &mut *lock(&self.state);
            state.last_ticket += 1;
            state.callers.insert(state.last_ticket, caller);
            state.last_ticket
        };
        let holders = holders
            .iter()
            .map(|peer| self.network.key_of(*peer))
            .collect();
        self.step(NetworkInput::Fetch {
            ticket,
            wanted,
            holders,
        });
        answer.await.ok()
    }

    pub fn judge(self: &Arc<Self>, peer: Peer, verdict: FetchVerdict) {
        self.step(NetworkInput::Verdict(self.network.key_of(peer), verdict));
    }

    /// Waits for peers whose status is to be requested.
    pub async fn due_statuses(&self) -> BTreeSet<Peer> {
        self.has_due_status.notified().await;
        std::mem::take(&mut lock(&self.state).due_statuses)
    }

    /// Runs until the future is dropped.
    pub async fn run(self: &Arc<Self>) -> Infallible {
        tokio::select! {
            never = self.follow_links() => never,
            never = self.keep_time() => never,
        }
    }

    async fn keep_time(self: &Arc<Self>) -> Infallible {
        loop {
            let tick_at = lock(&self.state).tick_at;
            let earlier = self.has_earlier_tick.notified();
            let Some(tick_at) = tick_at else {
                earlier.await;
                continue;
            };
            if timeout_at((self.started + tick_at).into(), earlier)
                .await
                .is_err()
            {
                lock(&self.state).tick_at = None;
                self.step(NetworkInput::Tick);
            }
        }
    }

    async fn follow_links(self: &Arc<Self>) -> Infallible {
        let mut links = self.network.links();
        let mut pace = PeerListPace::default();
        loop {
            let current = links.borrow_and_update().clone();
            let peers = lock(&self.state).streams.replace(current);
            let count = peers.len();
            self.step(NetworkInput::Peers(peers));
            let next = pace.record(count, self.started.elapsed());
            sleep_until((self.started + next).into()).await;
            if links.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }
}
