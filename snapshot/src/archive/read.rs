//! Reads an archive from start to end.

use super::{
    ArchiveError, FORMAT, FORMAT_WITH_PICTURE, FORMAT_WITH_SECTIONS, HEAD_BYTES, MAGIC, Section,
};
use crate::{
    chunk::{self, VerifiedChunk},
    manifest::{MANIFEST_BYTES_MAX, Manifest, ManifestError, UntrustedManifest},
};
use ledger::{
    codec,
    light::{HeaderPath, PICTURE_RECORD_BYTES_MAX},
    state::tree::Part,
    store::frames,
};
use rayon::iter::{IntoParallelRefIterator, ParallelIterator};
use std::{
    collections::VecDeque,
    io::{self, Read},
};

/// The number of chunks that are read before they are verified in parallel.
const BATCH_CHUNKS: usize = 16;

/// An archive of which only the manifest was read. Nothing is verified yet.
#[derive(Debug)]
pub struct UnverifiedArchive<R> {
    manifest: UntrustedManifest,
    file: R,
    offset: u64,
    format: u8,
    headers: HeaderPath,
}

/// A verified chunk with its encoded bytes.
#[derive(Clone, Debug)]
pub struct VerifiedBytes {
    pub chunk: VerifiedChunk,
    /// The encoding of the whole chunk (not a patch).
    pub bytes: Vec<u8>,
}

impl<R: Read> UnverifiedArchive<R> {
    /// Reads the manifest.
    ///
    /// # Errors
    /// [`ArchiveError`] if this is not an archive, or its manifest cannot be decoded.
    pub fn open(mut file: R) -> Result<Self, ArchiveError> {
        let mut head = [0; HEAD_BYTES];
        let found = read_up_to(&mut file, &mut head)?;
        let (magic, rest) = head.split_at(MAGIC.len());
        if found < MAGIC.len() || *magic != MAGIC {
            return Err(ArchiveError::NotAnArchive);
        }
        let [format, len @ ..] = *rest.first_chunk::<5>().unwrap_or(&[0; 5]);
        if found < HEAD_BYTES {
            let offset = found as u64;
            return Err(ArchiveError::TruncatedManifest { offset });
        }
        if !(FORMAT..=FORMAT_WITH_SECTIONS).contains(&format) {
            return Err(ArchiveError::Format(format));
        }
        let len = u64::from(u32::from_be_bytes(len));
        if len > MANIFEST_BYTES_MAX as u64 {
            return Err(ArchiveError::ManifestLength(len));
        }
        let mut bytes = Vec::new();
        file.by_ref().take(len).read_to_end(&mut bytes)?;
        let mut offset = (HEAD_BYTES + bytes.len()) as u64;
        if (bytes.len() as u64) < len {
            return Err(ArchiveError::TruncatedManifest { offset });
        }
        let manifest = UntrustedManifest::decode(&bytes)?;
        let headers = match format {
            FORMAT_WITH_SECTIONS => read_frame(&mut file, &mut offset, ArchiveError::Headers)?,
            _ => HeaderPath::new(),
        };
        Ok(Self {
            manifest,
            file,
            offset,
            format,
            headers,
        })
    }

    /// The headers that lead to the manifest and to the picture. They are not verified.
    pub const fn headers(&self) -> &HeaderPath {
        &self.headers
    }

    pub const fn manifest_claimed(&self) -> &UntrustedManifest {
        &self.manifest
    }

    /// Verifies the manifest with a function of the caller's choice, for example [`UntrustedManifest::verify`] with the
    /// genesis validators.
    ///
    /// # Errors
    /// [`ArchiveError::Manifest`].
    pub fn verify_by(
        self,
        verify: impl FnOnce(UntrustedManifest) -> Result<Manifest, ManifestError>,
    ) -> Result<Archive<R>, ArchiveError> {
        let manifest = verify(self.manifest)?;
        Ok(Archive::new(manifest, self.file, self.offset, self.format))
    }
}

/// An archive whose manifest is verified. It is an iterator over its chunks, each verified, and ends with the file or
/// after the first error.
#[derive(Debug)]
pub struct Archive<R> {
    manifest: Manifest,
    file: R,
    offset: u64,
    /// The index of the next chunk to read.
    next: usize,
    ready: VecDeque<VerifiedBytes>,
    /// An error that is returned after the chunks in `ready`.
    error: Option<ArchiveError>,
    finished: bool,
    /// The format, or [`FORMAT`] once nothing more follows the chunks.
    format: u8,
}

/// A chunk that was read and not yet verified.
struct Unverified {
    index: usize,
    offset: u64,
    chunk: Part,
    bytes: Vec<u8>,
}

impl<R: Read> Archive<R> {
    const fn new(manifest: Manifest, file: R, offset: u64, format: u8) -> Self {
        Self {
            manifest,
            file,
            offset,
            next: 0,
            ready: VecDeque::new(),
            error: None,
            finished: false,
            format,
        }
    }

    /// Reads the next section, after all chunks were read.
    ///
    /// # Errors
    /// [`ArchiveError::Picture`]. The chunks are valid all the same.
    pub fn next_section(&mut self) -> Result<Section, ArchiveError> {
        let section = match self.format {
            FORMAT => return Ok(Section::End),
            FORMAT_WITH_PICTURE => self.read_picture()?,
            _ => read_frame(&mut self.file, &mut self.offset, ArchiveError::Picture)?,
        };
        if self.format == FORMAT_WITH_PICTURE || section == Section::End {
            self.format = FORMAT;
            self.check_end()?;
        }
        Ok(section)
    }

    /// Whether the next section is the picture of format 2, which includes the transactions.
    pub const fn has_picture_alone(&self) -> bool {
        self.format == FORMAT_WITH_PICTURE
    }

