//! `tintype node`: runs a node until it receives SIGTERM or Ctrl-C.

mod once;

use crate::{
    failure::{Exit, Failure, Result},
    log,
    nodes::{
        context::Context,
        folder::{Checked, FolderChecks, fault, start_once::OnceArgs},
        remedies::NodePlace,
    },
    output::version,
    testnet::lock,
};
use ::node::{
    config::{NodeDir, ProcessLock},
    diagnosis::{Facts, FolderFault, FolderFaultKind as Kind, diagnose},
    platform,
    runtime::NodeError,
};
use clap::Args;
use ledger::{light::Checkpoint, store::StoreError};
use rustix::process::{Signal, getpid, kill_process};
use serde_json::json;
use std::{path::PathBuf, time::Duration};

/// How often a node checks that no other folder has taken the place of its own.
const FOLDER_CHECK_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, Args)]
pub struct NodeArgs {
    /// Stop when the lock on FILE is released, which means that the launcher has ended
    #[arg(long, value_name = "FILE", hide = true)]
    pub until_lock_freed: Option<PathBuf>,
    /// Execute no block of a higher protocol version, as an older program would
    #[arg(long, value_name = "N", hide = true, value_parser = version::parse_protocol)]
    pub protocol_max: Option<u32>,
    #[command(flatten)]
    pub once: OnceArgs,
    /// Download the blocks before this node's first one in the background; same as `backfill = true` under `[sync]` in tintype.toml
    #[arg(long)]
    pub backfill: bool,
    /// Trust this block: verify snapshots with it, and stop if this node has another block at that height. Get the hash from a source you
    /// trust
    #[arg(long, value_name = "HEIGHT:HASH")]
    pub trust: Option<Checkpoint>,
    /// Follow only this space, and update it with each snapshot (repeatable); same as `spaces` under `[sync]` in tintype.toml
    #[arg(long, value_name = "NAME", conflicts_with = "backfill")]
    pub space: Vec<String>,
    /// The format of the log on standard error; same as `log_format` in tintype.toml
    #[arg(long, value_name = "FORMAT", env = "TINTYPE_LOG_FORMAT")]
    pub log_format: Option<log::json::FormatChoice>,
    /// Exit with code 78 instead of 1 if another start cannot help, as with a wrong configuration
    #[arg(long)]
    pub supervised: bool,
}

pub fn run(context: &Context, args: &NodeArgs) -> Result {
    let dir = NodeDir::new(&context.dir);
    let is_taken = dir.is_running();
    let name = dir
        .config()
        .map_or_else(|_| context.folder_name(), |config| config.name);
    let mut folder = FolderChecks::of_start_files(&dir).faults();
    folder.retain(|fault| fault.kind != Kind::Replaced || !args.once.resume_replaced);
    if folder.is_empty() {
        folder.extend(run_node(&dir, args).err());
    }
    if let [only] = folder.as_mut_slice()
        && only.kind == Kind::Unexplained
        && dir.check_volumes().is_err()
    {
        only.kind = Kind::Unavailable;
    }
    let diagnosis = diagnose(&Facts {
        folder,
        ..Facts::default()
    });
    let Some(refusal) = diagnosis.refusal else {
        if context.out.is_json() {
            context
                .out
                .document(&json!({"name": name, "state": "stopped"}));
        }
        return Ok(());
    };
    let exit = if args.supervised && refusal.kind.needs_operator() {
        Exit::NeedsOperator
    } else {
        Exit::Failed
    };
    let failure = Failure {
        exit,
        ..refusal.into()
    };
    // The error of a folder that is in use says all.
    if is_taken {
        return Err(failure);
    }
    Err(NodePlace::Folder(dir).explain(&name, failure, diagnosis.remedies))
}

/// Runs the node. Returns after SIGTERM or SIGINT.
fn run_node(dir: &NodeDir, args: &NodeArgs) -> Checked<()> {
    if let Some(file) = &args.until_lock_freed {
        end_with_launcher(file.clone()).map_err(unexplained)?;
    }
    log::start(dir).map_err(|failure| fault(Kind::BadFile, failure))?;
    claim_folder(dir, &args.once)?;
    let (backfill, trust) = (args.backfill, args.trust);
    let config_file = dir.config_file();
    let bad_file = |error| fault(Kind::BadFile, error);
    let mut with_spaces = dir.config().map_err(bad_file)?;
    with_spaces.sync.spaces.extend(args.space.iter().cloned());
    with_spaces.check(&config_file).map_err(bad_file)?;
    let change = |config: &mut ::node::config::Config| {
        config.software.version = version::with_commit();
        config.software.chain_protocol = args.protocol_max.unwrap_or(ledger::protocol::NEWEST);
        config.sync.backfill |= backfill;
        config.sync.trust = trust.or(config.sync.trust);
        config.sync.spaces.extend(args.space.iter().cloned());
    };
    ::node::runtime::run(dir, change).map_err(|error| fault_of(&error))
}

/// Locks a folder, and prepares it for the start of its node.
pub(super) fn claim_folder(dir: &NodeDir, once: &OnceArgs) -> Checked<()> {
    // A folder that a newer program wrote must stay as it is.
    ::node::versions::check_files(dir).map_err(|error| fault_of(&error.into()))?;
    lock_folder(dir).map_err(unexplained)?;
    once::prepare(dir, once).map_err(|failure| match &*failure.code {
        "not_wiped" => fault(Kind::BadFile, failure),
        _ => unexplained(failure),
    })
}

/// The fault that a node has met while it opened its data, or later.
fn fault_of(error: &NodeError) -> FolderFault {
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

fn unexplained(failure: Failure) -> FolderFault {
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

/// Stops this process gracefully when the launcher ends for any reason.
fn end_with_launcher(file: PathBuf) -> Result {
    // A paused process cannot check the lock. So the kernel resumes it when its launcher dies.
    platform::resume_when_parent_dies();
    let wait = move || {
        if lock::wait_for_release(&file).is_ok() {
            let _ = kill_process(getpid(), Signal::TERM);
        }
    };
    spawn("launcher-lock", wait)
}

/// Marks this process as the folder's node until it ends. Ends it if the folder is replaced.
fn lock_folder(dir: &NodeDir) -> Result {
    let path = dir.path().to_owned();
    let lock = match ProcessLock::acquire(dir) {
        Ok(Some(lock)) => Ok(lock),
        Ok(None) => Err(StoreError::Locked { path }.to_string()),
        Err(error) => Err(error.to_string()),
    };
    let lock = lock.map_err(|message| Failure::failed("node_failed", message))?;
    spawn("folder-lock", move || {
        while !lock.is_folder_replaced() {
            std::thread::sleep(FOLDER_CHECK_INTERVAL);
        }
        tracing::error!("stopping: another folder has taken the place of this node's folder");
        // A graceful stop would write into the other folder. A node survives a crash at any time.
        std::process::exit(i32::from(Exit::Failed as u8));
    })
}

fn spawn(name: &str, work: impl FnOnce() + Send + 'static) -> Result {
    std::thread::Builder::new()
        .name(name.into())
        .spawn(work)
        .map(|_| ())
        .map_err(|e| Failure::failed("io", format!("cannot start a thread: {e}")))
}
