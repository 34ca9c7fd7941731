//! The connections of a malicious validator: direct streams and requests, so that its replica can follow the chain.

use super::{Validator, lock, replica_thread::now};
use crate::{direct, hostile_peers::HEAD_BYTES_MAX};
use ledger::{
    block::{CertifiedHeader, CommittedBlock},
    codec,
    envelope::Envelope,
    hash::TxId,
    keys::PublicKey,
    transaction::{SignedTransaction, verify_batch},
    units::Height,
    untrusted::Untrusted,
};
use node::replica::Input;
use node_network::{Heartbeat, Needs, Packet};
use p2p::{Channel, Delivery, Event, Peer, Reply, Request, Response, Status, Verdict};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::sync::mpsc::Receiver;

const ASK_HEADS_EVERY: Duration = Duration::from_secs(1);
const BLOCKS_AT_ONCE: u32 = 64;

/// Handles network events until the network stops.
pub async fn serve(validator: Arc<Validator>, mut events: Receiver<Event>) {
    let mut heads = tokio::time::interval(ASK_HEADS_EVERY);
    let mut links = validator.network.links();
    links.mark_changed();
    let mut greeted = BTreeMap::new();
    loop {
        tokio::select! {
            Ok(()) = links.changed() => greet(&validator, &mut greeted),
            event = events.recv() => match event {
                Some(Event::Delivered(delivery)) => handle_delivery(&validator, delivery),
                Some(Event::Request { request, reply, .. }) => answer(&validator, request, reply),
                Some(Event::Acknowledged { peer, probe }) => {
                    lock(&validator.acknowledged).insert(peer, probe);
                }
                Some(_) => {}
                None => return,
            },
            _ = heads.tick() => {
                send_heartbeat(&validator);
                for info in validator.network.peers() {
                    tokio::spawn(ask_head(Arc::clone(&validator), info.peer));
                }
            }
        }
    }
}

/// Asks each peer for its own messages. `greeted` has the number of each peer's last stream.
fn greet(validator: &Validator, greeted: &mut BTreeMap<Peer, u64>) {
    let links = validator.network.links().borrow().clone();
    for link in links {
        if let Some(stream) = link.direct
            && greeted.insert(link.peer, stream.serial) != Some(stream.serial)
        {
            let needs = Needs {
                signers: [(link.peer.public_key().address(), 0)].into(),
                ..Needs::default()
            };
            let _ = validator.network.set_greeting(&stream, &needs.encode());
        }
    }
}

/// A node asks for the status of a peer whose heartbeat claims that it is ahead.
fn send_heartbeat(validator: &Validator) {
    let status = status(validator);
    let heartbeat = Heartbeat {
        height: status.height,
        earliest_block: status.earliest_block,
        clock: now().unix,
        ..Heartbeat::default()
    };
    direct::send_packet(&validator.network, &Packet::Heartbeat(heartbeat));
}

fn handle_delivery(validator: &Validator, delivery: Delivery) {
    let input = match delivery.channel {
        Channel::Consensus => match Packet::decode(&delivery.data) {
            Ok(Packet::Message(message)) => {
                let from = delivery.from.public_key();
                Some(Input::Message { from, message })
            }
            _ => None,
        },
        Channel::Transactions => transactions(validator, &delivery.data),
        Channel::Attestations => None,
    };
    // All nodes of the testnet are connected to each other, so nothing has to be forwarded.
    validator
        .network
        .verdict(delivery.id, delivery.from, Verdict::Keep);
    if let Some(input) = input {
        let _ = validator.inputs.send(input);
    }
}

fn transactions(validator: &Validator, data: &[u8]) -> Option<Input> {
    let envelope = Envelope::decode(data)
        .ok()?
        .verify_origin(&validator.chain)
        .ok()?;
    let epoch = envelope.epoch;
    let claimed = envelope
        .transactions
        .into_iter()
        .map(Untrusted::new)
        .collect();
    let verified = verify_batch(claimed, &validator.chain).into_iter();
    Some(Input::ValidatorTransactions {
        transactions: verified.flatten().collect(),
        epoch,
    })
}

fn status(validator: &Validator) -> Status {
    if let Some(claimed) = lock(&validator.claimed_status).clone() {
        return claimed;
    }
    let head = validator.head();
    let height = head
        .as_ref()
        .map_or(Height::GENESIS, |head| head.state.height());
    Status {
        chain: validator.chain,
        version: p2p::NAME_VERSION,
        height,
        earliest_block: height.next(),
        head: head.map(|head| codec::encode(&head.certified).into()),
        snapshots: Vec::new(),
        evidence: None,
    }
}

fn answer(validator: &Validator, request: Request, reply: Reply) {
    match request {
        Request::Status => reply.send(Response::Status(Box::new(status(validator)))),
        Request::Bodies { ids } => {
            reply.send(validator.served.answer(&ids));
        }
        // It has no other data. Dropping the reply refuses the request, and the node asks another peer.
        _ => drop(reply),
    }
}

async fn ask_head(validator: Arc<Validator>, peer: Peer) {
    let answer = validator.network.request(peer, Request::Status).await;
    let Ok(Response::Status(status)) = answer else {
        return;
    };
    let Some(head) = status.head else { return };
    if let Ok(CertifiedHeader {
        header,
        certificate,
    }) = codec::decode(&head.0, HEAD_BYTES_MAX)
    {
        let _ = validator
            .inputs
            .send(Input::PeerHead(node::replica::PeerHead {
                peer: peer.public_key(),
                height: header.height,
                block: certificate.block,
                // The other nodes are honest, so their heads need no check.
                proven: true,
            }));
    }
}

/// Requests transactions of a block from a peer.
pub async fn fetch_bodies(validator: Arc<Validator>, from: PublicKey, mut missing: Vec<TxId>) {
    let Some(peer) = Peer::from_public_key(&from) else {
        return;
    };
    missing.truncate(p2p::BODIES_ASKED_MAX);
    let answer = validator
        .network
        .request(peer, Request::Bodies { ids: missing })
        .await;
    if let Ok(Response::Bodies(bodies)) = answer {
        let decoded = bodies
            .iter()
            .filter_map(|body| SignedTransaction::decode(&body.0).ok());
        let verified = verify_batch(decoded.collect(), &validator.chain);
        let transactions = verified.into_iter().flatten().collect();
        let _ = validator.inputs.send(Input::Bodies(transactions));
    }
}

/// Requests committed blocks from a peer.
pub async fn fetch_blocks(validator: Arc<Validator>, from: PublicKey, height: Height) {
    let Some(peer) = Peer::from_public_key(&from) else {
        return;
    };
    let request = Request::Blocks {
        from: height,
        max: BLOCKS_AT_ONCE,
    };
    let answer = validator.network.request(peer, request).await;
    let payloads = match answer {
        Ok(Response::Blocks(payloads)) => payloads,
        _ => Vec::new(),
    };
    let verified = payloads.iter().map_while(|payload| {
        let committed = CommittedBlock::decode(&payload.0)
            .ok()?
            .verify_body()
            .ok()?;
        let block = committed.block.verify_transactions(&validator.chain).ok()?;
        Some((Arc::new(block), committed.certificate))
    });
    let blocks = verified.collect();
    let _ = validator.inputs.send(Input::Blocks { peer: from, blocks });
}
