//! Tests of single decisions of the joiner.

mod chunks;

use super::*;
use crate::chunk;
use crate::fixtures::{CHAIN, CUT, certified_by, manifest, set, tree, with_chunk_bytes_max};
use ledger::test_chain::{keys, validator_set};
use std::collections::BTreeMap;

type Out = Vec<Output<u32>>;

fn joiner() -> Joiner<u32> {
    joiner_of_interval(1)
}

fn joiner_of_interval(snapshot_interval: u64) -> Joiner<u32> {
    let config = Config {
        snapshot_interval,
        ..Config::new(CHAIN, set(), Height(1))
    };
    Joiner::new(config, 0, Default::default(), None, None)
}

fn offer(joiner: &mut Joiner<u32>, now_ms: u64, peer: u32, offers: &[(u64, ManifestId)]) -> Out {
    let one = |&(height, manifest): &(u64, ManifestId)| Offer {
        height: Height(height),
        manifest,
    };
    let offers = offers.iter().map(one).collect();
    joiner.handle(now_ms, Input::Offers { peer, offers })
}

fn answer(joiner: &mut Joiner<u32>, now_ms: u64, peer: u32, m: &Manifest) -> Out {
    let (id, bytes) = (m.id(), m.encode());
    joiner.handle(now_ms, Input::Manifest { peer, id, bytes })
}

/// Lets a peer offer a snapshot, and answers the request for its manifest. Returns the first requests for chunks.
fn fetch(joiner: &mut Joiner<u32>, peer: u32, snapshot: &Manifest) -> Out {
    offer(joiner, 0, peer, &[(5, snapshot.id())]);
    joiner.handle(2_000, Input::Tick);
    answer(joiner, 2_100, peer, snapshot)
}

fn asked(out: &Out) -> Vec<(u32, ObjectId)> {
    let one = |o: &Output<u32>| match o {
        Output::AskManifest { peer, id } => Some((*peer, ObjectId::Manifest(*id))),
        Output::AskChunk { peer, chunk } => Some((*peer, ObjectId::Chunk(chunk.id()))),
        _ => None,
    };
    out.iter().filter_map(one).collect()
}

fn wanted_chunks(out: &Out) -> Vec<(u32, ChunkRequest)> {
    let one = |o: &Output<u32>| match o {
        Output::AskChunk { peer, chunk } => Some((*peer, chunk.clone())),
        _ => None,
    };
    out.iter().filter_map(one).collect()
}

fn target(out: &Out) -> Option<u64> {
    out.iter().find_map(|o| match o {
        Output::Target(m) => Some(m.height().0),
        _ => None,
    })
}

fn banned(out: &Out) -> Vec<u32> {
    let one = |o: &Output<u32>| match o {
        Output::Ban { peer, .. } => Some(*peer),
        _ => None,
    };
    out.iter().filter_map(one).collect()
}

#[test]
fn without_any_offer_it_gives_up_within_seconds() {
    let mut joiner = joiner();
    assert!(joiner.handle(4_900, Input::Tick).is_empty());
    let out = joiner.handle(5_000, Input::Tick);
    assert!(
        matches!(
            out[..],
            [Output::Failed(SyncFailure::NoSnapshot { waited_ms: 5_000 })]
        ),
        "{out:?}"
    );
    assert!(joiner.is_finished());
}

#[test]
fn the_newest_valid_manifest_is_the_target() {
    let mut joiner = joiner();
    let (old, new) = (manifest(&tree(50, 1), 5), manifest(&tree(50, 2), 9));
    offer(&mut joiner, 0, 1, &[(5, old.id())]);
    offer(&mut joiner, 0, 2, &[(9, new.id()), (5, old.id())]);
    let out = joiner.handle(2_000, Input::Tick);
    assert_eq!(
        asked(&out),
        [
            (2, ObjectId::Manifest(new.id())),
            (1, ObjectId::Manifest(old.id()))
        ]
    );
    assert_eq!(
        target(&answer(&mut joiner, 2_100, 1, &old)),
        None,
        "a newer one is requested"
    );
    assert_eq!(target(&answer(&mut joiner, 2_200, 2, &new)), Some(9));
}

#[test]
fn a_newer_offer_that_is_never_answered_delays_it_only_for_seconds() {
    let mut joiner = joiner();
    let old = manifest(&tree(50, 1), 5);
    offer(&mut joiner, 0, 1, &[(5, old.id())]);
    offer(&mut joiner, 0, 2, &[(9, ManifestId::default())]);
    joiner.handle(1_500, Input::Tick);
    assert_eq!(target(&answer(&mut joiner, 1_600, 1, &old)), None);
    assert_eq!(target(&joiner.handle(6_500, Input::Tick)), Some(5));
}

