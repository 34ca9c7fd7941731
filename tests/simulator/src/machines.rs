//! How fast each node executes, and how much memory it has.
//!
//! A step runs at once, and then keeps its node busy for the time that its transactions and its
//! reads of the scratch file would have taken. What it has sent leaves when that time is over, its
//! timers start then, and what arrives meanwhile waits.

use super::{Event, Random, Simulation, World, sync::micros};
use ledger::{
    state::{
        State,
        tree::{StateMemory, Tree},
    },
    test_chain::state_memory,
};
use node_network::{NetworkInput, OWN_DELAY_MAX};
use replica::Stopwatch;
use std::{
    collections::VecDeque,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

#[derive(Clone, Copy, Debug, Default)]
pub struct Hardware {
    /// The time of a transaction. Beginning a block, and the root of an own one, take as long.
    pub transaction_us: u64,
    /// The time of one read of the scratch file.
    pub read_us: u64,
    /// The budget of memory. With one, the state is in pieces however small it is.
    pub memory: Option<u64>,
}

impl World {
    /// The hardware of each node, without end.
    pub(super) fn hardware(self) -> impl Iterator<Item = Hardware> {
        // A generator of its own, so that a seed has the same events with and without budgets.
        let mut random = Random::new(!self.seed);
        let has_budgets = random.chance(30);
        (0..).map(move |node| {
            let memory = random.pick(&[None, Some(0), Some(1 << 18), Some(1 << 22)]);
            if node + self.slow_nodes >= self.nodes && self.slow_nodes > 0 {
                self.slow_hardware
            } else {
                Hardware {
                    memory: memory.filter(|_| has_budgets),
                    ..Hardware::default()
                }
            }
        })
    }
}

/// Counts a node's work. Its replica reads it once for each transaction.
struct WorkMeter {
    hardware: Hardware,
    memory: Option<StateMemory>,
    readings: AtomicU64,
    /// The total when the machine became fast. Later work takes no time.
    final_us: OnceLock<u64>,
}

impl WorkMeter {
    fn total_us(&self) -> u64 {
        if let Some(final_us) = self.final_us.get() {
            return *final_us;
        }
        let reads = self
            .memory
            .as_ref()
            .map_or(0, |memory| memory.usage().reads);
        self.readings.load(Relaxed) * self.hardware.transaction_us + reads * self.hardware.read_us
    }
}

impl Stopwatch for WorkMeter {
    fn read(&self) -> Duration {
        self.readings.fetch_add(1, Relaxed);
        Duration::from_micros(self.total_us())
    }
}

pub(super) struct Machine {
    meter: Arc<WorkMeter>,
    /// The work before the current step. The simulation's own reads of a state take no time.
    work_before_us: u64,
    busy_until_us: u64,
    /// Each with the time of its arrival.
    waiting: VecDeque<(Event, u64)>,
}

impl Machine {
    pub fn new(hardware: Hardware) -> Self {
        let memory = hardware.memory.map(state_memory);
        let readings = AtomicU64::new(0);
        Self {
            meter: Arc::new(WorkMeter {
                hardware,
                memory,
                readings,
                final_us: OnceLock::new(),
            }),
            work_before_us: 0,
            busy_until_us: 0,
            waiting: VecDeque::new(),
        }
    }

    pub fn stopwatch(&self) -> Arc<dyn Stopwatch> {
        self.meter.clone()
    }

    /// A copy of a state within this machine's budget, and without the pieces of another one.
    pub fn load(&self, state: &State) -> State {
        let mut state = state.clone();
        if state.tree().memory().is_some() {
            let tree = Tree::build(state.tree().view().iter()).expect("sorted entries");
            state =
                State::from_parts(state.protocol_version(), state.height(), tree).expect("a state");
        }
        match &self.meter.memory {
            Some(memory) => state.within(memory),
            None => state,
        }
    }

    /// Lets further work take no time, also on the stopwatch with which the replica throttles slow calls.
    pub fn become_fast(&self) {
        let total_us = self.meter.total_us();
        self.meter.final_us.get_or_init(|| total_us);
    }

    pub fn begin_step(&mut self) {
        self.work_before_us = self.meter.total_us();
    }
}

impl Simulation {
    /// Keeps a node busy for the work of its step.
    pub(super) fn occupy(&mut self, node: usize) {
        let machine = &mut self.nodes[node].machine;
        let took_us = machine.meter.total_us() - machine.work_before_us;
        self.occupy_for(node, took_us);
        self.report.executing_ms += took_us / 1000;
    }

    pub(super) fn occupy_for(&mut self, node: usize, took_us: u64) {
        let machine = &mut self.nodes[node].machine;
        machine.busy_until_us = machine.busy_until_us.max(self.now_us) + took_us;
    }

    /// For how much longer a node is busy.
    pub(super) fn busy_us(&self, node: usize) -> u64 {
        self.nodes[node]
            .machine
            .busy_until_us
            .saturating_sub(self.now_us)
    }

    /// Queues an event if its node is busy. Returns the event to handle now, if any.
    pub(super) fn unless_busy(&mut self, event: Event) -> Option<Event> {
        let node = match event {
            Event::Resume(node) => return self.resume(node),
            Event::Arrive { to: node, .. }
            | Event::FromStranger(node, _)
            | Event::Timer { node, .. }
            | Event::Drive { node, .. }
            | Event::FromCore { node, .. }
            | Event::ReportPeers(node)
            | Event::ReportStatus { node, .. } => node,
            _ => return Some(event),
        };
        if self.nodes[node].machine.waiting.is_empty() {
            match self.busy_us(node) {
                0 => return Some(event),
                busy_us => self.schedule(busy_us, Event::Resume(node)),
            }
        }
        self.nodes[node]
            .machine
            .waiting
            .push_back((event, self.now_us));
        self.waiting_events += 1;
        None
    }

    fn resume(&mut self, node: usize) -> Option<Event> {
        let busy_us = self.busy_us(node);
        let waiting = &mut self.nodes[node].machine.waiting;
        let event = if busy_us == 0 {
            waiting.pop_front()
        } else {
            None
        };
        self.waiting_events -= usize::from(event.is_some());
        if !waiting.is_empty() {
            self.schedule(busy_us, Event::Resume(node));
        }
        let (event, arrived_us) = event?;
        if self.now_us > arrived_us + micros(OWN_DELAY_MAX) {
            // This input has no effects.
            let _ = self.step_core(node, NetworkInput::Overloaded);
        }
        Some(event)
    }
}
