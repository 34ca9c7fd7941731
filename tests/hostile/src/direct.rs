//! Sends consensus messages and envelopes on all direct streams of a peer, without any pacing.

use ledger::codec;
use node::replica::message::Message;
use node_network::Packet;
use p2p::{Bulk, DirectLink, Network};
use std::sync::Arc;

pub fn streams(peer: &Network) -> Vec<DirectLink> {
    let links = peer.links().borrow().clone();
    links.into_iter().filter_map(|link| link.direct).collect()
}

pub fn send_packet(peer: &Network, packet: &Packet) {
    let encoded = [Arc::from(codec::encode(packet))];
    for stream in streams(peer) {
        peer.send(&stream, &encoded);
    }
}

pub fn send_message(peer: &Network, message: &Message) {
    send_packet(peer, &Packet::Message(message.clone()));
}

pub fn send_bulk(peer: &Network, bulk: Bulk) {
    for stream in streams(peer) {
        peer.send_bulk(&stream, std::slice::from_ref(&bulk));
    }
}

/// Sends an encoded envelope in one piece.
pub fn send_envelope(peer: &Network, envelope: Vec<u8>) {
    let piece = Bulk::Piece {
        number: 0,
        range: 0..envelope.len(),
        envelope: envelope.into(),
    };
    send_bulk(peer, piece);
}
