//! Tests of the limits on waiting messages.

use super::*;
use ledger::keys::SecretKey;

fn peer(seed: u8) -> Peer {
    Peer::from_public_key(&SecretKey::from_seed([seed; 32]).public_key()).expect("a key")
}

/// A peer uses up its quarter. Others still get room until the channel's limit is reached. Released permits make room again.
#[test]
fn one_peer_cannot_use_all_room() {
    let (limiter, channel) = (DeliveryLimiter::default(), Channel::Attestations);
    let max = channel.queue_max();
    let mut permits = Vec::new();
    for seed in 1..=4 {
        for i in 0..max.messages / 4 {
            let permit = limiter.acquire(channel, peer(seed), true, 1);
            permits.push(permit.unwrap_or_else(|| panic!("message {i} of peer {seed}")));
        }
        assert!(limiter.acquire(channel, peer(seed), true, 1).is_none());
    }
    let fifth = || limiter.acquire(channel, peer(5), true, 1);
    assert!(fifth().is_none(), "full");
    let consensus = limiter.acquire(Channel::Consensus, peer(1), true, 1);
    assert!(consensus.is_some(), "another channel has its own limits");
    drop(permits.pop());
    assert!(fifth().is_some());
    drop((permits, consensus));
    assert_eq!(*lock(&limiter.0), HashMap::new());
}

#[test]
fn strangers_leave_room_for_the_votes_of_validators() {
    let (limiter, channel) = (DeliveryLimiter::default(), Channel::Consensus);
    let mut permits = Vec::new();
    for stranger in 1..=20 {
        while let Some(permit) = limiter.acquire(channel, peer(stranger), false, 1 << 20) {
            permits.push(permit);
        }
    }
    assert_eq!(permits.len() << 20, channel.queue_max().bytes / 2);
    assert!(limiter.acquire(channel, peer(30), true, 4 << 20).is_some());
}

#[test]
fn bytes_count_too_and_the_largest_message_fits() {
    for channel in [
        Channel::Consensus,
        Channel::Transactions,
        Channel::Attestations,
    ] {
        let limiter = DeliveryLimiter::default();
        let first = limiter.acquire(channel, peer(1), true, channel.bytes_max());
        assert!(first.is_some(), "{channel:?}");
        let mut permits = Vec::new();
        while let Some(permit) = limiter.acquire(channel, peer(2), true, channel.bytes_max()) {
            permits.push(permit);
        }
        let bytes = permits.len() * channel.bytes_max();
        assert!(bytes <= channel.queue_max().bytes / 4, "{bytes} bytes");
    }
}
