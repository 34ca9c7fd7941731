//! The task that owns the swarm. [`Task::run`] processes all events and commands one at a time. Nothing in here blocks.

mod advertising;
mod attempts;
mod configured;
mod connection_events;
mod connections;
mod deliveries;
mod dialing;
mod gossip;
mod listening;
mod requests;
mod shared_keys;

use crate::{
    behaviour::{self, Behaviour, BehaviourEvent},
    commands::{Command, SharedState},
    config::{Config, Limits},
    delivery::{DeliveryLimiter, Verdict},
    error::Error,
    event::Event,
    faults::Faults,
    metrics::{add, set},
    shaping::{LinkCut, ShapingRules},
    transport::FlowControl,
};
use advertising::Advertised;
use connection_events::ConnectionEvents;
use connections::Connections;
use deliveries::Rates;
use dialing::Dialing;
use gossip::SlowPeers;
use libp2p::{PeerId, Swarm, futures::StreamExt, swarm::SwarmEvent};
use requests::Requests;
use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::mpsc;

/// The capacity of the event queue to the node. It is larger than the limits on waiting messages and requests together,
/// so that there is always room for connection events.
const EVENTS_MAX: usize = 8192;
/// The interval of periodic work: dials, expired blocks, peers that do not identify themselves.
const TICK: Duration = Duration::from_millis(200);

struct Task {
    swarm: Swarm<Behaviour>,
    local: PeerId,
    limits: Limits,
    chain: ledger::hash::ChainId,
    /// The highest chain protocol that this node can execute.
    chain_protocol: u32,
    shared: Arc<SharedState>,
    events: mpsc::Sender<Event>,
    connection_events: ConnectionEvents,
    connections: Connections,
    dialing: Dialing,
    advertised: Vec<Advertised>,
    /// Whether the listen addresses have changed, and are too many to advertise all.
    must_rank_listeners: bool,
    has_new_links: bool,
    faults: Faults,
    delivery_limiter: DeliveryLimiter,
    rates: Rates,
    slow_peers: SlowPeers,
    shared_keys: shared_keys::SharedKeys,
    flow: FlowControl,
    requests: Requests,
}

/// An input for the main loop.
enum Step {
    Swarm(Box<SwarmEvent<BehaviourEvent>>),
    Command(Option<Command>),
    NodeAnswer(requests::NodeAnswer),
    Resolved(attempts::Resolved),
    Tick,
    /// Whether there is room in the event queue. False if the node has dropped the receiver.
    EventCapacity(bool),
}

/// Listens on every address, then spawns the task.
pub(crate) async fn start(
    config: Config,
    shared: Arc<SharedState>,
    commands: mpsc::Receiver<Command>,
) -> Result<mpsc::Receiver<Event>, Error> {
    let flow = FlowControl {
        admission: shared.admission.clone(),
        ..FlowControl::default()
    };
    flow.shaper.replace(config.shaping.clone());
    let mut swarm = behaviour::swarm(&config, &flow)?;
    let pending = listening::open(&mut swarm, &config.listen)?;
    let (events, receiver) = mpsc::channel(EVENTS_MAX);
    let local = *swarm.local_peer_id();
    let mut task = Task {
        local,
        swarm,
        chain: config.chain,
        chain_protocol: config.software.chain_protocol,
        shared,
        events,
        connection_events: ConnectionEvents::default(),
        connections: Connections::default(),
        dialing: Dialing::new(&config, local),
        advertised: config.advertise.iter().map(Advertised::new).collect(),
        must_rank_listeners: false,
        has_new_links: false,
        faults: Faults::new(config.limits.faults_max, config.limits.block_for),
        delivery_limiter: DeliveryLimiter::default(),
        rates: Rates::new(&config.limits),
        slow_peers: SlowPeers::default(),
        shared_keys: HashMap::new(),
        flow,
        requests: Requests::new(&config.limits),
        limits: config.limits,
    };
    task.reserve_places();
    task.await_listeners(pending).await?;
    tokio::spawn(task.run(commands));
    Ok(receiver)
}

