//! Everything that travels between nodes: messages, requests and answers.
//!
//! Each node has one directed [`Link`] to each other node. A packet crosses exactly one link, which
//! can lose, repeat and delay it. Only a node's core relays.

use super::{
    Event, Simulation, Violation,
    fetching::{Fetch, SyncObject},
};
use ledger::{block::CertifiedHeader, codec, transaction::VerifiedTransaction};
use node_network::{Fetched, Needs, NetworkInput, Transmission, Wanted};
use node_sync::heads::PeerStatus;
use replica::{Input, message::Message};

/// A request names its protocol and chain. A header comes with a certificate.
const REQUEST_BYTES: usize = 150;
const HEAD_BYTES: usize = 1000;
const PIECE_HEADER_BYTES: usize = 16;
/// The votes of a set are verified together, and pieces and probes are read together.
const BATCHING_GAIN: u64 = 8;

/// The way from one node to another. The way back is another link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Link {
    pub(super) is_up: bool,
    /// The least time that a packet takes. The world adds a random delay to each.
    pub(super) delay_us: u64,
}

/// What a node sends to another.
#[derive(Clone, Debug)]
pub(super) enum Packet {
    Consensus(Message),
    /// Any other packet of a direct stream.
    Direct(node_network::Packet),
    /// Of two greetings the one with the higher number counts.
    Greeting(u64, Needs),
    Envelopes(Transmission),
    Acknowledgement(u64),
    UpgradeApproval(VerifiedTransaction),
    /// A request, with a number that its answer repeats.
    Request(u64, Fetch),
    Answer(u64, Answer),
    /// So many more bytes of the answer to a request have arrived.
    AnswerPart(u64, u64),
}

impl Packet {
    /// About the size that it has between real nodes.
    pub(super) fn bytes(&self) -> u64 {
        let bytes = match self {
            Self::Consensus(message) => codec::encode(message).len(),
            Self::Direct(packet) => codec::encode(packet).len(),
            Self::Greeting(_, needs) => needs.encode().len(),
            Self::UpgradeApproval(approval) => codec::encode(approval.signed()).len(),
            Self::Request(_, Fetch::Data(Wanted::Bodies(ids))) => {
                REQUEST_BYTES + size_of_val(&ids[..])
            }
            Self::Request(..) => REQUEST_BYTES,
            Self::Envelopes(Transmission::Piece { range, .. }) => range.len() + PIECE_HEADER_BYTES,
            Self::Envelopes(Transmission::Packet(packet)) => codec::encode(&**packet).len(),
            Self::Envelopes(Transmission::Probe(_)) | Self::Acknowledgement(_) => size_of::<u64>(),
            Self::Answer(_, Answer::Data(fetched)) => return bytes_of(fetched),
            Self::Answer(_, Answer::Head(_, head)) => REQUEST_BYTES + codec::encode(head).len(),
            Self::Answer(_, Answer::Objects(_, objects)) => {
                REQUEST_BYTES + objects.iter().map(Vec::len).sum::<usize>()
            }
            Self::AnswerPart(..) => 0,
        };
        bytes as u64
    }

    /// The time that its receiver needs, if a single message takes `message_us`.
    fn cost_us(&self, message_us: u64) -> u64 {
        let batched_us = message_us / BATCHING_GAIN;
        match self {
            Self::Consensus(message) => message_us.max(batched_us * message.votes().len() as u64),
            Self::Answer(_, Answer::Head(_, Some(head))) => {
                message_us + batched_us * head.certificate.signatures.len() as u64
            }
            Self::Envelopes(_) | Self::Acknowledgement(_) => batched_us,
            _ => message_us,
        }
    }
}