    pub const fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// The number of bytes read so far. After the last chunk this is the size of the archive.
    pub const fn offset(&self) -> u64 {
        self.offset
    }

    /// The manifest, the file, the number of bytes read, and whether anything follows the chunks.
    pub(super) fn into_parts(self) -> (Manifest, R, u64, bool) {
        (self.manifest, self.file, self.offset, self.format != FORMAT)
    }

    /// Reads the next [`BATCH_CHUNKS`] chunks and verifies them in parallel.
    fn read_batch(&mut self) {
        let mut read = Vec::new();
        while read.len() < BATCH_CHUNKS && self.error.is_none() {
            match self.read_chunk() {
                Ok(Some(chunk)) => read.push(chunk),
                Ok(None) => break,
                Err(error) => self.error = Some(error),
            }
        }
        if read.len() < BATCH_CHUNKS && self.error.is_none() {
            self.finished = true;
        }
        let count = self.manifest.chunks().len() as u64;
        let verify = |read: &Unverified| {
            let verified = self.manifest.verify_chunk(&read.chunk, &read.bytes);
            verified.map_err(|error| ArchiveError::Chunk {
                index: read.index as u64,
                count,
                offset: read.offset,
                prefix: read.chunk.prefix,
                error: Box::new(error),
            })
        };
        let verified: Vec<Result<VerifiedChunk, ArchiveError>> =
            read.par_iter().map(verify).collect();
        for (read, verified) in read.into_iter().zip(verified) {
            match verified {
                Ok(chunk) => {
                    let bytes = read.bytes;
                    self.ready.push_back(VerifiedBytes { chunk, bytes });
                }
                Err(error) => {
                    self.error = Some(error);
                    return;
                }
            }
        }
    }

    /// Reads the rest of a file of format 2.
    fn read_picture(&mut self) -> Result<Section, ArchiveError> {
        let mut bytes = Vec::new();
        let max = (4 + PICTURE_RECORD_BYTES_MAX) as u64;
        self.file.by_ref().take(max).read_to_end(&mut bytes)?;
        self.offset += bytes.len() as u64;
        let encoded = bytes.split_first_chunk::<4>().and_then(|(len, rest)| {
            (u32::from_be_bytes(*len) as usize == rest.len()).then_some(rest)
        });
        let picture = encoded.and_then(|e| codec::decode(e, PICTURE_RECORD_BYTES_MAX).ok());
        picture.map(Section::Picture).ok_or(ArchiveError::Picture)
    }

    fn check_end(&mut self) -> Result<(), ArchiveError> {
        match read_up_to(&mut self.file, &mut [0])? {
            0 => Ok(()),
            _ => Err(ArchiveError::Trailing(self.offset)),
        }
    }

    /// Reads the next chunk. Returns `None` at the end of the archive.
    fn read_chunk(&mut self) -> Result<Option<Unverified>, ArchiveError> {
        let count = self.manifest.chunks().len();
        let Some(chunk) = self.manifest.chunks().get(self.next).copied() else {
            if self.format == FORMAT {
                self.check_end()?;
            }
            return Ok(None);
        };
        let index = self.next;
        let truncated = |offset| ArchiveError::Truncated {
            index: index as u64,
            count: count as u64,
            offset,
        };
        let mut len = [0; 4];
        let found = read_up_to(&mut self.file, &mut len)?;
        if found < len.len() {
            return Err(truncated(self.offset + found as u64));
        }
        let offset = self.offset + 4;
        let len = u64::from(u32::from_be_bytes(len));
        if len > chunk::ENCODED_BYTES_MAX as u64 {
            return Err(ArchiveError::Chunk {
                index: index as u64,
                count: count as u64,
                offset,
                prefix: chunk.prefix,
                error: Box::new(chunk::ChunkError::TooLong {
                    found: usize::try_from(len).unwrap_or(usize::MAX),
                    max: chunk::ENCODED_BYTES_MAX,
                }),
            });
        }
        let mut bytes = Vec::new();
        self.file.by_ref().take(len).read_to_end(&mut bytes)?;
        self.offset = offset + bytes.len() as u64;
        if (bytes.len() as u64) < len {
            return Err(truncated(self.offset));
        }
        self.next += 1;
        Ok(Some(Unverified {
            index,
            offset,
            chunk,
            bytes,
        }))
    }
}

impl<R: Read> Iterator for Archive<R> {
    type Item = Result<VerifiedBytes, ArchiveError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ready.is_empty() && self.error.is_none() && !self.finished {
            self.read_batch();
        }
        if let Some(ready) = self.ready.pop_front() {
            return Some(Ok(ready));
        }
        let error = self.error.take()?;
        self.finished = true;
        Some(Err(error))
    }
}

/// Fills a buffer as far as the file has bytes. Returns the number of bytes read.
fn read_up_to(file: &mut impl Read, buffer: &mut [u8]) -> io::Result<usize> {
    let mut filled = 0;
    while let Some(rest) = buffer.get_mut(filled..).filter(|rest| !rest.is_empty()) {
        match file.read(rest) {
            Ok(0) => break,
            Ok(read) => filled += read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(filled)
}

/// Reads a frame, and adds its size to `offset`.
fn read_frame<T: serde::Serialize + serde::de::DeserializeOwned>(
    file: &mut impl Read,
    offset: &mut u64,
    damaged: ArchiveError,
) -> Result<T, ArchiveError> {
    let mut counted = file.take(u64::MAX);
    let read = frames::read_untrusted(&mut counted);
    *offset += u64::MAX - counted.limit();
    read.map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData => damaged,
        _ => error.into(),
    })
}
