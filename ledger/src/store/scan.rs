//! Reads record files: the scan that distinguishes a torn tail from damage, and the read of a single record.

use super::Result;
use super::error::{IoContext, StoreError};
use super::format::{
    Checksum, FILE_HEADER_BYTES, FileHeader, FileKind, RECORD_HEADER_BYTES, RECORD_HEADER_LEN,
    RECORD_MAGIC, RecordHeader, RecordKind,
};
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

const READ_BYTES: usize = 256 << 10;

pub(super) struct Record<'a> {
    pub number: u64,
    pub offset: u64,
    pub kind: RecordKind,
    pub height: u64,
    pub payload: &'a [u8],
}

/// The reason why a record cannot be read.
pub(super) enum RecordError {
    /// The record is torn or damaged.
    Invalid(&'static str),
    /// Reading the file failed.
    Store(StoreError),
}

impl RecordError {
    /// The error with the record's position. `number` counts the records before it.
    pub(super) fn at(self, path: &Path, offset: u64, number: u64) -> StoreError {
        match self {
            Self::Invalid(what) => StoreError::damaged(path, offset, number, what),
            Self::Store(error) => error,
        }
    }
}

impl From<StoreError> for RecordError {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

/// The torn tail of a file, which opening cuts off.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TornTail {
    pub path: PathBuf,
    /// The offset of the tail, and the length of the file without it.
    pub offset: u64,
    /// The number of complete records before it.
    pub records: u64,
    pub bytes: u64,
    /// What is wrong with its first record.
    pub what: String,
}

#[derive(Debug)]
pub(super) struct ScanResult {
    pub header: FileHeader,
    /// The length of the file up to the end of the last complete record.
    pub len: u64,
    /// The largest length that any record says was durable.
    pub durable_len: u64,
    pub torn_tail: Option<TornTail>,
}

/// Scans a whole file without changing it. See [`super::records`] for the rules.
pub(super) fn scan(
    file: &File,
    path: &Path,
    kind: FileKind,
    mut visit: impl FnMut(&Record<'_>) -> Result<()>,
) -> Result<ScanResult> {
    let header = FileHeader::read(file, path, kind)?;
    let end = file.metadata().at("read the length of", path)?.len();
    let mut found = ScanResult {
        header,
        len: FILE_HEADER_BYTES,
        durable_len: header.initial_len,
        torn_tail: None,
    };
    let mut reader = reader_at(file, path, FILE_HEADER_BYTES)?;
    let mut payload = Vec::new();
    let mut records = 0;
    while found.len < end {
        match next(&mut reader, path, header.salt, found.len, end, &mut payload) {
            Ok(record) => {
                // The checksum covers the offset, so only a bug can cause this.
                if record.durable_len > found.len {
                    let what = "the record claims that more was durable than was written";
                    return Err(StoreError::damaged(path, found.len, records, what));
                }
                visit(&Record {
                    number: records,
                    offset: found.len,
                    kind: record.kind,
                    height: record.height,
                    payload: &payload,
                })?;
                records += 1;
                found.durable_len = found.durable_len.max(record.durable_len);
                found.len += record.record_bytes();
            }
            Err(RecordError::Store(error)) => return Err(error),
            Err(RecordError::Invalid(what)) => {
                if let Some(later) = find_later_record(file, path, header.salt, found.len, end)? {
                    let what = format!(
                        "{what}, but the record at byte {later} was written after this one was durable"
                    );
                    return Err(StoreError::damaged(path, found.len, records, what));
                }
                found.torn_tail = Some(TornTail {
                    path: path.to_owned(),
                    offset: found.len,
                    records,
                    bytes: end - found.len,
                    what: what.to_owned(),
                });
                break;
            }
        }
    }
    // A file that was truncated at the end of a record has no incomplete record, so this is checked last and for all files.
    if found.len < found.durable_len {
        let what = match found.torn_tail {
            Some(tail) => tail.what,
            None => "the file ends here, but it was longer before".to_owned(),
        };
        return Err(StoreError::damaged(path, found.len, records, what));
    }
    Ok(found)
}

/// Reads the record at `offset`.
fn next(
    reader: &mut impl Read,
    path: &Path,
    salt: u64,
    offset: u64,
    end: u64,
    payload: &mut Vec<u8>,
) -> std::result::Result<RecordHeader, RecordError> {
    if end - offset < RECORD_HEADER_BYTES {
        return Err(RecordError::Invalid("the file ends within a record header"));
    }
    let mut bytes = [0; RECORD_HEADER_LEN];
    reader.read_exact(&mut bytes).at("read", path)?;
    let header = RecordHeader::decode(&bytes, salt, offset).map_err(RecordError::Invalid)?;
    if header.record_bytes() > end - offset {
        return Err(RecordError::Invalid("the file ends within a record"));
    }
    // The length is limited by PAYLOAD_BYTES_MAX in `decode` and by the size of the file.
    payload.resize(header.payload_len as usize, 0);
    reader.read_exact(payload).at("read", path)?;
    if Checksum::new(salt, offset).add(payload).finish() != header.payload_checksum {
        return Err(RecordError::Invalid("the record's checksum is wrong"));
    }
    Ok(header)
}

/// Searches for a record header after the offset `bad` that says this offset was durable. The search goes byte by byte, because
/// the length in the record at `bad` cannot be trusted.
pub(super) fn find_later_record(
    file: &File,
    path: &Path,
    salt: u64,
    bad: u64,
    end: u64,
) -> Result<Option<u64>> {
    let mut window = Vec::new();
    let mut at = bad + 1;
    while at + RECORD_HEADER_BYTES <= end {
        // Neighbouring windows overlap by the length of a header minus one byte, so that no header is missed.
        let count = usize::try_from(end - at).map_or(READ_BYTES, |left| left.min(READ_BYTES));
        window.resize(count, 0);
        file.read_exact_at(&mut window, at).at("read", path)?;
        for (i, bytes) in window.windows(RECORD_HEADER_LEN).enumerate() {
            if bytes[0] != RECORD_MAGIC[0] || bytes[..4] != RECORD_MAGIC {
                continue;
            }
            let mut header = [0; RECORD_HEADER_LEN];
            header.copy_from_slice(bytes);
            let offset = at + i as u64;
            if RecordHeader::decode(&header, salt, offset).is_ok_and(|h| h.durable_len > bad) {
                return Ok(Some(offset));
            }
        }
        at += (count - (RECORD_HEADER_LEN - 1)) as u64;
    }
    Ok(None)
}

/// The offsets of all records in a finished segment, found by jumping from header to header.
///
/// A finished segment was completely durable before the next one was started, so any error in it is damage.
pub(super) fn offsets(file: &File, path: &Path, header: &FileHeader, end: u64) -> Result<Vec<u32>> {
    let mut reader = reader_at(file, path, FILE_HEADER_BYTES)?;
    let mut offsets = Vec::new();
    let mut at = FILE_HEADER_BYTES;
    while at < end {
        let number = offsets.len() as u64;
        let damaged = |what: &str| StoreError::damaged(path, at, number, what);
        if end - at < RECORD_HEADER_BYTES {
            return Err(damaged("the file ends within a record header"));
        }
        let mut bytes = [0; RECORD_HEADER_LEN];
        reader.read_exact(&mut bytes).at("read", path)?;
        let record = RecordHeader::decode(&bytes, header.salt, at).map_err(damaged)?;
        if record.record_bytes() > end - at {
            return Err(damaged("the file ends within a record"));
        }
        if record.kind != RecordKind::Block
            || header.first.checked_add(number) != Some(record.height)
        {
            return Err(damaged("the record is not the expected block"));
        }
        offsets.push(u32::try_from(at).map_err(|_| damaged("the segment is too long"))?);
        skip(&mut reader, u64::from(record.payload_len)).at("read", path)?;
        at += record.record_bytes();
    }
    Ok(offsets)
}

#[derive(Clone, Copy, Debug)]
pub(super) struct RecordPosition {
    pub salt: u64,
    pub offset: u64,
    pub end: u64,
}

/// Reads one record. Fills `prefix` with the first bytes of the payload and returns the rest.
pub(super) fn read_record(
    file: &File,
    path: &Path,
    at: RecordPosition,
    prefix: &mut [u8],
) -> std::result::Result<(RecordHeader, Vec<u8>), RecordError> {
    let RecordPosition { salt, offset, end } = at;
    if end.saturating_sub(offset) < RECORD_HEADER_BYTES {
        return Err(RecordError::Invalid("the file ends within a record header"));
    }
    let mut bytes = [0; RECORD_HEADER_LEN];
    file.read_exact_at(&mut bytes, offset).at("read", path)?;
    let header = RecordHeader::decode(&bytes, salt, offset).map_err(RecordError::Invalid)?;
    if header.record_bytes() > end - offset {
        return Err(RecordError::Invalid("the file ends within a record"));
    }
    let Some(rest_len) = (header.payload_len as usize).checked_sub(prefix.len()) else {
        return Err(RecordError::Invalid("the record is too short"));
    };
    let start = offset + RECORD_HEADER_BYTES;
    file.read_exact_at(prefix, start).at("read", path)?;
    let mut rest = vec![0; rest_len];
    file.read_exact_at(&mut rest, start + prefix.len() as u64)
        .at("read", path)?;
    let checksum = Checksum::new(salt, offset).add(prefix).add(&rest).finish();
    if checksum != header.payload_checksum {
        return Err(RecordError::Invalid("the record's checksum is wrong"));
    }
    Ok((header, rest))
}

pub(super) fn reader_at<'f>(
    file: &'f File,
    path: &Path,
    offset: u64,
) -> Result<BufReader<&'f File>> {
    let mut reader = BufReader::with_capacity(READ_BYTES, file);
    reader.seek(SeekFrom::Start(offset)).at("read", path)?;
    Ok(reader)
}

/// Skips bytes without copying them, and without a system call if they are buffered.
fn skip(reader: &mut BufReader<&File>, count: u64) -> std::io::Result<()> {
    if count <= reader.buffer().len() as u64 {
        if let Ok(count) = usize::try_from(count) {
            reader.consume(count);
        }
        return Ok(());
    }
    match i64::try_from(count) {
        Ok(count) => reader.seek_relative(count),
        Err(error) => Err(std::io::Error::other(error)),
    }
}
