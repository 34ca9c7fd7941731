//! Simulates a network of replicas in one thread.
//!
//! Everything follows from a seed, so each failure can be replayed. The simulation delays, loses and repeats messages. Nodes crash at any
//! disk operation and between any two effects, crash again while they restart, and lose their data. Two nodes can share a key, peers can
//! forge messages, and a validator can propose and vote at random.
//!
//! The simulation checks that
//! - no two nodes commit different blocks at the same height;
//! - no key signs two votes or proposals for the same height, round and step;
//! - no node loses a block that it reported as committed;
//! - all nodes end with the same state root;
//! - the pictures of waiting transactions are true.

mod clients;
mod crashes;
mod disk;
mod effects;
mod fetching;
mod malicious;
mod origin;
mod pictures;
mod random;
mod upgrades;
mod world;

pub use origin::{Origin, waiting_with};
pub use random::Random;
pub use world::{Report, Violation, World};

use disk::Disk;
use fetching::Fetch;
use ledger::{
    certificate::VoteKind,
    hash::{Address, BlockHash, Domain, Hash, Hasher, StateRoot, ValidatorSetHash},
    keys::SecretKey,
    protocol::{NEWEST, OLDEST},
    units::{Height, Nonce, Round, TimestampMs},
};
use node::replica::{
    ConsensusError, Effect, Input, Now, Replica,
    filter::MessageFilter,
    message::{CompactBlock, Message},
    signer::is_signed_for,
};
use pictures::Submissions;
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
};

/// Most blocks in one answer.
const BLOCKS_AT_ONCE: usize = 16;
/// Blocks from one picture to the next.
const SNAPSHOT_INTERVAL: u64 = 4;
/// Start of the simulated wall clock, in milliseconds since the Unix epoch.
const EPOCH_MS: u64 = 1_700_000_000_000;

enum Event {
    Deliver(usize, Input),
    Fetch {
        asker: usize,
        peer: usize,
        wanted: Fetch,
    },
    Restart(usize),
    AnnounceHead(usize),
    SendPayment,
    SendApprovals,
    Misbehave,
    ApproveUpgrade,
}

struct Node {
    key: SecretKey,
    disk: Disk,
    replica: Option<Replica>,
    filter: MessageFilter,
    /// Number of starts. A timer that was set before a restart does not fire after it.
    starts: u64,
    /// The last height that the node reported as committed.
    acknowledged: Height,
    /// The highest protocol version of its program.
    protocol_max: u32,
}

/// A validator can sign one message for each of these. `None` stands for a proposal.
type Position = (Address, Height, Round, Option<VoteKind>);

