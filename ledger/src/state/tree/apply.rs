//! Applies a batch of changes, in parallel to both halves of a subtree.
//!
//! Nodes that no other version uses are changed in place. Nodes that an older version still uses are copied along the path. A
//! batch that changes nothing copies nothing. The result depends only on the content: [`super::page`] says which subtrees are
//! pages, whatever the tree looked like before.
//!
//! When a subtree has only a few changes, they are processed as a group in three passes: the nodes that they touch are prefetched
//! ([`prefetch_paths`]), the changes are put in place, and the nodes left pending are hashed ([`super::seal`]).

use super::build::{build, sealed};
use super::node::{Inner, InnerNode, Node, Storage, Subtree, merge_pages};
use super::page::{self, Page, Slot};
use super::place::{Place, bit, first_difference};
use super::prefetch;
use super::seal::seal;
use super::summary::Summary;
use super::{Change, Op, StateMemory, TooLarge, Tree};
use triomphe::Arc;

/// With at least this many changes, the halves of a subtree are updated in parallel.
const PARALLEL_CHANGES_MIN: usize = 256;
/// Batches with at least this many changes are sorted in parallel.
const PARALLEL_SORT_MIN: usize = 4096;
/// The most changes to neighbouring places that are processed as a group.
/// A smaller group leaves more vector lanes idle, and a larger one outgrows the processor's cache.
const GROUP_CHANGES_MAX: usize = 256;

struct Edit<'a> {
    place: &'a [u8; 32],
    /// The entry to insert; `None` removes the one at this place.
    put: Option<Slot<'a>>,
}

impl<'a> Edit<'a> {
    fn of(change: &'a Change<'_>) -> Self {
        let place = &change.place.0;
        let put = match change.op {
            Op::Put { key, value } => Some(Slot {
                place,
                hash: None,
                key,
                value,
            }),
            Op::Remove => None,
        };
        Self { place, put }
    }

    fn as_change(&self) -> Change<'a> {
        let put = |Slot { key, value, .. }| Op::Put { key, value };
        Change {
            place: Place(*self.place),
            op: self.put.map_or(Op::Remove, put),
        }
    }
}

