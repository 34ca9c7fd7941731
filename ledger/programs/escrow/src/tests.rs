//! Tests of the escrow.

use tintype_sdk::{
    json,
    testing::{BALANCE, Chain, PROGRAM},
};

/// Bob buys from carol for 100, up to height 10. Dave is the arbiter.
fn with_deal() -> Chain {
    let mut chain = Chain::new();
    let terms =
        json!({"seller": chain.address("carol"), "arbiter": chain.address("dave"), "deadline": 10});
    assert_eq!(
        chain.call_with("bob", 100, "open", terms).unwrap().result,
        1
    );
    assert_eq!(chain.balance(PROGRAM), 100);
    chain
}

#[test]
fn the_seller_is_paid_once() {
    for releaser in ["bob", "dave"] {
        let (mut chain, id) = (with_deal(), json!({"id": 1}));
        for other in ["alice", "carol"] {
            assert!(
                chain
                    .call(other, "release", &id)
                    .unwrap_err()
                    .starts_with("only the buyer")
            );
        }
        chain.call(releaser, "release", &id).unwrap();
        for method in ["release", "refund"] {
            assert_eq!(
                chain.call("dave", method, &id).unwrap_err(),
                "deal 1 is not open"
            );
        }
        let balances = ["bob", "carol", PROGRAM].map(|name| chain.balance(name));
        assert_eq!(balances, [BALANCE - 100, BALANCE + 100, 0]);
    }
}

#[test]
fn the_buyer_gets_the_money_back_only_after_the_deadline() {
    let (mut chain, id) = (with_deal(), json!({"id": 1}));
    chain.skip_blocks(9 - chain.height());
    assert!(
        chain
            .call("bob", "refund", &id)
            .unwrap_err()
            .starts_with("up to height 10")
    );
    assert_eq!(
        chain.call("bob", "release", &id).unwrap_err(),
        "the deadline was height 10"
    );
    chain.call("alice", "refund", &id).unwrap();
    assert_eq!(chain.balance("bob"), BALANCE);
}

#[test]
fn a_refused_deal_keeps_no_money() {
    let mut chain = Chain::new();
    let terms = json!({"seller": chain.address("carol"), "deadline": 1});
    assert!(
        chain
            .call_with("bob", 100, "open", terms)
            .unwrap_err()
            .contains("deadline")
    );
    let misspelled = json!({"seller": "carol", "deadline": 9});
    assert!(
        chain
            .call_with("bob", 100, "open", misspelled)
            .unwrap_err()
            .contains("expected an address")
    );
    assert_eq!([chain.balance("bob"), chain.balance(PROGRAM)], [BALANCE, 0]);
}
