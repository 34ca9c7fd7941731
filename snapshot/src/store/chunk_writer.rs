//! Writes verified chunks to disk on several threads, so that fetching and reading do not wait for the disk.
//!
//! Each thread makes a chunk durable before it takes the next one. Syncing thousands of files one after the other at the
//! end would take seconds. The disk syncs the files of several threads in about the time of one.

use super::{Store, StoreError, error::Result};
use crate::{chunk::VerifiedChunk, manifest::ManifestId};
use std::{
    panic::resume_unwind,
    sync::{
        Arc, Mutex, PoisonError,
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    thread::JoinHandle,
};

/// Verified chunks that may wait to be written.
const WRITES_MAX: usize = 32;
/// The threads wait for the disk most of the time.
const THREADS: usize = 8;

/// A verified chunk to be written.
pub struct ChunkToWrite {
    pub target: ManifestId,
    pub chunk: VerifiedChunk,
    /// The whole chunk, or a patch.
    pub bytes: Vec<u8>,
}

/// The threads that write chunks, and their queue.
pub struct ChunkWriter {
    chunks: SyncSender<ChunkToWrite>,
    threads: Vec<JoinHandle<Result<u64>>>,
}

impl ChunkWriter {
    pub fn start(store: &Store) -> Result<Self> {
        let (chunks, queue) = sync_channel::<ChunkToWrite>(WRITES_MAX);
        let queue = Arc::new(Mutex::new(queue));
        let start = |_| {
            let (thread_store, queue) = (store.clone(), Arc::clone(&queue));
            std::thread::Builder::new()
                .name("chunks".into())
                .spawn(move || write(&thread_store, &queue))
                .map_err(|source| StoreError::Io {
                    doing: "start a thread that writes to",
                    path: store.inner.dir.clone(),
                    source,
                })
        };
        Ok(Self {
            threads: (0..THREADS).map(start).collect::<Result<_>>()?,
            chunks,
        })
    }

    /// Adds a chunk to the queue. Waits while the queue is full.
    pub fn write(&self, chunk: ChunkToWrite) {
        // An error means that all threads have ended, which `has_failed` reports.
        let _ = self.chunks.send(chunk);
    }

    /// Whether a thread has ended early, which happens only if the disk has failed. [`Self::finish`] returns the error.
    pub fn has_failed(&self) -> bool {
        self.threads.iter().any(JoinHandle::is_finished)
    }

    /// Waits until everything is on disk. Returns the number of bytes written.
    pub fn finish(self) -> Result<u64> {
        drop(self.chunks);
        let mut bytes_total = 0;
        for thread in self.threads {
            bytes_total += thread.join().unwrap_or_else(|panic| resume_unwind(panic))?;
        }
        Ok(bytes_total)
    }
}

/// Writes chunks until the queue is closed. Returns their total size in bytes.
fn write(store: &Store, queue: &Mutex<Receiver<ChunkToWrite>>) -> Result<u64> {
    let mut bytes_total = 0;
    loop {
        // The lock is held while waiting, so that one thread at a time waits for the next chunk.
        let next = queue.lock().unwrap_or_else(PoisonError::into_inner).recv();
        let Ok(ChunkToWrite {
            target,
            chunk,
            bytes,
        }) = next
        else {
            return Ok(bytes_total);
        };
        bytes_total += store.put_chunk(target, chunk.subtree(), &bytes)?;
        store.sync_chunk(&chunk.id())?;
    }
}
