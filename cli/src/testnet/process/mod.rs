//! Starts, signals and stops the processes of nodes. Each runs in the [`background`].
//!
//! Only the process that holds a folder's lock gets a signal, see
//! [`node::config::NodeDir::process`].

mod background;

pub use background::{Session, background, is_ignored, own_binary};

use super::{LocalNode, Testnet, not_running};
use crate::failure::{Failure, Result};
use node::{
    config::wait_for_ending_processes,
    platform::{self, Process},
    runtime::{POOL_THREADS_VARIABLE, pool_threads_among, thread_limit},
};
use rustix::process::Signal;
use snapshot::store::Inspector;
use std::{
    cell::LazyCell,
    fs::{self, OpenOptions},
    io::{Read, Seek, SeekFrom},
    path::Path,
    process::Child,
    time::{Duration, Instant},
};

pub const STOP_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a node may take to bind its ports: it may have to replay a long log.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// The nodes of a testnet together create at least this many generated genesis records per second, even on a small machine.
const GENESIS_ENTRIES_PER_S: u64 = 50_000;
/// They write at least this much of a state to their scratch files.
const LOADED_BYTES_PER_S: u64 = 10 << 20;
/// How long a killed node may wait for the disk.
const KILL_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(25);
/// With less free space than this, a disk counts as full.
const DISK_FREE_MIN_BYTES: u64 = 1 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessState {
    Running,
    /// Suspended with SIGSTOP.
    Paused,
    Stopped,
}

pub fn process_state(node: &LocalNode) -> ProcessState {
    match node.dir.process().map(Process::state) {
        None => ProcessState::Stopped,
        Some(Some(platform::ProcessState::Paused)) => ProcessState::Paused,
        Some(_) => ProcessState::Running,
    }
}

/// Whether the process runs on after its launcher has ended.
pub fn is_detached(process: Process) -> bool {
    if process == Process::HIDDEN {
        return true;
    }
    let line = platform::command_line(process.pid);
    // The arguments of a process that is ending are gone.
    let is_there = |state| state != platform::ProcessState::Ending;
    !line.contains(" --until-lock-freed ") && process.state().is_some_and(is_there)
}

/// Waits until nodes that were just killed have released their folders and ports.
pub fn wait_for_killed(nodes: &[LocalNode]) {
    wait_for_ending_processes(nodes.iter().map(|node| &node.dir));
}

/// # Errors
/// `already_running` if the node has a process.
pub fn check_stopped(node: &LocalNode) -> Result {
    if node.dir.process().is_none() {
        return Ok(());
    }
    let message = format!("{} is already running", node.name);
    Err(Failure::failed("already_running", message))
}

/// Starts a node. With `launcher_lock`, the node stops when the lock on that file is released.
pub fn spawn(node: &LocalNode, launcher_lock: Option<&Path>) -> Result<Child> {
    check_stopped(node)?;
    let run_file = node.dir.run_file();
    if run_file.exists() {
        fs::remove_file(&run_file).map_err(|e| Failure::io("cannot remove", &run_file, &e))?;
    }
    let log_file = node.dir.log_file();
    let open = || {
        let log = OpenOptions::new()
            .create(true)
            .append(true)
            .open(&log_file)?;
        Ok((log.try_clone()?, log))
    };
    let (out, err) =
        open().map_err(|e: std::io::Error| Failure::io("cannot open", &log_file, &e))?;
    let program = own_binary()?;
    let real = |path: &Path| {
        path.canonicalize()
            .map_err(|e| Failure::io("cannot use", path, &e))
    };
    let dir = real(node.dir.path())?;
    // Without Linux, only a launcher's death in the same session wakes a node that is paused.
    let session = launcher_lock.map_or(Session::Own, |_| Session::Shared);
    let mut command = background(&program, session);
    command.arg("node").arg("--dir").arg(&dir);
    if let Some(launcher_lock) = launcher_lock {
        command.arg("--until-lock-freed").arg(real(launcher_lock)?);
    }
    command.env(POOL_THREADS_VARIABLE, pool_threads(node).to_string());
    command
        .env_remove("TINTYPE_DIR")
        .stdout(out)
        .stderr(err)
        .spawn()
        .map_err(|e| Failure::io("cannot start", &program, &e))
}

