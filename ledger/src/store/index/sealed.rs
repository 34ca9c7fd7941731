//! A sealed partition: the entries of consecutive blocks, sorted, in a file that never changes.
//!
//! The file is a header, pages of entries and a filter, all with checksums (`docs/internals/formats.md`).
//! Keys are hashes, so they are evenly spread, and interpolation finds the page of a key in two or
//! three reads. Most partitions lack the key, which their filter tells without these.
//! The format is our own: key-value stores compact by key, so they cannot prune by deleting a file.

use super::entry::{Extent, IndexEntry, IndexKey, Span};
use super::filter;
use crate::store::{Result, StoreError, disk, error::IoContext};
use std::{
    fs::File,
    ops::RangeInclusive,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

const MAGIC: &[u8; 8] = b"TINTIDX4";
pub(super) const NAME_END: &str = ".idx";
const PAGE_BYTES: usize = 4096;
const CHECKED_BYTES: usize = PAGE_BYTES - 4;
const PAGE_ENTRIES: usize = CHECKED_BYTES / IndexEntry::BYTES;
/// What an entry takes in a file, with its share of the filter and the checksums.
pub(super) const ENTRY_BYTES: u64 = IndexEntry::BYTES as u64 + 3;
const WRITE_BYTES: usize = 1 << 20;
/// After this many guesses a search bisects, because some keys have many entries.
const INTERPOLATIONS_MAX: u32 = 4;

#[derive(Debug)]
pub(super) struct Partition {
    pub path: PathBuf,
    pub extent: Extent,
    file: File,
}

impl Partition {
    /// Reads the header. Fails with [`StoreError::Index`] if the file is damaged.
    pub fn open(path: PathBuf) -> Result<Self> {
        let file = File::open(&path).at("open", &path)?;
        let length = file.metadata().at("read the length of", &path)?.len();
        let header = read_page(&file, &path, 0)?;
        let extent = header.strip_prefix(MAGIC);
        let extent = extent.and_then(|rest| Extent::decode(rest.get(..Extent::BYTES)?));
        let extent = extent.ok_or_else(|| damaged(&path, "it has no header"))?;
        let partition = Self { path, extent, file };
        match partition.bytes() == length {
            true => Ok(partition),
            false => Err(damaged(&partition.path, "it has the wrong length")),
        }
    }

    /// Writes sorted entries into a new file in `dir`. It has its name only when it is durable.
    pub fn write(
        dir: &Path,
        span: Span,
        entries: impl Iterator<Item = Result<IndexEntry>>,
    ) -> Result<Self> {
        let path = dir.join(format!(
            "{:020}-{:020}{NAME_END}",
            span.first.0, span.last.0
        ));
        let temporary = disk::temporary_name(&path);
        let written = write_pages(&temporary, span, entries).and_then(|written| {
            written.write_filter()?;
            disk::sync_all(&written.file, &temporary)?;
            Ok(written)
        });
        if written.is_err() {
            // It may be what has filled the disk.
            let _ = disk::remove_file(&temporary);
        }
        let written = written?;
        disk::publish(&temporary, &path)?;
        Ok(Self { path, ..written })
    }

    /// Reads the entries again, because the size of the filter follows from their number.
    fn write_filter(&self) -> Result<()> {
        let blocks = filter::blocks(self.extent.entries);
        let mut entries = self.entries().peekable();
        let (mut offset, mut buffer) = (self.filter_offset(), Vec::new());
        for number in 0..blocks {
            let is_later = |entry: &IndexEntry| filter::block_of(entry.key, blocks) > number;
            let mut bits = [0; filter::BITS_BYTES];
            while let Some(entry) = entries.next_if(|entry| !entry.as_ref().is_ok_and(is_later)) {
                filter::insert(&mut bits, entry?.key);
            }
            buffer.extend(bits);
            buffer.extend(checksum(number, &bits));
            if buffer.len() >= WRITE_BYTES || number + 1 == blocks {
                disk::write_at(&self.file, &self.path, &buffer, offset)?;
                offset += buffer.len() as u64;
                buffer.clear();
            }
        }
        Ok(())
    }

    pub const fn span(&self) -> &Span {
        &self.extent.span
    }

    pub const fn bytes(&self) -> u64 {
        let filter = filter::blocks(self.extent.entries).saturating_mul(filter::BLOCK_BYTES as u64);
        self.filter_offset().saturating_add(filter)
    }

    const fn filter_offset(&self) -> u64 {
        (self.pages() + 1).saturating_mul(PAGE_BYTES as u64)
    }

    fn may_contain(&self, key: IndexKey) -> Result<bool> {
        if self.extent.entries == 0 {
            return Ok(false);
        }
        let number = filter::block_of(key, filter::blocks(self.extent.entries));
        let offset = self.filter_offset() + number * filter::BLOCK_BYTES as u64;
        let mut block = [0; filter::BLOCK_BYTES];
        let read = self.file.read_exact_at(&mut block, offset);
        read.map_err(|error| damaged(&self.path, &format!("cannot read its filter: {error}")))?;
        let [bits @ .., a, b, c, d] = block;
        match checksum(number, &bits) == [a, b, c, d] {
            true => Ok(filter::may_contain(&bits, key)),
            false => Err(damaged(&self.path, "its filter is damaged")),
        }
    }

    const fn pages(&self) -> u64 {
        self.extent.entries.div_ceil(PAGE_ENTRIES as u64)
    }

    /// The entries of a page, counted from 0. There is at least one.
    fn page(&self, number: u64) -> Result<Vec<IndexEntry>> {
        let bytes = read_page(&self.file, &self.path, number + 1)?;
        let rest = self.extent.entries - number * PAGE_ENTRIES as u64;
        let count = usize::try_from(rest).map_or(PAGE_ENTRIES, |rest| rest.min(PAGE_ENTRIES));
        let entries = bytes.as_chunks().0.iter().take(count);
        Ok(entries
            .map(|entry| IndexEntry::decode(entry, self.span().first))
            .collect())
    }

    /// All entries, in order.
    pub fn entries(&self) -> impl Iterator<Item = Result<IndexEntry>> {
        (0..self.pages()).flat_map(|number| {
            let (entries, error) = match self.page(number) {
                Ok(entries) => (entries, None),
                Err(error) => (Vec::new(), Some(Err(error))),
            };
            entries.into_iter().map(Ok).chain(error)
        })
    }

    /// Up to `limit` entries in `range`, highest first.
    pub fn find(
        &self,
        range: &RangeInclusive<IndexEntry>,
        limit: usize,
    ) -> Result<Vec<IndexEntry>> {
        let mut found = Vec::new();
        let key = range.start().key;
        if key == range.end().key && !self.may_contain(key)? {
            return Ok(found);
        }
        let mut page = self.last_page_up_to(range.end())?;
        while let Some((number, entries)) = page {
            let room = limit - found.len();
            found.extend(highest_in(&entries, range).take(room));
            let is_complete = found.len() == limit || entries.first() < Some(range.start());
            page = match number.checked_sub(1).filter(|_| !is_complete) {
                Some(before) => Some((before, self.page(before)?)),
                None => None,
            };
        }
        Ok(found)
    }

    /// The last page that has an entry up to `end`, and its number.
    fn last_page_up_to(&self, end: &IndexEntry) -> Result<Option<(u64, Vec<IndexEntry>)>> {
        let (mut low, mut high) = (0, self.pages());
        let (mut low_key, mut high_key) = (0, u128::MAX);
        let (mut best, mut guesses) = (None, 0);
        while low < high {
            let number = match guesses < INTERPOLATIONS_MAX {
                true => low + interpolate(end.key.0 - low_key, high_key - low_key, high - low),
                false => low.midpoint(high),
            };
            guesses += 1;
            let entries = self.page(number)?;
            match (entries.first(), entries.last()) {
                (Some(first), _) if first > end => (high, high_key) = (number, first.key.0),
                (_, Some(last)) if last < end => {
                    (low, low_key) = (number + 1, last.key.0);
                    best = Some((number, entries));
                }
                _ => return Ok(Some((number, entries))),
            }
        }
        Ok(best)
    }
}

/// The sorted entries that are in `range`, highest first.
pub(super) fn highest_in<'a>(
    sorted: &'a [IndexEntry],
    range: &'a RangeInclusive<IndexEntry>,
) -> impl Iterator<Item = IndexEntry> + 'a {
    let (up_to_end, _) = sorted.split_at(sorted.partition_point(|entry| entry <= range.end()));
    let entries = up_to_end.iter().rev().copied();
    entries.take_while(|entry| entry >= range.start())
}

