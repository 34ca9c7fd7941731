//! The handle that the node uses to control the network.

use crate::{
    Event, Fault, Metrics, Multiaddr, Peer, PeerInfo, PublishOutcome, Request, Response, Verdict,
    admission::Notice,
    batch_size::BatchSize,
    commands::{Command, SharedState},
    config::Config,
    delivery::{Channel, DeliveryId},
    direct::{Bulk, DirectLink, GREETING_BYTES_MAX, Link},
    error::{Error, PublishError, RequestError},
    frames::{AnswerProgress, EncodedRequest},
    lock,
    messages::{WireRequest, WireResponse},
    metrics::{add, add_bytes},
    shaping::ShapingRules,
    task,
    versions::Software,
};
use ledger::{codec, keys::PublicKey};
use std::{
    collections::HashMap,
    net::IpAddr,
    pin::Pin,
    sync::{Arc, Mutex, atomic::Ordering},
    task::{Context, Poll},
    time::{Duration, Instant},
};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};

/// The capacity of the queue of commands to the network task, which processes tens of thousands per second.
const COMMANDS_MAX: usize = 8192;
/// The maximum number of unanswered requests to all peers together. Further ones wait.
const REQUESTS_OUT_MAX: usize = 256;
/// The maximum number of requests to one peer, including waiting ones. Further ones fail immediately. A few
/// unresponsive peers must not use up the limit for all. This is enough for the requests that a node makes to one peer:
/// its status, blocks, some transactions, and many chunks.
const REQUESTS_OUT_PER_PEER_MAX: usize = 32;
/// How often the requester of an answer hears how much of it has arrived.
const PROGRESS_EVERY: Duration = Duration::from_millis(40);

/// A handle of a running network. Clones share it. The network ends with [`Network::stop`], or when the last clone is
/// dropped.
#[derive(Clone)]
pub struct Network(Arc<Inner>);

struct Inner {
    commands: mpsc::Sender<Command>,
    requests: Semaphore,
    requests_to: Mutex<HashMap<Peer, usize>>,
    batch_size: BatchSize,
    shared: Arc<SharedState>,
    local: Peer,
}

impl Network {
    /// Starts the network. When this returns, the node listens on every address, and [`Network::listening`] returns
    /// them.
    ///
    /// # Errors
    /// [`Error::Listen`] if an address is not available, for example because its port is in use.
    pub async fn start(config: Config) -> Result<(Self, mpsc::Receiver<Event>), Error> {
        let local = Peer::from_public_key(&config.key.public_key())
            .ok_or_else(|| Error::Setup("the node's key is not a valid Ed25519 key".to_owned()))?;
        let shared = Arc::new(SharedState::default());
        shared.admission.set_chain(&config.chain);
        shared.admission.set(config.admitted.as_deref());
        let (commands, queue) = mpsc::channel(COMMANDS_MAX);
        let events = task::start(config, Arc::clone(&shared), queue).await?;
        let network = Self(Arc::new(Inner {
            commands,
            requests: Semaphore::new(REQUESTS_OUT_MAX),
            requests_to: Mutex::default(),
            batch_size: BatchSize::default(),
            shared,
            local,
        }));
        Ok((network, events))
    }

    pub fn local(&self) -> Peer {
        self.0.local
    }

    /// The addresses that the node listens on, each with `/p2p/ID`.
    pub fn listening(&self) -> Vec<Multiaddr> {
        self.0.shared.listening()
    }

    pub fn peers(&self) -> Vec<PeerInfo> {
        self.0.shared.peers()
    }

    /// Whether the peer is connected, or is this node.
    pub fn reaches(&self, peer: Peer) -> bool {
        peer == self.0.local || self.peers().iter().any(|info| info.peer == peer)
    }

    /// The address of the machine that a peer connects from. All addresses of an IPv6 network of 64 bits count as the same one. It is
    /// unspecified if the peer is not connected.
    pub fn address_of(&self, peer: Peer) -> IpAddr {
        self.0.shared.address_of(peer)
    }

