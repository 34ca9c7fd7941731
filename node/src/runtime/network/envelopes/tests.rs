//! Checks which envelopes are verified, and whose budget pays for it.

use super::*;
use ledger::{
    hash::ChainId,
    test_chain::{self, key},
    units::{Height, Nonce},
};

fn address(number: u8) -> IpAddr {
    [127, 0, 0, number].into()
}

fn transaction(seed: u8, last_valid: u64) -> Transaction {
    Transaction {
        chain: ChainId([1; 32]),
        sender: key(seed).public_key(),
        nonce: Nonce(0),
        last_valid: Height(last_valid),
        operations: vec![],
    }
}

/// Whether a validator's envelope of a sequence number is worth checking. If so, its signature counts as verified.
fn admits(filter: &EnvelopeFilter, seed: u8, number: u32, now: Instant) -> bool {
    let id = EnvelopeId {
        origin: key(seed).public_key(),
        incarnation: 1,
        sequence: u64::from(number),
    };
    let mut signature = Signature([seed; 64]);
    signature.0[..4].copy_from_slice(&number.to_be_bytes());
    let admits = filter.admits_validator(&id, &signature, now);
    if admits {
        filter.remember(signature);
    }
    admits
}

/// One peer sends tiny valid envelopes as fast as it can, each from another origin. An honest node that is not a validator sends five
/// a second.
#[test]
fn other_nodes_cannot_make_a_node_check_everything_they_send() {
    let (filter, start) = (EnvelopeFilter::new(), Instant::now());
    let cost = ENVELOPE_COST + contents_cost(1, 300);
    let mut checked = 0;
    for step in 0..20_000 {
        let now = start + Duration::from_micros(500) * step;
        checked += u32::from(filter.admits_other(address(1), cost, now));
        if step % 200 == 0 {
            assert!(filter.admits_other(address(2), cost, now), "{step}");
        }
        // Validators have their own budget.
        assert!(admits(&filter, 3, step, now));
    }
    assert!(
        (2_000..=5_300).contains(&checked),
        "{checked} in ten seconds"
    );
}

/// A validator has an account, so it can sign any number of valid transactions with the same nonce. The mempool accepts one of them.
#[test]
fn a_validator_pays_for_useless_transactions_and_does_not_use_up_others_shares() {
    let (filter, start) = (Arc::new(EnvelopeFilter::new()), Instant::now());
    let settle = |validator, taken, now| {
        let envelope = ValidatorEnvelope {
            filter: Arc::clone(&filter),
            validator: key(validator).public_key(),
            transactions: 2,
            contents_cost: contents_cost(2, 500),
        };
        envelope.charge_for_rejected(taken, now);
    };
    let mut checked = 0;
    for step in 0..20_000 {
        let now = start + Duration::from_micros(500) * step;
        if admits(&filter, 1, step, now) {
            checked += 1;
            settle(1, 0, now);
        }
        if step % 10 == 0 {
            assert!(admits(&filter, 2, step, now), "{step}");
            // Some transactions also arrived another way.
            settle(2, if step % 100 == 0 { 1 } else { 2 }, now);
        }
        assert!(!admits(&filter, 2, 0, now), "repeated by another node");
    }
    assert!((500..=2_200).contains(&checked), "{checked} in ten seconds");
}

#[test]
fn only_transactions_that_can_be_in_a_block_are_admissible() {
    let accounts = vec![test_chain::alice(&key(1), 1)];
    let genesis = test_chain::genesis("envelopes", &[key(9)], accounts);
    let state = State::genesis(&genesis).unwrap();
    assert!(is_admissible(&transaction(1, 10), &state));
    assert!(!is_admissible(&transaction(2, 10), &state), "no account");
    assert!(!is_admissible(&transaction(1, 0), &state), "expired");
}

#[test]
fn useless_envelopes_of_strangers_are_checked_far_less_often_than_useful_ones() {
    let checked = |accepted| {
        let (filter, start) = (EnvelopeFilter::new(), Instant::now());
        let times = (0..20_000).map(|step| start + Duration::from_micros(500) * step);
        let admitted = times.filter(|now| filter.admits_other(address(1), ENVELOPE_COST, *now));
        let settled = admitted.inspect(|now| filter.settle_other(address(1), accepted, 0, *now));
        settled.count()
    };
    assert!(checked(0) * 8 < checked(1));
}
