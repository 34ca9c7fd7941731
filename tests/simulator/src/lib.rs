//! Simulates a network of replicas in one thread.
//!
//! Everything follows from a seed, so each failure can be replayed. `docs/internals/reliability.md` lists the
//! faults and the checks.
//!
//! - The world: `world` has the settings, `topology` the links, `swarm` chooses them from a seed, `findings` runs many.
//! - A node: `effects` drives its replica and `sync` its state machines of sync, beside `disk`,
//!   `clocks`, `machines`, `fetching`, `answers` and `snapshots`. All that it sends goes through `network` and
//!   `bandwidth`, as its network core decides (`driver`, `connections`, `envelopes`).
//! - What happens to it: `clients`, `load`, `programs`, `upgrades`, `partitions`, `crashes`,
//!   `freezes`, `malicious`, `lies` and `relays`.
//! - The checks: `chain`, `accepted`, `statuses`, `pictures` and `recovery`.

mod accepted;
mod answers;
mod bandwidth;
mod chain;
mod clients;
mod clocks;
mod connections;
mod crashes;
mod disk;
mod driver;
mod effects;
mod envelopes;
mod fetching;
mod findings;
mod freezes;
mod lies;
mod load;
mod machines;
mod malicious;
mod network;
mod origin;
mod outcome;
mod partitions;
mod pictures;
mod programs;
mod random;
mod recovery;
mod relays;
mod snapshots;
mod statuses;
mod swarm;
mod sync;
mod topology;
mod upgrades;
mod world;

pub use bandwidth::Bandwidth;
pub use findings::{Failure, Findings, run_seed};
pub use freezes::Freezes;
pub use lies::Lies;
pub use load::{Load, LoadReport};
pub use machines::Hardware;
pub use origin::{Origin, waiting_with};
pub use outcome::{RunSummary, Violation};
pub use programs::SAMPLE_PROGRAM;
pub use random::Random;
pub use relays::RelayFault;
pub use topology::Topology;
pub use world::{Malice, Outage, World};

use accepted::Accepted;
use bandwidth::Bottleneck;
use chain::{Choice, Position};
use clocks::Clock;
use disk::Disk;
use driver::Driver;
use envelopes::SentTransactions;
use ledger::{
    block::CommittedBlock,
    hash::{Address, Domain, Hasher},
    keys::{PublicKey, SecretKey},
    protocol::{NEWEST, OLDEST},
    transaction::VerifiedTransaction,
    units::Height,
};
use load::LoadProgress;
use machines::Machine;
use network::{Link, Packet};
use node_network::NetworkInput;
use pictures::Submissions;
use recovery::Progress;
use replica::{
    Input, Now, Replica, Timer, filter::MessageFilter, message::CompactBlock,
    signature_cache::SignatureCache, status::StatusTable,
};
use snapshots::ChainArchive;
use statuses::StatusRecord;
use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};
use sync::{NodeSettings, SyncProcess};

/// Blocks from one picture to the next.
const SNAPSHOT_INTERVAL: u64 = 4;
/// Start of the simulated wall clock, in milliseconds since the Unix epoch.
const EPOCH_MS: u64 = 1_700_000_000_000;
/// More scheduled packets and timers than this show that they multiply.
const EVENTS_MAX: usize = 100_000;
/// A large network may have this many for each pair of nodes.
const EVENTS_PER_PAIR_MAX: usize = 16;

enum Event {
    Arrive {
        from: usize,
        to: usize,
        packet: Packet,
    },
    FromStranger(usize, Input),
    /// A bottleneck is free again.
    SendSegment(usize),
    Timer {
        node: usize,
        started: u64,
        timer: Timer,
    },
    Drive {
        node: usize,
        started: u64,
        input: NetworkInput,
    },
    FromCore {
        node: usize,
        started: u64,
        input: Input,
    },
    GiveUpAnswer {
        node: usize,
        ticket: u64,
    },
    ReportPeers(usize),
    ReportStatus {
        node: usize,
        started: u64,
    },
    /// A busy node may be free for the next event that waits.
    Resume(usize),
    /// A tick is void unless it is the last one that the node has scheduled.
    SyncTick {
        node: usize,
        number: u64,
    },
    BackfillTick {
        node: usize,
        number: u64,
    },
    BeginOutage,
    Restart(usize),
    SendPayment,
    SendApprovals,
    ApproveFees,
    ApproveUpgrade,
    Misbehave,
    ChangeLinks,
    JumpClocks,
    Freeze,
    EndFaults,
}

