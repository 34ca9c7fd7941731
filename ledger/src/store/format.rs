//! Encodes and decodes the two headers of record files. `docs/internals/formats.md` describes the bytes.

use super::Result;
use super::error::{IoContext, StoreError};
use crate::newer::NewerData;
use std::fs::File;
use std::hash::{BuildHasher, Hasher};
use std::os::unix::fs::FileExt;
use std::path::Path;

pub(super) const FILE_MAGIC: [u8; 8] = *b"TINTYPE\0";
/// The format version that this program writes and reads.
pub(super) const FORMAT_VERSION: u16 = 1;
pub(super) const FILE_HEADER_BYTES: u64 = 56;
/// The first bytes of every record.
pub(super) const RECORD_MAGIC: [u8; 4] = [0xA7, b'R', b'E', b'C'];
pub(super) const RECORD_HEADER_BYTES: u64 = 36;
const FILE_HEADER_LEN: usize = 56;
pub(super) const RECORD_HEADER_LEN: usize = 36;
/// Stored instead of the first height of the previous segment if there is none.
const NO_PREVIOUS: u64 = u64::MAX;
/// Stored instead of [`FileKind::LogSegment`] in a segment that was prepended to the log. The field for the previous segment then
/// has the first height of the next one.
const PREPENDED_SEGMENT: u8 = 3;
/// The most bytes that a payload may have. This is far more than the largest block that a genesis allows, and still small enough
/// to be read at once.
pub const PAYLOAD_BYTES_MAX: u32 = 32 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum FileKind {
    LogSegment = 1,
    Wal = 2,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum RecordKind {
    /// A block in the log: its hash, followed by the payload.
    Block = 1,
    /// The first record of a WAL. It says what the node may have signed before the records that follow.
    WalHead = 2,
    /// Something that the node has signed, in the WAL.
    Promise = 3,
}

impl RecordKind {
    fn from_byte(byte: u8) -> Option<Self> {
        [Self::Block, Self::WalHead, Self::Promise]
            .into_iter()
            .find(|kind| *kind as u8 == byte)
    }
}

/// Identifies a segment by its first height and its length. The next segment stores this about the one before it, so that a
/// missing or truncated segment is detected without reading it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SegmentRef {
    pub first: u64,
    pub bytes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FileHeader {
    pub kind: FileKind,
    /// The salt of all checksums in this file.
    pub salt: u64,
    /// The height of the first record in a log segment; 0 in a WAL.
    pub first: u64,
    /// The previous segment, if there was one when this one was started.
    pub previous: Option<SegmentRef>,
    /// The first height of the next segment. Only prepended segments have this.
    pub next: Option<u64>,
    /// The length of the file when it got its name. All of it was durable then, so an incomplete record before this offset is
    /// damage and not a torn tail.
    pub initial_len: u64,
}

impl FileHeader {
    /// A header with a new random salt.
    pub fn new(kind: FileKind, first: u64, previous: Option<SegmentRef>) -> Self {
        // The keys of the standard library's hasher come from the operating system's random source.
        let mut hasher = std::hash::RandomState::new().build_hasher();
        hasher.write_u64(first);
        Self {
            kind,
            salt: hasher.finish(),
            first,
            previous,
            next: None,
            initial_len: FILE_HEADER_BYTES,
        }
    }

    /// The header of a segment that is prepended to the one starting at `next`.
    pub fn prepended(first: u64, next: u64) -> Self {
        let next = Some(next);
        Self {
            next,
            ..Self::new(FileKind::LogSegment, first, None)
        }
    }

    pub fn encode(&self) -> [u8; FILE_HEADER_LEN] {
        let (kind, neighbour) = match (self.next, self.previous) {
            (Some(first), _) => (PREPENDED_SEGMENT, SegmentRef { first, bytes: 0 }),
            (None, Some(previous)) => (self.kind as u8, previous),
            (None, None) => {
                let (first, bytes) = (NO_PREVIOUS, 0);
                (self.kind as u8, SegmentRef { first, bytes })
            }
        };
        let mut bytes = [0; FILE_HEADER_LEN];
        bytes[..8].copy_from_slice(&FILE_MAGIC);
        bytes[8..10].copy_from_slice(&FORMAT_VERSION.to_be_bytes());
        bytes[10] = kind;
        bytes[12..20].copy_from_slice(&self.salt.to_be_bytes());
        bytes[20..28].copy_from_slice(&self.first.to_be_bytes());
        bytes[28..36].copy_from_slice(&neighbour.first.to_be_bytes());
        bytes[36..44].copy_from_slice(&neighbour.bytes.to_be_bytes());
        bytes[44..52].copy_from_slice(&self.initial_len.to_be_bytes());
        let checksum = crc32fast::hash(&bytes[..52]);
        bytes[52..].copy_from_slice(&checksum.to_be_bytes());
        bytes
    }

    /// Decodes a header and checks that the file has the expected kind.
    fn decode(bytes: &[u8; FILE_HEADER_LEN], kind: FileKind, path: &Path) -> Result<Self> {
        if crc32fast::hash(&bytes[..52]) != be_u32(bytes, 52) {
            return Err(StoreError::damaged(
                path,
                0,
                0,
                "the file header's checksum is wrong, or this is not a tintype file",
            ));
        }
        if bytes[..8] != FILE_MAGIC {
            return Err(StoreError::format(path, "it is not a tintype record file"));
        }
        let version = u16::from_be_bytes([bytes[8], bytes[9]]);
        let newer = NewerData::version("format version", version, FORMAT_VERSION);
        StoreError::refuse_newer(path, newer)?;
        if version != FORMAT_VERSION {
            return Err(StoreError::format(
                path,
                format!("it has format version {version}, this binary reads {FORMAT_VERSION}"),
            ));
        }
        let is_prepended = bytes[10] == PREPENDED_SEGMENT && kind == FileKind::LogSegment;
        if (bytes[10] != kind as u8 && !is_prepended) || bytes[11] != 0 {
            return Err(StoreError::format(
                path,
                format!("it is a file of kind {}, not {}", bytes[10], kind as u8),
            ));
        }
        let (previous, next) = match be_u64(bytes, 28) {
            next if is_prepended => (None, Some(next)),
            NO_PREVIOUS => (None, None),
            first => {
                let bytes = be_u64(bytes, 36);
                (Some(SegmentRef { first, bytes }), None)
            }
        };
        Ok(Self {
            kind,
            salt: be_u64(bytes, 12),
            first: be_u64(bytes, 20),
            previous,
            next,
            initial_len: be_u64(bytes, 44),
        })
    }

    pub(super) fn read(file: &File, path: &Path, kind: FileKind) -> Result<Self> {
        let mut bytes = [0; FILE_HEADER_LEN];
        let found = file.metadata().at("read the length of", path)?.len();
        if found < FILE_HEADER_BYTES {
            return Err(StoreError::damaged(
                path,
                0,
                0,
                format!("it has only {found} bytes, less than a file header"),
            ));
        }
        file.read_exact_at(&mut bytes, 0).at("read", path)?;
        Self::decode(&bytes, kind, path)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RecordHeader {
    pub kind: RecordKind,
    pub height: u64,
    /// How much of the file was durable when this record was written.
    pub durable_len: u64,
    pub payload_len: u32,
    pub payload_checksum: u32,
}

impl RecordHeader {
    pub fn encode(&self, salt: u64, offset: u64) -> [u8; RECORD_HEADER_LEN] {
        let mut bytes = [0; RECORD_HEADER_LEN];
        bytes[..4].copy_from_slice(&RECORD_MAGIC);
        bytes[4..8].copy_from_slice(&self.payload_len.to_be_bytes());
        bytes[8..16].copy_from_slice(&self.height.to_be_bytes());
        bytes[16..24].copy_from_slice(&self.durable_len.to_be_bytes());
        bytes[24] = self.kind as u8;
        bytes[28..32].copy_from_slice(&self.payload_checksum.to_be_bytes());
        let checksum = Checksum::new(salt, offset).add(&bytes[..32]).finish();
        bytes[32..].copy_from_slice(&checksum.to_be_bytes());
        bytes
    }

    /// Decodes the header at `offset`, or says what is wrong with it. The payload length of a valid header is within the limit.
    pub fn decode(
        bytes: &[u8; RECORD_HEADER_LEN],
        salt: u64,
        offset: u64,
    ) -> Result<Self, &'static str> {
        if bytes[..4] != RECORD_MAGIC {
            return Err("there is no record header");
        }
        if Checksum::new(salt, offset).add(&bytes[..32]).finish() != be_u32(bytes, 32) {
            return Err("the record header's checksum is wrong");
        }
        let payload_len = be_u32(bytes, 4);
        if payload_len > PAYLOAD_BYTES_MAX {
            return Err("the record is longer than allowed");
        }
        let Some(kind) = RecordKind::from_byte(bytes[24]) else {
            return Err("the record is of an unknown kind");
        };
        Ok(Self {
            kind,
            height: be_u64(bytes, 8),
            durable_len: be_u64(bytes, 16),
            payload_len,
            payload_checksum: be_u32(bytes, 28),
        })
    }

    /// Whether a header that does not decode is intact, and of a kind that was added later.
    pub fn newer_kind(
        bytes: &[u8; RECORD_HEADER_LEN],
        salt: u64,
        offset: u64,
    ) -> Option<NewerData> {
        let is_intact = Checksum::new(salt, offset).add(&bytes[..32]).finish() == be_u32(bytes, 32);
        NewerData::version("record kind", bytes[24], RecordKind::Promise as u8)
            .filter(|_| is_intact)
    }

    /// The length of the record, header included.
    pub fn record_bytes(&self) -> u64 {
        RECORD_HEADER_BYTES + u64::from(self.payload_len)
    }
}

/// A checksum that is valid only in one file and at one offset.
pub(super) struct Checksum(crc32fast::Hasher);

impl Checksum {
    pub fn new(salt: u64, offset: u64) -> Self {
        let mut hasher = crc32fast::Hasher::new();
        hasher.update(&salt.to_be_bytes());
        hasher.update(&offset.to_be_bytes());
        Self(hasher)
    }

    pub fn add(mut self, bytes: &[u8]) -> Self {
        self.0.update(bytes);
        self
    }

    pub fn finish(self) -> u32 {
        self.0.finalize()
    }
}

pub(super) fn be_u32(bytes: &[u8], at: usize) -> u32 {
    let mut out = [0; 4];
    out.copy_from_slice(&bytes[at..at + 4]);
    u32::from_be_bytes(out)
}

pub(super) fn be_u64(bytes: &[u8], at: usize) -> u64 {
    let mut out = [0; 8];
    out.copy_from_slice(&bytes[at..at + 8]);
    u64::from_be_bytes(out)
}
