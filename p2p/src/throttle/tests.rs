//! The clock of these tests is simulated, and advances when there is nothing else to do.

use super::*;
use libp2p::futures::{AsyncReadExt, io::Cursor};

async fn time_to_read(throttle: &Throttle, peer: PeerId) -> Duration {
    let mut stream = ThrottledStream {
        stream: SubstreamBox::new(Cursor::new(b"envelope".to_vec())),
        throttle: throttle.clone(),
        peer,
        pause: None,
    };
    let (begun, mut read) = (Instant::now(), Vec::new());
    stream.read_to_end(&mut read).await.expect("reads");
    assert_eq!(read, b"envelope");
    begun.elapsed()
}

#[tokio::test(start_paused = true)]
async fn strangers_share_one_rate_of_useless_messages() {
    let throttle = Throttle::default();
    let [first, second, useful] = [(); 3].map(|()| PeerId::random());
    (0..250).for_each(|_| throttle.count(first, 0));
    (0..126).for_each(|_| throttle.count(second, 0));
    assert_eq!(time_to_read(&throttle, useful).await, Duration::ZERO);
    let waited = time_to_read(&throttle, second).await;
    assert_eq!(waited, PAUSE_PER_MESSAGE * 375);
    assert_eq!(time_to_read(&throttle, first).await, Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_few_useless_messages_cost_nothing_and_a_pause_ends() {
    let (throttle, peer) = (Throttle::default(), PeerId::random());
    for _ in 0..100 {
        throttle.count(peer, 0);
        assert_eq!(time_to_read(&throttle, peer).await, Duration::ZERO);
        tokio::time::advance(PAUSE_PER_MESSAGE).await;
    }
    (0..100_000).for_each(|_| throttle.count(peer, 0));
    assert_eq!(time_to_read(&throttle, peer).await, PAUSE_MAX);
    tokio::time::advance(BURST).await;
    throttle.remove_ended();
    assert!(lock(&throttle.0).peers.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_flood_does_not_pause_a_peer_with_a_few_late_messages() {
    let throttle = Throttle::default();
    let [flooding, honest] = [(); 2].map(|()| PeerId::random());
    for _ in 0..10 {
        (0..5000).for_each(|_| throttle.count(flooding, 0));
        (0..20).for_each(|_| throttle.count(honest, 0));
        assert_eq!(time_to_read(&throttle, honest).await, Duration::ZERO);
        tokio::time::advance(BURST).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_few_large_messages_pause_their_sender() {
    let (throttle, peer) = (Throttle::default(), PeerId::random());
    (0..8).for_each(|_| throttle.count(peer, 1 << 20));
    assert!(time_to_read(&throttle, peer).await > BURST);
}

#[tokio::test(start_paused = true)]
async fn what_a_flooding_peer_has_queued_is_read_slowly() {
    let (throttle, peer) = (Throttle::default(), PeerId::random());
    throttle.count(peer, 1 << 20);
    assert_eq!(time_to_read(&throttle, peer).await, Duration::ZERO);
    throttle.record_read(&peer, 100 * BYTES_PER_MESSAGE);
    assert_eq!(time_to_read(&throttle, peer).await, PAUSE_PER_MESSAGE * 100);
}
