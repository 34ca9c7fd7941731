//! Reads and writes the two direct streams of one connection, in the task of that connection.

use super::{
    frame::{DirectFrame, MalformedFrame},
    outbox::{Outbox, WRITE_BYTES},
};
use libp2p::{
    Stream, StreamProtocol,
    core::upgrade::ReadyUpgrade,
    futures::{AsyncRead, AsyncWrite},
    swarm::{
        ConnectionHandler, ConnectionHandlerEvent, SubstreamProtocol, handler::ConnectionEvent,
    },
};
use std::{
    convert::Infallible,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

const READ_BYTES: usize = 8 << 10;

#[derive(Debug)]
pub(crate) enum StreamEvent {
    Frames(Vec<DirectFrame>),
    /// The peer lacks the protocol, or a stream has ended. Both streams stay closed.
    Ended {
        is_malformed: bool,
    },
}

const ENDED: StreamEvent = StreamEvent::Ended {
    is_malformed: false,
};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    New,
    Open,
    Failed,
    Ended,
}

pub(crate) struct DirectHandler {
    protocol: StreamProtocol,
    phase: Phase,
    outbox: Arc<Outbox>,
    inbound: Option<Stream>,
    outbound: Option<Stream>,
    /// The beginning of the next frame.
    received: Vec<u8>,
    sending: Vec<u8>,
    sent: usize,
}

impl DirectHandler {
    pub(super) const fn new(protocol: StreamProtocol, outbox: Arc<Outbox>) -> Self {
        Self {
            protocol,
            phase: Phase::New,
            outbox,
            inbound: None,
            outbound: None,
            received: Vec::new(),
            sending: Vec::new(),
            sent: 0,
        }
    }

    /// Writes all that it can. It is ready only if the stream has failed.
    fn poll_write(&mut self, context: &mut Context<'_>) -> Poll<StreamEvent> {
        let Some(stream) = &mut self.outbound else {
            return Poll::Pending;
        };
        loop {
            if self.sent == self.sending.len() {
                if self.sent > 0 && ready!(Pin::new(&mut *stream).poll_flush(context)).is_err() {
                    return Poll::Ready(ENDED);
                }
                self.sent = 0;
                self.sending.clear();
                self.sending.shrink_to(2 * WRITE_BYTES);
                self.outbox.take(&mut self.sending, context.waker());
                if self.sending.is_empty() {
                    return Poll::Pending;
                }
            }
            match ready!(Pin::new(&mut *stream).poll_write(context, &self.sending[self.sent..])) {
                Ok(written @ 1..) => self.sent += written,
                Ok(0) | Err(_) => return Poll::Ready(ENDED),
            }
        }
    }

    fn poll_read(&mut self, context: &mut Context<'_>) -> Poll<StreamEvent> {
        let Some(stream) = &mut self.inbound else {
            return Poll::Pending;
        };
        let (mut chunk, mut frames) = ([0; READ_BYTES], Vec::new());
        while frames.is_empty() {
            match ready!(Pin::new(&mut *stream).poll_read(context, &mut chunk)) {
                Ok(read @ 1..) => self.received.extend(&chunk[..read]),
                Ok(0) | Err(_) => return Poll::Ready(ENDED),
            }
            let mut rest = &self.received[..];
            while let Some(frame) = DirectFrame::read(&mut rest).transpose() {
                match frame {
                    Ok(frame) => frames.push(frame),
                    Err(MalformedFrame) => {
                        return Poll::Ready(StreamEvent::Ended { is_malformed: true });
                    }
                }
            }
            self.received.drain(..self.received.len() - rest.len());
        }
        self.received.shrink_to(2 * READ_BYTES);
        Poll::Ready(StreamEvent::Frames(frames))
    }
}

impl ConnectionHandler for DirectHandler {
    type FromBehaviour = Infallible;
    type ToBehaviour = StreamEvent;
    type InboundProtocol = ReadyUpgrade<StreamProtocol>;
    type OutboundProtocol = ReadyUpgrade<StreamProtocol>;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = ();

    fn listen_protocol(&self) -> SubstreamProtocol<Self::InboundProtocol> {
        SubstreamProtocol::new(ReadyUpgrade::new(self.protocol.clone()), ())
    }

    fn poll(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<ConnectionHandlerEvent<Self::OutboundProtocol, (), StreamEvent>> {
        let event = match self.phase {
            Phase::New => {
                self.phase = Phase::Open;
                let protocol = self.listen_protocol();
                return Poll::Ready(ConnectionHandlerEvent::OutboundSubstreamRequest { protocol });
            }
            Phase::Open => match self.poll_write(context) {
                Poll::Ready(ended) => ended,
                Poll::Pending => ready!(self.poll_read(context)),
            },
            Phase::Failed => ENDED,
            Phase::Ended => return Poll::Pending,
        };
        if matches!(event, StreamEvent::Ended { .. }) {
            *self = Self::new(self.protocol.clone(), Arc::clone(&self.outbox));
            self.phase = Phase::Ended;
        }
        Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(event))
    }

    fn on_behaviour_event(&mut self, event: Infallible) {
        match event {}
    }

    fn on_connection_event(
        &mut self,
        event: ConnectionEvent<'_, Self::InboundProtocol, Self::OutboundProtocol>,
    ) {
        match event {
            _ if self.phase == Phase::Ended => {}
            ConnectionEvent::FullyNegotiatedInbound(opened) => {
                self.inbound.get_or_insert(opened.protocol);
            }
            ConnectionEvent::FullyNegotiatedOutbound(opened) => {
                self.outbound = Some(opened.protocol);
            }
            ConnectionEvent::DialUpgradeError(_) => self.phase = Phase::Failed,
            _ => {}
        }
    }
}
