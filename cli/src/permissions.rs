//! Keeps a chain's data from the other users of the host. The owner and the group are not affected.
//!
//! The umask covers whatever a command or its child processes create. Data from a release that
//! left it open is closed by the command that continues it. This does not depend on the chain, so
//! nothing needs to change when an open chain becomes private.
//!
//! A folder that the user names may be a home or have other content, and so keeps its mode. Only
//! the files and folders in it that have our names are closed.

use crate::{
    commands::{Command, snapshot::SnapshotCommand},
    files::{OTHERS, restrict_umask},
    nodes::context::Context,
    testnet::{ORIGINALS, Testnet, saved::SAVED},
};
use ledger::store::volume::is_set_aside;
use node::config::NodeDir;
use recovery::restore::report::REPORT_FILE;
use std::{
    fs::{self, File, Permissions},
    io::{self, Read},
    os::unix::fs::{MetadataExt, PermissionsExt},
    path::{Path, PathBuf},
};

/// What releases up to 0.1.7 have left open in a node's folder, besides what they have set aside.
const NODE_DATA: [&str; 21] = [
    "ledger",
    "wal",
    "snapshots",
    "index",
    "history",
    "movements",
    "scratch",
    "past",
    "first-state",
    REPORT_FILE,
    "accepted",
    "pictured",
    "sending",
    "evidence",
    "validators",
    "nodes.json",
    "charts.json",
    "outages.json",
    "node.log",
    "node.log.1",
    ORIGINALS,
];
/// The same for a backup.
const BACKUP_DATA: [&str; 9] = [
    "blocks",
    "start",
    "older",
    "older-record",
    "manifests",
    "chunks",
    "pictures",
    "supplements",
    "parts",
];
const SQLITE_HEADER: &[u8; 16] = b"SQLite format 3\0";

/// Call this before the command runs.
pub fn apply(context: &Context, command: &Command) {
    if writes_only_shared_files(command) {
        return;
    }
    restrict_umask();
    for path in existing_data(&context.dir, command) {
        if let Err(error) = close(&path) {
            let path = path.display();
            context.out.note(&format!(
                "warning: cannot close {path} to other users: {error}; as its owner, run `chmod o= {path}`"
            ));
        }
    }
}

/// Such files are handed on, or are settings that root may write for a node of another user.
const fn writes_only_shared_files(command: &Command) -> bool {
    match command {
        Command::Genesis(_) | Command::Man(_) | Command::Remote(_) | Command::Token(_) => true,
        Command::Program(command) => command.works_on_files(),
        _ => false,
    }
}

fn existing_data(dir: &Path, command: &Command) -> Vec<PathBuf> {
    match command {
        Command::Node(_) => node_data(&NodeDir::new(dir)),
        Command::Testnet(_) => testnet_data(dir),
        Command::Backup(args) => (args.place.iter())
            .flat_map(|place| entries(Path::new(place), |name| BACKUP_DATA.contains(&name)))
            .collect(),
        Command::Snapshot(SnapshotCommand::Export(args)) => {
            entries(Path::new(&args.to), |name| name.ends_with(".tintype"))
        }
        Command::Mirror(args) => (args.database.iter())
            .flat_map(|file| sqlite_files(Path::new(file)).unwrap_or_default())
            .collect(),
        _ => Vec::new(),
    }
}

fn node_data(dir: &NodeDir) -> Vec<PathBuf> {
    if !dir.config_file().is_file() {
        return Vec::new();
    }
    entries(dir.path(), |name| {
        NODE_DATA.contains(&name) || is_set_aside(name)
    })
}

/// Includes the nodes that stay stopped.
fn testnet_data(dir: &Path) -> Vec<PathBuf> {
    let nodes = entries(dir, |_| true).into_iter().map(NodeDir::new);
    let mut data = Vec::from_iter(nodes.flat_map(|node| node_data(&node)));
    if !data.is_empty() && Testnet::open(dir).is_ok() {
        data.extend(entries(dir, |name| {
            [SAVED, ORIGINALS, REPORT_FILE, "sending"].contains(&name)
        }));
    }
    data
}

/// SQLite gives new side files the mode of the database, but a killed mirror leaves its old ones.
fn sqlite_files(database: &Path) -> Option<Vec<PathBuf>> {
    let database = database.canonicalize().ok().filter(|path| path.is_file())?;
    let mut header = [0; SQLITE_HEADER.len()];
    File::open(&database).ok()?.read_exact(&mut header).ok()?;
    let own = database.file_name()?.to_str()?;
    let is_part = |name: &str| matches!(name.strip_prefix(own), Some("" | "-wal" | "-shm"));
    (header == *SQLITE_HEADER).then_some(entries(database.parent()?, is_part))
}

/// The command itself reports a folder that it cannot read.
fn entries(folder: &Path, is_data: impl Fn(&str) -> bool) -> Vec<PathBuf> {
    let all = fs::read_dir(folder).into_iter().flatten().flatten();
    all.filter(|entry| entry.file_name().to_str().is_some_and(&is_data))
        .map(|entry| entry.path())
        .collect()
}

/// Closes a file, or a folder and thereby all that is in it. The mount point of a volume may belong
/// to root, and then its content is closed instead.
fn close(path: &Path) -> io::Result<()> {
    let closed = close_own(path);
    if closed.is_ok() || !path.is_dir() {
        return closed;
    }
    let content = entries(path, |_| true);
    let results = content.iter().map(|inner| close_own(inner));
    results.fold(Ok(()), Result::and)
}

/// Root leaves another user's files alone, too: the node may depend on the access for all users.
fn close_own(path: &Path) -> io::Result<()> {
    // A running node may have removed it.
    let Ok(metadata) = fs::metadata(path) else {
        return Ok(());
    };
    if metadata.mode() & OTHERS == 0 {
        return Ok(());
    }
    if metadata.uid() != rustix::process::geteuid().as_raw() {
        return Err(io::Error::other("it belongs to another user"));
    }
    fs::set_permissions(path, Permissions::from_mode(metadata.mode() & !OTHERS))
}
