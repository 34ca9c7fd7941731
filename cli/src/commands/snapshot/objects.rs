//! Snapshots in an object store: the layout of objects under a prefix, and the order in which they are written and verified.
//!
//! ```text
//! manifests/HEIGHT-ID     a manifest in the node's format; the height has 20 digits, so that the last name is the newest
//! pictures/HEIGHT-ID      the picture of its height, if the node had one
//! chunks/ID               a complete chunk
//! ```
//! Chunks are uploaded first and the manifest last. So if a manifest exists, its snapshot is complete. An interrupted export leaves only
//! chunks, which the next export reuses. Snapshots share equal chunks.
//!
//! # Trust
//! The bucket is not trusted. A manifest is verified by its certificate, and each chunk when it is downloaded. Only the existence of
//! objects is taken from the listing, so an export does not notice damaged chunks. They are detected when a snapshot is verified or
//! imported.
//!
//! # Cost
//! An export lists `chunks/` once, with one request per 1000 objects. (Asking for each chunk would need one request per chunk.) It
//! downloads only missing chunks from the node. At most [`BATCH_CHUNKS`] chunks are in memory.

use super::{
    bucket::Bucket,
    location::Location,
    node_snapshot::NodeSnapshot,
    trust::{Trust, check_same_chain, invalid_picture, manifest_failure, newer_snapshot},
};
use crate::failure::{Exit, Failure, Result};
use indicatif::ProgressBar;
use ledger::{
    codec::{self, CodecError},
    hash::ChainId,
    light::{PICTURE_RECORD_BYTES_MAX, PictureRecord},
    state::tree::Part,
    units::Height,
};
use rayon::iter::{IntoParallelIterator, ParallelIterator};
use snapshot::{
    archive::VerifiedBytes,
    chunk::{self, ChunkId},
    manifest::{MANIFEST_BYTES_MAX, Manifest, ManifestError, ManifestId, UntrustedManifest},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
};

/// Chunks that are transferred and verified together.
const BATCH_CHUNKS: usize = 16;

const MANIFESTS: &str = "manifests";
const CHUNKS: &str = "chunks";
const PICTURES: &str = "pictures";

/// A snapshot in an object store with a verified manifest.
#[derive(Debug)]
pub struct BucketSnapshot {
    bucket: Bucket,
    /// The snapshot's URL with its height.
    pub name: String,
    pub manifest: Manifest,
}

/// The result of an upload.
#[derive(Clone, Copy, Debug, Default)]
pub struct UploadReport {
    /// Uploaded chunks.
    pub chunks: u64,
    /// Uploaded bytes, including the manifest.
    pub bytes: u64,
    /// Total size of the snapshot in the object store.
    pub bytes_total: u64,
}

fn manifest_name(height: Height, id: ManifestId) -> String {
    format!("{:020}-{id}", height.0)
}

/// Parses the height and the id from the name of a manifest.
fn parse_manifest_name(name: &str) -> Option<(Height, ManifestId)> {
    let (height, id) = name.split_once('-')?;
    let parsed = (Height(height.parse().ok()?), ManifestId(id.parse().ok()?));
    (manifest_name(parsed.0, parsed.1) == name).then_some(parsed)
}

fn chunk_name(id: ChunkId) -> String {
    format!("{CHUNKS}/{id}")
}

impl BucketSnapshot {
    /// Opens the snapshot at `location` and verifies its manifest.
    pub fn open(location: &Location, trust: &Trust) -> Result<Self> {
        let bucket = Bucket::open(location)?;
        let (height, id) = find(&bucket, location)?;
        let name = location.url_of(height);
        let invalid = |why: String| {
            let message = format!("{name} is invalid: {why}");
            Failure::new(Exit::Disagreement, "verification_failed", message)
        };
        let object = format!("{MANIFESTS}/{}", manifest_name(height, id));
        let mut got = bucket.get(&[object], MANIFEST_BYTES_MAX);
        let bytes = got.pop().unwrap_or_else(|| Err(no_snapshot_at(&name)))?;
        let claimed =
            UntrustedManifest::decode_named(&bytes, id).map_err(|e| manifest_failure(&name, &e))?;
        if (claimed.height_claimed(), claimed.id()) != (height, id) {
            let found = manifest_name(claimed.height_claimed(), claimed.id());
            return Err(invalid(format!("its manifest is actually {found}")));
        }
        let manifest = trust
            .verify(claimed)
            .map_err(|e| manifest_failure(&name, &e))?;
        Ok(Self {
            bucket,
            name,
            manifest,
        })
    }

