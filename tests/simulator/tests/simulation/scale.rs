//! Many validators, and distant ones. All times are simulated.

#![allow(clippy::unwrap_used, reason = "failed tests panic")]

use simulator::{Load, LoadReport, Origin, Outage, Simulation, World, client};

/// A thousand transactions are pending when the picture is taken.
const LOAD: Load = Load {
    senders: 4,
    transactions: 1_500,
    in_flight: 250,
    extra_bytes: 0,
};

/// Runs the load over distant links. `failing` validators stop for good after the third block.
fn run(validators: usize, observers: usize, failing: usize, message_us: u64) -> LoadReport {
    let world = World {
        nodes: validators + observers,
        observers,
        delay_us_min: 60_000,
        delay_us_max: 40_000,
        message_us,
        transactions_per_second: 0,
        outage: Some(Outage {
            from_height: 3,
            blocks: 1 << 32,
            validators: failing,
            has_observers: false,
        }),
        ..World::calm(1)
    };
    let simulation = Simulation::start(world, Origin::for_load(validators, &client())).unwrap();
    let report = simulation.run_load(LOAD).unwrap();
    assert!(report.is_complete, "{report:?}");
    assert_eq!(
        (report.pictures, report.validator_reports),
        (1, (validators - failing) as u64),
        "{report:?}"
    );
    report
}

#[test]
fn overloaded_validators_make_blocks_in_few_rounds() {
    let report = run(30, 2, 0, 10_000);
    assert!(report.failed_rounds <= 3, "{report:?}");
}

#[test]
fn a_third_of_the_validators_may_fail_under_load() {
    run(22, 3, 7, 100);
}

#[test]
#[ignore = "takes minutes; `just ci-long` runs it"]
fn two_hundred_nodes_commit_under_load_also_when_58_validators_fail() {
    assert_eq!(run(175, 25, 0, 100).failed_rounds, 0);
    run(175, 25, 58, 100);
}

#[test]
fn blocks_take_one_round_on_links_that_are_slower_than_the_timeouts() {
    let failed_rounds = |height| {
        let world = World {
            delay_us_min: 1_500_000,
            transactions_per_second: 1,
            ..World::calm(1)
        };
        super::run(world, height).unwrap().failed_rounds
    };
    assert!(failed_rounds(2) <= 3);
    assert_eq!(failed_rounds(30), failed_rounds(2));
}
