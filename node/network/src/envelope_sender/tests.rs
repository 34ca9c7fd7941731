//! What a sender does with peers that are fast, slow, silent, paused or old. The simulator has the
//! tests with bandwidth.

use super::{own_feed::COLLECT, pace::PROPOSAL_TRANSACTIONS_MIN, *};
use ledger::{
    test_chain::{self, key},
    transaction::Operation,
    untrusted::Untrusted,
};

const CHAIN: ChainId = ChainId([3; 32]);
const MS: Duration = Duration::from_millis(1);

struct Scene {
    sender: EnvelopeSender,
    now: Duration,
    nonce: u64,
    /// What was sent and has not been looked at.
    sent: Vec<(PublicKey, Transmission)>,
    published: Vec<PublicKey>,
}

fn peer(number: u8) -> PublicKey {
    key(number).public_key()
}

fn validators() -> ValidatorSet {
    test_chain::validator_set(&[1, 2, 3, 4].map(key))
}

fn link(number: u8, priority: LinkPriority) -> PlannedLink {
    let share = FeedShare {
        priority,
        after: None,
    };
    PlannedLink {
        key: peer(number),
        address: key(number).address(),
        stream: 1,
        has_feeds: true,
        is_downstream: false,
        shares: [(FeedId::Envelopes(key(1).address()), share)].into(),
    }
}

impl Scene {
    /// Validator 1, with these peers.
    fn new(plan: SendingPlan) -> Self {
        let mut sender = EnvelopeSender::new(key(1), CHAIN);
        sender.begin(1);
        sender.follow_chain(&validators(), Duration::ZERO);
        sender.set_plan(plan, Duration::ZERO);
        let mut scene = Self {
            sender,
            now: Duration::ZERO,
            nonce: 0,
            sent: Vec::new(),
            published: Vec::new(),
        };
        scene.advance(MS);
        scene
    }

    fn direct() -> Self {
        Self::with_followers(&[])
    }

    /// The other validators, and followers from number 10 on.
    fn with_followers(priorities: &[LinkPriority]) -> Self {
        let validators = (2..=4).map(|number| link(number, LinkPriority::Validator));
        let followers = (10..)
            .zip(priorities)
            .map(|(n, priority)| link(n, *priority));
        Self::new(SendingPlan {
            links: validators.chain(followers).collect(),
            gossipsub: Vec::new(),
        })
    }

    fn advance(&mut self, time: Duration) {
        self.now += time;
        let outgoing = self.sender.poll(self.now);
        self.sent.extend(outgoing.direct);
        let receivers = outgoing.published.into_iter().flat_map(|(to, _)| to);
        self.published.extend(receivers);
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
                    (_, Transmission::Probe(probe)) => {
                        self.sender.acknowledge(&to, probe, self.now)
                    }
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
        self.sender.take_pace(self.now, Vec::new()).unwrap()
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
    assert_eq!(scene.published, []);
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
fn silent_peers_hold_nothing_back_for_long() {
    let mut scene = Scene::direct();
    scene.add(200);
    assert!(scene.acknowledge(&[2]).is_empty());
    scene.advance(Duration::from_secs(3));
    assert_eq!(scene.acknowledge(&[2]), [2]);

    let mut scene = Scene::direct();
    scene.add(200);
    scene.advance(Duration::from_secs(4));
    let mut credits = Vec::new();
    for _ in 0..4 {
        scene.sender.follow_chain(&validators(), scene.now);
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
                scene.sender.acknowledge(&to, probe, scene.now);
            }
        }
        scene.sender.follow_chain(&validators(), scene.now);
    }
    assert!(scene.pace().credit > 100_000);
}

#[test]
fn a_pause_ends_if_the_peer_does_not_repeat_it() {
    let mut scene = Scene::direct();
    scene.acknowledge(&[2, 3, 4]);
    scene
        .sender
        .receive(&peer(2), GossipNotice::Pause(true), scene.now);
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
    scene.sender.record_proposal(10_000);
    scene.advance(MS);
    scene.advance(Duration::from_secs(4));
    assert_eq!(ids_max(&mut scene), PROPOSAL_TRANSACTIONS_MIN);
}

#[test]
fn a_peer_that_catches_up_gets_nothing_and_does_not_set_the_pace() {
    let mut scene = Scene::direct();
    for number in [3, 4] {
        scene
            .sender
            .receive(&peer(number), GossipNotice::Pause(true), scene.now);
    }
    scene.add(200);
    assert_eq!(scene.acknowledge(&[2]), [2]);
    assert_eq!(scene.unread_bytes(3), 0);
    scene
        .sender
        .receive(&peer(3), GossipNotice::Pause(false), scene.now);
    scene.add(1);
    assert_eq!(scene.acknowledge(&[2, 3]), [2, 3]);
}

#[test]
fn gossipsub_carries_a_copy_only_for_an_older_peer() {
    let older = GossipsubPeer {
        key: peer(4),
        address: key(4).address(),
        is_essential: true,
        is_unpaced: true,
        needs: None,
    };
    let mut scene = Scene::new(SendingPlan {
        links: [2, 3].map(|n| link(n, LinkPriority::Validator)).into(),
        gossipsub: vec![older],
    });
    scene.add(100);
    assert_eq!(scene.published, [peer(4)]);
    assert!(scene.pace().credit < 100_000);
    assert_eq!(scene.acknowledge(&[2]), [2]);
    assert!(scene.pace().credit > 100_000);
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
    let mut scene = Scene::new(SendingPlan {
        links: vec![link(10, LinkPriority::Validator)],
        gossipsub: Vec::new(),
    });
    scene.add(1);
    let after = scene.sender.own_position().unwrap();
    let feed = scene.sender.own_feed();
    let room = crate::RelayRoom {
        feed,
        after,
        bytes: 5_000,
        bytes_per_second: 100_000,
    };
    scene.sender.set_room(&peer(10), &room, scene.now);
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
    let want = GossipNotice::Want(vec![pending[0].1.id()]);
    let asks = |scene: &mut Scene| scene.sender.receive(&peer(2), want.clone(), scene.now);
    assert!(asks(&mut scene).is_none());
    scene.sender.announce(pending.clone(), scene.now);
    assert_eq!(asks(&mut scene), Some(want.clone()));
    assert!(asks(&mut scene).is_none());
    scene.sender.resend(&peer(2), pending);
    scene.advance(MS);
    assert_eq!(scene.acknowledge(&[2, 3, 4]), [2]);
    assert_eq!(scene.published, []);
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
                scene.sender.acknowledge(&to, probe, scene.now);
            }
        }
        scene.advance(MS);
    }
    assert_eq!(scene.sender.saturated_links(scene.now).len(), 3);
    let pace = scene.pace();
    assert_eq!(pace.proposal_transactions_max, PROPOSAL_TRANSACTIONS_MIN);
    assert_eq!(scene.acknowledge(&[2, 3, 4]), [2, 3, 4]);
    scene.advance(1000 * MS);
    assert_eq!(scene.sender.saturated_links(scene.now), []);
}
