//! The nodes in memory, and subtrees: a node with its summary.
//!
//! A node does not store its own hash. Its parent does, next to the hash of the sibling, which is exactly what the parent's hash
//! covers. So a batch can hash a parent without reading the children that it did not change.
//!
//! A part of the tree can be *deferred*: its entries are loaded when they are first read. Its position, hash and totals are enough to
//! compute the hashes above it, and to leave the part unchanged. So a tree of many deferred parts has its root at once. This is how a node
//! starts with a large state.
//!
//! A tree that does not fit into memory has [pieces](super::memory) in place of its small subtrees.

use super::page::{self, Page, Slot};
use super::place::{Place, Prefix, bit, first_difference, masked};
use super::prefetch;
use super::summary::{PIECE_BYTES_MAX, Summary, Totals};
use super::{EntryRef, Part, StateMemory};
use crate::hash::Hash;
use std::borrow::Cow;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{self, OnceLock};
use triomphe::Arc;

#[derive(Clone)]
pub(super) enum Node {
    Page(Page),
    Inner(Arc<InnerNode>),
}

/// A node above the pages, or what stands in for a subtree.
pub(super) enum InnerNode {
    Loaded(Inner),
    Deferred(Box<Deferred>),
    Piece(Piece),
}

/// Where the entries of a subtree are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Storage {
    /// It has no piece.
    Memory,
    /// It has pieces, and some entries outside them or pieces that should be joined.
    Mixed,
    Pieces,
}

/// A subtree that can be in the cache or in the scratch file.
pub(super) struct Piece {
    prefix: Prefix,
    pub id: u64,
    pub memory: StateMemory,
    /// The subtree, once an entry was borrowed from it.
    borrowed: OnceLock<Subtree>,
    /// The hash that its entries must have, if an earlier process wrote them. A restart must repair
    /// what a bug or bad memory has done, which no checksum shows.
    pub listed_hash: Option<Hash>,
    is_audited: AtomicBool,
}

impl Piece {
    pub(super) fn new(prefix: Prefix, id: u64, memory: StateMemory) -> Self {
        Self {
            prefix,
            id,
            memory,
            borrowed: OnceLock::new(),
            listed_hash: None,
            is_audited: AtomicBool::new(false),
        }
    }

    /// Whether an earlier process wrote it, and its entries have not been hashed since.
    pub(super) fn needs_audit(&self) -> bool {
        self.listed_hash.is_some() && !self.is_audited.load(Relaxed)
    }

    /// Whether what was read for it has its listed hash. The hash is computed once for each piece.
    pub(super) fn accepts(&self, read: &Subtree) -> bool {
        let Some(hash) = self.listed_hash.filter(|_| self.needs_audit()) else {
            return true;
        };
        let is_listed = read.hash() == hash && read.prefix() == self.prefix;
        let is_sound = is_listed && read.audit().is_ok();
        self.is_audited.store(is_sound, Relaxed);
        is_sound
    }
}

impl Drop for Piece {
    fn drop(&mut self) {
        self.memory.0.free(self.id);
    }
}

#[derive(Clone)]
pub(super) struct Inner {
    /// The bit at which the children split.
    pub bit: u16,
    /// The bits before it, which all entries share, followed by zeros.
    pub prefix: [u8; 32],
    pub storage: Storage,
    pub left: Subtree,
    pub right: Subtree,
}

/// A node in memory.
#[derive(Clone, Copy)]
pub(super) enum Loaded<'a> {
    Page(&'a Page),
    Inner(&'a Inner),
}

impl Node {
    #[inline]
    pub(super) fn loaded(&self) -> Loaded<'_> {
        match self {
            Self::Page(page) => Loaded::Page(page),
            Self::Inner(inner) => inner.loaded(),
        }
    }

    #[inline]
    pub(super) fn prefetch_ref_count(&self) {
        match self {
            Self::Page(page) => page.prefetch_ref_count(),
            Self::Inner(inner) => prefetch::ref_count(&**inner),
        }
    }
}

