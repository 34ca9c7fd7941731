//! A node whose folder is open, and the replica that it runs.

use crate::{
    config::{Config, NodeDir},
    handle::Event,
    past::Past,
    replica::{self, Replica, Start, Timeouts, signature_cache::SignatureCache},
    runtime::{
        NodeError,
        chain_view::{ChainView, ChainViewInit},
        health,
        monitoring::{
            absence::AbsenceWatch,
            alarms::Alarms,
            charts::Charts,
            diagnostics::Diagnostics,
            disk::DiskWatch,
            instruments::Instruments,
            jobs::{Job, Jobs},
            vote_inclusion::VoteInclusion,
        },
        replica_thread::{EffectHandler, ReplicaThread},
        services::{
            Intake, Monitor, Peers, Services,
            backfill_status::BackfillStatus,
            banned_peers::BannedPeers,
            directory::Directory,
            driver::NetworkDriver,
            identity::Identity,
            membership::Membership,
            peer_branches::PeerBranches,
            peer_heads::PeerHeads,
            replica_handle::{ReplicaHandle, ReplicaRequest},
            spaces::Spaces,
            stand_ins::StandIns,
            sync_status::SyncStatus,
            testnet_faults::InjectedFaults,
        },
        snapshots::SnapshotService,
        storage::{
            evidence::EvidenceFolder,
            journal::DiskJournal,
            pruning::{self, Pruning, PruningThread},
            recovery::{FolderState, RecoveredNode},
        },
        sync::{
            backfill, catch_up, first_block,
            start::{Decision, choose_start},
        },
        threads::clock,
        transactions::{TransactionTracker, pictured::PicturedBodies, verifier::Verifier},
        upgrades::Upgrades,
    },
    signer::SignerLink,
    tasks,
};
use ::snapshot::{manifest::LoadedSnapshot, store::Store};
use ledger::{
    keys::SecretKey,
    store::{DirLock, disk::write_atomic},
    upgrade::ApprovalPool,
};
use p2p::Network;
use std::{
    convert::Infallible,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc::{self, Receiver},
    },
    thread::JoinHandle,
    time::{Duration, Instant},
};
use tokio::sync::{broadcast::Sender, oneshot, watch};

/// How many events a slow subscriber may be behind. Those of full blocks have 300 KB each. It gets missed blocks from the log.
const EVENTS_MAX: usize = 256;

/// Why a run has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExitReason {
    Stopped,
    /// The node's folder holds a snapshot far ahead of its blocks. The node must open the folder again.
    StartOver,
}

pub struct OpenNode {
    pub dir: NodeDir,
    pub config: Config,
    pub services: Arc<Services>,
    key: SecretKey,
    pub(super) journal: DiskJournal,
    requests: Receiver<ReplicaRequest>,
}

/// The threads that write accepted transactions and snapshots, and load the state. They use the
/// folder until [`Services`] is dropped, and what they are writing is complete.
pub type FolderThreads = Vec<JoinHandle<()>>;

fn folder_threads(writers: [JoinHandle<()>; 2], loader: Option<JoinHandle<()>>) -> FolderThreads {
    writers.into_iter().chain(loader).collect()
}

