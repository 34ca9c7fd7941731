//! Sends to strangers in batches while many of them are connected.
//!
//! Gossip gives each message to each peer. Alone, a message costs a wake-up, a frame and a system
//! call, on the thread that also carries the votes. So in a crowd, a stream that this node has opened
//! to a stranger rests after it has sent. Meanwhile messages wait in the queue of their protocol,
//! and then leave in one write. Nothing is dropped. Other peers and the answers to requests never
//! wait.

use crate::{layer::Layer, lock};
use libp2p::{
    PeerId,
    core::muxing::SubstreamBox,
    futures::{AsyncRead, AsyncWrite},
};
use std::{
    collections::HashSet,
    io,
    pin::Pin,
    sync::{Arc, Mutex, Weak},
    task::{Context, Poll, Waker, ready},
    time::Duration,
};
use tokio::time::{Sleep, sleep};

/// So many strangers get each message at once. More are a crowd.
pub(crate) const FEW_STRANGERS_MAX: usize = 8;
/// The rest grows with each further stranger, so the number of writes to all of them does not.
const REST_PER_STRANGER: Duration = Duration::from_millis(2);
/// The queues of gossip hold the messages of this time.
const REST_MAX: Duration = Duration::from_millis(100);
/// No rest follows a batch of this size, so that batching does not limit the bandwidth.
const BATCH_BYTES_MAX: usize = 64 << 10;

/// The strangers that `task::audience` does not favour. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Crowd(Arc<Mutex<HashSet<PeerId>>>);

impl Crowd {
    pub(crate) fn replace(&self, strangers: HashSet<PeerId>) {
        *lock(&self.0) = strangers;
    }

    pub(crate) fn contains(&self, peer: &PeerId) -> bool {
        lock(&self.0).contains(peer)
    }

    /// How long a stream to this peer rests after a batch; `None` if it does not batch.
    fn rest(&self, peer: &PeerId) -> Option<Duration> {
        let strangers = lock(&self.0);
        let beyond = strangers.len().saturating_sub(FEW_STRANGERS_MAX);
        let rest = REST_PER_STRANGER * u32::try_from(beyond).unwrap_or(u32::MAX);
        (beyond > 0 && strangers.contains(peer)).then(|| rest.min(REST_MAX))
    }

    pub(crate) fn layer(&self, peer: PeerId) -> impl Layer + use<> {
        Batching {
            crowd: self.clone(),
            peer,
            batches: Vec::new(),
        }
    }
}

/// Sends the batches of one connection. A stream cannot do that itself: its protocol flushes after
/// each message, and does not say which one is the last.
struct Batching {
    crowd: Crowd,
    peer: PeerId,
    batches: Vec<Weak<Mutex<Batch>>>,
}

impl Layer for Batching {
    fn outbound(&mut self, stream: SubstreamBox) -> SubstreamBox {
        let batch = Arc::new(Mutex::new(Batch {
            stream,
            bytes: Vec::new(),
            sent: 0,
            next_rest: Duration::ZERO,
            rest: None,
            failure: None,
            writer: None,
        }));
        self.batches.push(Arc::downgrade(&batch));
        SubstreamBox::new(BatchedStream {
            batch,
            crowd: self.crowd.clone(),
            peer: self.peer,
        })
    }

    fn poll(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        self.batches.retain(|batch| batch.strong_count() > 0);
        for batch in self.batches.iter().filter_map(Weak::upgrade) {
            lock(&batch).send(context);
        }
        Ok(())
    }
}

struct Batch {
    stream: SubstreamBox,
    /// Empty unless a batch is collected or being sent.
    bytes: Vec<u8>,
    sent: usize,
    /// How long the stream rests after these bytes.
    next_rest: Duration,
    rest: Option<Pin<Box<Sleep>>>,
    /// Why a batch could not be sent. Every later write fails with it.
    failure: Option<io::ErrorKind>,
    /// Waits until the batch is sent.
    writer: Option<Waker>,
}

impl Batch {
    fn send(&mut self, context: &mut Context<'_>) {
        if self.bytes.is_empty() {
            return;
        }
        let Poll::Ready(result) = self.poll_send(context) else {
            return;
        };
        self.failure = result.err().map(|error| error.kind());
        self.rest = (self.sent < BATCH_BYTES_MAX).then(|| Box::pin(sleep(self.next_rest)));
        (self.bytes, self.sent) = (Vec::new(), 0);
        if let Some(writer) = self.writer.take() {
            writer.wake();
        }
    }

    fn poll_send(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while let unsent @ [_, ..] = &self.bytes[self.sent..] {
            match ready!(Pin::new(&mut self.stream).poll_write(context, unsent))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.sent += written,
            }
        }
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn check(&self) -> io::Result<()> {
        self.failure.map_or(Ok(()), |kind| Err(kind.into()))
    }

    fn wait<T>(&mut self, context: &Context<'_>) -> Poll<T> {
        self.writer = Some(context.waker().clone());
        Poll::Pending
    }
}

/// A stream that this node has opened.
struct BatchedStream {
    batch: Arc<Mutex<Batch>>,
    crowd: Crowd,
    peer: PeerId,
}

impl AsyncRead for BatchedStream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut lock(&self.batch).stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for BatchedStream {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let batch = &mut *lock(&self.batch);
        batch.check()?;
        if let Some(rest) = &mut batch.rest {
            ready!(rest.as_mut().poll(context));
            batch.rest = None;
        }
        if batch.bytes.is_empty() {
            match self.crowd.rest(&self.peer) {
                Some(rest) => batch.next_rest = rest,
                None => return Pin::new(&mut batch.stream).poll_write(context, bytes),
            }
        }
        let room = BATCH_BYTES_MAX - batch.bytes.len();
        if room == 0 {
            return batch.wait(context);
        }
        let taken = bytes.len().min(room);
        batch.bytes.extend_from_slice(&bytes[..taken]);
        Poll::Ready(Ok(taken))
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let batch = &mut *lock(&self.batch);
        batch.check()?;
        match batch.bytes.is_empty() {
            true => Pin::new(&mut batch.stream).poll_flush(context),
            false => Poll::Ready(Ok(())),
        }
    }

    fn poll_close(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let batch = &mut *lock(&self.batch);
        batch.check()?;
        match batch.bytes.is_empty() {
            true => Pin::new(&mut batch.stream).poll_close(context),
            false => batch.wait(context),
        }
    }
}

#[cfg(test)]
mod tests;
