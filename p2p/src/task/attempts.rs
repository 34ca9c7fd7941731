//! Dials and lookups: when each is due, and what it was for when it ends.

use crate::address_book::Backoff;
use libp2p::{Multiaddr, PeerId};
use std::{
    hash::{BuildHasher, Hasher, RandomState},
    io,
    time::Instant,
};

/// The reason for a dial.
pub(super) enum Purpose {
    Configured(usize),
    Discovered(PeerId),
}

/// The result of a lookup, with the number of what was looked up.
pub(super) enum Resolved {
    Target(usize, io::Result<Vec<Multiaddr>>),
    List(usize, io::Result<Vec<Multiaddr>>),
    Advertised(usize, io::Result<Vec<Multiaddr>>),
}

/// When something is tried next.
pub(super) struct Schedule {
    pub(super) attempts: u32,
    /// `None` while an attempt is running.
    pub(super) next_try: Option<Instant>,
}

impl Schedule {
    pub(super) const fn new(now: Instant) -> Self {
        Self {
            attempts: 0,
            next_try: Some(now),
        }
    }

    pub(super) fn is_due(&self, now: Instant) -> bool {
        self.next_try.is_some_and(|next| next <= now)
    }

    /// Begins an attempt if one is due.
    pub(super) fn begin(&mut self, now: Instant) -> bool {
        self.next_try.take_if(|next| *next <= now).is_some()
    }

    pub(super) fn pause(&mut self, backoff: Backoff) {
        self.next_try = Some(Instant::now() + backoff.pause(self.attempts, random()));
        self.attempts = self.attempts.saturating_add(1);
    }
}

/// Returns a random number in 0..=1. The standard library's hasher has a new random seed each time, which is good
/// enough here.
pub(super) fn random() -> f64 {
    let bits = RandomState::new().build_hasher().finish() >> 32;
    f64::from(u32::try_from(bits).unwrap_or(0)) / f64::from(u32::MAX)
}
