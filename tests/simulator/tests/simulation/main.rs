//! Simulated networks of replicas with lost messages, crashes, lost data and malicious validators. Each seed gives another network. A
//! failure names its seed, which replays it.

mod distant_load;
mod followers;
mod limited_links;
mod scale;
mod silent_peers;
mod slow_nodes;

use ledger::{
    hash::Address,
    state::{Execution, State},
    test_chain::{self, genesis, key, keys},
    transaction::{Operation, Transaction},
    units::{Amount, Height, Nonce},
    untrusted::Untrusted,
};
use simulator::{Findings, Origin, RunSummary, Simulation, Violation, World, client, run_seed};

const EVENTS_MAX: u64 = 2_000_000;

fn run(world: World, height: u64) -> Result<RunSummary, Violation> {
    Simulation::new(world)?.run(height, EVENTS_MAX)
}

/// Runs each simulation to this height. Panics if one of them finds a violation.
fn run_all(worlds: impl Iterator<Item = World>, height: u64) -> Vec<RunSummary> {
    let results: Vec<_> = worlds.map(|world| run(world, height)).collect();
    let failed: Vec<_> = results.iter().filter_map(|r| r.as_ref().err()).collect();
    assert!(
        failed.is_empty(),
        "{} simulations failed. The first failure: {}",
        failed.len(),
        failed[0]
    );
    results.into_iter().flatten().collect()
}

/// `docs/internals/reliability.md` lists what each world checks.
#[test]
fn a_thousand_random_worlds_keep_every_promise() {
    let mut findings = Findings::default();
    findings.run(1..1_001);
    let failures: Vec<String> = findings.failures.iter().map(ToString::to_string).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert_eq!(findings.totals[0], ("worlds", 1_000));
    for (name, total) in findings.totals {
        assert!(total >= 10, "only {total} {name}");
    }
}

/// A seed may no longer reach its situation after a change to the worlds or the messages.
#[test]
fn rare_worlds_keep_every_promise() {
    for (seed, situation) in [
        (3_888, "a partition loses the requests for a locked block"),
        (7_261, "an honest peer loses the first requests for a block"),
        (
            8_229,
            "only liars claim a block that many peers have pruned",
        ),
        (
            9_177,
            "a node's only peer has jumped over a change of validators",
        ),
        (14_834, "a second peer sends a chunk before the first one"),
        (
            15_601,
            "the quorum needs a validator that waits for a withheld block",
        ),
        (
            18_765,
            "the quorum needs a validator whose next block only a liar claims",
        ),
        (19_734, "two nodes wait for a block that only liars claim"),
        (
            34_652,
            "an operator replaces the binary of a node that syncs",
        ),
    ] {
        if let Err(failure) = run_seed(seed, None) {
            panic!("{situation}: {failure}");
        }
    }
}

#[test]
fn the_swarm_has_every_size_and_combines_its_faults() {
    let worlds: Vec<World> = (1..1_001).map(World::of_seed).collect();
    for size in 4..=13 {
        assert!(worlds.iter().any(|world| world.nodes == size), "{size}");
    }
    let faults = |world: &World| {
        [
            world.partitions,
            world.one_way_partitions,
            world.slow_links,
            world.drift_percent_max > 0,
            world.clock_jumps,
            world.crash_every.is_some(),
            world.wipe_percent > 0,
            world.blocks_kept.is_some(),
            world.upgrade_at.is_some(),
            world.joining > 0,
            world.twin,
            world.malicious > 0,
            world.programs,
            world.slow_nodes > 0,
            world.freezes.is_some(),
        ]
    };
    let faults: Vec<[bool; 15]> = worlds.iter().map(faults).collect();
    for (a, b) in (0..15).flat_map(|a| (0..a).map(move |b| (a, b))) {
        let has = |pair| faults.iter().any(|world| (world[a], world[b]) == pair);
        let pairs = [(true, true), (true, false), (false, true)];
        assert!(pairs.into_iter().all(has), "faults {a} and {b}");
    }
}

#[test]
fn a_network_that_has_lost_its_quorum_is_reported() {
    let world = World {
        malicious: 2,
        faulty_ones_quit: true,
        ..World::calm(1)
    };
    let result = Simulation::new(world).and_then(Simulation::run_until_recovered);
    let is_reported = matches!(result, Err(Violation::NotRecovered { .. }));
    assert!(is_reported, "{result:?}");
}

