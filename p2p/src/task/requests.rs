//! Sends and answers requests, with limits on their number and on the size of answers that wait for slow readers.

use super::Task;
use crate::{
    config::Limits,
    error::RequestError,
    event::{Event, Reply},
    faults::Fault,
    frames::{EncodedRequest, FrameError},
    messages::{PEERS_BYTES_MAX, PEERS_PER_ANSWER_MAX, Payload, WireRequest, WireResponse},
    metrics::add,
    peer::{ip, split_identity},
};
use ledger::codec;
use libp2p::{
    Multiaddr, PeerId,
    futures::{StreamExt, future::BoxFuture, stream::FuturesUnordered},
    multiaddr::Protocol,
    request_response::{
        self, InboundRequestId, Message, OutboundFailure, OutboundRequestId, ResponseChannel,
    },
};
use std::{
    collections::HashMap,
    io,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::{oneshot, watch};

/// The maximum number of unanswered requests from the node to one peer, including those that the node no longer waits
/// for.
const OUT_PER_PEER_MAX: usize = 32;
/// The maximum number of requests from one peer that are being answered. This is higher than the requester's own limit,
/// because here a request counts until the answer is written, and there only until it is read. Both directions together
/// fit into the streams of one connection.
const IN_PER_PEER_MAX: usize = 48;
/// The maximum number of requests from all peers that are being answered.
const IN_MAX: usize = 256;
/// The maximum size of answers that are being sent, to one peer and in total. The largest answer fits.
const ANSWER_BYTES_PER_PEER_MAX: usize = 48 << 20;
const ANSWER_BYTES_MAX: usize = 256 << 20;

/// Whether a peer that uses `theirs` of a shared limit `max`, of which `taken` is in use, may use `more`. A peer may
/// never use more than what is left free. So even if several peers use all they can, the next one can get as much as
/// each of them.
fn is_fair(theirs: usize, more: usize, taken: usize, max: usize) -> bool {
    theirs + more <= max.saturating_sub(taken)
}

type Done = oneshot::Sender<Result<Vec<u8>, RequestError>>;

/// Who has sent a request.
enum Requester {
    Node(Done),
    /// This task, to discover peers.
    Discovery,
}

struct Outgoing {
    peer: PeerId,
    requester: Requester,
}

/// A request from a peer, from when it is read until its answer is written.
struct Incoming {
    peer: PeerId,
    /// `None` once the answer was handed over.
    channel: Option<ResponseChannel<Vec<u8>>>,
    bytes: usize,
    /// Dropping it ends [`Reply::ended`].
    _is_open: watch::Sender<()>,
}

/// The node's answer to a request; `None` if the node refuses.
pub(super) struct NodeAnswer {
    request_bytes: usize,
    id: InboundRequestId,
    bytes: Option<Vec<u8>>,
}

/// All pending requests in both directions.
pub(super) struct Requests {
    timeout: Duration,
    outgoing: HashMap<OutboundRequestId, Outgoing>,
    incoming: HashMap<InboundRequestId, Incoming>,
    answers: FuturesUnordered<BoxFuture<'static, NodeAnswer>>,
}

impl Requests {
    pub(super) fn new(limits: &Limits) -> Self {
        Self {
            timeout: limits.request_timeout,
            outgoing: HashMap::new(),
            incoming: HashMap::new(),
            answers: FuturesUnordered::new(),
        }
    }

    /// Waits for the node's next answer. Returns `None` if there are no pending requests.
    pub(super) async fn next_answer(&mut self) -> Option<NodeAnswer> {
        self.answers.next().await
    }

    /// The number of the node's pending requests to one peer.
    fn outgoing_to(&self, peer: &PeerId) -> usize {
        let node = |o: &&Outgoing| o.peer == *peer && matches!(o.requester, Requester::Node(_));
        self.outgoing.values().filter(node).count()
    }

    fn is_discovering(&self, peer: &PeerId) -> bool {
        let discovery =
            |o: &Outgoing| o.peer == *peer && matches!(o.requester, Requester::Discovery);
        self.outgoing.values().any(discovery)
    }

    /// The number of pending requests from one peer, and the size of their answers.
    fn incoming_from(&self, peer: &PeerId) -> (usize, usize) {
        let theirs = self.incoming.values().filter(|i| i.peer == *peer);
        theirs.fold((0, 0), |(n, bytes), i| (n + 1, bytes + i.bytes))
    }

    fn has_room_for(&self, peer: &PeerId) -> bool {
        // Requests that have timed out may still wait for the node's answer.
        let pending = self.incoming.len().max(self.answers.len());
        let theirs = self.incoming_from(peer).0;
        theirs < IN_PER_PEER_MAX && is_fair(theirs, 1, pending, IN_MAX)
    }

    fn has_room_for_answer(&self, peer: &PeerId, bytes: usize) -> bool {
        let all: usize = self.incoming.values().map(|i| i.bytes).sum();
        let theirs = self.incoming_from(peer).1;
        theirs + bytes <= ANSWER_BYTES_PER_PEER_MAX && is_fair(theirs, bytes, all, ANSWER_BYTES_MAX)
    }
}

fn request_error(failure: &OutboundFailure) -> RequestError {
    match failure {
        OutboundFailure::Timeout => RequestError::Timeout,
        OutboundFailure::DialFailure | OutboundFailure::ConnectionClosed => {
            RequestError::Disconnected
        }
        OutboundFailure::UnsupportedProtocols => RequestError::Refused,
        OutboundFailure::Io(error) => match (FrameError::of(error), error.kind()) {
            (Some(FrameError::TooLarge { .. }), _) => RequestError::TooLarge,
            (None, io::ErrorKind::TimedOut) => RequestError::Timeout,
            // The answer is incomplete.
            (None, io::ErrorKind::UnexpectedEof) => RequestError::Disconnected,
            // No answer came, or the peer has closed the stream.
            _ => RequestError::Refused,
        },
    }
}

impl Task {
    pub(super) fn ask(&mut self, peer: PeerId, request: EncodedRequest, done: Done) {
        add(&self.shared.counters.requests_out, 1);
        let error = if !self.connections.contains(&peer) {
            RequestError::Disconnected
        } else if self.requests.outgoing_to(&peer) >= OUT_PER_PEER_MAX {
            RequestError::Busy
        } else {
            let requester = Requester::Node(done);
            self.send_request(peer, request, requester);
            return;
        };
        self.finish(Requester::Node(done), peer, Err(error));
    }

    pub(super) fn ask_for_peers(&mut self, peer: PeerId) {
        if self.dialing.discovers && !self.requests.is_discovering(&peer) {
            let request = EncodedRequest {
                bytes: codec::encode(&WireRequest::Peers),
                answer_bytes_max: PEERS_BYTES_MAX,
                progress: Arc::default(),
            };
            self.send_request(peer, request, Requester::Discovery);
        }
    }

    fn send_request(&mut self, peer: PeerId, request: EncodedRequest, requester: Requester) {
        let behaviour = &mut self.swarm.behaviour_mut().requests;
        let id = behaviour.send_request(&peer, request);
        self.requests
            .outgoing
            .insert(id, Outgoing { peer, requester });
    }

    fn finish(
        &mut self,
        requester: Requester,
        peer: PeerId,
        result: Result<Vec<u8>, RequestError>,
    ) {
        let counters = &self.shared.counters;
        if let (Requester::Node(_), Err(_)) = (&requester, &result) {
            add(&counters.requests_out_failed, 1);
        }
        match requester {
            // The caller may have stopped waiting.
            Requester::Node(done) => drop(done.send(result)),
            Requester::Discovery => match result {
                Ok(bytes) => self.on_peer_addresses(peer, &bytes),
                Err(error) => {
                    tracing::debug!(%peer, %error, "a peer did not send addresses of other peers")
                }
            },
        }
    }

    pub(super) fn on_requests(&mut self, event: request_response::Event<EncodedRequest, Vec<u8>>) {
        match event {
            request_response::Event::Message { peer, message, .. } => match message {
                Message::Request {
                    request_id,
                    request,
                    channel,
                } => self.on_request(peer, request_id, &request.bytes, channel),
                Message::Response {
                    request_id,
                    response,
                } => {
                    if let Some(outgoing) = self.requests.outgoing.remove(&request_id) {
                        let result = if self.drops_messages_from(&peer) {
                            Err(RequestError::Timeout)
                        } else {
                            Ok(response)
                        };
                        self.finish(outgoing.requester, peer, result);
                    }
                }
            },
            request_response::Event::OutboundFailure {
                peer,
                request_id,
                error,
                ..
            } => {
                tracing::debug!(%peer, %error, "a request failed");
                if let Some(outgoing) = self.requests.outgoing.remove(&request_id) {
                    self.finish(outgoing.requester, peer, Err(request_error(&error)));
                }
            }
            request_response::Event::InboundFailure { request_id, .. } => {
                self.requests.incoming.remove(&request_id);
            }
            request_response::Event::ResponseSent { request_id, .. } => {
                self.requests.incoming.remove(&request_id);
            }
        }
    }

    /// Processes a request from a peer. When this returns early, the channel is dropped, which refuses the request.
    fn on_request(
        &mut self,
        id: PeerId,
        request_id: InboundRequestId,
        bytes: &[u8],
        channel: ResponseChannel<Vec<u8>>,
    ) {
        let refused = |task: &Self| {
            add(&task.shared.counters.requests_in_refused, 1);
            task.count_useless(id, bytes.len());
        };
        let Some(from) = self.announce(id) else {
            return refused(self);
        };
        if !self.requests.has_room_for(&id)
            || !self.shared.admission.admits(&id)
            || self.drops_messages_from(&id)
        {
            return refused(self);
        }
        let (open, is_open) = watch::channel(());
        let (request, bytes_wanted) = match codec::decode(bytes, bytes.len()) {
            Ok(WireRequest::Node(request)) if request.is_bounded() => (request, None),
            Ok(WireRequest::Sized { request, bytes }) if request.is_bounded() => {
                (request, Some(bytes))
            }
            Ok(WireRequest::Peers) => {
                let answer = codec::encode(&WireResponse::Peers(self.peers_for(&id)));
                self.register(id, request_id, channel, open);
                self.answer(request_id, answer);
                return;
            }
            Ok(_) | Err(_) => {
                self.penalize(id, Fault::Malformed);
                return refused(self);
            }
        };
        let (answer, answered) = oneshot::channel();
        let event = Event::Request {
            from,
            reply: Reply {
                request: request.clone(),
                bytes_wanted,
                answer,
                is_open,
            },
            request,
        };
        if !self.send_event(event) {
            return refused(self);
        }
        self.register(id, request_id, channel, open);
        let limited = tokio::time::timeout(self.requests.timeout, answered);
        let request_bytes = bytes.len();
        self.requests.answers.push(Box::pin(async move {
            NodeAnswer {
                id: request_id,
                request_bytes,
                bytes: limited.await.ok().and_then(Result::ok),
            }
        }));
    }

    fn register(
        &mut self,
        peer: PeerId,
        id: InboundRequestId,
        channel: ResponseChannel<Vec<u8>>,
        open: watch::Sender<()>,
    ) {
        let incoming = Incoming {
            peer,
            channel: Some(channel),
            bytes: 0,
            _is_open: open,
        };
        self.requests.incoming.insert(id, incoming);
    }

    pub(super) fn on_answered(&mut self, answered: NodeAnswer) {
        match answered.bytes {
            Some(bytes) => self.answer(answered.id, bytes),
            None => {
                if let Some(incoming) = self.requests.incoming.get(&answered.id) {
                    self.count_useless(incoming.peer, answered.request_bytes);
                }
                self.refuse(answered.id);
            }
        }
    }

    fn answer(&mut self, id: InboundRequestId, bytes: Vec<u8>) {
        let Some(peer) = self.requests.incoming.get(&id).map(|i| i.peer) else {
            return;
        };
        if !self.requests.has_room_for_answer(&peer, bytes.len()) {
            return self.refuse(id);
        }
        let Some(incoming) = self.requests.incoming.get_mut(&id) else {
            return;
        };
        incoming.bytes = bytes.len();
        if let Some(channel) = incoming.channel.take() {
            // An error means that the requester has disconnected. libp2p also reports this with a separate event.
            let _ = self
                .swarm
                .behaviour_mut()
                .requests
                .send_response(channel, bytes);
        }
    }

    /// Refuses a request by dropping its channel. The entry stays until libp2p reports the end of the stream.
    fn refuse(&mut self, id: InboundRequestId) {
        if let Some(incoming) = self.requests.incoming.get_mut(&id) {
            incoming.channel = None;
            add(&self.shared.counters.requests_in_refused, 1);
        }
    }

    /// The addresses of connected peers, to send to another peer. Loopback addresses are only useful to peers on the
    /// same machine.
    fn peers_for(&self, requester: &PeerId) -> Vec<Payload> {
        let is_loopback = |address: &Multiaddr| ip(address).is_some_and(|ip| ip.is_loopback());
        let withholds =
            (self.shared.withholds_addresses).load(std::sync::atomic::Ordering::Relaxed);
        let is_same_machine = self.connections.address(requester).is_some_and(is_loopback);
        let addresses = self
            .connections
            .listening()
            .filter(|(peer, _)| peer != requester && self.dialing.discovers && !withholds)
            .filter(|(peer, _)| self.shared.admission.admits(peer))
            .flat_map(|(peer, addresses)| addresses.iter().map(move |a| (peer, a)))
            .filter(|(_, address)| is_same_machine || !is_loopback(address))
            .map(|(peer, address)| address.clone().with(Protocol::P2p(peer)).to_vec().into());
        addresses.take(PEERS_PER_ANSWER_MAX).collect()
    }

    fn on_peer_addresses(&mut self, source: PeerId, bytes: &[u8]) {
        let addresses = match codec::decode(bytes, bytes.len()) {
            Ok(WireResponse::Peers(addresses)) if addresses.len() <= PEERS_PER_ANSWER_MAX => {
                addresses
            }
            Ok(_) | Err(_) => return self.penalize(source, Fault::Malformed),
        };
        let Some(from) = self.connections.address(&source).cloned() else {
            return;
        };
        for Payload(bytes) in addresses {
            let address = Multiaddr::try_from(bytes).ok().map(split_identity);
            if let Some((address, Some(peer))) = address {
                self.on_address_hint(source, &from, peer, address);
            }
        }
        self.dial_due(Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn greedy_peers_leave_room_for_the_next() {
        for greedy in [1, 6, 30, 95] {
            let mut theirs = vec![0; greedy];
            loop {
                let mut grew = false;
                for peer in 0..greedy {
                    let taken = theirs.iter().sum();
                    if theirs[peer] < IN_PER_PEER_MAX && is_fair(theirs[peer], 1, taken, IN_MAX) {
                        theirs[peer] += 1;
                        grew = true;
                    }
                }
                if !grew {
                    break;
                }
            }
            let taken = theirs.iter().sum();
            assert!(is_fair(0, 1, taken, IN_MAX), "{greedy} peers have {taken}");
        }
    }
}
