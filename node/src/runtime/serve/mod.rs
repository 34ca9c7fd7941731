//! One run of a node: starts its parts, and stops them in reverse.

mod backend;
mod open_node;
#[cfg(test)]
mod tests;

pub use open_node::{ExitReason, FolderThreads, OpenNode};

use super::{
    NodeError,
    chain_view::validator_sets::peers_of,
    health::{self, StartFiles},
    monitoring::jobs::Job,
    network::{self, DeliveryThreads},
    services::{
        Services, banned_peers::BannedPeers, membership::first_admitted, spaces::Spaces,
        testnet_faults::InjectedFaults,
    },
    storage::recovery::RecoveredNode,
    sync::{self, trusted_block::wait_for_false_block},
};
use crate::{
    api::{self, ApiConfig, ServerCertificate},
    config::{RunInfo, TestnetNodes},
    directory::ApiEndpoint,
    tasks,
};
use ledger::{
    light::Checkpoint,
    state::{State, tree::Tree},
    store::DirLock,
    units::Height,
};
use p2p::Network;
use std::{
    convert::Infallible,
    sync::{Arc, mpsc},
    time::Duration,
};
use tokio::{net::TcpListener, sync::watch, task::JoinHandle};

/// What a run leaves to the next one.
pub struct EndedRun {
    pub reason: ExitReason,
    /// These end when nothing else uses the folder, and the lock must be kept until then.
    pub folder_threads: FolderThreads,
    pub lock: DirLock,
    /// The state of the newest snapshot, if the node starts over and has all of it in memory.
    pub snapshot_tree: Option<Tree>,
}

/// Runs a recovered node until `stop` completes, and answers HTTP on a bound socket.
pub async fn serve(
    recovered: RecoveredNode,
    (http, api_runtime): (std::net::TcpListener, &tokio::runtime::Handle),
    banned_peers: BannedPeers,
    stop: impl Future<Output = ()> + Send + 'static,
) -> Result<EndedRun, NodeError> {
    let (config, genesis, key) = (&recovered.config, &recovered.genesis, &recovered.key);
    let own = recovered.folder.state.as_ref().map(State::height);
    let spaces = Spaces::of_config(config, genesis, &key.public_key(), own)?;
    let address = config.http.address;
    let unbound = |source| NodeError::Http { address, source };
    let listener = within(api_runtime, || TcpListener::from_std(http)).map_err(unbound)?;
    let tls_files = config.http.tls_files(recovered.dir.path());
    let certificate = tls_files.map(ServerCertificate::open).transpose()?;
    let certificate = certificate.map(Arc::new);
    let faults = InjectedFaults::open(&recovered.dir, key.public_key());
    let (network, network_events) =
        start_network(&recovered, spaces.is_some(), faults.as_ref()).await?;

    let (node, folder_state, lock, folder_threads) =
        OpenNode::open(recovered, (&network, banned_peers), spaces, faults)?;
    let services = Arc::clone(&node.services);
    let jobs = &services.monitor.jobs;
    // These are preferred until there is a state, which may have other validators.
    network.prefer(peers_of([services.chain.genesis_validators()]));
    let disk = &services.monitor.disk;
    disk.start(&node.dir, node.config.ledger, jobs);

    let endpoint = ApiEndpoint {
        address: listener.local_addr().map_err(unbound)?,
        certificate: certificate.clone(),
    };
    // Whoever finds the node's address in its folder must find its token there, too.
    let api_config = create_api_config(&node, certificate.clone())?;
    announce(&node, endpoint, &network)?;

    let (replica_starts, until_running) = mpsc::channel();
    let (stop_sender, stopping) = watch::channel(false);
    let network_task = serve_peers(&services, network_events, until_running, stopping.clone())?;
    let stop_sender = Arc::new(stop_sender);
    let stop_task = tasks::spawn(forward_stop(stop, Arc::clone(&stop_sender)));
    let until_stop = wait_for_stop(stopping.clone());
    let watch_task = start_watch(&services, StartFiles::new(&node.dir, certificate));
    let api = api::serve(services.clone(), listener, api_config, until_stop);
    let api_task = within(api_runtime, || jobs.spawn_task("api", api));
    let trust_task = spawn_trust_check(node.config.sync.trust, &services, &stop_sender);
    let ended = match &services.spaces {
        Some(spaces) => {
            let end = sync::spaces::follow(&services, spaces, &node.config.sync, stopping).await;
            end.map(|()| ExitReason::Stopped)
        }
        None => {
            node.follow_chain(folder_state, replica_starts, stopping)
                .await
        }
    };
    stop_sender.send_replace(true);
    stop_task.abort();
    watch_task.abort();
    services.monitor.charts.save(jobs);
    trust_task.abort();
    network.stop().await;
    network_task.abort();
    let _ = tokio::time::timeout(Duration::from_secs(3), api_task).await;
    // Tasks that still run must not write into the file of the next run.
    services.intake.transactions.close();
    services.intake.pictured.save(Height::GENESIS);
    if let Ok(error) = trust_task.await {
        return Err(error);
    }
    let reason = ended?;
    let snapshot = services
        .snapshots
        .loaded()
        .filter(|_| reason == ExitReason::StartOver);
    Ok(EndedRun {
        reason,
        folder_threads,
        lock,
        snapshot_tree: snapshot.and_then(|snapshot| snapshot.tree.detached()),
    })
}

fn within<T>(runtime: &tokio::runtime::Handle, act: impl FnOnce() -> T) -> T {
    let _entered = runtime.enter();
    act()
}

