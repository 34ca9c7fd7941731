//! Simulates complete syncs with honest and dishonest peers. A seed determines everything: who answers, when and with
//! what, who disconnects, and when the joiner crashes.
//!
//! For all seeds, the tests check: only the chain's state is adopted; no honest peer is banned; a banned peer is never
//! asked again; with one good peer the sync succeeds, and with none it reports failure.

mod run;
mod world;

use super::*;
use crate::fixtures::Random;
use run::{End, Run};
use world::{
    Kind::{self, *},
    World,
};

const SEEDS: u64 = 200;

/// Random peers, with at least one good one.
fn random_peers(seed: u64) -> Vec<Kind> {
    let all = [
        Good,
        Slow,
        Stuck,
        Pruned,
        Flaky,
        Leaving,
        FalseChunks,
        FalseState,
        FalsePrefix,
        FalseManifests,
    ];
    let mut random = Random::new(seed + 77);
    let others = random.below(9);
    let mut kinds: Vec<Kind> = (0..others)
        .map(|_| all[random.below(all.len() as u64) as usize])
        .collect();
    let at = random.below(others + 1) as usize;
    kinds.insert(at, Good);
    kinds
}

#[test]
fn with_one_good_peer_it_succeeds_whoever_else_is_there() {
    let world = World::new();
    for seed in 0..SEEDS {
        let run = Run::new(&world, seed, random_peers(seed)).go(false);
        assert_eq!(
            run.end,
            End::Done(Height(200)),
            "seed {seed}: {:?}",
            run.kinds
        );
        assert!(
            run.now_ms < 30_000,
            "seed {seed} took {} ms: {:?}",
            run.now_ms,
            run.kinds
        );
    }
}

#[test]
fn a_restart_continues_the_sync() {
    let world = World::new();
    let mut restarted = 0;
    for seed in 0..SEEDS {
        let run = Run::new(&world, seed, random_peers(seed)).go(true);
        assert!(
            matches!(run.end, End::Done(_)),
            "seed {seed}: {:?} {:?}",
            run.end,
            run.kinds
        );
        // Only chunks that a restart has damaged and those of the other snapshot may be fetched in addition.
        let all = world.chain.iter().map(|m| m.chunks().len() as u64);
        assert!(
            run.fetched <= all.sum::<u64>() + 40,
            "seed {seed} fetched {}",
            run.fetched
        );
        restarted += u64::from(run.store.len() as u64 > 0);
    }
    assert!(restarted == SEEDS);
}

#[test]
fn a_node_with_an_older_snapshot_fetches_only_the_changes() {
    let world = World::new();
    let whole = |id| world.chunks[&id].len();
    let all: usize = world.chain[1].chunk_ids().map(whole).sum();
    for seed in 0..SEEDS {
        let run = Run::new(&world, seed, vec![Good, Good]).with_older();
        let run = run.go(false);
        assert_eq!(run.end, End::Done(Height(200)), "seed {seed}");
        let bytes = run.fetched_bytes;
        assert!(bytes < all * 2 / 3, "seed {seed}: {bytes} of {all} bytes");
        // It also succeeds with other peers and with restarts.
        for restarts in [false, true] {
            let run = Run::new(&world, seed, random_peers(seed)).with_older();
            let run = run.go(restarts);
            let (end, kinds) = (&run.end, &run.kinds);
            assert!(
                matches!(end, End::Done(_)),
                "seed {seed}: {end:?} {kinds:?}"
            );
        }
    }
}

/// The peers take newer snapshots and remove the older ones all the time. The joiner still completes its first target,
/// and fetches each chunk once.
#[test]
fn a_target_is_not_given_up_for_a_newer_one() {
    let world = World::new();
    for seed in 0..50 {
        let run = Run::new(&world, seed, vec![Good, Good]).moving_on();
        let run = run.go(false);
        let (targets, newest) = (&run.targets, run.newest());
        assert_eq!(targets.len(), 1, "seed {seed}: {targets:?} of {newest}");
        assert_eq!(run.end, End::Done(targets[0]), "seed {seed}");
        assert!(
            newest.0 >= targets[0].0 + 200,
            "seed {seed}: nothing has moved: {targets:?} of {newest}"
        );
        let chunks = run.target.as_ref().unwrap().chunks().len();
        assert_eq!(run.fetched, chunks as u64, "seed {seed}: each chunk once");
    }
}