impl OpenNode {
    /// Creates the owners of a recovered node's state.
    pub fn open(
        recovered: RecoveredNode,
        (network, banned): (&Network, BannedPeers),
        spaces: Option<Spaces>,
        faults: Option<InjectedFaults>,
    ) -> Result<(Self, FolderState, DirLock, FolderThreads), NodeError> {
        let (dir, config, jobs) = (recovered.dir, recovered.config, recovered.jobs);
        let id = Identity::new(&config, &recovered.key, recovered.genesis);
        let (folder, idle_ms) = (recovered.folder, config.timing.idle_block_interval_ms);
        let ((replica, requests), events) = (ReplicaHandle::new(), Sender::new(EVENTS_MAX));
        let stored = (recovered.snapshots, recovered.last_snapshot);
        let (snapshots, snapshot_writer) = start_snapshots(stored, &dir, &config, &events, &jobs)?;
        snapshots.sync_first(recovered.movements.clone());
        let init = ChainViewInit {
            movements: recovered.movements,
            blocks: recovered.blocks,
            index: recovered.index,
            history: recovered.history,
            state: folder.state.clone(),
            head: folder.head.clone(),
            failed_operations: recovered.failed_operations,
            idle: Duration::from_millis(idle_ms),
        };
        let accepted = TransactionTracker::open(&dir.accepted(), init.index.clone(), &jobs)?;
        let chain = Arc::new(ChainView::new(&id.genesis, &dir.validators(), init, &jobs)?);
        let key = recovered.key.clone();
        let driver = NetworkDriver::new(network.clone(), replica.clone(), &chain, key, id.chain_id);
        let peers = Peers {
            backfill: BackfillStatus::of(&dir, &config, &id.genesis, &chain),
            network: network.clone(),
            faults,
            membership: Membership::new(network, &id.genesis, folder.state.as_ref(), idle_ms),
            directory: Arc::new(Directory::open(&dir, &config, &recovered.key, &id)),
            stand_ins: StandIns::new(network.clone()),
            driver,
            heads: PeerHeads::default(),
            branches: PeerBranches::open(&dir, id.chain_id)?,
            banned,
            sync_status: SyncStatus::new(events.clone()),
        };
        let intake = Intake {
            signatures: SignatureCache::new(id.chain_id),
            verifier: Verifier::start(id.chain_id)?,
            upgrades: open_upgrades(&dir, &config, &id, recovered.approvals, &jobs),
            pictured: PicturedBodies::open(dir.pictured(), &id.chain_id, &jobs),
            transactions: accepted.0,
        };
        let services = Arc::new(Services {
            signer: link_signer(&config, &recovered.key, &id),
            past: open_past(&dir, &id, &jobs),
            monitor: open_monitor((&dir, &config, &folder), &id, &chain, &events, jobs),
            id,
            spaces,
            events,
            replica,
            peers,
            chain,
            snapshots,
            intake,
        });
        let threads = folder_threads([accepted.1, snapshot_writer], recovered.state_loader);
        let node = Self {
            dir,
            config,
            services,
            key: recovered.key,
            journal: recovered.journal,
            requests,
        };
        Ok((node, folder, recovered.lock, threads))
    }

    /// Gets a state if there is none, and runs the replica until the node is told to stop. `replica_starts` is dropped when the replica is
    /// about to run. Consensus messages wait until then.
    pub async fn follow_chain(
        mut self,
        folder_state: FolderState,
        replica_starts: mpsc::Sender<Infallible>,
        mut stopping: watch::Receiver<bool>,
    ) -> Result<ExitReason, NodeError> {
        let services = &Arc::clone(&self.services);
        // Remove what is left if this node followed only some spaces before.
        services.snapshots.clear_partial()?;
        if let Some(reason) = self.begin_restored(&folder_state, &mut stopping).await? {
            return Ok(reason);
        }
        let decision = choose_start(
            services,
            &self.config,
            folder_state,
            &mut self.journal,
            &stopping,
        )
        .await?;
        let mut start = match decision {
            Decision::Start(start) => *start,
            Decision::StartOver => return Ok(ExitReason::StartOver),
            Decision::Stop => return Ok(ExitReason::Stopped),
        };
        if *stopping.borrow() {
            return Ok(ExitReason::Stopped);
        }
        self.publish_start(&mut start)?;
        drop(replica_starts);

        let pruning = self.start_pruning()?;
        let (end_backfill, backfill_ended) = watch::channel(false);
        let backfill = (services.peers.backfill.is_some())
            .then(|| {
                let store = backfill::BackfillStore {
                    dir: self.dir.clone(),
                    prepender: self.journal.prepender(),
                    limits: self.config.ledger,
                    pruning: Arc::clone(&pruning.shared),
                };
                backfill::start(Arc::clone(services), store, backfill_ended)
            })
            .transpose()
            .map_err(NodeError::os("cannot start the backfill thread"))?;
        let stop = Arc::new(AtomicBool::new(false));
        let catch_up = catch_up::while_running(services, self.config.clone(), stopping.clone());
        let dir = self.dir.clone();
        let (thread, mut replica_result) = self.start_replica(start, Arc::clone(&stop))?;
        let result = tokio::select! {
            _ = stopping.wait_for(|stop| *stop) => Ok(ExitReason::Stopped),
            done = catch_up => done.map(|()| ExitReason::StartOver),
            result = &mut replica_result => match result {
                Ok(result) => result.map(|()| ExitReason::Stopped).map_err(NodeError::from),
                Err(_) => Err(NodeError::Crashed("the replica")),
            },
        };
        stop.store(true, Ordering::Release);
        services.replica.send(ReplicaRequest::Wake);
        end_backfill.send_replace(true);
        let services = Arc::clone(services);
        let join_threads = move || {
            drop(pruning);
            let _ = (thread.join(), backfill.map(JoinHandle::join));
            health::save_before_exit(&services, dir.path());
        };
        let _ = tasks::spawn_blocking(join_threads).await;
        result
    }

