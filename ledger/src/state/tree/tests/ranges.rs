//! Tests that range proofs contain all entries of a range, page by page, and that changed proofs fail.

use super::*;
use crate::{
    codec,
    state::tree::{PageLimits, PlaceRange, Prefix, RANGE_PROOF_BYTES_MAX, RangeError, RangeProof},
};

const NO_LIMITS: PageLimits = PageLimits {
    entries: u64::MAX,
    bytes: u64::MAX,
};

fn encode(proof: &RangeProof) -> Vec<u8> {
    codec::encode(proof)
}

fn decode(bytes: &[u8]) -> Option<RangeProof> {
    codec::decode(bytes, RANGE_PROOF_BYTES_MAX).ok()
}

fn range() -> impl Strategy<Value = PlaceRange> {
    let ends = (place(), place());
    let between = ends.prop_map(|(a, b)| PlaceRange {
        from: a.min(b),
        to: a.max(b),
    });
    let below = (place(), 0u16..=256).prop_map(|(p, len)| Prefix::of(&p, len).into());
    prop_oneof![between, below, Just(PlaceRange::ALL)]
}

fn within<'a>(model: &'a Model, range: PlaceRange) -> Vec<EntryRef<'a>> {
    let found = model.range(range.from..=range.to);
    found.map(entry_ref).collect()
}

