//! Tests of what the joiner does with the chunks that peers send.

use super::*;
use ledger::state::tree::Subtree;

/// Answers a request with the encoding of `subtree`.
fn send(joiner: &mut Joiner<u32>, request: &(u32, ChunkRequest), subtree: &Subtree) -> Out {
    send_at(joiner, request, subtree, 2_200)
}

fn send_at(
    joiner: &mut Joiner<u32>,
    (peer, chunk): &(u32, ChunkRequest),
    subtree: &Subtree,
    now_ms: u64,
) -> Out {
    let bytes = chunk::encode(subtree).unwrap();
    let input = Input::Chunk {
        peer: *peer,
        id: chunk.id(),
        verified: chunk.verify(&bytes),
        bytes,
    };
    joiner.handle(now_ms, input)
}

#[test]
fn false_bytes_for_a_chunk_ban_only_their_sender() {
    let tree = tree(400, 1);
    let good = manifest(&tree, 5);
    let mut joiner = joiner();
    for peer in [1, 2] {
        offer(&mut joiner, 0, peer, &[(5, good.id())]);
    }
    joiner.handle(2_000, Input::Tick);
    let asked = wanted_chunks(&answer(&mut joiner, 2_100, 1, &good));
    let of_first: Vec<&ChunkRequest> = asked
        .iter()
        .filter(|(p, _)| *p == 1)
        .map(|(_, c)| c)
        .collect();
    let mut pending: Vec<ChunkId> = of_first.iter().map(|chunk| chunk.id()).collect();
    assert_eq!(pending.len(), REQUESTS_PER_PEER_MAX);
    let other = tree
        .split_by_size(CUT)
        .into_iter()
        .find(|s| s.hash() == pending[1].0);
    let out = send(&mut joiner, &(1, of_first[0].clone()), &other.unwrap());
    assert_eq!(banned(&out), [1]);
    let out = offer(&mut joiner, 2_300, 3, &[(5, good.id())]);
    let mut again: Vec<ChunkId> = wanted_chunks(&out).iter().map(|(_, c)| c.id()).collect();
    again.sort();
    pending.sort();
    assert_eq!(again, pending, "its requests go to another peer");
}

/// The same state with another chunk size. Each chunk verifies, but no honest node has them.
#[test]
fn a_wrong_chunk_size_is_detected_with_the_first_chunk() {
    for (chunk_bytes_max, faulty) in [(CUT, vec![]), (2 * CUT, vec![1])] {
        let tree = with_chunk_bytes_max(chunk_bytes_max, tree(400, 1));
        let snapshot = manifest(&tree, 5);
        let mut joiner = joiner();
        let asked = wanted_chunks(&fetch(&mut joiner, 1, &snapshot));
        let subtree = tree.split_by_size(CUT).into_iter().next().unwrap();
        let out = send(&mut joiner, &asked[0], &subtree);
        assert_eq!(
            banned(&out),
            faulty,
            "the chain's chunk size is {chunk_bytes_max}"
        );
    }
}

#[test]
fn it_knows_which_peer_sent_each_chunk() {
    let tree = tree(400, 1);
    let snapshot = manifest(&tree, 5);
    let mut joiner = joiner();
    let asked = wanted_chunks(&fetch(&mut joiner, 7, &snapshot));
    send(&mut joiner, &asked[1], &tree.split_by_size(CUT)[1]);
    let out = joiner.handle(2_300, Input::Tick);
    let sources = out.into_iter().find_map(|output| match output {
        Output::Progress { sources, .. } => Some(sources),
        _ => None,
    });
    let mut expected = vec![None; snapshot.chunks().len()];
    expected[1] = Some(ChunkSource::Peer(7));
    assert_eq!(sources, Some(expected));
}

/// The earlier manifest has another entry for the chunk than the target. An error for one says nothing about the other.
#[test]
fn an_error_for_an_earlier_target_does_not_refute_the_current_one() {
    let tree = tree(400, 1);
    let good = manifest(&tree, 5);
    let mut joiner = joiner();
    let asked = wanted_chunks(&fetch(&mut joiner, 1, &good));
    let (peer, chunk) = asked[0].clone();
    let id = chunk.id();
    let subtree = tree
        .split_by_size(CUT)
        .into_iter()
        .find(|s| s.hash() == id.0);
    let bytes = chunk::encode(&subtree.unwrap()).unwrap();
    let mut listed_wrongly = *good.chunk(&id).unwrap();
    listed_wrongly.totals.entries += 1;
    let error = good.verify_chunk(&listed_wrongly, &bytes).unwrap_err();
    assert!(matches!(error, ChunkError::NotAsListed { .. }), "{error}");
    let input = Input::Chunk {
        peer,
        id,
        bytes,
        verified: Err(error.clone()),
    };
    let out = joiner.handle(2_200, input);
    assert!(banned(&out).is_empty(), "this target is not refuted");
    let asked: Vec<ChunkId> = wanted_chunks(&out).iter().map(|(_, c)| c.id()).collect();
    assert_eq!(asked[0], id, "it is requested again");
    let chunk = StoredChunk::Invalid(error);
    let out = joiner.handle(2_300, Input::ChunkRead { id, chunk });
    assert!(banned(&out).is_empty());
    assert!(joiner.target().is_some());
}

/// Answers all requests, and returns those that follow.
fn send_all(
    joiner: &mut Joiner<u32>,
    asked: &[(u32, ChunkRequest)],
    tree: &Tree,
    now_ms: u64,
) -> Vec<(u32, ChunkRequest)> {
    let answer = |request: &(u32, ChunkRequest)| {
        let subtree = tree.subtree(&request.1.chunk.prefix).unwrap();
        wanted_chunks(&send_at(joiner, request, &subtree, now_ms))
    };
    asked.iter().flat_map(answer).collect()
}