    /// Uploads a node's snapshot and its picture: only missing chunks, or all of them with `all`.
    ///
    /// # Errors
    /// If the node does not return the snapshot, or if the upload fails. Without its manifest, the snapshot is then not offered.
    pub fn export(
        location: &Location,
        source: &NodeSnapshot,
        picture: Option<&PictureRecord>,
        all: bool,
        bar: &ProgressBar,
    ) -> Result<UploadReport> {
        let manifest = &source.manifest;
        let bucket = Bucket::open(location)?;
        // Readers take the highest snapshot, and retention begins with the lowest.
        let listed = manifests(&bucket, None)?;
        let ends: Vec<_> = listed
            .first()
            .into_iter()
            .chain(listed.last())
            .copied()
            .collect();
        check_manifests(&bucket, location, &ends, manifest.header().chain)?;
        let existing = if all {
            BTreeMap::new()
        } else {
            existing_chunks(&bucket, manifest)?
        };
        let is_missing = |chunk: &&Part| !existing.contains_key(&ChunkId(chunk.hash));
        let missing: Vec<&Part> = manifest.chunks().iter().filter(is_missing).collect();
        let total: u64 = manifest
            .chunks()
            .iter()
            .map(|chunk| chunk.totals.bytes)
            .sum();
        bar.inc(total - missing.iter().map(|chunk| chunk.totals.bytes).sum::<u64>());
        let mut uploaded = UploadReport {
            chunks: missing.len() as u64,
            ..UploadReport::default()
        };
        for batch in missing.chunks(BATCH_CHUNKS) {
            let mut objects = Vec::new();
            for chunk in batch {
                let (_, bytes) = source.fetch(chunk)?;
                uploaded.bytes += bytes.len() as u64;
                objects.push((chunk_name(ChunkId(chunk.hash)), bytes));
            }
            bucket.put(objects)?;
            bar.inc(batch.iter().map(|chunk| chunk.totals.bytes).sum());
        }
        let bytes = manifest.encode();
        uploaded.bytes += bytes.len() as u64;
        uploaded.bytes_total = uploaded.bytes + existing.values().sum::<u64>();
        let name = manifest_name(manifest.height(), manifest.id());
        if let Some(picture) = picture {
            bucket.put(vec![(format!("{PICTURES}/{name}"), codec::encode(picture))])?;
        }
        bucket.put(vec![(format!("{MANIFESTS}/{name}"), bytes)])?;
        Ok(uploaded)
    }

