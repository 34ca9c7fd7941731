//! Receives envelopes. The simulation remembers what each one contains, so that no signature is
//! verified twice.

use super::{Simulation, Violation, network::Packet};
use ledger::{envelope::Envelope, hash::TxId, transaction::VerifiedTransaction};
use node_network::{NetworkInput, Transmission};
use replica::{Forwarding, Input};
use std::collections::BTreeMap;

/// All transactions that any node has given to its core.
pub(super) type SentTransactions = BTreeMap<TxId, VerifiedTransaction>;

impl Simulation {
    pub(super) fn remember_sent<'a>(
        &mut self,
        transactions: impl IntoIterator<Item = &'a VerifiedTransaction>,
    ) {
        let with_ids = transactions.into_iter().map(|one| (one.id(), one.clone()));
        self.sent_transactions.extend(with_ids);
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
                self.receive_envelope(from, to, &envelope)?;
            }
            Transmission::Probe(number) => self.send(to, from, Packet::Acknowledgement(number)),
            Transmission::Piece { .. } | Transmission::Packet(_) => {}
        }
        self.update_pace(to)
    }

    fn receive_envelope(&mut self, from: usize, to: usize, bytes: &[u8]) -> Result<(), Violation> {
        let envelope = Envelope::decode(bytes).map_err(|e| self.unexpected(from, e.to_string()))?;
        let envelope = envelope.claim();
        let peer = self.nodes[from].public_key;
        let (id, epoch) = (envelope.id, envelope.epoch);
        let signed = envelope.transactions.iter();
        let transactions = signed
            .map(|one| self.sent_transactions[&one.id()].clone())
            .collect();
        let Some(replica) = &self.nodes[to].replica else {
            return Ok(());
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
            return self.step(to, input);
        }
        self.report.relayed_envelopes += u64::from(peer != id.origin);
        self.step(
            to,
            Input::ValidatorTransactions {
                transactions,
                epoch,
            },
        )?;
        let input = NetworkInput::Envelope {
            from: peer,
            origin: id.origin,
            id,
            bytes: Some(bytes.to_vec()),
        };
        self.drive(to, input)
    }
}