impl InnerNode {
    #[inline]
    fn loaded(&self) -> Loaded<'_> {
        match self {
            Self::Loaded(inner) => Loaded::Inner(inner),
            _ => self.loaded_indirectly(),
        }
    }

    #[inline(never)]
    fn loaded_indirectly(&self) -> Loaded<'_> {
        let subtree = match self {
            Self::Loaded(inner) => return Loaded::Inner(inner),
            Self::Deferred(deferred) => deferred.subtree(),
            Self::Piece(piece) => piece.borrowed.get_or_init(|| piece.memory.0.borrow(piece)),
        };
        subtree.node.loaded()
    }
}

impl Inner {
    /// The parent of two subtrees that split at bit `at`, and share `leading_bits` before it.
    pub(super) fn new(at: u16, leading_bits: &[u8; 32], left: Subtree, right: Subtree) -> Self {
        Self {
            bit: at,
            prefix: masked(leading_bits, at),
            storage: Self::storage_of(&left, &right),
            left,
            right,
        }
    }

    pub(super) fn storage_of(left: &Subtree, right: &Subtree) -> Storage {
        let is_large = || left.totals().plus(right.totals()).memory_bytes() > PIECE_BYTES_MAX;
        match (left.storage(), right.storage()) {
            (Storage::Memory, Storage::Memory) => Storage::Memory,
            (Storage::Pieces, Storage::Pieces) if is_large() => Storage::Pieces,
            _ => Storage::Mixed,
        }
    }

    #[inline]
    pub(super) fn child(&self, right: bool) -> &Subtree {
        if right { &self.right } else { &self.left }
    }
}

/// Where the entries of deferred parts come from.
pub trait PartSource: Send + Sync {
    /// Returns the subtree that `part` describes.
    ///
    /// Returns `None` if the entries cannot be read and `is_missing` returns false, because another thread has loaded them. If it returns
    /// true, this must end the process: the tree has no answer without the entries.
    fn load(&self, part: &Part, is_missing: &dyn Fn() -> bool) -> Option<Subtree>;
}

/// A part that is loaded once for all versions of the tree.
pub(super) struct Deferred {
    part: Part,
    source: sync::Arc<dyn PartSource>,
    /// Where the entries go, if not into memory.
    memory: Option<StateMemory>,
    loaded: OnceLock<Subtree>,
}

impl Deferred {
    pub(super) const fn part(&self) -> &Part {
        &self.part
    }

    pub(super) fn is_loaded(&self) -> bool {
        self.loaded.get().is_some()
    }

    /// The loaded node, if there is one.
    pub(super) fn into_node(self) -> Option<Node> {
        Some(self.loaded.into_inner()?.node)
    }

    #[inline]
    pub(super) fn subtree(&self) -> &Subtree {
        self.loaded.get().unwrap_or_else(|| self.load())
    }

    #[cold]
    #[inline(never)]
    fn load(&self) -> &Subtree {
        // Two threads may load the same part at the same time. If one waited for the other, a thread of rayon's pool could wait for
        // itself, because it takes on other work while it loads.
        let is_missing = || self.loaded.get().is_none();
        let mut loaded = self.source.load(&self.part, &is_missing);
        if let Some(memory) = &self.memory {
            loaded = loaded.map(|subtree| memory.within(&subtree));
        }
        self.loaded.get_or_init(|| {
            let loaded = loaded.unwrap_or_else(|| unreachable!("another thread has loaded it"));
            assert_eq!(loaded.part(), self.part, "the source returns another part");
            loaded
        })
    }
}

/// A subtree with at least one entry. It stays valid when the tree that it came from changes. Cloning it copies a pointer.
#[derive(Clone)]
pub struct Subtree {
    pub(super) sum: Summary,
    pub(super) node: Node,
}

/// A subtree takes one line of the processor's cache. With eight bytes more, batches were 5 % slower.
const _: () = assert!(size_of::<Subtree>() <= 64);

impl Subtree {
    /// Like [`Self::from_page`], but the caller must seal it.
    pub(super) fn unsealed(page: Page) -> Self {
        Self {
            sum: page.summary_or_pending(),
            node: Node::Page(page),
        }
    }

    /// The subtree that `part` describes. `source` is asked for its entries when they are first read. Returns `None` if they fit into one
    /// page: such a part must be loaded at once.
    pub fn deferred(part: Part, source: sync::Arc<dyn PartSource>) -> Option<Self> {
        Self::deferred_within(part, source, None)
    }

