//! Prepares the folder of an invited node: waits until the chain admits it, and fetches the genesis
//! and a restored chain's past. Then the node can start, and sync like any other.
//!
//! # Trust
//! Whoever has made the [`Invitation`] is trusted, as with `--trust`. Its chain id proves the
//! genesis, and its block the snapshot. Only its peers are asked for [the past](crate::past).

mod files;
mod own_record;

use super::{
    NodeError, async_runtime,
    sync::trust::{follow_peer, has_expired, light_block},
};
use crate::{
    config::{Config, NodeDir},
    directory::NodeRecord,
};
use futures_util::future::join_all;
use ledger::{
    hash::{BlockHash, ChainId, ValidatorSetHash},
    keys::PublicKey,
    light::{Checkpoint, TrustRoot, TrustedHeader},
    store::{disk::write_atomic, volume},
    units::{Height, TimestampMs},
};
use p2p::{Event, Network, Peer, PeerInfo, Request, Response};
use serde::{Deserialize, Serialize};
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The longest pause between two dials, and so between the last approval and the first answer.
const REDIAL_MAX: Duration = Duration::from_secs(1);
/// How long a step waits for a peer that can help.
const PATIENCE: Duration = Duration::from_secs(10);

/// What a new node must know of a chain. It has no secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    pub chain_id: ChainId,
    /// The block to trust.
    pub height: Height,
    pub block: BlockHash,
    /// The validators of that block. They stand in for it once the peers have pruned it.
    pub validators: ValidatorSetHash,
    /// When these validators were last known to be in office.
    pub time: TimestampMs,
    /// The key and the multiaddresses of some nodes.
    pub peers: Vec<(PublicKey, Vec<String>)>,
}

