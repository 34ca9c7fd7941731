//! Passes each input, each packet and each command of the replica to the parts that it concerns.

use crate::{
    NetworkCore,
    feed::{FeedId, FeedPosition},
    io::{NetworkEffect, NetworkInput},
    link::{ANSWER_BYTES, LinkPriority},
    packet::Packet,
    status::{self, OwnStatus},
    uplink,
};
use ledger::{
    hash::{Address, TxId},
    keys::PublicKey,
    state::entries::ValidatorSets,
};
use replica::{
    Input, NetworkCommand,
    message::{LinkNotice, Message},
};
use std::time::Duration;

impl NetworkCore {
    pub(crate) fn handle(
        &mut self,
        input: NetworkInput,
        now: Duration,
        effects: &mut Vec<NetworkEffect>,
    ) {
        let peers = &mut self.peers;
        match input {
            NetworkInput::Tick => self.router.tick(peers, now),
            NetworkInput::Begin {
                height,
                sets,
                incarnation,
            } => {
                self.follow_validators(&sets, now);
                self.router.begin(&mut self.peers, height, &sets, now);
                self.relay.begin(height, now);
                self.uplink.begin(incarnation);
                // The replica has missed the answers that came before its start.
                let heads = self.peers.all().filter_map(|peer| peer.status.head);
                effects.extend(heads.map(Input::PeerHead).map(NetworkEffect::Replica));
            }
            NetworkInput::Committed(certificate, sets) => {
                let (proposal, votes) = self.router.commit(peers, &certificate, &sets, now);
                if let Some(position) = self.uplink.own_position() {
                    self.relay
                        .record_envelope(peers, peers.own, position, false, now);
                }
                if let Some(block) = self.relay.commit(peers, &certificate, proposal, votes, now) {
                    self.uplink.add_block(block);
                }
                self.downloads.commit(peers, certificate.height, now);
                self.uplink.earn_credit(peers, now);
                self.follow_validators(&sets, now);
            }
            NetworkInput::Command(command) => self.execute(command, now, effects),
            NetworkInput::OwnKey(key) if key.address() == peers.own => {}
            NetworkInput::OwnKey(key) => {
                peers.own = key.address();
                self.uplink.set_own(peers);
                self.follow_peers([], now);
            }
            NetworkInput::OwnStatus(own) => self.follow_own_status(own, now, effects),
            NetworkInput::Overloaded => peers.record_overload(now),
            NetworkInput::Peers(links) => {
                let changed = peers.replace(links);
                self.downloads.fetcher.forget_disconnected(peers);
                let new = self.status.first_requests(peers);
                effects.extend(new.into_iter().map(NetworkEffect::RequestStatus));
                self.follow_peers(changed, now);
            }
            NetworkInput::Disconnected(key) => {
                if let Some(peer) = peers.get_mut(&key) {
                    peer.status.head = None;
                }
                effects.push(NetworkEffect::Replica(Input::PeerDisconnected(key)));
            }
            NetworkInput::Packet { from, packet } => {
                let input = self.receive(from, packet, now);
                effects.extend(input.map(NetworkEffect::Replica));
            }
            NetworkInput::Envelope {
                from,
                origin,
                id,
                bytes,
            } => {
                peers.expect_traffic(now);
                if let Some(peer) = peers.get_mut(&from) {
                    peer.record_heard(now);
                }
                let (address, position) = (origin.address(), FeedPosition::of_envelope(&id));
                self.relay
                    .record_envelope(peers, address, position, from != origin, now);
                if let Some(bytes) = bytes.filter(|_| self.uplink.relays(peers, &address)) {
                    self.uplink
                        .relay(FeedId::Envelopes(address), position, bytes.into(), from);
                }
            }
            NetworkInput::Acknowledged { from, probe } => {
                let peer = peers.get_mut(&from);
                if let Some(sent_at) =
                    peer.and_then(|peer| self.uplink.acknowledge(peer, probe, now))
                {
                    peers.record_acknowledgement(&from, sent_at, now);
                }
            }
            NetworkInput::Head(head) => {
                if let Some(peer) = peers.get_mut(&head.peer) {
                    status::record_head(peer, head);
                }
                self.relay.expect_block(&head, now);
                effects.push(NetworkEffect::Replica(Input::PeerHead(head)));
            }
            NetworkInput::EnvelopesHandled(block) => self.downloads.envelopes_handled(block, now),
            NetworkInput::AnswerWaits {
                peer,
                ticket,
                is_for_joining,
            } => {
                let bytes_max = match peers.get_mut(&peer) {
                    // The chain waits for such a peer, so everything else yields to its answers.
                    Some(peer) if peer.leads_to_validator() => u64::MAX,
                    Some(peer) => return peer.sender.queue_answer(ticket, is_for_joining),
                    // The list of peers lags behind the network.
                    None => ANSWER_BYTES,
                };
                effects.push(NetworkEffect::AnswerTurn { ticket, bytes_max });
            }
            NetworkInput::AnswerBegan {
                peer,
                ticket,
                bytes,
            } => {
                if let Some(peer) = peers.get_mut(&peer) {
                    peer.sender.begin_answer(ticket, bytes, now);
                }
            }
            NetworkInput::AnswerEnded { peer, ticket } => {
                if let Some(peer) = peers.get_mut(&peer) {
                    peer.sender.end_answer(ticket);
                }
            }
            NetworkInput::Fetch {
                ticket,
                wanted,
                holders,
            } => {
                self.downloads.want_for_caller(ticket, wanted, holders, now);
            }
            NetworkInput::Verdict(peer, verdict) => {
                self.downloads.fetcher.judge(peers, peer, verdict, now)
            }
            NetworkInput::Progress(id, bytes) => self
                .downloads
                .fetcher
                .record_progress(peers, id, bytes, now),
            NetworkInput::Arrived(id) => self.downloads.fetcher.record_arrival(id, now),
            NetworkInput::Answer(id, answer) => {
                let claim = self.relay.record_answer(&answer, now);
                let data = self.downloads.receive(peers, id, answer, now);
                effects.extend(claim.into_iter().chain(data).map(NetworkEffect::Replica));
            }
        }
    }

