//! Backups and recovery, as a library. `docs/guide/recovery.md` is the runbook.
//!
//! **Internal.** This API can change in any release. Apps use `tintype-client`.
//!
//! ```text
//! nodes ── export, backup ──► archive, backup ─┐
//!                              node folders ───┴─► Sources ── replay ──► Recovery ── successor ──► new chain
//! ```
//! Every way back is the same: the newest snapshot, then all certified blocks, then what still waits.
//!
//! It prints nothing and handles no signals: the program that uses it is an [`observer::Observer`].
//! Its errors are those of the client library, see [`error`].
//!
//! # Trust
//! No node, file or bucket is trusted. The snapshot is verified with [`trust::Trust`], each later block
//! with its certificate and by executing it, and each waiting transaction with its sender's signature.
//!
//! ```no_run
//! use recovery::{RecoveryOptions, restore::replay::recover};
//!
//! let recovery = recover(&["backups".into()], &RecoveryOptions::default(), None)?;
//! println!("the backup reaches height {}", recovery.last.height);
//! # Ok::<(), client::Error>(())
//! ```

// What users ask for.
pub mod backup;
pub mod restore;
pub mod walk;

// What they begin with: archives, backups and node folders, and the transactions that wait there.
pub mod archive;
pub mod sources;
pub mod waiting_outcome;

// Where data comes from, and how it is stored.
pub mod fetch;
pub mod files;
pub mod layout;
pub mod place;

// What all of the above share.
pub mod error;
#[cfg(test)]
mod fixtures;
pub mod observer;
pub mod trust;

use ledger::{state::legacy::StoredGenesis, units::Height};
use std::path::PathBuf;

#[derive(Debug, Default)]
pub struct RecoveryOptions {
    /// The last block to recover. `None` means all.
    pub to_height: Option<Height>,
    /// Sources of earlier chains, newest first. Only their blocks are used, as the past.
    pub past: Vec<String>,
    /// Whether to leave out what waits. An archive then gives the state of its snapshot.
    pub drops_waiting: bool,
    /// Whether to end before a block that the chain had and no source has, instead of failing.
    /// [`archive::completeness::Completeness`] then lists the loss.
    pub allows_incomplete: bool,
    /// Folders that are no sources, but may show that these lack committed transactions.
    pub other_folders: Vec<PathBuf>,
    /// Whether an archive without a picture is an error.
    pub needs_picture: bool,
    /// Whether the user wants a new chain from `restore`, which can do without a picture.
    pub is_for_restore: bool,
    pub trust: Option<trust::Trust>,
    /// Trusted if there is no `trust`, and it is of the sources' chain.
    pub local_genesis: Option<StoredGenesis>,
    /// Whether the sources are used all the same if that genesis cannot verify them. A node that
    /// joined by a snapshot lacks the headers for it.
    pub is_own_data: bool,
}
