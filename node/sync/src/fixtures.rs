//! Peers and facts for tests. A peer's name is the seed of its key.

use crate::{SyncFacts, heads::PeerStatus};
use ledger::{
    genesis::Genesis, keys::PublicKey, test_chain::key, units::Height, validators::ValidatorSet,
};
use snapshot::sync::Offer;

pub fn public_key(seed: u8) -> PublicKey {
    key(seed).public_key()
}

/// A peer whose last block has a snapshot. The keys 1 to 4 are validators.
pub fn peer(key: u8, earliest_block: u64, height: u64) -> (u8, PeerStatus) {
    let height = Height(height);
    let snapshots = vec![Offer {
        height,
        manifest: Default::default(),
    }];
    (
        key,
        PeerStatus {
            height,
            earliest_block: Height(earliest_block),
            snapshots,
        },
    )
}

/// What validator 1 knows before its first block.
pub fn facts<'a>(
    genesis: &'a Genesis,
    genesis_validators: &'a ValidatorSet,
    peers: &[(u8, PeerStatus)],
) -> SyncFacts<'a, u8> {
    SyncFacts {
        chain: genesis.chain_id(),
        genesis,
        genesis_validators,
        own_key: public_key(1),
        tip: None,
        highest_certified: Height::GENESIS,
        why_not_voting: None,
        snapshot_chunks: None,
        has_partial_snapshot: false,
        connected: peers
            .iter()
            .map(|(seed, _)| (*seed, public_key(*seed)))
            .collect(),
        peers: peers.iter().cloned().collect(),
        withholding: Vec::new(),
    }
}
