//! A patch file: all patches of one snapshot in sequence.
//!
//! ```text
//! patches/ID    ID: the id of the manifest that the patches were written for
//! record = id 32 ‖ length u32 ‖ patch ‖ SHA-256("tintype snapshot patch" ‖ id ‖ length ‖ patch) 32
//! ```
//! A snapshot touches many chunks and changes little in each. With one file per patch, disk blocks and fsyncs would
//! cost more than the changes themselves. A file is only appended to. An unfinished record that a crash left at its end
//! is cut off. Records are durable once the file is synced, which happens before any manifest needs them.

use super::{
    disk::{Content, NEWER_BYTES_MAX},
    error::{IoContext, Result},
};
use crate::{
    chunk::{
        self, ChunkId,
        patch::{BASE_BYTES, base_of},
    },
    manifest::ManifestId,
};
use ledger::{
    hash::Hash,
    newer::NewerData,
    store::disk::{TEMPORARY_END, create, remove_file, rename, set_len, sync_all, write_at},
};
use std::{
    fs::{File, OpenOptions},
    io::{self, BufReader, Read},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
};

const HEAD_BYTES: usize = 32 + 4;
const CHECKSUM_BYTES: usize = 32;

/// An open patch file. It stays readable while it is referenced, even after it was deleted.
#[derive(Debug)]
pub(super) struct PatchFile {
    /// The manifest that the file was written for.
    pub name: ManifestId,
    path: PathBuf,
    file: File,
    /// The offset of the next record. Only the holder of the store's lock appends.
    end: AtomicU64,
    unsynced: AtomicBool,
}

/// The location of a patch in its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Record {
    pub id: ChunkId,
    /// The chunk that the patch applies to.
    pub base: ChunkId,
    at: u64,
    /// The length of the patch in bytes.
    pub len: u32,
}

impl Record {
    /// The size of the whole record in the file.
    pub(super) fn stored_bytes(&self) -> u64 {
        (HEAD_BYTES + CHECKSUM_BYTES) as u64 + u64::from(self.len)
    }
}

impl PatchFile {
    /// Creates a patch file. Replaces an existing one of the same name.
    pub(super) fn create(path: &Path, name: ManifestId) -> Result<Self> {
        Ok(Self {
            name,
            path: path.to_owned(),
            file: create(path)?,
            end: AtomicU64::new(0),
            unsynced: AtomicBool::new(true),
        })
    }

    /// Opens a patch file and finds its records, without reading the patches. With `repair`, an unfinished record at
    /// the end is cut off.
    pub(super) fn open(path: &Path, name: ManifestId, repair: bool) -> Result<(Self, Vec<Record>)> {
        let file = OpenOptions::new()
            .read(true)
            .write(repair)
            .open(path)
            .at("open", path)?;
        let len = file.metadata().at("read the size of", path)?.len();
        let mut records = Vec::new();
        let (mut reader, mut end) = (BufReader::new(&file), 0);
        while let Some(record) = next_record(&mut reader, end, len).at("read", path)? {
            end += record.stored_bytes();
            records.push(record);
        }
        if repair && end < len {
            set_len(&file, path, end)?;
        }
        let opened = Self {
            name,
            path: path.to_owned(),
            file,
            end: AtomicU64::new(end),
            // A sync that was killed has not synced its patches.
            unsynced: AtomicBool::new(true),
        };
        Ok((opened, records))
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// The size of all records in bytes.
    pub(super) fn len(&self) -> u64 {
        self.end.load(Ordering::Acquire)
    }

    /// Appends a patch. It is durable after [`Self::sync`].
    pub(super) fn append(&self, id: ChunkId, base: ChunkId, patch: &[u8]) -> Result<Record> {
        let record = Record {
            id,
            base,
            at: self.len(),
            // At most ENCODED_BYTES_MAX, which fits.
            len: u32::try_from(patch.len()).unwrap_or(u32::MAX),
        };
        let mut bytes = header(id, record.len).to_vec();
        bytes.extend_from_slice(patch);
        bytes.extend_from_slice(&checksum(id, patch));
        self.unsynced.store(true, Ordering::Release);
        write_at(&self.file, &self.path, &bytes, record.at)?;
        self.end
            .store(record.at + record.stored_bytes(), Ordering::Release);
        Ok(record)
    }

    /// Replaces the file with one that has only the given records, and returns the new file with their new locations.
    /// Returns `None`, and changes nothing, if a patch is damaged.
    pub(super) fn rewrite(&self, records: &[Record]) -> Result<Option<(Self, Vec<Record>)>> {
        let mut name = self.path.as_os_str().to_owned();
        name.push(TEMPORARY_END);
        let mut new = Self::create(Path::new(&name), self.name)?;
        let mut moved = Vec::with_capacity(records.len());
        for record in records {
            let Content::Intact(patch) = self.read(record)? else {
                // The damage is reported when the chunk is next read.
                remove_file(&new.path)?;
                return Ok(None);
            };
            moved.push(new.append(record.id, record.base, &patch)?);
        }
        new.sync()?;
        rename(&new.path, &self.path)?;
        new.path.clone_from(&self.path);
        Ok(Some((new, moved)))
    }

    /// Syncs the appended records to disk. The file's name is durable only after an fsync of the folder.
    pub(super) fn sync(&self) -> Result<()> {
        if self.unsynced.swap(false, Ordering::AcqRel)
            && let Err(error) = sync_all(&self.file, &self.path)
        {
            self.unsynced.store(true, Ordering::Release);
            return Err(error.into());
        }
        Ok(())
    }

    /// Reads a patch and checks its checksum.
    pub(super) fn read(&self, record: &Record) -> Result<Content> {
        let mut bytes = vec![0; usize::try_from(record.len).unwrap_or(0) + CHECKSUM_BYTES];
        match self
            .file
            .read_exact_at(&mut bytes, record.at + HEAD_BYTES as u64)
        {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                return Ok(Content::Damaged("the file is truncated".to_owned()));
            }
            read => read.at("read", &self.path)?,
        }
        let patch = bytes.len() - CHECKSUM_BYTES;
        let (patch, found) = bytes.split_at(patch);
        if checksum(record.id, patch) != *found || base_of(patch) != Some(record.base) {
            return Ok(Content::Damaged("the checksum is wrong".to_owned()));
        }
        bytes.truncate(bytes.len() - CHECKSUM_BYTES);
        Ok(Content::Intact(bytes))
    }
}

