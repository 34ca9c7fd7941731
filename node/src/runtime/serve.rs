//! One run of a node: starts its parts, and stops them in reverse.

use super::{
    NodeError,
    disk::DiskWatch,
    full_node::FullNode,
    health::{Health, StartFiles},
    jobs::{Job, Jobs},
    monitoring::{charts::Charts, diagnostics::Diagnostics},
    network::{self, GossipThreads, PeerBranches, PeerService, peer_heads::PeerHeads},
    open_node::{ExitReason, FolderThreads, Node, OpenNode},
    recovery::RecoveredNode,
    replica_thread::Owners,
    spaces::{self, Spaces, SpacesNode},
    sync::{BannedPeers, SyncContext, SyncStatus, trust::wait_for_false_block},
    verifier::Verifier,
};
use crate::{
    api::{self, ApiConfig},
    config::{Config, NodeDir, RunInfo, TestnetNodes},
    handle::Handle,
};
use ledger::{keys::SecretKey, light::Checkpoint, state::State, store::DirLock, units::Height};
use p2p::Network;
use std::{
    convert::Infallible,
    net::SocketAddr,
    sync::{Arc, mpsc},
    time::{Duration, Instant},
};
use tokio::{net::TcpListener, sync::watch, task::JoinHandle};

/// Runs a recovered node until `stop` completes, and answers HTTP on a bound socket. Returns the folder's lock and the threads that use
/// the folder. They end when nothing else uses it, and the lock must be kept until then.
pub async fn serve(
    recovered: RecoveredNode,
    (http, api_runtime): (std::net::TcpListener, &tokio::runtime::Handle),
    banned_peers: BannedPeers,
    stop: impl Future<Output = ()> + Send + 'static,
) -> Result<(ExitReason, FolderThreads, DirLock), NodeError> {
    let (config, genesis, key) = (&recovered.config, &recovered.genesis, &recovered.key);
    let own = recovered.folder.state.as_ref().map(State::height);
    let spaces = Spaces::of_config(config, genesis, &key.public_key(), own)?.map(Arc::new);
    let address = config.http.address;
    let unbound = |source| NodeError::Http { address, source };
    let listener = within(api_runtime, || TcpListener::from_std(http)).map_err(unbound)?;
    let (network, network_events) = start_network(config, key, genesis, spaces.is_some()).await?;

    let OpenNode {
        node,
        folder_state,
        lock,
        folder_threads,
    } = Node::open(recovered, &network)?;
    let owners = &node.owners;
    let jobs = node.jobs.clone();
    let (transactions, pictured) = (owners.transactions.clone(), owners.pictured.clone());
    let context = Arc::new(create_sync_context(&node, banned_peers));
    let health = create_health(&context, owners);
    let charts = Arc::new(Charts::open(node.dir.charts()));
    let backend = create_backend(&node, &context, &health, spaces.as_ref(), &charts)?;
    let peers = Arc::new(create_peer_service(&node, &context, &backend)?);

    let http = listener.local_addr().map_err(unbound)?;
    announce(&node, http, &network)?;

    let (replica_starts, until_running) = mpsc::channel();
    let (stop_sender, stopping) = watch::channel(false);
    let network_task = serve_peers(peers, network_events, until_running, stopping.clone())?;
    let stop_sender = Arc::new(stop_sender);
    let stop_task = tokio::spawn(forward_stop(stop, Arc::clone(&stop_sender)));
    let api_config = create_api_config(&node)?;
    let until_stop = wait_for_stop(stopping.clone());
    let watch_task = start_watch(health, &charts, &backend, owners, &node.dir, &jobs);
    let api = api::serve(backend, listener, api_config, until_stop);
    let api_task = within(api_runtime, || jobs.spawn_task("api", api));
    let trust_task = spawn_trust_check(node.config.sync.trust, &context, &stop_sender);
    let ended = match &spaces {
        Some(spaces) => {
            let (sync, events) = (&node.config.sync, &node.owners.events);
            let end = spaces::follow(&context, spaces, sync, events, stopping).await;
            end.map(|()| ExitReason::Stopped)
        }
        None => {
            node.follow_chain(folder_state, &context, replica_starts, stopping)
                .await
        }
    };
    stop_sender.send_replace(true);
    stop_task.abort();
    watch_task.abort();
    charts.save(&jobs);
    trust_task.abort();
    network.stop().await;
    network_task.abort();
    let _ = tokio::time::timeout(Duration::from_secs(3), api_task).await;
    // Tasks that still run must not write into the file of the next run.
    transactions.close();
    pictured.save(Height::GENESIS);
    if let Ok(error) = trust_task.await {
        return Err(error);
    }
    Ok((ended?, folder_threads, lock))
}