    /// Gives these peers the same priority as configured ones: connections are reserved for them, and handshakes from
    /// the addresses where they were last connected. Replaces the previous preferred peers within a second.
    pub fn prefer(&self, peers: Vec<Peer>) {
        self.0.shared.prefer(peers);
    }

    /// Says where peers are. Each one that is not connected is dialled there a few times. For a
    /// preferred peer, handshakes from there are reserved.
    pub fn introduce(&self, peers: Vec<(Peer, Vec<Multiaddr>)>) {
        *lock(&self.0.shared.introduced) = peers;
    }

    /// Admits only these keys as peers, or with `None` everybody. Others get no answer from now on,
    /// and are disconnected within a second.
    pub fn admit(&self, keys: Option<&[PublicKey]>) {
        self.0.shared.admission.set(keys);
    }

    /// Replaces the faults of this node's links, and returns when the new ones apply.
    pub async fn shape(&self, rules: ShapingRules) {
        let (done, applied) = oneshot::channel();
        // Both fail only if the network has stopped, and so has no links.
        let _ = self.0.commands.send(Command::Shape { rules, done }).await;
        let _ = applied.await;
    }

    /// Whether configured peers are dialled although they are not admitted, because the list may be
    /// outdated. They can be asked, but get neither answers nor messages.
    pub fn ask_configured_peers(&self, asks: bool) {
        self.0.shared.admission.set_dials_sources(asks);
    }

    /// Whether peers get no addresses of others, because this node cannot know yet who may have them.
    pub fn withhold_addresses(&self, withholds: bool) {
        let flag = &self.0.shared.withholds_addresses;
        flag.store(withholds, Ordering::Relaxed);
    }

    /// Whether a peer has lately refused this node because its network is private.
    pub fn is_refused(&self) -> bool {
        self.0.shared.admission.has_notice(Notice::NotAdmitted)
    }

    /// Whether a peer of another private chain has lately refused this node.
    pub fn is_refused_by_other_chain(&self) -> bool {
        self.0.shared.admission.has_notice(Notice::OtherChain)
    }

    /// A preferred peer that says it is also connected to another process with this node's key.
    pub fn witness_of_shared_key(&self) -> Option<Peer> {
        let (peer, expires_at) = (*lock(&self.0.shared.shared_key))?;
        (Instant::now() < expires_at).then_some(peer)
    }

    /// A peer of this chain that was lately refused because it lacks [`crate::PEER_PROTOCOL`]. An
    /// unknown peer is reported only if this node has no other.
    pub fn outdated_peer(&self) -> Option<(Peer, Software)> {
        let (peer, software, expires_at) = lock(&self.0.shared.outdated).clone()?;
        (Instant::now() < expires_at).then_some((peer, software))
    }

    /// Says which node stands for each validator whose key is with a signer.
    pub fn set_stand_ins(&self, nodes: HashMap<PublicKey, Peer>) {
        self.0.shared.set_stand_ins(nodes);
    }

    /// The key of the validator that a peer stands for, or else its own.
    pub fn key_of(&self, peer: Peer) -> PublicKey {
        self.validator_of(&peer.public_key())
    }

    /// Like [`Self::key_of`], for the key of a node.
    pub fn validator_of(&self, node: &PublicKey) -> PublicKey {
        self.0.shared.stands_for(node).unwrap_or(*node)
    }

    /// The reverse of [`Self::key_of`]. A validator may have gone back to a node with its own key.
    pub fn peer_of(&self, key: &PublicKey) -> Option<Peer> {
        let stand_in = self.0.shared.stand_in(key);
        let stand_in = stand_in.filter(|node| self.reaches(*node));
        stand_in.or_else(|| Peer::from_public_key(key))
    }

    pub fn metrics(&self) -> Metrics {
        self.0.shared.counters.read()
    }

