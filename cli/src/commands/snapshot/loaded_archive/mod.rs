//! A snapshot in memory, with the picture of its height.
//!
//! Its entries can stay in a store. They are loaded when they are needed, which is much faster if there are millions.

use super::{
    archive::{store_failure, write_chunks},
    export::SnapshotHeight,
    node_snapshot::NodeSnapshot,
    picture::verify_picture,
    source::StoredSnapshot,
    trust::{Trust, invalid_snapshot},
};
use crate::{
    failure::{Exit, Failure, Result},
    output::Output,
    parallel_requests::with_parallel_requests,
};
use client::Client;
use ledger::{
    light::{PictureRecord, VerifiedPicture},
    state::{
        State,
        tree::{Part, Tree},
    },
};
use rayon::iter::{IntoParallelRefIterator, ParallelIterator};
use snapshot::{
    manifest::Manifest,
    store::{Store, StoreError},
};

/// A snapshot, loaded from an archive or a node.
pub struct LoadedArchive {
    pub manifest: Manifest,
    pub state: State,
    /// The picture, which is not verified yet, or why it cannot be read. The state is valid all the same.
    picture: Result<Option<PictureRecord>>,
}

impl LoadedArchive {
    /// Reads an archive and verifies the snapshot. If there is a store, the chunks go there.
    ///
    /// # Errors
    /// Exit code 4 if the snapshot is invalid.
    pub fn read(stored: &mut StoredSnapshot, store: Option<&Store>) -> Result<Self> {
        let (name, manifest) = (stored.name().to_owned(), stored.manifest().clone());
        let tree = match store {
            Some(store) => {
                write_chunks(store, manifest.id(), |write| stored.for_each_chunk(write))?;
                stored_state(store, &manifest)?
            }
            None => {
                let mut chunks = Vec::new();
                stored.for_each_chunk(|chunk| {
                    chunks.push(chunk.chunk.into_subtree());
                    Ok(())
                })?;
                Tree::join(&chunks).map_err(|e| invalid_snapshot(&name, &e))?
            }
        };
        Self::new(&name, manifest, tree, stored.take_picture())
    }

    /// Fetches the newest snapshot with a picture from a node into the store, and verifies it.
    ///
    /// # Errors
    /// `not_found` if the node has no snapshot, exit code 4 if it is invalid.
    pub fn fetch(client: &Client, store: &Store) -> Result<Self> {
        let height = SnapshotHeight::Latest.resolve(client)?;
        let source = NodeSnapshot::open(client.clone(), height, &Trust::SelfSigned)?;
        let fetch = |listed: &Part| {
            let (chunk, bytes) = source.fetch(listed)?;
            let put = store.put_chunk(source.manifest.id(), chunk.subtree(), &bytes);
            let synced = put.and_then(|_| store.sync_chunk(&chunk.id()));
            synced.map_err(|error| store_failure(&error))
        };
        with_parallel_requests(|| source.manifest.chunks().par_iter().try_for_each(fetch))??;
        let picture = match source
            .picture()
            .map(|found| found.map(|(record, _)| record))
        {
            Err(failure) if failure.code == "no_picture" => Ok(None),
            picture => picture,
        };
        let tree = stored_state(store, &source.manifest)?;
        Self::new(client.name(), source.manifest, tree, picture)
    }

    fn new(
        name: &str,
        manifest: Manifest,
        tree: Tree,
        picture: Result<Option<PictureRecord>>,
    ) -> Result<Self> {
        let state = State::after(manifest.header(), tree);
        let state = state.map_err(|error| invalid_snapshot(name, &error))?;
        // A new network must not begin with entries that its nodes cannot read.
        state
            .checked_supply()
            .map_err(|error| invalid_snapshot(name, &error))?;
        Ok(Self {
            state,
            manifest,
            picture,
        })
    }

    pub const fn has_picture(&self) -> bool {
        !matches!(self.picture, Ok(None))
    }

    /// Verifies the picture and removes it from the archive.
    ///
    /// # Errors
    /// `not_found` if the archive has none, exit code 4 if it is invalid.
    pub fn take_picture(&mut self, name: &str) -> Result<VerifiedPicture> {
        let record = std::mem::replace(&mut self.picture, Ok(None))?.ok_or_else(|| {
            let message = format!("{name} has no picture of the waiting transactions");
            Failure::not_found(message)
                .help("export a snapshot that all nodes have taken (`tintype snapshot take`), or leave them out with `tintype restore --in-flight drop`")
        })?;
        verify_picture(name, &self.manifest, record)
    }
}

/// The state of a snapshot whose chunks are in the store.
fn stored_state(store: &Store, manifest: &Manifest) -> Result<Tree> {
    // Nothing is removed from the store before the snapshot of the new network is written, so the chunks need not be kept.
    let loaded = store.load_deferred(manifest, end_process);
    let (tree, _) = loaded.map_err(|error| store_failure(&error))?;
    Ok(tree)
}

/// The next command removes what this one has written.
fn end_process(_: &Store, error: &StoreError) -> ! {
    let is_json = std::env::args().any(|argument| argument == "--json");
    Output::new(is_json).failure(&store_failure(error));
    std::process::exit(i32::from(Exit::Failed as u8))
}

#[cfg(test)]
mod tests;
