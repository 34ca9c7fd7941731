//! Tables of peers for the tests of all parts, and the judgement of whether a peer responds.

use super::*;
use ledger::test_chain::{key, keys, validator_set};
use std::time::Duration;

const MS: Duration = Duration::from_millis(1);

/// A peer with a direct stream.
pub fn link(number: u8) -> PeerLink {
    PeerLink {
        key: key(number).public_key(),
        is_configured: false,
        stream: Some(1),
        needs: None,
    }
}

/// Nodes 1 to 4 are the validators.
pub fn table(own: u8, peers: impl IntoIterator<Item = u8>) -> Peers {
    let mut table = Peers::new(key(own).address());
    table.set_validators(&validator_set(&keys(1, 4)));
    table.replace(peers.into_iter().map(link).collect());
    table
}

/// A follower that gets a feed from peer 6, and is also connected to peer 7.
struct Watched {
    peers: Peers,
    now: Duration,
    probes: u64,
}

impl Watched {
    fn new() -> Self {
        let mut watched = Self {
            peers: table(5, [6, 7]),
            now: Duration::ZERO,
            probes: 0,
        };
        watched.source().feeds.is_relied_on = true;
        watched.run(1_000, &[6, 7], false);
        watched
    }

    fn source(&mut self) -> &mut Peer {
        self.peers.get_mut(&link(6).key).unwrap()
    }

    /// The `responsive` peers acknowledge each probe in the next millisecond.
    fn run(&mut self, ms: u32, responsive: &[u8], has_traffic: bool) {
        for _ in 0..ms {
            self.now += MS;
            for key in responsive.iter().map(|number| link(*number).key) {
                let sender = &mut self.peers.get_mut(&key).unwrap().sender;
                let mut probes = (0..=self.probes).rev();
                if let Some(sent_at) =
                    probes.find_map(|probe| sender.acknowledge(probe, false, self.now))
                {
                    self.peers.record_acknowledgement(&key, sent_at, self.now);
                }
            }
            if has_traffic {
                self.peers.expect_traffic(self.now);
            }
            self.peers.review(self.now);
            for sender in self.peers.all_mut().map(|peer| &mut peer.sender) {
                if std::mem::take(&mut sender.wants_probe) {
                    self.probes += 1;
                    sender.window.record_probe(self.probes, 0, self.now);
                }
            }
        }
    }
}

#[test]
fn an_idle_node_sends_no_probes() {
    let mut watched = Watched::new();
    let before = watched.probes;
    watched.run(10_000, &[], false);
    assert_eq!(watched.probes, before);
}

#[test]
fn a_frozen_source_is_silent_after_half_a_second_and_fit_again_after_it_answers() {
    let mut watched = Watched::new();
    watched.run(350, &[7], true);
    assert_eq!(watched.source().standing(), Standing::Late);
    watched.run(150, &[7], true);
    assert_eq!(watched.source().standing(), Standing::Silent);
    watched.run(1, &[6, 7], true);
    assert_eq!(
        watched.source().standing().as_incumbent(),
        Standing::Responsive
    );
    watched.run(3_000, &[6, 7], true);
    assert_eq!(watched.source().standing(), Standing::Responsive);
}

#[test]
fn a_source_whose_uplink_is_congested_gets_a_second_more() {
    let mut watched = Watched::new();
    let now = watched.now;
    watched.source().sender.peer_backlog.record(true, now);
    watched.run(1_300, &[7], true);
    assert_eq!(watched.source().standing(), Standing::Late);
    watched.run(200, &[7], true);
    assert_eq!(watched.source().standing(), Standing::Silent);
}

#[test]
fn a_validator_does_not_wait_longer_for_a_congested_relay_of_its_votes() {
    let mut watched = Watched::new();
    let (now, own) = (watched.now, key(1).address());
    watched.peers.own = own;
    let source = watched.source();
    source.votes.served.insert(own);
    source.sender.peer_backlog.record(true, now);
    watched.run(500, &[7], true);
    assert_eq!(watched.source().standing(), Standing::Silent);
}

#[test]
fn a_survey_covers_fewer_peers_if_they_are_slow() {
    for (round_trip, expected) in [(MS, 20), (100 * MS, 3)] {
        let mut watched = Watched::new();
        let others = Vec::from_iter(7..27);
        watched.peers.replace((6..27).map(link).collect());
        watched.run(10, &others, false);
        for number in &others {
            let other = watched.peers.get_mut(&link(*number).key).unwrap();
            other.liveness.round_trip = Some(round_trip);
        }
        let before = watched.probes;
        watched.run(500, &others, true);
        assert!(watched.source().is_silent());
        // The source has got one, too.
        assert_eq!(watched.probes - before, expected + 1);
    }
}

#[test]
fn a_node_that_nobody_answers_blames_nobody() {
    let mut watched = Watched::new();
    watched.run(10_000, &[], true);
    assert!(watched.peers.all().all(|peer| !peer.is_silent()));
}

#[test]
fn a_new_connection_does_not_clear_a_lie_or_a_suspicion() {
    let mut watched = Watched::new();
    watched.source().reputation.has_lied = true;
    watched.source().suspect(MS);
    watched.peers.replace(Vec::new());
    watched.peers.replace(vec![link(6)]);
    assert!(watched.source().reputation.has_lied);
    assert_eq!(watched.source().standing(), Standing::Suspected(MS));
}
