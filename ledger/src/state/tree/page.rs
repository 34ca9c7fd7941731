//! A page: a small subtree in one allocation.
//!
//! Nine tenths of the nodes of a binary tree are in its lowest levels. As separate nodes they would cost an allocation, a pointer
//! to follow, and two hundred bytes for each entry. In a page they cost a copy of the page when one of its entries changes. The
//! page also stores the hashes of its inner nodes, so that a change rehashes only the path up from its entry. The hash of the
//! topmost node is in the node above the page, as for every node.
//!
//! Which subtrees are pages depends only on their content: those with at most [`PAGE_ENTRIES_MAX`] entries and [`PAGE_BYTES_MAX`]
//! bytes, and every single entry. So equal trees have the same structure in memory.
//!
//! ```text
//! ┌───┬─────────┬──────────────┬──────────────────┬─────────────────────┬────────────────────────────────┬─────────────────┐
//! │ n │ pending │ n × place 32 │ n × leaf hash 32 │ n-2 × inner hash 32 │ n × (key start, value start) 4 │ key, value, ... │
//! └───┴─────────┴──────────────┴──────────────────┴─────────────────────┴────────────────────────────────┴─────────────────┘
//! ```
//! Inner nodes are stored before those below them, left before right. *Pending* has one bit for each entry: if it is set, the
//! inner nodes above the entry still have to be hashed. (A page with one entry has no inner node.)

use super::digest;
use super::place::{Place, bit, first_difference};
use super::prefetch;
use super::summary::{ENTRY_OVERHEAD_BYTES, Summary, Totals};
use super::{EntryRef, KEY_BYTES_MAX};
use crate::hash::Hash;
use std::cell::Cell;
use std::ops::Range;
use triomphe::Arc;

/// The most entries that a page may have. Pages of 5 to 7 gain nothing in `ledger/benches/tree`.
pub(super) const PAGE_ENTRIES_MAX: usize = 8;
const _: () = assert!(PAGE_ENTRIES_MAX <= 8, "the pending bits fit into a byte");
const _: () = assert!(
    PAGE_BYTES_MAX < 1 << 16 && KEY_BYTES_MAX < 1 << 16,
    "offsets fit into a u16"
);
/// The most bytes that a page with several entries may have. A page is copied as a whole when one of its entries changes.
pub(super) const PAGE_BYTES_MAX: u64 = 4096;

const PLACES_OFFSET: usize = 2;

/// The number of hashes in a page with `n` entries: those of the leaves, and of the inner nodes except the topmost.
#[inline]
fn hash_count(n: usize) -> usize {
    n + n.saturating_sub(2)
}

/// The offset of the first key.
#[inline]
fn head_bytes(n: usize) -> usize {
    PLACES_OFFSET + n * (32 + 4) + hash_count(n) * 32
}

/// The largest offset of the first key.
const HEAD_BYTES_MAX: usize =
    PLACES_OFFSET + PAGE_ENTRIES_MAX * (32 + 4) + (2 * PAGE_ENTRIES_MAX - 2) * 32;

/// Whether a subtree with these totals is one page.
#[inline]
pub(super) fn fits(totals: Totals) -> bool {
    totals.entries <= 1
        || totals.entries <= PAGE_ENTRIES_MAX as u64 && totals.bytes <= PAGE_BYTES_MAX
}

/// An entry that is put into a page, or read from one.
#[derive(Clone, Copy)]
pub(super) struct Slot<'a> {
    pub place: &'a [u8; 32],
    /// The hash of the leaf, if it is known.
    pub hash: Option<Hash>,
    pub key: &'a [u8],
    pub value: &'a [u8],
}

/// Computes the missing hashes.
pub(super) fn hash_slots<'s, 'a: 's>(slots: impl Iterator<Item = &'s mut Slot<'a>>) {
    let unknown = Vec::from_iter(slots.filter(|slot| slot.hash.is_none()));
    let leaves = Vec::from_iter(
        unknown
            .iter()
            .map(|slot| (slot.place, slot.key, slot.value)),
    );
    for (slot, hash) in unknown.into_iter().zip(digest::entries(&leaves)) {
        slot.hash = Some(hash);
    }
}

