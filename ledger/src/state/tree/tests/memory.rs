//! Tests that a tree within a budget behaves like one in memory, and keeps to the budget.

use super::*;
use crate::state::tree::{
    PageLimits, Part, PartSource, PartialTree, PlaceRange, Prefix, StateMemory, Subtree, Totals,
};
use crate::test_chain::state_memory;
use std::sync::Arc;

fn within(memory: &StateMemory, tree: &Tree) -> Tree {
    let top = tree.top().map(|top| memory.within(top));
    top.map(Tree::from).unwrap_or_default()
}

fn large(count: u64) -> Tree {
    let mut tree = Tree::default();
    apply(
        &mut tree,
        &Vec::from_iter((0..count).map(|n| hashed_entry(n, n))),
    );
    tree
}

type OwnedDifference = (Place, Option<Vec<u8>>, Option<Vec<u8>>);

fn differences((old, new): (Tree, Tree)) -> Vec<OwnedDifference> {
    let value = |entry: Option<EntryRef<'_>>| Some(entry?.value.to_vec());
    let changes = old.changes(&new);
    changes
        .map(|d| (d.place, value(d.old), value(d.new)))
        .collect()
}

fn parts(tree: &Tree, bytes_max: u64) -> Vec<Part> {
    let subtrees = tree.split_by_size(bytes_max);
    subtrees.iter().map(Subtree::part).collect()
}

/// Edits of which some make an entry larger than a piece.
fn large_edits() -> impl Strategy<Value = Vec<Edit>> {
    let large =
        (place(), 9_000..150_000_usize).prop_map(|(at, len)| (at, Some((vec![], vec![7; len]))));
    (edits(40), prop::collection::vec(large, 0..4))
        .prop_map(|(small, large)| [small, large].concat())
}

struct Source(Tree);

impl PartSource for Source {
    fn load(&self, part: &Part, _: &dyn Fn() -> bool) -> Option<Subtree> {
        self.0.subtree(&part.prefix)
    }
}

/// The tree as a node has it after a start: some parts are loaded into memory, and some into pieces.
fn deferred(memory: &StateMemory, tree: &Tree, bytes_max: u64) -> Tree {
    let source = Arc::new(Source(tree.clone()));
    let defer = |(subtree, n): (Subtree, u64)| {
        let within = (n % 3 != 2).then_some(memory);
        let deferred = Subtree::deferred_within(subtree.part(), source.clone(), within);
        deferred.unwrap_or_else(|| memory.within(&subtree))
    };
    let parts = tree
        .split_by_size(bytes_max)
        .into_iter()
        .zip(0..)
        .map(defer);
    Tree::join(&parts.collect::<Vec<_>>()).unwrap()
}

proptest! {
    #[test]
    fn a_budget_changes_no_answer(
        (start, budget) in (model(150), prop_oneof![Just(0), 0..4_000_000_u64]),
        (bytes_max, is_deferred) in (500u64..100_000, any::<bool>()),
        batches in prop::collection::vec(large_edits(), 1..6),
        (asked, other, prefix_bits) in (place(), place(), 0u16..20),
    ) {
        let memory = state_memory(budget);
        let (mut whole, mut model) = (tree_of(&start), start);
        let mut tree = match is_deferred {
            true => deferred(&memory, &whole, bytes_max),
            false => within(&memory, &whole),
        };
        let first = (tree.clone(), whole.clone());
        let range = PlaceRange { from: asked.min(other), to: asked.max(other) };
        let (limits, prefix) = (PageLimits { entries: 20, bytes: 1 << 20 }, Prefix::of(&asked, prefix_bits));
        for edits in batches {
            let _old = (edits.len() % 2 == 0).then(|| tree.clone());
            apply(&mut tree, &edits);
            apply(&mut whole, &edits);
            apply_to_model(&mut model, &edits);
            prop_assert_eq!(tree.root(), whole.root());
            prop_assert!(tree.read(&asked, |entry| entry == whole.get(&asked)));
            prop_assert_eq!(tree.prove(&asked), whole.prove(&asked));
            prop_assert_eq!(tree.prove_range(range, limits), whole.prove_range(range, limits));
            let partial = PartialTree::new(parts(&tree, bytes_max), &tree).unwrap();
            prop_assert_eq!(partial.prove_range(range, limits), Ok(whole.prove_range(range, limits)));
            prop_assert_eq!(parts(&tree, bytes_max), parts(&whole, bytes_max));
            let part = |tree: &Tree| tree.subtree(&prefix).map(|subtree| subtree.part());
            prop_assert_eq!(tree.has_any(&prefix), part(&whole).is_some());
            prop_assert_eq!(tree.piece_of(&asked), whole.piece_of(&asked));
            prop_assert_eq!(part(&tree), part(&whole));
            let found: Vec<_> = first.0.differing_parts(&tree).flat_map(differences).collect();
            prop_assert!(found == differences((first.1.clone(), whole.clone())));
        }
        assert_holds(&tree.view(), &model);
        prop_assert_eq!(memory.usage().borrowed, 0);
        assert_holds(&tree, &model);
        drop((tree, first));
        prop_assert_eq!((memory.usage().memory_bytes, memory.usage().scratch_bytes), (0, 0));
    }
}

