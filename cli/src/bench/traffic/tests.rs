//! The limits of lanes, and whom the planned transfers pay.

use super::*;
use crate::bench::tests::PLAN;

const RANDOM: Plan = Plan {
    is_random: true,
    ..PLAN
};

#[test]
fn many_accounts_share_what_is_in_flight() {
    let layouts = [2, 256, 1024, 20_000, 1_000_000].map(|accounts| {
        let layout = LaneLayout::of(&Plan { accounts, ..PLAN }, 16);
        (layout.lanes, layout.in_flight_per_lane)
    });
    assert_eq!(
        layouts,
        [(2, 32), (256, 32), (1024, 8), (20_000, 1), (16, 1024)]
    );
}

#[test]
fn the_lanes_together_keep_the_limit() {
    for (accounts, limit) in [(2, 1), (2, 50_000), (100, 17), (10_000_000, 1000)] {
        let in_flight = Some(limit);
        let layout = LaneLayout::of(
            &Plan {
                accounts,
                in_flight,
                ..RANDOM
            },
            16,
        );
        assert!((1..=limit).contains(&(layout.lanes * layout.in_flight_per_lane)));
    }
}

#[test]
fn each_account_pays_its_neighbour() {
    let traffic = TrafficPlan::draw(&PLAN, 100, 3, 0);
    let index = |position: usize| traffic.participants[position].index;
    assert!(traffic.participants.iter().all(|one| one.sends == 3));
    for transfer in traffic.lanes.iter().flatten() {
        assert_eq!(index(transfer.to), (index(transfer.from) + 1) % 100);
    }
}

#[test]
fn a_random_sender_keeps_its_lane_and_its_order() {
    let (traffic, mut sent) = (TrafficPlan::draw(&RANDOM, 16, 500, 7), [0; 100]);
    for (lane, transfers) in traffic.lanes.iter().enumerate() {
        for transfer in transfers {
            let sender = traffic.participants[transfer.from].index;
            assert_eq!((sender % 16, transfer.earlier), (lane, sent[sender]));
            assert_ne!(transfer.from, transfer.to);
            sent[sender] += 1;
        }
    }
    assert!(!sent.contains(&0));
}

#[test]
fn the_seed_decides_the_load() {
    let draw = |seed| TrafficPlan::draw(&RANDOM, 4, 10, seed);
    assert_eq!(draw(1), draw(1));
    assert_ne!(draw(1), draw(2));
}
