//! One connection under the rules of a [`Shaper`].

use super::{LinkCut, LinkShape, Shaper};
use libp2p::{
    PeerId,
    futures::{AsyncRead, AsyncWrite},
};
use std::{
    collections::VecDeque,
    io,
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::time::{Instant, Sleep, sleep_until};

/// A cut connection fails after this time, as a real one does whose bytes are not acknowledged.
pub(super) const CUT_TIMEOUT: Duration = Duration::from_secs(10);
/// How often a waiting connection checks whether the rules have changed.
const RECHECK_INTERVAL: Duration = Duration::from_millis(50);
/// A connection queues this much of its link's time, so that a late wake-up wastes no bandwidth.
const QUEUE_TIME: Duration = Duration::from_millis(20);
/// Tokio rounds each timer up, so a packet that is due this soon is sent now.
const TIMER_RESOLUTION: Duration = Duration::from_millis(1);
/// A rate-limited link sends this many packets a second, so that connections take turns.
const PACKETS_PER_SECOND: u64 = 200;
/// The most bytes in flight on one connection: 1 Gbit/s for over 100 ms.
const IN_FLIGHT_BYTES_MAX: usize = 16 << 20;

struct DelayedPacket {
    arrives_at: Instant,
    bytes: Vec<u8>,
}

/// A flush does not wait for the packets in flight, just as with a socket. They are delivered when
/// the stream is next polled, for which it sets a timer. So one task must do all reads and writes.
pub(crate) struct ShapedStream<C> {
    connection: C,
    peer: PeerId,
    shaper: Shaper,
    shape: LinkShape,
    cut_since: Option<Instant>,
    in_flight: VecDeque<DelayedPacket>,
    in_flight_bytes: usize,
    /// Set while this connection has used up its [`QUEUE_TIME`].
    full_until: Option<Instant>,
    timer: Option<Pin<Box<Sleep>>>,
}

impl<C> ShapedStream<C> {
    pub(crate) fn new(connection: C, peer: PeerId, shaper: Shaper) -> Self {
        Self {
            connection,
            peer,
            shaper,
            shape: LinkShape::default(),
            cut_since: None,
            in_flight: VecDeque::new(),
            in_flight_bytes: 0,
            full_until: None,
            timer: None,
        }
    }

    /// Applies the current rules. Is pending while the link is cut.
    fn poll_link(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let shape = self.shaper.shape_of(&self.peer);
        if shape != self.shape {
            self.change_shape(shape);
        }
        let Some(since) = self.cut_since else {
            return Poll::Ready(Ok(()));
        };
        if since.elapsed() >= CUT_TIMEOUT {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        self.wake_at(since + CUT_TIMEOUT, context);
        Poll::Pending
    }

    fn change_shape(&mut self, shape: LinkShape) {
        let now = Instant::now();
        let is_cut = shape.cut == Some(LinkCut::Both);
        self.shape = shape;
        self.cut_since = is_cut.then(|| self.cut_since.unwrap_or(now));
        self.full_until = None;
        for packet in &mut self.in_flight {
            packet.arrives_at = packet.arrives_at.min(now + shape.delay);
        }
    }

    fn wake_at(&mut self, time: Instant, context: &mut Context<'_>) {
        let time = time.min(Instant::now() + RECHECK_INTERVAL);
        let timer = self.timer.insert(Box::pin(sleep_until(time)));
        if timer.as_mut().poll(context).is_ready() {
            context.waker().wake_by_ref();
        }
    }

    /// Wakes the task when the next packet is due, or the link has room again.
    fn set_timer(&mut self, context: &mut Context<'_>) {
        let next_packet = self.in_flight.front();
        let due = next_packet.map(|packet| packet.arrives_at - TIMER_RESOLUTION);
        if let Some(time) = due.into_iter().chain(self.full_until).min() {
            self.wake_at(time, context);
        }
    }

    /// Puts one packet in flight, and returns how many of the bytes it contains.
    fn enqueue(&mut self, bytes: &[u8]) -> usize {
        let mut length = bytes.len().min(IN_FLIGHT_BYTES_MAX - self.in_flight_bytes);
        if let Some(rate) = self.shape.bits_per_second {
            let packet_bytes = rate.get().div_ceil(8 * PACKETS_PER_SECOND);
            length = length.min(usize::try_from(packet_bytes).unwrap_or(usize::MAX));
        }
        let now = Instant::now();
        let sent_at = self.shaper.reserve(self.peer, length, now);
        self.full_until = (sent_at > now + QUEUE_TIME).then(|| sent_at - QUEUE_TIME);
        self.in_flight_bytes += length;
        self.in_flight.push_back(DelayedPacket {
            arrives_at: sent_at + self.shape.delay,
            bytes: bytes[..length].to_vec(),
        });
        length
    }
}

impl<C: AsyncWrite + Unpin> ShapedStream<C> {
    /// Writes the packets that are due. Is pending while the connection does not accept them.
    fn poll_deliver(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.in_flight.is_empty() {
            return Poll::Ready(Ok(()));
        }
        let now = Instant::now();
        if self.full_until.take_if(|until| *until <= now).is_some() {
            // A write that was refused just before must be tried again.
            context.waker().wake_by_ref();
        }
        while let Some(packet) = self.in_flight.front_mut()
            && packet.arrives_at <= now + TIMER_RESOLUTION
        {
            let written =
                ready!(Pin::new(&mut self.connection).poll_write(context, &packet.bytes))?;
            self.in_flight_bytes -= written;
            packet.bytes.drain(..written);
            if packet.bytes.is_empty() {
                self.in_flight.pop_front();
            } else if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
        }
        self.set_timer(context);
        Pin::new(&mut self.connection).poll_flush(context)
    }
}

impl<C: AsyncRead + AsyncWrite + Unpin> AsyncRead for ShapedStream<C> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_link(context))?;
        // Reading must not wait for writing, or two peers could wait for each other.
        let _ = self.poll_deliver(context)?;
        Pin::new(&mut self.connection).poll_read(context, buffer)
    }
}

impl<C: AsyncWrite + Unpin> AsyncWrite for ShapedStream<C> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_link(context))?;
        ready!(self.poll_deliver(context))?;
        let is_slow = !self.shape.delay.is_zero() || self.shape.bits_per_second.is_some();
        if !is_slow && self.in_flight.is_empty() {
            return Pin::new(&mut self.connection).poll_write(context, bytes);
        }
        if self.full_until.is_some() || self.in_flight_bytes == IN_FLIGHT_BYTES_MAX {
            return Poll::Pending;
        }
        let length = self.enqueue(bytes);
        self.set_timer(context);
        Poll::Ready(Ok(length))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_link(context))?;
        ready!(self.poll_deliver(context))?;
        Pin::new(&mut self.connection).poll_flush(context)
    }

    fn poll_close(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.as_mut().poll_flush(context))?;
        if !self.in_flight.is_empty() {
            return Poll::Pending;
        }
        Pin::new(&mut self.connection).poll_close(context)
    }
}
