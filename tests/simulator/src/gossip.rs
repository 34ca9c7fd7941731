//! Receives envelopes, and models gossipsub.
//!
//! A published message goes to the peers that the core names. Each takes its first copy, and
//! forwards an envelope to its peers of earlier releases if its core says so. The simulation remembers what
//! each envelope contains, so that no signature is verified twice.

use super::{Simulation, Violation, network::Packet};
use ledger::{envelope::Envelope, hash::TxId, keys::PublicKey, transaction::VerifiedTransaction};
use node_network::{NetworkInput, Transmission};
use replica::{Forwarding, Input, message::Message};
use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
};

/// All transactions that any node has given to its core.
pub(super) type Gossiped = BTreeMap<TxId, VerifiedTransaction>;

#[derive(Clone, Debug)]
pub(super) enum GossipPayload {
    Message(Arc<Message>),
    Envelope(Arc<[u8]>),
}

impl Simulation {
    pub(super) fn publish(&mut self, node: usize, peers: &[PublicKey], payload: &GossipPayload) {
        let id = match payload {
            GossipPayload::Message(_) => self.next_number(),
            GossipPayload::Envelope(bytes) => {
                let mut hasher = DefaultHasher::new();
                bytes.hash(&mut hasher);
                hasher.finish()
            }
        };
        if self.nodes[node].driver.seen_gossip.insert(id) {
            for to in Vec::from_iter(peers.iter().flat_map(|peer| self.nodes_of(peer))) {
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
                return self.receive_message(to, peer, Message::clone(message));
            }
            GossipPayload::Envelope(bytes) => self.receive_envelope(from, to, bytes, false)?,
        };
        if is_forwarded && self.nodes[to].replica.is_some() {
            let is_older = |next: &usize| self.older_protocol(to, *next).is_some();
            let older = self.others(to).filter(is_older);
            for next in Vec::from_iter(older.filter(|next| *next != from)) {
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
                self.receive_envelope(from, to, &envelope, true)?;
            }
            Transmission::Probe(number) => self.send(to, from, Packet::Acknowledgement(number)),
            Transmission::Piece { .. } | Transmission::Packet(_) => {}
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
            core.direct_envelopes.remember(envelope.signature);
        } else if core.direct_envelopes.take_copy(&envelope.signature) {
            return Ok(false);
        }
        let (id, epoch) = (envelope.id, envelope.epoch);
        let signed = envelope.transactions.iter();
        let transactions = signed.map(|one| self.gossiped[&one.id()].clone()).collect();
        let Some(replica) = &self.nodes[to].replica else {
            return Ok(false);
        };
        let core = &self.nodes[to].driver.core;
        let validators = replica.state().next_validators();
        if validators.get(&id.origin.address()).is_none() {
            let forwarding = core.forwarding(&peer, &id);
            self.report.adoptions += u64::from(forwarding == Forwarding::Adopt);
            let input = Input::FollowerTransactions {
                transactions,
                epoch,
                forwarding,
            };
            return self.step(to, input).map(|()| false);
        }
        let is_forwarded = !is_direct && core.forwards_envelope(&peer, &id.origin);
        self.report.relayed_envelopes += u64::from(peer != id.origin);
        self.step(
            to,
            Input::GossipedTransactions {
                transactions,
                epoch,
            },
        )?;
        let input = NetworkInput::Envelope {
            from: peer,
            origin: id.origin,
            id,
            bytes: Some(bytes.to_vec()),
            by_gossip: !is_direct,
        };
        self.drive(to, input).map(|()| is_forwarded)
    }
}
