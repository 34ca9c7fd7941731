//! Tells a refused peer that the network is private: by opening a stream whose name says so.

use super::NotAdmitted;
use libp2p::{
    StreamProtocol,
    core::{
        muxing::{StreamMuxerBox, StreamMuxerExt},
        upgrade::{DeniedUpgrade, ReadyUpgrade},
    },
    futures::{AsyncReadExt, AsyncWriteExt, future::poll_fn},
    swarm::{
        ConnectionHandler, ConnectionHandlerEvent, SubstreamProtocol, handler::ConnectionEvent,
    },
};
use std::{
    convert::Infallible,
    io,
    task::{Context, Poll},
    time::Duration,
};

const PROTOCOL: &str = "/tintype/private";
/// How multistream-select proposes [`PROTOCOL`]. Each line follows its length.
const PROPOSAL: &[u8] = b"\x13/multistream/1.0.0\n\x11/tintype/private\n";
/// How long a refused peer has to read it.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Sends the notice on a connection that no protocol has seen, and ends it.
pub(crate) async fn refuse(mut muxer: StreamMuxerBox) -> io::Error {
    let tell = async {
        let mut stream = poll_fn(|context| muxer.poll_outbound_unpin(context)).await?;
        let exchange = async {
            stream.write_all(PROPOSAL).await?;
            stream.flush().await?;
            let mut echo = stream.take(2 * PROPOSAL.len() as u64);
            echo.read_to_end(&mut Vec::new()).await.map(drop)
        };
        let run = poll_fn(|context| muxer.poll_unpin(context));
        tokio::select! {
            done = exchange => done,
            ended = run => ended.map(drop),
        }
    };
    // The peer is refused whether it has listened or not.
    let _ = tokio::time::timeout(TIMEOUT, tell).await;
    io::Error::other(NotAdmitted)
}

/// Reports that the peer has sent the notice.
#[derive(Default)]
pub(crate) struct NoticeHandler {
    /// Kept until the notice is reported, because the peer hangs up when it ends.
    notice: Option<libp2p::Stream>,
}

impl ConnectionHandler for NoticeHandler {
    type FromBehaviour = Infallible;
    type ToBehaviour = ();
    type InboundProtocol = ReadyUpgrade<StreamProtocol>;
    type OutboundProtocol = DeniedUpgrade;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = ();

    fn listen_protocol(&self) -> SubstreamProtocol<Self::InboundProtocol> {
        SubstreamProtocol::new(ReadyUpgrade::new(StreamProtocol::new(PROTOCOL)), ())
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ConnectionHandlerEvent<DeniedUpgrade, (), ()>> {
        match self.notice.take() {
            Some(_) => Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(())),
            None => Poll::Pending,
        }
    }

    fn on_behaviour_event(&mut self, never: Infallible) {
        match never {}
    }

    fn on_connection_event(
        &mut self,
        event: ConnectionEvent<'_, Self::InboundProtocol, DeniedUpgrade>,
    ) {
        if let ConnectionEvent::FullyNegotiatedInbound(stream) = event {
            self.notice = Some(stream.protocol);
        }
    }
}