    fn start_pruning(&mut self) -> Result<PruningThread, NodeError> {
        let limits = self.config.ledger;
        let segments = pruning::segment_limits(limits);
        let pruning = Pruning {
            limits,
            has_pruned: false,
            log: self.journal.pruner(segments),
            movements: self.services.chain.movements.pruner(segments),
            chain: Arc::clone(&self.services.chain),
            snapshots: Arc::clone(&self.services.snapshots),
            jobs: self.services.monitor.jobs.clone(),
        };
        pruning
            .start()
            .map_err(NodeError::os("cannot start the pruning thread"))
    }

    /// Certifies the first block of a restored chain, if that is still to do.
    async fn begin_restored(
        &self,
        folder: &FolderState,
        stopping: &mut watch::Receiver<bool>,
    ) -> Result<Option<ExitReason>, NodeError> {
        let file = self.dir.first_state();
        let Some(past) = self
            .services
            .past
            .as_ref()
            .filter(|_| folder.state.is_none() && file.exists())
        else {
            return Ok(None);
        };
        tokio::select! {
            done = first_block::certify(&self.services, past, &file) => Ok(done?.then_some(ExitReason::StartOver)),
            _ = stopping.wait_for(|stop| *stop) => Ok(Some(ExitReason::Stopped)),
        }
    }

    /// Shows readers the state that the replica starts from, and adds the transactions that this node accepted before, so that they are in
    /// the mempool before clients can submit new ones.
    fn publish_start(&self, start: &mut Start) -> Result<(), NodeError> {
        let incarnation = next_incarnation(&self.dir)?;
        let Services {
            replica,
            chain,
            id,
            peers,
            intake,
            ..
        } = &*self.services;
        peers.membership.follow(&start.state);
        if let Some(validators) = chain.record_validators(&start.state) {
            peers.network.prefer(validators);
        }
        start.restored = intake
            .transactions
            .take_restored(&id.chain_id, &start.state);
        chain.start_from(start);
        replica.set_running();
        peers.driver.step(node_network::NetworkInput::Begin {
            height: start.state.height(),
            sets: start.state.validators().clone(),
            incarnation,
        });
        Ok(())
    }