#[test]
fn with_only_dishonest_peers_it_gives_up() {
    let world = World::new();
    let dishonest = [FalseChunks, FalseState, FalsePrefix, FalseManifests];
    for seed in 0..SEEDS {
        let mut random = Random::new(seed + 5);
        let count = 1 + random.below(6);
        let kinds = (0..count)
            .map(|_| dishonest[random.below(4) as usize])
            .collect();
        let run = Run::new(&world, seed, kinds).go(false);
        // A changed bit may have no effect, and a random chunk may be the right one. So the sync could succeed, but
        // only with the true state.
        assert!(
            matches!(run.end, End::Failed(_)),
            "seed {seed}: {:?}",
            run.end
        );
        assert!(run.now_ms <= 120_000, "seed {seed} took {} ms", run.now_ms);
    }
}

#[test]
fn slow_and_flaky_peers_are_enough_and_stuck_ones_are_not() {
    let world = World::new();
    for seed in 0..20 {
        for kinds in [
            vec![Slow],
            vec![Flaky],
            vec![Slow, Stuck, Flaky],
            vec![Pruned, Slow],
        ] {
            let run = Run::new(&world, seed, kinds).go(false);
            assert!(
                matches!(run.end, End::Done(_)),
                "seed {seed}: {:?} {:?}",
                run.kinds,
                run.end
            );
        }
        let run = Run::new(&world, seed, vec![Stuck, Stuck]).go(false);
        assert!(
            matches!(run.end, End::Failed(_)),
            "seed {seed}: {:?}",
            run.end
        );
        assert!(run.now_ms <= 31_000);
        let run = Run::new(&world, seed, vec![Pruned]).go(false);
        assert!(!matches!(run.end, End::Done(_)), "no peer has all chunks");
    }
}

/// A peer with valid manifests that does not send the chunks delays the sync only once, however many snapshots it
/// offers.
#[test]
fn peers_that_withhold_chunks_cause_only_short_delays() {
    let world = World::new();
    for seed in 0..20 {
        for (kinds, ms_max) in [
            (vec![Withholder, Good, Good], 45_000),
            (vec![Good, Dripper, Good], 45_000),
            (vec![Good, Withholder], 45_000),
            (vec![Dripper, Good], 45_000),
            (vec![Withholder, Good, Dripper, Good], 80_000),
        ] {
            let run = Run::new(&world, seed, kinds).go(false);
            let (end, ms) = (&run.end, run.now_ms);
            assert_eq!(*end, End::Done(Height(200)), "{seed}: {:?}", run.kinds);
            assert!(ms < ms_max, "{seed} took {ms} ms: {:?}", run.kinds);
        }
        let run = Run::new(&world, seed, vec![Withholder]).go(false);
        let attempts = STRIKES_MAX;
        let end = End::Failed(SyncFailure::Stalled { attempts });
        assert_eq!(run.end, end, "seed {seed}, after {} ms", run.now_ms);
    }
}

/// Any number of unknown peers invent snapshots, or offer true ones and send almost nothing of them.
#[test]
fn any_number_of_unknown_peers_cost_seconds_or_nothing_if_a_validator_is_known() {
    let world = World::new();
    for seed in 0..5u32 {
        for kind in [InventedOffers, Withholder, Dripper] {
            let good = seed * 17;
            let mut kinds = vec![kind; 78];
            kinds.insert(good as usize, Good);
            let run = |kinds: &[Kind]| Run::new(&world, seed.into(), kinds.to_vec());
            for (run, ms_max) in [(run(&kinds), 20_000), (run(&kinds).preferring(good), 4_000)] {
                let run = run.go(false);
                let (end, ms) = (&run.end, run.now_ms);
                assert_eq!(*end, End::Done(Height(200)), "{seed}: {kind:?}");
                assert!(ms < ms_max, "{seed} took {ms} ms of {ms_max}: {kind:?}");
            }
        }
    }
}

/// One slow peer among good ones delays the sync by a timeout at most.
#[test]
fn one_slow_peer_does_not_slow_down_the_sync() {
    let world = World::new();
    for seed in 0..50 {
        let run = Run::new(&world, seed, vec![Good, Slow, Stuck, Good]).go(false);
        assert!(run.now_ms < 12_000, "seed {seed} took {} ms", run.now_ms);
    }
}

#[test]
fn the_same_seed_gives_the_same_run() {
    let world = World::new();
    for seed in 0..10 {
        let runs = [(); 2].map(|()| Run::new(&world, seed, random_peers(seed)).go(true));
        let [a, b] = runs.map(|r| (r.now_ms, r.sent, r.fetched, r.store));
        assert_eq!(a, b, "seed {seed}");
    }
}
