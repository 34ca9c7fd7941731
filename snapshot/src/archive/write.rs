//! Writes an archive, chunk by chunk.

use super::{ArchiveError, FORMAT, FORMAT_WITH_SECTIONS, MAGIC, Section};
use crate::{chunk::VerifiedChunk, manifest::Manifest};
use ledger::{light::HeaderPath, store::frames};
use std::io::{self, Write};

#[derive(Debug)]
pub struct ArchiveWriter<W> {
    file: W,
    bytes: u64,
}

impl<W: Write> ArchiveWriter<W> {
    /// Writes the header and the manifest. Then the caller adds each chunk with [`Self::put`], in the manifest's order.
    /// With `headers`, sections must follow, up to [`Section::End`].
    pub fn begin(
        file: W,
        manifest: &Manifest,
        headers: Option<&HeaderPath>,
    ) -> Result<Self, ArchiveError> {
        let mut writer = Self { file, bytes: 0 };
        writer.write(&MAGIC)?;
        writer.write(&[headers.map_or(FORMAT, |_| FORMAT_WITH_SECTIONS)])?;
        writer.write_with_length(&manifest.encode())?;
        if let Some(headers) = headers {
            writer.bytes += frames::write(&mut writer.file, headers)?;
        }
        Ok(writer)
    }

    /// Writes the next chunk. `bytes` must be the encoding of the whole chunk that was verified, not a patch.
    pub fn put(&mut self, chunk: &VerifiedChunk, bytes: &[u8]) -> Result<(), ArchiveError> {
        debug_assert!(
            crate::chunk::patch::base_of(bytes).is_none(),
            "{chunk:?} is whole"
        );
        Ok(self.write_with_length(bytes)?)
    }

    /// Writes a section, after the last chunk.
    pub fn put_section(&mut self, section: &Section) -> Result<(), ArchiveError> {
        self.bytes += frames::write(&mut self.file, section)?;
        Ok(())
    }

    /// Returns the underlying writer and the size of the archive in bytes.
    pub fn finish(mut self) -> Result<(W, u64), ArchiveError> {
        self.file.flush()?;
        Ok((self.file, self.bytes))
    }

    fn write_with_length(&mut self, bytes: &[u8]) -> io::Result<()> {
        // The largest argument is a manifest, with at most 8 MiB.
        let len = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
        self.write(&len.to_be_bytes())?;
        self.write(bytes)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all(bytes)?;
        self.bytes += bytes.len() as u64;
        Ok(())
    }
}
