//! A load on many distant nodes, and what must hold for it.

#![allow(clippy::unwrap_used, reason = "failed tests panic")]

use simulator::{Load, LoadReport, Origin, Outage, Simulation, World, client};

/// A thousand transactions are pending when the picture is taken.
const LOAD: Load = Load {
    senders: 4,
    first_node: 0,
    transactions: 1_500,
    in_flight: 250,
    extra_bytes: 0,
    ..Load::TRANSFERS
};

/// Runs the load over distant links. `failing` validators stop for good after the third block.
pub fn run(validators: usize, observers: usize, failing: usize, message_us: u64) -> LoadReport {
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
    let mut origin = Origin::for_load(validators, &client());
    // With many validators, the requested snapshot would otherwise wait for the next regular one.
    origin.genesis.parameters.snapshot_interval = 100_000;
    origin.chain = origin.genesis.chain_id();
    origin.state = ledger::state::State::genesis(&origin.genesis).unwrap();
    let simulation = Simulation::start(world, origin).unwrap();
    let report = simulation.run_load(LOAD).unwrap();
    assert!(report.is_complete, "{report:?}");
    assert_eq!(
        (report.pictures, report.validator_reports),
        (1, (validators - failing) as u64),
        "{report:?}"
    );
    report
}
