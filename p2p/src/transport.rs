//! The transport: TCP with Noise and Yamux. Connections to unreachable peers end within seconds.
//!
//! By default the operating system retransmits for a quarter of an hour before it gives up a connection, and closing a
//! connection waits until the peer has received everything. This module limits both.

use crate::{
    admission::{self, Admission},
    layer::Layer,
    shaping::{LinkCut, Shaper},
    short_queue::{WithShortQueue, limit_unsent},
    throttle::Throttle,
};
use libp2p::{
    PeerId, Transport,
    core::{ConnectedPoint, muxing::StreamMuxerBox, transport::Boxed, upgrade::Version},
    identity::Keypair,
    noise,
    tcp::{self, tokio::TcpStream},
    yamux,
};
use std::{io, pin::Pin, task::Context, time::Duration};
use tokio::time::{Sleep, sleep};

/// A connection ends when the peer has not acknowledged or accepted bytes for this time. It is longer than any pause of
/// an honest machine, and short enough that a peer that was cut off is soon connected again.
#[cfg(target_os = "linux")]
const UNACKNOWLEDGED_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum time that closing a connection waits for the peer to receive the remaining data.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum number of streams on one connection: requests in both directions, gossip, ping, identify, and some that
/// are being closed.
const STREAMS_MAX: usize = 256;

/// What limits the traffic of all connections. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct FlowControl {
    /// The data that waits for each peer.
    /// How fast strangers are read.
    pub(crate) throttle: Throttle,
    pub(crate) admission: Admission,
    pub(crate) shaper: Shaper,
}

pub(crate) fn new(
    keypair: &Keypair,
    flow: FlowControl,
) -> Result<Boxed<(PeerId, StreamMuxerBox)>, noise::Error> {
    let mut multiplexer = yamux::Config::default();
    multiplexer.set_max_num_streams(STREAMS_MAX);
    let admission = flow.admission.clone();
    let shaper = flow.shaper.clone();
    let upgrade = move |peer: &PeerId, _: &ConnectedPoint| WithShortQueue {
        multiplexer,
        peer: *peer,
        shaper,
    };
    let shaper = flow.shaper.clone();
    Ok(tcp_transport()
        .upgrade(Version::V1Lazy)
        .authenticate(noise::Config::new(keypair)?)
        .multiplex_ext(upgrade)
        .and_then(move |(peer, muxer), endpoint| async move {
            if shaper.cut(&peer) == Some(LinkCut::Both) {
                return Err(io::Error::other(
                    "a partition of the testnet cuts this link",
                ));
            }
            let muxer = StreamMuxerBox::new(muxer);
            match endpoint.is_dialer() || admission.admits(&peer) {
                true => Ok((peer, muxer)),
                false => Err(admission::refuse(muxer, admission.notice_name()).await),
            }
        })
        .map(move |(peer, muxer), _| {
            let muxer = CloseWithTimeout::default().wrap(muxer);
            (peer, flow.throttle.layer(peer).wrap(muxer))
        })
        .boxed())
}

/// TCP connections that end when the peer cannot be reached any more.
fn tcp_transport()
-> impl Transport<Output = TcpStream, Error = io::Error, Dial: Send, ListenerUpgrade: Send>
+ Send
+ Unpin {
    tcp::tokio::Transport::new(tcp::Config::default()).map(|stream, _| {
        limit_unacknowledged(&stream.0);
        limit_unsent(&stream.0);
        stream
    })
}

#[cfg(target_os = "linux")]
fn limit_unacknowledged(stream: &tokio::net::TcpStream) {
    let socket = socket2::SockRef::from(stream);
    if let Err(error) = socket.set_tcp_user_timeout(Some(UNACKNOWLEDGED_TIMEOUT)) {
        tracing::warn!(%error, "cannot set TCP_USER_TIMEOUT; dead connections will be detected late");
    }
}

/// On other systems dead connections are detected by lost pings, which takes a minute or more.
#[cfg(not(target_os = "linux"))]
fn limit_unacknowledged(_: &tokio::net::TcpStream) {}

/// A connection that is dropped if closing it takes longer than [`CLOSE_TIMEOUT`].
#[derive(Default)]
struct CloseWithTimeout {
    deadline: Option<Pin<Box<Sleep>>>,
}

impl Layer for CloseWithTimeout {
    fn gives_up_closing(&mut self, context: &mut Context<'_>) -> bool {
        let start = || Box::pin(sleep(CLOSE_TIMEOUT));
        let deadline = self.deadline.get_or_insert_with(start);
        deadline.as_mut().poll(context).is_ready()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use libp2p::{
        core::muxing::{StreamMuxer, StreamMuxerEvent, StreamMuxerExt},
        futures::io::Cursor,
    };
    use std::task::Poll;

    /// A connection to an unreachable peer: closing it never completes.
    struct UnreachablePeer;

    impl StreamMuxer for UnreachablePeer {
        type Substream = Cursor<Vec<u8>>;
        type Error = io::Error;

        fn poll_inbound(
            self: Pin<&mut Self>,
            _: &mut Context<'_>,
        ) -> Poll<io::Result<Self::Substream>> {
            Poll::Pending
        }

        fn poll_outbound(
            self: Pin<&mut Self>,
            _: &mut Context<'_>,
        ) -> Poll<io::Result<Self::Substream>> {
            Poll::Pending
        }

        fn poll_close(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Pending
        }

        fn poll(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<StreamMuxerEvent>> {
            Poll::Pending
        }
    }

    #[tokio::test(start_paused = true)]
    async fn closing_does_not_wait_for_an_unreachable_peer() {
        let connection = CloseWithTimeout::default().wrap(StreamMuxerBox::new(UnreachablePeer));
        // The clock is simulated, and advances when there is nothing else to do.
        let closed = tokio::time::timeout(CLOSE_TIMEOUT * 2, connection.close());
        assert!(closed.await.expect("closes in time").is_ok());
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn the_system_timeout_for_dead_connections_is_set() {
        use libp2p::core::{
            Endpoint,
            transport::{DialOpts, PortUse},
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
            .await
            .expect("binds");
        let address = listener.local_addr().expect("bound");
        let address = format!("/ip4/127.0.0.1/tcp/{}", address.port());
        let options = DialOpts {
            role: Endpoint::Dialer,
            port_use: PortUse::New,
        };
        let dialled = tcp_transport().dial(address.parse().expect("an address"), options);
        let stream = dialled.expect("dials").await.expect("connects");
        let timeout = socket2::SockRef::from(&stream.0).tcp_user_timeout();
        assert_eq!(timeout.expect("is known"), Some(UNACKNOWLEDGED_TIMEOUT));
    }
}
