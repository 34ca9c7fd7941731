//! Threads, tasks, disk and network around the replica. This is the only module that connects it to disk, network, clock and HTTP.
//!
//! [`recover`] reads a node's folder, and [`run`] runs the node until it is told to stop. The module
//! `serve` creates the owners of the node's state, and starts the parts that use them. A node that
//! is killed at any moment can start again from its folder.
//!
//! Each piece of state has one owner, and other code calls the owner's methods. `Services` holds the owners, and
//! `tests/tests/tidy/imports.rs` has the order in which files may import each other.

pub mod bootstrap;
mod chain_view;
mod error;
mod health;
mod monitoring;
mod movement_log;
mod network;
mod replica_thread;
mod serve;
mod services;
mod snapshots;
mod storage;
mod sync;
mod threads;
mod transactions;
mod upgrades;

pub use error::NodeError;
pub use health::faults_of_stopped;
pub use monitoring::{clocks::ClockOffset, disk};
pub use node_folder::{
    accepted_file::{salvage_accepted, still_waiting},
    pictured_file::read_pictured,
};
pub use storage::recovery::{
    RecoveredNode,
    damage::repair_blocks,
    recover,
    resync::set_blocks_aside,
    wal::{allows_new_key, decides_alone, is_wiped, set_wal_aside, vote_from},
};
pub use threads::{POOL_THREADS_VARIABLE, limit as thread_limit, pool_threads_among};
pub use upgrades::file::decode as decode_approvals;

use crate::config::{Config, NodeDir};
use serve::{ExitReason, FolderThreads, serve};
use services::banned_peers::BannedPeers;
use std::{thread::JoinHandle, time::Duration};
use storage::recovery::recover_fetched;
use threads::{lock, reserve::RuntimeWithReserve};
use tokio::sync::watch;

/// How many files a node may open: twice what its connections, streams and folder need.
const FILES_WANTED: u64 = 8192;

/// How often a node that starts over checks whether its folder is free.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Runs the node in a folder until SIGTERM or SIGINT. `change` adjusts its configuration for this run.
///
/// # Errors
/// [`NodeError`] says why the node did not start or had to stop.
pub fn run(dir: &NodeDir, change: impl Fn(&mut Config)) -> Result<(), NodeError> {
    run_until_signal(dir, &change)
}

fn run_until_signal(dir: &NodeDir, change: &dyn Fn(&mut Config)) -> Result<(), NodeError> {
    allow_many_files();
    start_shared_pool()?;
    // Starts the thread for queries of programs, which the system may refuse later.
    let _ = ledger::program::vm::trial(|| ());
    // Bind before replaying blocks, which can take seconds. The socket stays open when the node starts over, so that no other process
    // takes the address.
    let http = listen(&dir.config()?)?;
    let mut recovered = recover(dir.clone())?;
    change(&mut recovered.config);
    for warning in recovered.config.warnings() {
        tracing::warn!("{warning}");
    }
    // Signals are received as long as the process lives, also while the node starts over.
    let signals = async_runtime(1, "signals")?;
    let (stop, stopping) = watch::channel(false);
    signals.spawn(async move {
        signal_to_stop().await;
        stop.send_replace(true);
    });
    let result = run_again_and_again(recovered, &http, change, &stopping);
    signals.shutdown_background();
    result
}

/// By itself, rayon would start a thread for each core, and panic if it cannot.
fn start_shared_pool() -> Result<(), NodeError> {
    let pool = rayon::ThreadPoolBuilder::new().num_threads(threads::pool_threads());
    // An error without a source says that the program has started the pool already.
    match pool.build_global() {
        Err(error) if std::error::Error::source(&error).is_some() => {
            Err(NodeError::os("cannot start threads")(
                std::io::Error::other(error),
            ))
        }
        _ => Ok(()),
    }
}

/// Raises the number of files that this process may open. Many systems begin with 1,024. Idle HTTP connections could use them up, and
/// then the block log could not open its next file.
pub fn allow_many_files() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.map_or(FILES_WANTED, |maximum| maximum.min(FILES_WANTED));
    let raised = Rlimit {
        current: Some(wanted),
        maximum,
    };
    if current.is_some_and(|current| current < wanted)
        && let Err(error) = setrlimit(Resource::Nofile, raised)
    {
        tracing::warn!(%error, "cannot raise the limit on open files: raise it with `ulimit -n`");
    }
}

/// Runs a recovered node until it is told to stop, and answers HTTP on the socket from [`listen`]. When the node has fetched a snapshot
/// far ahead, it starts over from its folder; `change` adjusts the configuration again.
pub fn run_until(
    recovered: RecoveredNode,
    http: &std::net::TcpListener,
    change: impl Fn(&mut Config),
    stopping: &watch::Receiver<bool>,
) -> Result<(), NodeError> {
    run_again_and_again(recovered, http, &change, stopping)
}