struct Node {
    key: SecretKey,
    public_key: PublicKey,
    address: Address,
    disk: Disk,
    clock: Clock,
    machine: Machine,
    settings: NodeSettings,
    /// `None` while the node is down.
    process: Option<SyncProcess>,
    /// Also `None` while the node decides what to start from.
    replica: Option<Replica>,
    statuses: StatusTable,
    filter: MessageFilter,
    driver: Driver,
    /// The number of its last start. Timers and requests from before it are void.
    started: u64,
    /// The last height that the node reported as committed.
    acknowledged: Height,
    /// The highest protocol version of its program.
    protocol_max: u32,
    /// Its approval of the upgrade, once it has signed one.
    approval: Option<VerifiedTransaction>,
}

impl Node {
    fn new(key: SecretKey, origin: &Origin, protocol_max: u32, hardware: Hardware) -> Self {
        let machine = Machine::new(hardware);
        Self {
            public_key: key.public_key(),
            address: key.address(),
            driver: Driver::new(&key, origin.chain),
            key,
            disk: Disk::new(origin, &machine),
            machine,
            clock: Clock::TRUE,
            replica: None,
            settings: NodeSettings::default(),
            process: None,
            statuses: StatusTable::default(),
            filter: MessageFilter::default(),
            started: 0,
            acknowledged: Height::GENESIS,
            protocol_max,
            approval: None,
        }
    }
}

/// A network of replicas with simulated clocks, disks and links.
pub struct Simulation {
    world: World,
    random: Random,
    origin: Origin,
    now_us: u64,
    /// The last number that an event, a request or a start got.
    sequence: u64,
    /// The scheduled events, by time and number.
    events: BTreeMap<(u64, u64), Box<Event>>,
    /// The malicious nodes come first, then the one whose key runs twice. Its twin comes last, so
    /// that the index of every other node is that of its key.
    nodes: Vec<Node>,
    nodes_by_key: BTreeMap<PublicKey, Vec<usize>>,
    /// The events that wait at busy nodes.
    waiting_events: usize,
    /// By sender and receiver: whether the topology has a link, and its present state.
    cables: Vec<Vec<bool>>,
    links: Vec<Vec<Link>>,
    bottlenecks: BTreeMap<usize, Bottleneck>,
    /// `None` unless [`Simulation::run_load`] runs.
    load: Option<LoadProgress>,
    /// The first block that any node has written at each height.
    chain: BTreeMap<Height, Arc<CommittedBlock>>,
    /// Everything that honest validators have signed.
    signed: BTreeMap<Position, Choice>,
    /// Blocks that malicious validators can propose again, newest first.
    seen_blocks: Vec<CompactBlock>,
    /// All replicas share it, so that no vote is verified twice.
    signatures: SignatureCache,
    sent_transactions: SentTransactions,
    client: SecretKey,
    submissions: Submissions,
    accepted: Accepted,
    statuses: StatusRecord,
    archive: ChainArchive,
    progress: Progress,
    trace: Hasher,
    report: RunSummary,
}

fn key(index: usize) -> SecretKey {
    let mut seed = [0x5A; 32];
    seed[..8].copy_from_slice(&(index as u64).to_be_bytes());
    SecretKey::from_seed(seed)
}

/// The key of the client that makes payments.
pub fn client() -> SecretKey {
    key(1_000)
}

impl Simulation {
    /// Starts all nodes of a new network.
    ///
    /// # Errors
    /// If a replica does not start.
    pub fn new(world: World) -> Result<Self, Violation> {
        Self::start(world, Origin::of_world(&world))
    }

