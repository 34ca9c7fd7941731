//! Fetches blocks from nodes, checks that they continue a verified header, and holds them on disk.

use crate::{error::io_error, trust::invalid_snapshot};
use client::{
    Client, Error, ErrorKind, Result, first_valid_answer, light_block, light_block_or_later, paths,
};
use ledger::{
    block::{CommittedBlock, Header},
    codec,
    cursor::Cursor,
    hash::{BlockHash, CertificateHash},
    light::LightBlock,
    store::frames,
    units::Height,
};
use node_folder::past::KnownValidators;
use serde::de::DeserializeOwned;
use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, Seek, SeekFrom},
    time::Duration,
};

/// How long a node may be silent.
const PAGE_TIMEOUT: Duration = Duration::from_secs(20);

/// Like [`first_valid_answer`], but `None` if every node has pruned what is asked for.
pub fn from_any_unless_pruned<T>(
    nodes: &[Client],
    ask: impl FnMut(&Client) -> Result<T>,
) -> Result<Option<T>> {
    match first_valid_answer(nodes, ask) {
        Err(error) if error.code == "pruned" => Ok(None),
        found => found.map(Some),
    }
}

pub fn fetch_header(nodes: &[Client], height: Height) -> Result<LightBlock> {
    first_valid_answer(nodes, |node| light_block(node, &height.to_string()))
}

/// Like [`fetch_header`]. If all nodes have pruned it, returns the next header that one has.
pub fn fetch_header_or_later(nodes: &[Client], height: Height) -> Result<LightBlock> {
    fetch_header(nodes, height)
        .or_else(|failure| Ok(lowest_header_from(nodes, height).ok_or(failure)?.1))
}

/// The lowest header from `height` on that any node has, with that node.
pub fn lowest_header_from(nodes: &[Client], height: Height) -> Option<(&Client, LightBlock)> {
    let ask = |node| Some((node, light_block_or_later(node, height).ok()?));
    let answers = nodes.iter().filter_map(ask);
    answers.min_by_key(|(_, block)| block.header.height)
}

/// Requests an encoded list.
pub fn fetch_page<T: DeserializeOwned>(node: &Client, path: &str) -> Result<Vec<T>> {
    match node.download(path, PAGE_TIMEOUT)? {
        (200, bytes) => codec::decode_unchecked(&bytes, usize::MAX)
            .map_err(|error| invalid_snapshot(&format!("{path} from {}", node.name()), &error)),
        (status, bytes) => Err(node.error_from(path, status, &bytes)),
    }
}

/// Fetches and verifies some blocks after `last`, and adds their validators to `validators`.
pub fn fetch_after(
    node: &Client,
    last: &Header,
    validators: &mut KnownValidators,
) -> Result<Vec<CommittedBlock>> {
    let page = fetch_page(node, &paths::log(&last.height.next()));
    // What cannot be decoded, such as a proxy's page, proves nothing against the chain.
    let blocks = page.map_err(|error| match error.kind {
        ErrorKind::NotVerified => Error::failed("bad_answer", error.message),
        _ => error,
    })?;
    let mut cursor = Cursor::after(last);
    for block in &blocks {
        let height = cursor.height().next();
        if cursor
            .next_validators()
            .is_some_and(|set| !validators.contains_key(&set))
        {
            let set = light_block(node, &height.to_string())?.validators;
            validators.insert(set.hash(), set);
        }
        cursor.follow(block, validators).map_err(|why| {
            invalid_snapshot(&format!("block {height} from {}", node.name()), &why)
        })?;
    }
    Ok(blocks)
}

/// Whether this is the first block of a restored chain. Nothing can have waited at its height.
pub fn is_first_restored(header: &Header) -> bool {
    header.parent != BlockHash::default() && header.parent_certificate == CertificateHash::default()
}

/// Blocks in a temporary file, because there may be more than memory holds.
#[derive(Debug, Default)]
pub struct BlockSpool {
    file: Option<File>,
    offsets: BTreeMap<Height, u64>,
}

impl BlockSpool {
    pub fn push(&mut self, block: &CommittedBlock) -> Result {
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(tempfile::tempfile().map_err(|e| spool_failure(&e))?),
        };
        let offset = file.seek(SeekFrom::End(0)).map_err(|e| spool_failure(&e))?;
        frames::write(file, block).map_err(|e| spool_failure(&e))?;
        self.offsets.insert(block.block.header.height, offset);
        Ok(())
    }

    pub fn get(&self, height: Height) -> Result<Option<CommittedBlock>> {
        let read = |(mut file, offset): (&File, &u64)| {
            file.seek(SeekFrom::Start(*offset))?;
            frames::read(&mut file)
        };
        self.file
            .as_ref()
            .zip(self.offsets.get(&height))
            .map(read)
            .transpose()
            .map_err(|e| spool_failure(&e))
    }

    pub fn heights(&self) -> impl DoubleEndedIterator<Item = Height> {
        self.offsets.keys().copied()
    }

    pub fn iter(&self) -> impl Iterator<Item = Result<CommittedBlock>> {
        self.heights()
            .filter_map(|height| self.get(height).transpose())
    }

    pub fn keep_up_to(&mut self, last: Height) {
        self.offsets.retain(|height, _| *height <= last);
    }
}

fn spool_failure(error: &io::Error) -> Error {
    io_error("cannot hold blocks in", &std::env::temp_dir(), error)
        .help("set TMPDIR to a folder with more room")
}
