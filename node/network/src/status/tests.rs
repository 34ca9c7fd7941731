//! How many certificates a node requests.

use super::*;
use crate::peers::tests::link;
use ledger::{
    hash::BlockHash,
    test_chain::{key, keys, validator_set},
};
use std::collections::BTreeSet;

/// A node with 100 peers that have all answered once.
struct Connected {
    exchange: StatusExchange,
    peers: Peers,
    own: OwnStatus,
}

impl Connected {
    /// The first peers are the validators.
    fn new(own: u8, validators: u8, stream: Option<u64>) -> Self {
        let mut peers = Peers::new(key(own).address());
        let links = (0..100).map(|number| crate::PeerLink {
            stream,
            ..link(number)
        });
        peers.replace(links.collect());
        let mut connected = Self {
            exchange: StatusExchange::default(),
            peers,
            own: OwnStatus {
                validators: validator_set(&keys(0, validators)),
                heartbeat: Heartbeat::default(),
                is_behind: false,
                is_starting: false,
            },
        };
        assert_eq!(
            connected
                .exchange
                .first_requests(&mut connected.peers)
                .len(),
            100
        );
        (0..100).for_each(|number| connected.answer(number));
        connected
    }

    fn answer(&mut self, number: u8) {
        let head = PeerHead {
            peer: link(number).key,
            height: Height(1),
            block: BlockHash::default(),
            proven: true,
        };
        record_head(self.peers.get_mut(&head.peer).unwrap(), head);
    }

    /// The peers that are asked in a tick at this height.
    fn asked(&mut self, height: u64) -> Vec<PublicKey> {
        self.own.heartbeat.height = Height(height);
        self.exchange.tick(&mut self.peers, &self.own).requests
    }
}

#[test]
fn a_node_that_keeps_up_asks_only_a_peer_with_news_and_only_once() {
    let node = &mut Connected::new(0, 96, Some(1));
    assert!((1..30).all(|height| node.asked(height).is_empty()));
    for (peer, height, evidence) in [(5, 31, 0), (6, 99, 0), (97, 30, 1)] {
        let heartbeat = Heartbeat {
            height: Height(height),
            evidence,
            ..Heartbeat::default()
        };
        record_heartbeat(node.peers.get_mut(&link(peer).key).unwrap(), &heartbeat);
    }
    assert_eq!(
        BTreeSet::from_iter(node.asked(30)),
        [link(6).key, link(97).key].into()
    );
    assert_eq!(node.asked(31), [link(97).key], "until it answers");
    node.answer(97);
    assert!(node.asked(32).is_empty());
}

#[test]
fn a_stalled_node_asks_a_few_peers_in_turn() {
    let node = &mut Connected::new(0, 96, Some(1));
    let asked = Vec::from_iter((0..50).flat_map(|_| node.asked(1)));
    let validators = asked
        .iter()
        .filter(|key| node.own.validators.get(&key.address()).is_some());
    assert_eq!((validators.count(), asked.len()), (2, 4));
    assert_eq!(BTreeSet::from_iter(asked).len(), 4);
}

#[test]
fn peers_without_a_stream_are_all_polled() {
    let node = &mut Connected::new(0, 96, None);
    let all = BTreeSet::from_iter((1..110).flat_map(|height| node.asked(height)));
    assert_eq!(all.len(), 100);
}

#[test]
fn a_follower_among_followers_rarely_polls_a_validator() {
    let polls = |own| {
        let mut node = Connected::new(own, 4, Some(1));
        node.own.is_behind = true;
        let requests = (0..2 * SPARED_TICKS).flat_map(|_| node.asked(0));
        requests.filter(|peer| *peer == link(0).key).count() as u64
    };
    assert_eq!([polls(1), polls(200)], [2 * SPARED_TICKS, 2]);
}
