//! What a sender does with peers that are fast, slow, silent or paused. The simulator has the
//! tests with bandwidth.

use super::{own_feed::COLLECT, pace::PROPOSAL_TRANSACTIONS_MIN, *};
use crate::{
    link::{ANSWER_BYTES, FeedShare},
    peers::tests::table,
};
use ledger::{
    test_chain::{self, key},
    transaction::Operation,
    untrusted::Untrusted,
};

const CHAIN: ChainId = ChainId([3; 32]);
const MS: Duration = Duration::from_millis(1);

struct Scene {
    sender: Uplink,
    peers: Peers,
    now: Duration,
    nonce: u64,
    /// What was sent and has not been looked at.
    sent: Vec<(PublicKey, Transmission)>,
    turns: Vec<(u64, u64)>,
}

fn peer(number: u8) -> PublicKey {
    key(number).public_key()
}

impl Scene {
    /// Validator 1, whose feed these peers get.
    fn new(shares: &[(u8, LinkPriority)]) -> Self {
        let mut sender = Uplink::new(key(1), CHAIN);
        sender.begin(1);
        let mut peers = table(1, shares.iter().map(|(number, _)| *number));
        for &(number, priority) in shares {
            let share = FeedShare {
                priority,
                is_full: false,
                after: None,
            };
            peers.get_mut(&peer(number)).unwrap().feeds.shares = [(sender.own_feed, share)].into();
        }
        sender.follow_shares(&mut peers);
        let mut scene = Self {
            sender,
            peers,
            now: Duration::ZERO,
            nonce: 0,
            sent: Vec::new(),
            turns: Vec::new(),
        };
        scene.advance(MS);
        scene
    }

    fn direct() -> Self {
        Self::with_followers(&[])
    }

    /// The other validators, and followers from number 10 on.
    fn with_followers(priorities: &[LinkPriority]) -> Self {
        let validators = (2..=4).map(|number| (number, LinkPriority::Validator));
        Self::new(&Vec::from_iter(
            validators.chain((10..).zip(priorities.iter().copied())),
        ))
    }

    fn advance(&mut self, time: Duration) {
        self.now += time;
        self.peers.review(self.now);
        let outgoing = self.sender.poll(&mut self.peers, self.now);
        self.sent.extend(outgoing.direct);
        self.turns.extend(outgoing.turns);
    }

    fn link(&mut self, number: u8) -> &mut crate::link::PacedLink {
        &mut self.peers.get_mut(&peer(number)).unwrap().sender
    }

    /// Sends the answer whose ticket is the peer's number.
    fn answer(&mut self, number: u8, bytes: u64) {
        let now = self.now;
        self.link(number).begin_answer(number.into(), bytes, now);
        self.link(number).end_answer(number.into());
    }

    fn receive(&mut self, number: u8, notice: &LinkNotice) -> bool {
        let now = self.now;
        self.link(number).receive(notice, now)
    }

    fn acknowledge_probe(&mut self, from: &PublicKey, probe: u64) {
        let peer = self.peers.get_mut(from).unwrap();
        if let Some(sent_at) = self.sender.acknowledge(peer, probe, self.now) {
            self.peers.record_acknowledgement(from, sent_at, self.now);
        }
    }

    fn transaction(&mut self, kilobytes: usize) -> VerifiedTransaction {
        let put = |_| Operation::Put {
            space: "s".into(),
            key: vec![1],
            value: vec![0; 1000],
            expected: None,
        };
        self.nonce += 1;
        let operations = (0..kilobytes).map(put).collect();
        let signed = test_chain::signed(CHAIN, &key(9), self.nonce, 100, operations);
        Untrusted::new(signed).verify(&CHAIN).unwrap()
    }

    fn add(&mut self, kilobytes: usize) {
        let transaction = self.transaction(kilobytes);
        self.sender.add(vec![transaction], Height(0), self.now);
        self.advance(COLLECT);
    }

