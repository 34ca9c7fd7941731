//! Answers peers' requests.

use super::{approvals, lag::HIGHEST_KNOWN, request_limiter::RequestPermit, stand_ins};
use crate::{
    handle::{Backend, light_block_or_later},
    past::Past,
    runtime::{
        chain_view::ChainView,
        services::{Services, identity::Identity},
        threads::clock,
        transactions::pictured::PicturedBodies,
    },
    tasks,
};
use ::snapshot::{chunk::ChunkId, manifest::ManifestId};
use ledger::{
    codec,
    hash::{BlockHash, TxId},
    store::StoreError,
    transaction::VerifiedTransaction,
    units::{Height, Round},
};
use p2p::{BODIES_BYTES_MAX, ChainFile, FILE_PART_BYTES, Payload, Peer, Reply, Request, Response};
use std::{collections::BTreeMap, sync::Arc, time::Instant};

/// An answer gets no further block once it has this many bytes.
const BLOCKS_BYTES_MAX: usize = 4 << 20;

/// Answers a request. Returning early refuses it.
pub async fn answer(
    services: &Arc<Services>,
    peer: Peer,
    request: Request,
    reply: Reply,
    permit: RequestPermit,
) -> Option<()> {
    let key = services.peers.network.key_of(peer);
    let slot = permit.slot().await?;
    let waiting = match &request {
        Request::Clock => return send(reply, Response::Clock(clock::now().unix)),
        Request::Absence => {
            let report = services.monitor.absence.own_report();
            return send(reply, Response::Absence(report.map(Into::into)));
        }
        Request::Proposal {
            height,
            round,
            block,
        } => {
            let found = proposal(services, peer, (*height, *round, *block)).await;
            return send(reply, Response::Proposal(found));
        }
        Request::Bodies { ids } => {
            let urgent = services.chain.is_validator(&key);
            services.replica.transactions(ids.clone(), urgent).await
        }
        _ => Vec::new(),
    };
    drop(slot);
    let turn = match request {
        Request::Blocks { .. } | Request::Bodies { .. } => Some(
            services
                .peers
                .driver
                .answer_turn(key, permit.is_for_joining)
                .await?,
        ),
        Request::Chunk { .. } | Request::File { .. } => {
            Some(services.peers.driver.answer_turn(key, true).await?)
        }
        _ => None,
    };
    let allowed = turn
        .as_ref()
        .and_then(|turn| turn.bytes_max.try_into().ok());
    let bytes_wanted = reply.bytes_wanted().into_iter().chain(allowed).min();
    let (services, ended) = (Arc::clone(services), reply.ended());
    // The answer is sent on the blocking thread too, since encoding megabytes takes time.
    let read_and_send = move || {
        let response = read(
            &services,
            peer,
            request,
            waiting,
            bytes_wanted.unwrap_or(usize::MAX),
        )?;
        let bytes = bulk_bytes(&response);
        reply.send(response);
        Some(bytes)
    };
    let slot = permit.slot().await?;
    let bytes = tasks::spawn_blocking(read_and_send).await.ok()??;
    drop(slot);
    if let Some(turn) = turn {
        turn.begin(bytes);
        ended.await;
    }
    Some(())
}

fn send(reply: Reply, response: Response) -> Option<()> {
    reply.send(response);
    Some(())
}

fn bulk_bytes(response: &Response) -> u64 {
    let parts = match response {
        Response::Blocks(parts) | Response::Bodies(parts) => parts,
        Response::Chunk(part) | Response::File(part) => part.as_slice(),
        _ => &[],
    };
    parts.iter().map(|part| part.0.len() as u64).sum()
}