impl Task {
    async fn run(mut self, mut commands: mpsc::Receiver<Command>) {
        let mut tick = tokio::time::interval(TICK);
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let step = tokio::select! {
                event = self.swarm.select_next_some() => Step::Swarm(Box::new(event)),
                command = commands.recv() => Step::Command(command),
                Some(answer) = self.requests.next_answer() => Step::NodeAnswer(answer),
                Some(resolved) = self.dialing.next_resolved() => Step::Resolved(resolved),
                _ = tick.tick() => Step::Tick,
                capacity = self.events.reserve(), if !self.connection_events.is_empty() => {
                    Step::EventCapacity(capacity.is_ok())
                }
            };
            match step {
                Step::Swarm(event) => self.on_swarm_event(*event),
                // The last handle was dropped.
                Step::Command(None) => return,
                Step::Command(Some(Command::Stop { done })) => {
                    drop(self);
                    // The caller may have stopped waiting.
                    let _ = done.send(());
                    return;
                }
                Step::Command(Some(command)) => self.on_command(command),
                Step::NodeAnswer(answer) => self.on_answered(answer),
                Step::Resolved(resolved) => self.on_resolved(resolved),
                Step::Tick => self.on_tick(Instant::now()),
                Step::EventCapacity(true) => {}
                Step::EventCapacity(false) => self.connection_events.clear(),
            }
            self.connection_events.flush(&self.events);
        }
    }

    fn on_command(&mut self, command: Command) {
        match command {
            Command::Publish { data, done } => {
                // The publisher may not wait for the result.
                let _ = done.send(self.publish(data));
            }
            Command::Verdict {
                id,
                from,
                verdict,
                to,
            } => {
                if matches!(verdict, Verdict::Accept | Verdict::Keep) {
                    let limiter = &mut self.swarm.behaviour_mut().incoming;
                    limiter.count_delivery(&from.id());
                }
                self.on_verdict(id, from, verdict, &to);
            }
            Command::Penalize { peer, fault } => self.penalize(peer.id(), fault),
            Command::Request {
                peer,
                request,
                done,
            } => self.ask(peer.id(), request, done),
            Command::Shape { rules, done } => {
                self.shape(rules);
                let _ = done.send(());
            }
            Command::Stop { .. } => {}
        }
    }

    fn shape(&mut self, rules: ShapingRules) {
        let previous = self.flow.shaper.replace(rules);
        let peers: Vec<PeerId> = self.swarm.connected_peers().copied().collect();
        for peer in peers {
            // A peer repeats what it has sent on a direct stream only after a reconnection.
            let has_lost_messages = previous.shape_of(&peer).cut == Some(LinkCut::Incoming);
            if has_lost_messages && !self.drops_messages_from(&peer) {
                self.disconnect(peer);
            }
        }
        self.dialing.configured.reset_backoff(Instant::now());
    }

    fn drops_messages_from(&self, peer: &PeerId) -> bool {
        self.flow.shaper.cut(peer) == Some(LinkCut::Incoming)
    }

    fn on_tick(&mut self, now: Instant) {
        for peer in self.faults.expire(now) {
            self.swarm.behaviour_mut().blocked.unblock_peer(peer);
        }
        for connection in self.swarm.behaviour().gate.outdated() {
            self.swarm.close_connection(connection);
        }
        self.update_preferred();
        self.take_introduced();
        self.check_new_peers(now);
        self.resolve_advertised(now);
        self.advertise_best_listeners();
        self.dial_due(now);
        self.rates.remove_idle(now);
        self.slow_peers.report(now);
        self.report_shared_keys(now);
        self.flow.throttle.remove_ended();
        self.publish_links();
    }

    fn on_swarm_event(&mut self, event: SwarmEvent<BehaviourEvent>) {
        let counters = &self.shared.counters;
        match event {
            SwarmEvent::Behaviour(BehaviourEvent::Gossip(event)) => self.on_gossip(event),
            SwarmEvent::Behaviour(BehaviourEvent::Direct(event)) => self.on_direct(event),
            SwarmEvent::Behaviour(BehaviourEvent::Requests(event)) => self.on_requests(event),
            SwarmEvent::Behaviour(BehaviourEvent::Identify(mut event)) => {
                self.add_observed_address(&mut event);
                self.on_identify(event);
            }
            SwarmEvent::Behaviour(BehaviourEvent::Ping(event)) => self.on_ping(&event),
            SwarmEvent::ConnectionEstablished {
                peer_id,
                connection_id,
                endpoint,
                ..
            } => self.on_established(peer_id, connection_id, &endpoint),
            SwarmEvent::ConnectionClosed {
                peer_id,
                connection_id,
                cause,
                ..
            } => self.on_closed(peer_id, connection_id, cause.as_ref()),
            SwarmEvent::OutgoingConnectionError {
                connection_id,
                error,
                ..
            } => {
                add(&counters.dials_failed, 1);
                self.on_dial_failed(connection_id, &error);
            }
            SwarmEvent::IncomingConnectionError { error, .. } => {
                add(&counters.connections_in_failed, 1);
                tracing::debug!(%error, "an incoming connection failed");
            }
            SwarmEvent::NewListenAddr { .. }
            | SwarmEvent::ExpiredListenAddr { .. }
            | SwarmEvent::ListenerClosed { .. } => self.update_listening(),
            SwarmEvent::ListenerError { error, .. } => {
                tracing::warn!(%error, "a listening address failed");
            }
            _ => {}
        }
    }

    /// Sends an event about a peer to the node, after the event that the peer is connected. Returns false if there is
    /// no room for both.
    fn send_event(&mut self, event: Event) -> bool {
        self.connection_events.flush(&self.events);
        self.connection_events.is_empty() && self.events.try_send(event).is_ok()
    }

    fn update_peers(&self) {
        let peers = self.connections.peer_infos();
        set(&self.shared.counters.peers_connected, peers.len());
        self.shared.set_peers(peers);
    }
}

#[cfg(test)]
mod tests;