    fn follow_validators(&mut self, sets: &ValidatorSets, now: Duration) {
        if self.peers.set_validators(&sets.next) {
            self.uplink.forget_former_validators(&self.peers);
            self.relay.forget_former_validators(&self.peers);
            self.follow_peers([], now);
        }
    }

    fn follow_peers(&mut self, changed: impl IntoIterator<Item = Address>, now: Duration) {
        self.router.follow_peers(&mut self.peers, changed, now);
        self.relay.wake();
    }

    fn follow_own_status(
        &mut self,
        mut own: OwnStatus,
        now: Duration,
        effects: &mut Vec<NetworkEffect>,
    ) {
        let peers = &mut self.peers;
        own.is_behind = self.relay.is_catching_up(own.is_behind, now);
        self.uplink
            .set_behind(own.is_behind || peers.validators().is_none());
        let is_overloaded = peers.was_overloaded_since(now.saturating_sub(status::STATUS_EVERY));
        self.relay
            .set_condition(own.is_behind, is_overloaded || uplink::is_saturated(peers));
        let due = self.status.tick(peers, &own);
        if self.status.is_stalled() {
            peers.expect_traffic(now);
        }
        let positions = self.relay.tell_positions(peers, now);
        let routes = positions.into_iter().chain(due.heartbeats);
        effects.extend(routes.map(NetworkEffect::Route));
        effects.extend(due.requests.into_iter().map(NetworkEffect::RequestStatus));
    }

    fn receive(&mut self, from: PublicKey, packet: Packet, now: Duration) -> Option<Input> {
        let peers = &mut self.peers;
        if let Some(peer) = peers.get_mut(&from) {
            peer.record_heard(now);
        }
        match packet {
            Packet::Message(message) => self.router.receive(peers, &from, message, now),
            Packet::Holds(summary) => self.router.help(peers, &from, &summary, now),
            Packet::Unused => {}
            Packet::Heartbeat(heartbeat) => {
                status::record_heartbeat(peers.get_mut(&from)?, &heartbeat)
            }
            Packet::Decided(block) => {
                if self.relay.receive_block(from, &block, now) {
                    self.uplink.add_block(block);
                }
            }
            Packet::Positions(positions) => {
                self.relay
                    .receive_positions(peers.get(&from)?, &positions, now)
            }
            Packet::Room(room) => self.uplink.set_room(peers.get_mut(&from)?, &room, now),
            Packet::Notice(notice) => return self.receive_notice(from, notice, now),
        }
        None
    }

