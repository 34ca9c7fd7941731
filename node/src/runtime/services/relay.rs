//! Connects the [`Router`] with the network: tells it the peers, and sends what it routes.
//!
//! The replica's thread and the thread that checks votes both call it. So a relayed vote does not
//! wait while the replica executes a block.

use crate::{
    replica::{
        message::Message,
        router::{Needs, Packet, PeerLink, Route, Router},
    },
    runtime::lock,
};
use ledger::{
    codec,
    hash::{Domain, Hash, hash},
    keys::PublicKey,
};
use p2p::{Channel, DirectLink, Fault, Link, Network};
use std::{
    collections::{HashMap, HashSet, VecDeque},
    convert::Infallible,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

/// Own gossiped messages that are remembered. When there are more, all are forgotten.
const GOSSIPED_MAX: usize = 4096;
/// Proposals whose encodings are kept. Each may have 2 MiB.
const ENCODED_MAX: usize = 4;
/// The least time between two updates of the peers, so that greetings cost little however many come.
const LINKS_PAUSE: Duration = Duration::from_millis(20);

pub struct Relay {
    network: Network,
    started: Instant,
    routing: Mutex<Routing>,
}

struct Routing {
    router: Router,
    streams: HashMap<PublicKey, DirectLink>,
    /// The encodings of the newest proposals, so that all peers share one copy.
    proposals: VecDeque<(Arc<Packet>, Arc<[u8]>)>,
    /// A message that is gossiped again needs a new edition, or peers would ignore it as known.
    gossiped: HashSet<Hash>,
}

impl Routing {
    fn encode(&mut self, packet: &Arc<Packet>) -> Arc<[u8]> {
        let mut known = self.proposals.iter();
        if let Some((_, bytes)) = known.find(|(known, _)| Arc::ptr_eq(known, packet)) {
            return Arc::clone(bytes);
        }
        let bytes: Arc<[u8]> = codec::encode(&**packet).into();
        if matches!(**packet, Packet::Message(Message::Proposal(..))) {
            self.proposals.truncate(ENCODED_MAX - 1);
            self.proposals
                .push_front((Arc::clone(packet), Arc::clone(&bytes)));
        }
        bytes
    }
}

impl Relay {
    pub fn new(network: Network) -> Self {
        let routing = Mutex::new(Routing {
            router: Router::new(&network.local().public_key()),
            streams: HashMap::new(),
            proposals: VecDeque::new(),
            gossiped: HashSet::new(),
        });
        Self {
            network,
            started: Instant::now(),
            routing,
        }
    }

    /// Calls the router with the time, and sends all that it has routed.
    pub fn route<T>(&self, act: impl FnOnce(&mut Router, Duration) -> T) -> T {
        let mut routing = lock(&self.routing);
        let result = act(&mut routing.router, self.started.elapsed());
        self.send(&mut routing);
        result
    }

    /// Like [`Self::route`], but what is routed waits for the next call of that.
    pub fn prepare(&self, act: impl FnOnce(&mut Router, Duration)) {
        act(&mut lock(&self.routing).router, self.started.elapsed());
    }

    /// Does what is due, and returns when to call it again.
    pub fn tick(&self) -> Option<Instant> {
        self.route(|router, now| {
            router.tick(now);
            router.next_tick().map(|at| self.started + at)
        })
    }

    /// Keeps the router's list of peers up to date.
    pub async fn follow_links(&self) -> Infallible {
        let mut links = self.network.links();
        loop {
            let current = links.borrow_and_update().clone();
            self.set_links(current);
            tokio::time::sleep(LINKS_PAUSE).await;
            // The replica's thread ticks, too, but may sleep while a new peer waits.
            while let Some(due) = self.route(|router, _| router.next_repeat())
                && !links.has_changed().unwrap_or(true)
            {
                let due = (self.started + due).min(Instant::now() + LINKS_PAUSE);
                tokio::time::sleep_until(due.into()).await;
                self.tick();
            }
            if links.changed().await.is_err() {
                return std::future::pending().await;
            }
        }
    }

    fn set_links(&self, links: Vec<Link>) {
        let peers = links.iter().map(|link| self.describe(link)).collect();
        let stream = |link: Link| Some((self.network.key_of(link.peer), link.direct?));
        let mut routing = lock(&self.routing);
        routing.streams = links.into_iter().filter_map(stream).collect();
        routing.router.set_links(peers, self.started.elapsed());
        self.send(&mut routing);
    }

    fn describe(&self, link: &Link) -> PeerLink {
        let greeting = link.direct.as_ref().map(|direct| &direct.greeting);
        let needs = greeting
            .filter(|bytes| !bytes.is_empty())
            .and_then(|bytes| {
                let malformed = |_| self.network.penalize(link.peer, Fault::Malformed);
                Needs::decode(bytes).map_err(malformed).ok()
            });
        PeerLink {
            key: self.network.key_of(link.peer),
            is_configured: link.is_configured,
            is_flooding: link.is_flooding,
            stream: link.direct.as_ref().map(|direct| direct.serial),
            needs,
        }
    }

    fn send(&self, routing: &mut Routing) {
        let mut writes = HashMap::<PublicKey, Vec<Arc<[u8]>>>::new();
        for route in routing.router.take_routes() {
            let sent = match route {
                Route::Direct(peers, packets) => {
                    let encode = |packet: &Arc<Packet>| routing.encode(packet);
                    let encoded: Vec<Arc<[u8]>> = packets.iter().map(encode).collect();
                    for peer in peers {
                        writes.entry(peer).or_default().extend_from_slice(&encoded);
                    }
                    Ok(())
                }
                Route::Greeting(peer, needs) => match routing.streams.get(&peer) {
                    Some(stream) => self.network.set_greeting(stream, &codec::encode(&needs)),
                    None => Ok(()),
                },
                Route::Gossip { packet, is_own } => self.gossip(routing, &packet, is_own),
            };
            if let Err(error) = sent {
                tracing::warn!(%error, "cannot send a consensus message");
            }
        }
        for (peer, messages) in writes {
            if let Some(stream) = routing.streams.get(&peer) {
                self.network.send(stream, &messages);
            }
        }
    }

    /// The message of another node always gets a new edition. A copy of its first one may wait here,
    /// and is then not forwarded, because the filter has passed this one.
    fn gossip(
        &self,
        routing: &mut Routing,
        packet: &Packet,
        is_own: bool,
    ) -> Result<(), p2p::PublishError> {
        let Packet::Message(message) = packet else {
            return Ok(());
        };
        let bytes = codec::encode(message);
        if routing.gossiped.len() >= GOSSIPED_MAX {
            routing.gossiped.clear();
        }
        match is_own && routing.gossiped.insert(hash(Domain::Vote, &bytes)) {
            true => self.network.publish(Channel::Consensus, bytes).map(drop),
            false => self
                .network
                .publish_again(Channel::Consensus, bytes)
                .map(drop),
        }
    }
}
