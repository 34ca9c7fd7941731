//! Measures the updates of the state tree, and its memory.

use crate::report::{Rounds, number, resident_bytes, size};
use crate::workload::{Random, Value, keys};
use ledger::state::tree::{Change, EntryRef, Op, Place, Tree};
use std::collections::VecDeque;
use std::hint::black_box;

/// The number of recent versions that a node keeps for queries.
const ROOTS_LIVE: usize = 8;

/// A tree with `entries` entries, and the bytes of memory that it uses.
pub fn filled(entries: u64) -> (Tree, u64) {
    let keys = keys(entries);
    let before = resident_bytes();
    let tree = Tree::build(keys.iter().map(|key| EntryRef {
        place: Place(*key),
        key,
        value: &[1; 48],
    }));
    let tree = tree.unwrap_or_else(|error| panic!("{error}"));
    (tree, resident_bytes().saturating_sub(before))
}

pub fn changes(updates: &[([u8; 32], Value)]) -> Vec<Change<'_>> {
    updates
        .iter()
        .map(|(key, value)| Change {
            place: Place(*key),
            op: Op::Put { key, value },
        })
        .collect()
}

/// Applies batches to a tree in two cases: while its first version is kept as a snapshot, and while its last versions are kept
/// too. Also measures dropping the oldest of those.
pub fn apply(entries: u64) {
    let (batch, rounds) = (size("BATCH", 10_000), size("ROUNDS", 5));
    let (start, bytes) = filled(entries);
    number(
        "tree",
        entries,
        "memory",
        "bytes_per_entry",
        bytes as f64 / entries as f64,
    );
    let mut random = Random(12345);
    let batches = random.batches(batch as usize, entries);
    let batches: Vec<_> = batches.iter().map(|updates| changes(updates)).collect();
    for (case, live) in [("held", 0), ("roots8", ROOTS_LIVE)] {
        if std::env::var("CASE").is_ok_and(|wanted| wanted != case) {
            continue;
        }
        let (mut applied, mut dropped) = (Rounds::default(), Rounds::default());
        for round in 0..=rounds {
            // The first round is a warm-up.
            if round == 1 {
                (applied, dropped) = Default::default();
            }
            applied.restart();
            dropped.restart();
            let (mut tree, mut roots) = (start.clone(), VecDeque::new());
            for changes in &batches {
                let done = applied.measure(|| tree.apply(changes));
                black_box(done.is_ok());
                if live > 0 {
                    roots.push_back(tree.clone());
                }
                if roots.len() > live {
                    dropped.measure(|| drop(roots.pop_front()));
                }
            }
            black_box(tree.root());
        }
        applied.report("tree", entries, case, ("updates", batch));
        if live > 0 {
            dropped.report("tree", entries, "drop", ("updates", batch));
        }
    }
    black_box(start.root());
}