    /// Publishes an attestation to all peers. It is sent even if the [`Publication`] is not awaited.
    ///
    /// Publishing the same content again within [`crate::DUPLICATE_CACHE_TIME`] has no effect.
    pub fn publish(&self, data: Vec<u8>) -> Result<Publication, PublishError> {
        let (found, max) = (data.len(), Channel::Attestations.bytes_max());
        if found > max {
            return Err(PublishError::TooLarge { found, max });
        }
        let (done, outcome) = oneshot::channel();
        let queued = self.0.commands.try_send(Command::Publish { data, done });
        queued.map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => PublishError::Busy,
            mpsc::error::TrySendError::Closed(_) => PublishError::Stopped,
        })?;
        Ok(Publication(outcome))
    }

    /// The connected peers, with their direct streams and greetings.
    pub fn links(&self) -> watch::Receiver<Vec<Link>> {
        self.0.shared.links.subscribe()
    }

    /// Sends consensus messages to one peer, in one write if they are small. It never waits: a peer
    /// that does not read loses the oldest ones. Each may have [`Channel::bytes_max`] bytes.
    pub fn send(&self, to: &DirectLink, messages: &[Arc<[u8]>]) {
        let counters = &self.0.shared.counters;
        for outbox in &to.outboxes {
            add_bytes(&counters.messages_missed, outbox.push(messages));
        }
    }

    /// Like [`Self::send`], but consensus messages overtake this data. The caller must limit what the
    /// peer has not acknowledged, because the buffers further down keep their order.
    pub fn send_bulk(&self, to: &DirectLink, bulk: &[Bulk]) {
        let counters = &self.0.shared.counters;
        for outbox in &to.outboxes {
            add_bytes(&counters.messages_missed, outbox.push_bulk(bulk));
        }
    }

    /// Replaces this node's greeting to one peer.
    pub fn set_greeting(&self, to: &DirectLink, greeting: &[u8]) -> Result<(), PublishError> {
        let (found, max) = (greeting.len(), GREETING_BYTES_MAX);
        if found > max {
            return Err(PublishError::TooLarge { found, max });
        }
        to.outboxes
            .iter()
            .for_each(|outbox| outbox.set_greeting(greeting));
        Ok(())
    }

    /// Reports the node's verdict on a message. Call this once for each [`crate::Delivery`].
    pub fn verdict(&self, id: DeliveryId, from: Peer, verdict: Verdict) {
        if id.channel == Channel::Consensus && verdict == Verdict::Ignore {
            return;
        }
        self.send_verdict(id, from, verdict, Vec::new());
    }

    /// Like [`Verdict::Accept`], and also forwards the attestation to these peers. Gossipsub's mesh
    /// alone leaves out some peers of a node that has many.
    pub fn accept_and_forward(&self, id: DeliveryId, from: Peer, to: Vec<Peer>) {
        self.send_verdict(id, from, Verdict::Accept, to);
    }

    fn send_verdict(&self, id: DeliveryId, from: Peer, verdict: Verdict, to: Vec<Peer>) {
        let command = Command::Verdict {
            id,
            from,
            verdict,
            to,
        };
        if self.0.commands.try_send(command).is_err() {
            // This has the same effect as `Ignore`: the message is not forwarded, and expires after a few seconds.
            add(&self.0.shared.counters.messages_dropped, 1);
        }
    }

    /// Counts a proven fault of a peer. After too many, the peer is disconnected and blocked for a while.
    pub fn penalize(&self, peer: Peer, fault: Fault) {
        if self
            .0
            .commands
            .try_send(Command::Penalize { peer, fault })
            .is_err()
        {
            tracing::warn!(%peer, ?fault, "cannot record a fault of a peer, because the network is busy");
        }
    }

    /// The size that the next request for blocks asks for. An answer has at least one block.
    pub fn batch_bytes(&self) -> usize {
        self.0.batch_size.bytes() as usize
    }

    /// Sends a request to a connected peer, and waits for the answer. Dropping the future stops the
    /// transfer.
    ///
    /// # Errors
    /// [`RequestError`] if there is no valid answer. Only `Malformed` is a fault of the peer.
    pub async fn request(&self, peer: Peer, request: Request) -> Result<Response, RequestError> {
        self.download(peer, request, |_| ()).await
    }

    /// Like [`Self::request`]. While a long answer arrives, it calls `on_progress` several times a
    /// second with the number of new bytes.
    pub async fn download(
        &self,
        peer: Peer,
        request: Request,
        mut on_progress: impl FnMut(usize),
    ) -> Result<Response, RequestError> {
        if !request.is_bounded() {
            return Err(RequestError::TooLarge);
        }
        let tells_something = matches!(
            request,
            Request::Approvals(_) | Request::Certificates(_) | Request::Bodies { .. }
        );
        if tells_something && !self.0.shared.admission.admits(&peer.id()) {
            return Err(RequestError::Refused);
        }
        let is_batch = matches!(request, Request::Blocks { .. });
        let sent = if is_batch {
            WireRequest::Sized {
                request: request.clone(),
                bytes: self.0.batch_size.bytes(),
            }
        } else {
            WireRequest::Node(request.clone())
        };
        let progress = CancelOnDrop::default();
        let encoded = EncodedRequest {
            answer_bytes_max: request.answer_bytes_max(),
            bytes: codec::encode(&sent),
            progress: Arc::clone(&progress.0),
        };
        if encoded.bytes.len() > crate::REQUEST_BYTES_MAX as usize {
            return Err(RequestError::TooLarge);
        }
        let stopped = RequestError::Disconnected;
        let _peer_permit = PeerRequestCount::begin(&self.0.requests_to, peer)?;
        let _permit = self.0.requests.acquire().await.map_err(|_| stopped)?;
        let (done, mut answer) = oneshot::channel();
        let command = Command::Request {
            peer,
            request: encoded,
            done,
        };
        self.0.commands.send(command).await.map_err(|_| stopped)?;
        let asked_at = Instant::now();
        let bytes = loop {
            if let Ok(answer) = tokio::time::timeout(PROGRESS_EVERY, &mut answer).await {
                break answer.map_err(|_| stopped)??;
            }
            if let new @ 1.. = progress.0.received.swap(0, Ordering::Relaxed) {
                on_progress(new);
            }
        };
        if is_batch {
            self.0.batch_size.record(bytes.len(), asked_at.elapsed());
        }
        match codec::decode(&bytes, bytes.len()) {
            Ok(WireResponse::Node(response)) if request.is_answered_by(&response) => Ok(response),
            Ok(_) | Err(_) => Err(RequestError::Malformed),
        }
    }

    /// Closes all connections and ports. Returns when this is done.
    pub async fn stop(&self) {
        let (done, stopped) = oneshot::channel();
        if self.0.commands.send(Command::Stop { done }).await.is_ok() {
            // An error means that the task has already ended.
            let _ = stopped.await;
        }
    }
}

