//! What waits to be written to one direct stream, and the frames in which it is written.

use crate::{gossip::Channel, lock};
use libp2p::futures::task::AtomicWaker;
use std::{
    collections::VecDeque,
    sync::{Arc, Mutex},
    task::Waker,
};

pub const GREETING_BYTES_MAX: usize = 64 << 10;
/// What may wait for one peer. Beyond it the oldest messages are dropped, so all peers that do not
/// read hold the same ones, and share their memory.
const WAITING_BYTES_MAX: usize = 2 * Channel::Consensus.bytes_max();
const WAITING_MESSAGES_MAX: usize = 4096;
/// Messages are collected for one write until it has this size.
pub(super) const WRITE_BYTES: usize = 16 << 10;

const HEADER_BYTES: usize = 5;
const MESSAGE: u8 = 0;
const GREETING: u8 = 1;

/// Tells a process from another one with the same key.
pub(super) type Instance = [u8; 8];

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DirectFrame {
    Message(Vec<u8>),
    Greeting(Instance, Vec<u8>),
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct MalformedFrame;

impl DirectFrame {
    /// Reads the first frame and advances `bytes` past it. `None` if it is not complete yet.
    pub(super) fn read(bytes: &mut &[u8]) -> Result<Option<Self>, MalformedFrame> {
        let Some(([kind, length @ ..], rest)) = bytes.split_first_chunk::<HEADER_BYTES>() else {
            return Ok(None);
        };
        let length = u32::from_be_bytes(*length) as usize;
        let allowed = match *kind {
            MESSAGE => 0..=Channel::Consensus.bytes_max(),
            GREETING => size_of::<Instance>()..=size_of::<Instance>() + GREETING_BYTES_MAX,
            _ => return Err(MalformedFrame),
        };
        if !allowed.contains(&length) {
            return Err(MalformedFrame);
        }
        let Some((payload, rest)) = rest.split_at_checked(length) else {
            return Ok(None);
        };
        *bytes = rest;
        Ok(Some(match payload.split_first_chunk() {
            Some((instance, text)) if *kind == GREETING => Self::Greeting(*instance, text.to_vec()),
            _ => Self::Message(payload.to_vec()),
        }))
    }
}

fn write_frame(buffer: &mut Vec<u8>, kind: u8, [start, rest]: [&[u8]; 2]) {
    let length = u32::try_from(start.len() + rest.len()).unwrap_or(u32::MAX);
    buffer.push(kind);
    buffer.extend(length.to_be_bytes());
    buffer.extend(start);
    buffer.extend(rest);
}

/// Any thread fills it, and the task of the connection empties it.
#[derive(Debug)]
pub(crate) struct Outbox {
    instance: Instance,
    waiting: Mutex<Waiting>,
    waker: AtomicWaker,
}

#[derive(Debug, Default)]
struct Waiting {
    greeting: Option<Vec<u8>>,
    messages: VecDeque<Arc<[u8]>>,
    bytes: usize,
}

impl Waiting {
    fn pop(&mut self) -> Option<Arc<[u8]>> {
        let message = self.messages.pop_front()?;
        self.bytes -= message.len();
        Some(message)
    }
}

impl Outbox {
    /// A stream begins with an empty greeting.
    pub(super) fn new(instance: Instance) -> Self {
        let outbox = Self {
            instance,
            waiting: Mutex::default(),
            waker: AtomicWaker::new(),
        };
        outbox.set_greeting(&[]);
        outbox
    }

    /// Replaces a greeting that still waits.
    pub(crate) fn set_greeting(&self, greeting: &[u8]) {
        lock(&self.waiting).greeting = Some(greeting.to_vec());
        self.waker.wake();
    }

    /// Returns how many older messages were dropped to make room.
    pub(crate) fn push(&self, messages: &[Arc<[u8]>]) -> usize {
        let (mut waiting, mut dropped) = (lock(&self.waiting), 0);
        for message in messages {
            waiting.bytes += message.len();
            waiting.messages.push_back(Arc::clone(message));
        }
        while waiting.bytes > WAITING_BYTES_MAX || waiting.messages.len() > WAITING_MESSAGES_MAX {
            dropped += usize::from(waiting.pop().is_some());
        }
        drop(waiting);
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
        while buffer.len() < WRITE_BYTES
            && let Some(message) = waiting.pop()
        {
            write_frame(buffer, MESSAGE, [&[], &message]);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_outbox_keeps_the_newest_messages_and_the_last_greeting() {
        let outbox = Outbox::new([7; 8]);
        outbox.set_greeting(b"hello");
        let messages: Vec<Arc<[u8]>> = (0..5_000_u16).map(|n| n.to_be_bytes().into()).collect();
        assert_eq!(outbox.push(&messages), 5_000 - WAITING_MESSAGES_MAX);
        let mut buffer = Vec::new();
        outbox.take(&mut buffer, Waker::noop());
        let mut bytes = &buffer[..];
        let greeting = DirectFrame::Greeting([7; 8], b"hello".into());
        assert_eq!(DirectFrame::read(&mut bytes), Ok(Some(greeting)));
        assert_eq!(DirectFrame::read(&mut &bytes[..6]), Ok(None));
        let oldest = DirectFrame::Message(904_u16.to_be_bytes().into());
        assert_eq!(DirectFrame::read(&mut bytes), Ok(Some(oldest)));

        let large: Arc<[u8]> = vec![0; Channel::Consensus.bytes_max()].into();
        outbox.push(&[Arc::clone(&large), Arc::clone(&large), large]);
        assert_eq!(lock(&outbox.waiting).messages.len(), 2);
    }

    #[test]
    fn a_wrong_header_is_refused_before_its_payload_arrives() {
        for header in [[0, 0, 0x40, 0, 1], [1, 0, 2, 0, 0], [1, 0, 0, 0, 7], [2; 5]] {
            assert_eq!(DirectFrame::read(&mut &header[..]), Err(MalformedFrame));
        }
    }
}
