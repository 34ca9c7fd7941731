//! A patch: a chunk encoded as the changes to an older chunk.
//!
//! Places are hashes, so changes are spread evenly over a state: of a million entries, a thousand changes touch nearly
//! every chunk. Patches keep the bytes that are written and sent proportional to the changes.
//!
//! # Format
//! ```text
//! form u8 = 2 ‖ base 32 ‖ prefix 32 + u16 ‖ bytes u64 ‖ zstd frame of:
//!               removed u32 ‖ removed × place 32 ‖ the entries put, as in a whole chunk
//! ```
//! `base` is the id of the older chunk. The new chunk consists of the base's entries below `prefix`, without the
//! removed ones, with the put ones. (When a chunk grows too large it is split in two. Then each half is a patch on the
//! part of the old chunk below its own prefix.) The places in both lists ascend, and no place is in both.
//!
//! A patch has only one base. So when a state shrinks, a chunk that is merged from several older ones
//! is written and sent whole.
//!
//! # Chains
//! A base may itself be a patch. Such a chain ends in a whole chunk. If several patches of a chain change the same
//! place, the newest one counts. An entry stays only if it is below the prefixes of all later patches: a prefix can
//! widen again, and that brings nothing back. A chain is resolved in one pass, and several patches can usually be
//! merged into one ([`compose`]).
//!
//! # Trust
//! As for a whole chunk, the result is hashed and compared. A patch is bounded by the size of its chunk, because a
//! larger one would be worse than the whole chunk.

use super::{
    BYTES_MAX, ChunkError, ChunkId, PATCH, VerifiedChunk, WHOLE, plain, split_form, unpack_whole,
};
use ledger::{
    hash::Hash,
    state::tree::{Change, EntryRef, Op, Part, Place, Prefix, Subtree, Tree},
};
use std::cmp::Ordering;

/// The length of the header in front of the compressed part, without the form byte.
const HEAD_BYTES: usize = 32 + 32 + 2;
/// The number of leading bytes of an encoded patch that [`base_of`] needs.
pub const BASE_BYTES: usize = 1 + 32;

/// The chunk that an encoded patch applies to; `None` if these bytes are not a patch.
pub fn base_of(bytes: &[u8]) -> Option<ChunkId> {
    let head = bytes.first_chunk::<BASE_BYTES>()?;
    let [form, base @ ..] = *head;
    (form == PATCH).then_some(ChunkId(Hash(base)))
}

/// Encodes the changes from `old` to `new`. `old` is what was below the prefix of `new` in the older chunk, whose id is
/// `base`. Returns `None` if the changes take more than `uncompressed_bytes_max` bytes before compression.
///
/// The cost is proportional to the changes: subtrees that both trees share in memory are skipped.
///
/// # Errors
/// [`ChunkError::Compression`] if zstd fails.
pub fn encode(
    base: ChunkId,
    old: &Subtree,
    new: &Subtree,
    uncompressed_bytes_max: u64,
) -> Result<Option<Vec<u8>>, ChunkError> {
    let (old, now) = (Tree::from(old.view()), Tree::from(new.view()));
    let changes = old.changes(&now).map(|difference| Change {
        place: difference.place,
        op: match difference.new {
            Some(EntryRef { key, value, .. }) => Op::Put { key, value },
            None => Op::Remove,
        },
    });
    encode_changes(base, &new.prefix(), changes, uncompressed_bytes_max)
}

/// Encodes changes, which must be in the order of their places.
fn encode_changes<'a>(
    base: ChunkId,
    prefix: &Prefix,
    changes: impl Iterator<Item = Change<'a>>,
    uncompressed_bytes_max: u64,
) -> Result<Option<Vec<u8>>, ChunkError> {
    let (mut removed, mut put) = (Vec::new(), Vec::new());
    for change in changes {
        match change.op {
            Op::Remove => removed.extend_from_slice(&change.place.0),
            Op::Put { key, value } => plain::push_entry(&mut put, key, value),
        }
        if 4 + (removed.len() + put.len()) as u64 > uncompressed_bytes_max.min(BYTES_MAX) {
            return Ok(None);
        }
    }
    // At most BYTES_MAX / 32, which fits.
    let count = u32::try_from(removed.len() / 32).unwrap_or(u32::MAX);
    let mut plain = count.to_be_bytes().to_vec();
    plain.extend(removed);
    plain.extend(put);
    let mut head = vec![PATCH];
    head.extend_from_slice(&base.0.0);
    head.extend_from_slice(&prefix.bits().0);
    head.extend_from_slice(&prefix.bit_count().to_be_bytes());
    plain::pack(head, &plain).map(Some)
}

