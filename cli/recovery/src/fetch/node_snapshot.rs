//! A snapshot on a running node, read through its API. The manifest and every chunk are verified.

use crate::{
    error::{not_found, not_verified},
    fetch::blocks::fetch_header_or_later,
    trust::{Trust, manifest_failure},
};
use client::{Client, Error, Lookup, Result, api, paths};
use ledger::{
    genesis::Genesis, light::HeaderPath, state::tree::Part, text::parse_number, units::Height,
};
use snapshot::{
    chunk::{ChunkId, ENCODED_BYTES_MAX, VerifiedChunk},
    manifest::{Manifest, UntrustedManifest},
};
use std::{
    collections::BTreeSet,
    str::FromStr,
    time::{Duration, Instant},
};

/// How long `latest` waits for a report in the newest picture. An idle chain takes a second.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);
const REPORT_POLL: Duration = Duration::from_millis(50);

/// How long a node may be silent.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(60);

/// A snapshot on a node, with a verified manifest.
#[derive(Debug)]
pub struct NodeSnapshot {
    client: Client,
    /// All nodes that can be asked for what this one lacks, this one first.
    pub nodes: Vec<Client>,
    pub manifest: Manifest,
    /// The headers with which the manifest can be verified offline.
    pub headers: HeaderPath,
}

impl NodeSnapshot {
    /// Requests the manifest at `height` from the first node, and verifies it. `known` has headers
    /// that the nodes may no longer have.
    pub fn open(
        nodes: Vec<Client>,
        height: Height,
        trust: &Trust,
        known: &HeaderPath,
    ) -> Result<Self> {
        let client = nodes[0].clone();
        let answer: api::SnapshotDetail = client.get(&paths::snapshot(&height))?;
        let what = format!("at height {height} from {}", client.name());
        let invalid = |why: String| not_verified(format!("the snapshot {what} is invalid: {why}"));
        let bytes = hex::decode(&answer.manifest_hex).map_err(|e| invalid(e.to_string()))?;
        let claimed = UntrustedManifest::decode(&bytes).map_err(|e| manifest_failure(&what, &e))?;
        if claimed.height_claimed() != height {
            return Err(invalid(format!(
                "it has height {}",
                claimed.height_claimed()
            )));
        }
        let (block, mut fetch) = (claimed.light_block(), |height| {
            fetch_header_or_later(&nodes, height)
        });
        let mut headers = trust.prove(&what, &block, known, &mut fetch)?;
        // Whoever restores may have only the genesis. The nodes may lack the headers for that.
        if let Trust::Blocks(..) = trust
            && let Ok(genesis) = client.get::<Genesis>(paths::GENESIS)
        {
            let from_genesis = Trust::Genesis(Box::new(genesis.into()));
            headers.extend(
                from_genesis
                    .prove(&what, &block, known, &mut fetch)
                    .unwrap_or_default(),
            );
        }
        let manifest = claimed
            .verify_block(block.checkpoint())
            .map_err(|e| manifest_failure(&what, &e))?;
        Ok(Self {
            client,
            nodes,
            manifest,
            headers,
        })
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
        let (status, bytes) = self.client.download(&path, CHUNK_TIMEOUT)?;
        if status != 200 {
            return Err(self.client.error_from(&path, status, &bytes));
        }
        if bytes.len() > ENCODED_BYTES_MAX {
            let message = format!(
                "{path} from {} is too large for a chunk",
                self.client.name()
            );
            return Err(not_verified(message));
        }
        let verified = self.manifest.verify_chunk(chunk, &bytes).map_err(|error| {
            let message = format!(
                "chunk {} from {} is invalid: {error}",
                ChunkId(chunk.hash),
                self.client.name()
            );
            not_verified(message).help("try another --node")
        })?;
        Ok((verified, bytes))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotHeight {
    Latest,
    At(Height),
}

impl FromStr for SnapshotHeight {
    type Err = String;

    fn from_str(text: &str) -> std::result::Result<Self, String> {
        match text {
            "latest" => Ok(Self::Latest),
            number => parse_number(number)
                .map(|height| Self::At(Height(height)))
                .map_err(|why| format!("expected a height or `latest`: {why}")),
        }
    }
}

impl SnapshotHeight {
    /// The height of a snapshot whose picture does not matter. `latest` is the newest one.
    pub fn resolve_state(self, client: &Client) -> Result<Height> {
        if let Self::At(height) = self {
            return Ok(height);
        }
        let list: api::Snapshots = client.get(paths::SNAPSHOTS)?;
        let newest = list.snapshots.first().map(|snapshot| snapshot.height);
        newest.ok_or_else(|| no_snapshot(client))
    }

    /// The height of a snapshot to export. `latest` is the newest one with a picture.
    pub fn resolve(self, client: &Client) -> Result<Height> {
        if let Self::At(height) = self {
            return Ok(height);
        }
        let deadline = Instant::now() + REPORT_TIMEOUT;
        loop {
            let newest = NewestSnapshots::of(client)?;
            if newest.unreported.is_none() || Instant::now() >= deadline {
                return newest.any().ok_or_else(|| no_snapshot(client));
            }
            std::thread::sleep(REPORT_POLL);
        }
    }
}

pub fn no_snapshot(client: &Client) -> Error {
    not_found(format!("{} has no snapshot yet", client.name()))
        .help("take one with `tintype snapshot take`")
}

/// The heights of a node's newest snapshots.
pub struct NewestSnapshots {
    /// The newest one with a picture. If none has, the newest one. Snapshots that only one node has
    /// taken have no picture.
    pub usable: Option<Height>,
    /// One whose picture still waits for the first whole report of a validator. If the chain has
    /// stopped there, only the picture before it has the waiting transactions.
    unreported: Option<Height>,
}

impl NewestSnapshots {
    pub fn of(client: &Client) -> Result<Self> {
        let list: api::Snapshots = client.get(paths::SNAPSHOTS)?;
        let (mut pictures, mut unreported) = (BTreeSet::new(), None);
        if let Lookup::Found(found) = client.lookup::<api::PictureList>(paths::PICTURES)? {
            let newest = &found.pictures.newest;
            let is_open = found.state_proof.height < newest.closes_after();
            let has_report = newest
                .reports
                .iter()
                .any(|r| r.is_validator && r.is_complete);
            unreported = (is_open && !has_report).then_some(newest.height);
            pictures.extend(found.pictures.heights());
        }
        let all = list.snapshots.iter().map(|snapshot| snapshot.height);
        let others = all.clone().filter(|height| Some(*height) != unreported);
        let with_picture = others.clone().find(|height| pictures.contains(height));
        Ok(Self {
            usable: with_picture.or_else(|| others.max()),
            unreported: unreported.filter(|height| all.clone().any(|taken| taken == *height)),
        })
    }

    pub fn any(&self) -> Option<Height> {
        self.usable.or(self.unreported)
    }
}
