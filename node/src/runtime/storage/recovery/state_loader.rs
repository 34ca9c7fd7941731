//! Loads a state from a snapshot.
//!
//! The entries of a large state that fits into memory follow in the background, so that the node
//! starts at once. One that does not fit is in the scratch file of the last run. If it is not, the
//! node loads all of it first: on demand, a block could need hundreds of chunks from the disk, each
//! with dozens of patches.

use crate::{
    runtime::threads::{background, pool_threads},
    tasks,
};
use ::snapshot::{
    manifest::Manifest,
    store::{DeferredChunks, Store, StoreError},
};
use ledger::{
    scratch_folder::ScratchFolder,
    state::tree::{StateMemory, Tree},
    store::scratch::ScratchError,
};
use std::{thread::JoinHandle, time::Instant};

/// Smaller states are loaded at once, which takes about a tenth of a second.
const DEFERRED_BYTES_MIN: u64 = 16 << 20;
/// With this niceness, the threads get a tenth of the time of one that commits blocks.
const NICENESS: i32 = 10;

/// Where the state of a snapshot can come from.
#[derive(Clone, Copy)]
pub struct StateSources<'a> {
    pub store: &'a Store,
    pub scratch: Option<&'a ScratchFolder>,
    /// The tree that this process has fetched and verified before it started over.
    pub fetched: Option<&'a Tree>,
}

/// Loads the state of a snapshot. If that goes on in the background, also returns the thread.
pub fn load(
    sources: StateSources<'_>,
    manifest: &Manifest,
) -> Result<(Tree, Option<JoinHandle<()>>), StoreError> {
    let store = sources.store;
    if StateMemory::needed_for(manifest.totals()).is_some() {
        return Ok((load_to_disk(store, manifest, sources.scratch)?, None));
    }
    if let Some(tree) = sources
        .fetched
        .filter(|tree| tree.root() == manifest.root())
    {
        tracing::info!(height = %manifest.height(), "the state of the snapshot is already in memory");
        return Ok((tree.clone(), None));
    }
    if manifest.totals().bytes < DEFERRED_BYTES_MIN {
        return Ok((store.load(manifest)?, None));
    }
    let (tree, chunks) = store.load_deferred(manifest, end_process)?;
    match tasks::spawn_thread("state-loader", move || load_all(chunks)) {
        Ok(loader) => Ok((tree, Some(loader))),
        Err(_) => Ok((store.load(manifest)?, None)),
    }
}

fn load_to_disk(
    store: &Store,
    manifest: &Manifest,
    scratch: Option<&ScratchFolder>,
) -> Result<Tree, StoreError> {
    if let Some(tree) = scratch.and_then(|folder| folder.tree(manifest.root())) {
        // The store keeps a report of any damage, and the node repairs it from this tree.
        let _ = store.check_first_chunks(manifest);
        return Ok(tree);
    }
    tracing::info!(
        height = %manifest.height(), entries = manifest.totals().entries,
        "filling the scratch file from a snapshot, which can take minutes; later starts use it again"
    );
    let tree = store.load(manifest)?;
    if let Some(folder) = scratch
        && let Err(error) = folder.save(&tree)
    {
        tracing::warn!(%error, "the next start may have to fill the scratch file again");
    }
    Ok(tree)
}

fn load_all(chunks: DeferredChunks) {
    let begun = Instant::now();
    // The shared thread pool also executes blocks, which must not wait.
    let pool = rayon::ThreadPoolBuilder::new()
        .num_threads(pool_threads())
        .thread_name(|_| "state-loader".into())
        .start_handler(|_| background::lower_priority(NICENESS))
        .build();
    match pool {
        Ok(pool) => pool.install(|| chunks.load_all()),
        Err(_) => chunks.load_all(),
    }
    tracing::info!(
        after_ms = begun.elapsed().as_millis(),
        "the whole state is loaded"
    );
}

/// If a file was damaged, the store has set the snapshot aside, so the next start uses another one.
fn end_process(store: &Store, error: &StoreError) -> ! {
    let damage = store.take_damage_reports();
    tracing::error!(
        %error, ?damage,
        "a part of the state cannot be read any more, so the node ends; start it again: if the snapshot is damaged, the node uses an older one, or gets the state from its peers"
    );
    std::process::exit(1)
}

pub fn end_without_scratch(error: &ScratchError) -> ! {
    tracing::error!(
        %error, code = error.code(),
        "the node ends, because its state does not fit into state.memory and the disk fails; nothing is lost: its snapshot and blocks have the state"
    );
    std::process::exit(1)
}