    /// Like [`Self::deferred`]. With a budget, the entries are put [within](StateMemory::within) it.
    pub fn deferred_within(
        part: Part,
        source: sync::Arc<dyn PartSource>,
        memory: Option<&StateMemory>,
    ) -> Option<Self> {
        (!page::fits(part.totals)).then(|| Self::defer(part, source, memory.cloned()))
    }

    pub(super) fn defer(
        part: Part,
        source: sync::Arc<dyn PartSource>,
        memory: Option<StateMemory>,
    ) -> Self {
        let deferred = Deferred {
            part,
            source,
            memory,
            loaded: OnceLock::new(),
        };
        Self {
            sum: part.summary(),
            node: Node::Inner(Arc::new(InnerNode::Deferred(Box::new(deferred)))),
        }
    }

    /// Loads the entries if they are deferred.
    pub fn load(&self) {
        if let Some(InnerNode::Deferred(deferred)) = self.inner_node() {
            deferred.subtree();
        }
    }

    #[inline]
    pub(super) fn inner_node(&self) -> Option<&InnerNode> {
        match &self.node {
            Node::Page(_) => None,
            Node::Inner(inner) => Some(inner),
        }
    }

    /// The inner node at the top, if it is in memory. This loads nothing.
    #[inline]
    pub(super) fn inner(&self) -> Option<&Inner> {
        match self.inner_node()? {
            InnerNode::Loaded(inner) => Some(inner),
            InnerNode::Deferred(_) | InnerNode::Piece(_) => None,
        }
    }