impl Slot<'_> {
    pub(super) fn hash(&self) -> Hash {
        self.hash
            .unwrap_or_else(|| digest::entry(self.place, self.key, self.value))
    }

    pub(super) fn totals(&self) -> Totals {
        Totals::of_entry(self.key.len(), self.value.len())
    }
}

/// One to [`PAGE_ENTRIES_MAX`] entries, sorted by place.
#[derive(Clone)]
pub(super) struct Page(Arc<[u8]>);

impl Page {
    /// Packs sorted slots, at least one and at most [`PAGE_ENTRIES_MAX`]. All inner nodes are pending.
    pub(super) fn pack(slots: &[Slot<'_>]) -> Self {
        debug_assert!((1..=PAGE_ENTRIES_MAX).contains(&slots.len()));
        debug_assert!(slots.is_sorted_by(|a, b| a.place < b.place));
        let payload: usize = slots.iter().map(|s| s.key.len() + s.value.len()).sum();
        let hashes_end = PLACES_OFFSET + (slots.len() + hash_count(slots.len())) * 32;
        let mut page = Vec::with_capacity(head_bytes(slots.len()) + payload);
        page.extend([u8::try_from(slots.len()).unwrap_or(u8::MAX), u8::MAX]);
        for slot in slots {
            page.extend_from_slice(slot.place);
        }
        for slot in slots {
            page.extend_from_slice(&slot.hash().0);
        }
        page.resize(hashes_end, 0);
        let mut start = 0;
        for slot in slots {
            for part in [slot.key, slot.value] {
                page.extend(u16::try_from(start).unwrap_or(u16::MAX).to_be_bytes());
                start += part.len();
            }
        }
        for slot in slots {
            page.extend_from_slice(slot.key);
            page.extend_from_slice(slot.value);
        }
        Self(Arc::from(page))
    }

    /// The page whose [`Self::bytes`] these are. `None` if its entries would not lie within them.
    pub(super) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let n = usize::from(*bytes.first()?);
        let (head, payload) = bytes.split_at_checked(head_bytes(n))?;
        let starts = head[head.len() - n * 4..].as_chunks().0.iter();
        let starts = starts.map(|start| usize::from(u16::from_be_bytes(*start)));
        ((1..=PAGE_ENTRIES_MAX).contains(&n) && starts.chain([payload.len()]).is_sorted())
            .then(|| Self(Arc::from(bytes)))
    }

    /// The lowest place of the page whose [`Self::bytes`] these are.
    pub(super) fn first_place_of(bytes: &[u8]) -> Option<&[u8; 32]> {
        bytes.get(PLACES_OFFSET..)?.first_chunk()
    }

