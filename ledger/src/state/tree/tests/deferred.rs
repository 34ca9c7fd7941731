//! Tests that a tree with deferred parts behaves like one in memory, and loads only what is needed.

use super::*;
use crate::state::tree::{Part, PartSource, Prefix, Subtree};
use std::sync::{
    Arc, OnceLock,
    atomic::{AtomicUsize, Ordering},
};

/// Returns parts of a tree in memory, and counts how often it was asked.
struct Source {
    tree: Tree,
    loads: AtomicUsize,
}

impl PartSource for Source {
    fn load(&self, part: &Part, _: &dyn Fn() -> bool) -> Option<Subtree> {
        self.loads.fetch_add(1, Ordering::Relaxed);
        self.tree.subtree(&part.prefix)
    }
}

/// The same tree, with all parts of at most `bytes_max` bytes deferred.
fn deferred(tree: &Tree, bytes_max: u64) -> (Tree, Arc<Source>) {
    let source = Arc::new(Source {
        tree: tree.clone(),
        loads: AtomicUsize::new(0),
    });
    let part = |subtree: &Subtree| {
        let deferred = Subtree::deferred(subtree.part(), source.clone());
        deferred.unwrap_or_else(|| subtree.clone())
    };
    let parts: Vec<Subtree> = tree.split_by_size(bytes_max).iter().map(part).collect();
    (Tree::join(&parts).unwrap(), source)
}

proptest! {
    /// Changes, proofs, parts and differences do not depend on which parts are in memory.
    #[test]
    fn deferred_parts_change_nothing(
        start in model(60),
        bytes_max in 500u64..20_000,
        batches in prop::collection::vec(edits(20), 0..5),
        asked in place(),
        prefix_bits in 0u16..20,
    ) {
        let mut whole = tree_of(&start);
        let before = whole.clone();
        let (mut tree, _) = deferred(&whole, bytes_max);
        let prefix = Prefix::of(&asked, prefix_bits);
        let mut model = start;
        for edits in batches {
            prop_assert_eq!(tree.root(), whole.root());
            prop_assert_eq!(tree.get(&asked), whole.get(&asked));
            prop_assert_eq!(tree.prove(&asked), whole.prove(&asked));
            let part = |tree: &Tree| tree.subtree(&prefix).map(|subtree| subtree.part());
            prop_assert_eq!(tree.has_any(&prefix), part(&whole).is_some());
            prop_assert_eq!(part(&tree), part(&whole));
            prop_assert!(Tree::changes(&before, &tree).eq(Tree::changes(&before, &whole)));
            let old = tree.clone();
            apply(&mut tree, &edits);
            apply(&mut whole, &edits);
            apply_to_model(&mut model, &edits);
            drop(old);
        }
        assert_holds(&tree, &model);
    }
}

/// Reading or changing an entry loads the part that has it. Roots, parts and unchanged neighbours load nothing.
#[test]
fn only_the_needed_parts_are_loaded() {
    let edits: Vec<Edit> = (0..5_000).map(|i| hashed_entry(i, i)).collect();
    let mut whole = Tree::default();
    apply(&mut whole, &edits);
    let (mut tree, source) = deferred(&whole, 20_000);
    let parts = |tree: &Tree| -> Vec<Part> {
        let subtrees = tree.split_by_size(20_000);
        subtrees.iter().map(Subtree::part).collect()
    };
    assert_eq!(tree.root(), whole.root());
    assert_eq!(parts(&tree), parts(&whole));
    let loads = || source.loads.load(Ordering::Relaxed);
    assert_eq!(loads(), 0);

    let (first, last) = (&edits[0].0, &edits[1].0);
    assert_eq!(tree.get(first), whole.get(first));
    assert_eq!(tree.prove(first), whole.prove(first));
    assert_eq!(loads(), 1);
    let older = tree.clone();
    let changed = [(*last, None)];
    apply(&mut tree, &changed);
    apply(&mut whole, &changed);
    assert_eq!(parts(&tree), parts(&whole));
    assert_eq!(loads(), 2);
    assert_eq!(Tree::changes(&older, &tree).count(), 1);
    assert_eq!(loads(), 2, "the older version shares what was loaded");
    assert_eq!(tree.top().unwrap().audit(), Ok(()));
}

/// While a part is being read, somebody else loads it and then removes its file. So the read fails, but nothing is missing.
#[test]
fn a_part_that_somebody_else_has_loaded_is_not_missing() {
    #[derive(Default)]
    struct Contested {
        whole: Tree,
        deferred: OnceLock<Tree>,
        loads: AtomicUsize,
    }
    impl PartSource for Contested {
        fn load(&self, part: &Part, is_missing: &dyn Fn() -> bool) -> Option<Subtree> {
            assert!(is_missing());
            if self.loads.fetch_add(1, Ordering::Relaxed) > 0 {
                return self.whole.subtree(&part.prefix);
            }
            self.deferred.get()?.top()?.load();
            assert!(!is_missing());
            None
        }
    }
    let edits: Vec<Edit> = (0..100).map(|i| hashed_entry(i, i)).collect();
    let mut whole = Tree::default();
    apply(&mut whole, &edits);
    let source = Arc::new(Contested {
        whole: whole.clone(),
        ..Contested::default()
    });
    let part = whole.top().unwrap().part();
    let tree = Tree::from(Subtree::deferred(part, source.clone()).unwrap());
    source.deferred.set(tree.clone()).unwrap();
    assert!(tree.iter().eq(whole.iter()));
    assert_eq!(source.loads.load(Ordering::Relaxed), 2);
}
