//! Followers share the work of relaying, and do not slow the chain. All times are simulated.

#![allow(clippy::unwrap_used, reason = "failed tests panic")]

use simulator::{Load, LoadReport, Origin, RelayFault, Simulation, Topology, World, client};

const MBIT: u64 = 1_000_000;

fn run(world: World, load: Load) -> LoadReport {
    let origin = Origin::for_load(world.nodes - world.observers, &client());
    let simulation = Simulation::start(world, origin).unwrap();
    let report = simulation.run_load(load).unwrap();
    assert!(report.is_complete, "{report:?}");
    assert!(report.gap_ms_max <= 3_000, "{report:?}");
    report
}

#[test]
fn eight_followers_cost_a_validator_one_copy() {
    let report = run(World::with_followers(8, 2 * MBIT), Load::TRANSFERS);
    assert!(report.elapsed_ms <= 14_000, "{report:?}");
    assert!(report.lag_ms_max <= 5_000, "{report:?}");
    assert!(report.overhead_percent <= 150, "{report:?}");
}

#[test]
fn thirty_six_followers_cost_no_more() {
    let report = run(World::with_followers(36, 2 * MBIT), Load::TRANSFERS);
    assert!(report.elapsed_ms <= 16_000, "{report:?}");
    // The followers' uplinks are nearly full. One that loses its slot fetches blocks with what is
    // left, so the largest lag depends on the trees that form: 3.4 to 8.4 s for six seeds.
    assert!(report.lag_ms_max <= 9_000, "{report:?}");
    // A validator sends 215 bytes without followers, and 285 with eight. A second copy for
    // followers would make that 355.
    assert!(report.validator_bytes_per_transaction <= 350, "{report:?}");
    assert!(report.overhead_percent <= 160, "{report:?}");
}

#[test]
fn followers_keep_up_with_an_import_through_one_validator() {
    let import = Load {
        senders: 1,
        first_node: 0,
        transactions: 250,
        in_flight: 250,
        extra_bytes: 20_000,
        ..Load::TRANSFERS
    };
    let report = run(World::with_followers(8, 10 * MBIT), import);
    assert!(report.elapsed_ms <= 22_000, "{report:?}");
    assert!(report.lag_ms_max <= 5_000, "{report:?}");
    assert!(report.overhead_percent <= 120, "{report:?}");
}

#[test]
fn transactions_that_enter_at_followers_reach_each_node_once() {
    let load = Load {
        first_node: 4,
        ..Load::TRANSFERS
    };
    let report = run(World::with_followers(8, 10 * MBIT), load);
    assert!(report.lag_ms_max <= 5_000, "{report:?}");
    assert!(report.overhead_percent <= 160, "{report:?}");
}

#[test]
fn followers_that_reach_only_validators_get_what_is_left() {
    let world = World {
        topology: Topology::Followers { degree: 0 },
        ..World::with_followers(12, 2 * MBIT)
    };
    let report = run(world, Load::TRANSFERS);
    assert!(report.elapsed_ms <= 18_000, "{report:?}");
}

#[test]
fn sentries_relay_at_the_pace_of_their_links() {
    for first_node in [0, 4] {
        let world = World {
            topology: Topology::Sentries,
            ..World::with_followers(4, 2 * MBIT)
        };
        let load = Load {
            first_node,
            ..Load::TRANSFERS
        };
        let report = run(world, load);
        assert!(report.elapsed_ms <= 25_000, "{report:?}");
        assert!(report.overhead_percent <= 185, "{report:?}");
        assert_eq!(report.validator_reports, 4, "{report:?}");
    }
}

#[test]
fn faulty_relays_are_replaced() {
    for fault in [RelayFault::Silent, RelayFault::Slow, RelayFault::Lying] {
        let world = World {
            faulty_relays: 2,
            relay_fault: Some(fault),
            ..World::with_followers(8, 10 * MBIT)
        };
        // About 500 transfers a second, for 20 s.
        let load = Load {
            in_flight: 7,
            ..Load::TRANSFERS
        };
        let report = run(world, load);
        assert!(report.lag_ms_max <= 7_000, "{fault:?}: {report:?}");
    }
}
