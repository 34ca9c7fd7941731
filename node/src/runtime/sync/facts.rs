//! Gathers the arguments of the state machines: the settings, the facts and the time.

use crate::{
    config::Config,
    runtime::{services::Services, threads::clock},
};
use node_sync::{SyncFacts, Time, planner::SyncSettings};
use p2p::Peer;
use std::time::Instant;

pub const fn settings(config: &Config) -> SyncSettings {
    SyncSettings {
        mode: config.sync.mode,
        checkpoint: config.sync.trust,
        configured_peers: config.p2p.peers.len(),
    }
}

pub fn time_since(began: Instant) -> Time {
    Time {
        elapsed: began.elapsed(),
        unix: clock::now().unix,
    }
}

pub fn gather(services: &Services) -> SyncFacts<'_, Peer> {
    let Services {
        id,
        chain,
        peers,
        replica,
        snapshots,
        ..
    } = services;
    let network = &peers.network;
    let connected = network.peers().into_iter().map(|info| info.peer);
    let tip = chain.newest_certified();
    SyncFacts {
        chain: id.chain_id,
        genesis: &id.genesis,
        genesis_validators: chain.genesis_validators(),
        own_key: id.public_key,
        // This reads the disk, and matters only to a new node.
        has_partial_snapshot: tip.is_none() && snapshots.has_sync_target(),
        tip,
        highest_certified: chain.highest_certified(),
        why_not_voting: replica.why_not_voting(),
        snapshot_chunks: snapshots.newest().map(|newest| newest.chunks),
        connected: connected.map(|peer| (peer, network.key_of(peer))).collect(),
        peers: peers.heads.statuses(),
        withholding: peers
            .driver
            .read(|core, now| core.peers_withholding_blocks(now)),
    }
}
