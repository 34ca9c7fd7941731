//! Drives each node's [`NetworkCore`], as the runtime of a real node does.

use super::{Event, Simulation, Violation, answers::OpenAnswer, fetching::Fetch, network::Packet};
use ledger::{
    hash::ChainId,
    keys::{PublicKey, SecretKey},
};
use node_network::{
    NetworkCore, NetworkEffect, NetworkInput, PeerLink, RequestId, Route, Transmission, Wanted,
};
use replica::Input;
use std::{collections::BTreeMap, time::Duration};

pub(super) struct Driver {
    pub core: NetworkCore,
    /// Each with the number of its last greeting.
    pub peers: BTreeMap<PublicKey, (PeerLink, u64)>,
    /// When the core may next be told the peers, and whether that is scheduled.
    pub report_from_us: u64,
    pub has_due_report: bool,
    /// The core's open requests, by the numbers of their packets.
    pub requests: BTreeMap<u64, RequestId>,
    /// The last request for the replica, when it was first sent, and how often since.
    pub repeated: Option<((PublicKey, Wanted), u64, u64)>,
    /// The requests of peers whose answers are not written yet, by their tickets.
    pub answers: BTreeMap<u64, OpenAnswer>,
    tick_at: Option<Duration>,
}

impl Driver {
    pub(super) fn new(key: &SecretKey, chain: ChainId) -> Self {
        Self {
            core: NetworkCore::new(key.clone(), chain),
            peers: BTreeMap::new(),
            report_from_us: 0,
            has_due_report: false,
            requests: BTreeMap::new(),
            repeated: None,
            answers: BTreeMap::new(),
            tick_at: None,
        }
    }
}

impl Simulation {
    /// Gives a node's core an input, and then its replica what results from that.
    pub(super) fn drive(&mut self, node: usize, input: NetworkInput) -> Result<(), Violation> {
        for input in self.step_core(node, input)? {
            self.step(node, input)?;
        }
        self.update_pace(node)
    }

    /// Like [`Self::drive`], but queues the replica's inputs, which may be in the middle of a step.
    pub(super) fn drive_from_replica(
        &mut self,
        node: usize,
        input: NetworkInput,
    ) -> Result<(), Violation> {
        let started = self.nodes[node].started;
        for input in self.step_core(node, input)? {
            self.schedule(
                0,
                Event::FromCore {
                    node,
                    started,
                    input,
                },
            );
        }
        Ok(())
    }

    /// Like [`Self::drive`], but returns the replica's inputs.
    pub(super) fn step_core(
        &mut self,
        node: usize,
        input: NetworkInput,
    ) -> Result<Vec<Input>, Violation> {
        let mut for_replica = Vec::new();
        if self.nodes[node].process.is_none() {
            return Ok(for_replica);
        }
        let now = self.elapsed();
        for effect in self.nodes[node].driver.core.step(input, now) {
            match effect {
                NetworkEffect::Route(route) => self.route(node, route),
                NetworkEffect::Transmit(_, sent) if self.drops_relayed(node, &sent) => {}
                NetworkEffect::Transmit(peer, Transmission::Packet(packet)) => {
                    self.route(node, Route::Direct(vec![peer], vec![packet]));
                }
                NetworkEffect::Transmit(peer, transmission) => {
                    for to in self.nodes_of(&peer) {
                        let held_us = self.relay_delay_us(node, &transmission);
                        self.send_late(node, to, Packet::Envelopes(transmission.clone()), held_us);
                    }
                }
                NetworkEffect::AnswerTurn { ticket, bytes_max } => {
                    self.answer_in_turn(node, ticket, bytes_max)
                }
                NetworkEffect::RequestStatus(peer) => self.request_status(node, peer),
                NetworkEffect::Request {
                    id,
                    peer,
                    wanted,
                    ticket,
                } => {
                    let wanted = match ticket {
                        Some(_) => Fetch::for_sync(wanted),
                        None => Fetch::Data(wanted),
                    };
                    self.request_for_core(node, id, peer, wanted)?;
                }
                NetworkEffect::Cancel(id) => self.nodes[node]
                    .driver
                    .requests
                    .retain(|_, open| *open != id),
                NetworkEffect::GaveUp(ticket) => self.give_up_backfill(node, ticket),
                // Verifying takes no time here.
                NetworkEffect::AwaitEnvelopes(block) => {
                    self.drive_later(node, 0, NetworkInput::EnvelopesHandled(block))
                }
                NetworkEffect::Replica(input) => for_replica.push(input),
            }
        }
        let driver = &mut self.nodes[node].driver;
        driver.tick_at.take_if(|at| *at <= now);
        if let Some(due) = driver.core.next_tick()
            && driver.tick_at.is_none_or(|at| due < at)
        {
            driver.tick_at = Some(due);
            let after_us =
                u64::try_from(due.saturating_sub(now).as_nanos().div_ceil(1000)).unwrap_or(0);
            self.drive_later(node, after_us, NetworkInput::Tick);
        }
        Ok(for_replica)
    }

    pub(super) fn drive_later(&mut self, node: usize, after_us: u64, input: NetworkInput) {
        let started = self.nodes[node].started;
        self.schedule(
            after_us,
            Event::Drive {
                node,
                started,
                input,
            },
        );
    }

    fn route(&mut self, node: usize, route: Route) {
        match route {
            Route::Direct(peers, packets) => {
                for to in Vec::from_iter(peers.iter().flat_map(|peer| self.nodes_of(peer))) {
                    packets
                        .iter()
                        .for_each(|one| self.send_direct(node, to, one));
                }
            }
            Route::Greeting(peer, mut needs) => {
                self.falsify_offers(node, &mut needs);
                for to in self.nodes_of(&peer) {
                    let packet = Packet::Greeting(self.next_number(), needs.clone());
                    self.send_reliably(node, to, packet);
                }
            }
        }
    }

    fn send_direct(&mut self, from: usize, to: usize, packet: &node_network::Packet) {
        match packet {
            node_network::Packet::Message(_) if self.withholds(from) => {}
            node_network::Packet::Message(message) => {
                self.send_forged_copy(to, message);
                self.send(from, to, Packet::Consensus(message.clone()));
            }
            other => {
                let packet = self.falsify_positions(from, other.clone());
                self.send(from, to, Packet::Direct(packet));
            }
        }
    }

    /// Tells a replica what the links allow, until that no longer changes.
    pub(super) fn update_pace(&mut self, node: usize) -> Result<(), Violation> {
        let now = self.elapsed();
        while self.nodes[node].replica.is_some()
            && let Some(pace) = self.nodes[node].driver.core.take_pace(now)
        {
            self.step(node, Input::Pace(pace))?;
        }
        Ok(())
    }

    /// The nodes with this key: two if it has a twin.
    pub(super) fn nodes_of(&self, key: &PublicKey) -> Vec<usize> {
        self.nodes_by_key.get(key).cloned().unwrap_or_default()
    }
}
