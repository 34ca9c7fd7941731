//! Each node fails with the error that its name stands for, so no request is made.

use super::*;
use crate::ErrorKind;
use serde_json::json;

fn nodes(names: &[&str]) -> Vec<Client> {
    let node = |name: &&str| Client::new(*name, &format!("http://127.0.0.1:1/{name}"));
    names.iter().map(node).collect()
}

fn answer(node: &Client) -> Result {
    let error = |kind, code: &str| Error::new(kind, code.to_owned(), "");
    let unreachable = error(ErrorKind::Unreachable, "unreachable");
    Err(match node.name() {
        "good" => return Ok(()),
        "down" => unreachable,
        "undecided" => unreachable.with_details(&json!({"status": "unknown"})),
        "absent" => error(ErrorKind::Refused, "not_found").with_details(&json!({"verified": true})),
        "liar" => error(ErrorKind::NotVerified, "verification_failed"),
        code @ ("bad_answer" | "timeout" | "device_failed") => error(ErrorKind::Failed, code),
        code => error(ErrorKind::Refused, code),
    })
}

fn code(result: Result) -> String {
    result.map_or_else(|error| error.code.into_owned(), |()| "ok".into())
}

#[test]
fn a_read_stops_at_a_false_answer_and_a_copy_tries_the_next_node() {
    for (names, of_read, of_copy) in [
        (
            &["down", "pruned", "bad_answer", "timeout", "good"][..],
            "ok",
            "ok",
        ),
        (&["liar", "good"], "verification_failed", "ok"),
        (&["absent", "good"], "not_found", "ok"),
        (&["down", "pruned"], "pruned", "unreachable"),
        (
            &["pruned", "chain_went_back"],
            "chain_went_back",
            "chain_went_back",
        ),
        (&["not_followed", "pruned"], "pruned", "pruned"),
        (&[], "unreachable", "unreachable"),
    ] {
        let read = from_nodes_in_order(nodes(names), answer);
        assert_eq!(code(read), of_read, "{names:?}");
        let copy = first_valid_answer(&nodes(names), answer);
        assert_eq!(code(copy), of_copy, "{names:?}");
    }
}

#[test]
fn a_payment_that_may_be_committed_is_not_made_again_through_the_next_node() {
    let sent = from_nodes_in_order(nodes(&["undecided", "good"]), answer);
    assert_eq!(sent.unwrap_err().details["status"], "unknown");
}

#[test]
fn a_pool_moves_on_only_after_an_error_that_is_worth_a_retry() {
    let all = nodes(&["down", "pruned", "device_failed"]);
    let pool = NodePool::new(all[0].clone(), all);
    let recover =
        |patience| pool.recover_from(answer(pool.node()).unwrap_err(), Instant::now() + patience);
    assert_eq!(code(recover(Duration::ZERO)), "unreachable");
    for next in ["pruned", "device_failed"] {
        recover(Duration::from_hours(1)).unwrap();
        assert_eq!(pool.node().name(), next);
    }
    assert_eq!(code(recover(Duration::from_hours(1))), "device_failed");
}
