//! The states of a node: those after its blocks, or the snapshots of the spaces that it follows.

use crate::{
    handle::{BlockName, ReadError, SnapshotList, StateReader, light_block_of},
    runtime::services::Services,
};
use ::snapshot::chunk::ChunkId;
use ledger::{
    block::CertifiedHeader,
    hash::{Address, Hash, StateRoot, ValidatorSetHash},
    light::LightBlock,
    state::{
        StateView,
        entries::Account,
        key_order::{KeyRange, SpaceId},
        tree::{Subtree, Tree},
    },
    units::{Height, Nonce},
    validators::ValidatorSet,
};
use std::time::Instant;

impl StateReader for Services {
    fn head(&self) -> Option<CertifiedHeader> {
        match &self.spaces {
            Some(spaces) => Some(spaces.newest()?.manifest.certified()),
            None => self.chain.head(),
        }
    }

    fn light_block(&self, name: &BlockName) -> Result<LightBlock, ReadError> {
        match (&self.spaces, name) {
            (Some(spaces), BlockName::Latest) => spaces.light_block(None),
            (Some(spaces), BlockName::Height(height)) => spaces.light_block(Some(*height)),
            _ => light_block_of(self, name),
        }
    }

    fn validator_set(&self, hash: &ValidatorSetHash) -> Option<ValidatorSet> {
        self.chain.validator_set(hash)
    }

    fn state(&self, height: Option<Height>) -> Result<StateView, ReadError> {
        if let Some(spaces) = &self.spaces {
            return spaces.view(height);
        }
        self.check_running()?;
        let recent = self.chain.state(height);
        if let (Err(ReadError::StateGone { .. }), Some(height)) = (&recent, height)
            && let Some(state) = self.snapshots.state(height)
        {
            return Ok(state.into());
        }
        recent
    }

    fn keep_for_reader(&self, height: Height) {
        match &self.spaces {
            Some(spaces) => spaces.keep_for_reader(height, Instant::now()),
            None => self.chain.keep_for_reader(height),
        }
    }

    fn disputed(&self, height: Height) -> Option<StateView> {
        let state = self.chain.disputed();
        Some(state.filter(|state| state.height() == height)?.into())
    }

    fn root(&self, height: Height) -> Result<StateRoot, ReadError> {
        if let Some(spaces) = &self.spaces {
            return Ok(spaces.view(Some(height))?.root());
        }
        // In the other order, a block that comes meanwhile would count as pruned.
        let latest = self.chain.latest();
        if let Some(root) = self.chain.root(height) {
            return Ok(root);
        }
        if height > latest || !self.replica.is_running() {
            return Err(self.ahead(height, latest));
        }
        let earliest = self.chain.first_block().unwrap_or(latest);
        // A backfill may have added the block meanwhile.
        let earliest = earliest.max(height.next());
        Err(ReadError::Pruned { earliest })
    }

    fn next_nonce(&self, address: &Address) -> Nonce {
        self.replica.next_nonce(*address).unwrap_or_else(|| {
            let state = self.state(None).ok();
            let account = state.and_then(|s| s.entry::<Account>(address).ok()?);
            account.map(|account| account.nonce).unwrap_or_default()
        })
    }

    fn first_keys(
        &self,
        space: &str,
        records: Option<Subtree>,
        range: &KeyRange,
        limit: usize,
    ) -> Result<Vec<Vec<u8>>, ReadError> {
        let records = (
            SpaceId::of(space),
            records.map(Tree::from).unwrap_or_default(),
        );
        let found = self.snapshots.key_orders().first(records, range, limit);
        let found = found.map_err(|e| ReadError::Failed(format!("the order of the keys: {e}")))?;
        found.ok_or_else(|| ReadError::Busy("it is still sorting the keys of this space".into()))
    }

    fn snapshots(&self) -> SnapshotList {
        SnapshotList::new(self.snapshots.list(), self.snapshots.failed())
    }

    fn manifest(&self, height: Height) -> Result<Vec<u8>, ReadError> {
        self.snapshots.manifest_at(height)
    }

    fn chunk(&self, height: Height, id: Hash) -> Result<Vec<u8>, ReadError> {
        self.snapshots.chunk_at(height, ChunkId(id))
    }
}