impl Tree {
    /// Applies changes in any order. If several have the same place, the last one counts. Inserting an entry where there is one
    /// replaces its key and its value. Removing an entry that does not exist changes nothing.
    ///
    /// Fails, without changing anything, if an entry is too large.
    pub fn apply(&mut self, batch: &[Change<'_>]) -> Result<(), TooLarge> {
        self.apply_within(batch, StateMemory::of_process())
    }

    /// Like [`Self::apply`]. A tree in memory that outgrows `budget` moves to its scratch file.
    pub(crate) fn apply_within(
        &mut self,
        batch: &[Change<'_>],
        budget: Option<&StateMemory>,
    ) -> Result<(), TooLarge> {
        for change in batch {
            if let Op::Put { key, value } = change.op {
                TooLarge::check(&change.place, key, value)?;
            }
        }
        self.apply_sorted(&mut sorted(batch));
        self.keep_within(budget, batch.len());
        Ok(())
    }

    fn apply_sorted(&mut self, edits: &mut [Edit<'_>]) {
        let Some(top) = &mut self.top else {
            self.top = sealed(build(&mut inserted(edits)));
            return;
        };
        match update_part(top, edits, usize::MAX) {
            Update::Unchanged => {}
            Update::Changed => seal(top),
            Update::Emptied => self.top = None,
        }
    }
}

/// The changes sorted by place, only the last one for each place.
fn sorted<'a>(batch: &'a [Change<'_>]) -> Vec<Edit<'a>> {
    if batch.is_sorted_by(|a, b| a.place < b.place) {
        return batch.iter().map(Edit::of).collect();
    }
    let mut order = order(batch);
    // For equal places, the last change comes first.
    order.dedup_by_key(|(_, index)| batch[*index].place);
    let edit = |(_, index): &(u64, usize)| Edit::of(&batch[*index]);
    order.iter().map(edit).collect()
}

/// The indices of the changes, sorted by place. For equal places the later change comes first.
///
/// The sort key has the first 64 bits that are not the same in all places. These are almost always enough.
fn order(batch: &[Change<'_>]) -> Vec<(u64, usize)> {
    use crate::parallel::prelude::*;
    let first = batch.first().map_or([0; 32], |change| change.place.0);
    let shared = batch
        .iter()
        .map(|c| first_difference(&first, &c.place.0))
        .min();
    let start = usize::from(shared.unwrap_or(0) / 8).min(24);
    let bits = |change: &Change<'_>| {
        let bytes = change.place.0[start..].first_chunk();
        bytes.map_or(0, |bytes| u64::from_be_bytes(*bytes))
    };
    let indexed = batch.iter().enumerate();
    let mut order: Vec<_> = indexed.map(|(i, change)| (bits(change), i)).collect();
    let compare = |(a_bits, a): &(u64, usize), (b_bits, b): &(u64, usize)| {
        let places = || batch[*a].place.cmp(&batch[*b].place);
        a_bits.cmp(b_bits).then_with(places).then(b.cmp(a))
    };
    if batch.len() >= PARALLEL_SORT_MIN {
        order.par_sort_unstable_by(compare);
    } else {
        order.sort_unstable_by(compare);
    }
    order
}

/// The effect of an update on a subtree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Update {
    /// Nothing changed. The nodes are the same.
    Unchanged,
    /// The content changed, and is not empty.
    Changed,
    /// No entry is left. The subtree still has its old content, and the caller must drop it.
    Emptied,
}

/// Updates a subtree with some of `batch_len` changes. These are processed as a group if they are few enough and the larger batch
/// was not a group already.
fn update_part(subtree: &mut Subtree, edits: &mut [Edit<'_>], batch_len: usize) -> Update {
    if batch_len <= GROUP_CHANGES_MAX || edits.len() > GROUP_CHANGES_MAX {
        return update(subtree, edits);
    }
    prefetch_paths(subtree, edits);
    page::hash_slots(edits.iter_mut().filter_map(|edit| edit.put.as_mut()));
    let result = update(subtree, edits);
    if result == Update::Changed {
        seal(subtree);
    }
    result
}

/// Applies changes that are sorted by place, at most one for each place. The caller must seal what has changed.
fn update(subtree: &mut Subtree, edits: &mut [Edit<'_>]) -> Update {
    let (Some(first), Some(last)) = (edits.first(), edits.last()) else {
        return Update::Unchanged;
    };
    if subtree.page().is_some() {
        return update_page(subtree, edits);
    }
    let first_difference_bit = subtree
        .first_difference(first.place)
        .min(subtree.first_difference(last.place));
    if first_difference_bit < subtree.split_bit() {
        return update_with_outside(subtree, first_difference_bit, edits);
    }
    update_inner(subtree, edits)
}

/// Applies changes of which some are outside the subtree. They split from it at bit `at`.
fn update_with_outside(subtree: &mut Subtree, at: u16, edits: &mut [Edit<'_>]) -> Update {
    let batch_len = edits.len();
    let (left, right) = split_edits(at, edits);
    let leading_bits = *subtree.leading_bits();
    let is_right = bit(&leading_bits, at);
    let (inside, outside) = if is_right {
        (right, left)
    } else {
        (left, right)
    };
    let update = update_part(subtree, inside, batch_len);
    let Some(beside) = build(&mut inserted(outside)) else {
        return update;
    };
    *subtree = if update == Update::Emptied {
        beside
    } else if is_right {
        Subtree::from_children(at, &leading_bits, beside, subtree.clone())
    } else {
        Subtree::from_children(at, &leading_bits, subtree.clone(), beside)
    };
    Update::Changed
}

/// Applies changes inside a subtree whose top is an inner node.
fn update_inner(subtree: &mut Subtree, edits: &mut [Edit<'_>]) -> Update {
    let Node::Inner(inner) = &mut subtree.node else {
        return Update::Unchanged;
    };
    let Some(InnerNode::Loaded(own)) = Arc::get_mut(inner) else {
        let InnerNode::Loaded(inner) = &**inner else {
            return update_stored(subtree, edits);
        };
        let mut copy = inner.clone();
        *subtree = match update_both(copy.bit, &mut copy.left, &mut copy.right, edits) {
            (Update::Unchanged, Update::Unchanged) => return Update::Unchanged,
            (Update::Emptied, Update::Emptied) => return Update::Emptied,
            (Update::Emptied, _) => copy.right,
            (_, Update::Emptied) => copy.left,
            _ => {
                update_storage(&mut copy);
                Subtree::from_inner(copy)
            }
        };
        return Update::Changed;
    };
    match update_both(own.bit, &mut own.left, &mut own.right, edits) {
        (Update::Unchanged, Update::Unchanged) => return Update::Unchanged,
        (Update::Emptied, Update::Emptied) => return Update::Emptied,
        (Update::Emptied, _) => *subtree = own.right.clone(),
        (_, Update::Emptied) => *subtree = own.left.clone(),
        _ => {
            let totals = own.left.totals().plus(own.right.totals());
            subtree.sum = Summary::pending(totals);
            update_storage(own);
            if let Some(page) = merge_pages(totals, &own.left, &own.right) {
                subtree.node = Node::Page(page);
            }
        }
    }
    Update::Changed
}

/// A subtree in memory stays there during a batch, so its unchanged child need not be read.
#[inline]
fn update_storage(inner: &mut Inner) {
    if inner.storage != Storage::Memory {
        inner.storage = Inner::storage_of(&inner.left, &inner.right);
    }
}

/// Applies changes inside a deferred part or a piece. A piece becomes pieces again at once, so
/// that a batch never has many of them in memory.
#[cold]
fn update_stored(subtree: &mut Subtree, edits: &mut [Edit<'_>]) -> Update {
    let (mut content, piece) = match subtree.inner_node() {
        Some(InnerNode::Deferred(deferred)) => (deferred.subtree().clone(), None),
        Some(InnerNode::Piece(piece)) => (piece.memory.0.peek(piece), Some(piece)),
        None | Some(InnerNode::Loaded(_)) => unreachable!("the caller handles nodes in memory"),
    };
    let result = update(&mut content, edits);
    if result == Update::Changed {
        if let Some(piece) = piece {
            seal(&mut content);
            let changes = edits.iter().map(Edit::as_change);
            content = piece.memory.next_version(piece, &content, changes);
        }
        *subtree = content;
    }
    result
}

/// Updates two subtrees that split at bit `at`, in parallel if there are many changes.
fn update_both(
    at: u16,
    left: &mut Subtree,
    right: &mut Subtree,
    edits: &mut [Edit<'_>],
) -> (Update, Update) {
    let batch_len = edits.len();
    let (lefts, rights) = split_edits(at, edits);
    let mut left = || update_part(left, lefts, batch_len);
    let mut right = || update_part(right, rights, batch_len);
    if batch_len >= PARALLEL_CHANGES_MIN {
        crate::parallel::join(left, right)
    } else {
        (left(), right())
    }
}

/// Prefetches the nodes that a group of changes will touch, one level for all changes at a time. So the processor waits for many
/// nodes at once, not for one after the other.
fn prefetch_paths(subtree: &Subtree, edits: &[Edit<'_>]) {
    // The current node of each change, and whether it will be copied because it or a node above it is shared.
    let mut paths = [(&subtree.node, false); GROUP_CHANGES_MAX];
    let mut further = true;
    while further {
        further = false;
        for ((node, copied), edit) in paths.iter_mut().zip(edits) {
            let Node::Inner(shared) = node else {
                continue;
            };
            let InnerNode::Loaded(inner) = &**shared else {
                continue;
            };
            *copied |= !shared.is_unique();
            let right = bit(edit.place, inner.bit);
            if *copied {
                // The copy and the original will share the other child, so its reference count changes.
                inner.child(!right).node.prefetch_ref_count();
            }
            *node = &inner.child(right).node;
            match node {
                Node::Inner(inner) => prefetch::value(&**inner),
                Node::Page(page) => page.prefetch(*copied),
            }
            further = true;
        }
    }
    // A disk, too, is faster with many reads at once.
    for (node, _) in &paths[..edits.len()] {
        if let Node::Inner(shared) = node
            && let InnerNode::Piece(piece) = &**shared
        {
            piece.memory.0.read_ahead(piece.id);
        }
    }
}

/// Updates a page: in place if every change keeps its layout, otherwise by packing it again.
fn update_page(subtree: &mut Subtree, edits: &mut [Edit<'_>]) -> Update {
    let Node::Page(page) = &mut subtree.node else {
        return Update::Unchanged;
    };
    if edits.len() > page.len() || !edits.iter().all(|edit| keeps_layout(page, edit)) {
        return repack(subtree, edits);
    }
    let mut update = Update::Unchanged;
    for put in edits.iter().filter_map(|edit| edit.put.as_ref()) {
        let hash = put.hash();
        if let Some(index) = position(page, put.place)
            && page.hashes()[index] != hash.0
        {
            page.overwrite(index, put.key, put.value, hash);
            update = Update::Changed;
        }
    }
    if update == Update::Changed {
        subtree.sum = page.summary_or_pending();
    }
    update
}

fn position(page: &Page, place: &[u8; 32]) -> Option<usize> {
    page.places().iter().position(|p| p == place)
}

/// Whether the change replaces an entry by one whose key and value have the same lengths.
fn keeps_layout(page: &Page, edit: &Edit<'_>) -> bool {
    let Some(put) = &edit.put else {
        return false;
    };
    position(page, edit.place).is_some_and(|index| {
        let (key_now, value_now) = page.payload(index);
        put.key.len() == key_now.len() && put.value.len() == value_now.len()
    })
}

/// Merges a page with changes. The result may be a page or a larger subtree.
fn repack(subtree: &mut Subtree, edits: &[Edit<'_>]) -> Update {
    let Node::Page(page) = &subtree.node else {
        return Update::Unchanged;
    };
    let mut slots = Vec::with_capacity(page.len() + edits.len());
    let mut kept = page.slots().peekable();
    let mut same = true;
    for edit in edits {
        while let Some(slot) = kept.next_if(|slot| slot.place < edit.place) {
            slots.push(slot);
        }
        let old = kept.next_if(|slot| slot.place == edit.place);
        match (edit.put, old) {
            (Some(new), Some(old)) if new.key == old.key && new.value == old.value => {
                slots.push(old);
            }
            (Some(new), _) => {
                slots.push(new);
                same = false;
            }
            (None, Some(_)) => same = false,
            (None, None) => {}
        }
    }
    slots.extend(kept);
    if same {
        return Update::Unchanged;
    }
    match build(&mut slots) {
        Some(built) => {
            *subtree = built;
            Update::Changed
        }
        None => Update::Emptied,
    }
}

/// Splits the changes at a bit.
fn split_edits<'e, 'a>(
    at: u16,
    edits: &'e mut [Edit<'a>],
) -> (&'e mut [Edit<'a>], &'e mut [Edit<'a>]) {
    let middle = edits.partition_point(|edit| !bit(edit.place, at));
    edits.split_at_mut(middle)
}

/// The entries that changes to an empty subtree insert.
fn inserted<'a>(edits: &[Edit<'a>]) -> Vec<Slot<'a>> {
    edits.iter().filter_map(|edit| edit.put).collect()
}
