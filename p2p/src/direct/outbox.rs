//! What waits to be written to one direct stream. Consensus messages go before bulk data.

use super::frame::{
    ACKNOWLEDGEMENT, GREETING, Instance, MESSAGE, PIECE, PROBE, PieceHeader, SHARED_KEY,
    write_frame,
};
use crate::{delivery::Channel, lock};
use libp2p::futures::task::AtomicWaker;
use std::{
    collections::VecDeque,
    ops::Range,
    sync::{Arc, Mutex},
    task::Waker,
};

/// What may wait for one peer, in each of the two queues. Beyond it the oldest items are dropped, so
/// all peers that do not read hold the same ones, and share their memory.
const WAITING_BYTES_MAX: usize = 2 * Channel::Consensus.bytes_max();
pub(super) const WAITING_ITEMS_MAX: usize = 4096;
/// Frames are collected for one write until it has this size.
pub(super) const WRITE_BYTES: usize = 16 << 10;

/// What a node sends at the pace of the link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Bulk {
    /// A part of an encoded envelope. The peer gets the whole one as [`crate::Event::Delivered`].
    Piece {
        /// Differs for each envelope.
        number: u64,
        envelope: Arc<[u8]>,
        range: Range<usize>,
    },
    /// The peer returns this number when all that was sent before has arrived
    /// ([`crate::Event::Acknowledged`]). Of several that arrive together, it returns the last.
    Probe(u64),
}

impl Bulk {
    fn bytes(&self) -> usize {
        match self {
            Self::Piece { range, .. } => range.len(),
            Self::Probe(_) => 0,
        }
    }

    fn write(&self, buffer: &mut Vec<u8>) {
        match self {
            Self::Piece {
                number,
                envelope,
                range,
            } => {
                let header = PieceHeader {
                    envelope: *number,
                    offset: u32::try_from(range.start).unwrap_or(u32::MAX),
                    envelope_bytes: u32::try_from(envelope.len()).unwrap_or(u32::MAX),
                };
                write_frame(
                    buffer,
                    PIECE,
                    [&header.to_bytes(), &envelope[range.clone()]],
                );
            }
            Self::Probe(number) => write_frame(buffer, PROBE, [&number.to_be_bytes(), &[]]),
        }
    }
}

/// Any thread fills it, and the task of the connection empties it.
#[derive(Debug)]
pub(crate) struct Outbox {
    instance: Instance,
    waiting: Mutex<Waiting>,
    waker: AtomicWaker,
}

#[derive(Debug)]
struct Waiting {
    greeting: Option<Vec<u8>>,
    acknowledgement: Option<u64>,
    reports_shared_key: bool,
    messages: BoundedQueue<Arc<[u8]>>,
    bulk: BoundedQueue<Bulk>,
}

#[derive(Debug)]
struct BoundedQueue<T> {
    /// Each with its bytes.
    items: VecDeque<(T, usize)>,
    bytes: usize,
}

impl<T> BoundedQueue<T> {
    const EMPTY: Self = Self {
        items: VecDeque::new(),
        bytes: 0,
    };

    /// Returns how many older items were dropped to make room.
    fn extend(&mut self, items: impl Iterator<Item = (T, usize)>) -> usize {
        for (item, bytes) in items {
            self.bytes += bytes;
            self.items.push_back((item, bytes));
        }
        let mut dropped = 0;
        while self.bytes > WAITING_BYTES_MAX || self.items.len() > WAITING_ITEMS_MAX {
            dropped += usize::from(self.pop().is_some());
        }
        dropped
    }

    fn pop(&mut self) -> Option<T> {
        let (item, bytes) = self.items.pop_front()?;
        self.bytes -= bytes;
        Some(item)
    }
}

impl Outbox {
    /// A stream begins with an empty greeting.
    pub(super) fn new(instance: Instance) -> Self {
        let waiting = Waiting {
            greeting: Some(Vec::new()),
            acknowledgement: None,
            reports_shared_key: false,
            messages: BoundedQueue::EMPTY,
            bulk: BoundedQueue::EMPTY,
        };
        Self {
            instance,
            waiting: Mutex::new(waiting),
            waker: AtomicWaker::new(),
        }
    }

    pub(crate) fn report_shared_key(&self) {
        lock(&self.waiting).reports_shared_key = true;
        self.waker.wake();
    }

    /// Replaces a greeting that still waits.
    pub(crate) fn set_greeting(&self, greeting: &[u8]) {
        lock(&self.waiting).greeting = Some(greeting.to_vec());
        self.waker.wake();
    }

    /// Replaces an acknowledgement that still waits.
    pub(super) fn acknowledge(&self, probe: u64) {
        lock(&self.waiting).acknowledgement = Some(probe);
        self.waker.wake();
    }

    /// Returns how many older messages were dropped to make room.
    pub(crate) fn push(&self, messages: &[Arc<[u8]>]) -> usize {
        let sized = messages.iter().map(|one| (Arc::clone(one), one.len()));
        let dropped = lock(&self.waiting).messages.extend(sized);
        self.waker.wake();
        dropped
    }

    /// Like [`Self::push`], for what must not delay a vote.
    pub(crate) fn push_bulk(&self, bulk: &[Bulk]) -> usize {
        let sized = bulk.iter().map(|one| (one.clone(), one.bytes()));
        let dropped = lock(&self.waiting).bulk.extend(sized);
        self.waker.wake();
        dropped
    }

    /// Appends the frames for one write. `waker` is woken when there are more.
    pub(super) fn take(&self, buffer: &mut Vec<u8>, waker: &Waker) {
        self.waker.register(waker);
        let mut waiting = lock(&self.waiting);
        if let Some(greeting) = waiting.greeting.take() {
            write_frame(buffer, GREETING, [&self.instance, &greeting]);
        }
        if std::mem::take(&mut waiting.reports_shared_key) {
            write_frame(buffer, SHARED_KEY, [&[], &[]]);
        }
        if let Some(probe) = waiting.acknowledgement.take() {
            write_frame(buffer, ACKNOWLEDGEMENT, [&probe.to_be_bytes(), &[]]);
        }
        while buffer.len() < WRITE_BYTES {
            if let Some(message) = waiting.messages.pop() {
                write_frame(buffer, MESSAGE, [&[], &message]);
            } else if let Some(bulk) = waiting.bulk.pop() {
                bulk.write(buffer);
            } else {
                break;
            }
        }
    }
}