/// Stops the transfer of an answer when its requester has gone.
#[derive(Default)]
struct CancelOnDrop(Arc<AnswerProgress>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.is_cancelled.store(true, Ordering::Relaxed);
    }
}

/// Counts a request to a peer, including the time that it waits to be sent, until it is dropped.
struct PeerRequestCount<'a> {
    counts: &'a Mutex<HashMap<Peer, usize>>,
    peer: Peer,
}

impl<'a> PeerRequestCount<'a> {
    fn begin(counts: &'a Mutex<HashMap<Peer, usize>>, peer: Peer) -> Result<Self, RequestError> {
        let mut locked = lock(counts);
        let count = locked.entry(peer).or_default();
        if *count >= REQUESTS_OUT_PER_PEER_MAX {
            return Err(RequestError::Busy);
        }
        *count += 1;
        Ok(Self { counts, peer })
    }
}

impl Drop for PeerRequestCount<'_> {
    fn drop(&mut self) {
        let mut counts = lock(self.counts);
        if let Some(count) = counts.get_mut(&self.peer) {
            *count -= 1;
            if *count == 0 {
                counts.remove(&self.peer);
            }
        }
    }
}

/// A future with the result of publishing a message.
#[derive(Debug)]
pub struct Publication(oneshot::Receiver<PublishOutcome>);

impl Future for Publication {
    type Output = PublishOutcome;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<PublishOutcome> {
        Pin::new(&mut self.0)
            .poll(context)
            .map(|outcome| outcome.unwrap_or(PublishOutcome::NoPeers))
    }
}
