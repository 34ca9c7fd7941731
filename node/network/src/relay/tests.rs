//! Connects relays, lets them exchange greetings, and checks the trees that result. The simulator
//! has the tests with traffic.

use super::*;
use crate::{
    Fetched, Needs, PeerLink,
    feed::{FeedPosition, FeedPurpose, PATH_NODES_MAX},
    link::LinkPriority,
    packet::DecidedBlock,
    peers::tests::{link, table},
};
use ledger::{
    certificate::{BlockProposal, Certificate, Vote, VoteKind},
    envelope::EnvelopeId,
    hash::{BlockHash, ChainId},
    keys::Signature,
    test_chain::{header, key, keys},
    units::Round,
};
use replica::{
    Forwarding,
    message::{CompactBlock, Message, SignedProposal, SignedVote, VoteSet},
};
use std::{collections::BTreeSet, ops::Range};

/// Nodes 1 to 4 are the validators.
#[derive(Default)]
struct Relays {
    relays: BTreeMap<u8, Relay>,
    links: BTreeMap<u8, BTreeMap<u8, PeerLink>>,
    tables: BTreeMap<u8, Peers>,
    numbers: BTreeMap<PublicKey, u8>,
    now: Duration,
}

fn feed(validator: u8) -> FeedId {
    FeedId::Envelopes(key(validator).address())
}

fn pairs(nodes: Range<u8>) -> Vec<(u8, u8)> {
    let later = |a| (a + 1..nodes.end).map(move |b| (a, b));
    nodes.clone().flat_map(later).collect()
}

impl Relays {
    fn new(pairs: &[(u8, u8)]) -> Self {
        let mut all = Self::default();
        for (node, peer) in pairs.iter().flat_map(|(a, b)| [(*a, *b), (*b, *a)]) {
            let link = link(peer);
            all.numbers.insert(link.key, peer);
            all.links.entry(node).or_default().insert(peer, link);
        }
        for node in all.links.keys() {
            all.relays.insert(*node, Relay::default());
            all.tables.insert(*node, table(*node, []));
        }
        all.settle();
        all
    }

    /// Runs for ten seconds, in which all greetings arrive every 100 ms.
    fn settle(&mut self) {
        let keys = BTreeMap::from_iter(self.numbers.iter().map(|(key, node)| (*node, *key)));
        for _ in 0..100 {
            self.now += Duration::from_millis(100);
            for (node, relay) in &mut self.relays {
                let table = self.tables.get_mut(node).unwrap();
                table.replace(self.links[node].values().cloned().collect());
                relay.wake();
                relay.update(table, self.now).unwrap();
                // All peers acknowledge probes.
                table.all_mut().for_each(|peer| peer.record_heard(self.now));
                let peers = Vec::from_iter(self.links[node].keys().copied());
                let unreached = (1..=4).filter(|one| one != node && !peers.contains(one));
                let unreached: BTreeSet<_> = unreached.map(|one| key(one).address()).collect();
                for peer in peers {
                    let needs = Needs {
                        unreached: unreached.clone(),
                        feeds: table.get(&keys[&peer]).unwrap().feeds.told.clone(),
                        ..Needs::default()
                    };
                    let link = self.links.get_mut(&peer).unwrap().get_mut(node).unwrap();
                    link.needs = Some(Needs::decode(&needs.encode()).unwrap().into());
                }
            }
        }
    }

    fn remove(&mut self, node: u8) {
        self.relays.remove(&node);
        self.tables.remove(&node);
        for links in self.links.values_mut() {
            links.remove(&node);
        }
        self.settle();
    }

    fn source(&self, node: u8, feed: FeedId) -> Option<u8> {
        Some(self.numbers[&self.relays[&node].source_of(&feed)?])
    }

    /// The hops from a validator. `None` if the sources end, or form a circle.
    fn depth(&self, node: u8, feed: FeedId) -> Option<usize> {
        let path = std::iter::successors(Some(node), |node| self.source(*node, feed));
        path.take(PATH_NODES_MAX).position(|node| node <= 4)
    }

    /// How many copies of feeds a node sends to followers.
    fn copies(&self, node: u8) -> usize {
        let followers = self.tables[&node].all().filter(|peer| !peer.is_validator);
        followers.map(|peer| peer.feeds.shares.len()).sum()
    }

