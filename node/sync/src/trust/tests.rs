//! Checks how long validators are trusted, and which peers a search waits for.

use super::*;
use crate::fixtures::{facts, peer};
use ledger::{
    codec,
    hash::BlockHash,
    test_chain::{certified, genesis, header, keys, validator_set},
};

#[test]
fn validators_are_trusted_for_two_weeks() {
    let day_ms = 24 * 3600 * 1000;
    let now = TimestampMs(1_000 * day_ms);
    let expired = |days: u64| has_expired(TimestampMs(now.0 - days * day_ms), now);
    assert!(!expired(0) && !expired(14) && expired(15));
    let ahead = TimestampMs(now.0 + day_ms);
    assert!(!has_expired(ahead, now), "a clock that is behind");
}

/// The second at which a search ends, if one peer proves height 20 and another one never answers.
fn end_of_search(silent_height: u64) -> Option<u64> {
    let keys = keys(1, 4);
    let validators = validator_set(&keys);
    let genesis = genesis("pruned", &keys, Vec::new());
    let peers = [peer(2, 5, 20), peer(3, 5, silent_height)];
    let facts = facts(&genesis, &validators, &peers);
    let at = |second| Time {
        elapsed: Duration::from_secs(second),
        unix: TimestampMs(0),
    };
    let head = certified(header(facts.chain, 20, &keys), &keys);
    let mut proof = Some(TrustInput::Header {
        peer: 2,
        height: Height(20),
        answer: HeaderAnswer::Bytes(codec::encode(&LightBlock::new(head, validators.clone()))),
    });
    let mut search = TrustSearch::for_new_node(None, at(0), &facts);
    search.handle(at(0), &facts, TrustInput::Tick);
    (1..60).find(|second| {
        let input = proof.take().unwrap_or(TrustInput::Tick);
        let outputs = search.handle(at(*second), &facts, input);
        matches!(
            outputs[..],
            [TrustOutput::KeepHeaders(_), TrustOutput::Done(Ok(_))]
        )
    })
}

#[test]
fn a_silent_peer_is_awaited_only_if_it_offers_a_newer_snapshot() {
    assert_eq!(end_of_search(10), Some(1));
    assert_eq!(end_of_search(20), Some(1));
    assert_eq!(end_of_search(30), Some(10));
}

/// The trust that a search ends with, if the operator trusts this hash for block 10 and a peer
/// offers snapshot 20. The peer answers the request for header 20 with that of `sent`.
fn trust_after(hash: Option<BlockHash>, sent: u64) -> Result<Trust, TrustFailure> {
    let (old_keys, new_keys) = (keys(1, 4), keys(2, 4));
    let validators = validator_set(&new_keys);
    let genesis = genesis("pruned", &new_keys, Vec::new());
    let facts = facts(&genesis, &validators, &[peer(2, 5, 20)]);
    let block = |height| {
        let keys = if height < 10 { &old_keys } else { &new_keys };
        let head = certified(header(facts.chain, height, keys), keys);
        LightBlock::new(head, validator_set(keys))
    };
    let at = |second| Time {
        elapsed: Duration::from_secs(second),
        unix: TimestampMs(0),
    };
    let mut checkpoint = block(10).checkpoint();
    checkpoint.hash = hash.unwrap_or(checkpoint.hash);
    let mut search = TrustSearch::new(Some(checkpoint), Height(1), true, at(0), &facts);
    let mut input = TrustInput::Tick;
    for second in 0..100 {
        let next = std::mem::replace(&mut input, TrustInput::Tick);
        for output in search.handle(at(second), &facts, next) {
            match output {
                TrustOutput::Ask { peer, height } => {
                    let block = block(if height.0 == 20 { sent } else { height.0 });
                    input = TrustInput::Header {
                        peer,
                        height,
                        answer: HeaderAnswer::Bytes(codec::encode(&block)),
                    };
                }
                TrustOutput::Done(result) => return result,
                _ => {}
            }
        }
    }
    panic!("the search does not end");
}

#[test]
fn no_snapshot_is_trusted_without_the_checkpoint_or_below_it() {
    let wrong = trust_after(Some(BlockHash([7; 32])), 20);
    assert!(matches!(wrong, Err(TrustFailure::NoCheckpoint { .. })));
    assert_eq!(trust_after(None, 20).unwrap().height_min, Height(10));
}

#[test]
fn a_header_before_the_checkpoint_brings_no_old_validators_back() {
    let trust = trust_after(None, 5).unwrap();
    assert_eq!(trust.validators, validator_set(&keys(2, 4)));
}
