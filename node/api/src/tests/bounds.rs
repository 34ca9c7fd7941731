//! The API's limits: a client that reaches one does not lock others out.

use super::{TestApi, client, error_code, hex_of, local, test_api};
use crate::guard::{
    self, BODIES_BYTES_MAX, CLIENT_REQUESTS_MAX, REQUESTS_MAX, STREAMS_MAX, WAITS_MAX,
};
use crate::types::{TransactionAnswer, TransactionStatusKind as Kind};
use axum::{
    body::{Body, Bytes},
    http::{Request, request::Builder},
};
use futures_util::{StreamExt, stream};
use ledger::transaction::SignedTransaction;
use std::{convert::Infallible, iter, time::Duration};
use tokio::time::{Instant, timeout};

const SOON: Duration = Duration::from_millis(50);

const FLOODER: [u8; 4] = [192, 0, 2, 1];
const OTHER: [u8; 4] = [192, 0, 2, 2];

/// Regression: 64 event streams of one client kept all others from listening.
#[tokio::test]
async fn a_client_with_very_many_event_streams_loses_its_own() {
    let api = test_api();
    let listen = async |client| {
        let response = api.get_from(client, "/v1/events").await;
        assert_eq!(response.status(), 200);
        response.into_body().into_data_stream().skip(1)
    };
    let mut other = listen(OTHER).await;
    let mut flood = Vec::new();
    for _ in 0..STREAMS_MAX {
        flood.push(listen(FLOODER).await);
    }
    assert!(flood[0].next().await.is_none(), "the oldest has ended");
    api.node.commit();
    assert!(other.next().await.is_some() && flood[1].next().await.is_some());
}

#[tokio::test]
async fn a_reader_that_stops_loses_its_stream_when_memory_is_short() {
    let api = test_api();
    let transfers = (0..100).map(|nonce| api.node.transfer(nonce, 1));
    api.node.commit_transactions(transfers.collect());
    let first_event = async |client| {
        let response = api.get_from(client, "/v1/events?details=true&from=1").await;
        let mut stream = response.into_body().into_data_stream().skip(1);
        (stream.next().await.unwrap().unwrap(), stream)
    };
    let (event, mut reader) = first_event(OTHER).await;
    let fitting = guard::UNSENT_EVENTS_BYTES_MAX / event.len() as u64;
    drop(event);
    let mut stopped = Vec::new();
    for _ in 0..=fitting {
        stopped.push(first_event(FLOODER).await);
    }
    assert!(stopped[0].1.next().await.is_none(), "the oldest has ended");
    api.node.commit();
    assert!(reader.next().await.is_some() && stopped[1].1.next().await.is_some());
}

/// Regression: 512 waits of one client kept all others from waiting.
#[tokio::test(start_paused = true)]
async fn a_client_with_very_many_waits_is_answered_early() {
    let api = test_api();
    let path = format!("/v1/transactions/{}?wait=20", "ab".repeat(32));
    let begun = Instant::now();
    let wait = async |client| {
        assert_eq!(api.get_from(client, &path).await.status(), 404);
        (client, begun.elapsed() >= Duration::from_secs(20))
    };
    let flood = usize::try_from(WAITS_MAX).unwrap();
    let clients = iter::once(OTHER).chain(iter::repeat_n(FLOODER, flood));
    let all = stream::iter(clients).map(wait);
    let waited: Vec<_> = all.buffer_unordered(flood + 1).collect().await;
    assert_eq!(waited[0], (FLOODER, false));
    let to_the_end = waited.iter().filter(|(_, to_the_end)| *to_the_end);
    assert_eq!(to_the_end.count() as u64, WAITS_MAX);
    assert!(waited.contains(&(OTHER, true)));
}

/// Posts these transactions as an array, and returns the status of each.
async fn post_and_wait(api: &TestApi, all: &[SignedTransaction], seconds: u64) -> Vec<Kind> {
    let request = local("POST", &format!("/v1/transactions?wait={seconds}"));
    let request = request.header("content-type", "application/json");
    let body = serde_json::to_vec(&Vec::from_iter(all.iter().map(hex_of))).unwrap();
    let request = request.extension(client(FLOODER)).body(body.into());
    let (status, body) = api.send(request.unwrap()).await;
    assert_eq!(status, 200, "{}", String::from_utf8_lossy(&body));
    let answers: Vec<TransactionAnswer> = serde_json::from_slice(&body).unwrap();
    answers.iter().map(|answer| answer.status).collect()
}