/// Starts the task that handles the network's events. Only a node that stops expects them to end.
fn serve_peers(
    services: &Arc<Services>,
    events: tokio::sync::mpsc::Receiver<p2p::Event>,
    until_running: mpsc::Receiver<Infallible>,
    stopping: watch::Receiver<bool>,
) -> Result<JoinHandle<()>, NodeError> {
    let deliveries = DeliveryThreads::start(services, until_running).map_err(NodeError::os(
        "cannot start the threads that check messages",
    ))?;
    let (shared, results) = (Arc::clone(services), services.monitor.jobs.clone());
    Ok(services.monitor.jobs.spawn_task("network", async move {
        network::serve(shared, deliveries, events).await;
        if stopping.has_changed().is_ok() && !*stopping.borrow() {
            results.fails(Job::Thread("network"), "the network's task has ended");
        }
    }))
}

/// Checks the node's health, takes samples for charts, and applies a testnet's faults, until the
/// task is aborted.
fn start_watch(services: &Arc<Services>, files: StartFiles) -> JoinHandle<()> {
    let node = Arc::clone(services);
    services.monitor.jobs.spawn_task("health", async move {
        let committed = || node.chain.tip().transactions_total;
        let latency = || node.intake.transactions.take_latency();
        let (charts, jobs) = (&node.monitor.charts, &node.monitor.jobs);
        let samples = charts.watch(&*node, committed, latency, jobs);
        let faults = async {
            if let Some(faults) = &node.peers.faults {
                faults.watch(&node.peers.network, &node.replica).await;
            }
        };
        tokio::join!(
            health::watch(&node),
            health::watch_folder(&node, files),
            samples,
            faults
        );
    })
}

/// Tells all parts of the node to stop when `stop` completes.
async fn forward_stop(stop: impl Future<Output = ()>, sender: Arc<watch::Sender<bool>>) {
    stop.await;
    tracing::info!("stopping");
    sender.send_replace(true);
}

/// Stops the node if one of its blocks is not the one that the operator trusts.
fn spawn_trust_check(
    trust: Option<Checkpoint>,
    services: &Arc<Services>,
    stop: &Arc<watch::Sender<bool>>,
) -> JoinHandle<NodeError> {
    let (services, stop) = (Arc::clone(services), Arc::clone(stop));
    tasks::spawn(async move {
        let Some(checkpoint) = trust else {
            return std::future::pending().await;
        };
        let error = wait_for_false_block(&services, checkpoint).await;
        stop.send_replace(true);
        error
    })
}

async fn wait_for_stop(mut stopping: watch::Receiver<bool>) {
    let _ = stopping.wait_for(|stop| *stop).await;
}

/// Writes the node's addresses to its folder, where the command line finds them, and logs them.
fn announce(node: &OpenNode, endpoint: ApiEndpoint, network: &Network) -> Result<(), NodeError> {
    let (http, tls) = (endpoint.address, endpoint.certificate.is_some());
    node.services.peers.directory.http.get_or_init(|| endpoint);
    node.services.peers.directory.observe(network);
    let listening = network.listening();
    let p2p_address = listening.first().map(ToString::to_string);
    let p2p_address = p2p_address.unwrap_or_default();
    let run_info = RunInfo::of_this_process(format!("http://{http}"), p2p_address.clone());
    node.dir.write_run_info(&run_info)?;
    let (chain, version) = (node.services.id.chain_id, &node.config.software.version);
    tracing::info!(%http, tls, p2p = p2p_address, %chain, version, "running");
    Ok(())
}

fn create_api_config(
    node: &OpenNode,
    tls: Option<Arc<ServerCertificate>>,
) -> Result<ApiConfig, NodeError> {
    Ok(ApiConfig {
        token: Some(node.dir.ensure_token()?),
        tokens_file: Some(node.dir.tokens_file()),
        require_token: node.config.http.require_token,
        admit_members: node.config.http.admit_members,
        identity: Some((node.services.id.chain_id, node.services.id.node_key)),
        allowed_hosts: node.config.http.allowed_hosts.clone(),
        allow_origins: node.config.http.allow_origins.clone(),
        testnet: Arc::new(TestnetNodes::new(&node.dir)),
        hides_remotes: !node.config.p2p.discovery,
        tls,
    })
}

async fn start_network(
    node: &RecoveredNode,
    follows_spaces: bool,
    faults: Option<&InjectedFaults>,
) -> Result<(Network, tokio::sync::mpsc::Receiver<p2p::Event>), NodeError> {
    let (config, genesis) = (&node.config, &node.genesis);
    let mut p2p_config = p2p::Config::new(node.key.clone(), genesis.chain_id());
    p2p_config.admitted = first_admitted(genesis, node.folder.state.as_ref());
    p2p_config.shaping = faults
        .map(InjectedFaults::shaping_rules)
        .unwrap_or_default();
    p2p_config.discovers = config.p2p.discovery;
    p2p_config.listen = multiaddresses(&config.p2p.listen)?;
    p2p_config.peers = multiaddresses(&config.p2p.peers)?;
    p2p_config.advertise = multiaddresses(&config.p2p.advertise)?;
    p2p_config.software = config.software.clone();
    p2p_config.receives_messages = !follows_spaces;
    Ok(Network::start(p2p_config).await?)
}

fn multiaddresses(texts: &[String]) -> Result<Vec<p2p::Multiaddr>, NodeError> {
    let parse = |text: &String| {
        text.parse().map_err(
            |e: <p2p::Multiaddr as std::str::FromStr>::Err| NodeError::Address {
                text: text.clone(),
                why: e.to_string(),
            },
        )
    };
    texts.iter().map(parse).collect()
}
