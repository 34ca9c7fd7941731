//! Reads a snapshot from a file, a backup folder or an object store. Everything is verified.

use crate::{
    layout::{objects::BucketSnapshot, supplement::Supplement},
    place::BackupPlace,
    trust::{Trust, archive_failure, invalid_snapshot},
};
use client::Result;
use ledger::light::HeaderPath;
use snapshot::{
    archive::{Archive, Section, UnverifiedArchive, VerifiedBytes},
    manifest::Manifest,
};
use std::{fs::File, path::Path};

/// A snapshot outside any node, with a verified manifest. Its chunks are read in order.
#[derive(Debug)]
pub enum StoredSnapshot {
    /// An archive file, with its name.
    File(String, Archive<File>, HeaderPath),
    Bucket(BucketSnapshot),
}

impl StoredSnapshot {
    /// Opens a file or an S3 URL, and verifies the manifest.
    pub fn open(text: &str, trust: &Trust) -> Result<Self> {
        let (place, path) = (BackupPlace::open(text)?, Path::new(text));
        if matches!(place, BackupPlace::Bucket(..)) || path.join("manifests").is_dir() {
            return Ok(Self::Bucket(BucketSnapshot::open(
                &place,
                place.height(),
                trust,
            )?));
        }
        let file = crate::files::input::seekable(path)?;
        let archive =
            UnverifiedArchive::open(file).map_err(|error| archive_failure(text, &error))?;
        let headers = archive.headers().clone();
        let manifest = trust.verify(text, archive.manifest_claimed().clone(), &headers)?;
        let archive = archive
            .verify_by(|_| Ok(manifest))
            .map_err(|error| archive_failure(text, &error))?;
        Ok(Self::File(text.to_owned(), archive, headers))
    }

    pub const fn headers(&self) -> &HeaderPath {
        match self {
            Self::File(.., headers) => headers,
            Self::Bucket(objects) => &objects.headers,
        }
    }

    pub const fn manifest(&self) -> &Manifest {
        match self {
            Self::File(_, archive, _) => archive.manifest(),
            Self::Bucket(objects) => &objects.manifest,
        }
    }

    /// The file or URL, for messages.
    pub fn name(&self) -> &str {
        match self {
            Self::File(name, ..) => name,
            Self::Bucket(objects) => &objects.name,
        }
    }

    /// Reads and verifies what follows the chunks, once all of them were read.
    ///
    /// # Errors
    /// `NotVerified` if it is damaged.
    pub fn supplement(&mut self) -> Result<Option<Supplement>> {
        match self {
            Self::File(name, archive, headers) => {
                let manifest = archive.manifest().clone();
                let has_picture_alone = archive.has_picture_alone();
                let mut next = || {
                    archive
                        .next_section()
                        .map_err(|e| archive_failure(name, &e))
                };
                if has_picture_alone && let Section::Picture(record) = next()? {
                    return Supplement::new(name, &manifest, headers, *record).map(Some);
                }
                Supplement::read(name, &manifest, headers, &mut next)
            }
            Self::Bucket(objects) => objects.supplement(),
        }
    }

    /// Reads and verifies all chunks in the manifest's order, and passes them to `on_chunk`. Returns the size of the file or the stored
    /// objects.
    ///
    /// # Errors
    /// `NotVerified` with the first error.
    pub fn for_each_chunk(
        &mut self,
        on_chunk: &mut dyn FnMut(VerifiedBytes) -> Result,
    ) -> Result<u64> {
        let (manifest, name) = (self.manifest().clone(), self.name().to_owned());
        let mut is_first = true;
        let mut check_and_pass = |chunk: VerifiedBytes| {
            if std::mem::take(&mut is_first) {
                let checked = manifest.check_chunk_size(chunk.chunk.subtree());
                checked.map_err(|error| invalid_snapshot(&name, &error))?;
            }
            on_chunk(chunk)
        };
        match self {
            Self::File(name, archive, _) => {
                for chunk in archive.by_ref() {
                    check_and_pass(chunk.map_err(|error| archive_failure(name, &error))?)?;
                }
                Ok(archive.offset())
            }
            Self::Bucket(objects) => objects.for_each_chunk(&mut check_and_pass),
        }
    }
}
