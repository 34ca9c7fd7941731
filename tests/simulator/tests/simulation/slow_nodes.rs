//! Blocks go on, and stay as large as they can be, when execution or the disk is slow.

#![allow(clippy::unwrap_used, reason = "failed tests panic")]

use super::EVENTS_MAX;
use ledger::{
    genesis::Generated, protocol::NEWEST, state::State, test_chain, transaction::Operation,
    untrusted::Untrusted,
};
use simulator::{Hardware, Origin, RunSummary, Simulation, World, client};

/// A transaction takes a hundredth of the proposal timeout.
const SLOW: Hardware = Hardware {
    transaction_us: 5_000,
    read_us: 0,
    memory: None,
};
/// Each write to a new key waits for the disk.
const COLD: Hardware = Hardware {
    transaction_us: 0,
    read_us: 2_000,
    memory: Some(0),
};

fn world(slow_nodes: usize, slow_hardware: Hardware) -> World {
    World {
        slow_nodes,
        slow_hardware,
        transactions_per_second: 0,
        ..World::calm(1)
    }
}

/// Begins with writes to scattered keys waiting, and expects all of them in the first blocks.
fn commit(world: World, protocol: u32, writes: u64, blocks: u64) -> RunSummary {
    let accounts = vec![test_chain::alice(&client(), 1)];
    let mut genesis = test_chain::genesis("slow", &[test_chain::key(1)], accounts);
    (genesis.protocol_version, genesis.generated) = (protocol, Some(Generated::of(20_000)));
    let chain = genesis.chain_id();
    let state = State::genesis(&genesis).unwrap();
    let write = |nonce: u64| {
        let put = Operation::Put {
            space: Generated::SPACE.into(),
            key: nonce.to_be_bytes().into(),
            value: vec![1],
            expected: None,
        };
        let signed = test_chain::signed(chain, &client(), nonce, u64::MAX, vec![put]);
        (0, Untrusted::new(signed).verify(&chain).unwrap())
    };
    let state = ledger::state::Execution::new(&state).finish().state;
    let waiting = (0..writes).map(write).collect();
    let origin = Origin::of_network(chain, &state, waiting, world.nodes, &client());
    let report = Simulation::start(world, origin)
        .and_then(|s| s.run(1 + blocks, EVENTS_MAX))
        .unwrap();
    assert_eq!(report.transactions, writes, "{report:?}");
    report
}

#[test]
fn slow_proposers_end_their_blocks_in_time_under_each_protocol() {
    for protocol in [5, 9, 10, NEWEST] {
        let report = commit(world(4, SLOW), protocol, 260, 12);
        assert_eq!((report.largest_block, report.failed_rounds), (26, 0));
    }
}

#[test]
fn blocks_go_on_if_all_disks_are_slow() {
    let report = commit(world(4, COLD), NEWEST, 200, 20);
    assert!(
        report.largest_block <= 63 && report.failed_rounds == 0,
        "{report:?}"
    );
}

#[test]
fn one_slow_validator_does_not_make_the_blocks_of_others_smaller() {
    let report = commit(world(1, SLOW), NEWEST, 400, 8);
    assert!(report.largest_block > 300, "{report:?}");
}

#[test]
fn neither_a_dead_proposer_nor_a_long_distance_makes_blocks_smaller() {
    let dead = World {
        silent_proposer: true,
        ..world(4, SLOW)
    };
    let distant = World {
        delay_us_max: 700_000,
        ..world(4, SLOW)
    };
    for world in [dead, distant] {
        let report = commit(world, NEWEST, 20 * 26, 24);
        assert!(
            report.failed_rounds > 3 && report.used_blocks <= 21,
            "{report:?}"
        );
    }
}

#[test]
fn blocks_go_on_after_a_proposer_has_filled_one_with_cold_reads() {
    // Reads cost the first node nothing, so it takes all that its links allow. For 500 transactions,
    // the others need five times the timeout.
    let report = commit(world(3, COLD), NEWEST, 1_000, 12);
    assert!(
        report.largest_block > 500 && report.executing_ms > 3 * 3_000,
        "{report:?}"
    );
}

#[test]
fn a_transaction_that_takes_far_longer_than_the_timeout_costs_one_turn_of_each_validator() {
    let hardware = Hardware {
        transaction_us: 20_000_000,
        ..SLOW
    };
    let report = commit(world(4, hardware), NEWEST, 2, 3);
    assert!(report.failed_rounds <= 3 * 5, "{report:?}");
}

#[test]
fn a_backlog_of_slow_calls_drains_once_the_nodes_are_fast() {
    let world = World::of_seed(6215);
    assert!(world.programs && world.slow_nodes == world.nodes);
    assert_eq!(world.slow_hardware.transaction_us, 300_000);
    let simulation = Simulation::new(world).unwrap();
    let report = simulation.run_until_recovered().unwrap();
    assert!(report.accepted > 100, "{report:?}");
}
