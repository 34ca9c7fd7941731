//! Tells a refused peer that the network is private: by opening a stream whose name says so.
//!
//! Two names are proposed in turn, and the peer takes the first that it knows: one for this chain,
//! and one for all others.

use super::NotAdmitted;
use ledger::hash::{ChainId, Domain, hash};
use libp2p::{
    StreamProtocol,
    core::{
        muxing::{StreamMuxerBox, StreamMuxerExt},
        upgrade::{DeniedUpgrade, ReadyUpgrade, SelectUpgrade},
    },
    futures::{
        AsyncReadExt, AsyncWriteExt,
        future::{Either, poll_fn},
    },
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
const OTHER_CHAIN: &str = "/tintype/private/other";
/// How long a refused peer has to read it.
const TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Notice {
    NotAdmitted,
    OtherChain,
}

/// The name for peers of this chain. It does not tell a stranger the chain's id.
pub(super) fn name_for(chain: &ChainId) -> String {
    let digest = hash(
        Domain::NodeCertificate,
        &[&chain.0, PROTOCOL.as_bytes()].concat(),
    );
    format!("{PROTOCOL}/{digest:.16}")
}

/// Sends the notice on a connection that no protocol has seen, and ends it.
pub(crate) async fn refuse(mut muxer: StreamMuxerBox, name: String) -> io::Error {
    // In multistream-select, each line follows its length.
    let line = |text: &str| {
        [
            &[u8::try_from(text.len() + 1).unwrap_or(0)],
            text.as_bytes(),
            b"\n",
        ]
        .concat()
    };
    let proposal = ["/multistream/1.0.0", &name, OTHER_CHAIN]
        .map(line)
        .concat();
    let tell = async {
        let mut stream = poll_fn(|context| muxer.poll_outbound_unpin(context)).await?;
        let exchange = async {
            stream.write_all(&proposal).await?;
            stream.flush().await?;
            let mut echo = stream.take(2 * proposal.len() as u64);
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
pub(crate) struct NoticeHandler {
    name: StreamProtocol,
    /// Kept until the notice is reported, because the peer hangs up when it ends.
    notice: Option<(Notice, libp2p::Stream)>,
}

impl NoticeHandler {
    pub(super) fn new(name: String) -> Self {
        let name = StreamProtocol::try_from_owned(name).unwrap_or(StreamProtocol::new(PROTOCOL));
        Self { name, notice: None }
    }
}

type Named = ReadyUpgrade<StreamProtocol>;

impl ConnectionHandler for NoticeHandler {
    type FromBehaviour = Infallible;
    type ToBehaviour = Notice;
    type InboundProtocol = SelectUpgrade<Named, Named>;
    type OutboundProtocol = DeniedUpgrade;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = ();

    fn listen_protocol(&self) -> SubstreamProtocol<Self::InboundProtocol> {
        let own = Named::new(self.name.clone());
        let other = Named::new(StreamProtocol::new(OTHER_CHAIN));
        SubstreamProtocol::new(SelectUpgrade::new(own, other), ())
    }

    fn poll(
        &mut self,
        _: &mut Context<'_>,
    ) -> Poll<ConnectionHandlerEvent<DeniedUpgrade, (), Notice>> {
        match self.notice.take() {
            Some((notice, _)) => Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(notice)),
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
            self.notice = Some(match stream.protocol {
                Either::Left(stream) => (Notice::NotAdmitted, stream),
                Either::Right(stream) => (Notice::OtherChain, stream),
            });
        }
    }
}