    /// These peers acknowledge at once for a while. Returns those that have got a whole envelope.
    fn acknowledge(&mut self, numbers: &[u8]) -> Vec<u8> {
        let mut completed = Vec::new();
        for _ in 0..40 {
            for (to, transmission) in std::mem::take(&mut self.sent) {
                match (numbers.iter().find(|n| peer(**n) == to), transmission) {
                    (None, unread) => self.sent.push((to, unread)),
                    (_, Transmission::Probe(probe)) => self.acknowledge_probe(&to, probe),
                    (
                        Some(number),
                        Transmission::Piece {
                            envelope, range, ..
                        },
                    ) => {
                        completed.extend((range.end == envelope.len()).then_some(*number));
                    }
                    _ => {}
                }
            }
            self.advance(MS);
        }
        completed.sort_unstable();
        completed
    }

    fn pace(&mut self) -> Pace {
        self.sender
            .take_pace(&self.peers, self.now, Vec::new())
            .unwrap()
    }

    fn unread_bytes(&self, number: u8) -> usize {
        let bytes = |(to, transmission): &(PublicKey, Transmission)| match transmission {
            Transmission::Piece { range, .. } if *to == peer(number) => range.len(),
            _ => 0,
        };
        self.sent.iter().map(bytes).sum()
    }
}

#[test]
fn a_quiet_node_sends_a_transaction_without_waiting_for_an_acknowledgement() {
    let mut scene = Scene::direct();
    assert!(scene.pace().credit > 2_000);
    scene.add(1);
    assert!([2, 3, 4].iter().all(|n| scene.unread_bytes(*n) > 1_000));
}

#[test]
fn no_peer_gets_a_whole_large_envelope_before_a_quorum_has_most_of_it() {
    let mut scene = Scene::direct();
    scene.add(200);
    assert!(scene.acknowledge(&[2]).is_empty());
    assert!(scene.unread_bytes(3) < 24_000, "one window");
    assert_eq!(scene.acknowledge(&[2, 3]), [2, 3]);
    assert!(scene.unread_bytes(4) < 24_000, "one window");
    assert_eq!(scene.acknowledge(&[4]), [4]);
}

#[test]
fn a_payment_does_not_wait_for_the_large_transaction_that_is_released_after_it() {
    let mut scene = Scene::direct();
    let transactions = vec![scene.transaction(1), scene.transaction(200)];
    scene.sender.add(transactions, Height(0), scene.now);
    scene.advance(COLLECT);
    assert_eq!(scene.acknowledge(&[2]), [2]);
}

#[test]
fn silent_peers_hold_nothing_back_for_long() {
    let mut scene = Scene::direct();
    scene.add(200);
    assert!(scene.acknowledge(&[2]).is_empty());
    scene.advance(Duration::from_secs(4));
    assert_eq!(scene.acknowledge(&[2]), [2]);

    let mut scene = Scene::direct();
    scene.add(200);
    (2..=4).for_each(|number| _ = scene.receive(number, &LinkNotice::Pause(true)));
    let mut credits = Vec::new();
    for _ in 0..4 {
        scene.sender.earn_credit(&scene.peers, scene.now);
        scene.advance(MS);
        credits.push(scene.pace().credit);
    }
    assert!(credits[0] < 200_000 && credits[3] > 220_000, "{credits:?}");
}

#[test]
fn peers_that_acknowledge_very_slowly_cannot_stop_the_credit() {
    let mut scene = Scene::direct();
    scene.add(100);
    for _ in 0..30 {
        scene.advance(1000 * MS);
        for number in [2, 3, 4] {
            let is_probe =
                |(to, sent): &(_, _)| *to == peer(number) && matches!(sent, Transmission::Probe(_));
            let oldest = scene.sent.iter().position(is_probe).unwrap();
            if let (to, Transmission::Probe(probe)) = scene.sent.remove(oldest) {
                scene.acknowledge_probe(&to, probe);
            }
        }
        scene.sender.earn_credit(&scene.peers, scene.now);
    }
    assert!(scene.pace().credit > 100_000);
}

