//! When data is requested, and which answers reach the replica.

use super::*;
use crate::peers::tests::{link, table};
use ledger::{
    block::Block,
    hash::{ChainId, TxId},
    test_chain::{certify, header, keys},
};

fn peer() -> PublicKey {
    link(1).key
}

fn downloads() -> (Downloads, Peers) {
    (Downloads::new(&PublicKey([0; 32])), table(2, [1]))
}

fn want_blocks(downloads: &mut Downloads) {
    let missing = MissingBlocks {
        from: Height(1),
        holders: vec![peer()],
        is_far_behind: false,
    };
    downloads.want_blocks(missing, Duration::ZERO);
}

#[test]
fn transactions_that_are_on_their_way_are_requested_neither_alone_nor_in_their_block() {
    for (are_envelopes_delayed, has_quorum_support, wait) in [
        (false, false, ENVELOPES_WAIT_MAX),
        (true, false, BACKLOG_WAIT),
        (true, true, BACKLOG_WAIT_AFTER_QUORUM),
    ] {
        let (mut downloads, _) = downloads();
        let missing = MissingData {
            block: BlockHash([9; 32]),
            part: MissingPart::Bodies(vec![TxId([7; 32])]),
            holders: vec![peer()],
            has_quorum_support,
            are_envelopes_delayed,
        };
        downloads.want_proposed(vec![missing], Duration::ZERO, &mut Vec::new());
        want_blocks(&mut downloads);
        assert_eq!(downloads.fetcher.next_tick(), Some(wait));
    }
}

#[test]
fn only_the_requested_blocks_reach_the_replica() {
    let keys = keys(1, 1);
    let block = |height| {
        let header = header(ChainId([1; 32]), height, &keys);
        let certificate = certify(&header, &keys);
        (
            Block {
                header,
                transactions: Vec::new(),
                parent_certificate: None,
            }
            .into(),
            certificate,
        )
    };
    for (request, heights, expected) in [(1, 1..60, 8), (1, 2..9, 0), (2, 1..9, 0)] {
        let (mut downloads, mut peers) = downloads();
        want_blocks(&mut downloads);
        downloads.poll(&mut peers, Duration::ZERO, &mut Vec::new());
        let answer = Fetched::Blocks(heights.map(block).collect());
        let count = match downloads.receive(&mut peers, RequestId(request), answer, Duration::ZERO)
        {
            Some(Input::Blocks { blocks, .. }) => blocks.len(),
            _ => 0,
        };
        assert_eq!(count, expected);
        let asked = peers.get(&peer()).unwrap().reputation.asked_for_blocks;
        assert_eq!(asked == 0, count > 0);
    }
}

#[test]
fn a_peer_withholds_blocks_from_the_third_request_on_while_nothing_arrives() {
    let (mut downloads, mut peers) = downloads();
    let now = Duration::from_secs(30);
    for request in 1..=3 {
        assert_eq!(downloads.peers_withholding_blocks(&peers, now), []);
        downloads.receive(
            &mut peers,
            RequestId(request - 1),
            Fetched::Failed,
            Duration::ZERO,
        );
        want_blocks(&mut downloads);
        downloads.poll(&mut peers, now, &mut Vec::new());
    }
    downloads
        .fetcher
        .record_progress(&peers, RequestId(3), 1, now);
    assert_eq!(downloads.peers_withholding_blocks(&peers, now), []);
    assert_eq!(
        downloads.peers_withholding_blocks(&peers, now + DOWNLOAD_PAUSE_MAX),
        [peer()]
    );
}
