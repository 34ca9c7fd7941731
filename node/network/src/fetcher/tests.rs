//! Whom the fetcher asks if peers are silent, slow or lie.

use super::*;
use crate::peers::tests::{link, table};
use ledger::test_chain::key;

const STEP: Duration = Duration::from_millis(10);

/// Peers 1 to 4 are the validators.
struct Bench {
    fetcher: Fetcher<()>,
    table: Peers,
    peers: Vec<PublicKey>,
    now: Duration,
}

impl Bench {
    fn new() -> Self {
        let peers = Vec::from_iter((0..90).map(|number| key(number).public_key()));
        let table = table(1, 1..90);
        Self {
            fetcher: Fetcher::new(&peers[0]),
            table,
            peers,
            now: Duration::ZERO,
        }
    }

    fn want(&mut self, policy: FetchPolicy, holders: impl IntoIterator<Item = usize>) {
        let holders = holders.into_iter().map(|peer| self.peers[peer]).collect();
        self.fetcher.want((), policy, holders, self.now);
    }

    /// Waits for the next requests, while each open one gets so many bytes a second.
    fn next(&mut self, rate: u64) -> Vec<(RequestId, usize)> {
        loop {
            let requests = self
                .fetcher
                .poll(&mut self.table, self.now)
                .into_iter()
                .filter_map(|action| match action {
                    FetchAction::Request(id, peer, ()) => {
                        Some((id, self.peers.iter().position(|one| *one == peer)?))
                    }
                    _ => None,
                });
            let requests = Vec::from_iter(requests);
            if !requests.is_empty() || self.fetcher.next_tick().is_none() {
                return requests;
            }
            self.now += STEP;
            for id in self
                .fetcher
                .requests_for(())
                .into_iter()
                .filter(|_| rate > 0)
            {
                self.fetcher
                    .record_progress(&self.table, id, rate / 100, self.now);
            }
        }
    }

    /// Returns the peer that was asked.
    fn answer(&mut self, verdict: FetchVerdict) -> Option<usize> {
        let (id, peer) = *self.next(0).first()?;
        self.fetcher.finish(&mut self.table, id, verdict, self.now);
        Some(peer)
    }
}

#[test]
fn validators_are_asked_one_at_a_time_before_other_peers() {
    let mut bench = Bench::new();
    bench.want(FetchPolicy::BLOCKS, (1..90).rev());
    let turns =
        Vec::from_iter((0..5).map(|_| Vec::from_iter(bench.next(0).iter().map(|one| one.1))));
    assert_eq!(turns, [&[4][..], &[3], &[2], &[1], &[89, 88, 87, 86]]);
}

#[test]
fn an_honest_peer_among_silent_ones_is_found_and_then_asked_first_for_other_data() {
    let mut bench = Bench::new();
    bench.want(FetchPolicy::BLOCKS, 10..90);
    let requests = Vec::from_iter((0..20).flat_map(|_| bench.next(0)));
    assert!(requests.iter().map(|one| one.1).eq(10..90));
    bench.fetcher.finish(
        &mut bench.table,
        requests[79].0,
        FetchVerdict::Complete,
        bench.now,
    );
    bench.want(FetchPolicy::PROPOSED, []);
    assert_eq!(bench.answer(FetchVerdict::Complete), Some(89));
}

#[test]
fn an_arriving_answer_postpones_the_next_request_unless_it_trickles_or_a_validator_can_help() {
    for (first, rate, seconds) in [(1, 3_000, 0), (1, 100_000, 17), (10, 100_000, 0)] {
        let mut bench = Bench::new();
        bench.want(FetchPolicy::BLOCKS, [first]);
        bench.next(0);
        bench.want(FetchPolicy::BLOCKS, [first, 2]);
        assert_eq!(bench.next(rate)[0].1, 2);
        assert_eq!(bench.now.as_secs(), seconds);
    }
}

#[test]
fn a_useless_answer_is_requested_again_only_after_a_pause() {
    for verdict in [
        FetchVerdict::Unchecked,
        FetchVerdict::Missing,
        FetchVerdict::Failed,
    ] {
        let mut bench = Bench::new();
        bench.table.replace(vec![link(1)]);
        bench.want(FetchPolicy::PROPOSED, [1]);
        (0..8).for_each(|_| assert_eq!(bench.answer(verdict), Some(1)));
        assert!(bench.now > Duration::from_secs(9), "{verdict:?}");
    }
}

#[test]
fn in_a_backfill_peers_take_turns_rest_after_a_failure_and_get_no_chance_after_a_lie() {
    use FetchVerdict::{Complete, Failed, Invalid, Partial};
    let mut bench = Bench::new();
    for (verdict, expected, pause_s) in [
        (Complete, Some(1), 0),
        (Partial, Some(2), 0),
        (Invalid, Some(2), 0),
        (Failed, Some(1), 0),
        (Complete, None, 60),
        (Complete, Some(1), 0),
        (Complete, Some(1), 0),
    ] {
        bench.want(FetchPolicy::BACKFILL, [1, 2]);
        assert_eq!(bench.answer(verdict), expected);
        bench.now += Duration::from_secs(pause_s);
    }
}

#[test]
fn a_follower_tries_one_other_follower_before_the_validators() {
    let mut bench = Bench::new();
    bench.table.own = key(0).address();
    bench.want(FetchPolicy::BLOCKS, 1..20);
    assert!(matches!(bench.next(0)[..], [(_, 5..)]));
    assert!(matches!(bench.next(0)[..], [(_, 1..=4)]));
}