    fn node(&mut self, node: u8) -> (&mut Relay, &mut Peers) {
        (
            self.relays.get_mut(&node).unwrap(),
            self.tables.get_mut(&node).unwrap(),
        )
    }
}

#[test]
fn connected_followers_form_shallow_trees_with_one_root() {
    let mut relays = Relays::new(&pairs(1..29));
    relays.settle();
    assert_eq!((1..=4).map(|node| relays.copies(node)).sum::<usize>(), 5);
    for follower in 5..29 {
        assert!(relays.copies(follower) <= 6, "{}", relays.copies(follower));
        for feed in (1..=4).map(feed).chain([FeedId::Blocks]) {
            assert!(relays.depth(follower, feed).unwrap() <= 8);
        }
    }
    for relay in relays.relays.values() {
        assert_eq!(relay.next_tick(), None, "the trees are still changing");
    }
}

#[test]
fn a_tree_outlives_its_root_and_ends_with_its_validator() {
    let mut relays = Relays::new(&pairs(1..13));
    let root = (5..13).find(|node| relays.source(*node, feed(1)) == Some(1));
    relays.remove(root.unwrap());
    let followers = Vec::from_iter((5..13).filter(|node| Some(*node) != root));
    assert!(
        followers
            .iter()
            .all(|n| relays.depth(*n, feed(1)).is_some())
    );
    relays.remove(1);
    assert!(
        followers
            .iter()
            .all(|n| relays.source(*n, feed(1)).is_none())
    );
}

#[test]
fn a_source_that_stays_behind_is_replaced_unless_this_node_is_overloaded() {
    let mut relays = Relays::new(&pairs(1..9));
    let node = (5..9)
        .find(|n| relays.depth(*n, feed(1)) > Some(1))
        .unwrap();
    let before = relays.source(node, feed(1));
    let mut claim = |sequence, arrived, is_overloaded| {
        let position = |sequence| FeedPosition { run: 1, sequence };
        let now = relays.now;
        let (relay, peers) = relays.node(node);
        let positions = [(feed(1), position(sequence))].into();
        relay.receive_positions(peers.get(&link(2).key).unwrap(), &positions, now);
        relay.record_envelope(peers, key(1).address(), position(arrived), true, now);
        relay.record_answer(&Fetched::Bodies(Vec::new()), now + REVIEW_EVERY);
        if is_overloaded {
            peers.record_overload(now);
        }
        relays.settle();
        relays.source(node, feed(1))
    };
    assert_eq!(claim(5, 5, false), before);
    assert_eq!(claim(7, 6, true), before);
    assert_ne!(claim(9, 8, false), before);
}

#[test]
fn a_validator_has_one_slot_for_its_feed_and_one_for_the_blocks() {
    let mut links = pairs(1..5);
    links.extend((5..9).map(|follower| (1, follower)));
    let relays = Relays::new(&links);
    let shares = relays.tables[&1]
        .all()
        .flat_map(|peer| peer.feeds.shares.values());
    let priorities = Vec::from_iter(shares.map(|share| share.priority));
    let count = |priority| priorities.iter().filter(|one| **one == priority).count();
    assert_eq!(count(LinkPriority::Validator), 3);
    assert_eq!(count(LinkPriority::Slot), 2);
    assert_eq!(count(LinkPriority::Spare), 4 * 5 - 2);
}

#[test]
fn one_node_passes_on_what_a_follower_sends() {
    let mut links = pairs(1..6);
    links.extend([(5, 6), (6, 7)]);
    let relays = Relays::new(&links);
    let forwarding = |node, follower: u8| {
        let follower = key(follower).public_key();
        forwarding(
            &relays.tables[&node],
            &follower,
            &EnvelopeId {
                origin: follower,
                incarnation: 1,
                sequence: 7,
            },
        )
    };
    let passing = (1..=4).filter(|node| forwarding(*node, 5) != Forwarding::Keep);
    assert_eq!(passing.count(), 1);
    assert_eq!(relays.relays[&7].upstream, Some(key(6).public_key()));
    assert_eq!(relays.relays[&6].upstream, Some(key(5).public_key()));
    assert_eq!([forwarding(6, 7), forwarding(5, 6)], [Forwarding::Adopt; 2]);
}