/// Newer snapshots appear during the fetch, even one whose manifest was requested before. The joiner stays with its
/// target.
#[test]
fn newer_snapshots_do_not_change_the_target() {
    let tree_of_old = tree(400, 1);
    let (old, new) = (manifest(&tree_of_old, 5), manifest(&tree(400, 2), 9));
    let newest = manifest(&tree(400, 3), 13);
    let mut joiner = joiner();
    offer(&mut joiner, 0, 1, &[(5, old.id())]);
    offer(&mut joiner, 0, 2, &[(9, new.id())]);
    joiner.handle(1_500, Input::Tick);
    answer(&mut joiner, 1_600, 1, &old);
    let out = joiner.handle(6_500, Input::Tick);
    assert_eq!(target(&out), Some(5));

    let chunks: BTreeMap<ChunkId, Vec<u8>> = tree_of_old
        .split_by_size(CUT)
        .iter()
        .map(|subtree| (ChunkId(subtree.hash()), chunk::encode(subtree).unwrap()))
        .collect();
    let mut pending = wanted_chunks(&out);
    let mut now_ms = 6_600;
    let mut after = answer(&mut joiner, now_ms, 2, &new);
    while !joiner.is_finished() {
        now_ms += 100;
        for peer in [1, 2] {
            let offers = [(13, newest.id()), (9, new.id()), (5, old.id())];
            after.extend(offer(&mut joiner, now_ms, peer, &offers));
        }
        pending.extend(wanted_chunks(&after));
        assert_eq!(target(&after), None, "after {now_ms} ms");
        assert!(!pending.is_empty(), "it requests nothing after {now_ms} ms");
        after.clear();
        for (peer, chunk) in pending.drain(..) {
            let id = chunk.id();
            let bytes = chunks[&id].clone();
            let verified = chunk.verify(&bytes);
            let input = Input::Chunk {
                peer,
                id,
                bytes,
                verified,
            };
            after.extend(joiner.handle(now_ms, input));
        }
    }
    let done = after.iter().find_map(|output| match output {
        Output::Done { manifest, .. } => Some(manifest.height()),
        _ => None,
    });
    assert_eq!(done, Some(Height(5)));
}

/// A new joiner in the same process knows the banned peers of the previous one.
#[test]
fn a_peer_banned_by_one_joiner_is_not_asked_by_the_next() {
    let good = manifest(&tree(50, 1), 5);
    let mut joiner = joiner().with_banned_peers([1]);
    for peer in [1, 2] {
        offer(&mut joiner, 0, peer, &[(5, good.id())]);
    }
    let mut out = joiner.handle(2_000, Input::Tick);
    out.extend(answer(&mut joiner, 2_100, 2, &good));
    let asked: Vec<u32> = asked(&out).iter().map(|(peer, _)| *peer).collect();
    assert!(
        asked.len() > 1 && asked.iter().all(|peer| *peer == 2),
        "{asked:?}"
    );
}

#[test]
fn a_forged_manifest_bans_its_sender_and_a_far_one_does_not() {
    let tree = tree(50, 1);
    let good = manifest(&tree, 9);
    let (forged, bytes) = good.forged(|c, _| c.header.time.0 += 1);
    let mut joiner = joiner();
    offer(&mut joiner, 0, 1, &[(9, forged)]);
    joiner.handle(2_000, Input::Tick);
    let (peer, id) = (1, forged);
    let out = joiner.handle(2_100, Input::Manifest { peer, id, bytes });
    assert_eq!(banned(&out), [1]);
    let out = offer(&mut joiner, 2_200, 1, &[(9, good.id())]);
    assert_eq!(asked(&out), [], "a banned peer is never asked again");

    let untrusted = keys(100, 4);
    let certified = certified_by(&tree, 9, &untrusted);
    let set = validator_set(&untrusted);
    let (far, _) = Manifest::of_tree(&tree, certified, set, CUT).unwrap();
    let out = offer(&mut joiner, 2_300, 2, &[(9, far.id())]);
    assert_eq!(asked(&out), [(2, ObjectId::Manifest(far.id()))]);
    let out = answer(&mut joiner, 4_100, 2, &far);
    assert_eq!((banned(&out), target(&out)), (vec![], None));
    let out = joiner.handle(30_000, Input::Tick);
    assert!(
        matches!(&out[..], [Output::Failed(SyncFailure::NoneVerified { last_error, .. })] if last_error.contains("1/3")),
        "{out:?}"
    );
}

