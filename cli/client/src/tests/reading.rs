//! Reads never answer from a state before the client's own writes.

use super::*;
use crate::{ErrorKind, SeenBlock};
use ledger::{
    hash::{BlockHash, ChainId},
    units::{Height, TimestampMs},
};
use std::time::Duration;

const WRITTEN: SeenBlock = SeenBlock {
    chain: ChainId([1; 32]),
    height: Height(9),
    hash: BlockHash([9; 32]),
    time: TimestampMs(90),
};

/// A node at height 6 that gains a block with each request for its status.
fn catching_up(answer: fn(&str, u64) -> Response) -> Client {
    let mut height = 6;
    node(move |target, _| match target {
        "/v1/status" => {
            height = (height + 1).min(9);
            ok(&status(height, height.try_into().unwrap(), height * 10))
        }
        _ => answer(target, height),
    })
}

fn found_at_9(height: u64) -> Response {
    match height {
        9 => ok(&json!({"height": 9})),
        _ => page(404, &error("not_found").to_string()),
    }
}

#[test]
fn reads_of_a_clone_wait_for_the_written_height() {
    type Answer = fn(&str, u64) -> Response;
    let cases: [(&str, Answer); 6] = [
        ("/v1/accounts/a", |_, height| ok(&account(height, 0))),
        ("/v1/spaces", |_, height| ok(&json!({"height": height}))),
        ("/v1/blocks/latest", |_, height| {
            ok(&json!({"height": height}))
        }),
        ("/v1/spaces/a/records/b", |_, height| found_at_9(height)),
        ("/v1/transactions/abcdef01", |_, height| found_at_9(height)),
        ("/v1/spaces/a/transactions", |_, height| {
            ok(&json!({"to_height": height}))
        }),
    ];
    for (path, answer) in cases {
        let client = catching_up(answer);
        let clone = client.clone();
        client.remember(WRITTEN);
        let read: Value = clone.get(path).unwrap();
        assert_eq!(
            read.get("to_height").unwrap_or(&read["height"]),
            9,
            "{path}"
        );
    }
}

#[test]
fn absence_counts_by_the_height_of_its_proof() {
    // As behind a load balancer, the status comes from a node that is ahead.
    let mut height = 6;
    let client = node(move |target, _| {
        let mut missing = error("not_found");
        if target == "/v1/status" {
            return ok(&status(9, 9, 90));
        } else if target.ends_with("?proof=true") {
            height += 1;
            missing["absence"] = json!({"height": height, "state_root": hash(3), "verified": true});
        }
        match height {
            9 => ok(&account(9, 0)),
            _ => page(404, &missing.to_string()),
        }
    });
    client.remember(WRITTEN);
    assert_eq!(client.get::<Value>("/v1/accounts/a").unwrap()["height"], 9);
}

fn stuck_at(status: Value) -> Client {
    node(move |target, _| match target {
        "/v1/status" => ok(&status),
        _ => ok(&account(6, 0)),
    })
}

fn assert_behind(client: &Client) {
    let read = client
        .within(Duration::from_millis(200))
        .get::<Value>("/v1/accounts/a");
    let error = read.unwrap_err();
    assert_eq!(error.kind, ErrorKind::Unreachable, "{error}");
    assert_eq!(error.code, "behind", "{error}");
    assert_eq!(
        json!(error.details),
        json!({"node_height": 6, "min_height": 9})
    );
}

#[test]
fn a_node_that_stays_behind_is_an_error_unless_a_height_is_given() {
    let client = stuck_at(status(6, 6, 60));
    client.remember(WRITTEN);
    assert_behind(&client);
    assert!(client.get::<Value>("/v1/accounts/a?height=6").is_ok());
}

#[test]
fn writes_to_a_chain_that_went_back_are_forgotten_but_a_given_minimum_is_not() {
    let mut other_chain = status(6, 6, 60);
    other_chain["chain_id"] = hash(2).into();
    for status in [status(6, 6, 100), other_chain] {
        let client = stuck_at(status);
        client.remember(WRITTEN);
        assert_eq!(client.get::<Value>("/v1/accounts/a").unwrap()["height"], 6);
        assert_eq!(client.min_height(), None);
        assert_behind(&client.with_min_height(Some(Height(9))));
    }
}

#[test]
fn a_history_cannot_repeat_a_transaction() {
    for (heights, next) in [
        (vec![4, 3, 4], None),
        (vec![5], None),
        (vec![], Some("6-0")),
    ] {
        let listed = |height: &u64| {
            json!({
                "id": hash(1), "height": height, "index": 0, "time": 1, "outcome": "applied",
                "sender": hash(2), "nonce": 0, "operations": [], "transaction": "",
            })
        };
        let transactions = Vec::from_iter(heights.iter().map(listed));
        let page =
            json!({"transactions": transactions, "next": next, "from_height": 1, "to_height": 9});
        let client = node(move |_, _| ok(&page));
        let checker = crate::ProofChecker::for_hints(&client);
        let space = ledger::state::entries::Key::Space("a".into());
        let path = "/v1/spaces/a/transactions?before=5%2D0";
        let error = crate::get_history(&checker, &client, &space, path).unwrap_err();
        assert!(error.message.contains("repeated"), "{error}");
    }
}