    pub(super) fn get(&self, place: &Place) -> Option<EntryRef<'_>> {
        let index = self.places().iter().position(|p| *p == place.0)?;
        Some(self.entry(index))
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.0
    }

    #[inline]
    pub(super) fn len(&self) -> usize {
        usize::from(self.0[0])
    }

    pub(super) fn ptr_eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Prefetches what a change will need: the whole page if it will be copied, otherwise what is hashed.
    #[inline]
    pub(super) fn prefetch(&self, copied: bool) {
        let bytes = &self.0[..];
        prefetch::ref_count(bytes);
        let needed = if copied {
            bytes.len()
        } else {
            bytes.len().min(HEAD_BYTES_MAX)
        };
        prefetch::value(&bytes[..needed]);
    }

    #[inline]
    pub(super) fn prefetch_ref_count(&self) {
        prefetch::ref_count(&self.0[..]);
    }

    #[inline]
    pub(super) fn places(&self) -> &[[u8; 32]] {
        let n = self.len();
        self.0[PLACES_OFFSET..PLACES_OFFSET + n * 32].as_chunks().0
    }

    /// The hashes of the leaves, followed by those of the inner nodes.
    #[inline]
    pub(super) fn hashes(&self) -> &[[u8; 32]] {
        let n = self.len();
        let start = PLACES_OFFSET + n * 32;
        self.0[start..start + hash_count(n) * 32].as_chunks().0
    }

    #[inline]
    pub(super) fn payload(&self, index: usize) -> (&[u8], &[u8]) {
        let payload = &self.0[head_bytes(self.len())..];
        let [start, middle, end] = self.starts().of(index);
        (&payload[start..middle], &payload[middle..end])
    }

    #[inline]
    fn starts(&self) -> Starts<'_> {
        let n = self.len();
        let (head, payload) = self.0.split_at(head_bytes(n));
        let starts = &head[head.len() - n * 4..];
        Starts {
            starts: starts.as_chunks::<2>().0.as_chunks().0,
            end: payload.len(),
        }
    }

    pub(super) fn entry(&self, index: usize) -> EntryRef<'_> {
        let (key, value) = self.payload(index);
        EntryRef {
            place: Place(self.places()[index]),
            key,
            value,
        }
    }

    pub(super) fn slot(&self, index: usize) -> Slot<'_> {
        let (key, value) = self.payload(index);
        Slot {
            place: &self.places()[index],
            hash: Some(Hash(self.hashes()[index])),
            key,
            value,
        }
    }

    pub(super) fn slots(&self) -> impl Iterator<Item = Slot<'_>> {
        (0..self.len()).map(|index| self.slot(index))
    }

    /// The bytes of the page. Copies them first if another version of the tree uses them.
    #[inline]
    fn make_unique(&mut self) -> &mut [u8] {
        if !self.0.is_unique() {
            self.0 = Arc::from(&self.0[..]);
        }
        let Some(page) = Arc::get_mut(&mut self.0) else {
            unreachable!("the copy is not shared");
        };
        page
    }

    /// Replaces the entry at `index` by one whose key and value have the same lengths. Copies the page only if other versions
    /// share it. The nodes above the entry are pending afterwards.
    pub(super) fn overwrite(&mut self, index: usize, key: &[u8], value: &[u8], hash: Hash) {
        let parts = split_mut(self.make_unique());
        *parts.pending |= 1 << index;
        parts.hashes[index] = hash.0;
        let [start, middle, end] = parts.starts.of(index);
        parts.payload[start..middle].copy_from_slice(key);
        parts.payload[middle..end].copy_from_slice(value);
    }

    /// The summary of the whole page without hashing anything. It is pending if the page has several entries.
    #[inline]
    pub(super) fn summary_or_pending(&self) -> Summary {
        let all = 0..self.len();
        let totals = self.starts().totals(&all);
        match self.hashes() {
            [hash] => Summary {
                hash: Hash(*hash),
                totals,
            },
            _ => Summary::pending(totals),
        }
    }

    /// The summary of a subtree inside the page. `range` must be a single entry, or all entries below an inner node other than
    /// the topmost.
    pub(super) fn summary_of(&self, range: Range<usize>) -> Summary {
        let mut node = PageNode::top(self.len());
        while node.range.len() > range.len() {
            let (_, left, right) = node.children(self.places());
            let is_right = right.range.start <= range.start;
            node = if is_right { right } else { left };
        }
        Summary {
            hash: Hash(self.hashes()[node.hash_index()]),
            totals: self.starts().totals(&range),
        }
    }

    /// The parts that [`super::seal`] needs, and the topmost node. Marks all nodes as hashed.
    #[inline]
    pub(super) fn parts(&mut self) -> (PageParts<'_>, PageNode) {
        let top = PageNode::top(self.len());
        let parts = split_mut(self.make_unique());
        let parts = PageParts {
            pending: std::mem::take(parts.pending),
            places: parts.places,
            hashes: Cell::from_mut(parts.hashes).as_slice_of_cells(),
            starts: parts.starts,
        };
        (parts, top)
    }

    /// The bit at which the entries of the page split; [`super::PLACE_BITS`] if there is only one.
    pub(super) fn split_bit(&self) -> u16 {
        let places = self.places();
        first_difference(&places[0], &places[places.len() - 1])
    }
}

/// The bit at which the entries in `range` split, and the index of the first entry that has this bit set. The range must have at
/// least two entries.
#[inline]
pub(super) fn split(places: &[[u8; 32]], range: Range<usize>) -> (u16, usize) {
    let (start, end) = (range.start, range.end);
    let at = first_difference(&places[start], &places[end - 1]);
    let zeros = places[range].iter().take_while(|p| !bit(p, at)).count();
    (at, start + zeros)
}

/// The offsets of the keys and values in the payload, and the length of the payload.
#[derive(Clone, Copy)]
struct Starts<'p> {
    starts: &'p [[[u8; 2]; 2]],
    end: usize,
}