#[test]
fn a_wrong_height_in_an_offer_is_a_proven_fault() {
    let mut joiner = joiner();
    let good = manifest(&tree(50, 1), 5);
    offer(&mut joiner, 0, 1, &[(99, good.id())]);
    joiner.handle(2_000, Input::Tick);
    assert_eq!(banned(&answer(&mut joiner, 2_100, 1, &good)), [1]);
}

#[test]
fn unrequested_answers_are_dropped() {
    let mut joiner = joiner();
    let good = manifest(&tree(50, 1), 5);
    assert!(answer(&mut joiner, 100, 1, &good).is_empty());
    offer(&mut joiner, 100, 1, &[(5, good.id())]);
    assert!(answer(&mut joiner, 200, 1, &good).is_empty());
    assert!(joiner.target().is_none());
}

#[test]
fn requests_and_peers_are_bounded() {
    let mut joiner = joiner();
    let good = manifest(&tree(3_000, 1), 5);
    let peers = PEERS_MAX as u32 + 50;
    let mut all = Vec::new();
    for peer in 0..peers {
        all.extend(offer(&mut joiner, 0, peer, &[(5, good.id())]));
    }
    all.extend(joiner.handle(2_000, Input::Tick));
    let (peer, _) = asked(&all)[0];
    let out = answer(&mut joiner, 2_100, peer, &good);
    assert_eq!(asked(&out).len(), REQUESTS_MAX);
    let out = joiner.handle(
        2_200,
        Input::Disconnected {
            peer: asked(&out)[0].0,
        },
    );
    assert_eq!(asked(&out).len(), 1, "its requests go to another peer");
}

#[test]
fn one_peer_gets_few_requests_and_a_stuck_one_none() {
    let mut joiner = joiner();
    let good = manifest(&tree(3_000, 1), 5);
    let out = fetch(&mut joiner, 1, &good);
    let first = asked(&out);
    assert_eq!(first.len(), REQUESTS_PER_PEER_MAX);
    assert_eq!(
        asked(&joiner.handle(8_000, Input::Tick)),
        [],
        "late requests keep their slots"
    );
    let out = offer(&mut joiner, 8_100, 2, &[(5, good.id())]);
    let second = asked(&out);
    assert!(second.iter().all(|(peer, _)| *peer == 2));
    let of = |asked: &[(u32, ObjectId)]| {
        let mut wanted: Vec<ObjectId> = asked.iter().map(|(_, w)| *w).collect();
        wanted.sort();
        wanted
    };
    assert_eq!(
        of(&second),
        of(&first),
        "timed-out requests go to the other peer"
    );
}

#[test]
fn a_true_manifest_whose_chunks_are_withheld_gives_way_to_an_older_snapshot() {
    let mut joiner = joiner();
    let (old, new) = (manifest(&tree(50, 1), 5), manifest(&tree(50, 2), 9));
    offer(&mut joiner, 0, 1, &[(5, old.id())]);
    offer(&mut joiner, 0, 2, &[(9, new.id())]);
    joiner.handle(2_000, Input::Tick);
    answer(&mut joiner, 2_100, 1, &old);
    assert_eq!(target(&answer(&mut joiner, 2_200, 2, &new)), Some(9));
    // No chunk arrives. From now on only requests for the manifest of height 5 are answered.
    let mut reached = None;
    for now_ms in (3_000..120_000).step_by(500) {
        let out = joiner.handle(now_ms, Input::Tick);
        let wanted = ObjectId::Manifest(old.id());
        let next = match asked(&out).contains(&(1, wanted)) {
            true => target(&answer(&mut joiner, now_ms, 1, &old)),
            false => target(&out),
        };
        reached = reached.or(next);
    }
    assert_eq!(reached, Some(5));
}

#[test]
fn snapshots_that_honest_nodes_have_are_preferred_to_newer_ones() {
    let (old, new) = (manifest(&tree(50, 1), 10), manifest(&tree(50, 2), 13));
    // If the interval is unknown, a second provider counts instead.
    for (interval, of_old) in [(10, 1..2), (0, 1..3)] {
        let mut joiner = joiner_of_interval(interval);
        of_old.for_each(|peer| drop(offer(&mut joiner, 0, peer, &[(10, old.id())])));
        offer(&mut joiner, 0, 9, &[(13, new.id())]);
        joiner.handle(2_000, Input::Tick);
        assert_eq!(target(&answer(&mut joiner, 2_100, 9, &new)), None);
        assert_eq!(target(&answer(&mut joiner, 2_200, 1, &old)), Some(10));
    }
}

