//! The tolerance of some shapes, and of all small networks against trying each failure.

use super::*;
use ledger::{test_chain::key, validators::Validator};

/// What node `own` computes. Nodes from `size` on have no vote, and `link` gets the lower one first.
fn spare(size: u8, relays: u8, own: u8, link: impl Fn(u8, u8) -> bool) -> Option<usize> {
    let validators = (0..size).map(|n| Validator::new(key(n).public_key(), Power(1)));
    let addresses = Vec::from_iter((0..size + relays).map(|n| key(n).address()));
    let address = |n: u8| addresses[usize::from(n)];
    let reaches = |a: u8, b: u8| a == b || link(a.min(b), a.max(b));
    let unreached = |a: u8| (0..size).filter(|b| !reaches(a, *b)).map(address).collect();
    let seen = (0..size + relays).filter(|n| reaches(own, *n));
    let mesh = Mesh {
        validators: &ValidatorSet::new(validators.collect()).unwrap(),
        present: (0..size).map(address).collect(),
        unreached: seen.map(|n| (address(n), unreached(n))).collect(),
    };
    mesh.spare_nodes()
}

#[test]
fn a_star_survives_no_failure_and_one_missing_link_costs_nothing() {
    for own in 0..4 {
        assert_eq!(spare(7, 0, own, |_, _| true), Some(2));
        assert_eq!(spare(7, 0, own, |a, _| a == 0), Some(0));
        assert_eq!(spare(7, 0, own, |a, _| a <= 1), Some(1));
        assert_eq!(spare(7, 0, own, |a, b| a == 0 || b < 6), Some(1));
        assert_eq!(spare(4, 0, own, |a, b| (a, b) != (0, 1)), Some(1));
        assert_eq!(spare(4, 1, own, |_, b| b == 4), Some(0));
        assert_eq!(spare(4, 2, own, |_, b| b >= 4), Some(1));
        assert_eq!(spare(4, 4, own, |a, b| a >= 4 || b == a + 4), None);
    }
}

#[test]
fn no_network_of_four_is_overrated() {
    let pairs = [(0, 1), (0, 2), (0, 3), (1, 2), (1, 3), (2, 3)];
    for chosen in 0..64 {
        let links = Vec::from_iter((0..6).filter(|n| (chosen >> n) & 1 == 1).map(|n| pairs[n]));
        // Two links connect the three that are left.
        let survives = |n: u8| links.iter().filter(|(a, b)| *a != n && *b != n).count() >= 2;
        let found = spare(4, 0, 0, |a, b| links.contains(&(a, b)));
        assert_eq!(found, Some(usize::from((0..4).all(survives))), "{links:?}");
    }
}