impl Starts<'_> {
    /// The start of the key of the entry at `index`; after the last entry, the end of the payload.
    #[inline]
    fn start(&self, index: usize) -> usize {
        let start = self.starts.get(index);
        start.map_or(self.end, |[start, _]| {
            usize::from(u16::from_be_bytes(*start))
        })
    }

    /// The start of the key, the start of the value, and the end of the entry at `index`.
    #[inline]
    fn of(&self, index: usize) -> [usize; 3] {
        let middle = usize::from(u16::from_be_bytes(self.starts[index][1]));
        [self.start(index), middle, self.start(index + 1)]
    }

    /// The totals of the entries in `range`.
    #[inline]
    fn totals(&self, range: &Range<usize>) -> Totals {
        let entries = range.len() as u64;
        let bytes = self
            .start(range.end)
            .saturating_sub(self.start(range.start)) as u64;
        Totals {
            entries,
            bytes: bytes.saturating_add(entries.saturating_mul(ENTRY_OVERHEAD_BYTES)),
        }
    }
}

pub(super) struct PageNode {
    /// The entries below it.
    range: Range<usize>,
    /// For an inner node: the index of its hash. (For the topmost node this would be the hash of the last leaf, which is never
    /// used.)
    inner_index: usize,
}

impl PageNode {
    #[inline]
    fn top(n: usize) -> Self {
        Self {
            range: 0..n,
            inner_index: n - 1,
        }
    }

    #[inline]
    fn children(&self, places: &[[u8; 32]]) -> (u16, Self, Self) {
        let Range { start, end } = self.range;
        let (bit, middle) = split(places, start..end);
        let left = Self {
            range: start..middle,
            inner_index: self.inner_index + 1,
        };
        let right = Self {
            range: middle..end,
            inner_index: self.inner_index + (middle - start),
        };
        (bit, left, right)
    }

    #[inline]
    fn hash_index(&self) -> usize {
        match self.range.len() {
            1 => self.range.start,
            _ => self.inner_index,
        }
    }
}

/// The memory cell with the hash of a node, and the node's totals.
#[derive(Clone, Copy)]
pub(super) struct SummaryCell<'t> {
    pub hash: &'t Cell<[u8; 32]>,
    pub totals: Totals,
}

impl SummaryCell<'_> {
    pub(super) fn sum(&self) -> Summary {
        Summary {
            hash: Hash(self.hash.get()),
            totals: self.totals,
        }
    }
}

/// The parts of a page that sealing needs.
pub(super) struct PageParts<'p> {
    pending: u8,
    places: &'p [[u8; 32]],
    hashes: &'p [Cell<[u8; 32]>],
    starts: Starts<'p>,
}

impl<'p> PageParts<'p> {
    #[inline]
    pub(super) fn children(&self, node: &PageNode) -> (u16, PageNode, PageNode) {
        node.children(self.places)
    }

    #[inline]
    pub(super) fn summary_cell(&self, node: &PageNode) -> SummaryCell<'p> {
        SummaryCell {
            hash: &self.hashes[node.hash_index()],
            totals: self.starts.totals(&node.range),
        }
    }

    #[inline]
    pub(super) fn is_pending(&self, node: &PageNode) -> bool {
        let Range { start, end } = node.range;
        let below = (1u32 << end) - (1 << start);
        end - start > 1 && u32::from(self.pending) & below != 0
    }
}

struct RawParts<'a> {
    pending: &'a mut u8,
    places: &'a [[u8; 32]],
    hashes: &'a mut [[u8; 32]],
    starts: Starts<'a>,
    payload: &'a mut [u8],
}

#[inline]
fn split_mut(page: &mut [u8]) -> RawParts<'_> {
    let n = usize::from(page[0]);
    let (head, rest) = page.split_at_mut(PLACES_OFFSET);
    let (places, rest) = rest.split_at_mut(n * 32);
    let (hashes, rest) = rest.split_at_mut(hash_count(n) * 32);
    let (starts, payload) = rest.split_at_mut(n * 4);
    let starts = Starts {
        starts: starts.as_chunks::<2>().0.as_chunks().0,
        end: payload.len(),
    };
    RawParts {
        pending: &mut head[1],
        places: places.as_chunks().0,
        hashes: hashes.as_chunks_mut().0,
        starts,
        payload,
    }
}
