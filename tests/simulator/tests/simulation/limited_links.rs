//! More load or less bandwidth never stops the chain. All times are simulated.

#![allow(clippy::unwrap_used, reason = "failed tests panic")]

use simulator::{Bandwidth, Load, LoadReport, Origin, Simulation, World, client};

const MBIT: u64 = 1_000_000;
const TRANSFERS: Load = Load::TRANSFERS;
/// 5 MB through one node, all at once.
const IMPORT: Load = Load {
    senders: 1,
    first_node: 0,
    transactions: 250,
    in_flight: 250,
    extra_bytes: 20_000,
    ..Load::TRANSFERS
};

fn world(bandwidth: Bandwidth) -> World {
    World {
        bandwidth,
        delay_us_max: 1,
        transactions_per_second: 0,
        ..World::calm(1)
    }
}

/// Runs a load, and checks what holds on all links.
fn run(world: World, load: Load) -> LoadReport {
    let origin = Origin::for_load(world.nodes, &client());
    let simulation = Simulation::start(world, origin).unwrap();
    let report = simulation.run_load(load).unwrap();
    assert!(report.is_complete, "{report:?}");
    assert!(report.gap_ms_max <= 3_000, "{report:?}");
    assert!(report.payment_ms_max <= 3_000, "{report:?}");
    assert!(report.pictures >= 1, "{report:?}");
    assert_eq!(
        report.reports,
        report.pictures * world.nodes as u64,
        "{report:?}"
    );
    report
}

#[test]
fn an_import_takes_little_longer_than_the_link_needs() {
    let report = run(world(Bandwidth::Uplinks(10 * MBIT)), IMPORT);
    assert!(report.elapsed_ms <= 15_000, "{report:?}");
    assert!(report.overhead_percent <= 135, "{report:?}");
}

#[test]
fn a_slow_link_carries_about_a_thousand_transfers_a_second() {
    let report = run(world(Bandwidth::Uplinks(2 * MBIT)), TRANSFERS);
    assert!(report.elapsed_ms <= 11_500, "{report:?}");
    assert!(report.overhead_percent <= 160, "{report:?}");
}

#[test]
fn a_distant_link_is_filled() {
    let world = World {
        delay_us_min: 50_000,
        ..world(Bandwidth::Uplinks(10 * MBIT))
    };
    let report = run(world, IMPORT);
    assert!(report.elapsed_ms <= 16_000, "{report:?}");
    assert!(report.overhead_percent <= 115, "{report:?}");
}

#[test]
fn large_transactions_cross_the_link_between_two_sites() {
    let load = Load {
        transactions: 4,
        extra_bytes: 240_000,
        ..IMPORT
    };
    let report = run(world(Bandwidth::TwoSites(5 * MBIT)), load);
    assert!(report.elapsed_ms <= 5_000, "{report:?}");
    assert!(report.overhead_percent <= 120, "{report:?}");
}

#[test]
fn a_slow_validator_does_not_hold_up_the_fast_ones() {
    let load = Load {
        senders: 3,
        first_node: 0,
        transactions: 150,
        in_flight: 10,
        extra_bytes: 20_000,
        ..Load::TRANSFERS
    };
    let world = World {
        delay_us_min: 20_000,
        ..world(Bandwidth::LastDownlink(2 * MBIT))
    };
    let origin = Origin::for_load(world.nodes, &client());
    let simulation = Simulation::start(world, origin).unwrap();
    let report = simulation.run_load(load).unwrap();
    // Its link needs 36 s for this load. Meanwhile it can neither vote nor report.
    assert!(report.elapsed_ms <= 9_000, "{report:?}");
    assert!(report.overhead_percent <= 100, "{report:?}");
}

#[test]
fn a_slow_uplink_carries_its_own_load() {
    let load = Load {
        transactions: 1_500,
        ..TRANSFERS
    };
    let report = run(world(Bandwidth::LastUplink(2 * MBIT)), load);
    assert!(report.elapsed_ms <= 7_500, "{report:?}");
}

#[test]
fn ten_validators_share_their_links() {
    let world = World {
        nodes: 10,
        ..world(Bandwidth::Uplinks(10 * MBIT))
    };
    let load = Load {
        senders: 10,
        first_node: 0,
        transactions: 100,
        in_flight: 100,
        extra_bytes: 5_000,
        ..Load::TRANSFERS
    };
    let report = run(world, load);
    assert!(report.elapsed_ms <= 6_000, "{report:?}");
    assert!(report.overhead_percent <= 125, "{report:?}");
}

#[test]
fn fast_blocks_do_not_close_a_picture_before_a_long_report_has_passed_a_slow_link() {
    let load = Load {
        transactions: 2_000,
        in_flight: 2_000,
        ..TRANSFERS
    };
    run(world(Bandwidth::LastUplink(MBIT)), load);
}
