//! A trusted block verifies its own chain and no other, also across pruned blocks.

use super::*;
use crate::{
    block::Header,
    genesis::Predecessor,
    hash::{BlockHash, ChainId, StateRoot},
    test_chain::{certified, genesis, header, keys, validator_set},
    units::TimestampMs,
};

/// Blocks 1 to 29. All validators are replaced every ten blocks.
fn chain(seed: u8) -> HeaderPath {
    let voters = |height: u8| keys(seed + height / 10, 2);
    let mut parent = BlockHash::default();
    let block = |height: u8| {
        let keys = voters(height);
        let header = Header {
            parent,
            time: TimestampMs(height.into()),
            next_validators: validator_set(&voters(height + 1)).hash(),
            ..header(ChainId([1; 32]), height.into(), &keys)
        };
        parent = header.hash();
        (
            header.height,
            LightBlock::new(certified(header, &keys), validator_set(&keys)),
        )
    };
    (1..30).map(block).collect()
}

#[test]
fn the_headers_around_each_change_lead_across_pruned_blocks() {
    let (all, clock, none) = (chain(1), &Clock::TIMELESS, HeaderPath::new());
    let (root, target) = (
        TrustRoot::Block(all[&Height(2)].checkpoint()),
        &all[&Height(29)],
    );
    let verify = |kept: &[u64], chain: &HeaderPath| {
        let mut node: HeaderPath = chain.clone();
        node.retain(|height, _| kept.contains(&height.0));
        node.insert(Height(2), all[&Height(2)].clone());
        let fetch = |h| node.get(&h).cloned().ok_or(());
        let or_later = |h| node.range(h..).next().map(|(_, block)| block.clone());
        root.verify_across_gaps(target, clock, &none, fetch, or_later)
    };
    let path = verify(&[9, 10, 19, 20, 28], &all).unwrap();
    root.verify(target, clock, &path, |_| Err(())).unwrap();
    let missing = verify(&[28], &all);
    assert!(
        matches!(missing, Err(FollowError::Fetch { .. })),
        "{missing:?}"
    );
    verify(&[9, 10, 19, 20, 28], &chain(50)).unwrap_err();
}

#[test]
fn a_trusted_block_verifies_its_own_chain_in_both_directions_and_again_offline() {
    let (honest, forged, none) = (chain(1), chain(50), HeaderPath::new());
    let trusted = &honest[&Height(15)];
    let (root, clock) = (TrustRoot::Block(trusted.checkpoint()), &Clock::TIMELESS);
    let only_trusted = HeaderPath::from([(Height(15), trusted.clone())]);
    for (height, block) in &honest {
        let path = root.verify(block, clock, &none, |h| honest.get(&h).cloned().ok_or(()));
        assert!(
            root.verify(block, clock, &path.unwrap(), |_| Err(()))
                .is_ok()
        );
        for node in [&honest, &forged] {
            let fetch = |h| node.get(&h).cloned().ok_or(());
            let refused = root.verify(&forged[height], clock, &only_trusted, fetch);
            assert!(refused.unwrap_err().is_misbehaviour(), "{height}");
        }
    }
    let few = [15, 19, 20]
        .map(|h| (Height(h), honest[&Height(h)].clone()))
        .into();
    assert!(
        root.verify(&honest[&Height(29)], clock, &few, |_| Err(()))
            .is_ok()
    );
}

#[test]
fn a_restored_genesis_vouches_for_earlier_heights_with_the_block_that_it_continues() {
    let (height, hash) = (Height(15), BlockHash([7; 32]));
    let mut restored = genesis("restored", &keys(1, 2), vec![]);
    restored.continues = Some(Predecessor {
        chain_id: ChainId([1; 32]),
        height,
        block: hash,
        state_root: StateRoot([8; 32]),
        impersonator: None,
    });
    let block_for = |height| match TrustRoot::of_genesis(&restored, Height(height)).unwrap() {
        TrustRoot::Block(checkpoint) => Some(checkpoint),
        TrustRoot::Header(_) => None,
    };
    let last = Some(Checkpoint { height, hash });
    assert_eq!([14, 15, 16].map(block_for), [last, last, None]);
}

#[test]
fn a_missing_header_is_asked_for_once() {
    let (all, mut asked) = (chain(1), vec![]);
    let first = &all[&Height(1)];
    let root = TrustRoot::Header(TrustedHeader::block(first.checkpoint(), first.clone()).unwrap());
    let fetch = |height| {
        asked.push(height);
        Err(())
    };
    let result = root.verify(
        &all[&Height(29)],
        &Clock::TIMELESS,
        &HeaderPath::new(),
        fetch,
    );
    let (height, source) = (Height(15), ());
    assert_eq!(result, Err(FollowError::Fetch { height, source }));
    assert_eq!(asked, [height]);
}

#[test]
fn known_headers_lead_around_a_missing_one_and_are_part_of_the_path() {
    let (all, clock) = (chain(1), &Clock::TIMELESS);
    let root = TrustRoot::Block(all[&Height(2)].checkpoint());
    let known = [2, 9, 10, 19, 20].map(|h| (Height(h), all[&Height(h)].clone()));
    let path = root.verify(&all[&Height(29)], clock, &known.into(), |_| Err(()));
    let path = path.unwrap();
    assert!(path.len() > 1, "{path:?}");
    root.verify(&all[&Height(29)], clock, &path, |_| Err(()))
        .unwrap();
}