    /// Starts all nodes of a network that begins with `origin`.
    ///
    /// # Errors
    /// If a replica does not start.
    pub fn start(world: World, mut origin: Origin) -> Result<Self, Violation> {
        let waiting = std::mem::take(&mut origin.waiting);
        let keys = (0..world.nodes).chain(world.twin.then_some(world.malicious));
        let node = |(i, hardware)| {
            let is_outdated = world.outdated_node && i == world.dishonest();
            Node::new(
                key(i),
                &origin,
                if is_outdated { OLDEST } else { NEWEST },
                hardware,
            )
        };
        let mut simulation = Self {
            random: Random::new(world.seed),
            now_us: 0,
            sequence: 0,
            events: BTreeMap::new(),
            nodes: keys.zip(world.hardware()).map(node).collect(),
            nodes_by_key: BTreeMap::new(),
            waiting_events: 0,
            cables: world.cables(),
            links: Vec::new(),
            bottlenecks: BTreeMap::new(),
            load: None,
            chain: BTreeMap::new(),
            signed: BTreeMap::new(),
            seen_blocks: Vec::new(),
            signatures: SignatureCache::new(origin.chain),
            sent_transactions: SentTransactions::new(),
            client: client(),
            submissions: Submissions::default(),
            accepted: Accepted::default(),
            statuses: StatusRecord::default(),
            archive: ChainArchive::default(),
            progress: Progress::default(),
            trace: Hasher::new(Domain::Genesis),
            report: RunSummary::default(),
            origin,
            world,
        };
        for (index, node) in simulation.nodes.iter().enumerate() {
            simulation
                .nodes_by_key
                .entry(node.public_key)
                .or_default()
                .push(index);
        }
        simulation.links = simulation.good_links();
        simulation.let_clocks_drift();
        for i in 0..simulation.nodes.len() {
            simulation.nodes[i].settings = NodeSettings::choose(&world, &mut simulation.random);
            // The first start waits for no offers, so that clients can submit at once.
            simulation.start_process(i);
            simulation.start_replica(i)?;
        }
        simulation.schedule_outage();
        for (node, transaction) in waiting {
            let node = node % simulation.nodes.len();
            simulation.submit(node, transaction)?;
        }
        for event in [
            Event::SendPayment,
            Event::SendApprovals,
            Event::ApproveFees,
            Event::ApproveUpgrade,
            Event::Misbehave,
            Event::ChangeLinks,
            Event::JumpClocks,
        ] {
            simulation.schedule(0, event);
        }
        if let Some(freezes) = world.freezes {
            simulation.schedule(freezes.every_ms * 1_000, Event::Freeze);
        }
        Ok(simulation)
    }

    /// Runs with faults that never end, until all honest nodes have committed `height`.
    ///
    /// # Errors
    /// [`Violation`] if something happened that must never happen, or if `events_max` events were not enough.
    pub fn run(mut self, height: u64, events_max: u64) -> Result<RunSummary, Violation> {
        let height_of = |n: &Node| n.replica.as_ref().map_or(0, |r| r.state().height().0);
        for _ in 0..events_max {
            if self.honest().all(|i| height_of(&self.nodes[i]) >= height) {
                return self.finish();
            }
            self.handle_next()?;
        }
        Err(Violation::Stalled {
            seed: self.world.seed,
            events: events_max,
            heights: self.nodes.iter().map(height_of).collect(),
        })
    }

    fn finish(mut self) -> Result<RunSummary, Violation> {
        self.check_pictures()?;
        self.check_all_statuses()?;
        let heights = self.honest().map(|i| self.nodes[i].disk.height());
        let height = heights.min().unwrap_or_default();
        let root = self.chain.get(&height).map(|c| c.block.header.state_root);
        Ok(RunSummary {
            height: height.0,
            root: root.unwrap_or_default(),
            elapsed_ms: self.now_us / 1000,
            trace: self.trace.finish(),
            ..self.report
        })
    }

