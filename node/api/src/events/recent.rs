//! What all streams need of the newest blocks, prepared once.

use super::indexed_block::IndexedBlock;
use crate::{Api, error::ApiError};
use axum::body::Bytes;
use ledger::units::Height;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak},
};
use tokio::sync::OnceCell;

/// Streams that are further behind the others read their blocks themselves.
const BLOCKS_MAX: usize = 1024;
const BYTES_MAX: usize = 32 << 20;

/// Each part is made by the first stream that needs it.
#[derive(Default)]
pub(super) struct SharedBlock {
    indexed: OnceCell<Arc<IndexedBlock>>,
    /// The event of the streams without details.
    pub plain: OnceLock<Option<Bytes>>,
    /// The same event with its header and certificate.
    pub certified: OnceLock<Option<Bytes>>,
}

#[derive(Default)]
pub(super) struct RecentBlocks(Mutex<Kept>);

#[derive(Default)]
struct Kept {
    /// Each with its size.
    blocks: BTreeMap<Height, (Arc<SharedBlock>, usize)>,
    bytes: usize,
}

impl Kept {
    /// The newest block stays, however large it is.
    fn trim(&mut self) {
        while (self.blocks.len() > BLOCKS_MAX || self.bytes > BYTES_MAX && self.blocks.len() > 1)
            && let Some((_, (_, bytes))) = self.blocks.pop_first()
        {
            self.bytes -= bytes;
        }
    }
}

impl RecentBlocks {
    fn lock(&self) -> MutexGuard<'_, Kept> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn get(self: &Arc<Self>, height: Height) -> Arc<SharedBlock> {
        self.get_among(Arc::strong_count(self), height)
    }

    pub(super) fn get_among(&self, streams: usize, height: Height) -> Arc<SharedBlock> {
        // A single stream reads each block once, so kept blocks would only fill `BYTES_MAX`.
        if streams == 1 {
            *self.lock() = Kept::default();
            return Arc::default();
        }
        let mut kept = self.lock();
        let block = Arc::clone(&kept.blocks.entry(height).or_default().0);
        kept.trim();
        block
    }

    /// Reads the block of `shared` from the log, unless another stream has done so.
    pub(super) async fn index(
        &self,
        api: &Api,
        height: Height,
        shared: &SharedBlock,
    ) -> Result<Arc<IndexedBlock>, ApiError> {
        let read = async || {
            // A stream without matching blocks would otherwise read as fast as it can.
            let _permit = api.limits.replays.acquire().await;
            let block = api
                .read(move |node| IndexedBlock::read(node, height))
                .await?;
            self.add_bytes(height, block.bytes());
            Ok(Arc::new(block))
        };
        shared.indexed.get_or_try_init(read).await.cloned()
    }

    /// Counts a part that has been made.
    pub(super) fn add_bytes(&self, height: Height, bytes: usize) {
        let mut kept = self.lock();
        if let Some((_, size)) = kept.blocks.get_mut(&height) {
            *size += bytes;
            kept.bytes += bytes;
            kept.trim();
        }
    }
}

/// Only the streams hold the blocks, so a node without streams keeps none.
#[derive(Default)]
pub(super) struct SharedBlocks(Mutex<Weak<RecentBlocks>>);

impl SharedBlocks {
    pub(super) fn get(&self) -> Arc<RecentBlocks> {
        let mut weak = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let blocks = weak.upgrade().unwrap_or_default();
        *weak = Arc::downgrade(&blocks);
        blocks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_are_kept_only_while_several_streams_share_them() {
        let streams = SharedBlocks::default();
        let (first, second) = (streams.get(), streams.get());
        let height = Height::default();
        assert!(Arc::ptr_eq(&first.get(height), &second.get(height)));

        drop(second);
        first.get(height.next());
        first.add_bytes(height.next(), 100);
        let kept = first.lock();
        assert_eq!((kept.blocks.len(), kept.bytes), (0, 0));
    }
}
