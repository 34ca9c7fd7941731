//! The kept snapshots from which an audit can start execution: those whose certificates can be verified from the genesis on.

use crate::config::NodeDir;
use ledger::{
    block::Header,
    genesis::Genesis,
    hash::{BlockHash, ChainId},
    light::{Clock, TrustRoot, TrustedHeader},
    state::State,
    units::Height,
    validators::ValidatorSet,
};
use snapshot::{
    manifest::{Manifest, UntrustedManifest},
    store::{Inspector, StoreError},
};
use std::collections::BTreeMap;

/// Verified manifests, and access to their chunks.
pub(super) struct VerifiedSnapshots {
    inspector: Inspector,
    manifests: BTreeMap<Height, Manifest>,
    genesis_set: ValidatorSet,
    /// Whether the node was still fetching a snapshot after the manifests were read.
    pub(super) is_syncing: bool,
    /// Snapshots that could not be used, and why.
    pub(super) unused: Vec<String>,
    /// Whether the node has deleted a snapshot before it was loaded.
    pub(super) has_lost_one: bool,
}

impl VerifiedSnapshots {
    /// Reads and verifies all manifests in a folder. Writes nothing.
    pub(super) fn open(
        dir: &NodeDir,
        genesis: &Genesis,
        genesis_set: &ValidatorSet,
    ) -> Result<Self, StoreError> {
        let inspector = Inspector::new(&dir.snapshots());
        let kept = inspector.manifests()?;
        let mut snapshots = Self {
            is_syncing: inspector.is_syncing(),
            inspector,
            manifests: BTreeMap::new(),
            genesis_set: genesis_set.clone(),
            unused: kept.unreadable,
            has_lost_one: false,
        };
        // In order of height: each is verified with the validators of the genesis or of a verified snapshot.
        let chain = genesis.chain_id();
        let headers = dir.kept_headers();
        let first =
            TrustedHeader::first_validators(chain, genesis_set.clone(), genesis.base_height());
        let first = TrustRoot::Header(first);
        for manifest in kept.manifests {
            let height = manifest.height_claimed();
            // The blocks in which the validators changed may be pruned.
            let by_headers = |why: String| {
                let block = manifest.light_block();
                let path = first.verify(&block, &Clock::TIMELESS, &headers, |_| Err(()));
                path.map_err(|_| why)?;
                let verified = manifest.clone().verify_block(block.checkpoint());
                verified.map_err(|error| error.to_string())
            };
            match snapshots.verify(&manifest, &chain).or_else(by_headers) {
                Ok(manifest) => {
                    snapshots.manifests.insert(height, manifest);
                }
                Err(why) => snapshots.add_unused(height, &why),
            }
        }
        Ok(snapshots)
    }

    fn verify(&self, manifest: &UntrustedManifest, chain: &ChainId) -> Result<Manifest, String> {
        // The nearest set has the most validators in common with this one, so try it first.
        let newest_first = self.known_sets().into_iter().rev();
        let mut first_error = None;
        for set in newest_first {
            match manifest.clone().verify(chain, &set) {
                Ok(manifest) => return Ok(manifest),
                Err(error) => first_error = first_error.or(Some(error.to_string())),
            }
        }
        Err(first_error.unwrap_or_default())
    }

    fn is_deleted(&self, height: Height) -> bool {
        let kept = self.inspector.manifests();
        kept.is_ok_and(|kept| (kept.manifests.iter()).all(|one| one.height_claimed() != height))
    }

    fn add_unused(&mut self, height: Height, why: &str) {
        let what = format!("the snapshot at height {height} was not used: {why}");
        self.unused.push(what);
    }

    /// The validator sets that are known without executing blocks: that of the genesis, and those of the snapshots by height.
    pub(super) fn known_sets(&self) -> Vec<ValidatorSet> {
        let of_snapshots = self.manifests.values().map(|m| m.validators().clone());
        std::iter::once(self.genesis_set.clone())
            .chain(of_snapshots)
            .collect()
    }

    /// The block that a quorum signed at the height of a snapshot.
    pub(super) fn block_at(&self, height: Height) -> Option<BlockHash> {
        self.manifests.get(&height).map(Manifest::block)
    }

    /// Height of the newest verified snapshot.
    pub(super) fn newest(&self) -> Option<Height> {
        self.manifests.keys().next_back().copied()
    }

    /// Loads the state after a height from its snapshot. Returns `None` if there is none, or if it is damaged.
    pub(super) fn load(&mut self, height: Height) -> Option<(Header, State)> {
        let manifest = self.manifests.get(&height)?;
        let loaded = self
            .inspector
            .load(manifest)
            .map_err(|e| e.to_string())
            .and_then(|tree| State::after(manifest.header(), tree).map_err(|e| e.to_string()))
            .and_then(|state| {
                // Verified chunks of a verified manifest cannot have another root, unless there is a bug.
                let found = state.root();
                let expected = manifest.root();
                let wrong = || format!("its chunks have root {found}, not {expected}");
                (found == expected).then_some(state).ok_or_else(wrong)
            });
        let header = manifest.header().clone();
        match loaded {
            Ok(state) => Some((header, state)),
            Err(_) if self.is_deleted(height) => {
                self.has_lost_one = true;
                None
            }
            Err(why) => {
                self.add_unused(height, &why);
                None
            }
        }
    }
}