/// Runs the node in a folder until `watch` returns, which can ask whether it still runs.
pub fn run_during(
    dir: &NodeDir,
    http: &std::net::TcpListener,
    change: &dyn Fn(&mut Config),
    watch: &mut (dyn FnMut(&dyn Fn() -> bool) + Send),
) -> Result<(), NodeError> {
    let mut recovered = recover(dir.clone())?;
    change(&mut recovered.config);
    let (stop, stopping) = watch::channel(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            watch(&|| !*stop.borrow());
            stop.send_replace(true);
        });
        let result = run_again_and_again(recovered, http, change, &stopping);
        stop.send_replace(true);
        result
    })
}

/// A generic function is compiled in its caller's crate, and with this one all of the node's
/// async code would be.
fn run_again_and_again(
    mut recovered: RecoveredNode,
    http: &std::net::TcpListener,
    change: &dyn Fn(&mut Config),
    stopping: &watch::Receiver<bool>,
) -> Result<(), NodeError> {
    let dir = recovered.dir.clone();
    // Peers that lied about a snapshot stay banned while the process lives.
    let banned_peers = BannedPeers::default();
    loop {
        // Each run has its own async runtime. Shutting it down drops what still uses the node's parts, which the next run opens anew.
        // The network has one thread: a second one costs more in wake-ups than it saves.
        let (runtime, api) = (
            async_runtime(1, "network").map(RuntimeWithReserve::new)?,
            async_runtime(threads::api_threads(threads::verifying_threads()), "http")
                .map(RuntimeWithReserve::new)?,
        );
        let mut stop = stopping.clone();
        let stopped = async move {
            let _ = stop.wait_for(|stop| *stop).await;
        };
        let ended = match http.try_clone() {
            Ok(http) => {
                let http = (http, api.handle());
                runtime.block_on(serve(recovered, http, banned_peers.clone(), stopped))
            }
            Err(source) => Err(NodeError::os("cannot share the HTTP socket")(source)),
        };
        for runtime in [api, runtime] {
            runtime.shut_down(Duration::from_secs(2));
        }
        let ended = ended?;
        let starts_over = ended.reason == ExitReason::StartOver;
        if !starts_over || !wait_for_folder(&ended.folder_threads, stopping) {
            return Ok(());
        }
        drop(ended.lock);
        recovered = recover_fetched(dir.clone(), ended.snapshot_tree.as_ref())?;
        change(&mut recovered.config);
    }
}

/// Waits until nothing uses the folder of the last run any more: no request that is being answered, and no file that is being read or
/// written. Returns false if the node is told to stop, which must not wait for a disk that hangs.
fn wait_for_folder(threads: &FolderThreads, stopping: &watch::Receiver<bool>) -> bool {
    let is_free = || threads.iter().all(JoinHandle::is_finished);
    if !is_free() {
        tracing::info!("restarting from the new snapshot once pending writes finish");
    }
    while !is_free() && !*stopping.borrow() {
        std::thread::sleep(POLL_INTERVAL);
    }
    !*stopping.borrow()
}

/// Connections that may wait to be accepted. The kernel drops further ones, whose clients try again after a second.
const LISTEN_BACKLOG: i32 = 4096;

/// What the kernel takes for a client beyond the data in flight. Without a limit, it holds 4 MB for each
/// client that has stopped reading.
#[cfg(target_os = "linux")]
const UNSENT_BYTES_MAX: u32 = 32 << 10;

/// Binds the address of the node's HTTP interface.
pub fn listen(config: &Config) -> Result<std::net::TcpListener, NodeError> {
    let address = config.http.address;
    let unbound = |source| NodeError::Http { address, source };
    let listener = std::net::TcpListener::bind(address).map_err(unbound)?;
    let socket = socket2::SockRef::from(&listener);
    socket.listen(LISTEN_BACKLOG).map_err(unbound)?;
    // Accepted connections inherit the option.
    #[cfg(target_os = "linux")]
    if let Err(error) = socket.set_tcp_notsent_lowat(UNSENT_BYTES_MAX) {
        tracing::warn!(%error, "cannot set TCP_NOTSENT_LOWAT; slow HTTP clients take more memory");
    }
    listener.set_nonblocking(true).map_err(unbound)?;
    Ok(listener)
}

fn async_runtime(count: usize, name: &str) -> Result<tokio::runtime::Runtime, NodeError> {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(count)
        .thread_name(name)
        .enable_all()
        .build()
        .map_err(NodeError::os("cannot start threads"))
}

/// Returns on SIGTERM or SIGINT.
async fn signal_to_stop() {
    use tokio::signal::unix::{SignalKind, signal};
    let (Ok(mut terminate), Ok(mut interrupt)) = (
        signal(SignalKind::terminate()),
        signal(SignalKind::interrupt()),
    ) else {
        return std::future::pending().await;
    };
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
}
