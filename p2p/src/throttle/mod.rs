//! Reads more slowly from strangers whose transactions the node ignores, or whose requests it refuses.
//!
//! Receiving a message costs time before anything can judge it, on the thread that also carries the
//! votes. A limit for each peer does not help, because identities cost nothing. So all strangers
//! share one clock: each ignored message moves it on, and the streams that its sender has opened are
//! not read until that time. Yamux then holds the sender back. Nobody is disconnected, and answers to
//! this node's own requests are not delayed. A peer that sends few such messages never pauses, so a
//! flood does not hold up honest observers, who forward a late envelope now and then.
//!
//! A flooding peer is also read slowly between its pauses. Otherwise all that it has queued would
//! arrive before the first verdict, and hold up the node for longer than a round.

use crate::{layer::Layer, lock};
use libp2p::{
    PeerId,
    core::muxing::SubstreamBox,
    futures::{AsyncRead, AsyncWrite},
};
use std::{
    collections::HashMap,
    io,
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::time::{Instant, Sleep, sleep_until};

/// Honest peers together send far fewer than 250 useless envelopes a second.
const PAUSE_PER_MESSAGE: Duration = Duration::from_millis(4);
/// A peer may send one useless message in this time without a pause, whatever others do.
const ALLOWED_EVERY: Duration = Duration::from_millis(50);
/// A large message counts once more for each of these.
const BYTES_PER_MESSAGE: usize = 16 << 10;
/// It can save up its allowance of this time.
const BURST: Duration = Duration::from_secs(1);
/// Well below the timeouts of pings and requests.
const PAUSE_MAX: Duration = Duration::from_secs(3);

/// The pauses of all peers. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Throttle(Arc<Mutex<Pauses>>);

#[derive(Default)]
struct Pauses {
    clock: Option<Instant>,
    /// Holds only the peers of the last seconds: see [`Throttle::remove_ended`].
    peers: HashMap<PeerId, Debt>,
}

struct Debt {
    /// When the peer's own allowance has paid for its messages.
    paid_at: Instant,
    paused_until: Instant,
    /// The bytes that were read since the last pause. `None` while the peer is within its allowance.
    flood_bytes: Option<usize>,
}

impl Throttle {
    /// Counts a useless message of a stranger.
    pub(crate) fn count(&self, peer: PeerId, bytes: usize) {
        let messages = u32::try_from(1 + bytes / BYTES_PER_MESSAGE).unwrap_or(1);
        let (mut pauses, now) = (lock(&self.0), Instant::now());
        let until = pauses.clock.map_or(now, |clock| clock.max(now));
        pauses.clock = Some((until + PAUSE_PER_MESSAGE * messages).min(now + PAUSE_MAX));
        let before = pauses.peers.get(&peer);
        let paid_at = before.map_or(now, |debt| debt.paid_at);
        let paid_at = (paid_at.max(now) + ALLOWED_EVERY * messages).min(now + BURST + PAUSE_MAX);
        let beyond_burst = (paid_at - now).saturating_sub(BURST);
        let debt = Debt {
            paid_at,
            paused_until: until.min(now + beyond_burst),
            flood_bytes: (!beyond_burst.is_zero()).then_some(0),
        };
        pauses.peers.insert(peer, debt);
    }

    /// Pauses a flooding peer for [`PAUSE_PER_MESSAGE`] after each [`BYTES_PER_MESSAGE`].
    fn record_read(&self, peer: &PeerId, bytes: usize) {
        let mut pauses = lock(&self.0);
        if let Some(debt) = pauses.peers.get_mut(peer)
            && let Some(read) = &mut debt.flood_bytes
        {
            let messages = u32::try_from((*read + bytes) / BYTES_PER_MESSAGE).unwrap_or(1);
            *read = (*read + bytes) % BYTES_PER_MESSAGE;
            debt.paused_until =
                debt.paused_until.max(Instant::now()) + PAUSE_PER_MESSAGE * messages;
        }
    }

    pub(crate) fn remove_ended(&self) {
        let now = Instant::now();
        lock(&self.0).peers.retain(|_, debt| debt.paid_at > now);
    }

    fn paused_until(&self, peer: &PeerId) -> Option<Instant> {
        let until = lock(&self.0).peers.get(peer).map(|debt| debt.paused_until);
        until.filter(|until| *until > Instant::now())
    }

    /// Makes the pauses of a peer take effect on one of its connections.
    pub(crate) fn layer(&self, peer: PeerId) -> impl Layer + use<> {
        let throttle = self.clone();
        ThrottledConnection { throttle, peer }
    }
}

struct ThrottledConnection {
    throttle: Throttle,
    peer: PeerId,
}

impl Layer for ThrottledConnection {
    fn inbound(&mut self, stream: SubstreamBox) -> SubstreamBox {
        SubstreamBox::new(ThrottledStream {
            stream,
            throttle: self.throttle.clone(),
            peer: self.peer,
            pause: None,
        })
    }
}

/// A stream that the peer has opened.
struct ThrottledStream {
    stream: SubstreamBox,
    throttle: Throttle,
    peer: PeerId,
    pause: Option<Pin<Box<Sleep>>>,
}

impl AsyncRead for ThrottledStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        while let Some(until) = self.throttle.paused_until(&self.peer) {
            let pause = self.pause.insert(Box::pin(sleep_until(until)));
            ready!(pause.as_mut().poll(context));
        }
        let bytes = ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        self.throttle.record_read(&self.peer, bytes);
        Poll::Ready(Ok(bytes))
    }
}

impl AsyncWrite for ThrottledStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_close(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_close(context)
    }
}

#[cfg(test)]
mod tests;