    /// Deletes all but the newest `keep` snapshots up to `exported`, and the chunks that no other snapshot has. Nobody else may upload
    /// meanwhile: chunks without a manifest are deleted, too.
    ///
    /// # Errors
    /// If a request fails, or a manifest that stays cannot be read. Then no chunk is deleted.
    /// Nothing is deleted either if a newer program wrote one of the manifests.
    pub fn retain(location: &Location, keep: usize, exported: &Manifest) -> Result {
        let (newest, chain) = (exported.height(), exported.header().chain);
        let bucket = Bucket::open(location)?;
        let (known, ahead): (Vec<_>, Vec<_>) = manifests(&bucket, None)?
            .into_iter()
            .partition(|(height, _)| *height <= newest);
        let names: Vec<_> = known
            .iter()
            .chain(&ahead)
            .map(|(height, id)| manifest_name(*height, *id))
            .collect();
        let surplus = known.len().saturating_sub(keep);
        if surplus == 0 {
            return Ok(());
        }
        let (old, kept) = names.split_at(surplus);
        let objects = |folder: &str, names: &[String]| -> Vec<String> {
            names
                .iter()
                .map(|name| format!("{folder}/{name}"))
                .collect()
        };
        check_manifests(&bucket, location, &known[..surplus], chain)?;
        let mut needed = BTreeSet::new();
        for bytes in bucket.get(&objects(MANIFESTS, kept), MANIFEST_BYTES_MAX) {
            let manifest = UntrustedManifest::decode(&bytes?);
            let manifest = manifest.map_err(|e| manifest_failure(&location.folder_url(), &e))?;
            needed.extend(manifest.chunk_ids());
        }
        // The manifests first, so that each snapshot that is found is complete.
        bucket.delete(&objects(MANIFESTS, old))?;
        bucket.delete(&objects(PICTURES, old))?;
        let mut unused = Vec::new();
        bucket.list(CHUNKS, "", |name, _| {
            let id = name.parse().ok().map(ChunkId);
            unused.extend(id.filter(|id| !needed.contains(id)).map(chunk_name));
            ControlFlow::Continue(())
        })?;
        bucket.delete(&unused)
    }

    /// The picture of the snapshot's height, if it was exported. It is not verified.
    ///
    /// # Errors
    /// Exit code 4 if it is damaged.
    pub fn picture(&self) -> Result<Option<PictureRecord>> {
        let name = manifest_name(self.manifest.height(), self.manifest.id());
        let object = format!("{PICTURES}/{name}");
        let mut got = self.bucket.get(&[object], PICTURE_RECORD_BYTES_MAX);
        let bytes = match got.pop() {
            Some(Ok(bytes)) => bytes,
            Some(Err(failure)) if failure.code == "not_found" => return Ok(None),
            Some(Err(failure)) => return Err(failure),
            None => return Ok(None),
        };
        let picture = codec::decode(&bytes, PICTURE_RECORD_BYTES_MAX);
        let invalid = |e: &CodecError| invalid_picture(&format!("the picture in {}", self.name), e);
        picture.map(Some).map_err(|e| invalid(&e))
    }

    /// Downloads and verifies all chunks in the manifest's order, and passes them to `on_chunk`. Returns the size of the snapshot in the
    /// object store.
    ///
    /// # Errors
    /// Exit code 4 with the first chunk that is missing or invalid.
    pub fn for_each_chunk(&self, mut on_chunk: impl FnMut(VerifiedBytes) -> Result) -> Result<u64> {
        let mut bytes = self.manifest.encode().len() as u64;
        for batch in self.manifest.chunks().chunks(BATCH_CHUNKS) {
            for chunk in self.fetch(batch) {
                let chunk = chunk?;
                bytes += chunk.bytes.len() as u64;
                on_chunk(chunk)?;
            }
        }
        Ok(bytes)
    }

    /// Downloads and verifies chunks. The results are in the order of `chunks`.
    pub fn fetch(&self, chunks: &[Part]) -> Vec<Result<VerifiedBytes>> {
        let names: Vec<String> = chunks
            .iter()
            .map(|chunk| chunk_name(ChunkId(chunk.hash)))
            .collect();
        let got = self.bucket.get(&names, chunk::ENCODED_BYTES_MAX);
        let fetched: Vec<_> = chunks.iter().zip(got).collect();
        let verify = |(chunk, got): (&Part, Result<Vec<u8>>)| {
            let bytes = got.map_err(|failure| match &*failure.code {
                "not_found" => self.invalid_chunk(chunk, "it is missing"),
                "verification_failed" => self.invalid_chunk(chunk, &failure.message),
                _ => failure,
            })?;
            let verified = self.manifest.verify_chunk(chunk, &bytes);
            let chunk = verified.map_err(|e| self.invalid_chunk(chunk, &e.to_string()))?;
            Ok(VerifiedBytes { chunk, bytes })
        };
        fetched.into_par_iter().map(verify).collect()
    }