#[test]
fn a_pause_ends_if_the_peer_does_not_repeat_it() {
    let mut scene = Scene::direct();
    scene.acknowledge(&[2, 3, 4]);
    scene.receive(2, &LinkNotice::Pause(true));
    scene.advance(5000 * MS);
    scene.add(1);
    assert_eq!(scene.acknowledge(&[2, 3, 4]), [2, 3, 4]);
}

#[test]
fn proposals_are_small_while_the_links_do_not_answer() {
    let mut scene = Scene::direct();
    scene.acknowledge(&[2, 3, 4]);
    let ids_max = |scene: &mut Scene| scene.pace().proposal_transactions_max;
    assert!(ids_max(&mut scene) > 10_000);
    (2..=4).for_each(|number| scene.link(number).window.record_sent(320_000));
    scene.advance(MS);
    scene.advance(Duration::from_secs(4));
    assert_eq!(ids_max(&mut scene), PROPOSAL_TRANSACTIONS_MIN);
}

#[test]
fn a_peer_that_catches_up_gets_nothing_and_does_not_set_the_pace() {
    let mut scene = Scene::direct();
    for number in [3, 4] {
        scene.receive(number, &LinkNotice::Pause(true));
    }
    scene.add(200);
    assert_eq!(scene.acknowledge(&[2]), [2]);
    assert_eq!(scene.unread_bytes(3), 0);
    scene.receive(3, &LinkNotice::Pause(false));
    scene.add(1);
    assert_eq!(scene.acknowledge(&[2, 3]), [2, 3]);
}

#[test]
fn answers_to_followers_take_turns_and_wait_for_the_validators() {
    let mut scene = Scene::with_followers(&[LinkPriority::Spare; 3]);
    let followers = [10, 11, 12];
    scene.acknowledge(&[2, 3, 4, 10, 11, 12]);
    let finish = |scene: &mut Scene| {
        let [(ticket, bytes)] = std::mem::take(&mut scene.turns)[..] else {
            panic!("not one answer at a time");
        };
        scene.answer(u8::try_from(ticket).unwrap(), ANSWER_BYTES);
        scene.acknowledge(&followers);
        bytes
    };
    for number in followers {
        scene.link(number).queue_answer(number.into(), false);
    }
    scene.advance(MS);
    let sizes = followers.map(|_| finish(&mut scene));
    assert_eq!(sizes, [ANSWER_BYTES, ANSWER_BYTES, u64::MAX]);

    scene.add(200);
    scene.advance(100 * MS);
    scene.acknowledge(&followers);
    scene.link(10).queue_answer(10, false);
    scene.link(11).queue_answer(11, true);
    scene.advance(MS);
    assert!(
        matches!(scene.turns[..], [(11, _)]),
        "only a joining node has a turn"
    );
}

#[test]
fn a_follower_that_does_not_read_its_answer_holds_up_the_others_only_briefly() {
    let mut scene = Scene::with_followers(&[LinkPriority::Spare; 2]);
    scene.link(10).queue_answer(10, false);
    scene.link(11).queue_answer(11, false);
    scene.advance(MS);
    assert_eq!(scene.turns.len(), 1);
    let next_tick = scene.sender.next_tick(&scene.peers).unwrap();
    assert!(next_tick <= scene.now + 300 * MS);
    scene.advance(300 * MS);
    assert_eq!(scene.turns.len(), 2);

    let now = scene.now;
    scene.link(11).begin_answer(11, 4 << 20, now);
    scene.link(10).end_answer(10);
    scene.link(10).queue_answer(12, false);
    scene.advance(crate::ANSWER_WAIT_MAX);
    assert_eq!(scene.turns.len(), 3);
}

#[test]
fn a_large_answer_keeps_the_next_waiting_as_long_as_a_slow_link_needs_for_it() {
    let mut scene = Scene::with_followers(&[LinkPriority::Spare; 2]);
    scene.link(10).queue_answer(10, false);
    scene.link(11).queue_answer(11, false);
    scene.advance(MS);
    scene.answer(10, 250_000);
    scene.advance(MS);
    scene.advance(1000 * MS);
    assert_eq!(scene.turns.len(), 1);
    scene.acknowledge(&[10]);
    assert_eq!(scene.turns.len(), 2);
}

