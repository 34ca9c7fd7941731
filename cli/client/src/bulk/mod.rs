//! The requests with which `tintype bench` and lists send many transactions at once.

mod window;

pub use crate::entries::for_each_entry;
pub use window::SendWindow;

use crate::{Client, Result, api::TransactionAnswer, paths};
use ledger::{block::Header, hash::TxId, units::Height};
use serde::Deserialize;
use std::time::Duration;

/// Submits encoded transactions, and does not wait for a block. The node may be silent for `limit`.
pub fn submit(node: &Client, all: &[&[u8]], limit: Duration) -> Result<Vec<TransactionAnswer>> {
    let all: Vec<String> = all.iter().map(const_hex::encode).collect();
    node.upload(paths::TRANSACTIONS, &all, limit)
}

/// A block as the node shows it. Nothing is verified.
#[derive(Deserialize)]
pub struct BlockIds {
    pub header: Header,
    pub transactions: Vec<TxId>,
}

pub fn block_ids(node: &Client, height: Height) -> Result<BlockIds> {
    node.get(&paths::block(&height))
}