/// Finds an intact record whose patch has a newer form. Opening the file would cut it off.
pub(super) fn find_newer(file: File) -> Option<NewerData> {
    let mut reader = BufReader::new(file);
    loop {
        let mut head = [0; HEAD_BYTES + 1];
        reader.read_exact(&mut head).ok()?;
        let [id @ .., a, b, c, d, form] = head;
        let rest = u32::from_be_bytes([a, b, c, d]).checked_sub(1)?;
        let rest = u64::from(rest) + CHECKSUM_BYTES as u64;
        let Some(found) = chunk::newer_form(&[form]) else {
            reader.seek_relative(i64::try_from(rest).ok()?).ok()?;
            continue;
        };
        let mut bytes = vec![form];
        let bound = rest.min(NEWER_BYTES_MAX as u64);
        reader.by_ref().take(bound).read_to_end(&mut bytes).ok()?;
        let (patch, stored) = bytes.split_last_chunk::<CHECKSUM_BYTES>()?;
        if checksum(ChunkId(Hash(id)), patch) == *stored {
            return Some(found);
        }
    }
}

/// Passes the record at the reader's offset `at`. Returns `None` if it is incomplete or invalid.
fn next_record(reader: &mut BufReader<&File>, at: u64, len: u64) -> io::Result<Option<Record>> {
    const READ: usize = HEAD_BYTES + BASE_BYTES;
    if len.saturating_sub(at) < (READ + CHECKSUM_BYTES) as u64 {
        return Ok(None);
    }
    let mut bytes = [0; READ];
    reader.read_exact(&mut bytes)?;
    let [id @ .., a, b, c, d] = *bytes
        .first_chunk::<HEAD_BYTES>()
        .unwrap_or(&[0; HEAD_BYTES]);
    let Some(base) = base_of(bytes.get(HEAD_BYTES..).unwrap_or_default()) else {
        return Ok(None);
    };
    let record = Record {
        id: ChunkId(Hash(id)),
        base,
        at,
        len: u32::from_be_bytes([a, b, c, d]),
    };
    let possible = BASE_BYTES..=chunk::ENCODED_BYTES_MAX;
    let whole = possible.contains(&(record.len as usize)) && record.stored_bytes() <= len - at;
    if whole {
        let rest = record.stored_bytes() - READ as u64;
        reader.seek_relative(rest.cast_signed())?;
    }
    Ok(whole.then_some(record))
}

fn header(id: ChunkId, len: u32) -> [u8; HEAD_BYTES] {
    let mut bytes = [0; HEAD_BYTES];
    let (name, length) = bytes.split_at_mut(32);
    name.copy_from_slice(&id.0.0);
    length.copy_from_slice(&len.to_be_bytes());
    bytes
}

fn checksum(id: ChunkId, patch: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let len = u32::try_from(patch.len()).unwrap_or(u32::MAX);
    ledger::sha256::digest(&[b"tintype snapshot patch", &header(id, len), patch])
}
