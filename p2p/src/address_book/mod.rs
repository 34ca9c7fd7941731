//! The address book: addresses of peers that other peers have announced. Pure: the caller passes the time and random
//! numbers.
//!
//! An announced address is an unverified hint, and is removed after a few failures. The address at
//! which a peer was reached stays until it is reached at another one, and is tried less and less
//! often. A single peer cannot fill the book, because it may add only a limited number of unreached
//! entries. Nor can peers misuse this node to attack other hosts or to scan their ports: only a few
//! hints per host are accepted, and they are dialled slowly.

use crate::peer::ip;
use libp2p::{Multiaddr, PeerId};
use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

const PEERS_MAX: usize = 512;
/// The maximum number of unreached entries that one peer can add.
const UNREACHED_PER_SOURCE_MAX: usize = 32;
/// The maximum number of unreached addresses of one host. Several nodes may run on one machine. Further ones are
/// announced again later.
const UNREACHED_PER_HOST_MAX: usize = 8;
/// The pause after dialling an unreached address.
const UNREACHED_PAUSE: Duration = Duration::from_secs(1);
/// How many of these pauses can be used in advance. So a new node can dial 16 addresses immediately, as many as the
/// peers that it looks for.
const UNREACHED_PAUSES_ADVANCE_MAX: Duration = Duration::from_secs(16);
/// The maximum number of addresses of one peer: those of its interfaces, IPv4 and IPv6.
pub const ADDRESSES_MAX: usize = 4;
/// A hint is removed after this many failed dials.
const ATTEMPTS_MAX: u32 = 3;
/// How much longer the pauses of [`Backoff::slow`] get: up to a minute by default.
const SLOW_FACTOR: u32 = 12;

struct Hint {
    address: Multiaddr,
    attempts: u32,
}

/// A peer with at least one address.
struct Entry {
    reached_at: Option<Multiaddr>,
    hints: Vec<Hint>,
    source: PeerId,
    attempts: u32,
    next_try: Instant,
}

impl Entry {
    const fn new(source: PeerId, reached_at: Option<Multiaddr>, now: Instant) -> Self {
        Self {
            reached_at,
            hints: Vec::new(),
            source,
            attempts: 0,
            next_try: now,
        }
    }

    const fn is_reached(&self) -> bool {
        self.reached_at.is_some()
    }

    fn addresses(&self) -> impl Iterator<Item = &Multiaddr> {
        let hints = self.hints.iter().map(|hint| &hint.address);
        self.reached_at.iter().chain(hints)
    }
}

/// Exponential backoff with jitter. Without jitter, nodes that have lost each other at the same moment would all redial
/// at the same moment.
#[derive(Clone, Copy)]
pub(crate) struct Backoff {
    pub(crate) first: Duration,
    pub(crate) max: Duration,
}

impl Backoff {
    /// Returns the pause after `attempts` failures. `random` is in 0..=1.
    pub(crate) fn pause(self, attempts: u32, random: f64) -> Duration {
        let doubled = self.first.saturating_mul(1 << attempts.min(20));
        doubled.min(self.max).mul_f64(0.5 + 0.5 * random)
    }

    /// A backoff whose pauses grow longer, for what rarely changes.
    pub(crate) const fn slow(self) -> Self {
        Self {
            first: self.first,
            max: self.max.saturating_mul(SLOW_FACTOR),
        }
    }
}

pub(crate) struct AddressBook {
    entries: HashMap<PeerId, Entry>,
    backoff: Backoff,
    /// When all pauses for dialled unreached addresses have passed.
    pauses_end: Option<Instant>,
}

impl AddressBook {
    pub(crate) fn new(backoff: Backoff) -> Self {
        Self {
            entries: HashMap::new(),
            backoff,
            pauses_end: None,
        }
    }

    /// Adds an address of `peer` that `source` has announced. It can replace only a hint that has
    /// failed, so false addresses cannot remove correct ones.
    pub(crate) fn add_hint(
        &mut self,
        source: PeerId,
        peer: PeerId,
        address: Multiaddr,
        now: Instant,
    ) {
        let has_room = match self.entries.get(&peer) {
            Some(entry) if entry.addresses().any(|known| *known == address) => false,
            Some(entry) => {
                let is_full = entry.hints.len() >= ADDRESSES_MAX;
                (!is_full || self.remove_failed_hint(|of, _| *of == peer))
                    && self.make_room_at(&address)
            }
            None => {
                let unreached = |entry: &&Entry| !entry.is_reached() && entry.source == source;
                self.entries.values().filter(unreached).count() < UNREACHED_PER_SOURCE_MAX
                    && self.make_room_at(&address)
                    && self.make_room()
            }
        };
        if has_room {
            let entry = self.entries.entry(peer);
            let entry = entry.or_insert(Entry::new(source, None, now));
            entry.hints.push(Hint {
                address,
                attempts: 0,
            });
        }
    }

