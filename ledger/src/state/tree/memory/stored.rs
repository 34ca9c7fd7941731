//! A piece outside the cache: a version of it in the scratch file, and the changes since then.
//!
//! Scattered writes change one entry of a piece that has over a hundred. Writing the piece for each
//! would keep the disk busy, so a few small changes stay in memory. Versions of the piece share
//! them, and the bytes in the file. Both are freed with the last version that needs them.

use super::encoding::{decode, encode, page_for};
use crate::{
    scratch::{Extent, Scratch},
    state::tree::{Change, EntryRef, Op, Place, Tree, node::Subtree},
};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use triomphe::Arc;

/// The most changes of a piece that stay in memory. Each load of the piece hashes them again.
const CHANGES_MAX: usize = 12;
/// The most bytes that the key and the value of such a change have.
const CHANGE_BYTES_MAX: usize = 512;
/// What a change takes in memory besides them.
const CHANGE_OVERHEAD_BYTES: u64 = 112;

/// The scratch file, and how it is used.
pub(super) struct PieceFile {
    pub scratch: Box<dyn Scratch>,
    pub bytes: AtomicU64,
    pub reads: AtomicU64,
    pub writes: AtomicU64,
    /// The memory of all changes that the file lacks.
    pub unwritten_bytes: AtomicU64,
}

impl PieceFile {
    pub fn new(scratch: Box<dyn Scratch>) -> Arc<Self> {
        Arc::new(Self {
            scratch,
            bytes: AtomicU64::new(0),
            reads: AtomicU64::new(0),
            writes: AtomicU64::new(0),
            unwritten_bytes: AtomicU64::new(0),
        })
    }
}

struct WrittenPiece {
    file: Arc<PieceFile>,
    extent: Extent,
}

impl Drop for WrittenPiece {
    fn drop(&mut self) {
        self.file.bytes.fetch_sub(self.extent.len.into(), Relaxed);
        self.file.scratch.free(self.extent);
    }
}

struct UnwrittenChange {
    file: Arc<PieceFile>,
    earlier: Option<Arc<Self>>,
    place: Place,
    /// The key followed by the value. `None` removes the entry.
    bytes: Option<Box<[u8]>>,
    key_len: u16,
    /// The number of changes up to this one, and the [bits](filter_bit) of their places. They spare
    /// most reads the walk through the earlier ones.
    count: u8,
    filter: u64,
}

/// The end of a place is a hash, except for a space.
const fn filter_bit(place: &Place) -> u64 {
    1 << (place.0[31] % 64)
}

impl UnwrittenChange {
    fn entry(&self) -> Option<EntryRef<'_>> {
        let (key, value) = self.bytes.as_ref()?.split_at(self.key_len.into());
        Some(EntryRef {
            place: self.place,
            key,
            value,
        })
    }

    fn as_change(&self) -> Change<'_> {
        let put = |EntryRef { key, value, .. }| Op::Put { key, value };
        let op = self.entry().map_or(Op::Remove, put);
        Change {
            place: self.place,
            op,
        }
    }

    fn memory_bytes(&self) -> u64 {
        CHANGE_OVERHEAD_BYTES + self.bytes.as_ref().map_or(0, |bytes| bytes.len() as u64)
    }
}

impl Drop for UnwrittenChange {
    fn drop(&mut self) {
        self.file
            .unwritten_bytes
            .fetch_sub(self.memory_bytes(), Relaxed);
    }
}

#[derive(Clone)]
pub(super) struct StoredPiece {
    written: Arc<WrittenPiece>,
    newest: Option<Arc<UnwrittenChange>>,
}

impl StoredPiece {
    pub fn write(file: &Arc<PieceFile>, subtree: &Subtree) -> Self {
        file.writes.fetch_add(1, Relaxed);
        Self::at(file, file.scratch.write(encode(subtree)))
    }

    /// A piece that the file has already.
    pub fn at(file: &Arc<PieceFile>, extent: Extent) -> Self {
        file.bytes.fetch_add(extent.len.into(), Relaxed);
        let written = Arc::new(WrittenPiece {
            file: file.clone(),
            extent,
        });
        Self {
            written,
            newest: None,
        }
    }

    pub fn extent(&self) -> Extent {
        self.written.extent
    }

    /// Whether the file has all of it.
    #[cfg(feature = "store")]
    pub const fn is_whole(&self) -> bool {
        self.newest.is_none()
    }

    /// The version after these changes. `None` if they are too many or too large.
    pub fn with<'a>(mut self, changes: impl ExactSizeIterator<Item = Change<'a>>) -> Option<Self> {
        let (mut count, mut filter) = self
            .newest
            .as_ref()
            .map_or((0, 0), |newest| (newest.count, newest.filter));
        if usize::from(count) + changes.len() > CHANGES_MAX {
            return None;
        }
        for Change { place, op } in changes {
            let (key_len, bytes) = match op {
                Op::Put { key, value } if key.len() + value.len() > CHANGE_BYTES_MAX => {
                    return None;
                }
                Op::Put { key, value } => (
                    key.len().try_into().ok()?,
                    Some([key, value].concat().into()),
                ),
                Op::Remove => (0, None),
            };
            count += 1;
            filter |= filter_bit(&place);
            let (file, earlier) = (self.written.file.clone(), self.newest.take());
            let change = UnwrittenChange {
                file,
                earlier,
                place,
                bytes,
                key_len,
                count,
                filter,
            };
            change
                .file
                .unwritten_bytes
                .fetch_add(change.memory_bytes(), Relaxed);
            self.newest = Some(Arc::new(change));
        }
        Some(self)
    }

    /// `None` if the file does not have a piece there.
    pub fn load(&self) -> Option<Subtree> {
        let written = decode(&self.written_bytes())?;
        if self.newest.is_none() {
            return Some(written);
        }
        let mut changes = Vec::from_iter(self.changes().map(UnwrittenChange::as_change));
        changes.reverse();
        let mut tree = Tree::from(written);
        tree.apply_within(&changes, None).ok()?;
        tree.top.take()
    }

    /// Reads one entry, in a fraction of the time that loading the piece takes.
    pub fn read<T>(&self, place: &Place, f: impl FnOnce(Option<EntryRef<'_>>) -> T) -> T {
        let mut possible = self
            .changes()
            .take_while(|change| change.filter & filter_bit(place) != 0);
        if let Some(change) = possible.find(|change| change.place == *place) {
            return f(change.entry());
        }
        match page_for(&self.written_bytes(), place) {
            Some(page) => f(page.get(place)),
            None => self.written.file.scratch.reject(),
        }
    }

    /// Newest first.
    fn changes(&self) -> impl Iterator<Item = &UnwrittenChange> {
        std::iter::successors(self.newest.as_deref(), |change| change.earlier.as_deref())
    }

    fn written_bytes(&self) -> Vec<u8> {
        let WrittenPiece { file, extent } = &*self.written;
        file.reads.fetch_add(1, Relaxed);
        file.scratch.read(*extent)
    }
}
