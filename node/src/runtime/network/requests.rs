//! Answers peers' requests.

use super::{PeerService, approvals, request_limiter::RequestPermit};
use crate::{
    handle::light_block_or_later,
    runtime::{clock, jobs::Job},
};
use ::snapshot::{chunk::ChunkId, manifest::ManifestId};
use ledger::{
    codec,
    hash::{BlockHash, TxId},
    store::StoreError,
    transaction::VerifiedTransaction,
    units::{Height, Round},
};
use p2p::{BODIES_BYTES_MAX, Payload, Peer, Reply, Request, Response};
use std::{collections::BTreeMap, sync::Arc, time::Instant};

/// An answer gets no further block once it has this many bytes.
const BLOCKS_BYTES_MAX: usize = 4 << 20;

/// Answers a request. The permit is held until the answer is sent.
pub async fn answer(
    service: &Arc<PeerService>,
    peer: Peer,
    request: Request,
    reply: Reply,
    _permit: RequestPermit,
) {
    match request {
        Request::Status => {
            // Listing the snapshots may wait for the disk.
            let service = Arc::clone(service);
            let status = tokio::task::spawn_blocking(move || status(&service)).await;
            if let Ok(status) = status {
                reply.send(Response::Status(Box::new(status)));
            }
        }
        Request::Blocks { from, max } => {
            let service = Arc::clone(service);
            let read = move || send_blocks(&service, from, max, reply);
            // Send the answer on the blocking thread too, since encoding megabytes takes time.
            let _ = tokio::task::spawn_blocking(read).await;
        }
        Request::Bodies { ids } => {
            let urgent = service.chain.is_validator(&peer.public_key());
            let waiting = service.replica.transactions(ids.clone(), urgent).await;
            let service = Arc::clone(service);
            let read = move || reply.send(Response::Bodies(bodies(&service, &ids, waiting)));
            let _ = tokio::task::spawn_blocking(read).await;
        }
        Request::Root { height } => {
            let service = Arc::clone(service);
            let read = move || service.backend.root(height).ok();
            let root = tokio::task::spawn_blocking(read).await.unwrap_or_default();
            reply.send(Response::Root(root));
        }
        Request::Manifest { id } => {
            let snapshots = Arc::clone(&service.snapshots);
            let read = move || snapshots.manifest_for_peer(peer, ManifestId(id));
            let manifest = tokio::task::spawn_blocking(read).await.unwrap_or_default();
            reply.send(Response::Manifest(manifest.map(Into::into)));
        }
        Request::Chunk { id, base } => {
            let snapshots = Arc::clone(&service.snapshots);
            let read = move || snapshots.chunk_for_peer(peer, ChunkId(id), base.map(ChunkId));
            let chunk = tokio::task::spawn_blocking(read).await.unwrap_or_default();
            reply.send(Response::Chunk(chunk.map(Into::into)));
        }
        Request::Light { height } => {
            reply.send(Response::Light(light_block(service, height).await));
        }
        Request::Proposal {
            height,
            round,
            block,
        } => {
            let found = proposal(service, peer, (height, round, block)).await;
            reply.send(Response::Proposal(found));
        }
        Request::Absence => reply.send(Response::Absence(
            service.absence.own_report().map(Into::into),
        )),
        Request::Clock => reply.send(Response::Clock(clock::now().unix)),
        Request::Approvals(all) => {
            let service = Arc::clone(service);
            let _ =
                tokio::task::spawn_blocking(move || approvals::receive(&service, peer, &all)).await;
            reply.send(Response::Approvals);
        }
    }
}

fn send_blocks(service: &PeerService, from: Height, max: u32, reply: Reply) {
    let read = blocks(service, from, max);
    if let Ok(response) = service.jobs.record(Job::ReadBlocks, read) {
        reply.send(response);
    }
}

async fn proposal(
    service: &PeerService,
    peer: Peer,
    (height, round, block): (Height, Round, BlockHash),
) -> Option<Payload> {
    // Only validators need it.
    if !service.chain.is_validator(&peer.public_key()) {
        return None;
    }
    let message = service.replica.proposal(height, round, block).await?;
    Some(codec::encode(&message).into())
}

/// The header of `height`, or the next one if that is pruned.
async fn light_block(service: &Arc<PeerService>, height: Height) -> Option<Payload> {
    let service = Arc::clone(service);
    let read = move || {
        let block = light_block_or_later(&*service.backend, height);
        block.ok().map(|block| codec::encode(&block).into())
    };
    tokio::task::spawn_blocking(read).await.unwrap_or_default()
}

/// What this node tells peers about itself.
pub fn status(service: &PeerService) -> p2p::Status {
    let chain = &service.chain;
    let latest = chain.latest();
    p2p::Status {
        chain: service.id.chain_id,
        version: p2p::PROTOCOL_VERSION,
        height: latest,
        earliest_block: chain.first_block().unwrap_or(latest.next()),
        head: chain.head().map(|head| codec::encode(&head).into()),
        snapshots: service.snapshots.offers(),
        evidence: service.evidence.newest().map(Into::into),
    }
}

/// The bodies for an answer: from the mempool, and the rest from the last blocks and pictures.
fn bodies(service: &PeerService, ids: &[TxId], waiting: Vec<VerifiedTransaction>) -> Vec<Payload> {
    let mut found: BTreeMap<TxId, _> = waiting.into_iter().map(|t| (t.id(), t)).collect();
    let rest: Vec<TxId> = ids
        .iter()
        .filter(|id| !found.contains_key(id))
        .copied()
        .collect();
    if !rest.is_empty() {
        let recent = service.chain.recent_transactions(&rest).into_iter();
        let recent = recent.chain(service.pictured.get(&rest));
        found.extend(recent.map(|t| (t.id(), t)));
    }
    let mut bytes = 0;
    let encode = |transaction: &VerifiedTransaction| {
        let room = bytes < BODIES_BYTES_MAX;
        let encoded = room.then(|| codec::encode(transaction.signed()))?;
        bytes += encoded.len();
        Some(encoded.into())
    };
    found.values().map_while(encode).collect()
}

fn blocks(service: &PeerService, from: Height, max: u32) -> Result<Response, StoreError> {
    let first = service.chain.first_block();
    let earliest = first.unwrap_or_else(|| service.chain.latest().next());
    if from < earliest {
        return Ok(Response::Pruned { earliest });
    }
    service.chain.fetched_blocks.record(from, Instant::now());
    let mut payloads: Vec<Payload> = Vec::new();
    let mut bytes = 0;
    for i in 0..u64::from(max) {
        let Some(payload) = service.chain.block_payload(from.after(i))? else {
            break;
        };
        bytes += payload.len();
        payloads.push(payload.into());
        if bytes >= BLOCKS_BYTES_MAX {
            break;
        }
    }
    Ok(Response::Blocks(payloads))
}
