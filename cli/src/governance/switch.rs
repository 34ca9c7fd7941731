//! Proves the block with which a chain has switched to a protocol version.
//!
//! Approvals of a version are in no block until they have a quorum, so they have no proof of their
//! own. What can be proven is their effect: a certified header with the new version.

use super::trust::{checker_for, genesis_for};
use crate::{failure::Result, nodes::context::Context};
use client::{Client, light_block};
use ledger::{block::CertifiedHeader, units::Height};
use std::ops::Range;

/// Finds the first block of `version`. The node has said that the block at the start of `heights`
/// is older, and that the one at its end is not.
///
/// # Errors
/// If certified headers do not show that.
pub fn first_block_of(
    context: &Context,
    client: &Client,
    version: u32,
    heights: Range<Height>,
) -> Result<Height> {
    let checker = checker_for(context, client, genesis_for(context, client)?);
    let has_switched = |height: Height| -> Result<bool> {
        let block = light_block(client, &height.to_string())?;
        if block.header.height != height {
            let why = "it is another block than requested";
            return Err(checker.invalid_answer(why).into());
        }
        let is_new = block.header.protocol_version >= version;
        checker.verify_certified(CertifiedHeader {
            header: block.header,
            certificate: block.certificate,
        })?;
        Ok(is_new)
    };
    let (mut old, mut new) = (heights.start, heights.end);
    // The genesis has no header.
    if !has_switched(new)? || (old.0 > 0 && has_switched(old)?) {
        let why = format!("its headers do not show a switch to protocol {version}");
        return Err(checker.invalid_answer(&why).into());
    }
    while old.next() < new {
        let middle = Height(old.0.midpoint(new.0));
        if has_switched(middle)? {
            new = middle;
        } else {
            old = middle;
        }
    }
    Ok(new)
}
