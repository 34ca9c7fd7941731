//! Blocks and pictured transactions in their canonical encoding, a page at a time, for backups.

use super::{
    error::ApiError,
    extract::{BodiesQuery, Call, NoQuery},
    past, types,
};
use crate::handle::{BlockName, NodeView, ReadError};
use ledger::codec;

/// A page gets no further item once it has this many bytes.
const PAGE_BYTES: usize = 2 << 20;
const PAGE_BLOCKS_MAX: u64 = 256;

#[utoipa::path(get, path = types::paths::LOG, tag = "chain", summary = "Download blocks from a height on",
    params(("height" = u64, Path, description = "Height of the first block")),
    responses(
        (status = 200, description = "An encoded list of committed blocks, empty if there is none yet: see docs/internals/formats.md", body = types::Bytes, content_type = "application/octet-stream"),
        (status = "4XX", description = "The request is invalid, or the node no longer keeps the block", body = types::ErrorDocument),
    ))]
pub(super) fn blocks(node: &dyn NodeView, call: &Call) -> Result<Vec<u8>, ApiError> {
    let (from, NoQuery {}) = call.at_height()?;
    let blocks = (0..PAGE_BLOCKS_MAX).map(|n| past::block(node, &BlockName::Height(from.after(n))));
    let blocks = blocks.take_while(|block| !matches!(block, Err(ReadError::Future { .. })));
    // A page ends before a hole.
    let blocks = blocks
        .enumerate()
        .take_while(|(n, block)| *n == 0 || !matches!(block, Err(ReadError::Pruned { .. })));
    page(blocks.map(|(_, block)| Ok(codec::encode(&block?))))
}

#[utoipa::path(get, path = types::paths::PICTURE_BODIES, tag = "snapshots", summary = "Download the transactions of a picture that are in no block",
    params(("height" = u64, Path, description = "A snapshot height"), BodiesQuery),
    responses(
        (status = 200, description = "An encoded list of signed transactions, ordered by id. The last page is empty", body = types::Bytes, content_type = "application/octet-stream"),
        (status = "4XX", description = "The request is invalid", body = types::ErrorDocument),
    ))]
pub(super) fn bodies(node: &dyn NodeView, call: &Call) -> Result<Vec<u8>, ApiError> {
    let (height, BodiesQuery { after }) = call.at_height()?;
    let kept = node.backend().pictured(height, after.unwrap_or_default());
    page(kept.iter().map(|one| Ok(codec::encode(one.signed()))))
}

/// Encodes the first of some encoded items as a list.
fn page(mut items: impl Iterator<Item = Result<Vec<u8>, ReadError>>) -> Result<Vec<u8>, ApiError> {
    let mut bytes = vec![0; 8];
    let mut count = 0u64;
    while bytes.len() < PAGE_BYTES
        && let Some(item) = items.next()
    {
        bytes.extend(item?);
        count += 1;
    }
    bytes[..8].copy_from_slice(&count.to_be_bytes());
    Ok(bytes)
}
