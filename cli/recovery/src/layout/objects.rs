//! Snapshots in a bucket or a backup folder: the layout of their objects, and the order in which they are written and verified.
//!
//! ```text
//! manifests/HEIGHT-ID     a manifest in the node's format; the height has 20 digits, so that the last name is the newest
//! supplements/HEIGHT-ID   a frame with the headers that lead to it, and the hashes of its parts
//! parts/HEIGHT-ID-HASH    some sections of its supplement
//! pictures/HEIGHT-ID      only its picture, from release 1807688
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
//! downloads only missing chunks from the node. At most `BATCH_CHUNKS` chunks are in memory.

use crate::{
    error::{not_found, not_verified},
    fetch::node_snapshot::NodeSnapshot,
    layout::supplement::{Supplement, check_headers},
    place::BackupPlace,
    trust::{
        Trust, check_same_chain, invalid_picture, invalid_snapshot, manifest_failure,
        newer_snapshot,
    },
};
use client::{Error, ErrorKind, Result};
use ledger::{
    codec::{self, ENCODED_BYTES_MAX},
    hash::{ChainId, Hash},
    light::HeaderPath,
    state::tree::Part,
    store::frames,
    units::Height,
};
use rayon::iter::{IntoParallelIterator, ParallelIterator};
use sha2::{Digest, Sha256};
use snapshot::{
    archive::{Section, VerifiedBytes},
    chunk::{self, ChunkId},
    manifest::{MANIFEST_BYTES_MAX, Manifest, ManifestError, ManifestId, UntrustedManifest},
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Chunks that are transferred and verified together.
const BATCH_CHUNKS: usize = 16;

const MANIFESTS: &str = "manifests";
const CHUNKS: &str = "chunks";
const PICTURES: &str = "pictures";
const SUPPLEMENTS: &str = "supplements";
const PARTS: &str = "parts";
/// A part gets no further section once it has this many bytes.
const PART_BYTES: usize = 8 << 20;

/// A snapshot in an object store with a verified manifest.
#[derive(Debug)]
pub struct BucketSnapshot {
    bucket: BackupPlace,
    /// The snapshot's URL with its height.
    pub name: String,
    pub manifest: Manifest,
    pub headers: HeaderPath,
    parts: Vec<Hash>,
}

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
    /// Opens the snapshot at a height, or the newest one, and verifies its manifest.
    pub fn open(bucket: &BackupPlace, height: Option<Height>, trust: &Trust) -> Result<Self> {
        let found = manifests(bucket)?
            .into_iter()
            .rfind(|(at, _)| height.is_none_or(|height| height == *at));
        let none = || {
            no_snapshot_at(&height.map_or_else(|| bucket.name(), |height| bucket.name_at(height)))
        };
        Self::open_listed(bucket, found.ok_or_else(none)?, trust)
    }

    /// Opens one of [`manifests`].
    pub fn open_listed(
        bucket: &BackupPlace,
        (height, id): (Height, ManifestId),
        trust: &Trust,
    ) -> Result<Self> {
        let name = bucket.name_at(height);
        let object = format!("{MANIFESTS}/{}", manifest_name(height, id));
        let mut got = bucket.get(&[object], MANIFEST_BYTES_MAX);
        let bytes = got.pop().unwrap_or_else(|| Err(no_snapshot_at(&name)))?;
        let claimed =
            UntrustedManifest::decode_named(&bytes, id).map_err(|e| manifest_failure(&name, &e))?;
        if (claimed.height_claimed(), claimed.id()) != (height, id) {
            let found = manifest_name(claimed.height_claimed(), claimed.id());
            let message = format!("{name} is invalid: its manifest is actually {found}");
            return Err(not_verified(message));
        }
        let index = bucket.get_one(
            format!("{SUPPLEMENTS}/{}", manifest_name(height, id)),
            ENCODED_BYTES_MAX,
        )?;
        // Damage here must not cost the state. `supplement` then finds no such part.
        let decode = |bytes: Vec<u8>| {
            let mut rest = &bytes[..];
            let index = frames::read_untrusted(&mut rest).ok();
            let whole = index.filter(|_| rest.is_empty());
            whole.unwrap_or_else(|| (HeaderPath::new(), vec![Hash::default()]))
        };
        let (headers, parts) = index.map(decode).unwrap_or_default();
        let manifest = trust.verify(&name, claimed, &headers)?;
        Ok(Self {
            bucket: bucket.clone(),
            name,
            manifest,
            headers,
            parts,
        })
    }

    /// Uploads a node's snapshot and its picture: only missing chunks, or all of them with `all`.
    ///
    /// # Errors
    /// If the node does not return the snapshot, or if the upload fails. Without its manifest, the snapshot is then not offered.
    pub fn export(
        bucket: &BackupPlace,
        source: &NodeSnapshot,
        supplement: Option<&Supplement>,
        all: bool,
        advance: &dyn Fn(u64),
    ) -> Result<UploadReport> {
        let manifest = &source.manifest;
        check_chain(bucket, manifest.header().chain)?;
        let existing = if all {
            BTreeMap::new()
        } else {
            existing_chunks(bucket, manifest)?
        };
        let is_missing = |chunk: &&Part| !existing.contains_key(&ChunkId(chunk.hash));
        let missing: Vec<&Part> = manifest.chunks().iter().filter(is_missing).collect();
        let present = manifest.chunks().iter().filter(|chunk| !is_missing(chunk));
        advance(present.map(|chunk| chunk.totals.bytes).sum());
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
            advance(batch.iter().map(|chunk| chunk.totals.bytes).sum());
        }
        let bytes = manifest.encode();
        uploaded.bytes += bytes.len() as u64;
        uploaded.bytes_total = uploaded.bytes + existing.values().sum::<u64>();
        let name = manifest_name(manifest.height(), manifest.id());
        // The nodes may have forgotten what an earlier export of this height got.
        let is_whole = supplement.is_some_and(Supplement::has_all_transactions);
        let stored =
            || Self::open(bucket, Some(manifest.height()), &Trust::SelfSigned)?.supplement();
        let count = |s: &Supplement| s.picture.transactions.len();
        if is_whole || !stored().is_ok_and(|old| old.as_ref().map(count) > supplement.map(count)) {
            put_supplement(bucket, &name, &source.headers, supplement)?;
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
    pub fn retain(bucket: &BackupPlace, keep: usize, exported: &Manifest) -> Result {
        let (newest, chain) = (exported.height(), exported.header().chain);
        let (known, ahead): (Vec<_>, Vec<_>) = manifests(bucket)?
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
        check_manifests(bucket, &known[..surplus], chain)?;
        let mut needed = BTreeSet::new();
        for bytes in bucket.get(&objects(MANIFESTS, kept), MANIFEST_BYTES_MAX) {
            let manifest = UntrustedManifest::decode(&bytes?);
            let manifest = manifest.map_err(|e| manifest_failure(&bucket.name(), &e))?;
            needed.extend(manifest.chunk_ids());
        }
        // The manifests first, so that each snapshot that is found is complete.
        bucket.delete(&objects(MANIFESTS, old))?;
        bucket.delete(&objects(PICTURES, old))?;
        bucket.delete(&objects(SUPPLEMENTS, old))?;
        let mut unused = Vec::new();
        bucket.list(PARTS, &mut |name, _| {
            let owner = name.rsplit_once('-').map(|(owner, _)| owner.to_owned());
            if owner.is_some_and(|owner| {
                parse_manifest_name(&owner).is_some() && !kept.contains(&owner)
            }) {
                unused.push(format!("{PARTS}/{name}"));
            }
        })?;
        bucket.delete(&std::mem::take(&mut unused))?;
        bucket.list(CHUNKS, &mut |name, _| {
            let id = name.parse().ok().map(ChunkId);
            unused.extend(id.filter(|id| !needed.contains(id)).map(chunk_name));
        })?;
        bucket.delete(&unused)
    }

    /// Reads and verifies the supplement, if one was exported.
    ///
    /// # Errors
    /// `NotVerified` if it is damaged.
    pub fn supplement(&self) -> Result<Option<Supplement>> {
        let name = manifest_name(self.manifest.height(), self.manifest.id());
        let invalid = |why: &dyn std::fmt::Display| {
            invalid_picture(&format!("the picture in {}", self.name), why)
        };
        if self.parts.is_empty() {
            check_headers(&self.name, &self.headers)?;
            let Some(bytes) = self
                .bucket
                .get_one(format!("{PICTURES}/{name}"), ENCODED_BYTES_MAX)?
            else {
                return Ok(None);
            };
            let record = codec::decode(&bytes, ENCODED_BYTES_MAX).map_err(|e| invalid(&e))?;
            return Supplement::new(&self.name, &self.manifest, &self.headers, record).map(Some);
        }
        let (mut parts, mut rest) = (self.parts.iter(), VecDeque::new());
        Supplement::read(&self.name, &self.manifest, &self.headers, &mut || {
            if rest.is_empty()
                && let Some(hash) = parts.next()
            {
                let part = self
                    .bucket
                    .get_one(part_name(&name, hash), PART_BYTES + ENCODED_BYTES_MAX)?;
                let intact = part.filter(|part| part_hash(part) == *hash);
                rest = intact
                    .ok_or_else(|| invalid(&"a part of it is missing or damaged"))?
                    .into();
            }
            match frames::read_untrusted(&mut rest).map_err(|e| invalid(&e))? {
                Section::End if !rest.is_empty() || parts.len() > 0 => {
                    Err(invalid(&"it has data after its last section"))
                }
                section => Ok(section),
            }
        })
    }

    /// Downloads and verifies all chunks in the manifest's order, and passes them to `on_chunk`. Returns the size of the snapshot in the
    /// object store.
    ///
    /// # Errors
    /// `NotVerified` with the first chunk that is missing or invalid.
    pub fn for_each_chunk(&self, on_chunk: &mut dyn FnMut(VerifiedBytes) -> Result) -> Result<u64> {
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
    fn invalid_chunk(&self, chunk: &Part, why: &str) -> Error {
        let index = self.manifest.chunks().iter().position(|c| c == chunk);
        let message = format!(
            "{} is invalid: chunk {} of {} ({}, prefix {}): {why}",
            self.name,
            index.unwrap_or_default() + 1,
            self.manifest.chunks().len(),
            chunk_name(ChunkId(chunk.hash)),
            chunk.prefix,
        );
        not_verified(message).help(
            "nothing was imported; to repair the snapshot, upload all chunks again with `tintype snapshot export --force`",
        )
    }
}

/// Short enough for servers that encode an object's key as the name of a file.
fn part_name(manifest: &str, hash: &Hash) -> String {
    format!("{PARTS}/{manifest}-{hash:.16}")
}

fn part_hash(part: &[u8]) -> Hash {
    Hash(Sha256::digest(part).into())
}

/// Parts are named by their content, so an interrupted export leaves an earlier supplement whole.
fn put_supplement(
    bucket: &BackupPlace,
    name: &str,
    headers: &HeaderPath,
    supplement: Option<&Supplement>,
) -> Result {
    let too_large = |error| invalid_snapshot(name, &error);
    let (mut part, mut parts, mut index) = (Vec::new(), Vec::new(), Vec::new());
    let mut put = |section: &Section| {
        frames::write(&mut part, section).map_err(too_large)?;
        if part.len() < PART_BYTES && *section != Section::End {
            return Ok(());
        }
        let hash = part_hash(&part);
        parts.push(hash);
        bucket.put(vec![(part_name(name, &hash), std::mem::take(&mut part))])
    };
    if let Some(supplement) = supplement {
        supplement.write(&mut put)?;
        put(&Section::End)?;
    }
    frames::write(&mut index, &(headers, parts)).map_err(too_large)?;
    bucket.put(vec![(format!("{SUPPLEMENTS}/{name}"), index)])
}

/// Refuses a place of another chain. Readers take the highest snapshot, and retention the lowest.
pub fn check_chain(bucket: &BackupPlace, chain: ChainId) -> Result {
    let listed = manifests(bucket)?;
    let ends = listed.first().into_iter().chain(listed.last());
    check_manifests(bucket, &Vec::from_iter(ends.copied()), chain)
}

/// The manifests in a place, sorted. A listing has no order.
pub fn manifests(bucket: &BackupPlace) -> Result<Vec<(Height, ManifestId)>> {
    let mut found = Vec::new();
    bucket.list(MANIFESTS, &mut |name, _| {
        found.extend(parse_manifest_name(name))
    })?;
    found.sort_by_key(|(height, id)| (*height, id.0));
    Ok(found)
}

/// Fails if one of these manifests is of another chain or a newer program. Damaged ones pass.
fn check_manifests(
    bucket: &BackupPlace,
    listed: &[(Height, ManifestId)],
    chain: ChainId,
) -> Result {
    for &(height, id) in listed {
        let object = format!("{MANIFESTS}/{}", manifest_name(height, id));
        let bytes = match bucket.get(&[object], MANIFEST_BYTES_MAX).pop() {
            Some(Ok(bytes)) => bytes,
            Some(Err(failure)) if failure.kind != ErrorKind::NotVerified => return Err(failure),
            _ => continue,
        };
        let url = bucket.name_at(height);
        match UntrustedManifest::decode_named(&bytes, id) {
            Ok(found) if found.id() == id => check_same_chain(&url, &found, chain)?,
            Err(ManifestError::Newer(found)) => return Err(newer_snapshot(&url, found)),
            _ => {}
        }
    }
    Ok(())
}

pub fn no_snapshot_at(name: &str) -> Error {
    not_found(format!("no snapshot at {name}"))
        .help("use the URL of the export, s3://BUCKET/PREFIX, and add @HEIGHT for a snapshot that is not the newest")
}

/// The chunks of a manifest that exist in the bucket, with their sizes.
fn existing_chunks(bucket: &BackupPlace, manifest: &Manifest) -> Result<BTreeMap<ChunkId, u64>> {
    let mut existing = BTreeMap::new();
    bucket.list(CHUNKS, &mut |name, bytes| {
        let id = name.parse().ok().map(ChunkId);
        if let Some(id) = id.filter(|id| manifest.chunk(id).is_some()) {
            existing.insert(id, bytes);
        }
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