/// Two validators of four that sign everything are too many, and the simulation must see the result.
#[test]
fn a_fork_is_reported() {
    let is_fork = |seed| {
        let mut world = World {
            malicious: 2,
            partitions: true,
            ..World::calm(seed)
        };
        world.malice.echo_prevotes_percent = 100;
        world.malice.echo_precommits_percent = 100;
        matches!(run(world, 10), Err(Violation::ConflictingBlocks { .. }))
    };
    assert!((0..50).any(is_fork));
}

#[test]
fn a_network_without_faults_commits_transactions() {
    let report = run(World::calm(1), 30).unwrap_or_else(|v| panic!("{v}"));
    assert!(report.height >= 30, "{report:?}");
    assert!(report.transactions >= 20, "{report:?}");
}

#[test]
fn clients_deploy_and_call_programs_and_pay_fees_while_nodes_crash() {
    let worlds = (0..8).map(|seed| World {
        programs: true,
        malicious: usize::from(seed % 4 == 0),
        crash_every: Some(600),
        ..World::rough(90_000 + seed)
    });
    let reports = run_all(worlds, 20);
    for report in &reports {
        let counts = [report.calls, report.program_failures, report.program_fees];
        assert!(counts.iter().all(|count| *count > 0), "{report:?}");
    }
    assert!(reports.iter().any(|report| report.unaffordable > 0));
}

#[test]
fn reports_of_validators_do_not_count_as_transactions() {
    let idle = World {
        transactions_per_second: 0,
        ..World::calm(1)
    };
    let report = run(idle, 30).unwrap_or_else(|v| panic!("{v}"));
    assert!(report.pictures >= 20, "{report:?}");
    assert_eq!(report.transactions, 0);
}

#[test]
fn the_protocol_switches_while_nodes_crash_and_an_outdated_node_continues_once_replaced() {
    let world = |seed: u64| World {
        upgrade_at: Some(seed % 7),
        outdated_node: seed.is_multiple_of(3),
        nodes: if seed % 5 == 1 { 6 } else { 4 },
        joining: if seed % 5 == 1 { 2 } else { 0 },
        malicious: usize::from(seed % 15 == 2),
        crash_every: Some(800),
        ..World::rough(80_000 + seed)
    };
    let reports = run_all((0..15).map(world), 16);
    for (seed, report) in (0..).zip(&reports) {
        let at = report
            .upgraded_at
            .unwrap_or_else(|| panic!("seed {seed}: {report:?}"));
        assert!(
            seed % 7 < at.0 && at.0 < report.height,
            "seed {seed}: {report:?}"
        );
        assert_eq!(
            report.programs_replaced,
            u64::from(world(seed).outdated_node),
            "seed {seed}"
        );
        assert!(report.transactions > 0, "seed {seed}: {report:?}");
    }
    let crashes: u64 = reports.iter().map(|r| r.crashes_in_upgrade).sum();
    assert!(crashes > 100, "only {crashes} crashes around the switch");
}

/// Each simulation checks the theorem in `docs/internals/pictures.md`. In some of them a validator lies about what waits with it.
#[test]
fn pictures_show_what_was_accepted_and_not_yet_committed() {
    let worlds = (0..100).map(|seed| World {
        transactions_per_second: 100,
        crash_every: (seed % 2 == 0).then_some(600),
        malicious: usize::from(seed % 5 == 0),
        ..World::rough(70_000 + seed)
    });
    let reports = run_all(worlds, 9);
    let pictures: u64 = reports.iter().map(|r| r.pictures).sum();
    let waiting: u64 = reports.iter().map(|r| r.waiting).sum();
    assert!(pictures > 500, "only {pictures} reports were checked");
    assert!(
        waiting > 500,
        "the reports had only {waiting} waiting transactions"
    );
    let lies: u64 = reports.iter().map(|r| r.false_reports).sum();
    assert!(lies > 10, "only {lies} false reports were in a block");
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    let trace = |seed| {
        let report = run(World::rough(seed), 12).unwrap_or_else(|v| panic!("{v}"));
        report.trace
    };
    let first = trace(7);
    assert_eq!(first, trace(7));
    assert_ne!(first, trace(8));
    for seed in 1..=20 {
        assert_eq!(run_seed(seed, None), run_seed(seed, Some(|_| ())));
    }
}