#[test]
fn followers_without_a_slot_share_a_window_and_wait_for_the_validators() {
    let mut priorities = [LinkPriority::Spare; 9];
    priorities[0] = LinkPriority::Slot;
    let mut scene = Scene::with_followers(&priorities);
    let spare_bytes = |scene: &Scene| (11..19).map(|n| scene.unread_bytes(n)).sum::<usize>();
    scene.add(200);
    assert!(scene.unread_bytes(10) > 15_000);
    assert!(
        (15_000..24_000).contains(&spare_bytes(&scene)),
        "one window"
    );

    scene.advance(100 * MS);
    let followers = Vec::from_iter(10..19);
    assert_eq!(scene.acknowledge(&followers), [10]);
    assert_eq!(scene.acknowledge(&[2, 3, 4]), [2, 3, 4]);
    scene.advance(1000 * MS);
    assert_eq!(scene.acknowledge(&followers), followers[1..]);
}

#[test]
fn a_sentry_limits_the_credit_to_its_own_room() {
    let mut scene = Scene::new(&[(10, LinkPriority::Validator)]);
    scene.add(1);
    let after = scene.sender.own_position().unwrap();
    let feed = scene.sender.own_feed;
    let room = crate::RelayRoom {
        feed,
        after,
        bytes: 5_000,
        bytes_per_second: 100_000,
    };
    scene
        .sender
        .set_room(scene.peers.get_mut(&peer(10)).unwrap(), &room, scene.now);
    scene.acknowledge(&[10]);
    assert_eq!(scene.pace().credit, scene.sender.released() + 5_000);
}

#[test]
fn what_a_follower_has_sent_to_a_validator_is_not_sent_there_again() {
    let mut scene = Scene::with_followers(&[LinkPriority::Slot]);
    let follower = crate::Needs {
        unreached: [key(4).address()].into(),
        ..Default::default()
    };
    let transactions = [scene.transaction(1)];
    scene
        .sender
        .pass_on(&transactions, Height(0), follower.into());
    assert_eq!(scene.acknowledge(&[2, 3, 4, 10]), [4, 10]);
}

#[test]
fn a_peer_gets_what_it_asks_for_once_for_each_announcement() {
    let mut scene = Scene::direct();
    let pending = vec![(Height(0), scene.transaction(1))];
    let want = LinkNotice::Want(vec![pending[0].1.id()]);
    assert!(!scene.receive(2, &want));
    scene
        .sender
        .announce(&mut scene.peers, want.ids(), scene.now);
    assert!(scene.receive(2, &want));
    assert!(!scene.receive(2, &want));
    scene
        .sender
        .resend(scene.peers.get_mut(&peer(2)).unwrap(), pending);
    scene.advance(MS);
    assert_eq!(scene.acknowledge(&[2, 3, 4]), [2]);
}

#[test]
fn a_link_is_saturated_while_transactions_wait_for_it() {
    let mut scene = Scene::direct();
    scene.acknowledge(&[2, 3, 4]);
    scene.add(200);
    // Each link carries the data up to one probe in 300 ms.
    for _ in 0..12 {
        scene.advance(300 * MS);
        for to in [2, 3, 4].map(peer) {
            let is_probe = |one: &(_, _)| one.0 == to && matches!(one.1, Transmission::Probe(_));
            let oldest = scene.sent.iter().position(is_probe).unwrap();
            if let (_, Transmission::Probe(probe)) = scene.sent.remove(oldest) {
                scene.acknowledge_probe(&to, probe);
            }
        }
        scene.advance(MS);
    }
    assert_eq!(saturated_links(&scene.peers, scene.now).len(), 3);
    let pace = scene.pace();
    assert_eq!(pace.proposal_transactions_max, PROPOSAL_TRANSACTIONS_MIN);
    assert_eq!(scene.acknowledge(&[2, 3, 4]), [2, 3, 4]);
    scene.advance(1000 * MS);
    assert_eq!(saturated_links(&scene.peers, scene.now), []);
}
