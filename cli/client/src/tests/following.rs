//! A follower waits for a node that is behind, and fails if the chain went back or an event is unreadable.

use super::*;
use crate::{CancelToken, ErrorKind, Follower, Result, WENT_BACK_CODE};
use api_types::Event;
use std::ops::ControlFlow;

fn block(height: u8) -> String {
    let event = json!({
        "event": "block", "height": height, "round": 0, "hash": hash(height), "state_root": hash(3),
        "proposer": hash(2), "time": u64::from(height) * 10, "transactions": 0, "details": [],
    });
    format!("id: {height}\ndata: {event}\n\n")
}

/// Follows a node at height 8 that sends `stream`, and then the nodes with these statuses. Their
/// block 9 has the hash `ninth`. Returns the heights up to block 10.
fn follow(stream: String, statuses: &[Value], ninth: u8) -> Result<Vec<u64>> {
    let first = node(move |target, _| match target {
        "/v1/status" => ok(&status(8, 8, 80)),
        "/v1/light/9" => light(9, 90),
        _ => page(200, &stream),
    });
    let later = |status: &Value| {
        let status = status.clone();
        node(move |target, _| match target {
            "/v1/status" => ok(&status),
            "/v1/light/9" => light(ninth, 90),
            _ if status["height"] == 7 => page(200, &block(7)),
            "/v1/events?from=10&details=false&space=a%20b&key=k" => page(200, &block(10)),
            _ => page(400, &error("bad_request").to_string()),
        })
    };
    let mut follower = Follower::after_head(&first)?.space("a b", Some("k"));
    let mut nodes = vec![first];
    nodes.extend(statuses.iter().map(later));
    let mut heights = Vec::new();
    let on_event = |event: Event| {
        if let Event::Block(block) = event {
            heights.push(block.height.0);
        }
        match heights.last() {
            Some(10) => ControlFlow::Break(()),
            _ => ControlFlow::Continue(()),
        }
    };
    follower.run(|| std::mem::take(&mut nodes), on_event)?;
    Ok(heights)
}

#[test]
fn a_node_that_is_behind_is_passed_over() {
    let statuses = [status(7, 7, 70), status(12, 12, 120)];
    assert_eq!(follow(block(9), &statuses, 9).unwrap(), [9, 10]);
}

#[test]
fn every_proof_that_the_chain_went_back_ends_the_follower() {
    let mut other_chain = status(2, 2, 20);
    other_chain["chain_id"] = hash(2).into();
    for (status, ninth) in [
        (other_chain, 9),
        (status(5, 5, 95), 9),
        (status(9, 99, 90), 9),
        (status(12, 12, 120), 99),
    ] {
        let error = follow(block(9), std::slice::from_ref(&status), ninth).unwrap_err();
        assert_eq!(
            (error.kind, &*error.code),
            (ErrorKind::NotVerified, WENT_BACK_CODE)
        );
        assert_eq!(
            json!(error.details),
            json!({"seen_height": 9, "node_height": status["height"]})
        );
    }
}

#[test]
fn an_unreadable_event_is_an_error_and_an_unknown_kind_is_not() {
    for data in ["{", "7", "{}", r#"{"event": "block", "height": "9"}"#] {
        let stream = format!("data: {data}\n\n{}", block(10));
        assert_eq!(follow(stream, &[], 9).unwrap_err().code, "bad_answer");
    }
    let stream = format!(
        "id: 9\n\ndata: {}\n\n{}",
        json!({"event": "news"}),
        block(10)
    );
    assert_eq!(follow(stream, &[], 9).unwrap(), [10]);
}

#[test]
fn a_node_that_stays_down_does_not_hide_the_error_of_another() {
    let faulty = node(|target, _| match target {
        "/v1/status" => ok(&status(8, 8, 80)),
        _ => page(200, "data: {\n\n"),
    });
    let down = node(|_, _| String::new());
    let mut follower = Follower::after_head(&faulty).unwrap();
    let mut rounds = 0;
    let nodes = || {
        rounds += 1;
        assert!(rounds < 10, "the follower waits for ever");
        vec![faulty.clone(), down.clone()]
    };
    let followed = follower.run(nodes, |event| panic!("{event:?}"));
    assert_eq!(followed.unwrap_err().code, "bad_answer");
    assert!(rounds > 1, "the other node had no time to return");
}

#[test]
fn payments_need_a_checker() {
    let mut follower = Follower::from_height(ledger::units::Height(1));
    let account = ledger::hash::Address([2; 32]);
    let followed = follower.payments(account, Vec::new, |_| ControlFlow::Break(()));
    assert_eq!(followed.unwrap_err().code, "unverified");
}

#[test]
fn a_follower_that_waits_for_its_node_can_be_cancelled() {
    let token = CancelToken::default();
    let cancel = token.clone();
    let down = node(move |_, _| {
        cancel.cancel();
        page(503, &error("not_ready").to_string())
    });
    let mut follower = Follower::from_height(ledger::units::Height(1)).cancelled_by(token);
    let followed = follower.run(|| vec![down.clone()], |event| panic!("{event:?}"));
    assert_eq!(followed, Ok(()));
}
