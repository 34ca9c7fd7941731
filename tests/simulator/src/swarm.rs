//! Chooses a whole world from a seed.
//!
//! Each kind of fault is left out of many worlds (swarm testing; Groce and others, 2012). With all
//! of them always on, one would hide another: a chain that crashes stop never gets to its upgrade.

use super::{Freezes, Hardware, Lies, Malice, Outage, Random, RelayFault, Topology, World};
use replica::mempool::Limits;

/// Small networks are chosen most. They are cheap, and one faulty validator weighs most in them.
const SIZES: [usize; 32] = [
    4, 4, 4, 4, 4, 4, 4, 4, 4, 4, 4, 4, 4, 4, 4, 4, 5, 5, 5, 6, 6, 7, 7, 7, 7, 7, 8, 9, 10, 11, 12,
    13,
];
/// In the last pattern, one validator of four decides alone.
const POWERS: [[u64; 4]; 8] = [
    [1; 4],
    [1; 4],
    [1; 4],
    [1; 4],
    [3, 2, 3, 2],
    [2, 2, 1, 2],
    [3, 1, 2, 1],
    [1, 1, 7, 1],
];
/// A mempool that a few seconds without blocks fill.
const SMALL_MEMPOOL: Limits = Limits {
    transactions_max: 12,
    bytes_max: 3_000,
    per_sender_max: 10,
};

impl World {
    /// The world of a seed.
    pub fn of_seed(seed: u64) -> Self {
        // The run itself draws from `seed`, and must not repeat these numbers.
        let random = &mut Random::new(Random::new(seed).number());
        let nodes = random.pick(&SIZES);
        let joining = if random.chance(50) {
            random.index(4).min(nodes - 4)
        } else {
            0
        };
        let mut world = Self {
            nodes,
            joining,
            faulty_blocks: 2 + random.below(14),
            faulty_ms: 4_000 + random.below(36_000),
            loss_percent: random.pick(&[0, 0, 0, 0, 1, 3, 10, 30]),
            duplicate_percent: random.pick(&[0, 0, 10]),
            delay_us_max: random.pick(&[1_000, 5_000, 20_000, 20_000, 200_000, 900_000]),
            partitions: random.chance(40),
            one_way_partitions: random.chance(40),
            slow_links: random.chance(40),
            drift_percent_max: random.pick(&[0, 0, 5, 50]),
            clock_jumps: random.chance(30),
            crash_every: random.pick(&[None, None, Some(10), Some(30), Some(80)]),
            blocks_kept: random.pick(&[None, None, Some(0), Some(2)]),
            transactions_per_second: random.pick(&[0, 1, 3, 10]),
            payments_conflict: random.chance(40),
            mempool: random.pick(&[Limits::default(), Limits::default(), SMALL_MEMPOOL]),
            forged_percent: random.pick(&[0, 0, 0, 50]),
            silent_peers: random.pick(&[0, 0, 0, 0, 3]),
            unfiltered: random.chance(25),
            upgrade_at: random.chance(25).then(|| random.below(6)),
            malice: Malice::random(random),
            faulty_ones_quit: random.chance(60),
            ..Self::calm(seed)
        };
        // A height takes more disk operations the more validators vote.
        world.crash_every = world.crash_every.map(|n| n * nodes as u64);
        world.powers = random.pick(&POWERS);
        world.choose_faulty_validators(random);
        world.programs = random.chance(30);
        world.slow_nodes = random.pick(&[0, 0, 0, 0, 0, 1, nodes / 2, nodes]);
        world.slow_hardware = Hardware {
            transaction_us: random.pick(&[1_000, 40_000, 300_000]),
            read_us: random.pick(&[100, 5_000]),
            memory: random.pick(&[None, Some(0), Some(1 << 18)]),
        };
        world.choose_sync(random);
        world.message_us = random.pick(&[0, 0, 0, 200]);
        // These draws choose nothing. Without them, the seeds that tests name would give other worlds.
        if random.chance(20) {
            random.pick(&[(); 3]);
        }
        world.choose_topology(random);
        world.freezes = random.chance(25).then(|| Freezes {
            first_node: 0,
            nodes: world.nodes,
            every_ms: random.pick(&[300, 1_000, 3_000]),
            lasts_ms: random.pick(&[400, 2_000, 6_000]),
        });
        world
    }

    fn choose_topology(&mut self, random: &mut Random) {
        let is_costly = self.nodes > 7 || self.slow_nodes == self.nodes;
        if is_costly || !random.chance(30) {
            return;
        }
        let followers = 1 + random.index(3);
        self.observers += followers;
        self.nodes += followers;
        self.topology = random.pick(&[
            Topology::Full,
            Topology::Random { degree: 1 },
            Topology::Random { degree: 2 },
            Topology::Sentries,
        ]);
        self.relay_fault = random.pick(&[
            None,
            Some(RelayFault::Silent),
            Some(RelayFault::Slow),
            Some(RelayFault::Lying),
        ]);
        // A sentry is its validator's only path.
        if self.topology != Topology::Sentries {
            self.faulty_relays = random.index(followers + 1);
        }
    }

    fn choose_sync(&mut self, random: &mut Random) {
        self.archive_percent = random.pick(&[0, 0, 30]);
        self.varied_settings = random.chance(80);
        self.slow_dials = random.chance(40);
        self.resent_percent = random.pick(&[0, 20]);
        self.lies = Lies::random(random);
        // Such a validator soon signs alone, so that older sets prove nothing. It must not be wiped.
        if self.wipe_percent == 0 && random.chance(40) {
            self.joining_power = 2 * self.genesis_powers().sum::<u64>() + 1;
        }
        // An outage needs many blocks, which are cheap only in a small network.
        if self.nodes <= 6 && random.chance(30) {
            let outage = Outage {
                from_height: random.pick(&[0, 0, 1, 2, 3, 5, 6]),
                blocks: 4 + random.below(10),
                validators: random.index(2),
                has_observers: true,
            };
            self.observers = random.index(3);
            self.nodes += self.observers;
            self.faulty_blocks = outage.from_height + outage.blocks + random.below(4);
            self.outage = Some(outage);
            // With programs, the whole state is read after each block.
            self.records = if self.programs { 0 } else { 1_500 };
        }
    }

    /// Shares out the faults that the validators tolerate, so that blocks must resume.
    fn choose_faulty_validators(&mut self, random: &mut Random) {
        for _ in 0..self.tolerated() {
            match random.below(10) {
                0..=3 => self.malicious += 1,
                4 | 5 => self.twin = true,
                6 | 7 => self.wipe_percent = 50,
                _ => self.outdated_node = self.upgrade_at.is_some(),
            }
        }
    }
}

impl Malice {
    fn random(random: &mut Random) -> Self {
        Self {
            honest_percent: random.pick(&[0, 0, 50, 100]),
            blocks_max: random.pick(&[1, 2, 4, 6]),
            votes_max: random.pick(&[0, 0, 2, 8]),
            echo_prevotes_percent: random.pick(&[0, 50, 100, 100]),
            echo_precommits_percent: random.pick(&[0, 0, 50, 100]),
            audiences: random.pick(&[1, 2, 2, 3]),
            held_us_max: random.pick(&[5_000, 100_000, 1_000_000]),
            every_us: random.pick(&[None, None, Some(700_000)]),
        }
    }
}
