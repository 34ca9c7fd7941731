//! The description of a snapshot in a file or an object store.

use crate::layout::{objects::UploadReport, supplement::Supplement};
use ledger::{
    hash::{Address, BlockHash, Hash, StateRoot},
    text::shown::{fields, grouped},
    units::Height,
};
use serde::Serialize;
use snapshot::manifest::Manifest;

/// The text for the field `verified` of a valid snapshot.
pub const VALID: &str = "yes: certificate and chunks are valid";

/// A snapshot in a file or an object store.
#[derive(Debug, Default, Serialize)]
pub struct ArchiveReport {
    file: String,
    pub height: Height,
    block_hash: BlockHash,
    root: StateRoot,
    manifest: Hash,
    entries: u64,
    chunks: u64,
    /// Total size of the entries.
    bytes: u64,
    /// Size of the file, or of the snapshot's objects.
    file_bytes: u64,
    /// Whether the certificate and all chunks were verified.
    pub verified: bool,
    /// Waiting transactions that were exported with the snapshot. Missing if there is no picture of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    waiting: Option<u64>,
    /// The blocks after the snapshot that were exported with it, because they decided some of these.
    #[serde(skip_serializing_if = "Option::is_none")]
    blocks: Option<u64>,
    /// Whether it has everything that was waiting. Missing for an import, which takes only the state.
    #[serde(skip_serializing_if = "Option::is_none")]
    complete: Option<bool>,
    /// Followers that have sent no report for the picture.
    #[serde(skip_serializing_if = "Option::is_none")]
    silent_followers: Option<Vec<Address>>,
    /// Blocks that the node had after the snapshot. Only for an export.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub blocks_behind: Option<u64>,
    /// Chunks uploaded by an export to an object store.
    #[serde(skip_serializing_if = "Option::is_none")]
    chunks_uploaded: Option<u64>,
    /// Bytes uploaded, including the manifest.
    #[serde(skip_serializing_if = "Option::is_none")]
    bytes_uploaded: Option<u64>,
}

impl ArchiveReport {
    pub fn of(file: &str, manifest: &Manifest, file_bytes: u64) -> Self {
        Self {
            file: file.to_owned(),
            height: manifest.height(),
            block_hash: manifest.block(),
            root: manifest.root(),
            manifest: manifest.id().0,
            entries: manifest.totals().entries,
            chunks: manifest.chunks().len() as u64,
            bytes: manifest.totals().bytes,
            file_bytes,
            verified: true,
            ..Self::default()
        }
    }

    /// The report of an export to an object store.
    pub fn of_upload(url: &str, manifest: &Manifest, uploaded: UploadReport) -> Self {
        let whole = Self::of(url, manifest, uploaded.bytes_total);
        Self {
            // Chunks that already existed were not verified.
            verified: uploaded.chunks == whole.chunks,
            chunks_uploaded: Some(uploaded.chunks),
            bytes_uploaded: Some(uploaded.bytes),
            ..whole
        }
    }

    /// Adds the figures of the picture that was exported with the snapshot.
    pub fn with_picture(self, supplement: Option<&Supplement>, complete: bool) -> Self {
        Self {
            complete: Some(complete),
            silent_followers: supplement.map(|s| s.picture.picture.absent_others()),
            waiting: supplement.map(|s| s.picture.transactions.len() as u64),
            blocks: supplement.map(Supplement::block_count),
            ..self
        }
    }

    pub fn text(&self, verified: &str) -> String {
        let mut lines = vec![
            ("file", self.file.clone()),
            ("height", grouped(self.height.0)),
            ("block", self.block_hash.to_string()),
            ("root", self.root.to_string()),
            ("entries", grouped(self.entries)),
            ("chunks", grouped(self.chunks)),
            ("bytes", grouped(self.bytes)),
            ("file bytes", grouped(self.file_bytes)),
            ("verified", verified.to_owned()),
        ];
        lines.extend(
            self.complete
                .map(|yes| ("complete", if yes { "yes" } else { "no" }.into())),
        );
        let figures = [
            ("blocks behind the head", self.blocks_behind),
            ("later blocks included", self.blocks),
            ("waiting transactions", self.waiting),
            ("chunks uploaded", self.chunks_uploaded),
            ("bytes uploaded", self.bytes_uploaded),
        ];
        lines.extend(
            figures
                .into_iter()
                .filter_map(|(name, n)| Some((name, grouped(n?)))),
        );
        fields(&lines)
    }
}
