//! A snapshot on a running node, read through its API. The manifest and every chunk are verified.

use super::{
    picture::verify_picture,
    trust::{Trust, manifest_failure},
};
use crate::{
    api,
    failure::{Exit, Failure, Result},
};
use client::{Client, get_picture_record, paths};
use ledger::{
    light::{PictureRecord, VerifiedPicture},
    state::tree::Part,
    units::Height,
};
use snapshot::{
    chunk::{ChunkId, ENCODED_BYTES_MAX, VerifiedChunk},
    manifest::{Manifest, UntrustedManifest},
};
use std::time::Duration;

const CHUNK_TIMEOUT: Duration = Duration::from_secs(60);

/// A snapshot on a node, with a verified manifest.
#[derive(Debug)]
pub struct NodeSnapshot {
    client: Client,
    pub manifest: Manifest,
}

impl NodeSnapshot {
    /// Requests the manifest at `height` and verifies it.
    pub fn open(client: Client, height: Height, trust: &Trust) -> Result<Self> {
        let answer: api::SnapshotDetail = client.get(&paths::snapshot(&height))?;
        let what = format!("at height {height} from {}", client.name());
        let invalid = |why: String| {
            let message = format!("the snapshot {what} is invalid: {why}");
            Failure::new(Exit::Disagreement, "verification_failed", message)
        };
        let bytes = hex::decode(&answer.manifest_hex).map_err(|e| invalid(e.to_string()))?;
        let claimed = UntrustedManifest::decode(&bytes).map_err(|e| manifest_failure(&what, &e))?;
        if claimed.height_claimed() != height {
            return Err(invalid(format!(
                "it has height {}",
                claimed.height_claimed()
            )));
        }
        let manifest = trust
            .verify(claimed)
            .map_err(|e| manifest_failure(&what, &e))?;
        Ok(Self { client, manifest })
    }

    /// The picture of the snapshot's height, if there is one. It is verified.
    pub fn picture(&self) -> Result<Option<(PictureRecord, VerifiedPicture)>> {
        self.picture_from(&self.client)
    }

    /// Like [`Self::picture`], but asks another node.
    pub fn picture_from(
        &self,
        client: &Client,
    ) -> Result<Option<(PictureRecord, VerifiedPicture)>> {
        let Some(record) = get_picture_record(client, self.manifest.height())? else {
            return Ok(None);
        };
        let verified = verify_picture(client.name(), &self.manifest, record.clone())?;
        Ok(Some((record, verified)))
    }

    /// How many blocks the node says that it has after the snapshot.
    pub fn blocks_behind(&self) -> Result<u64> {
        let status: api::Status = self.client.get(paths::STATUS)?;
        Ok(status.height.0.saturating_sub(self.manifest.height().0))
    }

    /// Downloads and verifies a chunk. Returns its bytes, too.
    pub fn fetch(&self, chunk: &Part) -> Result<(VerifiedChunk, Vec<u8>)> {
        let height = self.manifest.height();
        let path = paths::chunk(&height, &ChunkId(chunk.hash));
        let (status, bytes) = self.client.fetch(&path, CHUNK_TIMEOUT)?;
        if status != 200 {
            return Err(self.client.error_from(&path, status, &bytes).into());
        }
        if bytes.len() > ENCODED_BYTES_MAX {
            let message = format!(
                "{path} from {} is too large for a chunk",
                self.client.name()
            );
            return Err(Failure::new(
                Exit::Disagreement,
                "verification_failed",
                message,
            ));
        }
        let verified = self.manifest.verify_chunk(chunk, &bytes).map_err(|error| {
            let message = format!(
                "chunk {} from {} is invalid: {error}",
                ChunkId(chunk.hash),
                self.client.name()
            );
            Failure::new(Exit::Disagreement, "verification_failed", message)
                .help("try another --node")
        })?;
        Ok((verified, bytes))
    }
}
