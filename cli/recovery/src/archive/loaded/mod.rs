//! A snapshot in memory, with the picture of its height.
//!
//! Its entries can stay in a store. They are loaded when they are needed, which is much faster if there are millions.

use crate::{
    archive::{collect::collect, stored::StoredSnapshot},
    error::{io_error, not_found},
    fetch::{
        node_snapshot::{NodeSnapshot, SnapshotHeight},
        parallel_requests::with_parallel_requests,
    },
    files::workspace::Workspace,
    layout::supplement::Supplement,
    trust::{Trust, invalid_snapshot},
};
use client::{Client, Error, Result};
use ledger::{
    light::HeaderPath,
    state::{
        State,
        tree::{Part, Tree},
    },
};
use rayon::iter::{IntoParallelRefIterator, ParallelIterator};
use snapshot::{
    archive::VerifiedBytes,
    manifest::{Manifest, ManifestId},
    store::{ChunkToWrite, ChunkWriter, Store, StoreError},
};

/// A snapshot, loaded from an archive or a node.
pub struct LoadedArchive {
    pub name: String,
    pub manifest: Manifest,
    pub tree: Tree,
    pub headers: HeaderPath,
    /// If it cannot be read, the state is valid all the same.
    pub supplement: Result<Option<Supplement>>,
}

impl LoadedArchive {
    /// Reads an archive and verifies the snapshot. If there is a workspace, the chunks go there.
    ///
    /// # Errors
    /// `NotVerified` if the snapshot is invalid.
    pub fn read(stored: &mut StoredSnapshot, workspace: Option<&Workspace>) -> Result<Self> {
        let (name, manifest) = (stored.name().to_owned(), stored.manifest().clone());
        let tree = match workspace {
            Some(workspace) => {
                write_chunks(&workspace.store, manifest.id(), |mut write| {
                    stored.for_each_chunk(&mut write)
                })?;
                stored_state(workspace, &manifest)?
            }
            None => {
                let mut chunks = Vec::new();
                stored.for_each_chunk(&mut |chunk| {
                    chunks.push(chunk.chunk.kept_in(manifest.totals()).into_subtree());
                    Ok(())
                })?;
                Tree::join(&chunks).map_err(|e| invalid_snapshot(&name, &e))?
            }
        };
        Ok(Self {
            name,
            manifest,
            tree,
            headers: stored.headers().clone(),
            supplement: stored.supplement(),
        })
    }

    /// Fetches the newest snapshot with a picture from a node into the workspace, and verifies it.
    ///
    /// # Errors
    /// `not_found` if the node has no snapshot, `NotVerified` if it is invalid.
    pub fn fetch(client: &Client, workspace: &Workspace) -> Result<Self> {
        let store = &workspace.store;
        let height = SnapshotHeight::Latest.resolve(client)?;
        let mut source = NodeSnapshot::open(
            vec![client.clone()],
            height,
            &Trust::SelfSigned,
            &HeaderPath::new(),
        )?;
        let fetch = |listed: &Part| {
            let (chunk, bytes) = source.fetch(listed)?;
            let put = store.put_chunk(source.manifest.id(), chunk.subtree(), &bytes);
            let synced = put.and_then(|_| store.sync_chunk(&chunk.id()));
            synced.map_err(|error| store_failure(&error))
        };
        with_parallel_requests(|| source.manifest.chunks().par_iter().try_for_each(fetch))??;
        Ok(Self {
            name: client.name().to_owned(),
            supplement: collect(&mut source, workspace.observer),
            tree: stored_state(workspace, &source.manifest)?,
            manifest: source.manifest,
            headers: source.headers,
        })
    }

    pub fn state(&self) -> Result<State> {
        State::after(self.manifest.header(), self.tree.clone())
            .map_err(|e| invalid_snapshot(&self.name, &e))
    }
}

pub fn no_picture(name: &str) -> Error {
    not_found(format!("{name} has no picture of the waiting transactions"))
        .help("export a snapshot that all nodes have taken (`tintype snapshot take`)")
}

/// Runs `read`, which passes verified chunks to the function that it gets. They are written on other threads.
pub fn write_chunks<T>(
    store: &Store,
    target: ManifestId,
    read: impl FnOnce(&(dyn Fn(VerifiedBytes) -> Result + Sync)) -> Result<T>,
) -> Result<T> {
    let writer = ChunkWriter::start(store).map_err(|e| store_failure(&e))?;
    let read = read(&|VerifiedBytes { chunk, bytes }| {
        writer.write(ChunkToWrite {
            target,
            chunk,
            bytes,
        });
        match writer.has_failed() {
            false => Ok(()),
            true => Err(Error::failed("io", "cannot write the snapshot")),
        }
    });
    // This error says why writing has failed.
    writer.finish().map_err(|e| store_failure(&e))?;
    read
}

pub fn store_failure(error: &StoreError) -> Error {
    match error {
        StoreError::Io {
            doing,
            path,
            source,
        } => io_error(&format!("cannot {doing}"), path, source),
        other => Error::failed("io", other.to_string()),
    }
}

/// The state of a snapshot whose chunks are in the store.
fn stored_state(workspace: &Workspace, manifest: &Manifest) -> Result<Tree> {
    // Nothing is removed from the store before the snapshot of the new network is written, so the chunks need not be kept.
    let loaded = workspace
        .store
        .load_deferred(manifest, workspace.observer.on_lost_chunk());
    let (tree, _) = loaded.map_err(|error| store_failure(&error))?;
    Ok(tree)
}

#[cfg(test)]
mod tests;
