//! After an unclear answer the same bytes are sent again, and an error names the transaction.

use super::*;
use crate::{ErrorKind, Options, Result, Sender};
use api_types::{InclusionProof, TransactionAnswer};
use ledger::{
    block::{TransactionTree, transactions_root},
    genesis::Genesis,
    keys::SecretKey,
    state::{Code, Outcome},
    test_chain,
    transaction::{Operation, SignedTransaction},
    units::Height,
};
use std::{
    collections::BTreeSet,
    sync::{Arc, Condvar, Mutex},
    time::Duration,
};

const LONG: Duration = Duration::from_secs(60);
const SHORT: Duration = Duration::from_millis(700);

/// Makes a response from the id of the transaction.
type Reply = fn(&str) -> Response;
/// The ids of all posted transactions.
type Posted = Arc<Mutex<Vec<String>>>;

fn verdict(id: &str, status: &str, code: Option<&str>) -> Value {
    json!({"id": id, "status": status, "code": code, "message": "so it is"})
}

fn committed(id: &str) -> Response {
    let mut verdict = verdict(id, "committed", None);
    verdict["height"] = 9.into();
    ok(&json!([verdict]))
}

fn pending(id: &str) -> Response {
    ok(&json!([verdict(id, "pending", None)]))
}

fn refused(id: &str, code: &str) -> Response {
    ok(&json!([verdict(id, "failed", Some(code))]))
}

fn bad_gateway(_: &str) -> Response {
    page(502, "<h1>Bad Gateway</h1>")
}

fn genesis() -> Genesis {
    test_chain::genesis("c", &[key()], Vec::new())
}

/// The answer with a proof about the only transaction of block 9.
fn proven(id: &str, code: Code) -> Value {
    let leaves = [(id.parse().unwrap(), &Outcome::from(code))];
    let mut header = test_chain::header(genesis().chain_id(), 9, &[key()]);
    header.transactions_root = transactions_root(leaves);
    let path = TransactionTree::new(leaves).path(0).unwrap();
    let failure = (code != Code::Applied).then(|| crate::code_text(code));
    json!({
        "id": id, "status": if failure.is_some() { "failed" } else { "committed" }, "code": failure,
        "message": "so it is", "height": 9, "index": 0, "block_hash": header.hash(),
        "state_root": header.state_root, "inclusion": InclusionProof::new(&path, code),
        "certificate": test_chain::certify(&header, &[key()]), "header": header,
    })
}

/// A node that answers posts and waits with `replies` in turn, and repeats the last one. It proves
/// the transaction once it has called it committed.
fn scripted(replies: &[Reply]) -> (Client, Posted) {
    let (posted, replies) = (Posted::default(), replies.to_vec());
    let (noted, mut turn, mut is_committed) = (Arc::clone(&posted), 0, false);
    let client = node(move |target, body| {
        let mut posted = noted.lock().unwrap();
        match target.split('/').nth(2).unwrap() {
            "status" => {
                let mut status = status(9, 9, 90);
                status["chain_id"] = json!(genesis().chain_id());
                return ok(&status);
            }
            "genesis" => return ok(&json!(genesis())),
            "accounts" => return ok(&account(9, posted.len() as u64)),
            _ => {}
        }
        if let Ok([encoded]) = serde_json::from_str::<[String; 1]>(body) {
            let signed = SignedTransaction::decode(&hex::decode(encoded).unwrap()).unwrap();
            posted.push(signed.claim().id().to_string());
        }
        let id = posted.last().cloned().unwrap_or_else(|| hash(4));
        if target.contains("wait=0") && is_committed {
            return ok(&proven(&id, Code::Applied));
        } else if target.contains("wait=0") {
            return page(404, &error("not_found").to_string());
        }
        turn += 1;
        let response = replies[turn.min(replies.len()) - 1](&id);
        is_committed = response == committed(&id);
        response
    });
    (client, posted)
}

fn options(wait: Option<Duration>) -> Options {
    Options::waiting(wait)
}

fn key() -> SecretKey {
    SecretKey::from_seed([1; 32])
}

fn send(sender: &Sender, wait: Option<Duration>) -> Result<TransactionAnswer> {
    sender.send(&key(), &[Operation::TakeSnapshot], options(wait))
}

fn distinct(posted: &Posted) -> usize {
    posted.lock().unwrap().iter().collect::<BTreeSet<_>>().len()
}

