//! Measures the other operations of the tree: building, comparing, reading, cutting, joining, and proofs.

use crate::measure::{changes, filled};
use crate::report::{Rounds, size};
use crate::workload::{Random, key};
use ledger::state::tree::{Place, Subtree, Tree, fold_split};
use std::hint::black_box;

const CHUNK_BYTES_MAX: u64 = 256 * 1024;
const READS: u64 = 10_000;

pub fn measure(entries: u64) {
    let (old, _) = filled(entries);
    let mut new = old.clone();
    let batch = size("BATCH", 10_000);
    let updates = Random(54321).updates(batch as usize, entries);
    black_box(new.apply(&changes(&updates)).is_ok());
    let rounds = if entries > 1_000_000 { 1 } else { 5 };
    let run = |case: &str, things: (&str, u64), round: &dyn Fn() -> usize| {
        let mut measured = Rounds::default();
        for _ in 0..rounds {
            measured.restart();
            black_box(measured.measure(round));
        }
        measured.report("tree", entries, case, things);
    };
    let all = ("entries", entries);
    run("build", all, &|| Tree::build(old.iter()).iter().count());
    run("changes", ("updates", batch), &|| old.changes(&new).count());
    run("iterate", all, &|| old.iter().count());
    let cut = old.split_by_size(CHUNK_BYTES_MAX);
    run("cut", all, &|| old.split_by_size(CHUNK_BYTES_MAX).len());
    let parts: Vec<_> = cut.iter().map(Subtree::part).collect();
    run("fold", all, &|| {
        usize::from(fold_split(&parts, CHUNK_BYTES_MAX).is_ok())
    });
    run("join", all, &|| usize::from(Tree::join(&cut).is_ok()));
    let places: Vec<Place> = {
        let mut random = Random(1);
        (0..READS)
            .map(|_| Place(key(random.number() % entries)))
            .collect()
    };
    run("get", ("reads", READS), &|| {
        places
            .iter()
            .filter(|place| old.get(place).is_some())
            .count()
    });
    run("prove", ("proofs", READS), &|| {
        let verified = places.iter().map(|place| {
            let proof = old.prove(place);
            proof.verify(old.root(), place).is_ok()
        });
        verified.filter(|ok| *ok).count()
    });
}