#[test]
fn nobody_waits_for_more_offers_once_all_preferred_peers_have_made_theirs() {
    let snapshot = manifest(&tree(50, 1), 5);
    let offers = [(5, snapshot.id())];
    let mut joiner = joiner();
    joiner.prefer([1, 2].into());
    for (peer, offers) in [(9, &offers[..]), (1, &offers), (2, &[])] {
        assert_eq!(asked(&offer(&mut joiner, 0, peer, offers)), []);
    }
    let requests = asked(&offer(&mut joiner, 0, 2, &offers));
    assert_eq!(requests, [(1, ObjectId::Manifest(snapshot.id()))]);
}

/// A malicious peer comes back under new identities, each with a valid manifest. The joiner still gives up in the end.
#[test]
fn it_gives_up_however_many_identities_an_attacker_has() {
    let mut joiner = joiner();
    let good = manifest(&tree(50, 1), 5);
    let mut peer = 0;
    for now_ms in (0..4_000_000).step_by(500) {
        for output in joiner.handle(now_ms, Input::Tick) {
            match output {
                Output::AskManifest { peer, id } if id == good.id() => {
                    answer(&mut joiner, now_ms, peer, &good);
                }
                Output::Failed(why) => {
                    let attempts = ABANDONED_TARGETS_MAX;
                    return assert_eq!(why, SyncFailure::Stalled { attempts });
                }
                _ => {}
            }
        }
        if joiner.target().is_none() && now_ms % 2_000 == 0 {
            joiner.handle(now_ms, Input::Disconnected { peer });
            peer += 1;
            offer(&mut joiner, now_ms, peer, &[(5, good.id())]);
        }
    }
    panic!("it did not give up; {peer} identities");
}

/// One chunk every 15 seconds is acceptable if there is no other peer, unless the whole sync would take too long.
#[test]
fn it_is_patient_with_the_only_peer_there_is() {
    let tree = tree(400, 1);
    let good = manifest(&tree, 5);
    let chunk = |subtree: ledger::state::tree::Subtree| {
        let bytes = chunk::encode(&subtree).unwrap();
        (ChunkId(subtree.hash()), bytes)
    };
    let chunks: BTreeMap<ChunkId, Vec<u8>> =
        tree.split_by_size(CUT).into_iter().map(chunk).collect();
    for (remaining_ms_max, patient) in [(30 * 60_000, true), (1_000, false)] {
        let mut joiner = joiner();
        joiner.config.remaining_ms_max = remaining_ms_max;
        offer(&mut joiner, 0, 1, &[(5, good.id())]);
        joiner.handle(2_000, Input::Tick);
        let mut pending = asked(&answer(&mut joiner, 2_100, 1, &good));
        for i in 1..8u64 {
            let now_ms = 2_100 + i * 5_000;
            pending.extend(asked(&joiner.handle(now_ms, Input::Tick)));
            let Some(&(peer, ObjectId::Chunk(id))) = pending.last().filter(|_| i % 3 == 0) else {
                continue;
            };
            let bytes = chunks[&id].clone();
            let verified = good.verify_chunk(good.chunk(&id).unwrap(), &bytes);
            let input = Input::Chunk {
                peer,
                id,
                bytes,
                verified,
            };
            pending.extend(asked(&joiner.handle(now_ms, input)));
        }
        assert_eq!(joiner.target().is_some(), patient, "{remaining_ms_max} ms");
    }
}

#[test]
fn a_manifest_of_a_newer_program_does_not_ban_its_sender() {
    let (id, whole) = manifest(&tree(50, 1), 5).forged(|certified, _| {
        certified.header.protocol_version = ledger::genesis::PROTOCOL_VERSION + 1;
        certified.certificate.block = certified.header.hash();
    });
    let extended = [&whole[..], b"a new field"].concat();
    for bytes in [whole, extended, vec![2, 0xff]] {
        let mut joiner = joiner();
        offer(&mut joiner, 0, 1, &[(5, id)]);
        joiner.handle(2_000, Input::Tick);
        let out = joiner.handle(2_100, Input::Manifest { peer: 1, id, bytes });
        assert!(banned(&out).is_empty(), "{out:?}");
        let problem = joiner.search_problem(2_100, 0).unwrap();
        assert!(problem.contains("use a newer version"), "{problem}");
    }
}