/// The node's share of the machine's cores.
pub fn pool_threads(node: &LocalNode) -> usize {
    pool_threads_among(nodes_on_machine(node) as usize)
}

/// Waits until a started node has bound its ports.
///
/// # Errors
/// `node_ended` with the end of its log if it stops instead; `timeout`.
pub fn wait_started(
    node: &LocalNode,
    child: &mut Child,
    is_interrupted: &dyn Fn() -> bool,
) -> Result {
    let name = &node.name;
    let begun = Instant::now();
    // Reading a large genesis or manifest would delay every start.
    let limit = LazyCell::new(|| with_genesis_time(START_TIMEOUT, node) + loading_time(node));
    loop {
        if node.dir.running().map(|info| info.pid) == Some(child.id()) {
            return Ok(());
        }
        if let Ok(Some(status)) = child.try_wait() {
            return Err(ended(node, &format!("failed to start ({status})")));
        }
        if is_interrupted() {
            return Err(interrupted());
        }
        if begun.elapsed() > START_TIMEOUT && begun.elapsed() > *limit {
            let message = format!("{name} did not start within {} s", limit.as_secs());
            return Err(Failure::failed("timeout", message));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// The failure for a node whose process has ended, with the end of its log.
pub fn ended(node: &LocalNode, how: &str) -> Failure {
    let name = &node.name;
    let message = format!("{name} {how}: {}", log_end(node));
    match is_disk_full(node) {
        true => Failure::failed("disk_full", message)
            .help("the disk is full, and the log may be incomplete; free some disk space"),
        false => Failure::failed("node_ended", message)
            .help(format!("see its log with `tintype testnet logs {name}`")),
    }
}

/// Fails if a node that was just started has ended at a limit on threads, which all nodes share.
pub fn check_had_threads(started: &[LocalNode]) -> Result {
    let has_failed =
        |node: &&LocalNode| !node.dir.is_running() && log_end(node).contains(thread_limit::HELP);
    let failed = started.iter().find(has_failed);
    failed.map_or(Ok(()), |node| Err(ended(node, "has exited")))
}

/// Extends a timeout by the time that the node needs to create the generated records of its genesis, if there are any.
pub fn with_genesis_time(limit: Duration, node: &LocalNode) -> Duration {
    let generated = node.dir.genesis().ok().and_then(|g| g.generated);
    let count = generated.map_or(0, |g| g.count);
    limit + Duration::from_secs(count / GENESIS_ENTRIES_PER_S) * nodes_on_machine(node)
}

/// The time that a node may need to fill its scratch file from a snapshot.
fn loading_time(node: &LocalNode) -> Duration {
    let stored = Inspector::new(&node.dir.snapshots()).manifests();
    let newest = stored.unwrap_or_default().manifests.pop();
    let bytes = newest.map_or(0, |manifest| manifest.memory_bytes_claimed());
    Duration::from_secs(bytes / LOADED_BYTES_PER_S) * nodes_on_machine(node)
}

/// All nodes of a testnet may do the same work at once, on the same cores and disk.
fn nodes_on_machine(node: &LocalNode) -> u32 {
    let testnet = node.dir.path().parent().map(Testnet::at);
    let nodes = testnet.and_then(|testnet| testnet.nodes().ok());
    let count = nodes.and_then(|nodes| u32::try_from(nodes.len()).ok());
    count.unwrap_or(1).max(1)
}

pub fn interrupted() -> Failure {
    Failure::new(
        crate::failure::Exit::Interrupted,
        "interrupted",
        "interrupted before all nodes were running; the started nodes were stopped again",
    )
    .help("run the same command again to resume")
}

fn is_disk_full(node: &LocalNode) -> bool {
    let disk = rustix::fs::statvfs(node.dir.path());
    disk.is_ok_and(|disk| disk.f_bavail.saturating_mul(disk.f_frsize) < DISK_FREE_MIN_BYTES)
        || recovery::error::probe_disk_full(node.dir.path())
}

fn log_end(node: &LocalNode) -> String {
    let end = tail(&node.dir.log_file(), 4096).map_or(Vec::new(), |(_, end)| end);
    last_message(&String::from_utf8_lossy(&end)).unwrap_or_else(|| "its log is empty".into())
}

/// Maximum number of lines from the end of a log.
const LAST_LINES_MAX: usize = 6;

/// The last message in a log: its last line, or all lines of an error or panic that it ends with.
fn last_message(log: &str) -> Option<String> {
    let is_relevant = |line: &&str| !line.is_empty() && !line.starts_with("note: run with");
    let lines: Vec<&str> = log.lines().map(str::trim).filter(is_relevant).collect();
    let from = lines.len().saturating_sub(LAST_LINES_MAX);
    let last = lines.get(from..)?;
    let is_first_line = |line: &&str| {
        line.starts_with("error: ")
            || line.contains("' panicked at ")
            || line.contains(") panicked at ")
    };
    let begin = last.iter().rposition(is_first_line);
    let message = last.get(begin.unwrap_or(last.len().checked_sub(1)?)..)?;
    Some(message.join(" | "))
}

/// Reads the last `bytes` bytes of a file. The file stays open behind them.
pub fn tail(path: &Path, bytes: u64) -> std::io::Result<(fs::File, Vec<u8>)> {
    let mut file = fs::File::open(path)?;
    let start = file.metadata()?.len().saturating_sub(bytes);
    file.seek(SeekFrom::Start(start))?;
    let mut content = Vec::new();
    (&file).take(bytes).read_to_end(&mut content)?;
    Ok((file, content))
}

pub fn signal(node: &LocalNode, signal: Signal) -> Result<Process> {
    let name = &node.name;
    let process = node.dir.process().ok_or_else(|| not_running(name))?;
    if process == Process::HIDDEN {
        return Err(
            Failure::failed("still_running", format!("{name} runs in another container"))
                .help("run this command there"),
        );
    }
    process.signal(signal).map_err(|e| {
        let message = format!("cannot signal {name} (process {}): {e}", process.pid);
        Failure::failed("io", message)
    })?;
    Ok(process)
}

/// Stops nodes gracefully. Nodes that are still running after [`STOP_TIMEOUT`], or when `kill_now` returns true, are killed. Returns the
/// names of the nodes that were running.
pub fn stop_all(nodes: &[LocalNode], kill_now: &dyn Fn() -> bool) -> Vec<String> {
    let (mut names, mut left) = (Vec::new(), Vec::new());
    for node in nodes {
        let Some(process) = node.dir.process() else {
            continue;
        };
        names.push(node.name.clone());
        if process.signal(Signal::TERM).is_ok() {
            // A suspended process handles SIGTERM only after it is resumed.
            let _ = process.signal(Signal::CONT);
            left.push(process);
        }
    }
    wait_ended(&mut left, STOP_TIMEOUT, kill_now);
    for process in &left {
        let _ = process.signal(Signal::KILL);
    }
    wait_ended(&mut left, KILL_TIMEOUT, &|| false);
    names
}

/// Kills a node like `kill -9`, and waits until its process is gone.
pub fn kill(node: &LocalNode) -> Result {
    let process = signal(node, Signal::KILL)?;
    wait_ended(&mut vec![process], KILL_TIMEOUT, &|| false);
    check_ended(std::slice::from_ref(node))
}

/// # Errors
/// `still_running` if one of these nodes has a process although it was told to stop.
pub fn check_ended(nodes: &[LocalNode]) -> Result {
    match nodes.iter().find(|m| m.dir.process().is_some()) {
        Some(node) => Err(Failure::failed(
            "still_running",
            format!("cannot stop {}", node.name),
        )),
        None => Ok(()),
    }
}

/// Removes each process when it ends, so that a later one with its pid is not taken for it.
fn wait_ended(processes: &mut Vec<Process>, limit: Duration, gives_up: &dyn Fn() -> bool) {
    let deadline = Instant::now() + limit;
    loop {
        processes.retain(|process| process.is_alive());
        if processes.is_empty() || Instant::now() > deadline || gives_up() {
            return;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

#[cfg(test)]
mod tests;
