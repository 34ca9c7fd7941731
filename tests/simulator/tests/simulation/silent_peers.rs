//! A peer that freezes or runs out of processor time delays only itself. Each seed gives other
//! sizes, distances and faults. All times are simulated.

#![allow(clippy::unwrap_used, reason = "failed tests panic")]

use simulator::{
    Freezes, Hardware, Load, LoadReport, Origin, Random, Simulation, Topology, World, client,
};

const MBIT: u64 = 1_000_000;
/// About 300 transfers a second, for 12 s.
const STEADY: Load = Load {
    transactions: 960,
    per_second: 80,
    ..Load::TRANSFERS
};

fn run(world: World, load: Load) -> LoadReport {
    let origin = Origin::for_load(world.nodes - world.observers, &client());
    let simulation = Simulation::start(world, origin).unwrap();
    let report = simulation.run_load(load).unwrap();
    assert!(report.is_complete, "seed {}: {report:?}", world.seed);
    report
}

fn with_followers(seed: u64, followers: usize, uplink: u64) -> World {
    World {
        seed,
        delay_us_min: Random::new(seed).pick(&[500, 2_000, 10_000]),
        ..World::with_followers(followers, uplink)
    }
}

#[test]
fn frozen_followers_delay_the_others_by_a_second_at_most() {
    for seed in 1..=6 {
        let random = &mut Random::new(seed);
        let frozen = 2 + random.index(7);
        let world = World {
            freezes: Some(Freezes {
                first_node: 8,
                nodes: frozen,
                every_ms: 1_500 + random.below(1_000),
                lasts_ms: 2_000 + random.below(6_000),
            }),
            ..with_followers(seed, 4 + frozen, 10 * MBIT)
        };
        let load = Load {
            first_node: random.pick(&[0, 4]),
            ..STEADY
        };
        let report = run(world, load);
        assert!(report.lag_ms_max <= 1_000, "seed {seed}: {report:?}");
    }
}

#[test]
fn the_second_sentry_takes_over_from_a_frozen_one() {
    for seed in 1..=6 {
        let random = &mut Random::new(seed);
        let world = World {
            topology: Topology::SentryPairs,
            freezes: Some(Freezes {
                first_node: random.pick(&[4, 8]),
                nodes: 4,
                every_ms: 3_000 + random.below(2_000),
                lasts_ms: 4_000 + random.below(20_000),
            }),
            ..with_followers(seed, 12, 10 * MBIT)
        };
        let load = Load {
            first_node: random.pick(&[0, 12]),
            ..STEADY
        };
        let report = run(world, load);
        assert!(report.wait_ms_max <= 2_000, "seed {seed}: {report:?}");
        assert!(report.lag_ms_max <= 2_000, "seed {seed}: {report:?}");
    }
}

#[test]
fn followers_that_run_out_of_processor_time_do_not_slow_the_chain() {
    for seed in 1..=4 {
        let random = &mut Random::new(seed);
        let followers = random.pick(&[8, 16, 24]);
        let world = World {
            slow_nodes: followers,
            slow_hardware: Hardware {
                transaction_us: random.pick(&[2_000, 3_000, 5_000]),
                ..Hardware::default()
            },
            ..with_followers(seed, followers, 2 * MBIT)
        };
        let load = Load {
            transactions: 2_800,
            per_second: 140,
            ..Load::TRANSFERS
        };
        let report = run(world, load);
        assert!(report.wait_ms_max <= 1_200, "seed {seed}: {report:?}");
    }
}