#[test]
fn quick_answers_earn_a_peer_more_requests_and_slow_ones_lose_them() {
    let (tree, mut joiner) = (tree(2_000, 1), joiner());
    let mut asked = wanted_chunks(&fetch(&mut joiner, 1, &manifest(&tree, 5)));
    let counts = [2_150, 2_200, 2_250, 4_000, 6_000].map(|now_ms| {
        asked = send_all(&mut joiner, &asked, &tree, now_ms);
        asked.len()
    });
    assert_eq!(counts, [12, 26, 26, 4, 4]);
}

#[test]
fn the_chunks_of_an_abandoned_target_are_bases_for_the_next_one() {
    let (old, new, mut joiner) = (tree(400, 1), manifest(&tree(400, 2), 9), joiner());
    let first = wanted_chunks(&fetch(&mut joiner, 1, &manifest(&old, 5)));
    send_all(&mut joiner, &first, &old, 2_200);
    joiner.handle(2_300, Input::Disconnected { peer: 1 });
    joiner.handle(8_000, Input::Tick);
    offer(&mut joiner, 8_000, 2, &[(9, new.id())]);
    joiner.handle(9_500, Input::Tick);
    let second = wanted_chunks(&answer(&mut joiner, 9_600, 2, &new));
    let was_fetched = |id| first.iter().any(|(_, chunk)| chunk.id() == id);
    assert!(
        second
            .iter()
            .any(|(_, chunk)| chunk.base().is_some_and(was_fetched))
    );
    assert!(second.iter().all(|(_, chunk)| !was_fetched(chunk.id())));
}

/// The time at which a chunk is requested again, if those of one peer arrive slowly or not at all.
/// A second peer is busy with its own, which arrive slowly.
fn first_repeat_ms(is_arriving: bool) -> u64 {
    let tree = tree(400, 1);
    let snapshot = manifest(&tree, 5);
    let mut joiner = joiner();
    for peer in [1, 2] {
        offer(&mut joiner, 0, peer, &[(5, snapshot.id())]);
    }
    joiner.handle(2_000, Input::Tick);
    let mut open = wanted_chunks(&answer(&mut joiner, 2_100, 1, &snapshot));
    let subtrees = tree.split_by_size(CUT);
    for now_ms in (3_000..60_000).step_by(1_000) {
        let mut out = joiner.handle(now_ms, Input::Tick);
        for (peer, chunk) in open.iter().filter(|(peer, _)| is_arriving || *peer == 2) {
            let (peer, wanted) = (*peer, ObjectId::Chunk(chunk.id()));
            out.extend(joiner.handle(now_ms, Input::Receiving { peer, wanted }));
        }
        if now_ms == 12_000 {
            // This frees a slot of the second peer.
            let done = open.remove(open.iter().position(|(peer, _)| *peer == 2).unwrap());
            let subtree = subtrees.iter().find(|s| s.hash() == done.1.id().0);
            out.extend(send_at(&mut joiner, &done, subtree.unwrap(), now_ms));
        }
        for request in wanted_chunks(&out) {
            if open.iter().any(|(_, chunk)| chunk.id() == request.1.id()) {
                return now_ms;
            }
            open.push(request);
        }
    }
    u64::MAX
}

#[test]
fn a_chunk_that_is_arriving_is_not_requested_again() {
    assert_eq!(first_repeat_ms(false), 12_000);
    assert!(first_repeat_ms(true) > 45_000);
}

#[test]
fn a_chunk_that_a_second_peer_has_sent_is_not_requested_again() {
    let tree = tree(400, 1);
    let snapshot = manifest(&tree, 5);
    let mut joiner = joiner();
    let unanswered = wanted_chunks(&fetch(&mut joiner, 1, &snapshot));
    let mut open = wanted_chunks(&offer(&mut joiner, 2_100, 2, &[(5, snapshot.id())]));
    while !open.is_empty() {
        open = send_all(&mut joiner, &open, &tree, 2_200);
    }
    let repeated = wanted_chunks(&joiner.handle(3_100, Input::Tick));
    assert_eq!(repeated.len(), unanswered.len());

    assert_eq!(send_all(&mut joiner, &repeated[..1], &tree, 3_200).len(), 0);
    assert_eq!(send_all(&mut joiner, &repeated[1..], &tree, 3_300).len(), 0);
    assert!(joiner.is_finished());
}

#[test]
fn a_validator_is_spared_while_a_follower_answers_quickly() {
    let tree = tree(4_000, 1);
    let snapshot = manifest(&tree, 5);
    let subtrees = tree.split_by_size(CUT);
    let mut joiner = joiner();
    joiner.prefer([1].into());
    for peer in [2, 1] {
        offer(&mut joiner, 0, peer, &[(5, snapshot.id())]);
    }
    let first = wanted_chunks(&answer(&mut joiner, 2_100, 1, &snapshot));
    let mut answer_as = |peer, index, now_ms| {
        let request = first
            .iter()
            .filter(|(asked, _)| *asked == peer)
            .nth(index)
            .unwrap();
        let subtree = subtrees.iter().find(|one| one.hash() == request.1.id().0);
        let next = wanted_chunks(&send_at(&mut joiner, request, subtree.unwrap(), now_ms));
        Vec::from_iter(next.into_iter().map(|(peer, _)| peer))
    };
    assert!(answer_as(2, 0, 2_200).contains(&2));
    assert!(!answer_as(1, 0, 2_200).contains(&1));
    assert!(answer_as(1, 1, 6_000).contains(&1), "the follower is late");
}
