//! Checks the backfill's plan: only the chain's own blocks are accepted, whatever peers send, and the plan ends at the first block.

use super::{BackfillPlan, BackfillStep, BlockRequest, PeerBlocks, WrongAnswer};
use ledger::{
    block::CommittedBlock,
    codec,
    hash::BlockHash,
    state::{Code, Outcome},
    store::BlockRecord,
    test_chain::{certify, keys},
    units::Height,
};
use node_folder::test_chain::Chain;
use node_network::FetchVerdict;

type Peer = u8;

fn peer_blocks(peer: Peer, earliest: u64, latest: u64) -> PeerBlocks<Peer> {
    let earliest = Height(earliest);
    let latest = Height(latest);
    PeerBlocks {
        peer,
        earliest,
        latest,
    }
}

/// A plan that begins below the block at `height`.
fn plan(chain: &Chain, height: u64) -> BackfillPlan {
    BackfillPlan::below(block(chain, height), Height::GENESIS)
}

fn block(chain: &Chain, height: u64) -> &CommittedBlock {
    &chain.blocks[usize::try_from(height - 1).unwrap()]
}

#[track_caller]
fn block_request(step: BackfillStep<Peer>) -> BlockRequest<Peer> {
    match step {
        BackfillStep::Request(block_request) => block_request,
        other => panic!("{other:?}"),
    }
}

/// The answer of an honest peer, which has room for `room` blocks.
fn answer(chain: &Chain, block_request: &BlockRequest<Peer>, room: u64) -> Vec<Vec<u8>> {
    let heights =
        block_request.from.0..block_request.from.0 + u64::from(block_request.count).min(room);
    heights.map(|h| codec::encode(block(chain, h))).collect()
}

/// Runs the plan with honest peers until there is nothing to do, and returns everything that was written.
fn run(
    plan: &mut BackfillPlan,
    chain: &Chain,
    peers: &[PeerBlocks<Peer>],
    room: u64,
) -> Vec<BlockRecord> {
    let mut written: Vec<BlockRecord> = Vec::new();
    for _ in 0..1_000 {
        match plan.next(peers) {
            BackfillStep::Request(block_request) => {
                let blocks = answer(chain, &block_request, room);
                plan.record_answer(block_request.count, &blocks).unwrap();
            }
            BackfillStep::Write => {
                let mut segment = plan.take_segment();
                segment.append(&mut written);
                written = segment;
            }
            BackfillStep::Wait | BackfillStep::Done => return written,
        }
    }
    panic!("the plan does not end")
}

fn assert_are(chain: &Chain, written: &[BlockRecord], heights: std::ops::Range<u64>) {
    let found: Vec<u64> = written.iter().map(|record| record.height.0).collect();
    assert_eq!(found, heights.collect::<Vec<_>>());
    for record in written {
        let expected = block(chain, record.height.0);
        assert_eq!(
            BlockHash::from(record.block_hash),
            expected.block.header.hash()
        );
        assert_eq!(record.payload, codec::encode(expected), "{}", record.height);
    }
}

#[test]
fn the_plan_ends_at_the_first_block() {
    let chain = Chain::new(200);
    let mut whole = plan(&chain, 200);
    let written = run(&mut whole, &chain, &[peer_blocks(1, 1, 200)], 1_000);
    assert_are(&chain, &written, 1..200);
    assert_eq!(whole.next::<Peer>(&[]), BackfillStep::Done);
    // This log already begins with the first block.
    assert_eq!(plan(&chain, 1).next::<Peer>(&[]), BackfillStep::Done);
}

/// Each answer has few blocks, and each peer has only a part of the chain.
#[test]
fn short_answers_and_peers_that_have_pruned_are_sufficient() {
    let chain = Chain::new(150);
    for room in [1, 7, 63] {
        let written = run(
            &mut plan(&chain, 150),
            &chain,
            &[peer_blocks(1, 1, 200)],
            room,
        );
        assert_are(&chain, &written, 1..150);
    }
    let peers = [
        peer_blocks(1, 100, 200),
        peer_blocks(2, 30, 120),
        peer_blocks(3, 1, 40),
    ];
    let written = run(&mut plan(&chain, 150), &chain, &peers, 1_000);
    assert_are(&chain, &written, 1..150);
    // The plan gets as far down as any peer has blocks, and writes those.
    let mut part = plan(&chain, 150);
    let written = run(&mut part, &chain, &peers[..2], 1_000);
    assert_are(&chain, &written, 30..150);
    assert_eq!(part.next(&peers[..2]), BackfillStep::Wait);
    let written = run(&mut part, &chain, &peers, 1_000);
    assert_are(&chain, &written, 1..30);
}

/// The fetcher asks the same peer again after a partial answer.
#[test]
fn a_peer_cannot_avoid_verification_by_short_answers() {
    let mut plan = plan(&Chain::new(150), 150);
    let mut verdict = || {
        let request = block_request(plan.next(&[peer_blocks(1, 1, 150)]));
        plan.record_answer(request.count, &[b"not a block"]).ok()
    };
    assert_eq!([verdict(), verdict()], [Some(FetchVerdict::Partial), None]);
}