impl Invitation {
    pub fn has_expired(&self) -> bool {
        has_expired(self.time)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BootstrapEvent {
    /// The chain is private, and has not admitted this node yet.
    Refused,
    /// So many blocks of the past are checked.
    Past { done: u64, total: u64 },
}

#[derive(Debug, thiserror::Error)]
pub enum BootstrapError {
    #[error("no node of the invitation answers")]
    Unreachable,
    #[error("the nodes that answer run another chain, as after a restore")]
    OtherChain,
    #[error("no peer has block {0} of the invitation, or a later one of its validators")]
    NoTrustedBlock(Height),
    #[error("no peer has sent the genesis")]
    NoGenesis,
    #[error("cannot fetch the history from before the restore: {0}")]
    Past(std::io::Error),
    #[error(transparent)]
    Node(#[from] NodeError),
}

/// A network that only sends requests, and whose caller blocks.
struct Visit<'a> {
    runtime: tokio::runtime::Runtime,
    network: Network,
    invitation: &'a Invitation,
    on_event: &'a dyn Fn(BootstrapEvent),
}

/// What a joining node has learnt from its peers.
pub struct Bootstrapped {
    /// The block that the node should trust.
    pub trusted: Checkpoint,
    /// What the node had said of itself before it lost its folder.
    pub own_record: Option<NodeRecord>,
}

/// Fetches what the folder lacks, and with `recalled` the record that this key has signed earlier.
/// The wait for an approval has no limit.
pub fn run(
    dir: &NodeDir,
    config: &Config,
    invitation: &Invitation,
    recalled: Option<PublicKey>,
    on_event: &dyn Fn(BootstrapEvent),
) -> Result<Bootstrapped, BootstrapError> {
    let mut settings = p2p::Config::new(dir.key().map_err(NodeError::from)?, invitation.chain_id);
    settings.peers = config
        .p2p
        .peers
        .iter()
        .flat_map(|text| text.parse())
        .collect();
    (settings.receives_messages, settings.discovers) = (false, false);
    settings.limits.redial_max = REDIAL_MAX;
    let runtime = async_runtime(1, "network")?;
    let (network, mut events) = runtime
        .block_on(Network::start(settings))
        .map_err(NodeError::from)?;
    let met_other_chain = Arc::new(AtomicBool::new(false));
    let met = Arc::clone(&met_other_chain);
    runtime.spawn(async move {
        while let Some(event) = events.recv().await {
            met.fetch_or(matches!(event, Event::WrongChain { .. }), Relaxed);
        }
    });
    let visit = Visit {
        runtime,
        network,
        invitation,
        on_event,
    };
    visit.await_admission(&met_other_chain)?;
    let learnt = visit.fetch_into(dir).map(|trusted| Bootstrapped {
        trusted,
        own_record: recalled.and_then(|key| visit.record_of(key)),
    });
    visit.runtime.block_on(visit.network.stop());
    learnt
}

impl Visit<'_> {
    fn await_admission(&self, met_other_chain: &AtomicBool) -> Result<(), BootstrapError> {
        let (mut since, mut was_refused) = (Instant::now(), false);
        while self.peers().is_empty() {
            let is_other =
                met_other_chain.load(Relaxed) || self.network.is_refused_by_other_chain();
            if self.network.is_refused() {
                since = Instant::now();
                if !std::mem::replace(&mut was_refused, true) {
                    (self.on_event)(BootstrapEvent::Refused);
                }
            } else if is_other && since.elapsed() > PATIENCE {
                return Err(BootstrapError::OtherChain);
            } else if !was_refused && since.elapsed() > PATIENCE {
                return Err(BootstrapError::Unreachable);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    fn fetch_into(&self, dir: &NodeDir) -> Result<Checkpoint, BootstrapError> {
        let no_block = || BootstrapError::NoTrustedBlock(self.invitation.height);
        let trusted = self
            .patiently(|| self.trusted_block())
            .ok_or_else(no_block)?;
        let has_genesis = dir.genesis_file().exists();
        let genesis = match has_genesis {
            true => dir.genesis().map_err(NodeError::from)?,
            false => self
                .patiently(|| self.genesis())
                .ok_or(BootstrapError::NoGenesis)?,
        };
        let has_past = !volume::content(&dir.past())
            .map_err(NodeError::from)?
            .is_empty();
        let fetches_past = genesis.continues.is_some() && !has_past;
        if fetches_past {
            self.fetch_past(&genesis, &dir.past())
                .map_err(BootstrapError::Past)?;
        }
        // Last, so that `tintype node` does not start without the past.
        if !has_genesis {
            write_atomic(&dir.genesis_file(), genesis.to_json().as_bytes())
                .map_err(NodeError::from)?;
        }
        // A long past may have outlasted the snapshot.
        Ok(fetches_past
            .then(|| self.trusted_block())
            .flatten()
            .unwrap_or(trusted))
    }

    /// Those that have said which version they speak.
    fn peers(&self) -> Vec<PeerInfo> {
        let mut peers = self.network.peers();
        peers.retain(|info| info.software.is_some());
        peers
    }

    /// Repeats an attempt, because the peers connect one after the other.
    fn patiently<T>(&self, mut attempt: impl FnMut() -> Option<T>) -> Option<T> {
        let begun = Instant::now();
        loop {
            match attempt() {
                None if begun.elapsed() < PATIENCE => std::thread::sleep(REDIAL_MAX / 4),
                result => return result,
            }
        }
    }

    /// The block of the newest snapshot to which headers lead from the invitation, or else its own.
    fn trusted_block(&self) -> Option<Checkpoint> {
        let ask = async |info: PeerInfo| {
            tokio::time::timeout(PATIENCE, self.trusted_block_of(info.peer)).await
        };
        let proven = self
            .runtime
            .block_on(join_all(self.peers().into_iter().map(ask)));
        let proven = proven.into_iter().flatten().flatten();
        proven
            .max_by_key(|(is_snapshot, block)| (*is_snapshot, block.height))
            .map(|(_, block)| block)
    }

    /// Also returns whether the peer has a snapshot of the block.
    async fn trusted_block_of(&self, peer: Peer) -> Option<(bool, Checkpoint)> {
        let (invitation, network) = (self.invitation, &self.network);
        let block = light_block(network, peer, invitation.height).await?;
        let (found, header) = (block.checkpoint(), &block.header);
        let is_later =
            found.height > invitation.height && header.validators == invitation.validators;
        if header.chain != invitation.chain_id || found.hash != invitation.block && !is_later {
            return None;
        }
        let root = TrustRoot::Header(TrustedHeader::block(found, block).ok()?);
        let Response::Status(status) = network.request(peer, Request::Status).await.ok()? else {
            return None;
        };
        match status.snapshots.iter().map(|offer| offer.height).max() {
            Some(height) if height > found.height => {
                let newest = follow_peer(network, &root, peer, height).await?;
                Some((true, newest.checkpoint()))
            }
            newest => Some((newest == Some(found.height), found)),
        }
    }
}
