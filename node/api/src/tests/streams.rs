//! Filtered event streams that wait for new blocks.

use super::{TestApi, local, test_api};
use crate::types::{BlockEvent, Event};
use axum::body::BodyDataStream;
use futures_util::StreamExt;
use ledger::{
    hash::Address,
    keys::SecretKey,
    transaction::Operation,
    units::{Amount, Height},
};
use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    task::{Context, Wake, Waker},
};

fn payee(seed: u8) -> Address {
    SecretKey::from_seed([seed; 32]).address()
}

/// Commits a block with one payment. Alice has sent one in each earlier block.
fn pay(api: &TestApi, height: u64, to: Address) {
    let amount = Amount(1);
    let payment = vec![Operation::Transfer { to, amount }];
    let signed = api.node.sign(height - 1, payment);
    api.node.commit_transactions(vec![signed]);
}

async fn open(api: &TestApi, account: Address) -> BodyDataStream {
    let request = local("GET", &format!("/v1/events?account={account}"));
    let mut body = api.call(request).await.into_body().into_data_stream();
    assert_eq!(body.next().await.unwrap().unwrap(), ": open\n\n");
    body
}

async fn next_block(body: &mut BodyDataStream) -> BlockEvent {
    let text = String::from_utf8(body.next().await.unwrap().unwrap().to_vec()).unwrap();
    let data = text.lines().find_map(|line| line.strip_prefix("data: "));
    match serde_json::from_str(data.unwrap()).unwrap() {
        Event::Block(block) => block,
        other => panic!("{other:?}"),
    }
}

/// Skips the events that only tell the position.
async fn next_payment(body: &mut BodyDataStream) -> Height {
    loop {
        let block = next_block(body).await;
        if !block.transaction_ids.is_empty() {
            return block.height;
        }
    }
}

#[derive(Default)]
struct WakeCount(AtomicUsize);

impl Wake for WakeCount {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

/// Polls a stream that has nothing to send, so that it waits for the next block.
fn let_wait(body: &mut BodyDataStream) -> Arc<WakeCount> {
    let wakes = Arc::new(WakeCount::default());
    let waker = Waker::from(Arc::clone(&wakes));
    let polled = body.poll_next_unpin(&mut Context::from_waker(&waker));
    assert!(polled.is_pending());
    wakes
}

#[tokio::test(start_paused = true)]
async fn a_block_wakes_only_the_streams_that_get_it() {
    let api = test_api();
    // A node with few blocks would send the position after each.
    for height in 1..=20 {
        pay(&api, height, payee(10));
    }
    let (mut quiet, mut busy) = (open(&api, payee(11)).await, open(&api, payee(10)).await);
    pay(&api, 21, payee(11));
    assert_eq!(next_payment(&mut quiet).await, Height(21));

    let wakes = let_wait(&mut quiet);
    for height in 22..=24 {
        pay(&api, height, payee(10));
        assert_eq!(next_payment(&mut busy).await, Height(height));
    }
    assert_eq!(wakes.0.load(Ordering::Relaxed), 0);
    pay(&api, 25, payee(11));
    assert_eq!(next_block(&mut quiet).await.height, Height(25));
}

#[tokio::test]
async fn streams_get_each_of_their_blocks_once_although_events_are_dropped() {
    let api = test_api();
    let mut streams = Vec::new();
    for seed in 10..13 {
        streams.push(open(&api, payee(seed)).await);
    }
    let mut heights = 1..;
    // The node keeps only four events for a subscriber.
    for blocks in [1, 9, 2, 12, 3] {
        let mut paid = Vec::new();
        for (height, at) in heights.by_ref().take(blocks).zip((0..3_u8).cycle()) {
            pay(&api, height, payee(10 + at));
            paid.push((usize::from(at), Height(height)));
        }
        for (at, height) in paid {
            assert_eq!(next_payment(&mut streams[at]).await, height);
        }
    }
}

#[tokio::test]
async fn a_waiting_stream_ends_if_its_next_block_is_gone() {
    let api = test_api();
    let mut stream = open(&api, payee(10)).await;
    let_wait(&mut stream);
    pay(&api, 1, payee(10));
    pay(&api, 2, payee(10));
    api.node.inner().earliest = Height(2);
    assert!(stream.next().await.is_none());
}

#[tokio::test]
async fn no_subscription_outlives_the_last_stream() {
    let api = test_api();
    for height in 1..=2 {
        let mut streams = [open(&api, payee(10)).await, open(&api, payee(11)).await];
        assert_eq!(api.node.events.receiver_count(), 1);
        let_wait(&mut streams[1]);
        pay(&api, height, payee(10));
        assert_eq!(next_payment(&mut streams[0]).await, Height(height));
        drop(streams);
        api.node.events.closed().await;
    }
}