    pub(crate) fn add_reached(&mut self, peer: PeerId, address: Multiaddr, now: Instant) {
        if self.entries.contains_key(&peer) || self.make_room() {
            self.entries
                .insert(peer, Entry::new(peer, Some(address), now));
        }
    }

    /// Records that a peer is connected. Unverified addresses of it are not needed any more.
    pub(crate) fn on_connected(&mut self, peer: &PeerId) {
        self.change(peer, |entry| entry.hints.clear());
    }

    /// Changes an entry, and removes it if it has no address left.
    fn change(&mut self, peer: &PeerId, change: impl FnOnce(&mut Entry)) {
        if let Some(entry) = self.entries.get_mut(peer) {
            change(entry);
            if entry.addresses().next().is_none() {
                self.entries.remove(peer);
            }
        }
    }

    fn hints(&self) -> impl Iterator<Item = (&PeerId, &Hint)> {
        let entries = self.entries.iter();
        entries.flat_map(|(peer, entry)| entry.hints.iter().map(move |hint| (peer, hint)))
    }

    /// Removes the one of these hints that has failed most often. Returns false if none has failed.
    fn remove_failed_hint(&mut self, among: impl Fn(&PeerId, &Multiaddr) -> bool) -> bool {
        let failed = self
            .hints()
            .filter(|(peer, hint)| hint.attempts > 0 && among(peer, &hint.address))
            .max_by_key(|(_, hint)| hint.attempts)
            .map(|(peer, hint)| (*peer, hint.address.clone()));
        if let Some((peer, address)) = &failed {
            self.remove_address(peer, address);
        }
        failed.is_some()
    }

    /// Makes room for one more hint at a host. Returns false if there is none.
    fn make_room_at(&mut self, address: &Multiaddr) -> bool {
        let host = ip(address);
        let here = self.hints().filter(|(_, hint)| ip(&hint.address) == host);
        here.count() < UNREACHED_PER_HOST_MAX
            || self.remove_failed_hint(|_, address| ip(address) == host)
    }

    /// Makes room for one more entry, by removing the one with the most failures, unreached ones first. Returns false
    /// if there is none.
    fn make_room(&mut self) -> bool {
        if self.entries.len() < PEERS_MAX {
            return true;
        }
        let worst = self
            .entries
            .iter()
            .max_by_key(|(_, entry)| (!entry.is_reached(), entry.attempts))
            .filter(|(_, entry)| !entry.is_reached() || entry.attempts > 0)
            .map(|(peer, _)| *peer);
        worst.is_some_and(|peer| self.entries.remove(&peer).is_some())
    }

    /// Returns up to `count` peers to dial now, and counts an attempt for each.
    pub(crate) fn take_due(
        &mut self,
        count: usize,
        now: Instant,
        random: f64,
        wanted: impl Fn(&PeerId) -> bool,
    ) -> Vec<(PeerId, Vec<Multiaddr>)> {
        let mut pauses_end = self.pauses_end.map_or(now, |end| end.max(now));
        let mut due: Vec<_> = self
            .entries
            .iter_mut()
            .filter(|(peer, entry)| entry.next_try <= now && wanted(peer))
            .collect();
        due.sort_by_key(|(_, entry)| entry.attempts);
        let attempt = |(peer, entry): (&PeerId, &mut Entry)| {
            let mut addresses = Vec::from_iter(entry.reached_at.clone());
            let pauses: Duration = entry.hints.iter().map(|_| UNREACHED_PAUSE).sum();
            if pauses_end + pauses <= now + UNREACHED_PAUSES_ADVANCE_MAX {
                pauses_end += pauses;
                for hint in &mut entry.hints {
                    hint.attempts += 1;
                    addresses.push(hint.address.clone());
                }
            }
            if addresses.is_empty() {
                return None;
            }
            entry.next_try = now + self.backoff.pause(entry.attempts, random);
            entry.attempts = entry.attempts.saturating_add(1);
            Some((*peer, addresses))
        };
        let dialled = due.into_iter().filter_map(attempt).take(count).collect();
        self.pauses_end = Some(pauses_end);
        dialled
    }

    pub(crate) fn on_dial_failed(&mut self, peer: &PeerId) {
        self.change(peer, |entry| {
            entry.hints.retain(|hint| hint.attempts < ATTEMPTS_MAX);
        });
    }

    /// Removes an address of a peer, as when another key has answered there.
    pub(crate) fn remove_address(&mut self, peer: &PeerId, address: &Multiaddr) {
        self.change(peer, |entry| {
            entry.reached_at.take_if(|reached| *reached == *address);
            entry.hints.retain(|hint| hint.address != *address);
        });
    }

    /// Removes a peer that is of another chain.
    pub(crate) fn remove(&mut self, peer: &PeerId) {
        self.entries.remove(peer);
    }
}

#[cfg(test)]
mod tests;