fn within<T>(runtime: &tokio::runtime::Handle, act: impl FnOnce() -> T) -> T {
    let _entered = runtime.enter();
    act()
}

/// Starts the task that handles the network's events. Only a node that stops expects them to end.
fn serve_peers(
    peers: Arc<PeerService>,
    events: tokio::sync::mpsc::Receiver<p2p::Event>,
    until_running: mpsc::Receiver<Infallible>,
    stopping: watch::Receiver<bool>,
) -> Result<JoinHandle<()>, NodeError> {
    let gossip = GossipThreads::start(&peers, until_running)
        .map_err(NodeError::os("cannot start the gossip threads"))?;
    let (jobs, results) = (peers.jobs.clone(), peers.jobs.clone());
    Ok(jobs.spawn_task("network", async move {
        network::serve(peers, gossip, events).await;
        if stopping.has_changed().is_ok() && !*stopping.borrow() {
            results.fails(Job::Thread("network"), "the network's task has ended");
        }
    }))
}

/// Checks the node's health and takes samples for charts until the task is aborted.
fn start_watch(
    health: Arc<Health>,
    charts: &Arc<Charts>,
    node: &Handle,
    owners: &Owners,
    dir: &NodeDir,
    jobs: &Jobs,
) -> JoinHandle<()> {
    let (charts, node, owners) = (Arc::clone(charts), node.clone(), owners.clone());
    let (results, files) = (jobs.clone(), StartFiles::new(dir));
    jobs.spawn_task("health", async move {
        let committed = || owners.chain.transactions_total();
        let latency = || owners.transactions.take_latency();
        let samples = charts.watch(&node, committed, latency, &results);
        tokio::join!(health.watch(&*node), health.watch_folder(files), samples);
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
    context: &Arc<SyncContext>,
    stop: &Arc<watch::Sender<bool>>,
) -> JoinHandle<NodeError> {
    let (context, stop) = (Arc::clone(context), Arc::clone(stop));
    tokio::spawn(async move {
        let Some(checkpoint) = trust else {
            return std::future::pending().await;
        };
        let error = wait_for_false_block(&context.chain, checkpoint).await;
        stop.send_replace(true);
        error
    })
}

async fn wait_for_stop(mut stopping: watch::Receiver<bool>) {
    let _ = stopping.wait_for(|stop| *stop).await;
}

fn create_sync_context(node: &Node, banned_peers: BannedPeers) -> SyncContext {
    let owners = &node.owners;
    SyncContext {
        id: Arc::clone(&node.id),
        network: owners.network.clone(),
        chain: Arc::clone(&owners.chain),
        replica: owners.replica.clone(),
        heads: Arc::new(PeerHeads::default()),
        snapshots: Arc::clone(&owners.snapshots),
        status: Arc::new(SyncStatus::new(owners.events.clone())),
        diagnostics: Arc::new(Diagnostics::open(node.dir.went_back(), Instant::now())),
        disk: DiskWatch::start(&node.dir, node.config.ledger, &node.jobs),
        jobs: node.jobs.clone(),
        banned_peers,
    }
}

fn create_health(context: &Arc<SyncContext>, owners: &Owners) -> Arc<Health> {
    Health::new(
        context,
        &owners.alarms,
        &owners.absence,
        &owners.instruments,
        &owners.vote_inclusion,
        &owners.evidence,
    )
}

/// Writes the node's addresses to its folder, where the command line finds them, and logs them.
fn announce(node: &Node, http: SocketAddr, network: &Network) -> Result<(), NodeError> {
    let listening = network.listening();
    let p2p_address = listening.first().map(ToString::to_string);
    let p2p_address = p2p_address.unwrap_or_default();
    let run_info = RunInfo::of_this_process(format!("http://{http}"), p2p_address.clone());
    node.dir.write_run_info(&run_info)?;
    let (chain, version) = (node.id.chain_id, &node.config.software.version);
    tracing::info!(%http, p2p = p2p_address, %chain, version, "running");
    Ok(())
}

/// The implementation of the HTTP interface, for a node that follows the whole chain or only some spaces.
fn create_backend(
    node: &Node,
    context: &Arc<SyncContext>,
    health: &Arc<Health>,
    spaces: Option<&Arc<Spaces>>,
    charts: &Arc<Charts>,
) -> Result<Handle, NodeError> {
    let (owners, config) = (&node.owners, &node.config);
    Ok(match spaces {
        Some(spaces) => Arc::new(SpacesNode {
            spaces: Arc::clone(spaces),
            context: Arc::clone(context),
            health: Arc::clone(health),
            events: owners.events.clone(),
        }),
        None => Arc::new(FullNode {
            context: Arc::clone(context),
            transactions: Arc::clone(&owners.transactions),
            health: Arc::clone(health),
            events: owners.events.clone(),
            charts: Arc::clone(charts),
            upgrades: Arc::clone(&node.upgrades),
            past: node.past.clone(),
            pictured: Arc::clone(&owners.pictured),
            backfills: config.sync.backfill,
            verifier: Verifier::start(node.id.chain_id).map_err(NodeError::os(
                "cannot start the threads that verify signatures",
            ))?,
        }),
    })
}

fn create_api_config(node: &Node) -> Result<ApiConfig, NodeError> {
    Ok(ApiConfig {
        token: Some(node.dir.ensure_token()?),
        allowed_hosts: node.config.http.allowed_hosts.clone(),
        allow_origins: node.config.http.allow_origins.clone(),
        testnet: Arc::new(TestnetNodes::new(&node.dir)),
    })
}

fn create_peer_service(
    node: &Node,
    context: &SyncContext,
    backend: &Handle,
) -> Result<PeerService, NodeError> {
    let owners = &node.owners;
    Ok(PeerService {
        branches: PeerBranches::open(&node.dir, node.id.chain_id)?,
        id: Arc::clone(&context.id),
        network: owners.network.clone(),
        chain: Arc::clone(&owners.chain),
        replica: owners.replica.clone(),
        snapshots: Arc::clone(&owners.snapshots),
        pictured: Arc::clone(&owners.pictured),
        relay: Arc::clone(&owners.relay),
        signatures: owners.signatures.clone(),
        evidence: Arc::clone(&owners.evidence),
        alarms: Arc::clone(&owners.alarms),
        absence: Arc::clone(&owners.absence),
        instruments: Arc::clone(&owners.instruments),
        upgrades: Arc::clone(&node.upgrades),
        heads: Arc::clone(&context.heads),
        diagnostics: Arc::clone(&context.diagnostics),
        jobs: node.jobs.clone(),
        backend: Arc::clone(backend),
    })
}

async fn start_network(
    config: &Config,
    key: &SecretKey,
    genesis: &ledger::genesis::Genesis,
    follows_spaces: bool,
) -> Result<(Network, tokio::sync::mpsc::Receiver<p2p::Event>), NodeError> {
    let mut p2p_config = p2p::Config::new(key.clone(), genesis.chain_id());
    p2p_config.listen = multiaddresses(&config.p2p.listen)?;
    p2p_config.peers = multiaddresses(&config.p2p.peers)?;
    p2p_config.advertise = multiaddresses(&config.p2p.advertise)?;
    p2p_config.software = config.software.clone();
    p2p_config.receives_gossip = !follows_spaces;
    p2p_config.has_direct_streams = !follows_spaces;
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