#[test]
fn an_unknown_relay_sets_the_pace_only_if_no_known_one_wants_the_feed() {
    // Node 5 is the sentry of validator 1, and nodes 6 and 7 claim to lead to the others.
    let mut relays = Relays::new(&[(1, 5), (5, 6), (5, 7)]);
    let mut priorities = |is_configured| {
        let mut links = relays.links[&5].clone();
        for node in [6, 7] {
            let link = links.get_mut(&node).unwrap();
            let needs = std::sync::Arc::make_mut(link.needs.as_mut().unwrap());
            let subscription = needs.feeds.subscriptions.get_mut(&feed(1)).unwrap();
            subscription.purpose = FeedPurpose::Validators;
            link.is_configured = is_configured && node == 6;
        }
        let now = relays.now;
        let (sentry, peers) = relays.node(5);
        peers.replace(links.into_values().collect());
        for peer in peers.all_mut() {
            peer.votes.served = [key(1).address()].into();
        }
        sentry.wake();
        sentry.update(peers, now);
        [6, 7].map(|node| peers.get(&link(node).key).unwrap().feeds.shares[&feed(1)].priority)
    };
    assert_eq!(priorities(false), [LinkPriority::Validator; 2]);
    assert_eq!(
        priorities(true),
        [LinkPriority::Validator, LinkPriority::Slot]
    );
}

#[test]
fn a_backlog_excuses_only_a_configured_upstream() {
    for is_configured in [true, false] {
        let mut links = pairs(1..5);
        links.extend([(1, 5), (2, 5), (3, 6), (4, 6), (5, 7), (6, 7)]);
        let mut relays = Relays::new(&links);
        for link in relays.links.get_mut(&7).unwrap().values_mut() {
            link.is_configured = is_configured;
        }
        relays.settle();
        let now = relays.now;
        let (relay, peers) = relays.node(7);
        let before = relay.upstream;
        relay.suspect_upstream(peers, &key(9).public_key(), true, now);
        relay.update(peers, now);
        assert_eq!(relay.upstream == before, is_configured);
    }
}

/// Relays do not verify, so the signatures are blank.
fn decided(height: u64) -> (DecidedBlock, Certificate) {
    let (round, block, signature) = (Round(0), BlockHash([9; 32]), Signature([0; 64]));
    let compact = CompactBlock {
        header: header(ChainId([1; 32]), height, &keys(1, 4)),
        transactions: Vec::new(),
        parent_certificate: None,
    };
    let height = Height(height);
    let proposal = BlockProposal {
        height,
        round,
        block,
        proof_of_lock: None,
        proposer: key(1).address(),
    };
    let vote = Vote {
        kind: VoteKind::Precommit,
        height,
        round,
        block: Some(block),
        validator: key(1).address(),
    };
    let signed = SignedProposal {
        proposal,
        signature,
    };
    let decided = DecidedBlock {
        proposal: Some(Message::Proposal(signed, Box::new(compact))),
        votes: Message::RoundEnded(VoteSet(vec![SignedVote { vote, signature }])),
        positions: BTreeMap::new(),
    };
    let certificate = Certificate {
        height,
        round,
        block,
        signatures: Vec::new(),
    };
    (decided, certificate)
}

#[test]
fn blocks_whose_transactions_were_sent_before_a_follower_listened_are_fetched() {
    let mut relays = Relays::new(&pairs(1..6));
    let now = relays.now;
    let (relay, peers) = relays.node(5);
    let source = relay.source_of(&FeedId::Blocks).unwrap();
    let receive = |relay: &mut Relay, height| {
        assert!(relay.receive_block(source, &decided(height).0, now));
    };
    relay.begin(Height::GENESIS, now);
    receive(relay, 1);
    receive(relay, 2);
    let (first, certificate) = decided(1);
    relay.commit(peers, &certificate, None, first.votes, now);
    receive(relay, 3);
    // A node that is behind asks its peers to send no transactions.
    relay.set_condition(true, false);
    receive(relay, 4);
    let is_brought = [2, 3, 4].map(|height| relay.brings_whole_block(Height(height), now));
    assert_eq!(is_brought, [false, true, false]);
    assert!(!relay.is_catching_up(true, now));
}