#[tokio::test(start_paused = true)]
async fn a_post_may_wait_longer_than_a_request_may_take() {
    let api = test_api();
    let (all, begun) = ([api.node.transfer(0, 1)], Instant::now());
    assert_eq!(post_and_wait(&api, &all, 50).await, [Kind::Pending]);
    assert!(begun.elapsed() >= Duration::from_secs(50));
}

#[tokio::test(start_paused = true)]
async fn a_waiting_post_takes_slots_by_its_size_and_ends_without_an_error() {
    let api = test_api();
    let all = Vec::from_iter((0..101).map(|nonce| api.node.transfer(nonce, 1)));
    let begun = Instant::now();
    let (statuses, _slots) = tokio::join!(post_and_wait(&api, &all, 50), async {
        api.node.wait_for_waiting_client().await;
        // One slot stays free, and the list needs two.
        Vec::from_iter((1..WAITS_MAX).map(|_| api.limits.waits.acquire(FLOODER.into())))
    });
    assert_eq!(statuses, [Kind::Pending; 101]);
    assert!(begun.elapsed() < Duration::from_secs(50));
}

#[tokio::test(start_paused = true)]
async fn a_node_that_stops_says_that_a_waiting_post_is_pending() {
    let api = test_api();
    let (all, begun) = ([api.node.transfer(0, 1)], Instant::now());
    let (statuses, ()) = tokio::join!(post_and_wait(&api, &all, 50), async {
        api.node.wait_for_waiting_client().await;
        api.close.send(true).unwrap();
    });
    assert_eq!(statuses, [Kind::Pending]);
    assert!(begun.elapsed() < Duration::from_secs(50));
}

/// The head of a submission that declares this length.
fn submission(bytes: usize) -> Builder {
    let request = local("POST", "/v1/transactions").header("content-length", bytes);
    request.header("content-type", "application/json")
}

fn endless(bytes: usize) -> Request<Body> {
    let never = stream::pending::<Result<Bytes, Infallible>>();
    submission(bytes).body(Body::from_stream(never)).unwrap()
}

/// Bodies that never end are dropped at the timeout. Until then they block neither short requests nor other bodies.
#[tokio::test(start_paused = true)]
async fn endless_bodies_block_nobody() {
    let api = test_api();
    let stuck = (0..2 * REQUESTS_MAX).map(|n| endless(if n % 2 == 0 { 100 } else { 4 << 20 }));
    let stuck = stream::iter(stuck).map(|request| api.send(request));
    let stuck = stuck.buffer_unordered(2 * REQUESTS_MAX).collect::<Vec<_>>();
    let others = async {
        tokio::time::sleep(SOON).await;
        for path in ["/health", "/ready", "/v1/status"] {
            let answer = timeout(SOON, api.get(path)).await;
            assert_eq!(answer.expect("it is answered at once").0, 200);
        }
        let transaction = hex_of(&api.node.transfer(0, 1));
        let body = format!("[\"{transaction}\"]");
        let request = submission(body.len());
        let answer = timeout(SOON, api.send(request.body(body.into()).unwrap())).await;
        assert_eq!(answer.expect("it is taken at once").0, 200);
    };
    let (stuck, ()) = tokio::join!(stuck, others);
    for (status, body) in stuck {
        let code = error_code("endless", &body);
        assert!(matches!(
            (status.as_u16(), code.as_str()),
            (504, "timeout") | (503, "busy")
        ));
    }
}

#[tokio::test(start_paused = true)]
async fn a_body_may_take_long_if_it_keeps_a_minimum_rate() {
    let api = test_api();
    for (bytes_per_second, expected) in [(10_000, 200), (100, 504)] {
        let spaces = iter::repeat_n(" ".repeat(bytes_per_second), 100);
        let parts = stream::iter(spaces.chain(["[]".to_owned()])).then(async |part| {
            tokio::time::sleep(Duration::from_secs(1)).await;
            Ok::<_, Infallible>(part)
        });
        let request = submission(100 * bytes_per_second + 2).body(Body::from_stream(parts));
        assert_eq!(api.send(request.unwrap()).await.0, expected);
    }
}