#[test]
fn every_unclear_answer_leads_to_the_same_bytes_again() {
    let unclear: [Reply; 11] = [
        bad_gateway,
        |_| String::new(),
        |_| page(500, &error("internal").to_string()),
        |_| page(403, "<h1>Forbidden</h1>"),
        |_| page(200, "[{\"id\""),
        |_| "HTTP/1.0 200 OK\r\n\r\n[{\"id\"".into(),
        |_| page(200, "[]"),
        |_| committed(&hash(7)),
        |id| ok(&json!([verdict(id, "committed", None)])),
        |id| committed(id).replace(']', ""),
        |_| "HTTP/1.1 302 -\r\nLocation: /v1/status\r\nContent-Length: 0\r\n\r\n".into(),
    ];
    for (index, reply) in unclear.into_iter().enumerate() {
        let (client, posted) = scripted(&[reply, committed]);
        let wait = (index % 2 == 0).then_some(LONG);
        let answer = send(&Sender::new(&client).unwrap(), wait).unwrap();
        let id = answer.id.unwrap().to_string();
        assert_eq!(*posted.lock().unwrap(), [id.clone(), id], "reply {index}");
        assert_eq!(client.min_height(), Some(Height(9)));
    }
}

#[test]
fn a_node_cannot_call_a_first_payment_repeated() {
    let (client, _) = scripted(&[pending, |id| {
        let mut answer = proven(id, Code::Applied);
        (answer["repeated"], answer["first"]) = (json!(true), json!({"id": hash(7), "height": 1}));
        ok(&answer)
    }]);
    let answer = send(&Sender::new(&client).unwrap(), Some(LONG)).unwrap();
    assert_eq!((answer.repeated, answer.first), (None, None));
}

#[test]
fn a_request_that_is_too_large_for_a_proxy_is_not_sent_again() {
    let (client, posted) = scripted(&[|_| page(413, "<h1>Too Large</h1>"), committed]);
    let error = send(&Sender::new(&client).unwrap(), Some(LONG)).unwrap_err();
    assert_eq!(error.code, "too_large");
    assert!(error.help.contains("client_max_body_size"), "{error:?}");
    assert_eq!(posted.lock().unwrap().len(), 1);
}

#[test]
fn an_unclear_answer_while_waiting_leads_to_the_same_bytes_again() {
    let unknown: Reply = |_| page(404, &error("not_found").to_string());
    let dropped: Reply = |id| ok(&verdict(id, "failed", Some("future_nonce")));
    for reply in [bad_gateway, unknown, dropped] {
        let (client, posted) = scripted(&[pending, reply, committed]);
        send(&Sender::new(&client).unwrap(), Some(LONG)).unwrap();
        assert_eq!(posted.lock().unwrap().len(), 2);
        assert_eq!(distinct(&posted), 1);
    }
}

#[test]
fn no_word_of_a_node_allows_signing_again() {
    let (client, posted) = scripted(&[
        bad_gateway,
        |id| refused(id, "stale_nonce"),
        |id| refused(id, "future_nonce"),
        |id| refused(id, "nonce_taken"),
        |_| page(429, &error("too_many").to_string()),
        committed,
    ]);
    send(&Sender::new(&client).unwrap(), Some(LONG)).unwrap();
    assert_eq!(distinct(&posted), 1);

    let replaced: Reply = |id| {
        let mut verdict = verdict(id, "failed", Some("stale_nonce"));
        verdict["replaced_by"] = hash(7).into();
        ok(&json!([verdict]))
    };
    let as_error: Reply = |_| page(409, &error("stale_nonce").to_string());
    for reply in [replaced, as_error, |id| refused(id, "expired")] {
        let (client, posted) = scripted(&[reply, committed]);
        send(&Sender::new(&client).unwrap(), Some(LONG)).unwrap();
        assert_eq!(distinct(&posted), 1);
    }
}

#[test]
fn a_drop_is_no_failure_although_a_node_of_an_earlier_release_says_so() {
    let dropped: Reply = |id| ok(&verdict(id, "failed", Some("insufficient_for_fee")));
    let (client, _) = scripted(&[pending, dropped]);
    let error = send(&Sender::new(&client).unwrap(), Some(LONG)).unwrap_err();
    assert_eq!(error.code, "insufficient_for_fee");
    assert_eq!(error.details["status"], "unknown");
    assert!(error.message.contains("until height 10009"), "{error}");
}

#[test]
fn a_refusal_of_signed_bytes_is_no_failure_if_another_node_has_them() {
    let (first, _) = scripted(&[|id| refused(id, "insufficient_for_fee")]);
    let second = node(|target, _| {
        ok(&verdict(
            target.rsplit('/').next().unwrap(),
            "pending",
            None,
        ))
    });
    let sender = Sender::new(&first).unwrap();
    let signed = sender.sign(&key(), &[Operation::TakeSnapshot], options(None));
    let signed = signed.unwrap();
    let status = |sender: &Sender| sender.send_signed(&signed, None).unwrap_err().details;
    assert_eq!(status(&sender)["status"], "failed");
    assert_eq!(
        status(&sender.or_through(vec![second]))["status"],
        "unknown"
    );
}

