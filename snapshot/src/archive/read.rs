//! Reads an archive from start to end.

use super::{ArchiveError, FORMAT, FORMAT_WITH_PICTURE, HEAD_BYTES, MAGIC};
use crate::{
    chunk::{self, VerifiedChunk},
    manifest::{MANIFEST_BYTES_MAX, Manifest, ManifestError, UntrustedManifest},
};
use ledger::{
    codec,
    light::{PICTURE_RECORD_BYTES_MAX, PictureRecord},
    state::tree::Part,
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
    has_picture: bool,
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
        if format != FORMAT && format != FORMAT_WITH_PICTURE {
            return Err(ArchiveError::Format(format));
        }
        let len = u64::from(u32::from_be_bytes(len));
        if len > MANIFEST_BYTES_MAX as u64 {
            return Err(ArchiveError::ManifestLength(len));
        }
        let mut bytes = Vec::new();
        file.by_ref().take(len).read_to_end(&mut bytes)?;
        let offset = (HEAD_BYTES + bytes.len()) as u64;
        if (bytes.len() as u64) < len {
            return Err(ArchiveError::TruncatedManifest { offset });
        }
        Ok(Self {
            manifest: UntrustedManifest::decode(&bytes)?,
            file,
            offset,
            has_picture: format == FORMAT_WITH_PICTURE,
        })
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
        Ok(Archive::new(
            manifest,
            self.file,
            self.offset,
            self.has_picture,
        ))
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
    has_picture: bool,
    /// The encoded picture with its length, once all chunks were read.
    picture: Option<Vec<u8>>,
}

/// A chunk that was read and not yet verified.
struct Unverified {
    index: usize,
    offset: u64,
    chunk: Part,
    bytes: Vec<u8>,
}

impl<R: Read> Archive<R> {
    const fn new(manifest: Manifest, file: R, offset: u64, has_picture: bool) -> Self {
        Self {
            manifest,
            file,
            offset,
            next: 0,
            ready: VecDeque::new(),
            error: None,
            finished: false,
            has_picture,
            picture: None,
        }
    }

    /// The archive's picture, if it has one and all chunks were read. It is not verified.
    ///
    /// # Errors
    /// [`ArchiveError::Picture`]. The chunks are valid all the same.
    pub fn take_picture(&mut self) -> Result<Option<PictureRecord>, ArchiveError> {
        let Some(bytes) = self.picture.take() else {
            return Ok(None);
        };
        let encoded = bytes.split_first_chunk::<4>().and_then(|(len, rest)| {
            (u32::from_be_bytes(*len) as usize == rest.len()).then_some(rest)
        });
        let picture = encoded.and_then(|e| codec::decode(e, PICTURE_RECORD_BYTES_MAX).ok());
        picture.map(Some).ok_or(ArchiveError::Picture)
    }

    pub const fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// The number of bytes read so far. After the last chunk this is the size of the archive.
    pub const fn offset(&self) -> u64 {
        self.offset
    }

    /// The manifest, the file, the number of bytes read, and whether a picture follows the chunks.
    pub(super) fn into_parts(self) -> (Manifest, R, u64, bool) {
        (self.manifest, self.file, self.offset, self.has_picture)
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

    /// Reads the rest of the file, which is the picture. Whether it is valid is found out in [`Self::take_picture`].
    fn read_picture(&mut self) -> Result<(), ArchiveError> {
        let mut bytes = Vec::new();
        let max = (4 + PICTURE_RECORD_BYTES_MAX) as u64;
        self.file.by_ref().take(max).read_to_end(&mut bytes)?;
        self.offset += bytes.len() as u64;
        self.picture = Some(bytes);
        Ok(())
    }

    /// Reads the next chunk. Returns `None` at the end of the archive.
    fn read_chunk(&mut self) -> Result<Option<Unverified>, ArchiveError> {
        let count = self.manifest.chunks().len();
        let Some(chunk) = self.manifest.chunks().get(self.next).copied() else {
            if std::mem::take(&mut self.has_picture) {
                self.read_picture()?;
            }
            let mut more = [0];
            if read_up_to(&mut self.file, &mut more)? > 0 {
                return Err(ArchiveError::Trailing(self.offset));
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
