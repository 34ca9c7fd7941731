//! What the ledger stores on disk: the block log, the write-ahead log (WAL) of consensus, and an index that can be rebuilt.
//!
//! | module | folder | durable | if it is damaged |
//! |---|---|---|---|
//! |[`log`] | `ledger/` | yes: everything else follows from it | [`Log::set_aside_damage`] keeps the blocks before it |
//! |[`wal`] | `wal/` | yes: a validator must not forget what it has signed | the validator counts as wiped |
//! |[`index`] | `index/` | no: derived from the log | rebuilt |
//! |[`scratch`] | `scratch/` | no: derived from a snapshot | the process ends, and the next one rebuilds it |
//!
//! The log and the WAL consist of record files ([`records`]). Only that module writes, scans, checks and truncates them.
//!
//! # Assumptions
//!
//! - If `fsync` of a file returned without an error, its content survives a crash. The same is true for the names in a synced
//!   folder. `rename` within one folder is atomic.
//! - Bytes that are not synced are uncertain: after a crash, each page of them may be there, missing, or zeros.
//! - After a failed write or `fsync` the content is unknown, and a second `fsync` proves nothing. The handle refuses all further
//!   operations, and the node stops.
//! - Only one process writes: the node has a [`disk::DirLock`]. Others may read ([`LogReader::open`]).
//!
//! The store does not know what the payloads mean, whether a block is valid, or who may sign what.

pub mod disk;
pub mod error;
mod format;
pub mod frames;
pub mod index;
mod intact_end;
pub mod log;
pub mod prepend;
mod prune;
pub mod records;
mod remains;
mod salvage;
mod scan;
pub mod scratch;
mod segment_files;
mod segments;
pub mod versions;
pub mod volume;
pub mod wal;

pub use disk::DirLock;
pub use error::StoreError;
pub use format::PAYLOAD_BYTES_MAX;
pub use index::{BlockEntry, Index, IndexEntry, IndexFolder, IndexKey};
pub use intact_end::IntactEnd;
pub use log::{Log, LogOptions};
pub use prepend::Prepender;
pub use prune::{FinishedSegment, Pruner, SegmentLimits};
pub use remains::LogRemains;
pub use scan::TornTail;
pub use segments::{BlockRecord, Blocks, Location, LogReader, OpenReport};
pub use wal::{Wal, WalEntry, WalOpened, WalOptions};

pub type Result<T, E = StoreError> = std::result::Result<T, E>;

#[cfg(test)]
mod tests;
