//! The bytes of a piece in the scratch file. They have all hashes, so reading computes none. A
//! program with another encoding discards the file, so a change needs a new version of it.
//!
//! ```text
//! subtree = hash 32 ‖ 0 u32 ‖ subtree ‖ subtree        an inner node
//!         | hash 32 ‖ length u32 ‖ page
//! ```

use crate::hash::Hash;
use crate::state::tree::{
    node::{Loaded, Subtree},
    page::Page,
    place::first_difference,
};

pub(super) fn encode(subtree: &Subtree) -> Vec<u8> {
    let capacity = usize::try_from(subtree.totals().memory_bytes());
    let mut bytes = Vec::with_capacity(capacity.unwrap_or_default());
    append(subtree, &mut bytes);
    bytes
}

fn append(subtree: &Subtree, bytes: &mut Vec<u8>) {
    bytes.extend_from_slice(&subtree.hash().0);
    match subtree.node.loaded() {
        Loaded::Inner(inner) => {
            bytes.extend_from_slice(&[0; 4]);
            append(&inner.left, bytes);
            append(&inner.right, bytes);
        }
        Loaded::Page(page) => {
            let len = u32::try_from(page.bytes().len()).unwrap_or(u32::MAX);
            bytes.extend_from_slice(&len.to_be_bytes());
            bytes.extend_from_slice(page.bytes());
        }
    }
}

pub(super) fn decode(mut bytes: &[u8]) -> Option<Subtree> {
    take(&mut bytes).filter(|_| bytes.is_empty())
}

fn take(bytes: &mut &[u8]) -> Option<Subtree> {
    let (hash, rest) = bytes.split_first_chunk()?;
    let (len, rest) = rest.split_first_chunk()?;
    let (page, rest) = rest.split_at_checked(u32::from_be_bytes(*len) as usize)?;
    *bytes = rest;
    let mut subtree = if page.is_empty() {
        let (left, right) = (take(bytes)?, take(bytes)?);
        let bits = *left.leading_bits();
        let at = first_difference(&bits, right.leading_bits());
        Subtree::from_children(at, &bits, left, right)
    } else {
        Subtree::unsealed(Page::from_bytes(page))
    };
    subtree.sum.hash = Hash(*hash);
    Some(subtree)
}