    fn handle_next(&mut self) -> Result<(), Violation> {
        // The client's next payment is always scheduled.
        let Some(((at_us, _), event)) = self.events.pop_first() else {
            return Err(self.unexpected(0, "nothing is scheduled".into()));
        };
        self.now_us = at_us;
        if self.events.len() + self.waiting_events
            > EVENTS_MAX.max(EVENTS_PER_PAIR_MAX * self.nodes.len().pow(2))
        {
            let seed = self.world.seed;
            return Err(Violation::Flood { seed });
        }
        let Some(event) = self.unless_busy(*event) else {
            return Ok(());
        };
        match event {
            Event::Arrive { from, to, packet } => self.receive(from, to, packet)?,
            Event::FromStranger(node, input) => self.step_filtered(node, input)?,
            Event::SendSegment(bottleneck) => self.send_segment(bottleneck),
            Event::Timer { node, started, .. } if self.nodes[node].started != started => {}
            Event::Timer { node, timer, .. } => self.step(node, Input::Timer(timer))?,
            Event::Drive { node, started, .. } if self.nodes[node].started != started => {}
            Event::Drive { node, input, .. } => self.drive(node, input)?,
            Event::FromCore { node, started, .. } if self.nodes[node].started != started => {}
            Event::FromCore { node, input, .. } => self.step(node, input)?,
            Event::GiveUpAnswer { node, ticket } => self.give_up_answer(node, ticket),
            Event::ReportPeers(node) => self.report_peers(node)?,
            Event::ReportStatus { node, started } => self.report_status(node, started)?,
            Event::Resume(_) => {}
            Event::SyncTick { node, number } => self.tick_sync(node, number)?,
            Event::BackfillTick { node, number } => self.tick_backfill(node, number)?,
            Event::BeginOutage => self.begin_outage(),
            Event::Restart(node) => self.restart(node)?,
            Event::SendPayment => self.send_payment()?,
            Event::SendApprovals => self.send_approvals()?,
            Event::ApproveFees => self.approve_fees()?,
            Event::ApproveUpgrade => self.approve_upgrade()?,
            Event::Misbehave => self.misbehave_again(),
            Event::ChangeLinks => self.change_links_again()?,
            Event::JumpClocks => self.jump_clocks(),
            Event::Freeze => self.freeze_again(),
            Event::EndFaults => self.end_faults(),
        }
        Ok(())
    }

    fn schedule(&mut self, after_us: u64, event: Event) {
        let at = (self.now_us + after_us, self.next_number());
        self.events.insert(at, Box::new(event));
    }

    const fn next_number(&mut self) -> u64 {
        self.sequence += 1;
        self.sequence
    }

    /// Whether a node is not malicious and does not share its key.
    fn is_honest(&self, node: usize) -> bool {
        self.honest().contains(&node)
    }

    fn honest(&self) -> std::ops::Range<usize> {
        self.world.dishonest()..self.world.nodes
    }

    fn others(&self, node: usize) -> impl Iterator<Item = usize> + use<> {
        (0..self.nodes.len()).filter(move |other| *other != node)
    }

    /// What the wall clock of a node shows.
    fn now(&self, node: usize) -> Now {
        self.nodes[node].clock.read(self.now_us)
    }

    /// The monotonic clock of all nodes.
    const fn elapsed(&self) -> Duration {
        Duration::from_micros(self.now_us)
    }

    fn add_to_trace(&mut self, bytes: &[u8]) {
        let time = self.now_us.to_be_bytes();
        self.trace = self
            .trace
            .clone()
            .chain(time)
            .chain((bytes.len() as u64).to_be_bytes())
            .chain(bytes);
    }

    /// Writes a line to the world's log, if it has one.
    fn note(&self, what: fmt::Arguments<'_>) {
        if let Some(log) = self.world.log {
            let ms = self.now_us / 1000;
            let us = self.now_us % 1000;
            log(format_args!("{ms:>7}.{us:03} ms  {what}"));
        }
    }

    const fn unexpected(&self, node: usize, what: String) -> Violation {
        Violation::Unexpected {
            seed: self.world.seed,
            node,
            what,
        }
    }
}
