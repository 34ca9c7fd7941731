//! Wraps a connection, so that a [`Layer`] sees its streams and its closing.

use libp2p::core::muxing::{StreamMuxer, StreamMuxerBox, StreamMuxerEvent, SubstreamBox};
use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
};

/// Changes the behaviour of one connection. Each method does nothing by default.
pub(crate) trait Layer: Sized + Send + Unpin + 'static {
    /// Wraps a stream that the peer has opened.
    fn inbound(&mut self, stream: SubstreamBox) -> SubstreamBox {
        stream
    }

    /// Whether a connection that is closing is dropped without waiting longer for the peer.
    fn gives_up_closing(&mut self, _: &mut Context<'_>) -> bool {
        false
    }

    fn wrap(self, muxer: StreamMuxerBox) -> StreamMuxerBox {
        StreamMuxerBox::new(Layered { muxer, layer: self })
    }
}

struct Layered<L> {
    muxer: StreamMuxerBox,
    layer: L,
}

impl<L: Layer> StreamMuxer for Layered<L> {
    type Substream = SubstreamBox;
    type Error = io::Error;

    fn poll_inbound(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<SubstreamBox>> {
        let stream = Pin::new(&mut self.muxer).poll_inbound(context);
        stream.map_ok(|stream| self.layer.inbound(stream))
    }

    fn poll_outbound(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<SubstreamBox>> {
        Pin::new(&mut self.muxer).poll_outbound(context)
    }

    fn poll_close(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match Pin::new(&mut self.muxer).poll_close(context) {
            Poll::Pending if self.layer.gives_up_closing(context) => Poll::Ready(Ok(())),
            closed => closed,
        }
    }

    fn poll(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<StreamMuxerEvent>> {
        Pin::new(&mut self.muxer).poll(context)
    }
}