/// A decompressed patch. Its content is verified only by the hash of the resulting chunk.
struct UnpackedPatch {
    base: ChunkId,
    prefix: Prefix,
    plain: Vec<u8>,
}

impl UnpackedPatch {
    fn decode(bytes: &[u8], uncompressed_bytes_max: u64) -> Result<Self, ChunkError> {
        let (form, rest) = split_form(bytes)?;
        if form != PATCH {
            return Err(ChunkError::Form(form));
        }
        let short = ChunkError::MissingHeader(bytes.len());
        let (head, packed) = rest
            .split_first_chunk::<HEAD_BYTES>()
            .ok_or(short.clone())?;
        let (base, head) = head.split_first_chunk::<32>().ok_or(short.clone())?;
        let (bits, len) = head.split_first_chunk::<32>().ok_or(short.clone())?;
        let len = len.first_chunk::<2>().ok_or(short)?;
        Ok(Self {
            base: ChunkId(Hash(*base)),
            prefix: Prefix::new(Place(*bits), u16::from_be_bytes(*len))?,
            plain: plain::unpack(packed, uncompressed_bytes_max.min(BYTES_MAX))?,
        })
    }

    /// The changes, in the order of places.
    fn changes(&self) -> Result<Vec<Change<'_>>, ChunkError> {
        let unreadable = ChunkError::Entry(0);
        let (count, plain) = self.plain.split_first_chunk::<4>().ok_or(unreadable)?;
        let removed_bytes = usize::try_from(u32::from_be_bytes(*count))
            .ok()
            .and_then(|count| count.checked_mul(32));
        let (removed, put) = removed_bytes
            .and_then(|bytes| plain.split_at_checked(bytes))
            .ok_or(ChunkError::Entry(0))?;
        let removed = removed.as_chunks::<32>().0.iter().map(|place| Change {
            place: Place(*place),
            op: Op::Remove,
        });
        let put = plain::entries(put)?;
        let put = put.iter().map(|entry| Change {
            place: entry.place,
            op: Op::Put {
                key: entry.key,
                value: entry.value,
            },
        });
        let mut changes: Vec<Change<'_>> = removed.collect();
        check_order(&changes)?;
        let puts_from = changes.len();
        changes.extend(put);
        check_order(changes.get(puts_from..).unwrap_or_default())?;
        changes.sort_by_key(|change| change.place);
        check_order(&changes)?;
        Ok(changes)
    }
}

