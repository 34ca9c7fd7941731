//! Measures the honest nodes: the speed of the chain, its longest pause, and the use of memory, processors and logs.

use crate::{pause::pause, testnet::Node, validator::lock};
use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

const QUERY_EVERY: Duration = Duration::from_millis(100);

/// The measurements of one phase of a run.
#[derive(Clone, Debug)]
pub struct Phase {
    pub name: &'static str,
    pub blocks_per_second: f64,
    /// The longest time without a new block.
    pub standstill: Duration,
    /// Peak memory of each node in bytes; `None` if the node's process has ended.
    pub memory: Vec<(String, Option<u64>)>,
    /// Number of processors that all nodes together kept busy.
    pub cpus: f64,
    /// How much all nodes together wrote to their logs.
    pub log_bytes_per_second: f64,
}

/// Threads that monitor the nodes. Dropping this stops them.
pub struct Monitor {
    nodes: Vec<Node>,
    seen: Arc<Mutex<Observations>>,
    stop: Arc<AtomicBool>,
}

struct Observations {
    heights: Vec<u64>,
    /// The height that half of the nodes have reached.
    height: u64,
    grew_at: Instant,
    standstill: Duration,
    memory: Vec<u64>,
}

impl Observations {
    fn set_height(&mut self, node: usize, height: u64) {
        self.heights[node] = height;
        let mut sorted = self.heights.clone();
        sorted.sort_unstable();
        let median = sorted[sorted.len() / 2];
        if median > self.height {
            self.standstill = self.standstill.max(self.grew_at.elapsed());
            self.height = median;
            self.grew_at = Instant::now();
        }
    }
}

impl Monitor {
    pub fn start(nodes: Vec<Node>) -> Self {
        let seen = Arc::new(Mutex::new(Observations {
            heights: vec![0; nodes.len()],
            height: 0,
            grew_at: Instant::now(),
            standstill: Duration::ZERO,
            memory: vec![0; nodes.len()],
        }));
        let stop = Arc::new(AtomicBool::new(false));
        for (index, node) in nodes.iter().cloned().enumerate() {
            let (seen, stop) = (Arc::clone(&seen), Arc::clone(&stop));
            std::thread::spawn(move || {
                while !stop.load(Ordering::Relaxed) {
                    let height = node.height();
                    let memory = node.memory().unwrap_or(0);
                    let mut seen = lock(&seen);
                    if let Some(height) = height {
                        seen.set_height(index, height);
                    }
                    seen.memory[index] = seen.memory[index].max(memory);
                    drop(seen);
                    pause(QUERY_EVERY);
                }
            });
        }
        Self { nodes, seen, stop }
    }

    /// Waits for `time`, and returns what was measured meanwhile.
    pub fn measure(&self, name: &'static str, time: Duration) -> Phase {
        let log_bytes = || self.nodes.iter().map(Node::log_bytes).sum::<u64>();
        let cpu_seconds = || self.nodes.iter().filter_map(Node::cpu_seconds).sum::<f64>();
        let (begun, log_before, cpu_before) = (Instant::now(), log_bytes(), cpu_seconds());
        let first = {
            let mut seen = lock(&self.seen);
            seen.standstill = Duration::ZERO;
            seen.grew_at = begun;
            seen.memory.fill(0);
            seen.height
        };
        pause(time);
        let seconds = begun.elapsed().as_secs_f64();
        let log_bytes_per_second = log_bytes().saturating_sub(log_before) as f64 / seconds;
        let seen = lock(&self.seen);
        let memory = self.nodes.iter().zip(&seen.memory).map(|(node, most)| {
            let is_running = node.memory().is_some();
            (node.name.clone(), is_running.then_some(*most))
        });
        Phase {
            name,
            blocks_per_second: (seen.height - first) as f64 / seconds,
            standstill: seen.standstill.max(seen.grew_at.elapsed()),
            memory: memory.collect(),
            cpus: (cpu_seconds() - cpu_before).max(0.0) / seconds,
            log_bytes_per_second,
        }
    }
}

impl Drop for Monitor {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}
