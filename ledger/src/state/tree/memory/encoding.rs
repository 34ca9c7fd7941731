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
    page::{self, Page},
    place::{PLACE_BITS, Place, first_difference},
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

/// Checks only so much that the result can be read and [audited](Subtree::audit).
pub(super) fn decode(mut bytes: &[u8]) -> Option<Subtree> {
    decode_subtree(&mut bytes, PLACE_BITS).filter(|_| bytes.is_empty())
}

/// Decodes only the one page of a piece that can have this place.
pub(super) fn page_for(mut bytes: &[u8], place: &Place) -> Option<Page> {
    let mut found = None;
    while !bytes.is_empty() {
        let (_, page) = next_node(&mut bytes)?;
        if page.is_empty() {
            continue;
        }
        if found.is_some() && Page::first_place_of(page)? > &place.0 {
            break;
        }
        found = Some(page);
    }
    Page::from_bytes(found?)
}

/// Moves past a node. Returns its hash and its page, which is empty for an inner node.
fn next_node<'a>(bytes: &mut &'a [u8]) -> Option<(&'a [u8; 32], &'a [u8])> {
    let (hash, rest) = bytes.split_first_chunk()?;
    let (len, rest) = rest.split_first_chunk()?;
    let (page, rest) = rest.split_at_checked(u32::from_be_bytes(*len) as usize)?;
    *bytes = rest;
    Some((hash, page))
}

/// Decodes the subtree at the start of `bytes`, and moves past it.
fn decode_subtree(bytes: &mut &[u8], levels_max: u16) -> Option<Subtree> {
    let (hash, page) = next_node(bytes)?;
    let mut subtree = if page.is_empty() {
        let below = levels_max.checked_sub(1)?;
        let (left, right) = (decode_subtree(bytes, below)?, decode_subtree(bytes, below)?);
        let bits = *left.leading_bits();
        let at = first_difference(&bits, right.leading_bits());
        let totals = left.totals().plus(right.totals());
        if at >= left.split_bit().min(right.split_bit()) || page::fits(totals) {
            return None;
        }
        Subtree::from_children(at, &bits, left, right)
    } else {
        Subtree::unsealed(Page::from_bytes(page)?)
    };
    subtree.sum.hash = Hash(*hash);
    Some(subtree)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::tree::{Change, Op, Tree};

    #[test]
    fn changed_bytes_are_refused_or_give_the_same_entries() {
        let (key, value) = (b"key", b"value");
        let put = |number: u8| Change {
            place: Place([number * 19; 32]),
            op: Op::Put { key, value },
        };
        let mut tree = Tree::default();
        tree.apply(&Vec::from_iter((0..12).map(put))).unwrap();
        let bytes = encode(tree.top().unwrap());
        let accepted = |bytes: &[u8]| {
            let has_listed_hash = |read: &Subtree| read.part() == tree.top().unwrap().part();
            decode(bytes).filter(|read| has_listed_hash(read) && read.audit().is_ok())
        };
        assert!(accepted(&bytes).is_some());
        for at in 0..bytes.len() {
            for bits in [1, 4, 7, 0x80] {
                let mut changed = bytes.clone();
                changed[at] ^= bits;
                let read = accepted(&changed).map(Tree::from);
                assert!(read.is_none_or(|read| read.iter().eq(tree.iter())), "{at}");
            }
        }
        assert!(decode(&vec![0; 1 << 20]).is_none());
    }
}
