//! Reads blocks from a node of release `1807688`, which sends them only as JSON.

use crate::fetch::blocks::fetch_page;
use client::{Client, Error, ErrorKind, Result, api, paths};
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

/// Fails for such a node. A backup keeps blocks that nobody executes again, so it needs them whole.
pub fn refuse(node: &Client) -> Result {
    let next = node.get::<api::Status>(paths::STATUS)?.height.next();
    match fetch_page::<CommittedBlock>(node, &paths::log(&next)) {
        Err(failure) if failure.code == "not_found" => {
            let message = format!(
                "{} runs an older release, which cannot send whole blocks",
                node.name()
            );
            Err(
                Error::new(ErrorKind::Refused, "unsupported_protocol", message).help(
                    "update tintype on the node; until then, use `tintype snapshot export --every`",
                ),
            )
        }
        // The backup reports any other failure where it occurs.
        _ => Ok(()),
    }
}
