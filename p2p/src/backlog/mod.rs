//! Closes connections to peers that do not read what they are sent, before the waiting data fills the memory.
//!
//! Gossipsub limits the number of messages that wait for a peer, but one message can have megabytes, and gossipsub does
//! not report the size of its queues. So this module estimates it: while a stream that this node has opened accepts no
//! data, all gossip may be waiting for it. When too much may be waiting, for one peer or in total, the connections with
//! the largest backlog are closed. This does not count as a fault: an honest slow peer reconnects, and fetches the
//! blocks that it has missed.

use crate::{layer::Layer, lock};
use libp2p::{
    core::muxing::SubstreamBox,
    futures::{AsyncRead, AsyncWrite, task::AtomicWaker},
};
use std::{
    io,
    pin::Pin,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    task::{Context, Poll},
};

/// The maximum backlog of one peer: several messages of the maximum size, or seconds of traffic in a busy network.
const PEER_BYTES_MAX: u64 = 32 << 20;
/// The maximum backlog of all peers together.
const ALL_BYTES_MAX: u64 = 128 << 20;

/// The backlogs of all peers. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Backlogs(Arc<Inner>);

#[derive(Default)]
struct Inner {
    /// The total number of gossiped bytes.
    gossiped: AtomicU64,
    /// The streams that this node opened.
    streams: Mutex<Vec<Weak<Backlog>>>,
}

struct Backlog {
    connection: Arc<Connection>,
    estimate: Mutex<Estimate>,
}

#[derive(Default)]
struct Estimate {
    /// The backlog after the last successful write.
    waiting: u64,
    /// The value of `gossiped` when the stream stopped accepting data; `None` while it accepts data.
    blocked_at: Option<u64>,
}

impl Estimate {
    fn on_written(&mut self, bytes: usize, gossiped: u64) {
        self.waiting = self.bytes(gossiped).saturating_sub(bytes as u64);
        self.blocked_at = None;
    }

    fn on_blocked(&mut self, gossiped: u64) {
        self.blocked_at.get_or_insert(gossiped);
    }

    fn bytes(&self, gossiped: u64) -> u64 {
        self.waiting + self.blocked_at.map_or(0, |at| gossiped.saturating_sub(at))
    }
}

/// A flag that closes a connection.
#[derive(Default)]
struct Connection {
    must_close: AtomicBool,
    waker: AtomicWaker,
}

impl Backlogs {
    /// Adds a message that was published or forwarded.
    pub(crate) fn gossiped(&self, bytes: usize) {
        self.0.gossiped.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Closes the connections with the largest backlogs until the rest is within the limits. Returns how many.
    pub(crate) fn enforce(&self) -> usize {
        let gossiped = self.0.gossiped.load(Ordering::Relaxed);
        let mut streams = lock(&self.0.streams);
        streams.retain(|stream| stream.strong_count() > 0);
        let mut waiting: Vec<(u64, Arc<Connection>)> = Vec::new();
        for stream in streams.iter().filter_map(Weak::upgrade) {
            let mut estimate = lock(&stream.estimate);
            if estimate.blocked_at.is_none() {
                // A stream that accepts data has an empty queue.
                estimate.waiting = 0;
                continue;
            }
            let bytes = estimate.bytes(gossiped);
            let connection = &stream.connection;
            // Gossip waits for one stream of a connection, not for each.
            match waiting.iter_mut().find(|(_, c)| Arc::ptr_eq(c, connection)) {
                Some((most, _)) => *most = bytes.max(*most),
                None => waiting.push((bytes, Arc::clone(connection))),
            }
        }
        drop(streams);
        waiting.sort_by_key(|(bytes, _)| *bytes);
        let mut all: u64 = waiting.iter().map(|(bytes, _)| bytes).sum();
        let mut closed = 0;
        while let Some((bytes, connection)) = waiting.pop()
            && (bytes > PEER_BYTES_MAX || all > ALL_BYTES_MAX)
        {
            all -= bytes;
            closed += usize::from(!connection.must_close.swap(true, Ordering::Relaxed));
            connection.waker.wake();
        }
        closed
    }

    /// Watches the backlog of one connection.
    pub(crate) fn layer(&self) -> impl Layer + use<> {
        Watched {
            backlogs: self.clone(),
            connection: Arc::default(),
        }
    }

    fn stream(&self, connection: &Arc<Connection>) -> Arc<Backlog> {
        let backlog = Arc::new(Backlog {
            connection: Arc::clone(connection),
            estimate: Mutex::default(),
        });
        lock(&self.0.streams).push(Arc::downgrade(&backlog));
        backlog
    }
}

/// A connection that is closed when its backlog is too large.
struct Watched {
    backlogs: Backlogs,
    connection: Arc<Connection>,
}

impl Layer for Watched {
    fn outbound(&mut self, stream: SubstreamBox) -> SubstreamBox {
        SubstreamBox::new(WatchedStream {
            stream,
            backlogs: self.backlogs.clone(),
            backlog: self.backlogs.stream(&self.connection),
        })
    }

    fn poll(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        self.connection.waker.register(context.waker());
        if self.connection.must_close.load(Ordering::Relaxed) {
            // An error drops the connection immediately. A regular close would wait for the peer.
            return Err(io::Error::other("the peer does not read its messages"));
        }
        Ok(())
    }
}

/// A stream that this node has opened. Gossip uses no others.
struct WatchedStream {
    stream: SubstreamBox,
    backlogs: Backlogs,
    backlog: Arc<Backlog>,
}

impl WatchedStream {
    /// Records the number of bytes that the stream has accepted; `None` if it accepts no data for now.
    fn record(&self, written: Option<usize>) {
        let gossiped = self.backlogs.0.gossiped.load(Ordering::Relaxed);
        let mut estimate = lock(&self.backlog.estimate);
        match written {
            Some(bytes) => estimate.on_written(bytes, gossiped),
            None => estimate.on_blocked(gossiped),
        }
    }
}

impl AsyncRead for WatchedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for WatchedStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.record(match &written {
            Poll::Ready(Ok(bytes)) => Some(*bytes),
            Poll::Ready(Err(_)) => Some(0),
            Poll::Pending => None,
        });
        written
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.stream).poll_flush(context);
        self.record(flushed.is_ready().then_some(0));
        flushed
    }

    fn poll_close(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_close(context)
    }
}

#[cfg(test)]
mod tests;