/// Regression: the memory of a body was freed once the body was read, so 2 GiB of bodies could wait for their answers.
#[tokio::test(start_paused = true)]
async fn a_body_uses_memory_until_it_is_answered() {
    let api = test_api();
    api.node.answers_paused.send_replace(true);
    let transaction = hex_of(&api.node.transfer(0, 1));
    let bulk = |_| {
        let request = submission(4 << 20);
        api.send(request.body(format!("[\"{transaction}\"]").into()).unwrap())
    };
    let all = stream::iter(0..40).map(bulk).buffer_unordered(40);
    let watching = async {
        tokio::time::sleep(Duration::from_secs(10)).await;
        let submissions = api.node.inner().submissions;
        assert_eq!(submissions, BODIES_BYTES_MAX / (4 << 20));
        api.node.answers_paused.send_replace(false);
    };
    let (all, ()) = tokio::join!(all.collect::<Vec<_>>(), watching);
    assert!(
        all.iter().all(|(status, _)| *status == 200),
        "the others wait their turn"
    );
}

#[tokio::test(start_paused = true)]
async fn very_many_requests_of_one_client_leave_room_for_others() {
    let api = test_api();
    api.node.answers_paused.send_replace(true);
    let transaction = hex_of(&api.node.transfer(0, 1));
    let submit = |_| {
        let request = submission(transaction.len() + 2).extension(client(FLOODER));
        api.send(request.body(format!("\"{transaction}\"").into()).unwrap())
    };
    let flood = stream::iter(0..2 * REQUESTS_MAX).map(submit);
    let flood = flood.buffer_unordered(2 * REQUESTS_MAX).collect::<Vec<_>>();
    let other = async {
        tokio::time::sleep(SOON).await;
        let answer = timeout(SOON, api.get_from(OTHER, "/v1/status")).await;
        assert_eq!(answer.expect("it is answered at once").status(), 200);
        assert_eq!(api.node.inner().submissions, CLIENT_REQUESTS_MAX as u64);
        api.node.answers_paused.send_replace(false);
    };
    tokio::join!(flood, other);
}

/// The client may have lost its connection, and may look up its transaction later.
#[tokio::test]
async fn a_transaction_is_accepted_although_its_client_disconnects() {
    let api = test_api();
    api.node.answers_paused.send_replace(true);
    let transaction = api.node.transfer(0, 1);
    let body = format!("\"{}\"", hex_of(&transaction));
    let arrived = async {
        while api.node.inner().submissions == 0 {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        _ = api.post("application/json", body) => panic!("answers are paused"),
        () = arrived => {}
    }
    api.node.answers_paused.send_replace(false);
    let path = format!("/v1/transactions/{}", transaction.id());
    let is_known = async {
        while api.get(&path).await.0 != 200 {
            tokio::task::yield_now().await;
        }
    };
    let known = timeout(Duration::from_secs(10), is_known).await;
    known.expect("the transaction is taken");
}

#[tokio::test]
async fn snapshots_taken_at_once() {
    let api = test_api();
    let in_progress = guard::try_acquire(&api.limits.snapshots, "snapshots");
    let (status, body) = api.take_snapshot().await;
    assert_eq!(
        (status.as_u16(), error_code("second", &body).as_str()),
        (503, "busy")
    );
    drop(in_progress);
    assert_eq!(api.take_snapshot().await.0, 200);
}

/// Regression: a client that waited for a snapshot kept the whole node running, and a restarted node found its index locked.
#[tokio::test]
async fn a_stopping_node_does_not_wait_for_a_requested_snapshot() {
    let api = test_api();
    api.node.inner().snapshots_hang = true;
    let taking = api.take_snapshot();
    let stop = async {
        while api.limits.snapshots.available_permits() > 0 {
            tokio::task::yield_now().await;
        }
        api.close.send_replace(true);
    };
    let ((status, body), ()) = tokio::join!(taking, stop);
    let code = error_code("snapshot", &body);
    assert_eq!((status.as_u16(), code.as_str()), (503, "not_ready"));
}