/// Checks that places are in strictly ascending order.
fn check_order(changes: &[Change<'_>]) -> Result<(), ChunkError> {
    for pair in changes.windows(2) {
        if let [before, next] = pair
            && before.place >= next.place
        {
            return Err(ChunkError::UnorderedPatch(next.place));
        }
    }
    Ok(())
}

/// Verifies a patch on `base`, which is the complete subtree of an older chunk. The resulting chunk may have at most
/// `bytes_max` bytes.
pub(crate) fn verify_on(
    base: &Subtree,
    bytes: &[u8],
    chunk: &Part,
    bytes_max: u64,
) -> Result<VerifiedChunk, ChunkError> {
    verify_in_place(base.clone(), bytes, chunk, bytes_max)
}

/// Like [`verify_on`]. It copies no node of a base that nothing else shares.
pub(super) fn verify_in_place(
    base: Subtree,
    bytes: &[u8],
    chunk: &Part,
    bytes_max: u64,
) -> Result<VerifiedChunk, ChunkError> {
    let patch = UnpackedPatch::decode(bytes, bytes_max)?;
    if patch.base.0 != base.hash() {
        return Err(ChunkError::WrongBase {
            found: patch.base.0,
            expected: base.hash(),
        });
    }
    let below = Tree::from(base).subtree(&patch.prefix);
    let mut tree = below.map(Tree::from).unwrap_or_default();
    let changes = patch.changes()?;
    tree.apply(&changes)
        .map_err(ledger::state::tree::BuildError::from)?;
    VerifiedChunk::new(tree.top().ok_or(ChunkError::Empty)?, chunk)
}

/// Verifies a chunk from its chain: patches from the newest to the oldest, and the whole chunk at the end. These bytes
/// were made by this node, or verified before they were stored.
pub(crate) fn verify_chain(
    whole: &[u8],
    newest_first: &[Vec<u8>],
    chunk: &Part,
    bytes_max: u64,
) -> Result<VerifiedChunk, ChunkError> {
    let patches = unpack_all(newest_first)?;
    if patches.is_empty() {
        return super::verify_within(whole, chunk, bytes_max);
    }
    let whole = unpack_whole(whole, BYTES_MAX)?;
    let (old, changes) = (kept_entries(&whole, &patches)?, merge_changes(&patches)?);
    let tree = Tree::build(apply_changes(&old, &changes))?;
    VerifiedChunk::new(tree.top().ok_or(ChunkError::Empty)?, chunk)
}

/// Encodes the chunk of a chain whole, without building and hashing its subtree.
pub(crate) fn flatten(whole: &[u8], newest_first: &[Vec<u8>]) -> Result<Vec<u8>, ChunkError> {
    let (whole, patches) = (unpack_whole(whole, BYTES_MAX)?, unpack_all(newest_first)?);
    let (old, changes) = (kept_entries(&whole, &patches)?, merge_changes(&patches)?);
    let mut plain = Vec::with_capacity(whole.len());
    for entry in apply_changes(&old, &changes) {
        plain::push_entry(&mut plain, entry.key, entry.value);
    }
    plain::pack(vec![WHOLE], &plain)
}

/// Merges several consecutive patches into one. They are given from the newest to the oldest. Returns `None` if there
/// are none, if the prefix has widened, or if the result takes more than `uncompressed_bytes_max` bytes before
/// compression.
pub fn compose(
    newest_first: &[Vec<u8>],
    uncompressed_bytes_max: u64,
) -> Result<Option<Vec<u8>>, ChunkError> {
    if let [one] = newest_first {
        let fits = UnpackedPatch::decode(one, uncompressed_bytes_max).is_ok();
        return Ok(fits.then(|| one.clone()));
    }
    let patches = unpack_all(newest_first)?;
    let (Some(newest), Some(oldest)) = (patches.first(), patches.last()) else {
        return Ok(None);
    };
    let changes = merge_changes(&patches)?.into_iter();
    // One patch would have to list what a narrower prefix has cut off, and only the base knows that.
    if common_prefix(&patches) != Some(newest.prefix) {
        return Ok(None);
    }
    encode_changes(oldest.base, &newest.prefix, changes, uncompressed_bytes_max)
}

fn unpack_all(newest_first: &[Vec<u8>]) -> Result<Vec<UnpackedPatch>, ChunkError> {
    let unpack = |bytes: &Vec<u8>| UnpackedPatch::decode(bytes, BYTES_MAX);
    newest_first.iter().map(unpack).collect()
}

/// The prefix of the places that none of these patches cuts off. `None` if there are no such places.
fn common_prefix(patches: &[UnpackedPatch]) -> Option<Prefix> {
    let mut prefixes = patches.iter().map(|patch| patch.prefix);
    let longest = prefixes.clone().max_by_key(Prefix::bit_count);
    let longest = longest.unwrap_or(Prefix::ROOT);
    prefixes.all(|one| one.covers(&longest)).then_some(longest)
}

/// The entries of an unpacked whole chunk that no prefix of its patches cuts off.
fn kept_entries<'a>(
    whole: &'a [u8],
    patches: &[UnpackedPatch],
) -> Result<Vec<EntryRef<'a>>, ChunkError> {
    let (mut entries, kept) = (plain::entries(whole)?, common_prefix(patches));
    entries.retain(|entry| kept.is_some_and(|kept| kept.contains(&entry.place)));
    Ok(entries)
}

/// The changes of several patches together, in the order of places. For each place only the newest change is kept.
fn merge_changes(newest_first: &[UnpackedPatch]) -> Result<Vec<Change<'_>>, ChunkError> {
    let mut changes = Vec::new();
    for (at, patch) in newest_first.iter().enumerate() {
        let kept = common_prefix(newest_first.get(..at).unwrap_or_default());
        let stays = |change: &Change<'_>| kept.is_some_and(|kept| kept.contains(&change.place));
        changes.extend(patch.changes()?.into_iter().filter(stays));
    }
    // The sort is stable, so the newest change of each place comes first.
    changes.sort_by_key(|change| change.place);
    changes.dedup_by_key(|change| change.place);
    Ok(changes)
}

/// Applies changes to old entries. Both are in the order of places.
fn apply_changes<'a>(
    old: &[EntryRef<'a>],
    changes: &[Change<'a>],
) -> impl Iterator<Item = EntryRef<'a>> {
    let (mut old, mut changes) = (old.iter().peekable(), changes.iter().peekable());
    let next = move || {
        loop {
            let order = match (old.peek(), changes.peek()) {
                (Some(old), Some(change)) => old.place.cmp(&change.place),
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (None, None) => return None,
            };
            if order == Ordering::Less {
                return old.next().copied();
            }
            if order == Ordering::Equal {
                old.next();
            }
            let change = changes.next()?;
            if let Op::Put { key, value } = change.op {
                let place = change.place;
                return Some(EntryRef { place, key, value });
            }
        }
    };
    std::iter::from_fn(next)
}

#[cfg(test)]
mod tests;