/// The answers that may wait for the disk. `waiting` has the requested transactions of the mempool.
fn read(
    services: &Services,
    peer: Peer,
    request: Request,
    waiting: Vec<VerifiedTransaction>,
    bytes_wanted: usize,
) -> Option<Response> {
    let chain = &services.chain;
    let snapshots = &services.snapshots;
    let node: &dyn Backend = services;
    Some(match request {
        Request::Status => Response::Status(Box::new(status(services))),
        Request::Blocks { from, max } => blocks(chain, from, max, bytes_wanted).ok()?,
        Request::Bodies { ids } => {
            let found = bodies(
                chain,
                &services.intake.pictured,
                &ids,
                waiting,
                bytes_wanted,
            );
            Response::Bodies(found)
        }
        Request::Root { height } => Response::Root(node.read(|view| view.root(height)).ok()),
        Request::Manifest { id } => {
            let manifest = snapshots.manifest_for_peer(peer, ManifestId(id));
            Response::Manifest(manifest.map(Into::into))
        }
        Request::Chunk { id, base } => {
            let chunk = snapshots.chunk_for_peer(peer, ChunkId(id), base.map(ChunkId));
            Response::Chunk(chunk.map(Into::into))
        }
        Request::Light {
            height: HIGHEST_KNOWN,
        } => {
            let head = chain.certified_ahead();
            Response::Light(head.map(|head| codec::encode(&head).into()))
        }
        Request::Light { height } => {
            let block = node.read(|view| light_block_or_later(view, height)).ok();
            let block = block.or_else(|| services.peers.sync_status.relayed_first_block(height));
            Response::Light(block.map(|block| codec::encode(&block).into()))
        }
        Request::Certificates(all) => {
            stand_ins::receive(services, peer, all);
            Response::Certificates
        }
        Request::Approvals(all) => {
            if services.listens_to(peer) {
                approvals::receive(services, peer, &all);
            }
            Response::Approvals
        }
        Request::Records => {
            Response::Records(services.peers.directory.records(services.is_far_behind()))
        }
        Request::File { file, offset } => Response::File(file_part(
            &services.id,
            services.past.as_ref(),
            file,
            offset,
        )),
        Request::Clock | Request::Absence | Request::Proposal { .. } => return None,
    })
}

fn file_part(id: &Identity, past: Option<&Past>, file: ChainFile, offset: u64) -> Option<Payload> {
    let part_of = |all: &[u8]| {
        let rest = all.get(usize::try_from(offset).ok()?..)?;
        Some(rest[..rest.len().min(FILE_PART_BYTES)].to_vec())
    };
    let part = match file {
        ChainFile::Genesis => part_of(id.genesis_text().as_bytes()),
        ChainFile::PastOffer => part_of(&codec::encode(&past?.offer().ok()?)),
        ChainFile::PastBlocks => past?.read_blocks(offset, FILE_PART_BYTES).ok(),
        _ => None,
    };
    part.map(Into::into)
}

async fn proposal(
    services: &Services,
    peer: Peer,
    (height, round, block): (Height, Round, BlockHash),
) -> Option<Payload> {
    // Only validators need it.
    if !services
        .chain
        .is_validator(&services.peers.network.key_of(peer))
    {
        return None;
    }
    let message = services.replica.proposal(height, round, block).await?;
    Some(codec::encode(&message).into())
}

/// What this node tells peers about itself.
pub fn status(services: &Services) -> p2p::Status {
    let chain = services.chain.pin();
    let tip = chain.tip();
    p2p::Status {
        chain: services.id.chain_id,
        version: p2p::NAME_VERSION,
        height: tip.height,
        earliest_block: chain.earliest_block(),
        head: tip.head.as_ref().map(|head| codec::encode(head).into()),
        snapshots: services.snapshots.offers(),
        evidence: services.monitor.evidence.newest().map(Into::into),
    }
}

/// The bodies for an answer: from the mempool, and the rest from the last blocks and pictures.
fn bodies(
    chain: &ChainView,
    pictured: &PicturedBodies,
    ids: &[TxId],
    waiting: Vec<VerifiedTransaction>,
    bytes_wanted: usize,
) -> Vec<Payload> {
    let mut found: BTreeMap<TxId, _> = waiting.into_iter().map(|t| (t.id(), t)).collect();
    let rest: Vec<TxId> = ids
        .iter()
        .filter(|id| !found.contains_key(id))
        .copied()
        .collect();
    if !rest.is_empty() {
        let recent = chain.recent_transactions(&rest).into_iter();
        let recent = recent.chain(pictured.get(&rest));
        found.extend(recent.map(|t| (t.id(), t)));
    }
    let mut bytes = 0;
    let encode = |transaction: &VerifiedTransaction| {
        let room = bytes < bytes_wanted.min(BODIES_BYTES_MAX);
        let encoded = room.then(|| codec::encode(transaction.signed()))?;
        bytes += encoded.len();
        Some(encoded.into())
    };
    found.values().map_while(encode).collect()
}

fn blocks(
    chain: &ChainView,
    from: Height,
    max: u32,
    bytes_wanted: usize,
) -> Result<Response, StoreError> {
    let earliest = chain.pin().earliest_block();
    if from < earliest {
        return Ok(Response::Pruned { earliest });
    }
    chain.fetched_blocks.record(from, Instant::now());
    let mut payloads: Vec<Payload> = Vec::new();
    let mut bytes = 0;
    for i in 0..u64::from(max) {
        let Some(payload) = chain.block_payload(from.after(i))? else {
            break;
        };
        bytes += payload.len();
        payloads.push(payload.into());
        if bytes >= bytes_wanted.min(BLOCKS_BYTES_MAX) {
            break;
        }
    }
    Ok(Response::Blocks(payloads))
}
