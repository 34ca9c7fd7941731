//! Claims a node's folder for this process, and classifies why a start has failed.

mod once;

use crate::{
    failure::{Exit, Failure, Result},
    nodes::folder::{Checked, fault, start_once::OnceArgs},
};
use ::node::{
    config::{NodeDir, ProcessLock},
    diagnosis::{FolderFault, FolderFaultKind as Kind},
    runtime::NodeError,
};
use ledger::store::StoreError;
use std::time::Duration;

/// How often a node checks that its folder was neither deleted nor replaced.
const FOLDER_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Locks a folder, and prepares it for the start of its node.
pub fn claim_folder(dir: &NodeDir, once: &OnceArgs) -> Checked<()> {
    // A folder that a newer program wrote must stay as it is.
    ::node::versions::check_files(dir).map_err(|error| fault_of(&error.into()))?;
    lock_folder(dir).map_err(unexplained)?;
    once::prepare(dir, once).map_err(|failure| match &*failure.code {
        "not_wiped" => fault(Kind::BadFile, failure),
        _ => unexplained(failure),
    })
}

/// The fault that a node has met while it opened its data, or later.
pub fn fault_of(error: &NodeError) -> FolderFault {
    let kind = match error {
        NodeError::DamagedWal { .. } => Kind::DamagedWal,
        NodeError::Store(StoreError::Newer { .. } | StoreError::NewerIndex { .. }) => {
            Kind::NewerData
        }
        NodeError::Address { .. }
        | NodeError::FalseChain { .. }
        | NodeError::OtherChain { .. }
        | NodeError::Spaces(_) => Kind::BadFile,
        NodeError::Http { .. } | NodeError::Network(_) => Kind::Unavailable,
        NodeError::Log { .. } => Kind::UnusableBlock,
        _ => return unexplained(Failure::failed("node_failed", error.to_string())),
    };
    FolderFault::new(kind, error.to_string())
}

pub fn unexplained(failure: Failure) -> FolderFault {
    let failure = failure.or_disk_full();
    let kind = if failure.code == "disk_full" {
        Kind::DiskFull
    } else {
        Kind::Unexplained
    };
    fault(kind, failure)
}

/// Sets the blocks of a stopped node aside, see [`::node::runtime::set_blocks_aside`].
pub fn set_blocks_aside(dir: &NodeDir) -> Result {
    ::node::runtime::set_blocks_aside(dir).map_err(|e| {
        Failure::failed("not_set_aside", format!("cannot set the blocks aside: {e}"))
    })?;
    Ok(())
}

/// Marks this process as the folder's node until it ends. Ends it if the folder is gone.
fn lock_folder(dir: &NodeDir) -> Result {
    let path = dir.path().to_owned();
    let lock = match ProcessLock::acquire(dir) {
        Ok(Some(lock)) => Ok(lock),
        Ok(None) => Err(StoreError::Locked { path }.to_string()),
        Err(error) => Err(error.to_string()),
    };
    let lock = lock.map_err(|message| Failure::failed("node_failed", message))?;
    spawn("folder-lock", move || {
        let why = loop {
            if lock.is_deleted() {
                break "this node's folder or its process.lock was deleted";
            }
            if lock.is_folder_replaced() {
                break "another folder has taken the place of this node's folder";
            }
            std::thread::sleep(FOLDER_CHECK_INTERVAL);
        };
        tracing::error!("stopping: {why}");
        // A graceful stop would write to the folder's path. A node survives a crash at any time.
        std::process::exit(i32::from(Exit::Failed as u8));
    })
}

pub fn spawn(name: &str, work: impl FnOnce() + Send + 'static) -> Result {
    std::thread::Builder::new()
        .name(name.into())
        .spawn(work)
        .map(|_| ())
        .map_err(|e| Failure::failed("io", format!("cannot start a thread: {e}")))
}
