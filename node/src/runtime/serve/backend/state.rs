//! The states of a node: those after its blocks, or the snapshots of the spaces that it follows.

use super::{PinnedNode, no_state};
use crate::handle::{BlockName, ReadError, SnapshotList, StateReader, light_block_of};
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

impl StateReader for PinnedNode<'_> {
    fn head(&self) -> Option<CertifiedHeader> {
        match &self.spaces {
            Some(spaces) => Some(spaces.at(None).ok()?.snapshot.manifest.certified()),
            None => self.chain.tip().head.clone(),
        }
    }

    fn light_block(&self, name: &BlockName) -> Result<LightBlock, ReadError> {
        match (&self.spaces, name) {
            (Some(spaces), BlockName::Latest) => Ok(spaces.at(None)?.to_light_block()),
            (Some(spaces), BlockName::Height(height)) => {
                Ok(spaces.at(Some(*height))?.to_light_block())
            }
            _ => light_block_of(self, name),
        }
    }

    fn validator_set(&self, hash: &ValidatorSetHash) -> Option<ValidatorSet> {
        self.services.chain.validator_set(hash)
    }

    fn state(&self, height: Option<Height>) -> Result<StateView, ReadError> {
        if let Some(spaces) = &self.spaces {
            return Ok(spaces.at(height)?.view);
        }
        if !self.is_running {
            return Err(no_state());
        }
        let recent = self.chain.state(height);
        if let (Err(ReadError::StateGone { .. }), Some(height)) = (&recent, height)
            && let Some(state) = self.services.snapshots.state(height)
        {
            return Ok(state.into());
        }
        recent.map(Into::into)
    }

    fn keep_for_reader(&self, height: Height) {
        match &self.spaces {
            Some(spaces) => spaces.live.keep_for_reader(height, Instant::now()),
            None => self.services.chain.keep_for_reader(height),
        }
    }

    fn disputed(&self, height: Height) -> Option<StateView> {
        let state = self.services.chain.disputed();
        Some(state.filter(|state| state.height() == height)?.into())
    }

    fn root(&self, height: Height) -> Result<StateRoot, ReadError> {
        if let Some(spaces) = &self.spaces {
            return Ok(spaces.at(Some(height))?.view.root());
        }
        match self.chain.root(height) {
            Err(_) if !self.is_running => Err(no_state()),
            root => root,
        }
    }

    fn next_nonce(&self, address: &Address) -> Nonce {
        self.services
            .replica
            .next_nonce(*address)
            .unwrap_or_else(|| {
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
        let found = self
            .services
            .snapshots
            .key_orders()
            .first(records, range, limit);
        let found = found.map_err(|e| ReadError::Failed(format!("the order of the keys: {e}")))?;
        found.ok_or_else(|| ReadError::Busy("it is still sorting the keys of this space".into()))
    }

    fn snapshots(&self) -> SnapshotList {
        SnapshotList {
            snapshots: self.services.snapshots.list(),
            failed: self.services.snapshots.failed(),
        }
    }

    fn manifest(&self, height: Height) -> Result<Vec<u8>, ReadError> {
        self.services.snapshots.manifest_at(height)
    }

    fn chunk(&self, height: Height, id: Hash) -> Result<Vec<u8>, ReadError> {
        self.services.snapshots.chunk_at(height, ChunkId(id))
    }
}
