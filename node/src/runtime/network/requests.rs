//! Answers peers' requests.

use super::{approvals, request_limiter::RequestPermit, stand_ins};
use crate::{
    handle::{StateReader, light_block_or_later},
    runtime::{monitoring::jobs::Job, services::Services, threads::clock},
    tasks,
};
use ::snapshot::{chunk::ChunkId, manifest::ManifestId};
use ledger::{
    codec,
    hash::{BlockHash, TxId},
    sorting,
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
    services: &Arc<Services>,
    peer: Peer,
    request: Request,
    reply: Reply,
    _permit: RequestPermit,
) {
    match request {
        Request::Status => {
            // Listing the snapshots may wait for the disk.
            if let Some(status) = blocking(services, status).await {
                reply.send(Response::Status(Box::new(status)));
            }
        }
        Request::Blocks { from, max } => {
            // Send the answer on the blocking thread too, since encoding megabytes takes time.
            blocking(services, move |node| send_blocks(node, from, max, reply)).await;
        }
        Request::Bodies { ids } => {
            let urgent = services.chain.is_validator(&services.network.key_of(peer));
            let waiting = services.replica.transactions(ids.clone(), urgent).await;
            let send = move |node: &_| reply.send(Response::Bodies(bodies(node, &ids, waiting)));
            blocking(services, send).await;
        }
        Request::Root { height } => {
            let root = blocking(services, move |node| node.root(height).ok()).await;
            reply.send(Response::Root(root.flatten()));
        }
        Request::Manifest { id } => {
            let snapshots = Arc::clone(&services.snapshots);
            let read = move || snapshots.manifest_for_peer(peer, ManifestId(id));
            let manifest = tasks::spawn_blocking(read).await.unwrap_or_default();
            reply.send(Response::Manifest(manifest.map(Into::into)));
        }
        Request::Chunk { id, base } => {
            let snapshots = Arc::clone(&services.snapshots);
            let read = move || snapshots.chunk_for_peer(peer, ChunkId(id), base.map(ChunkId));
            let chunk = tasks::spawn_blocking(read).await.unwrap_or_default();
            reply.send(Response::Chunk(chunk.map(Into::into)));
        }
        Request::Light { height } => {
            let read = move |node: &Services| {
                let block = light_block_or_later(node, height).ok()?;
                Some(codec::encode(&block).into())
            };
            reply.send(Response::Light(blocking(services, read).await.flatten()));
        }
        Request::Proposal {
            height,
            round,
            block,
        } => {
            let found = proposal(services, peer, (height, round, block)).await;
            reply.send(Response::Proposal(found));
        }
        Request::Absence => reply.send(Response::Absence(
            services.absence.own_report().map(Into::into),
        )),
        Request::Clock => reply.send(Response::Clock(clock::now().unix)),
        Request::Certificates(all) => {
            blocking(services, move |node| stand_ins::receive(node, peer, all)).await;
            reply.send(Response::Certificates);
        }
        Request::Approvals(all) => {
            blocking(services, move |node| approvals::receive(node, peer, &all)).await;
            reply.send(Response::Approvals);
        }
    }
}

/// Runs `work` on a thread that may wait for the disk. `None` if it has panicked.
async fn blocking<T: Send + 'static>(
    services: &Arc<Services>,
    work: impl FnOnce(&Services) -> T + Send + 'static,
) -> Option<T> {
    let services = Arc::clone(services);
    tasks::spawn_blocking(move || work(&services)).await.ok()
}

fn send_blocks(services: &Services, from: Height, max: u32, reply: Reply) {
    let read = blocks(services, from, max);
    if let Ok(response) = services.jobs.record(Job::ReadBlocks, read) {
        reply.send(response);
    }
}

async fn proposal(
    services: &Services,
    peer: Peer,
    (height, round, block): (Height, Round, BlockHash),
) -> Option<Payload> {
    // Only validators need it.
    if !services.chain.is_validator(&services.network.key_of(peer)) {
        return None;
    }
    let message = services.replica.proposal(height, round, block).await?;
    Some(codec::encode(&message).into())
}

/// What this node tells peers about itself.
pub fn status(services: &Services) -> p2p::Status {
    let chain = &services.chain;
    let latest = chain.latest();
    p2p::Status {
        chain: services.id.chain_id,
        version: p2p::PROTOCOL_VERSION,
        height: latest,
        earliest_block: chain.first_block().unwrap_or(latest.next()),
        head: chain.head().map(|head| codec::encode(&head).into()),
        snapshots: services.snapshots.offers(),
        evidence: services.evidence.newest().map(Into::into),
    }
}

/// The bodies for an answer: from the mempool, and the rest from the last blocks and pictures.
fn bodies(services: &Services, ids: &[TxId], waiting: Vec<VerifiedTransaction>) -> Vec<Payload> {
    let mut found: BTreeMap<TxId, _> = sorting::collect(waiting.into_iter().map(|t| (t.id(), t)));
    let rest: Vec<TxId> = ids
        .iter()
        .filter(|id| !found.contains_key(id))
        .copied()
        .collect();
    if !rest.is_empty() {
        let recent = services.chain.recent_transactions(&rest).into_iter();
        let recent = recent.chain(services.pictured.get(&rest));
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

fn blocks(services: &Services, from: Height, max: u32) -> Result<Response, StoreError> {
    let first = services.chain.first_block();
    let earliest = first.unwrap_or_else(|| services.chain.latest().next());
    if from < earliest {
        return Ok(Response::Pruned { earliest });
    }
    services.chain.fetched_blocks.record(from, Instant::now());
    let mut payloads: Vec<Payload> = Vec::new();
    let mut bytes = 0;
    for i in 0..u64::from(max) {
        let Some(payload) = services.chain.block_payload(from.after(i))? else {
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
