//! Reads blocks from a node of release `1807688`, which sends them only as JSON.

use crate::{api, failure::Result};
use client::{Client, paths};
use ledger::{
    block::{CommittedBlock, UnverifiedBlock},
    units::Height,
};

/// The block is not verified. It lacks the certificate of its parent, which a recovery takes from
/// the parent itself, and the numbers beside its outcome codes, which execution gives back.
pub fn fetch_block(node: &Client, height: Height) -> Result<CommittedBlock> {
    let block: api::Block = node.get(&format!("{}?details=true", paths::block(&height)))?;
    let details = block.transactions_detail.unwrap_or_default();
    Ok(CommittedBlock {
        block: UnverifiedBlock {
            header: block.header,
            // Without one that does not decode, the block does not match its header.
            transactions: details.iter().filter_map(|d| d.content.signed()).collect(),
            parent_certificate: None,
        },
        certificate: block.certificate,
        outcomes: details.iter().map(|d| d.outcome.into()).collect(),
    })
}
