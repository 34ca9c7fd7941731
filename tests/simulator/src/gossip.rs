//! Receives envelopes, and models gossipsub.
//!
//! A published message goes to all peers. Each takes its first copy, and forwards it to a few more
//! if its core says so. The simulation remembers what each envelope contains, so that no signature
//! is verified twice.

use super::{Simulation, Violation, network::Packet};
use ledger::{envelope::Envelope, hash::TxId, transaction::VerifiedTransaction};
use node_network::Transmission;
use replica::{Input, message::Message};
use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
};

const MESH_PEERS: usize = 6;

/// All transactions that any node has given to its core.
pub(super) type Gossiped = BTreeMap<TxId, VerifiedTransaction>;

#[derive(Clone, Debug)]
pub(super) enum GossipPayload {
    Message(Arc<Message>),
    Envelope(Arc<[u8]>),
}

impl Simulation {
    pub(super) fn publish(&mut self, node: usize, payload: &GossipPayload) {
        let id = match payload {
            GossipPayload::Message(_) => self.next_number(),
            GossipPayload::Envelope(bytes) => {
                let mut hasher = DefaultHasher::new();
                bytes.hash(&mut hasher);
                hasher.finish()
            }
        };
        if self.nodes[node].driver.seen_gossip.insert(id) {
            for to in self.others(node) {
                self.send(node, to, Packet::Gossip(id, payload.clone()));
            }
        }
    }

    pub(super) fn receive_gossip(
        &mut self,
        from: usize,
        to: usize,
        id: u64,
        payload: &GossipPayload,
    ) -> Result<(), Violation> {
        if !self.nodes[to].driver.seen_gossip.insert(id) {
            return Ok(());
        }
        let peer = self.nodes[from].public_key;
        let is_forwarded = match payload {
            GossipPayload::Message(message) => {
                self.receive_message(to, peer, Message::clone(message), true)?
                    && self.nodes[to].driver.core.forwards_gossip_of(&peer)
            }
            GossipPayload::Envelope(bytes) => self.receive_envelope(from, to, bytes, false)?,
        };
        if is_forwarded && self.nodes[to].replica.is_some() {
            let after = (to + 1..self.nodes.len()).chain(0..to);
            let mesh = after.filter(|next| *next != from && self.links[to][*next].is_up);
            for next in Vec::from_iter(mesh.take(MESH_PEERS)) {
                self.send(to, next, Packet::Gossip(id, payload.clone()));
            }
        }
        Ok(())
    }

    pub(super) fn remember_gossiped<'a>(
        &mut self,
        transactions: impl IntoIterator<Item = &'a VerifiedTransaction>,
    ) {
        let with_ids = transactions.into_iter().map(|one| (one.id(), one.clone()));
        self.gossiped.extend(with_ids);
    }

    /// An envelope arrives with its last piece.
    pub(super) fn receive_transmission(
        &mut self,
        from: usize,
        to: usize,
        transmission: Transmission,
    ) -> Result<(), Violation> {
        match transmission {
            Transmission::Piece {
                envelope, range, ..
            } if range.end == envelope.len() => {
                if self.receive_envelope(from, to, &envelope, true)? {
                    self.publish(to, &GossipPayload::Envelope(envelope));
                }
            }
            Transmission::Probe(number) => self.send(to, from, Packet::Acknowledgement(number)),
            Transmission::Piece { .. } | Transmission::Notice(_) => {}
        }
        self.update_pace(to)
    }

    /// Returns whether the envelope is forwarded.
    fn receive_envelope(
        &mut self,
        from: usize,
        to: usize,
        bytes: &[u8],
        is_direct: bool,
    ) -> Result<bool, Violation> {
        let envelope = Envelope::decode(bytes).map_err(|e| self.unexpected(from, e.to_string()))?;
        let envelope = envelope.claim();
        let peer = self.nodes[from].public_key;
        let core = &mut self.nodes[to].driver.core;
        if is_direct {
            core.remember_direct(envelope.signature);
        } else if core.is_copy_of_direct(&envelope.signature) {
            return Ok(false);
        }
        let is_forwarded = core.forwards(&peer, &envelope.id.origin, is_direct);
        let verified = envelope
            .transactions
            .iter()
            .map(|one| self.gossiped[&one.id()].clone());
        let input = Input::GossipedTransactions {
            transactions: verified.collect(),
            epoch: envelope.epoch,
            from_validator: true,
        };
        self.step(to, input)?;
        Ok(is_forwarded)
    }
}