/// `part / whole` of `count`, and less than `count`.
fn interpolate(part: u128, whole: u128, count: u64) -> u64 {
    let share = (part >> 64) * u128::from(count) / ((whole >> 64) + 1);
    u64::try_from(share).map_or(count - 1, |share| share.min(count - 1))
}

fn write_pages(
    path: &Path,
    span: Span,
    entries: impl Iterator<Item = Result<IndexEntry>>,
) -> Result<Partition> {
    let file = disk::create(path)?;
    let mut entries = entries.peekable();
    let (mut count, mut pages, mut buffer) = (0, 1, Vec::new());
    while entries.peek().is_some() {
        let offset = pages * PAGE_BYTES as u64;
        while entries.peek().is_some() && buffer.len() < WRITE_BYTES {
            let start = buffer.len();
            for entry in entries.by_ref().take(PAGE_ENTRIES) {
                let encoded = entry?.encode(span.first);
                buffer.extend(encoded.ok_or_else(|| damaged(path, "it spans too many blocks"))?);
                count += 1;
            }
            finish_page(&mut buffer, start, pages);
            pages += 1;
        }
        disk::write_at(&file, path, &buffer, offset)?;
        buffer.clear();
    }
    let extent = Extent {
        span,
        entries: count,
    };
    buffer.extend(MAGIC);
    buffer.extend(extent.encode());
    finish_page(&mut buffer, 0, 0);
    disk::write_at(&file, path, &buffer, 0)?;
    let path = path.to_owned();
    Ok(Partition { path, extent, file })
}

/// Fills the page that begins at `start` with zeros, and adds its checksum.
fn finish_page(buffer: &mut Vec<u8>, start: usize, number: u64) {
    buffer.resize(start + CHECKED_BYTES, 0);
    buffer.extend(checksum(number, buffer.split_at(start).1));
}

/// It covers the number, so a page at the wrong place is damage, too.
fn checksum(number: u64, content: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&number.to_be_bytes());
    hasher.update(content);
    hasher.finalize().to_be_bytes()
}

fn read_page(file: &File, path: &Path, number: u64) -> Result<[u8; CHECKED_BYTES]> {
    let mut page = [0; PAGE_BYTES];
    let read = file.read_exact_at(&mut page, number * PAGE_BYTES as u64);
    read.map_err(|error| damaged(path, &format!("cannot read page {number}: {error}")))?;
    let [content @ .., a, b, c, d] = page;
    match checksum(number, &content) == [a, b, c, d] {
        true => Ok(content),
        false => Err(damaged(path, &format!("page {number} is damaged"))),
    }
}

fn damaged(path: &Path, what: &str) -> StoreError {
    StoreError::Index {
        path: path.to_owned(),
        what: what.to_owned(),
    }
}
