//! Notices blocks after the last recovered one that no source should have had, but that existed.

use super::Sources;
use ledger::{genesis::Predecessor, state::legacy::decode_block, store::LogRemains, units::Height};
use node_folder::config::NodeDir;
use std::path::PathBuf;

impl Sources {
    /// `last` is the last recovered block. A backup is always a moment behind its nodes, so
    /// another folder counts only if its later blocks contain a user's transaction.
    pub(crate) fn judge_end(&mut self, last: &Predecessor, other_folders: &[PathBuf]) {
        if !self.follows_chain || self.reached > last.height {
            return;
        }
        if let Some((height, backup)) = self.pictured_at.take()
            && height > last.height
        {
            self.completeness.holes.push(format!(
                "the picture in {backup} is certified by block {height}, but its blocks end at {}",
                last.height
            ));
        }
        for folder in other_folders {
            if let Some(height) = first_transaction_after(&NodeDir::new(folder), last) {
                self.completeness.holes.push(format!(
                    "the sources end at height {}, but {} has later transactions from block {height} on",
                    last.height,
                    folder.display()
                ));
            }
        }
    }
}

fn first_transaction_after(dir: &NodeDir, last: &Predecessor) -> Option<Height> {
    let log = LogRemains::open(&dir.ledger()).ok()?;
    let heights = log.first()?.max(last.height.next()).0..=log.last()?.0;
    heights
        .filter_map(|height| decode_block(&log.read(Height(height)).ok()??).ok())
        .map(|committed| committed.block)
        .take_while(|block| block.header.chain == last.chain_id)
        .find(|block| (block.transactions.iter()).any(|one| !one.transaction.is_made_by_node()))
        .map(|block| block.header.height)
}