/// A network of replicas with simulated clocks, disks and connections.
pub struct Simulation {
    world: World,
    random: Random,
    origin: Origin,
    now_us: u64,
    sequence: u64,
    /// Times and sequence numbers of the scheduled events.
    queue: BinaryHeap<Reverse<(u64, u64)>>,
    /// Events by sequence number. For a timer the first value is the start count of its node.
    events: BTreeMap<u64, (u64, Event)>,
    nodes: Vec<Node>,
    committed: BTreeMap<Height, (BlockHash, StateRoot)>,
    /// Hashes of everything that validators signed.
    signed: BTreeMap<Position, Hash>,
    /// The validator set of the newest block.
    last_set: Option<ValidatorSetHash>,
    /// Blocks that the malicious validator can propose again, newest first.
    seen_blocks: Vec<CompactBlock>,
    client: SecretKey,
    client_nonce: Nonce,
    submissions: Submissions,
    trace: Hasher,
    report: Report,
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
        let protocol = world.upgrade_at.map_or(NEWEST, |_| OLDEST);
        let origin = Origin::genesis(world.nodes - world.joining, &client(), protocol);
        Self::start(world, origin)
    }

    /// Starts all nodes of a network that begins with `origin`.
    ///
    /// # Errors
    /// If a replica does not start.
    pub fn start(world: World, mut origin: Origin) -> Result<Self, Violation> {
        let waiting = std::mem::take(&mut origin.waiting);
        // The node that shares a key comes last, so that the index of every other node is that of its key.
        let nodes = world.nodes + usize::from(world.twin);
        let node = |i| Node {
            key: key(i % world.nodes),
            disk: Disk::new(origin.state.height()),
            replica: None,
            filter: MessageFilter::default(),
            starts: 0,
            acknowledged: Height::GENESIS,
            protocol_max: if world.outdated_node && i == 1 {
                OLDEST
            } else {
                NEWEST
            },
        };
        let nodes: Vec<Node> = (0..nodes).map(node).collect();
        let mut simulation = Self {
            random: Random::new(world.seed),
            origin,
            now_us: 0,
            sequence: 0,
            queue: BinaryHeap::new(),
            events: BTreeMap::new(),
            nodes,
            committed: BTreeMap::new(),
            signed: BTreeMap::new(),
            last_set: None,
            seen_blocks: Vec::new(),
            client: client(),
            client_nonce: Nonce(0),
            submissions: Submissions::default(),
            trace: Hasher::new(Domain::Genesis),
            report: Report::default(),
            world,
        };
        for i in 0..simulation.nodes.len() {
            simulation.restart(i)?;
            simulation.schedule(500_000, Event::AnnounceHead(i));
        }
        for (node, transaction) in waiting {
            let node = node % simulation.nodes.len();
            simulation.submit(node, transaction)?;
        }
        simulation.schedule(0, Event::SendPayment);
        if world.malicious {
            simulation.schedule(0, Event::Misbehave);
        }
        if world.joining > 0 {
            simulation.schedule(0, Event::SendApprovals);
        }
        if world.upgrade_at.is_some() {
            simulation.schedule(0, Event::ApproveUpgrade);
        }
        Ok(simulation)
    }

    /// Runs until all honest nodes have committed `height`.
    ///
    /// # Errors
    /// [`Violation`] if something happened that must never happen, or if `events_max` events were not enough.
    pub fn run(mut self, height: u64, events_max: u64) -> Result<Report, Violation> {
        let seed = self.world.seed;
        for _ in 0..events_max {
            let has_reached = |n: &Node| {
                n.replica
                    .as_ref()
                    .is_some_and(|r| r.state().height().0 >= height)
            };
            let honest = self
                .nodes
                .iter()
                .enumerate()
                .filter(|(i, _)| self.is_honest(*i));
            if honest.map(|(_, node)| node).all(has_reached) {
                self.check_pictures()?;
                return Ok(self.finish());
            }
            let Some(Reverse((at, sequence))) = self.queue.pop() else {
                break;
            };
            self.now_us = at;
            if let Some((starts, event)) = self.events.remove(&sequence) {
                self.handle(starts, event)?;
            }
        }
        let height_of = |n: &Node| n.replica.as_ref().map_or(0, |r| r.state().height().0);
        let heights = self.nodes.iter().map(height_of).collect();
        Err(Violation::Stalled {
            seed,
            events: events_max,
            heights,
        })
    }

    /// Whether a node is not malicious and does not share its key.
    fn is_honest(&self, node: usize) -> bool {
        !self.can_sign_twice(&self.nodes[node].key.address())
    }

    /// Whether a validator can sign conflicting messages: the first one, if it is malicious or its key runs on two nodes.
    fn can_sign_twice(&self, validator: &Address) -> bool {
        (self.world.twin || self.world.malicious) && *validator == self.nodes[0].key.address()
    }

    fn finish(mut self) -> Report {
        let honest = (0..self.nodes.len()).filter(|i| self.is_honest(*i));
        let heights = honest.filter_map(|i| Some(self.nodes[i].replica.as_ref()?.state().height()));
        let height = heights.min().unwrap_or_default();
        self.report.height = height.0;
        self.report.root = self
            .committed
            .get(&height)
            .map(|(_, root)| *root)
            .unwrap_or_default();
        self.report.elapsed_ms = self.now_us / 1000;
        self.report.trace = self.trace.finish();
        self.report
    }

    fn schedule(&mut self, after_us: u64, event: Event) {
        let starts = match &event {
            Event::Deliver(node, Input::Timer(_)) => self.nodes.get(*node).map_or(0, |n| n.starts),
            _ => 0,
        };
        self.sequence += 1;
        self.queue
            .push(Reverse((self.now_us + after_us, self.sequence)));
        self.events.insert(self.sequence, (starts, event));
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

    fn now(&self) -> Now {
        Now {
            unix: TimestampMs(EPOCH_MS + 1 + self.now_us / 1000),
        }
    }

    fn handle(&mut self, starts: u64, event: Event) -> Result<(), Violation> {
        match event {
            Event::Deliver(node, input) => {
                let is_timer = matches!(input, Input::Timer(_));
                if is_timer && self.nodes[node].starts != starts {
                    return Ok(());
                }
                self.report.messages += u64::from(!is_timer);
                if let Input::Message { message, .. } = &input
                    && !self.passes_filter(node, message)
                {
                    return Ok(());
                }
                self.step(node, input)
            }
            Event::Restart(node) => self.restart(node),
            Event::Fetch {
                asker,
                peer,
                wanted,
            } => self.answer_fetch(asker, peer, wanted),
            Event::AnnounceHead(node) => {
                self.schedule(500_000, Event::AnnounceHead(node));
                self.announce_head(node);
                self.announce_head_by_silent_peers(node);
                Ok(())
            }
            Event::SendPayment => self.send_payment(),
            Event::SendApprovals => self.send_approvals(),
            Event::ApproveUpgrade => self.approve_upgrade(),
            Event::Misbehave => {
                self.misbehave_again();
                Ok(())
            }
        }
    }

    /// Whether a message reaches the replica. The runtime of a real node filters messages in the same way.
    fn passes_filter(&mut self, node: usize, message: &Message) -> bool {
        let now = self.now();
        let Node {
            replica: Some(replica),
            filter,
            ..
        } = &mut self.nodes[node]
        else {
            return false;
        };
        let current = replica.state().height().next();
        let is_forged = match message {
            Message::Proposal(signed, compact) => !is_signed_for(&signed.proposal, compact),
            _ => false,
        };
        if self.world.unfiltered || is_forged || message.height() > current.next() {
            // The replica must handle these itself.
            return true;
        }
        let at = (current, replica.round());
        let wanted = filter.is_wanted(message, at, now);
        if wanted {
            filter.record_passed(message, at, now);
        }
        wanted
    }

    fn announce_head(&mut self, node: usize) {
        let peer = self.nodes[node].key.public_key();
        let Some(replica) = &self.nodes[node].replica else {
            return;
        };
        let height = replica.state().height();
        let block = replica
            .head()
            .map(|h| h.certificate.block)
            .unwrap_or_default();
        for other in (0..self.nodes.len()).filter(|o| *o != node) {
            self.send(
                other,
                &Input::PeerHead {
                    peer,
                    height,
                    block,
                    proven: true,
                },
            );
        }
    }

    /// Peers that never answer requests announce the newest head, which does exist.
    fn announce_head_by_silent_peers(&mut self, to: usize) {
        let Some((&height, &(block, _))) = self.committed.last_key_value() else {
            return;
        };
        for peer in 0..self.world.silent_peers {
            let input = Input::PeerHead {
                peer: key(2_000 + peer).public_key(),
                height,
                block,
                proven: true,
            };
            self.schedule(1, Event::Deliver(to, input));
        }
    }

    /// Sends over a network that delays, loses and repeats messages.
    fn send(&mut self, to: usize, input: &Input) {
        if self.is_from_own_key(to, input) {
            return;
        }
        if self.random.chance(self.world.loss_percent) {
            return;
        }
        let copies = 1 + u64::from(self.random.chance(self.world.duplicate_percent));
        for _ in 0..copies {
            let delay = 500 + self.random.below(self.world.delay_us_max);
            self.schedule(delay, Event::Deliver(to, input.clone()));
        }
    }

    /// Nodes that share a key do not hear each other: a node drops messages from its own key.
    fn is_from_own_key(&self, to: usize, input: &Input) -> bool {
        match input {
            Input::Message { from, .. } => self.nodes[to].key.public_key() == *from,
            _ => false,
        }
    }

    fn step(&mut self, node: usize, input: Input) -> Result<(), Violation> {
        self.let_act(node, |replica, now, disk| replica.step(input, now, disk))
    }

    /// Lets a replica do something, if it runs, and carries out its effects.
    fn let_act(
        &mut self,
        node: usize,
        act: impl FnOnce(&mut Replica, Now, &mut Disk) -> Result<Vec<Effect>, ConsensusError>,
    ) -> Result<(), Violation> {
        let now = self.now();
        let Node {
            disk,
            replica: Some(replica),
            ..
        } = &mut self.nodes[node]
        else {
            return Ok(());
        };
        match act(replica, now, disk) {
            Ok(effects) => self.apply_effects(node, effects),
            Err(error) => self.handle_error(node, &error),
        }
    }
}
