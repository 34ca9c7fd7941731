//! The clock of these tests is simulated, and advances when there is nothing else to do.

use super::*;
use libp2p::futures::{AsyncWriteExt, FutureExt};
use std::{future::poll_fn, pin::pin};
use tokio::time::Instant;

/// Records each write, and a close as an empty one. It fails after `writes_max` of them.
struct Wire {
    writes: Arc<Mutex<Vec<Vec<u8>>>>,
    writes_max: usize,
}

impl AsyncRead for Wire {
    fn poll_read(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        _: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        Poll::Pending
    }
}

impl AsyncWrite for Wire {
    fn poll_write(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let mut writes = lock(&self.writes);
        if writes.len() == self.writes_max {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        writes.push(bytes.to_vec());
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_close(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_write(context, &[]).map_ok(drop)
    }
}

/// Runs a protocol on a stream to `peer`, and polls the layer after it as libp2p does.
async fn writes_of(
    crowd: &Crowd,
    peer: PeerId,
    writes_max: usize,
    protocol: impl AsyncFnOnce(SubstreamBox) -> io::Result<()>,
) -> io::Result<Vec<Vec<u8>>> {
    let (mut layer, writes) = (crowd.layer(peer), Arc::default());
    let wire = Wire {
        writes: Arc::clone(&writes),
        writes_max,
    };
    let mut protocol = pin!(protocol(layer.outbound(SubstreamBox::new(wire))));
    poll_fn(|context| {
        let result = protocol.poll_unpin(context);
        layer.poll(context)?;
        result
    })
    .await?;
    Ok(lock(&writes).clone())
}

/// Sends the bytes 0 to 9, one every 10 ms. Those that are late follow each other at once.
async fn ten_messages(mut stream: SubstreamBox) -> io::Result<()> {
    let begun = Instant::now();
    for number in 0..10 {
        let due = begun + Duration::from_millis(10) * u32::from(number);
        if due > Instant::now() {
            tokio::time::sleep_until(due).await;
        }
        stream.write_all(&[number]).await?;
        stream.flush().await?;
    }
    stream.close().await
}

/// A crowd, and one of its strangers.
fn crowd_of(strangers: usize) -> (Crowd, PeerId) {
    let (crowd, peer) = (Crowd::default(), PeerId::random());
    let others = (1..strangers).map(|_| PeerId::random());
    crowd.replace(others.chain([peer]).collect());
    (crowd, peer)
}

#[tokio::test(start_paused = true)]
async fn a_few_strangers_and_all_other_peers_get_each_message_at_once() {
    let (many, validator) = (crowd_of(90).0, PeerId::random());
    for (crowd, peer) in [crowd_of(FEW_STRANGERS_MAX), (many, validator)] {
        let writes = writes_of(&crowd, peer, usize::MAX, ten_messages).await;
        let each_alone = (0..10).map(|number| vec![number]).chain([vec![]]);
        assert_eq!(writes.expect("sends"), each_alone.collect::<Vec<_>>());
    }
}

#[tokio::test(start_paused = true)]
async fn a_larger_crowd_gets_larger_batches_and_loses_nothing() {
    let expected: [(usize, &[&[u8]]); 2] = [
        (32, &[&[0], &[1, 2, 3, 4], &[5, 6, 7, 8, 9], &[]]),
        (1000, &[&[0], &[1, 2, 3, 4, 5, 6, 7, 8, 9], &[]]),
    ];
    for (strangers, batches) in expected {
        let (crowd, peer) = crowd_of(strangers);
        let writes = writes_of(&crowd, peer, usize::MAX, ten_messages).await;
        assert_eq!(writes.expect("sends"), batches);
    }
    let (crowd, peer) = crowd_of(1000);
    assert_eq!(crowd.rest(&peer), Some(REST_MAX));
}

#[tokio::test(start_paused = true)]
async fn a_large_message_does_not_rest_between_its_parts() {
    let ((crowd, peer), begun) = (crowd_of(90), Instant::now());
    let message: Vec<u8> = (0..=250).cycle().take(10 * BATCH_BYTES_MAX + 1).collect();
    let send = async |mut stream: SubstreamBox| {
        stream.write_all(&message).await?;
        stream.close().await
    };
    let writes = writes_of(&crowd, peer, usize::MAX, send).await;
    let writes = writes.expect("sends");
    assert_eq!(writes.concat(), message);
    assert!(writes.iter().all(|write| write.len() <= BATCH_BYTES_MAX));
    assert_eq!(begun.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn the_protocol_learns_that_a_batch_has_failed() {
    let (crowd, peer) = crowd_of(90);
    let send = async |mut stream: SubstreamBox| {
        stream.write_all(b"lost").await?;
        tokio::task::yield_now().await;
        stream.write_all(b"next").await
    };
    let failed = writes_of(&crowd, peer, 0, send).await;
    assert_eq!(failed.expect_err("fails").kind(), io::ErrorKind::BrokenPipe);
}
