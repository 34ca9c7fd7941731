//! Events from the network to the node.

use crate::{
    delivery::Delivery,
    frames::RESPONSE_BYTES_MAX,
    messages::{Request, Response, WireResponse},
    peer::Peer,
};
use ledger::codec;
use tokio::sync::{oneshot, watch};

#[derive(Debug)]
pub enum Event {
    /// A peer of this chain is connected, and receives what is published from now on.
    Connected { peer: Peer },
    /// The last connection to a peer has ended.
    Disconnected { peer: Peer },
    /// A message, from gossip or a direct stream, that needs a verdict ([`crate::Network::verdict`]).
    Delivered(Delivery),
    /// All that was sent to a peer before this [`crate::Bulk::Probe`] has arrived, says the peer.
    Acknowledged { peer: Peer, probe: u64 },
    /// A peer has sent a request.
    Request {
        from: Peer,
        request: Request,
        reply: Reply,
    },
    /// A peer of another chain was disconnected.
    WrongChain {
        peer: Peer,
        /// The peer's protocol version, which should be `tintype/VERSION/CHAIN`.
        theirs: String,
    },
}

/// Answers a request. If it is dropped, the requester gets `Refused`.
#[derive(Debug)]
pub struct Reply {
    pub(crate) request: Request,
    pub(crate) bytes_wanted: Option<u32>,
    pub(crate) answer: oneshot::Sender<Vec<u8>>,
    pub(crate) is_open: watch::Receiver<()>,
}

impl Reply {
    /// Sends the answer. An answer that does not match the request is a bug of this node: it is logged, and the request
    /// is refused.
    pub fn send(self, response: Response) {
        if !self.request.is_answered_by(&response) {
            tracing::error!(request = ?self.request, "the answer does not match the request; this is a bug");
            return;
        }
        let bytes = codec::encode(&WireResponse::Node(response));
        let max = self.request.answer_bytes_max().min(RESPONSE_BYTES_MAX);
        if bytes.len() > max as usize {
            let found = bytes.len();
            tracing::error!(request = ?self.request, found, max, "the answer is too large to send; this is a bug");
            return;
        }
        // The requester may have disconnected.
        let _ = self.answer.send(bytes);
    }

    /// The size from which an answer should get no further block, if the requester has named one.
    pub fn bytes_wanted(&self) -> Option<usize> {
        self.bytes_wanted.map(|bytes| bytes as usize)
    }

    /// Waits until the answer is written to the connection, or the request has ended without one.
    pub fn ended(&self) -> impl Future<Output = ()> + use<> {
        let mut is_open = self.is_open.clone();
        async move { while is_open.changed().await.is_ok() {} }
    }

    /// Whether the requester still waits for the answer.
    pub fn is_awaited(&self) -> bool {
        !self.answer.is_closed()
    }
}