    fn start_replica(
        mut self,
        start: Start,
        stop: Arc<AtomicBool>,
    ) -> Result<(JoinHandle<()>, oneshot::Receiver<ReplicaResult>), NodeError> {
        let chain_id = self.services.id.chain_id;
        let timing = self.config.timing;
        let config = replica::Config {
            key: self.key.clone(),
            chain: chain_id,
            genesis_time: self.services.id.genesis.time,
            signer: self.services.signer.clone().map(|link| link as _),
            asks_peers_first: true,
            protocol_max: self.config.software.chain_protocol,
            timeouts: Timeouts {
                propose: Duration::from_millis(timing.propose_timeout_ms),
                vote: Duration::from_millis(timing.vote_timeout_ms),
            },
            idle: Duration::from_millis(timing.idle_block_interval_ms),
            mempool: replica::mempool::Limits::default(),
            signatures: self.services.intake.signatures.clone(),
        };
        let now = clock::now();
        let stopwatch = Arc::new(clock::Since(Instant::now()));
        let (replica, first) =
            Replica::start_timed(config, start, now, &mut self.journal, stopwatch)?;
        let effects = EffectHandler::new(self.services, self.key);
        let thread = ReplicaThread::new(replica, self.journal, self.requests, effects, stop);
        let (result_sender, replica_result) = oneshot::channel();
        let thread = tasks::spawn_thread("replica", move || {
            let _ = result_sender.send(thread.run(first));
        })
        .map_err(NodeError::os("cannot start the replica's thread"))?;
        Ok((thread, replica_result))
    }
}

fn start_snapshots(
    (store, last): (Store, Option<LoadedSnapshot>),
    dir: &NodeDir,
    config: &Config,
    events: &Sender<Arc<Event>>,
    jobs: &Jobs,
) -> Result<(Arc<SnapshotService>, JoinHandle<()>), NodeError> {
    SnapshotService::start(store, dir, config.snapshots, last, events.clone(), jobs)
        .map_err(NodeError::os("cannot start the snapshots' thread"))
}

fn link_signer(config: &Config, key: &SecretKey, id: &Identity) -> Option<Arc<SignerLink>> {
    let link = SignerLink::new(config.signer.clone()?, key.clone(), id.chain_id);
    Some(Arc::new(link))
}

fn open_upgrades(
    dir: &NodeDir,
    config: &Config,
    id: &Identity,
    approvals: ApprovalPool,
    jobs: &Jobs,
) -> Upgrades {
    let software = config.software.clone();
    Upgrades::new(software, id.chain_id, dir.approvals(), approvals, jobs)
}

fn open_monitor(
    (dir, config, folder): (&NodeDir, &Config, &FolderState),
    id: &Identity,
    chain: &ChainView,
    events: &Sender<Arc<Event>>,
    jobs: Jobs,
) -> Monitor {
    let own = id.public_key.address();
    let mut diagnostics = Diagnostics::open(dir.went_back(), Instant::now());
    diagnostics.lost_up_to = folder.lost_up_to;
    Monitor {
        absence: AbsenceWatch::open(dir.outages(), own, &chain.next_validators(), &jobs),
        alarms: Alarms::new(&id.public_key, &id.genesis, events.clone()),
        charts: Charts::open(dir.charts()),
        diagnostics,
        disk: DiskWatch::default(),
        evidence: EvidenceFolder::new(&dir.evidence(), &jobs),
        instruments: Instruments::new(&config.software.version),
        vote_inclusion: VoteInclusion::new(own),
        jobs,
    }
}

/// A node can run without the past, so damage to it does not prevent the start.
fn open_past(dir: &NodeDir, id: &Identity, jobs: &Jobs) -> Option<Past> {
    let checked = Past::open(&dir.past()).and_then(|past| match past {
        Some(past) if past.first_block()?.header.chain != id.chain_id => {
            Err(std::io::Error::other("it belongs to another chain"))
        }
        past => Ok(past),
    });
    jobs.record(Job::ReadPast, checked).ok()?
}

type ReplicaResult = Result<(), replica::ConsensusError>;

/// Counts the starts of this node and stores the number. Each envelope is numbered by it, so the node never signs two envelopes with the
/// same number.
fn next_incarnation(dir: &NodeDir) -> Result<u64, NodeError> {
    let path = dir.path().join("incarnation");
    let before = match std::fs::read_to_string(&path) {
        Ok(text) => text.trim().parse().unwrap_or(0),
        Err(_) => 0u64,
    };
    // The clock makes the number unique even if the file was lost.
    let seconds = clock::now().unix.0 / 1000;
    let next = before.saturating_add(1).max(seconds);
    write_atomic(&path, next.to_string().as_bytes())?;
    Ok(next)
}