    /// The same subtree with a page or an inner node at its top. This leaves the cache as it is.
    pub(super) fn opened(&self) -> Cow<'_, Self> {
        match self.inner_node() {
            None | Some(InnerNode::Loaded(_)) => Cow::Borrowed(self),
            Some(InnerNode::Deferred(deferred)) => deferred.subtree().opened(),
            Some(InnerNode::Piece(piece)) => Cow::Owned(piece.memory.0.peek(piece)),
        }
    }

    #[inline]
    pub(super) fn storage(&self) -> Storage {
        match self.inner_node() {
            Some(InnerNode::Loaded(inner)) => inner.storage,
            Some(InnerNode::Deferred(deferred)) if deferred.memory.is_some() => Storage::Pieces,
            Some(InnerNode::Piece(_)) => Storage::Pieces,
            None | Some(InnerNode::Deferred(_)) => Storage::Memory,
        }
    }

    /// The budget of its first piece.
    pub(super) fn memory(&self) -> Option<&StateMemory> {
        match self.inner_node()? {
            InnerNode::Loaded(inner) if inner.storage == Storage::Memory => None,
            InnerNode::Loaded(inner) => inner.left.memory().or_else(|| inner.right.memory()),
            InnerNode::Deferred(deferred) => deferred.memory.as_ref(),
            InnerNode::Piece(piece) => Some(&piece.memory),
        }
    }

    /// Whether the entries still have to be loaded, and another tree or subtree may need them.
    pub fn must_be_loaded(&self) -> bool {
        let Node::Inner(inner) = &self.node else {
            return false;
        };
        match &**inner {
            InnerNode::Loaded(_) | InnerNode::Piece(_) => false,
            InnerNode::Deferred(deferred) => !deferred.is_loaded() && !inner.is_unique(),
        }
    }

    /// Creates the parent of two subtrees that split at bit `at`. Their places share the bits of `leading_bits` before it. The
    /// caller must seal the result.
    pub(super) fn from_children(at: u16, leading_bits: &[u8; 32], left: Self, right: Self) -> Self {
        Self::from_inner(Inner::new(at, leading_bits, left, right))
    }

    /// Like [`Self::from_children`].
    #[inline]
    pub(super) fn from_inner(inner: Inner) -> Self {
        let (left, right) = (&inner.left, &inner.right);
        debug_assert!(inner.bit < left.split_bit() && inner.bit < right.split_bit());
        let sum = Summary::pending(left.sum.totals.plus(right.sum.totals));
        if let Some(page) = merge_pages(sum.totals, left, right) {
            let node = Node::Page(page);
            return Self { sum, node };
        }
        Self {
            sum,
            node: Node::Inner(Arc::new(InnerNode::Loaded(inner))),
        }
    }

    /// The longest prefix that all of its places share: its position in the tree.
    pub fn prefix(&self) -> Prefix {
        Prefix::of(&Place(*self.leading_bits()), self.split_bit())
    }

    pub fn hash(&self) -> Hash {
        self.sum.hash
    }

    pub fn totals(&self) -> Totals {
        self.sum.totals
    }

    pub fn part(&self) -> Part {
        Part {
            prefix: self.prefix(),
            hash: self.sum.hash,
            totals: self.sum.totals,
        }
    }

    pub(super) fn get(&self, place: &Place) -> Option<EntryRef<'_>> {
        let mut subtree = self;
        loop {
            match subtree.node.loaded() {
                Loaded::Inner(inner) => subtree = inner.child(bit(&place.0, inner.bit)),
                Loaded::Page(page) => return page.get(place),
            }
        }
    }

    /// Like [`Self::get`], but a piece stays at most in the cache.
    pub(super) fn read<T>(&self, place: &Place, f: impl FnOnce(Option<EntryRef<'_>>) -> T) -> T {
        let mut subtree = self;
        loop {
            subtree = match subtree.inner_node() {
                Some(InnerNode::Loaded(inner)) => inner.child(bit(&place.0, inner.bit)),
                Some(InnerNode::Deferred(deferred)) => deferred.subtree(),
                Some(InnerNode::Piece(piece)) if piece.prefix.contains(place) => {
                    return piece.memory.0.read(piece, place, f);
                }
                Some(InnerNode::Piece(_)) => return f(None),
                None => return f(subtree.get(place)),
            }
        }
    }

    /// The page, if the subtree is one and is in memory. This loads nothing.
    pub(super) fn page(&self) -> Option<&Page> {
        match &self.node {
            Node::Page(page) => Some(page),
            Node::Inner(_) => None,
        }
    }

    /// The bit at which its places split; [`super::PLACE_BITS`] for a single entry.
    #[inline]
    pub(super) fn split_bit(&self) -> u16 {
        match &self.node {
            Node::Page(page) => page.split_bit(),
            Node::Inner(inner) => match &**inner {
                InnerNode::Loaded(inner) => inner.bit,
                InnerNode::Deferred(deferred) => deferred.part().prefix.bit_count(),
                InnerNode::Piece(piece) => piece.prefix.bit_count(),
            },
        }
    }

    /// The bits that all of its places share, up to [`Self::split_bit`]. The bits after that have no meaning.
    #[inline]
    pub(super) fn leading_bits(&self) -> &[u8; 32] {
        match &self.node {
            Node::Page(page) => &page.places()[0],
            Node::Inner(inner) => match &**inner {
                InnerNode::Loaded(inner) => &inner.prefix,
                InnerNode::Deferred(deferred) => &deferred.part().prefix.bits().0,
                InnerNode::Piece(piece) => &piece.prefix.bits().0,
            },
        }
    }

    /// The first bit at which `place` differs from the bits that this subtree shares. It is at least [`Self::split_bit`] if the
    /// place belongs into this subtree.
    #[inline]
    pub(super) fn first_difference(&self, place: &[u8; 32]) -> u16 {
        first_difference(self.leading_bits(), place)
    }

    pub(super) fn is_same_node(&self, other: &Self) -> bool {
        match (&self.node, &other.node) {
            (Node::Inner(a), Node::Inner(b)) => Arc::ptr_eq(a, b),
            (Node::Page(a), Node::Page(b)) => a.ptr_eq(b),
            _ => false,
        }
    }
}

/// Both subtrees merged into one page, if a subtree with these totals must be a page. (Its children are smaller, so they are
/// pages too.)
pub(super) fn merge_pages(totals: Totals, left: &Subtree, right: &Subtree) -> Option<Page> {
    match (&left.node, &right.node) {
        (Node::Page(left), Node::Page(right)) if page::fits(totals) => {
            let slots: Vec<Slot<'_>> = left.slots().chain(right.slots()).collect();
            Some(Page::pack(&slots))
        }
        _ => None,
    }
}