proptest! {
    #[test]
    fn a_range_is_proven_completely(model in model(80), ranges in prop::collection::vec(range(), 6)) {
        let tree = tree_of(&model);
        for range in ranges {
            let proof = decode(&encode(&tree.prove_range(range, NO_LIMITS))).unwrap();
            let proven = proof.verify(tree.root(), range).unwrap();
            prop_assert_eq!(proven.entries, within(&model, range));
            prop_assert_eq!(proven.next, None);
        }
    }

    /// The pages cover the whole range, and contain each entry once.
    #[test]
    fn pages_cover_the_whole_range(model in model(80), range in range(), entries in 0u64..9, bytes in 0u64..600) {
        let tree = tree_of(&model);
        let limits = PageLimits { entries, bytes };
        let (mut shown, mut rest) = (Vec::new(), Some(range));
        while let Some(page) = rest {
            let proof = tree.prove_range(page, limits);
            let proven = proof.verify(tree.root(), page).unwrap();
            let count = proven.entries.len() as u64;
            prop_assert!(count <= entries.max(1));
            prop_assert!(count > 0 || proven.next.is_none(), "no progress");
            shown.extend(proven.entries.iter().map(|e| (e.place, e.key.to_vec(), e.value.to_vec())));
            let last = proven.entries.last().map(|e| e.place);
            rest = proven.next.and_then(|_| range.after(&last?));
        }
        let all = within(&model, range);
        let all: Vec<_> = all.iter().map(|e| (e.place, e.key.to_vec(), e.value.to_vec())).collect();
        prop_assert_eq!(shown, all);
    }

    /// A proof for another range, or for a page, either proves the truth about this range too, or fails.
    #[test]
    fn a_range_proof_never_proves_anything_false(
        model in model(40),
        asked in range(),
        range in range(),
        entries in 1u64..50,
    ) {
        let tree = tree_of(&model);
        let proof = tree.prove_range(asked, PageLimits { entries, bytes: u64::MAX });
        if let Ok(proven) = proof.verify(tree.root(), range) {
            let mut all = within(&model, range);
            if let Some(next) = proven.next {
                let hidden = all.iter().position(|e| e.place == next);
                prop_assert_eq!(hidden, Some(proven.entries.len()));
                all.truncate(proven.entries.len());
            }
            prop_assert_eq!(proven.entries, all);
        }
    }

    #[test]
    fn a_range_proof_is_bound_to_its_root(model in model(40), edits in edits(5), range in range()) {
        let tree = tree_of(&model);
        let mut other = tree.clone();
        apply(&mut other, &edits);
        prop_assume!(other.root() != tree.root());
        let (expected, found) = (other.root(), tree.root());
        let proof = tree.prove_range(range, NO_LIMITS);
        prop_assert_eq!(proof.verify(expected, range), Err(RangeError::Root { expected, found }));
    }

    /// Changes every proof by hand: omits, duplicates, swaps or changes entries, omits an outer leaf, or omits subtrees beside
    /// the path.
    #[test]
    fn no_entry_can_be_omitted_or_added(model in model(40), range in range(), entries in 1u64..40) {
        let tree = tree_of(&model);
        let proof = tree.prove_range(range, PageLimits { entries, bytes: u64::MAX });
        let honest = serde_json::to_value(&proof).unwrap();
        let refused = |changed: serde_json::Value| {
            if changed == honest {
                return Ok(());
            }
            let Ok(proof) = serde_json::from_value::<RangeProof>(changed) else { return Ok(()) };
            let proven = proof.verify(tree.root(), range);
            prop_assert!(proven.is_err(), "{proven:?} by {proof:?}");
            Ok(())
        };
        for list in ["entries", "left", "right"] {
            let count = honest[list].as_array().unwrap().len();
            for at in 0..count {
                let with_change = |with_change: &dyn Fn(&mut Vec<serde_json::Value>)| {
                    let mut changed = honest.clone();
                    with_change(changed[list].as_array_mut().unwrap());
                    changed
                };
                refused(with_change(&|list| { list.remove(at); }))?;
                refused(with_change(&|list| list.insert(at, list[at].clone())))?;
                refused(with_change(&|list| list.swap(at, (at + 1) % count)))?;
                refused(with_change(&|list| list.truncate(at)))?;
                if list == "entries" {
                    refused(with_change(&|list| list[at]["value"] = "ff00ff".into()))?;
                    refused(with_change(&|list| list[at]["key"] = "ff00ff".into()))?;
                }
            }
        }
        for edge in ["before", "after"] {
            let mut changed = honest.clone();
            changed[edge] = serde_json::Value::Null;
            refused(changed.clone())?;
            // Also without the subtrees on that side.
            changed[if edge == "before" { "left" } else { "right" }] = serde_json::json!([]);
            refused(changed)?;
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn no_byte_of_a_range_proof_can_change(
        model in prop::collection::btree_map(place(), (prop::collection::vec(any::<u8>(), 0..5), prop::collection::vec(any::<u8>(), 0..5)), 0..24),
        range in range(),
        entries in 1u64..6,
    ) {
        let tree = tree_of(&model);
        let bytes = encode(&tree.prove_range(range, PageLimits { entries, bytes: u64::MAX }));
        for index in 0..bytes.len() {
            for mask in [1, 2, 4, 8, 16, 32, 64, 128, 255, 3] {
                let mut changed = bytes.clone();
                changed[index] ^= mask;
                if let Some(proof) = decode(&changed) {
                    let proven = proof.verify(tree.root(), range);
                    prop_assert!(proven.is_err(), "byte {index} xor {mask}: {proven:?} by {proof:?}");
                }
            }
        }
        for len in 0..bytes.len() {
            prop_assert_eq!(decode(&bytes[..len]), None);
        }
    }
}

/// Proofs that contradict themselves although their root is correct, each created from a valid proof.
#[test]
fn contradictory_range_proofs_are_refused() {
    let at = |n: u8| Place([n; 32]);
    let model: Model = (1..8u8).map(|n| (at(n << 4), (vec![n], vec![n]))).collect();
    let tree = tree_of(&model);
    let of = |from: u8, to: u8| PlaceRange {
        from: at(from),
        to: at(to),
    };
    let proof = tree.prove_range(of(0x30, 0x40), NO_LIMITS);
    let verify = |range| proof.verify(tree.root(), range).map(|p| p.next);
    assert_eq!(verify(of(0x30, 0x40)), Ok(None));
    // The requested range is narrower than the proven one, and a proven entry is outside of it.
    assert_eq!(verify(of(0x30, 0x3f)), Err(RangeError::Outside(at(0x40))));
    assert_eq!(verify(of(0x31, 0x40)), Err(RangeError::Outside(at(0x30))));
    // The requested range is wider. Starting too late is an error, ending too early is reported by `next`.
    let late = Err(RangeError::BeginsLate(at(0x20)));
    assert_eq!(verify(of(0x20, 0x40)), late);
    assert_eq!(verify(of(0x21, 0x40)), Ok(None));
    assert_eq!(verify(of(0x30, 0x4f)), Ok(None));
    assert_eq!(verify(of(0x30, 0x50)), Ok(Some(at(0x50))));
    // Two neighbours that are both before the range prove nothing about it.
    let below = tree.prove_range(of(0x21, 0x2f), NO_LIMITS);
    let moved = below.verify(tree.root(), of(0x41, 0x4f));
    assert_eq!(moved, Err(RangeError::Outside(at(0x30))));

    let with_change = |with_change: &dyn Fn(&mut serde_json::Value)| {
        let mut json = serde_json::to_value(&proof).unwrap();
        with_change(&mut json);
        let proof: RangeProof = serde_json::from_value(json).unwrap();
        proof.verify(tree.root(), of(0x30, 0x40)).map(|p| p.next)
    };
    let none = serde_json::Value::Null;
    let unbounded = with_change(&|p| p["before"] = none.clone());
    assert_eq!(unbounded, Err(RangeError::Unbounded));
    let unbounded = with_change(&|p| p["after"] = none.clone());
    assert_eq!(unbounded, Err(RangeError::Unbounded));
    let step = with_change(&|p| p["left"][0]["bit"] = 256.into());
    assert_eq!(step, Err(RangeError::Step { bit: 256 }));
    let step = with_change(&|p| p["right"][0]["bit"] = 3.into());
    assert_eq!(step, Err(RangeError::Step { bit: 3 }));
    let order = with_change(&|p| p["entries"].as_array_mut().unwrap().reverse());
    assert_eq!(order, Err(RangeError::Order(at(0x30))));
    let counted = with_change(&|p| p["left"][0]["sibling"]["totals"]["bytes"] = u64::MAX.into());
    assert_eq!(counted, Err(RangeError::Overflow));
}

/// The deepest possible tree on both sides. No list is longer than the number of bits in a place.
#[test]
fn the_deepest_range_proof_has_256_steps() {
    let mut model = Model::from([(Place([0; 32]), (vec![], vec![]))]);
    for bit in 0..PLACE_BITS {
        let mut place = [0; 32];
        place[usize::from(bit / 8)] = 0x80 >> (bit % 8);
        model.insert(Place(place), (vec![], vec![1]));
    }
    let tree = tree_of(&model);
    for place in model.keys() {
        let range = PlaceRange {
            from: *place,
            to: *place,
        };
        let proof = tree.prove_range(range, NO_LIMITS);
        let proven = proof.verify(tree.root(), range).unwrap();
        assert_eq!(proven.entries, within(&model, range));
        assert!(encode(&proof).len() < 257 * 60 + 300);
    }
}

#[test]
fn the_range_after_a_place() {
    let range = PlaceRange {
        from: Place([1; 32]),
        to: Place([3; 32]),
    };
    let mut next = [2; 32];
    next[30..].copy_from_slice(&[3, 0]);
    let mut place = [2; 32];
    place[31] = 0xff;
    let from = |place| range.after(&Place(place)).map(|r| r.from);
    assert_eq!(from(place), Some(Place(next)));
    assert_eq!(from([0; 32]), Some(range.from));
    assert_eq!(from([3; 32]), None);
    assert_eq!(PlaceRange::ALL.after(&Place([0xff; 32])), None);
}

/// The empty tree has no entries in any range, and its proof shows this.
#[test]
fn an_empty_tree_is_proven_empty() {
    let tree = Tree::default();
    let proof = tree.prove_range(PlaceRange::ALL, NO_LIMITS);
    let proven = proof.verify(tree.root(), PlaceRange::ALL).unwrap();
    assert_eq!((proven.entries.len(), proven.next), (0, None));
    assert_eq!(encode(&proof).len(), 8 + 1 + 8 + 1 + 8);
    // The same proof is not valid for a tree with entries.
    let other = tree_of(&Model::from([(Place([1; 32]), (vec![], vec![]))]));
    assert!(proof.verify(other.root(), PlaceRange::ALL).is_err());
}