    /// The failure for a chunk that does not match the manifest.
    fn invalid_chunk(&self, chunk: &Part, why: &str) -> Failure {
        let index = self.manifest.chunks().iter().position(|c| c == chunk);
        let message = format!(
            "{} is invalid: chunk {} of {} ({}, prefix {}): {why}",
            self.name,
            index.unwrap_or_default() + 1,
            self.manifest.chunks().len(),
            chunk_name(ChunkId(chunk.hash)),
            chunk.prefix,
        );
        Failure::new(Exit::Disagreement, "verification_failed", message).help(
            "nothing was imported; to repair the snapshot, upload all chunks again with `tintype snapshot export --force`",
        )
    }
}

/// The manifests in the bucket, or those from a height on, sorted. A listing has no order.
fn manifests(bucket: &Bucket, from: Option<Height>) -> Result<Vec<(Height, ManifestId)>> {
    let after = from.map_or_else(String::new, |height| format!("{:020}", height.0));
    let mut found = Vec::new();
    bucket.list(MANIFESTS, &after, |name, _| {
        found.extend(parse_manifest_name(name));
        ControlFlow::Continue(())
    })?;
    found.sort_unstable_by_key(|(height, id)| (*height, id.0));
    Ok(found)
}

/// Fails if one of these manifests is of another chain or a newer program. Damaged ones pass.
fn check_manifests(
    bucket: &Bucket,
    location: &Location,
    listed: &[(Height, ManifestId)],
    chain: ChainId,
) -> Result {
    for &(height, id) in listed {
        let object = format!("{MANIFESTS}/{}", manifest_name(height, id));
        let bytes = match bucket.get(&[object], MANIFEST_BYTES_MAX).pop() {
            Some(Ok(bytes)) => bytes,
            Some(Err(failure)) if failure.exit != Exit::Disagreement => return Err(failure),
            _ => continue,
        };
        let url = location.url_of(height);
        match UntrustedManifest::decode_named(&bytes, id) {
            Ok(found) if found.id() == id => check_same_chain(&url, &found, chain)?,
            Err(ManifestError::Newer(found)) => return Err(newer_snapshot(&url, found)),
            _ => {}
        }
    }
    Ok(())
}

/// Finds the manifest at the requested height, or else the newest one.
fn find(bucket: &Bucket, location: &Location) -> Result<(Height, ManifestId)> {
    let wanted = location.height;
    let mut listed = manifests(bucket, wanted)?.into_iter();
    let found = match wanted {
        None => listed.next_back(),
        Some(wanted) => listed.find(|(height, _)| *height == wanted),
    };
    let name = wanted.map_or_else(|| location.folder_url(), |height| location.url_of(height));
    found.ok_or_else(|| no_snapshot_at(&name))
}

fn no_snapshot_at(name: &str) -> Failure {
    Failure::not_found(format!("no snapshot at {name}"))
        .help("use the URL of the export, s3://BUCKET/PREFIX, and add @HEIGHT for a snapshot that is not the newest")
}

/// The chunks of a manifest that exist in the bucket, with their sizes.
fn existing_chunks(bucket: &Bucket, manifest: &Manifest) -> Result<BTreeMap<ChunkId, u64>> {
    let mut existing = BTreeMap::new();
    bucket.list(CHUNKS, "", |name, bytes| {
        let id = name.parse().ok().map(ChunkId);
        if let Some(id) = id.filter(|id| manifest.chunk(id).is_some()) {
            existing.insert(id, bytes);
        }
        ControlFlow::Continue(())
    })?;
    Ok(existing)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::hash::Hash;

    #[test]
    fn manifest_names_sort_by_height_and_parse() {
        let id = ManifestId(Hash([0xab; 32]));
        let names: Vec<String> = [7, 10, u64::MAX]
            .map(|height| manifest_name(Height(height), id))
            .into();
        assert!(names.is_sorted(), "{names:?}");
        assert_eq!(parse_manifest_name(&names[1]), Some((Height(10), id)));
        for other in ["", "7", "7-", &names[0][1..], &names[0].to_uppercase()] {
            assert_eq!(parse_manifest_name(other), None, "{other}");
        }
    }
}
