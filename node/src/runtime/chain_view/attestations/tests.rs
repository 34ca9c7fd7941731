//! Checks how attested roots are compared, and that they take limited memory.

use super::*;
use ledger::{
    envelope::AttestedRoot,
    keys::{SecretKey, Signature},
};

const RIGHT: StateRoot = StateRoot([1; 32]);
const WRONG: StateRoot = StateRoot([2; 32]);

fn node(n: u8) -> PublicKey {
    SecretKey::from_seed([n; 32]).public_key()
}

fn attested(node: PublicKey, height: u64, root: StateRoot) -> Attestation {
    let height = Height(height);
    Attestation {
        claim: AttestedRoot { height, root },
        node,
        signature: Signature([7; 64]),
    }
}

fn differs(n: u8, height: u64) -> Difference {
    Difference {
        node: node(n),
        height: Height(height),
        own_root: RIGHT,
        other_root: WRONG,
    }
}

#[test]
fn a_later_vote_outdates_one_difference_and_proves_no_agreement() {
    let mut attestations = Attestations::default();
    let known = |all: &Attestations| (all.differing().len(), all.newest(Height(99)).len());
    for (height, root) in [(10, RIGHT), (15, WRONG)] {
        attestations.record_own(Height(height), RIGHT);
        attestations.record(attested(node(1), height, root));
    }
    attestations.record_votes(Height(15), |_| true);
    attestations.record_votes(Height(16), |voter| voter != node(1).address());
    assert_eq!(known(&attestations), (1, 1));
    attestations.record_votes(Height(17), |_| true);
    assert_eq!(known(&attestations), (0, 0));

    for (height, root, expected) in [
        (20, WRONG, (1, 1)),
        (30, RIGHT, (0, 1)),
        (40, WRONG, (0, 0)),
    ] {
        attestations.record_own(Height(height), RIGHT);
        attestations.record(attested(node(1), height, root));
        attestations.record_votes(Height(height + 1), |_| true);
        assert_eq!(known(&attestations), expected, "{height}");
    }
}

#[test]
fn a_node_that_differs_is_reported_once_whichever_root_came_first() {
    let mut attestations = Attestations::default();
    assert_eq!(attestations.record(attested(node(1), 10, WRONG)), None);
    assert_eq!(attestations.record(attested(node(2), 10, RIGHT)), None);
    assert_eq!(attestations.record_own(Height(10), RIGHT), [differs(1, 10)]);
    assert_eq!(
        attestations.record(attested(node(1), 10, WRONG)),
        None,
        "already reported"
    );
    assert_eq!(
        attestations.record(attested(node(3), 10, WRONG)),
        Some(differs(3, 10))
    );
    assert_eq!(attestations.record(attested(node(4), 10, RIGHT)), None);
    assert_eq!(attestations.agreed_total, 2);

    attestations.record_own(Height(20), RIGHT);
    attestations.record_own(Height(30), RIGHT);
    attestations.record_own(Height(40), RIGHT);
    assert_eq!(
        attestations.record(attested(node(1), 20, WRONG)),
        None,
        "known to differ"
    );
    assert_eq!(attestations.record(attested(node(1), 30, RIGHT)), None);
    assert_eq!(
        attestations.record(attested(node(1), 40, WRONG)),
        Some(differs(1, 40)),
        "anew"
    );
}

#[test]
fn a_node_can_attest_each_height_once_and_only_near_this_nodes_height() {
    let mut attestations = Attestations::default();
    let newest = Height(5_000);
    let mut checked = 0;
    for height in 0..10_000 {
        for root in [RIGHT, WRONG, RIGHT] {
            if attestations.is_worth_checking(&node(1), Height(height), newest) {
                attestations.record(attested(node(1), height, root));
                checked += 1;
            }
        }
    }
    // The first one may be older, as that of a node that has diverged long ago.
    assert_eq!(checked, 1 + 2 * HEIGHTS_MAX + 1);
    assert!(
        !attestations.is_worth_checking(&node(1), newest, newest),
        "it is late"
    );
    assert!(attestations.is_worth_checking(&node(2), newest, newest));
}

#[test]
fn only_a_newest_attestation_that_may_differ_is_repeated() {
    let mut attestations = Attestations::default();
    attestations.record_own(Height(10), RIGHT);
    let (right, wrong) = (attested(node(1), 10, RIGHT), attested(node(2), 10, WRONG));
    assert!(!attestations.may_repeat_divergence(&wrong), "not verified");
    attestations.record(right.clone());
    attestations.record(wrong.clone());
    assert!(!attestations.may_repeat_divergence(&right));
    assert!(attestations.may_repeat_divergence(&wrong));
    attestations.record(attested(node(2), 20, RIGHT));
    assert!(!attestations.may_repeat_divergence(&wrong));
}

#[test]
fn memory_is_bounded() {
    let mut attestations = Attestations::default();
    for height in 0..2_000 {
        attestations.record(attested(node(1), height, WRONG));
        attestations.record_own(Height(height), RIGHT);
    }
    assert_eq!(
        attestations.attested_roots[&node(1)].len(),
        ROOTS_PER_NODE_MAX
    );
    assert_eq!(attestations.own.len(), HEIGHTS_MAX);
    for n in 0..u16::try_from(NODES_MAX + 10).unwrap() {
        let mut seed = [0; 32];
        seed[..2].copy_from_slice(&n.to_be_bytes());
        attestations.record(attested(SecretKey::from_seed(seed).public_key(), 1, WRONG));
    }
    assert_eq!(attestations.attested_roots.len(), NODES_MAX);
}

#[test]
fn the_newest_attestation_up_to_a_height_is_served() {
    let mut attestations = Attestations::default();
    for height in [10, 20, 30] {
        attestations.record(attested(node(1), height, RIGHT));
    }
    assert_eq!(attestations.newest(Height(9)), []);
    assert_eq!(
        attestations.newest(Height(29)),
        [attested(node(1), 20, RIGHT)]
    );
}
