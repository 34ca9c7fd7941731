//! Compares this node's chain with the block that the operator trusts.
//!
//! A node that was offline for a long time, or that executes all blocks from the genesis on, could
//! not notice otherwise that somebody has signed false blocks with old validator keys.
//!
//! The node keeps the block's header as a record of the check, so that it survives pruning. A node
//! that is past the block without having it asks its peers, and shows a notice until one helps.

use super::trust::{follow_peer, light_block};
use crate::{
    handle::{Backend, BlockName},
    runtime::{
        NodeError, lock,
        monitoring::{diagnostics::TrustCheck, jobs::Job},
        services::{Services, peer_heads::check_head},
    },
};
use ledger::{
    light::{Checkpoint, LightBlock, TrustRoot, TrustedHeader},
    units::Height,
};
use p2p::Peer;
use std::time::Duration;

/// How often to look whether this node has reached the trusted block.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How often a node that lacks the block looks for a peer that claims to have it.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// Returns an error if this node's chain has another block than the trusted one, and never otherwise.
pub async fn wait_for_false_block(services: &Services, checkpoint: Checkpoint) -> NodeError {
    let Checkpoint { height, hash } = checkpoint;
    let check = &services.monitor.diagnostics.trust_check;
    *lock(check) = TrustCheck::Due(height);
    while services
        .head()
        .is_none_or(|head| head.header.height < height)
    {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let block = loop {
        if let Some(block) = own_block(services, height) {
            break block;
        }
        *lock(check) = TrustCheck::Missed(checkpoint);
        if let Some(block) = block_of_peers(services, checkpoint).await {
            break block;
        }
        tokio::time::sleep(ASK_EVERY).await;
    };
    let found = block.header.hash();
    if found != hash {
        return NodeError::FalseChain {
            height,
            found,
            trusted: hash,
        };
    }
    // A block from before a restore is never pruned.
    if block.header.chain == services.id.chain_id {
        let kept = services.chain.kept_headers.keep(&block);
        services.monitor.jobs.report(Job::StoreValidators, kept);
    }
    *lock(check) = TrustCheck::Passed;
    std::future::pending().await
}

/// From the block log or a snapshot, or else the record of an earlier check.
fn own_block(services: &Services, height: Height) -> Option<LightBlock> {
    let node: &dyn Backend = services;
    let stored = node.read(|view| view.light_block(&BlockName::Height(height)));
    let kept = || services.chain.kept_headers.at_or_after(height).ok()?;
    (stored.ok().or_else(kept)).filter(|block| block.header.height == height)
}

async fn block_of_peers(services: &Services, checkpoint: Checkpoint) -> Option<LightBlock> {
    for (peer, status) in services.peers.heads.statuses() {
        if status.has_block(checkpoint.height)
            && let Some(block) = block_of_peer(services, peer, checkpoint).await
        {
            return Some(block);
        }
    }
    None
}

/// The peer's block at the trusted height, if it is proven to belong to this node's chain. Either
/// it is the trusted block and leads to this node's last one, or this node's validators signed it.
async fn block_of_peer(
    services: &Services,
    peer: Peer,
    checkpoint: Checkpoint,
) -> Option<LightBlock> {
    let own = services.head()?.header;
    let block = light_block(&services.peers.network, peer, checkpoint.height).await?;
    let is_proven = match TrustedHeader::block(checkpoint, block.clone()) {
        Ok(trusted) => {
            let root = TrustRoot::Header(trusted);
            let reached = follow_peer(&services.peers.network, &root, peer, own.height).await?;
            reached.header == own
        }
        Err(_) => {
            block.checkpoint() != checkpoint
                && block.header.height == checkpoint.height
                && check_head(&services.chain, &services.id.chain_id, &block.certified())
        }
    };
    is_proven.then_some(block)
}
