//! Many validators, and distant ones. All times are simulated.

use super::distant_load::run;
use simulator::World;

#[test]
fn overloaded_validators_keep_making_blocks() {
    let report = run(30, 2, 0, 10_000);
    assert!(report.gap_ms_max <= 6_000, "{report:?}");
    // A validator needs 0.6 s for the votes of one round, which is longer than the first timeout
    // for a proposal. So several rounds fail before the timeouts have adapted.
    assert!(report.failed_rounds <= 12, "{report:?}");
}

#[test]
fn a_third_of_the_validators_may_fail_under_load() {
    run(22, 3, 7, 100);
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

#[test]
fn many_validators_adapt_to_slow_links_as_soon_as_four_do() {
    let world = World {
        nodes: 30,
        delay_us_min: 1_500_000,
        transactions_per_second: 1,
        ..World::calm(1)
    };
    let failed_rounds = super::run(world, 6).unwrap().failed_rounds;
    assert!(failed_rounds <= 4, "{failed_rounds}");
}