    fn receive_notice(
        &mut self,
        peer: PublicKey,
        notice: LinkNotice,
        now: Duration,
    ) -> Option<Input> {
        let link = &mut self.peers.get_mut(&peer)?.sender;
        let was_paused = link.paused.is_set();
        let is_for_replica = link.receive(&notice, now);
        if was_paused != link.paused.is_set() {
            self.peers.streams_opened += u64::from(was_paused);
            self.relay.wake();
        }
        match notice {
            // A peer without links to a quorum cannot repair a loss beyond this node, and no block
            // with the transaction would pass. So this node announces it in turn.
            LinkNotice::Have(ids) if is_for_replica => {
                let is_repeated = !self
                    .peers
                    .get(&peer)?
                    .reaches_quorum(self.peers.validators()?);
                Some(Input::Announced {
                    peer,
                    ids,
                    is_repeated,
                })
            }
            LinkNotice::Want(ids) if is_for_replica => Some(Input::Wanted { peer, ids }),
            _ => None,
        }
    }

    fn execute(
        &mut self,
        command: NetworkCommand,
        now: Duration,
        effects: &mut Vec<NetworkEffect>,
    ) {
        let peers = &mut self.peers;
        match command {
            NetworkCommand::Broadcast(message) => {
                if let Message::Proposal(_, block) = &message {
                    self.send_before_proposal(block.transactions.len(), now, effects);
                }
                self.router.broadcast(&self.peers, message, now);
            }
            NetworkCommand::Release {
                transactions,
                epoch,
            } => {
                peers.expect_traffic(now);
                self.uplink.add(transactions, epoch, now);
            }
            NetworkCommand::PassOn {
                peer,
                transactions,
                epoch,
            } => {
                if let Some(follower) = peers.get(&peer).and_then(|peer| peer.link.needs.clone()) {
                    self.uplink.pass_on(&transactions, epoch, follower);
                }
            }
            // The queued blocks probably contain the transactions, so peers would ask in vain.
            NetworkCommand::Announce(_) if self.relay.has_queued_blocks() => {}
            NetworkCommand::Announce(pending) => {
                let ids = Vec::from_iter(pending.iter().map(|(_, one)| one.id()));
                self.uplink.announce(peers, &ids, now);
            }
            NetworkCommand::Ask { peer, ids } => {
                if let Some(peer) = peers.get_mut(&peer) {
                    self.uplink.ask(peer, ids);
                }
            }
            NetworkCommand::Resend { peer, transactions } => {
                if !transactions.is_empty() {
                    let has_backlog = self.uplink.is_held_back(peers, now);
                    self.relay.suspect_upstream(peers, &peer, has_backlog, now);
                }
                if let Some(peer) = peers.get_mut(&peer) {
                    self.uplink.resend(peer, transactions);
                }
            }
            NetworkCommand::FetchProposed(all) => {
                if !all.is_empty() {
                    peers.expect_traffic(now);
                }
                let due = self.relay.defer_fetch(all);
                self.downloads.want_proposed(due, now, effects);
            }
            NetworkCommand::FetchBlocks(missing)
                if self.relay.brings_whole_block(missing.from, now) => {}
            NetworkCommand::FetchBlocks(mut missing) => {
                let has_pruned = |key: &PublicKey| {
                    peers
                        .get(key)
                        .is_some_and(|peer| missing.from < peer.status.earliest_block)
                };
                missing.holders.retain(|holder| !has_pruned(holder));
                self.downloads.want_blocks(missing, now);
            }
        }
    }

    /// The proposal may contain the collected transactions, so they go first. Later envelopes yield to it.
    fn send_before_proposal(
        &mut self,
        transactions: usize,
        now: Duration,
        effects: &mut Vec<NetworkEffect>,
    ) {
        self.uplink.flush(now);
        self.poll_uplink(now, effects);
        let links = self.peers.all_mut().map(|peer| &mut peer.sender);
        for link in links.filter(|link| link.priority == LinkPriority::Validator) {
            link.window
                .record_sent((transactions * size_of::<TxId>()) as u64);
        }
    }
}
