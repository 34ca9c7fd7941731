//! Sends the load. Each thread sends its share of the lanes to one node.
//!
//! With a rate, the loop is open: a transaction is sent when it is due, whatever happened to earlier
//! ones, and its latency counts from that time. Without a rate, the loop is closed: each lane has a
//! limited number of transactions in flight, and sends more as blocks are committed. Unless
//! `--in-flight` says how many, each node also gets only as many as it commits in about a second.

use super::{
    Plan, REQUEST_TIMEOUT,
    traffic::{LaneLayout, PlannedTransfer, TrafficPlan},
};
use client::{
    Client,
    api::TransactionAnswer,
    bulk::{self, SendWindow},
};
use ledger::hash::TxId;
use std::{
    collections::HashMap,
    sync::{
        Condvar, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

/// Transactions per request.
const REQUEST_TRANSACTIONS_MAX: usize = 256;
/// Threads without a rate. Each waits for its answer, so one would leave a node idle meanwhile.
const THREADS_MIN: usize = 16;
/// How long to wait if there is nothing to send, or if a node refuses more.
const RETRY_DELAY: Duration = Duration::from_millis(2);
/// Without a rate: how long a refused request waits for a block to make room.
const REFUSED_DELAY_US: u64 = 100_000;
/// How much work is in flight without a rate. This is also the latency once a link is full.
const WINDOW_SPAN: Duration = Duration::from_millis(1250);
/// The transactions in flight at the start, of all nodes together. Links of 2 Mbit/s commit them
/// within two seconds.
const WINDOW_FIRST: u64 = 2048;

/// Signed transactions in the order of sending: id and canonical bytes.
pub type SignedLane = Vec<(TxId, Vec<u8>)>;

#[derive(Debug)]
pub struct Tracker {
    start: Instant,
    index: HashMap<TxId, (u32, u32)>,
    lanes: Vec<LaneProgress>,
    /// One for each node. Lane `i` is sent through node `i % nodes`.
    windows: Mutex<Vec<SendWindow>>,
    accepted: AtomicU64,
    latencies_us: Mutex<Vec<u64>>,
    last_commit_us: AtomicU64,
    /// How many blocks were recorded.
    blocks: Mutex<u64>,
    new_block: Condvar,
    rejected: Mutex<HashMap<String, u64>>,
}

#[derive(Debug)]
struct LaneProgress {
    /// A node may refuse one sender of a lane and accept the next, so a count would not do.
    is_accepted: Vec<AtomicBool>,
    is_committed: Vec<AtomicBool>,
    committed: AtomicU64,
    /// When each transaction was first due or sent, in microseconds since the start plus 1. 0 means not yet.
    sent_us: Vec<AtomicU64>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Tracker {
    pub fn new(lanes: &[SignedLane], nodes: usize) -> Self {
        let mut index = HashMap::with_capacity(lanes.iter().map(Vec::len).sum());
        let mut progress = Vec::with_capacity(lanes.len());
        for (number, lane) in (0u32..).zip(lanes) {
            for (position, (id, _)) in (0u32..).zip(lane) {
                index.insert(*id, (number, position));
            }
            progress.push(LaneProgress {
                is_accepted: lane.iter().map(|_| AtomicBool::new(false)).collect(),
                is_committed: lane.iter().map(|_| AtomicBool::new(false)).collect(),
                committed: AtomicU64::new(0),
                sent_us: lane.iter().map(|_| AtomicU64::new(0)).collect(),
            });
        }
        let start = Instant::now();
        let window = |_| SendWindow::new(WINDOW_SPAN, WINDOW_FIRST.div_ceil(nodes as u64), start);
        Self {
            start,
            windows: Mutex::new((0..nodes).map(window).collect()),
            index,
            lanes: progress,
            accepted: AtomicU64::new(0),
            latencies_us: Mutex::new(Vec::new()),
            last_commit_us: AtomicU64::new(0),
            blocks: Mutex::new(0),
            new_block: Condvar::new(),
            rejected: Mutex::new(HashMap::new()),
        }
    }

    fn now_us(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Records the transactions of a block that was just received.
    pub fn record_committed(&self, ids: &[TxId]) {
        let now = self.now_us();
        let mut latencies = lock(&self.latencies_us);
        let mut windows = lock(&self.windows);
        let mut by_node = vec![0; windows.len()];
        for id in ids {
            let Some((lane, transaction)) = self.index.get(id) else {
                continue;
            };
            let progress = &self.lanes[*lane as usize];
            // The node's answer may have been lost.
            self.record_accepted(progress, *transaction as usize);
            progress.is_committed[*transaction as usize].store(true, Ordering::Relaxed);
            progress.committed.fetch_add(1, Ordering::Relaxed);
            by_node[*lane as usize % windows.len()] += 1;
            let sent = progress.sent_us[*transaction as usize].load(Ordering::Relaxed);
            latencies.push(now.saturating_sub(sent.saturating_sub(1)));
            self.last_commit_us.store(now, Ordering::Relaxed);
        }
        for (window, count) in windows.iter_mut().zip(by_node) {
            window.record(count, Instant::now());
        }
        *lock(&self.blocks) += 1;
        self.new_block.notify_all();
    }

    fn record_accepted(&self, progress: &LaneProgress, index: usize) {
        if !progress.is_accepted[index].swap(true, Ordering::Relaxed) {
            self.accepted.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Waits until more than `seen` blocks are recorded, but not beyond `end_us`.
    fn await_block(&self, seen: u64, end_us: u64) {
        let limit = Duration::from_micros(end_us.saturating_sub(self.now_us()));
        let blocks = lock(&self.blocks);
        drop(
            self.new_block
                .wait_timeout_while(blocks, limit, |blocks| *blocks == seen),
        );
    }

    /// Transactions that were accepted, but not committed yet.
    pub fn outstanding(&self) -> u64 {
        self.accepted().saturating_sub(self.committed_total())
    }

    /// The positions of the outstanding transactions of a lane.
    pub fn outstanding_in(&self, lane: usize) -> impl Iterator<Item = usize> {
        let progress = &self.lanes[lane];
        (0..progress.is_accepted.len()).filter(|&at| {
            progress.is_accepted[at].load(Ordering::Relaxed)
                && !progress.is_committed[at].load(Ordering::Relaxed)
        })
    }

    #[cfg(test)]
    pub fn accept_all(&self) {
        for progress in &self.lanes {
            (0..progress.is_accepted.len()).for_each(|at| self.record_accepted(progress, at));
        }
    }

    pub fn accepted(&self) -> u64 {
        self.accepted.load(Ordering::Relaxed)
    }

    pub fn committed_total(&self) -> u64 {
        lock(&self.latencies_us).len() as u64
    }

    pub fn accepted_of<'a>(
        &self,
        traffic: &'a TrafficPlan,
    ) -> impl Iterator<Item = &'a PlannedTransfer> {
        let flags = self.lanes.iter().flat_map(|lane| &lane.is_accepted);
        let all = traffic.lanes.iter().flatten().zip(flags);
        all.filter_map(|(transfer, flag)| flag.load(Ordering::Relaxed).then_some(transfer))
    }

    /// Time from the start to the last block with a transaction of this benchmark.
    pub fn last_commit(&self) -> Duration {
        Duration::from_micros(self.last_commit_us.load(Ordering::Relaxed))
    }

    /// Sorted latencies in microseconds.
    pub fn latencies(&self) -> Vec<u64> {
        let mut all = lock(&self.latencies_us).clone();
        all.sort_unstable();
        all
    }

    /// How many accounts stopped because a transaction was refused, by error code.
    pub fn rejected(&self) -> HashMap<String, u64> {
        lock(&self.rejected).clone()
    }
}

/// One lane in the thread that sends it.
struct LaneQueue<'a> {
    lane: &'a SignedLane,
    progress: &'a LaneProgress,
    /// Index of the next transaction to send.
    next: usize,
    /// A transaction was refused for good. Later ones depend on its nonce, so the lane stops.
    is_stopped: bool,
}

impl LaneQueue<'_> {
    fn has_more(&self) -> bool {
        !self.is_stopped && self.next < self.lane.len()
    }

    /// Returns the index of the next transaction, and records when it was first due or sent. A
    /// retry does not reset that time.
    fn take_next(&mut self, at_us: u64) -> usize {
        let sent = &self.progress.sent_us[self.next];
        let _ = sent.compare_exchange(0, at_us + 1, Ordering::Relaxed, Ordering::Relaxed);
        self.next += 1;
        self.next - 1
    }

    fn in_flight(&self) -> u64 {
        (self.next as u64).saturating_sub(self.progress.committed.load(Ordering::Relaxed))
    }

    fn has_room(&self, in_flight_max: u64) -> bool {
        self.has_more() && self.in_flight() < in_flight_max
    }
}

/// How many threads send to this many nodes, if there are enough lanes.
pub fn threads(plan: &Plan, nodes: usize) -> usize {
    match plan.rate {
        Some(_) => nodes,
        None => THREADS_MIN.next_multiple_of(nodes.max(1)),
    }
}

/// Sends through all nodes in parallel until the time is over or all transactions are sent.
pub fn run(clients: &[Client], lanes: &[SignedLane], tracker: &Tracker, plan: Plan) {
    let threads = threads(&plan, clients.len());
    let in_flight_max = LaneLayout::of(&plan, threads).in_flight_per_lane as u64;
    // A thread without lanes would not send its share of the rate.
    let count = threads.min(lanes.len()).max(1);
    let start_us = tracker.now_us();
    std::thread::scope(|scope| {
        for (index, client) in clients.iter().cycle().take(count).enumerate() {
            let queues: Vec<LaneQueue<'_>> = lanes
                .iter()
                .zip(&tracker.lanes)
                .skip(index)
                .step_by(count)
                .map(|(lane, progress)| LaneQueue {
                    lane,
                    progress,
                    next: 0,
                    is_stopped: false,
                })
                .collect();
            let node = index % clients.len();
            let share = WindowShare {
                node,
                threads: (count - node).div_ceil(clients.len()) as u64,
            };
            let worker = Worker {
                client,
                queues,
                tracker,
                start_us,
                cursor: 0,
                in_flight_max,
                share: plan.in_flight.is_none().then_some(share),
            };
            let schedule = plan.rate.map(|rate| Schedule {
                rate,
                count: count as u64,
                index: index as u64,
            });
            scope.spawn(move || worker.run(plan.load, schedule));
        }
    });
}

/// When the transactions of one thread are due: every `count`th transaction overall, starting with `index`.
#[derive(Clone, Copy)]
struct Schedule {
    rate: u64,
    count: u64,
    index: u64,
}

impl Schedule {
    /// Microseconds from the start to this thread's transaction `number`.
    fn due_us(self, number: u64) -> u64 {
        let overall = u128::from(number) * u128::from(self.count) + u128::from(self.index);
        u64::try_from(overall * 1_000_000 / u128::from(self.rate.max(1))).unwrap_or(u64::MAX)
    }
}

/// The threads that send through a node have equal parts of its window.
#[derive(Clone, Copy)]
struct WindowShare {
    node: usize,
    threads: u64,
}

struct Worker<'a> {
    client: &'a Client,
    queues: Vec<LaneQueue<'a>>,
    tracker: &'a Tracker,
    start_us: u64,
    cursor: usize,
    /// For each lane, without a rate.
    in_flight_max: u64,
    /// `None` if the user has said how many transactions are in flight.
    share: Option<WindowShare>,
}

impl Worker<'_> {
    fn run(mut self, load: Duration, schedule: Option<Schedule>) {
        let end_us = self.start_us + u64::try_from(load.as_micros()).unwrap_or(u64::MAX);
        let mut offered = 0;
        while self.tracker.now_us() < end_us && self.queues.iter().any(LaneQueue::has_more) {
            let blocks = *lock(&self.tracker.blocks);
            let batch = match schedule {
                None => self.closed_loop_batch(),
                Some(schedule) => self.open_loop_batch(schedule, &mut offered, end_us),
            };
            if batch.is_empty() && schedule.is_none() {
                // Only a block makes room. Polling would take the processor from the nodes.
                self.tracker.await_block(blocks, end_us);
            } else if batch.is_empty() || !self.send(&batch) {
                std::thread::sleep(RETRY_DELAY);
                if schedule.is_none() {
                    let retry_us = self.tracker.now_us() + REFUSED_DELAY_US;
                    self.tracker.await_block(blocks, retry_us.min(end_us));
                }
            }
        }
    }

    /// How many transactions the next request may have.
    fn room(&self) -> usize {
        let Some(WindowShare { node, threads }) = self.share else {
            return REQUEST_TRANSACTIONS_MAX;
        };
        let limit = lock(&self.tracker.windows)[node].limit().div_ceil(threads);
        let running = self.queues.iter().filter(|queue| !queue.is_stopped);
        let room = limit.saturating_sub(running.map(LaneQueue::in_flight).sum());
        usize::try_from(room)
            .unwrap_or(usize::MAX)
            .min(REQUEST_TRANSACTIONS_MAX)
    }

    /// As many transactions as the lanes may have in flight, taken from all lanes in turn.
    fn closed_loop_batch(&mut self) -> Vec<(usize, usize)> {
        let room = self.room();
        let mut batch = Vec::with_capacity(room);
        let now = self.tracker.now_us();
        for _ in 0..self.queues.len() {
            if batch.len() == room {
                break;
            }
            self.cursor = (self.cursor + 1) % self.queues.len();
            let queue = &mut self.queues[self.cursor];
            while queue.has_room(self.in_flight_max) && batch.len() < room {
                batch.push((self.cursor, queue.take_next(now)));
            }
        }
        batch
    }

    /// The transactions that are due. Waits for the next one if there are none.
    fn open_loop_batch(
        &mut self,
        schedule: Schedule,
        offered: &mut u64,
        end_us: u64,
    ) -> Vec<(usize, usize)> {
        let due = self.start_us + schedule.due_us(*offered);
        let now = self.tracker.now_us();
        if due > now {
            std::thread::sleep(Duration::from_micros(due.min(end_us).saturating_sub(now)));
        }
        let now = self.tracker.now_us();
        let mut batch = Vec::new();
        while batch.len() < REQUEST_TRANSACTIONS_MAX {
            let due = self.start_us + schedule.due_us(*offered);
            if due > now || due >= end_us {
                break;
            }
            let Some(position) = self.next_queue() else {
                break;
            };
            batch.push((position, self.queues[position].take_next(due)));
            *offered += 1;
        }
        batch
    }

    fn next_queue(&mut self) -> Option<usize> {
        for _ in 0..self.queues.len() {
            self.cursor = (self.cursor + 1) % self.queues.len();
            if self.queues[self.cursor].has_more() {
                return Some(self.cursor);
            }
        }
        None
    }

    /// Sends a batch. Transactions that the node refused for now are sent again later. Returns whether there were none of these.
    fn send(&mut self, batch: &[(usize, usize)]) -> bool {
        let bytes = |&(queue, index): &(usize, usize)| self.queues[queue].lane[index].1.as_slice();
        let body: Vec<&[u8]> = batch.iter().map(bytes).collect();
        let Ok(answers) = bulk::submit(self.client, &body, REQUEST_TIMEOUT) else {
            // It is unknown which transactions arrived, so all are sent again. Those that did arrive are then answered with a used nonce.
            for &(queue, index) in batch {
                self.rewind(queue, index);
            }
            return false;
        };
        let mut all_accepted = true;
        for (&(queue, index), answer) in batch.iter().zip(&answers) {
            all_accepted &= self.handle_answer(queue, index, answer);
        }
        all_accepted
    }

    /// Returns false if the transaction must be sent again.
    fn handle_answer(&mut self, queue: usize, index: usize, answer: &TransactionAnswer) -> bool {
        let code = answer.code.as_deref().unwrap_or_default();
        if matches!(
            code,
            "pool_full" | "sender_full" | "not_ready" | "not_stored" | "future_nonce" | "busy"
        ) {
            self.rewind(queue, index);
            return false;
        }
        let queue = &mut self.queues[queue];
        if !answer.is_rejected() || matches!(code, "stale_nonce" | "nonce_taken") {
            self.tracker.record_accepted(queue.progress, index);
        } else {
            *lock(&self.tracker.rejected).entry(code.into()).or_default() += 1;
            queue.is_stopped = true;
        }
        true
    }

    fn rewind(&mut self, queue: usize, index: usize) {
        self.queues[queue].next = self.queues[queue].next.min(index);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transaction_counts_once_whether_its_answer_or_its_block_comes_first() {
        let ids = [1, 2, 3].map(|byte| TxId([byte; 32]));
        let tracker = Tracker::new(&[ids.map(|id| (id, Vec::new())).to_vec()], 1);
        tracker.record_accepted(&tracker.lanes[0], 2);
        tracker.record_committed(&ids[..1]);
        assert_eq!((tracker.accepted(), tracker.outstanding()), (2, 1));
        tracker.record_accepted(&tracker.lanes[0], 0);
        tracker.record_committed(&ids[2..]);
        assert_eq!((tracker.accepted(), tracker.outstanding()), (2, 0));
    }

    #[test]
    fn without_blocks_only_the_first_window_is_sent() {
        let lane = |number: u8| {
            (0..32)
                .map(|at| (TxId([number ^ at; 32]), Vec::new()))
                .collect()
        };
        let lanes: Vec<SignedLane> = (0..=255).map(lane).collect();
        let tracker = Tracker::new(&lanes, 4);
        let queue = |(lane, progress)| LaneQueue {
            lane,
            progress,
            next: 0,
            is_stopped: false,
        };
        let mut worker = Worker {
            client: &Client::new("unused", "http://127.0.0.1:1"),
            queues: lanes.iter().zip(&tracker.lanes).map(queue).collect(),
            tracker: &tracker,
            start_us: 0,
            cursor: 0,
            in_flight_max: 32,
            share: Some(WindowShare {
                node: 0,
                threads: 1,
            }),
        };
        let sent: usize = (0..10).map(|_| worker.closed_loop_batch().len()).sum();
        assert_eq!(sent as u64, WINDOW_FIRST / 4);
    }

    #[test]
    fn all_threads_together_have_the_given_rate() {
        let due = |index, number| {
            Schedule {
                rate: 50,
                count: 4,
                index,
            }
            .due_us(number)
        };
        let all: Vec<u64> = (0..8).map(|n| due(n % 4, n / 4)).collect();
        assert_eq!(
            all,
            [0, 20_000, 40_000, 60_000, 80_000, 100_000, 120_000, 140_000]
        );
    }
}
