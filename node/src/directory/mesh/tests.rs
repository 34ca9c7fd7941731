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
    let followers = seen.clone().filter(|n| *n >= size);
    let pairs = followers.flat_map(|a| (size..size + relays).map(move |b| (a, b)));
    let pairs = pairs.filter(|(a, b)| reaches(*a, *b));
    let sorted = |(a, b): (u8, u8)| [address(a).min(address(b)), address(a).max(address(b))];
    let mesh = Mesh {
        follower_links: pairs.map(sorted).collect(),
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
fn a_sentry_fails_together_with_the_validators_that_have_no_other() {
    for (size, spare_nodes) in [(4, 1), (7, 2), (31, 10)] {
        let one_each = |a, b| a >= size || b == a + size;
        assert_eq!(spare(size, size, size, one_each), Some(spare_nodes));
        let two_each = |a, b| a >= size || b >= size && b % size == a;
        assert_eq!(spare(size, 2 * size, size, two_each), Some(spare_nodes));
    }
    let one_is_shared = |a: u8, b| a >= 4 || b == a.min(2) + 4;
    assert_eq!(spare(4, 3, 4, one_is_shared), Some(0));
    let star_of_sentries = |a, b| a == 4 || b == a + 4;
    assert_eq!(spare(4, 4, 4, star_of_sentries), Some(0));
    assert_eq!(spare(4, 4, 5, star_of_sentries), None);
    let only_one_is_hidden = |a, b| a > 0 || b == 4;
    assert_eq!(spare(4, 1, 4, only_one_is_hidden), Some(1));
}

#[test]
fn no_network_with_followers_is_overrated() {
    // Four validators and three followers. The step is odd, so each link comes and goes.
    for chosen in (0_u32..1 << 21).step_by(4099) {
        let link = |a: u8, b: u8| (chosen >> (b * (b - 1) / 2 + a)) & 1 == 1;
        let has_quorum_without = |failed: u8| {
            (0..4).filter(|n| *n != failed).any(|first| {
                let mut reached = BTreeSet::from([first]);
                for n in (0..7).cycle().take(49).filter(|n| *n != failed) {
                    if reached
                        .iter()
                        .any(|m| *m != n && link(n.min(*m), n.max(*m)))
                    {
                        reached.insert(n);
                    }
                }
                reached.range(..4).count() >= 3
            })
        };
        if spare(4, 3, 4, link) >= Some(1) {
            assert!((0..7).all(has_quorum_without), "{chosen:b}");
        }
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