#[test]
fn a_validator_key_on_two_nodes_is_detected_and_does_not_split_the_chain() {
    // Each simulation also fails if two nodes commit different blocks, or if evidence accuses an honest validator.
    let calm = (0..5).map(|seed| World::with_twin(20_000 + seed));
    let rough = (0..5).map(|seed| World {
        crash_every: Some(2_000),
        ..World::with_twin(25_000 + seed)
    });
    let reports = run_all(calm.chain(rough), 20);
    let detected = reports.iter().filter(|r| r.equivocations > 0).count();
    let evidence: Vec<u64> = reports.iter().map(|r| r.equivocations).collect();
    assert!(
        detected == reports.len(),
        "each simulation must find evidence: {evidence:?}"
    );
}

#[test]
fn a_validator_that_proposes_and_votes_at_random_does_not_stop_the_chain() {
    // Half of these run without the message filter. Replicas must not depend on it, because a message that it drops can still arrive as the
    // answer to a request.
    let calm = (0..10).map(|seed| World {
        unfiltered: seed % 2 == 1,
        ..World::with_malicious(50_000 + seed)
    });
    let rough = (0..5).map(|seed| World {
        crash_every: Some(2_000),
        ..World::with_malicious(60_000 + seed)
    });
    let reports = run_all(calm.chain(rough), 20);
    let slowest = reports.iter().map(|r| r.elapsed_ms).max();
    assert!(
        slowest < Some(120_000),
        "the slowest simulation took {slowest:?} simulated ms for 20 blocks"
    );
}

#[test]
fn honest_validators_are_never_accused() {
    let reports = run_all((0..5).map(|seed| World::rough(30_000 + seed)), 10);
    let evidence: Vec<u64> = reports.iter().map(|r| r.equivocations).collect();
    assert!(evidence.iter().all(|n| *n == 0), "{evidence:?}");
}

#[test]
fn forged_transaction_lists_do_not_stop_or_split_the_chain() {
    let worlds = (0..10).map(|seed| World {
        forged_percent: 50,
        crash_every: Some(600),
        ..World::rough(40_000 + seed)
    });
    let reports = run_all(worlds, 12);
    let committed: u64 = reports.iter().map(|r| r.transactions).sum();
    assert!(
        committed > 60,
        "only {committed} transactions were committed"
    );
}

#[test]
fn a_silent_proposer_at_most_doubles_the_time_per_block() {
    let elapsed = |silent_proposer| {
        let world = World {
            transactions_per_second: 200,
            silent_proposer,
            ..World::calm(50)
        };
        let report = run(world, 300).unwrap_or_else(|v| panic!("{v}"));
        report.elapsed_ms
    };
    let without = elapsed(false);
    let with = elapsed(true);
    assert!(with < 2 * without, "{with} ms instead of {without} ms");
}

#[test]
fn silent_peers_that_claim_to_be_ahead_do_not_stall_the_network() {
    let worlds = |silent_peers| {
        (0..10).map(move |seed| World {
            silent_peers,
            crash_every: Some(600),
            ..World::rough(50_000 + seed)
        })
    };
    let elapsed_ms = |reports: Vec<RunSummary>| reports.iter().map(|r| r.elapsed_ms).sum::<u64>();
    let without = elapsed_ms(run_all(worlds(0), 12));
    let with = elapsed_ms(run_all(worlds(78), 12));
    assert!(with < 2 * without, "{with} ms instead of {without} ms");
}

/// Each transaction waits with one validator of a real chain. All of them are committed, whatever happens next.
#[test]
fn a_network_continues_with_the_waiting_transactions_of_another() {
    let keys = keys(1, 4);
    let alice = key(9);
    let genesis = genesis("real", &keys, vec![test_chain::alice(&alice, 1_000)]);
    let chain = genesis.chain_id();
    let state = Execution::new(&State::genesis(&genesis).unwrap())
        .finish()
        .state;
    let transfer = |nonce| {
        let to = Address([7; 32]);
        let amount = Amount(1);
        let transaction = Transaction {
            chain,
            sender: alice.public_key(),
            nonce: Nonce(nonce),
            last_valid: Height(100),
            operations: vec![Operation::Transfer { to, amount }],
        };
        let signed = Untrusted::new(transaction.sign(&alice));
        signed.verify(&chain).unwrap()
    };
    for seed in 0..10 {
        let world = World {
            transactions_per_second: 0,
            ..World::rough(seed)
        };
        let waiting = vec![(0, transfer(0)), (0, transfer(1)), (3, transfer(0))];
        let origin = Origin::of_network(chain, &state, waiting, world.nodes, &client());
        let simulation = Simulation::start(world, origin).unwrap();
        let report = simulation.run(12, 2_000_000).unwrap();
        assert_eq!(report.transactions, 2, "seed {seed}");
    }
}
