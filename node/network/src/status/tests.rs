//! How many certificates a node requests.

use super::*;
use ledger::{hash::BlockHash, units::Power, validators::Validator};

/// A node with 100 peers that have all answered once.
fn connected(protocol: u32) -> StatusExchange {
    let link = |number| PeerLink {
        key: PublicKey([number; 32]),
        is_configured: false,
        stream: Some(1),
        needs: None,
        protocol: Some(protocol),
        receives_gossip: true,
    };
    let mut exchange = StatusExchange::default();
    for peer in exchange.set_peers(&Vec::from_iter((0..100).map(link))) {
        exchange.record_head(PeerHead {
            peer,
            height: Height(1),
            block: BlockHash::default(),
            proven: true,
        });
    }
    exchange
}

/// The peers that are asked in a tick at this height. The first 96 are validators.
fn asked(exchange: &mut StatusExchange, height: u64) -> Vec<u8> {
    let heartbeat = Heartbeat {
        height: Height(height),
        ..Heartbeat::default()
    };
    let validators = (0..96).map(|number| Validator::new(PublicKey([number; 32]), Power(1)));
    let own = OwnStatus {
        validators: ValidatorSet::new(validators.collect()).unwrap(),
        heartbeat,
        is_behind: false,
        is_starting: false,
    };
    let due = exchange.tick(&own, true);
    due.requests.iter().map(|peer| peer.0[0]).collect()
}

#[test]
fn a_node_that_keeps_up_asks_only_a_peer_with_news_and_only_once() {
    let exchange = &mut connected(10);
    assert!((1..30).all(|height| asked(exchange, height).is_empty()));
    for (peer, height, evidence) in [(5, 31, 0), (6, 99, 0), (97, 30, 1)] {
        let heartbeat = Heartbeat {
            height: Height(height),
            evidence,
            ..Heartbeat::default()
        };
        exchange.receive(&PublicKey([peer; 32]), &heartbeat);
    }
    assert_eq!(asked(exchange, 30), [6, 97]);
    assert_eq!(asked(exchange, 31), [97], "until it answers");
    let head = exchange.heads().nth(97).unwrap();
    exchange.record_head(head);
    assert!(asked(exchange, 32).is_empty());
}

#[test]
fn a_stalled_node_asks_a_few_peers_in_turn() {
    let exchange = &mut connected(10);
    assert_eq!(
        Vec::from_iter((0..50).flat_map(|_| asked(exchange, 1))),
        [0, 96, 1, 97]
    );
}

#[test]
fn peers_of_earlier_releases_are_all_polled() {
    let exchange = &mut connected(9);
    let all = BTreeSet::from_iter((1..110).flat_map(|height| asked(exchange, height)));
    assert_eq!(all.len(), 100);
}

#[test]
fn a_follower_among_followers_rarely_polls_a_validator() {
    let validators = (0..4).map(|number| Validator::new(PublicKey([number; 32]), Power(1)));
    let own = OwnStatus {
        validators: ValidatorSet::new(validators.collect()).unwrap(),
        heartbeat: Heartbeat::default(),
        is_behind: true,
        is_starting: false,
    };
    let polls = |is_validator| {
        let mut exchange = connected(10);
        let requests =
            (0..2 * SPARED_TICKS).flat_map(|_| exchange.tick(&own, is_validator).requests);
        requests.filter(|peer| peer.0[0] == 0).count() as u64
    };
    assert_eq!([polls(true), polls(false)], [2 * SPARED_TICKS, 2]);
}
