//! These tests run on a simulated clock, so their times do not depend on the machine.

use super::{stream::CUT_TIMEOUT, *};
use libp2p::futures::{AsyncReadExt, AsyncWriteExt, future::join_all, io::Cursor};
use std::io::ErrorKind;
use tokio::time::timeout;

const MBIT: Option<NonZeroU64> = NonZeroU64::new(1_000_000);
/// A link of [`MBIT`] needs one second for this.
const SECOND_BYTES: usize = 125_000;

fn shaper(other_peers: LinkShape, uplink_bits_per_second: Option<NonZeroU64>) -> Shaper {
    let shaper = Shaper::default();
    shaper.replace(ShapingRules {
        peers: Vec::new(),
        other_peers,
        uplink_bits_per_second,
    });
    shaper
}

fn slow(delay_ms: u64, bits_per_second: Option<NonZeroU64>) -> LinkShape {
    LinkShape {
        cut: None,
        delay: Duration::from_millis(delay_ms),
        bits_per_second,
    }
}

/// Sends in flushed frames, as Yamux does. Returns the milliseconds until all bytes have arrived.
async fn transfer_ms(shaper: &Shaper, peer: PeerId) -> u128 {
    let sent: Vec<u8> = (0..=250).cycle().take(SECOND_BYTES).collect();
    let mut arrived = Vec::new();
    let mut stream = ShapedStream::new(&mut arrived, peer, shaper.clone());
    let begun = Instant::now();
    for frame in sent.chunks(16 << 10) {
        stream.write_all(frame).await.unwrap();
        stream.flush().await.unwrap();
    }
    stream.close().await.unwrap();
    assert!(arrived == sent);
    begun.elapsed().as_millis()
}

#[tokio::test(start_paused = true)]
async fn links_have_the_delay_and_rate_of_their_rules() {
    let [a, b] = [PeerId::random(), PeerId::random()];
    for (link, uplink, peers, expected_ms) in [
        (slow(0, None), None, [a, b], 0),
        (slow(50, None), None, [a, b], 50),
        (slow(0, MBIT), None, [a, b], 1000),
        (slow(300, MBIT), None, [a, b], 1300),
        // Two connections to one peer share its link, and all peers share the uplink.
        (slow(0, MBIT), None, [a, a], 2000),
        (slow(0, None), MBIT, [a, b], 2000),
        (slow(0, MBIT), MBIT, [a, b], 2000),
    ] {
        let shaper = shaper(link, uplink);
        for ms in join_all(peers.map(|peer| transfer_ms(&shaper, peer))).await {
            let error = ms.abs_diff(expected_ms);
            assert!(error <= expected_ms / 20, "{ms} ms: {link:?}, {uplink:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn removing_a_delay_delivers_the_bytes_in_flight() {
    let shaper = shaper(slow(60_000, None), None);
    let heal = async { shaper.replace(ShapingRules::default()) };
    let (ms, _) = tokio::join!(biased; transfer_ms(&shaper, PeerId::random()), heal);
    assert!((1..100).contains(&ms), "{ms}");
}

#[tokio::test(start_paused = true)]
async fn a_cut_link_is_silent_until_it_heals_or_times_out() {
    let cut = LinkShape {
        cut: Some(LinkCut::Both),
        ..LinkShape::default()
    };
    let shaper = shaper(cut, None);
    let mut stream = ShapedStream::new(Cursor::new(vec![7, 8]), PeerId::random(), shaper.clone());
    let mut byte = [0];
    assert!(
        timeout(CUT_TIMEOUT / 4, stream.read(&mut byte))
            .await
            .is_err()
    );
    assert!(timeout(CUT_TIMEOUT / 4, stream.write(&byte)).await.is_err());

    let rules = shaper.replace(ShapingRules::default());
    stream.read_exact(&mut byte).await.unwrap();
    assert_eq!(byte, [7]);

    shaper.replace(rules);
    let error = stream.read(&mut byte).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::TimedOut);
}
