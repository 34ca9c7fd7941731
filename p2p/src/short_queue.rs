//! Keeps the queue between Yamux and the link short, so that a vote does not wait behind a download.
//!
//! Yamux lets its streams take turns. Below it, bytes keep their order: Noise would buffer 200 kB,
//! and the kernel several megabytes, which take many seconds on a slow link. So the socket accepts
//! data only while little is unsent, and Noise only while the socket does.

use crate::shaping::{ShapedStream, Shaper};
use libp2p::{
    PeerId,
    core::upgrade::{InboundConnectionUpgrade, OutboundConnectionUpgrade, UpgradeInfo},
    futures::{AsyncRead, AsyncWrite},
};
use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};

/// Bytes that are on their way do not count, so this does not limit a fast or distant link.
#[cfg(target_os = "linux")]
const UNSENT_BYTES_MAX: u32 = 16 << 10;

#[cfg(target_os = "linux")]
pub(crate) fn limit_unsent(stream: &tokio::net::TcpStream) {
    let socket = socket2::SockRef::from(stream);
    if let Err(error) = socket.set_tcp_notsent_lowat(UNSENT_BYTES_MAX) {
        tracing::warn!(%error, "cannot set TCP_NOTSENT_LOWAT; downloads can delay votes");
    }
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn limit_unsent(_: &tokio::net::TcpStream) {}

/// A multiplexer that writes through a [`ShortQueue`] to the shaped link of a peer.
#[derive(Clone)]
pub(crate) struct WithShortQueue<U> {
    pub multiplexer: U,
    pub peer: PeerId,
    pub shaper: Shaper,
}

impl<U: UpgradeInfo> UpgradeInfo for WithShortQueue<U> {
    type Info = U::Info;
    type InfoIter = U::InfoIter;

    fn protocol_info(&self) -> Self::InfoIter {
        self.multiplexer.protocol_info()
    }
}

impl<C, U: InboundConnectionUpgrade<ShortQueue<ShapedStream<C>>>> InboundConnectionUpgrade<C>
    for WithShortQueue<U>
{
    type Output = U::Output;
    type Error = U::Error;
    type Future = U::Future;

    fn upgrade_inbound(self, connection: C, info: Self::Info) -> Self::Future {
        let connection = ShapedStream::new(connection, self.peer, self.shaper);
        self.multiplexer
            .upgrade_inbound(ShortQueue::new(connection), info)
    }
}

impl<C, U: OutboundConnectionUpgrade<ShortQueue<ShapedStream<C>>>> OutboundConnectionUpgrade<C>
    for WithShortQueue<U>
{
    type Output = U::Output;
    type Error = U::Error;
    type Future = U::Future;

    fn upgrade_outbound(self, connection: C, info: Self::Info) -> Self::Future {
        let connection = ShapedStream::new(connection, self.peer, self.shaper);
        self.multiplexer
            .upgrade_outbound(ShortQueue::new(connection), info)
    }
}

/// A connection that accepts no more data while a flush is unfinished. Yamux flushes after each frame.
pub(crate) struct ShortQueue<C> {
    connection: C,
    is_flushing: bool,
}

impl<C> ShortQueue<C> {
    const fn new(connection: C) -> Self {
        Self {
            connection,
            is_flushing: false,
        }
    }
}

impl<C: AsyncRead + Unpin> AsyncRead for ShortQueue<C> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_read(context, buffer)
    }
}

impl<C: AsyncWrite + Unpin> AsyncWrite for ShortQueue<C> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.is_flushing {
            ready!(self.as_mut().poll_flush(context))?;
        }
        Pin::new(&mut self.connection).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.connection).poll_flush(context);
        self.is_flushing = flushed.is_pending();
        flushed
    }

    fn poll_close(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_close(context)
    }
}
