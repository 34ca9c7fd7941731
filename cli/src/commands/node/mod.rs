//! `tintype node`: runs a node until it receives SIGTERM or Ctrl-C.

mod once;

use crate::{
    failure::{Exit, Failure, Result},
    log,
    nodes::{context::Context, remedies::NodePlace},
    output::version,
    testnet::lock,
};
use ::node::{
    config::{NodeDir, ProcessLock},
    platform,
    runtime::NodeError,
};
use clap::Args;
use client::api::RemedyKind;
use ledger::{light::Checkpoint, store::StoreError};
use once::OnceArgs;
use rustix::process::{Signal, getpid, kill_process};
use serde_json::json;
use std::{path::PathBuf, time::Duration};

/// How often a node checks that no other folder has taken the place of its own.
const FOLDER_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// The codes of failures that last until somebody changes a file or the command line.
const LASTING_CODES: [&str; 10] = [
    "not_joined",
    "bad_config",
    "config_malformed",
    "genesis_malformed",
    "genesis_missing",
    "key_exposed",
    "key_malformed",
    "not_a_node",
    "not_wiped",
    "replaced",
];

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
    let is_taken = NodeDir::new(&context.dir).process().is_some();
    start(context, args).map_err(|mut failure| {
        if LASTING_CODES.contains(&failure.code.as_ref()) {
            failure.exit = Exit::NeedsOperator;
        }
        // The error of a folder that is in use says all.
        if failure.details.is_empty() && !is_taken {
            let kind = match &*failure.clone().or_disk_full().code {
                "disk_full" => RemedyKind::FreeSpace,
                "not_a_node" => RemedyKind::Rejoin,
                _ if failure.exit == Exit::NeedsOperator => RemedyKind::FixFiles,
                _ => RemedyKind::Inspect,
            };
            let place = NodePlace::of(&NodeDir::new(&context.dir));
            failure = place.explain(&context.folder_name(), failure, kind);
        }
        if failure.exit == Exit::NeedsOperator && !args.supervised {
            failure.exit = Exit::Failed;
        }
        failure
    })
}

fn start(context: &Context, args: &NodeArgs) -> Result {
    let dir = NodeDir::new(&context.dir);
    if !dir.config_file().is_file() {
        let message = format!(
            "{} is not the folder of a node: it has no tintype.toml",
            context.dir.display()
        );
        return Err(Failure::failed("not_a_node", message).help(
            "choose another --dir, or create a node with `tintype join LINE` or `tintype init`; \
             for a node that has lost its disk, add `--key FILE` with its saved key, or use \
             `tintype restore` if it was the only validator",
        ));
    }
    // Reports errors in the files before anything is opened.
    dir.config()?;
    dir.key().map_err(|error| key_failed(&dir, error.into()))?;
    if dir.joining_file().exists() {
        let message = format!(
            "`tintype join` has not finished in {}",
            context.dir.display()
        );
        return Err(Failure::failed("not_joined", message)
            .help("run it again; to trust a genesis.json instead of the invitation, delete the file `joining`"));
    }
    if !dir.genesis_file().exists() {
        let message = format!("{} has no genesis.json", context.dir.display());
        return Err(Failure::failed("genesis_missing", message).help(
            "get it with `tintype join LINE`, copy it from another node of the chain, or create a new chain with `tintype genesis`",
        ));
    }
    dir.genesis()?;
    if let Some(file) = &args.until_lock_freed {
        end_with_launcher(file.clone())?;
    }
    let name = dir.config()?.name;
    run_node(&dir, args)?;
    if context.out.is_json() {
        context
            .out
            .document(&json!({"name": name, "state": "stopped"}));
    }
    Ok(())
}

/// Runs the node. Returns after SIGTERM or SIGINT.
fn run_node(dir: &NodeDir, args: &NodeArgs) -> Result {
    log::start(dir)?;
    claim_folder(dir, &args.once)?;
    let (backfill, trust) = (args.backfill, args.trust);
    let config_file = dir.config_file();
    let mut with_spaces = dir.config()?;
    with_spaces.sync.spaces.extend(args.space.iter().cloned());
    with_spaces.sync.backfill |= backfill && !with_spaces.ledger.keeps_all();
    with_spaces.check(&config_file)?;
    let change = |config: &mut ::node::config::Config| {
        config.software.version = version::with_commit();
        config.software.chain_protocol = args.protocol_max.unwrap_or(ledger::protocol::NEWEST);
        config.sync.backfill |= backfill;
        config.sync.trust = trust.or(config.sync.trust);
        config.sync.spaces.extend(args.space.iter().cloned());
    };
    ::node::runtime::run(dir, change).map_err(|error| node_failed(dir, &error))
}

/// Locks a folder, and prepares it for the start of its node.
pub(super) fn claim_folder(dir: &NodeDir, once: &OnceArgs) -> Result {
    lock_folder(dir)?;
    once::prepare(dir, once)
}

fn key_failed(dir: &NodeDir, mut failure: Failure) -> Failure {
    failure.exit = Exit::NeedsOperator;
    match dir.key_file().symlink_metadata() {
        Ok(_) => failure,
        Err(_) => failure.help(format!(
            "put the saved key back with `tintype init --key FILE --dir {}`",
            dir.path().display()
        )),
    }
}

fn node_failed(dir: &NodeDir, error: &NodeError) -> Failure {
    let (kind, exit) = match error {
        NodeError::DamagedWal { .. } => (RemedyKind::FromBackup, Exit::NeedsOperator),
        NodeError::Store(StoreError::Newer { .. } | StoreError::NewerIndex { .. }) => {
            (RemedyKind::UpdateProgram, Exit::NeedsOperator)
        }
        NodeError::Address { .. }
        | NodeError::FalseChain { .. }
        | NodeError::OtherChain { .. }
        | NodeError::Spaces(_) => (RemedyKind::FixFiles, Exit::NeedsOperator),
        // The host may get the address later, and the next start fills a new scratch file.
        NodeError::Http { .. } | NodeError::Network(_) => (RemedyKind::FixFiles, Exit::Failed),
        NodeError::Log { .. } => (RemedyKind::Resync, Exit::Failed),
        _ => return Failure::failed("node_failed", error.to_string()),
    };
    let name = dir.config().map(|config| config.name).unwrap_or_default();
    let failure = Failure::new(exit, "node_failed", error.to_string());
    NodePlace::Folder(dir.clone()).explain(&name, failure, kind)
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
    // A folder that a newer program wrote must stay as it is.
    ::node::versions::check_files(dir).map_err(|error| node_failed(dir, &error.into()))?;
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
