//! Tests of reading single entries, finding subtrees by prefix, and comparing two trees.

use super::*;
use crate::state::tree::{Difference, Prefix, PrefixError};

/// Prefixes with the lengths at which places of [`place`] usually split, and with others.
fn prefix() -> impl Strategy<Value = Prefix> {
    let len = prop_oneof![0u16..20, 116u16..132, 248u16..=256, 0u16..=256];
    (place(), len).prop_map(|(place, len)| Prefix::of(&place, len))
}

proptest! {
    #[test]
    fn get_finds_every_entry(model in model(80), places in prop::collection::vec(place(), 20)) {
        let tree = tree_of(&model);
        for place in places.iter().chain(model.keys()) {
            prop_assert_eq!(tree.get(place), model.get_key_value(place).map(entry_ref));
        }
    }

    #[test]
    fn the_subtree_of_a_prefix_has_all_matching_entries(model in model(80), prefix in prefix()) {
        let tree = tree_of(&model);
        let below: Model = model.into_iter().filter(|(p, _)| prefix.contains(p)).collect();
        let subtree = tree.subtree(&prefix);
        prop_assert_eq!(subtree.is_some(), !below.is_empty());
        if let Some(subtree) = subtree {
            prop_assert!(subtree.iter().eq(below.iter().map(entry_ref)));
            assert_holds(&Tree::from(subtree.clone()), &below);
            prop_assert!(below.keys().all(|p| subtree.prefix().contains(p)));
        }
    }

    /// Splitting into parts again and again reaches every entry, and the parts fold to their subtree.
    #[test]
    fn parts_lead_to_every_entry(model in model(60), count in 2..9_usize) {
        let tree = tree_of(&model);
        let mut found = Vec::new();
        let mut pending: Vec<_> = tree.top().map(|top| top.part()).into_iter().collect();
        while let Some(part) = pending.pop() {
            let subtree = tree.subtree(&part.prefix).unwrap();
            if part.totals.entries == 1 {
                prop_assert_eq!(subtree.parts(count), [part]);
                found.push(*part.prefix.bits());
                continue;
            }
            let parts = subtree.parts(count);
            let most = usize::try_from(part.totals.entries).unwrap();
            prop_assert_eq!(parts.len(), count.min(most));
            let folded = super::super::fold(&parts).unwrap();
            prop_assert_eq!(folded.root, StateRoot::from(part.hash));
            prop_assert_eq!(folded.totals, part.totals);
            pending.extend(parts.into_iter().rev());
        }
        prop_assert!(found.iter().eq(model.keys()));
    }

    #[test]
    fn changes_match_the_model(start in model(80), edits in edits(40), unrelated in model(40)) {
        let old = tree_of(&start);
        let mut new = old.clone();
        apply(&mut new, &edits);
        let mut model = start.clone();
        apply_to_model(&mut model, &edits);
        // Trees with equal content but no shared nodes give the same result, and so do trees with nothing in common.
        let pairs = [(new, &model), (tree_of(&model), &model), (tree_of(&unrelated), &unrelated)];
        for (new, model) in &pairs {
            let found: Vec<Difference<'_>> = old.changes(new).collect();
            prop_assert_eq!(found, model_changes(&start, model));
            let found: Vec<Difference<'_>> = new.changes(&old).collect();
            prop_assert_eq!(found, model_changes(model, &start));
        }
    }

    #[test]
    fn equal_prefixes_have_equal_encodings(bits in any::<[u8; 32]>(), len in 0u16..300) {
        let given = Prefix::new(Place(bits), len);
        match given {
            Ok(prefix) => prop_assert_eq!(prefix, Prefix::of(&Place(bits), len)),
            Err(PrefixError::TooLong(_)) => prop_assert!(len > 256),
            Err(PrefixError::BitsBehindEnd(_)) => {
                prop_assert_ne!(*Prefix::of(&Place(bits), len).bits(), Place(bits));
            }
        }
        let json = serde_json::json!({"bits": Place(bits), "len": len});
        prop_assert_eq!(serde_json::from_value::<Prefix>(json).ok(), given.ok());
    }
}

fn model_changes<'a>(old: &'a Model, new: &'a Model) -> Vec<Difference<'a>> {
    let places: std::collections::BTreeSet<&Place> = old.keys().chain(new.keys()).collect();
    let at = |model: &'a Model, place| model.get_key_value(place).map(entry_ref);
    places
        .into_iter()
        .map(|place| Difference {
            place: *place,
            old: at(old, place),
            new: at(new, place),
        })
        .filter(|difference| difference.old != difference.new)
        .collect()
}

/// A damaged hash in memory is found although all hashes above it are unchanged. This is tested for the hash of an entry, and for
/// that of a node inside a page.
#[test]
fn an_audit_finds_a_damaged_hash() {
    use crate::state::tree::node::Node;
    let model: Model = (0..3)
        .map(|n| (Place([n; 32]), (vec![n], vec![n])))
        .collect();
    for rots_right in [false, true] {
        let mut tree = tree_of(&model);
        let Some(top) = &mut tree.top else { panic!() };
        assert_eq!(top.audit(), Ok(()));
        let Node::Page(page) = &mut top.node else {
            panic!("three small entries are a page")
        };
        let (parts, node) = page.parts();
        let (_, left, right) = parts.children(&node);
        let damaged = if rots_right { right } else { left };
        parts.summary_cell(&damaged).hash.set([9; 32]);
        assert!(top.audit().is_err(), "right: {rots_right}");
    }
}