/// A wrong block is rejected, the blocks above it are kept, and another peer is asked for the rest.
#[test]
fn wrong_blocks_are_rejected() {
    type Spoil = fn(&mut CommittedBlock);
    let spoiled: [(&str, Spoil); 5] = [
        ("another header", |b| b.block.header.time.0 += 1),
        ("a missing transaction", |b| {
            drop(b.block.transactions.pop())
        }),
        ("transactions in another order", |b| {
            b.block.transactions.swap(0, 1)
        }),
        ("a missing outcome", |b| b.outcomes.truncate(2)),
        ("another outcome", |b| {
            b.outcomes[1] = Outcome::from(Code::NotAWriter)
        }),
    ];
    let chain = Chain::new(20);
    for (what, spoil) in spoiled {
        let mut plan = plan(&chain, 20);
        let asked = block_request(plan.next(&[peer_blocks(1, 1, 20)]));
        let mut blocks = answer(&chain, &asked, 1_000);
        let mut bad = block(&chain, 15).clone();
        spoil(&mut bad);
        blocks[14] = codec::encode(&bad);
        let error = plan.record_answer(asked.count, &blocks).unwrap_err();
        assert!(error.to_string().contains("block 15"), "{what}: {error}");
        let written = plan.take_segment();
        assert_are(&chain, &written, 16..20);
        let written = run(
            &mut plan,
            &chain,
            &[peer_blocks(1, 1, 20), peer_blocks(2, 1, 20)],
            1_000,
        );
        assert_are(&chain, &written, 1..16);
    }
}

/// Valid blocks in the wrong order, too many blocks, and bytes that are not a block.
#[test]
fn answers_that_do_not_match_the_request_are_rejected() {
    let chain = Chain::new(10);
    let error = |change: fn(&Chain, &mut Vec<Vec<u8>>)| {
        let mut plan = plan(&chain, 10);
        let asked = block_request(plan.next(&[peer_blocks(1, 1, 10)]));
        let mut blocks = answer(&chain, &asked, 1_000);
        change(&chain, &mut blocks);
        let error = plan.record_answer(asked.count, &blocks).unwrap_err();
        assert!(plan.take_segment().is_empty());
        error
    };
    assert!(matches!(
        error(|_, b| b.swap(8, 3)),
        WrongAnswer::OtherBlock { .. }
    ));
    assert!(matches!(
        error(|_, b| b[8].truncate(9)),
        WrongAnswer::InvalidBlock { .. }
    ));
    assert!(matches!(
        error(|_, b| b[8].push(0)),
        WrongAnswer::InvalidBlock { .. }
    ));
    let more = |chain: &Chain, b: &mut Vec<Vec<u8>>| b.push(codec::encode(block(chain, 10)));
    assert!(matches!(
        error(more),
        WrongAnswer::TooManyBlocks {
            found: 10,
            asked: 9
        }
    ));
}

/// The certificate is taken from the chain itself. The peer's own certificate may even be invalid.
#[test]
fn a_certificate_comes_from_the_block_above() {
    let chain = Chain::new(10);
    let mut plan = plan(&chain, 10);
    let asked = block_request(plan.next(&[peer_blocks(1, 1, 10)]));
    let mut blocks = answer(&chain, &asked, 1_000);
    let mut other = block(&chain, 9).clone();
    other.certificate = certify(&other.block.header, &keys(1, 4)[..1]);
    assert_ne!(other.certificate, block(&chain, 9).certificate);
    blocks[8] = codec::encode(&other);
    plan.record_answer(asked.count, &blocks).unwrap();
    assert_are(&chain, &plan.take_segment(), 1..10);
}

#[test]
fn an_unanswered_request_is_repeated_later_and_then_suits_all_holders() {
    let peers = [
        peer_blocks(1, 1, 10),
        peer_blocks(2, 4, 10),
        peer_blocks(3, 5, 8),
    ];
    let mut plan = plan(&Chain::new(10), 10);
    let request = block_request(plan.next(&peers));
    assert_eq!((&request.holders[..], request.from), (&[1][..], Height(1)));
    let verdict = plan.record_answer(request.count, &Vec::<Vec<u8>>::new());
    assert_eq!(verdict.unwrap(), FetchVerdict::Failed);
    plan.record_no_answer();
    assert_eq!(plan.next(&peers), BackfillStep::Wait);
    let request = block_request(plan.next(&peers));
    assert_eq!((request.holders, request.from), (vec![1, 2], Height(4)));
}

/// Large blocks are written in segments, so memory never holds more than one segment.
#[test]
fn memory_is_bounded_by_a_segment() {
    let chain = Chain::new(3);
    let mut plan = plan(&chain, 3);
    let asked = block_request(plan.next(&[peer_blocks(1, 2, 3)]));
    assert_eq!((asked.from, asked.count), (Height(2), 1));
    plan.record_answer(asked.count, &answer(&chain, &asked, 9))
        .unwrap();
    plan.collected_bytes = super::SEGMENT_BYTES;
    assert_eq!(plan.next(&[peer_blocks(1, 1, 3)]), BackfillStep::Write);
    assert_are(&chain, &plan.take_segment(), 2..3);
    assert_eq!(
        block_request(plan.next(&[peer_blocks(1, 1, 3)])).from,
        Height(1)
    );
}