pub(super) fn bytes_of(fetched: &Fetched) -> u64 {
    let sum = |all: &[VerifiedTransaction]| all.iter().map(|one| one.encoded_bytes()).sum::<u64>();
    match fetched {
        Fetched::Proposal(message) => codec::encode(message).len() as u64,
        Fetched::Bodies(transactions) => sum(transactions),
        Fetched::Blocks(blocks) => {
            let each = blocks.iter().map(|(block, _)| sum(&block.transactions));
            each.map(|bytes| bytes + HEAD_BYTES as u64).sum()
        }
        _ => 0,
    }
}

#[derive(Clone, Debug)]
pub(super) enum Answer {
    Head(PeerStatus, Option<Box<CertifiedHeader>>),
    /// The request, and the encoded objects.
    Objects(SyncObject, Vec<Vec<u8>>),
    Data(Fetched),
}

impl Simulation {
    pub(super) fn send(&mut self, from: usize, to: usize, packet: Packet) {
        self.send_late(from, to, packet, 0);
    }

    /// Sends a packet that its sender holds back for `held_us`.
    pub(super) fn send_late(&mut self, from: usize, to: usize, packet: Packet, held_us: u64) {
        let Link { is_up, delay_us } = self.links[from][to];
        // A node does not connect to its own key.
        let is_twin = self.nodes[from].public_key == self.nodes[to].public_key;
        if !is_up || is_twin || self.random.chance(self.world.loss_percent) {
            return;
        }
        let held_us = held_us + self.busy_us(from);
        let is_repeated = self.random.chance(self.world.duplicate_percent);
        for packet in std::iter::repeat_n(packet, 1 + usize::from(is_repeated)) {
            let after_us = held_us + delay_us + self.random.below(self.world.delay_us_max);
            self.transmit(from, to, packet, after_us);
        }
    }

    /// Sends a packet that is not lost, repeated or reordered while its link is up.
    pub(super) fn send_reliably(&mut self, from: usize, to: usize, packet: Packet) {
        let Link { is_up, delay_us } = self.links[from][to];
        if is_up {
            self.transmit(from, to, packet, delay_us);
        }
    }

    /// Sends from a peer that is not simulated, and that no fault of the network affects.
    pub(super) fn send_as_stranger(&mut self, to: usize, input: Input) {
        self.schedule(1, Event::FromStranger(to, input));
    }

    /// Hands a packet to its receiver, if that runs.
    pub(super) fn receive(
        &mut self,
        from: usize,
        to: usize,
        packet: Packet,
    ) -> Result<(), Violation> {
        let needs_replica = matches!(
            packet,
            Packet::Consensus(_)
                | Packet::Envelopes(Transmission::Piece { .. })
                | Packet::UpgradeApproval(_)
        );
        let receiver = &self.nodes[to];
        if receiver.process.is_none() || (needs_replica && receiver.replica.is_none()) {
            return Ok(());
        }
        self.report.messages += 1;
        self.occupy_for(to, packet.cost_us(self.world.message_us));
        match packet {
            Packet::Consensus(message) => {
                let from = self.nodes[from].public_key;
                self.step_filtered(to, Input::Message { from, message })
            }
            Packet::Direct(packet) => {
                if let node_network::Packet::Heartbeat(heartbeat) = &packet {
                    self.record_heartbeat(to, from, heartbeat);
                }
                let from = self.nodes[from].public_key;
                self.drive(to, NetworkInput::Packet { from, packet })
            }
            Packet::Greeting(number, needs) => {
                self.receive_greeting(from, to, number, needs);
                Ok(())
            }
            Packet::Envelopes(transmission) => self.receive_transmission(from, to, transmission),
            Packet::Acknowledgement(probe) => {
                let from = self.nodes[from].public_key;
                self.drive(to, NetworkInput::Acknowledged { from, probe })
            }
            Packet::UpgradeApproval(approval) => self.receive_approval(to, approval),
            Packet::Request(number, wanted) => self.receive_request(to, from, number, wanted),
            Packet::AnswerPart(number, bytes) => self.receive_answer_part(to, number, bytes),
            Packet::Answer(number, answer) => self.receive_answer(from, to, number, answer),
        }
    }
}