#[test]
fn a_tree_grows_and_shrinks_within_its_budget() {
    let memory = state_memory(2 << 20);
    let (mut tree, mut whole) = (within(&memory, &large(1)), large(1));
    let mut change = |edits: Vec<Edit>| {
        apply(&mut tree, &edits);
        apply(&mut whole, &edits);
        assert_eq!(tree.root(), whole.root());
        assert!(memory.usage().memory_bytes <= (2 << 20) / 8 * 5);
        memory.usage()
    };
    let batches = (0..8).map(|batch| batch * 4_000..(batch + 1) * 4_000);
    let grown = batches
        .clone()
        .map(|batch| change(batch.map(|n| hashed_entry(n, n)).collect()));
    assert!(
        grown
            .max_by_key(|usage| usage.writes)
            .unwrap()
            .scratch_bytes
            > 4 << 20
    );
    for batch in batches {
        change(
            batch
                .skip(1)
                .map(|n| (hashed_entry(n, n).0, None))
                .collect(),
        );
    }
    // The eight entries that are left are one piece.
    assert!(memory.usage().memory_bytes + memory.usage().scratch_bytes < 4_000);
}

#[test]
fn a_read_is_cached_and_a_scan_is_not() {
    let (memory, whole) = (state_memory(8 << 20), large(20_000));
    let tree = within(&memory, &whole);
    let before = memory.usage();
    let scanned = tree.scan().map(|part| part.iter().count());
    assert_eq!(scanned.sum::<usize>(), 20_000);
    assert_eq!(memory.usage().memory_bytes, before.memory_bytes);
    assert_eq!(memory.usage().reads, before.writes);

    let (place, _) = hashed_entry(5, 0);
    assert!(tree.contains(&place) && tree.contains(&place));
    let mut changed = tree.clone();
    apply(&mut changed, &[hashed_entry(5, 77)]);
    assert_eq!(memory.usage().reads, before.writes + 1);
    assert_eq!(memory.usage().writes, before.writes);
    assert_eq!(
        tree.differing_parts(&changed).flat_map(differences).count(),
        1
    );
    assert_eq!(memory.usage().reads, before.writes + 2);
}

#[test]
fn scattered_changes_write_few_pieces_and_each_version_keeps_its_entries() {
    let (memory, mut whole) = (state_memory(4 << 20), large(40_000));
    let mut tree = within(&memory, &whole);
    let (before, mut versions) = (memory.usage(), Vec::new());
    // Entries are changed, removed and added again.
    let edit = |n: u64| {
        let (place, entry) = hashed_entry(n % 1_501, n + 1);
        (place, entry.filter(|_| !n.is_multiple_of(5)))
    };
    for batch in 0..80 {
        let edits = Vec::from_iter((batch * 100..(batch + 1) * 100).map(edit));
        apply(&mut tree, &edits);
        apply(&mut whole, &edits);
        assert_eq!(tree.root(), whole.root());
        versions.extend((batch % 20 == 19).then(|| (tree.clone(), whole.clone())));
    }
    assert!(
        (1..1_000).contains(&(memory.usage().writes - before.writes)),
        "{:?}",
        memory.usage()
    );
    drop(tree);
    for (tree, whole) in versions {
        for (place, _) in (0..3_000).chain(39_900..40_100).map(|n| hashed_entry(n, n)) {
            assert!(tree.read(&place, |entry| entry == whole.get(&place)));
        }
        assert!(tree.view().iter().eq(whole.iter()));
    }
    assert_eq!(
        (memory.usage().memory_bytes, memory.usage().scratch_bytes),
        (0, 0)
    );
}

#[test]
fn a_full_cache_takes_a_piece_that_is_read_often_and_keeps_it_among_scattered_reads() {
    let memory = state_memory(4 << 20);
    let tree = within(&memory, &large(80_000));
    let reads = |numbers: Vec<u64>| {
        let before = memory.usage().reads;
        assert!(
            numbers
                .iter()
                .all(|n| tree.contains(&hashed_entry(*n, 0).0))
        );
        memory.usage().reads - before
    };
    reads((0..1_000).collect());
    assert!((1..=32).contains(&reads(vec![7_777; 500])));
    assert!(reads((1_000..1_500).collect()) > 300);
    assert_eq!(reads(vec![7_777]), 0);
}

#[test]
fn what_is_beside_the_pieces_joins_them_with_the_next_batch() {
    let (memory, whole) = (state_memory(0), large(5_000));
    let mut halves = whole.split_by_size(whole.totals().bytes - 1);
    halves[1] = memory.within(&halves[1]);
    let mut tree = Tree::join(&halves).unwrap();
    let half = memory.usage().scratch_bytes;
    apply(&mut tree, &[]);
    assert_eq!(tree.root(), whole.root());
    assert!(memory.usage().scratch_bytes > half * 18 / 10);
}

#[test]
fn a_tree_fits_only_with_its_snapshot_and_the_versions_that_a_node_must_keep() {
    let largest_mib = |budget_mib: u64| {
        let memory = state_memory(budget_mib << 20);
        let of_size = |mib: u64| Totals {
            entries: 0,
            bytes: mib << 20,
        };
        let fits = |mib: &u64| memory.spare_bytes(of_size(*mib)).is_some();
        (0..).take_while(fits).last().unwrap()
    };
    assert_eq!([64, 260, 896, 1_600].map(largest_mib), [6, 25, 280, 500]);
}