#[test]
fn a_transaction_whose_block_may_be_pruned_is_never_signed_again() {
    let pruned: Reply = |id| ok(&json!([verdict(id, "unknown", Some("not_found"))]));
    let unknown: Reply = |_| page(404, &error("not_found").to_string());
    for replies in [&[pruned][..], &[pending, unknown, pruned]] {
        let (client, posted) = scripted(replies);
        let error = send(&Sender::new(&client).unwrap(), Some(2 * SHORT)).unwrap_err();
        assert_ne!(error.details.get("status"), Some(&json!("failed")));
        assert!(distinct(&posted) <= 1, "{error}");
    }
}

#[test]
fn what_stays_unclear_is_an_error_with_the_id() {
    let (client, _) = scripted(&[bad_gateway]);
    let sender = Sender::new(&client).unwrap();
    let signed = sender.sign(&key(), &[Operation::TakeSnapshot], options(None));
    let signed = signed.unwrap();
    let error = sender.send_signed(&signed, Some(SHORT)).unwrap_err();
    let id = signed.id().to_string();
    assert_eq!(error.kind, ErrorKind::Unreachable);
    let details = json!({"id": id, "status": "unknown", "last_valid": 10_009});
    assert_eq!(json!(error.details), details);
    assert!(error.message.contains(&id), "{error}");
    assert!(error.help.starts_with("do not send a new"), "{error:?}");
}

#[test]
fn another_node_gets_the_same_bytes_and_both_clients_remember_the_block() {
    let (first, posted_first) = scripted(&[bad_gateway]);
    let (second, posted_second) = scripted(&[committed]);
    let sender = Sender::new(&first).unwrap();
    send(&sender.or_through(vec![second.clone()]), Some(LONG)).unwrap();
    assert_eq!(
        *posted_first.lock().unwrap(),
        *posted_second.lock().unwrap()
    );
    assert_eq!(first.min_height(), Some(Height(9)));
    assert_eq!(second.min_height(), Some(Height(9)));
}

/// Without the bound the node would answer in the end, and the call would succeed.
#[test]
fn a_node_that_hangs_does_not_outlast_the_timeout() {
    static RELEASED: (Mutex<bool>, Condvar) = (Mutex::new(false), Condvar::new());
    let (client, _) = scripted(&[|id| {
        let hang = Duration::from_secs(15);
        let released = RELEASED.0.lock().unwrap();
        drop(
            RELEASED
                .1
                .wait_timeout_while(released, hang, |released| !*released),
        );
        committed(id)
    }]);
    let sender = Sender::new(&client).unwrap();
    let signed = sender.sign(&key(), &[Operation::TakeSnapshot], options(None));
    let error = sender
        .send_signed(&signed.unwrap(), Some(SHORT))
        .unwrap_err();
    *RELEASED.0.lock().unwrap() = true;
    RELEASED.1.notify_all();
    assert_eq!(error.details["status"], "unknown");
}

#[test]
fn the_failed_operation_reaches_errors_and_dry_runs() {
    let (client, _) = scripted(&[pending, |id| {
        let mut verdict = proven(id, Code::SpaceNotFound);
        verdict["failed_operation"] = 1.into();
        ok(&verdict)
    }]);
    let error = send(&Sender::new(&client).unwrap(), Some(LONG)).unwrap_err();
    assert_eq!(error.details["failed_operation"], 1);
    assert_eq!(
        client.min_height(),
        Some(Height(9)),
        "a failure uses the nonce"
    );

    let (client, _) = scripted(&[|id| {
        let mut verdict = verdict(id, "would_fail", Some("no_such_space"));
        (verdict["changes"], verdict["failed_operation"]) = (json!([]), 2.into());
        ok(&verdict)
    }]);
    let sender = Sender::new(&client).unwrap();
    let answer = sender.dry_run(&key(), &[Operation::TakeSnapshot], options(None));
    assert_eq!(json!(answer.unwrap())["failed_operation"], 2);
}

#[test]
fn an_address_that_the_chain_does_not_know_needs_its_checksum_or_a_confirmation() {
    let client = node(|target, _| match target.split('/').nth(2).unwrap() {
        "status" => ok(&status(9, 9, 90)),
        _ if target.contains(&key().address().to_string()) => ok(&account(9, 0)),
        _ => page(404, &error("not_found").to_string()),
    });
    let sender = Sender::new(&client).unwrap();
    let sign = |sender: &Sender, text: &str| {
        let (to, amount) = (sender.recipient(text)?, ledger::units::Amount(1));
        sender.sign(&key(), &[Operation::Transfer { to, amount }], options(None))
    };
    let shop = ledger::hash::Address([2; 32]);
    assert_eq!(sign(&sender, &hash(2)).unwrap_err().code, "new_address");
    sign(&sender.new_address(), &hash(2)).unwrap();
    assert_eq!(sign(&sender, &hash(2)).unwrap_err().code, "new_address");
    sign(&sender, &shop.to_bech32()).unwrap();
}
