//! A trusted block verifies its own chain and no other, also across pruned blocks.

use super::*;
use crate::{
    block::Header,
    hash::{BlockHash, ChainId},
    test_chain::{certified, header, keys, validator_set},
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
