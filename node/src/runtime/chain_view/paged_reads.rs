//! Keeps old states in memory while clients read them page by page, although newer states replace them. Pure.
//!
//! # Bounds
//! At most [`READ_MAX`] states are kept: those that were read last, since a client that lists a space sends many requests a second. A
//! state is dropped when no page is read for [`PAUSE_MAX`], and after [`READING_MAX`] in any case. It costs at most the memory of what
//! has changed since, and moves to the scratch file if the budget has no room for that.

use ledger::units::Height;
use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

/// States that are kept for readers.
pub const READ_MAX: usize = 4;
/// The longest pause between two pages.
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// The longest time to read a state. Listing a million records takes 10 to 50 seconds, depending on the machine's load.
const READING_MAX: Duration = Duration::from_secs(900);

/// States of type `T` that clients read page by page.
#[derive(Debug)]
pub struct PagedReads<T> {
    reads: HashMap<Height, Read>,
    kept: HashMap<Height, T>,
}

/// When the first and the last page of a state were read.
#[derive(Clone, Copy, Debug)]
struct Read {
    first: Instant,
    last: Instant,
}

impl Read {
    fn is_active(&self, now: Instant) -> bool {
        now.duration_since(self.last) < PAUSE_MAX && now.duration_since(self.first) < READING_MAX
    }
}

impl<T> Default for PagedReads<T> {
    fn default() -> Self {
        Self {
            reads: HashMap::new(),
            kept: HashMap::new(),
        }
    }
}

impl<T> PagedReads<T> {
    /// Records that a client has read a page of a state and will ask for more.
    pub fn record_read(&mut self, height: Height, now: Instant) {
        if self.kept.contains_key(&height) && !self.reads.contains_key(&height) {
            // This read has timed out already, and the next block drops its state. Recording it would start its time anew.
            return;
        }
        let begun = Read {
            first: now,
            last: now,
        };
        self.reads.entry(height).or_insert(begun).last = now;
        while self.reads.len() > READ_MAX {
            let longest_ago = self.reads.iter().min_by_key(|(at, read)| (read.last, **at));
            if let Some(height) = longest_ago.map(|(height, _)| *height) {
                self.reads.remove(&height);
            }
        }
    }

    /// Keeps an old state if somebody reads it. Otherwise returns it.
    pub fn keep(&mut self, height: Height, old: T, now: Instant) -> Option<T> {
        if self
            .reads
            .get(&height)
            .is_some_and(|read| read.is_active(now))
        {
            self.kept.insert(height, old)
        } else {
            Some(old)
        }
    }

    /// An old state that is still being read.
    pub fn get(&self, height: Height) -> Option<&T> {
        self.kept.get(&height)
    }

    pub fn all_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.kept.values_mut()
    }

    /// Removes and returns the states that nobody reads any more.
    pub fn take_unread(&mut self, now: Instant) -> Vec<T> {
        let Self { reads, kept } = self;
        // A read that has taken too long is forgotten together with its state. Otherwise the next page would start its time anew.
        reads.retain(|height, read| read.is_active(now) || kept.contains_key(height));
        let over: Vec<Height> = kept
            .keys()
            .filter(|height| !reads.get(height).is_some_and(|read| read.is_active(now)))
            .copied()
            .collect();
        over.iter()
            .filter_map(|height| {
                reads.remove(height);
                kept.remove(height)
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_state_is_kept_while_it_is_read() {
        let begun = Instant::now();
        let mut paged_reads = PagedReads::default();
        paged_reads.record_read(Height(7), begun);
        assert_eq!(paged_reads.keep(Height(6), "six", begun), Some("six"));
        assert_eq!(paged_reads.keep(Height(7), "seven", begun + SECOND), None);
        paged_reads.record_read(Height(7), begun + PAUSE_MAX - SECOND);
        assert_eq!(
            paged_reads.take_unread(begun + PAUSE_MAX),
            Vec::<&str>::new()
        );
        assert_eq!(paged_reads.get(Height(7)), Some(&"seven"));
        assert_eq!(
            paged_reads.take_unread(begun + PAUSE_MAX * 2 - SECOND),
            ["seven"]
        );
        assert_eq!(paged_reads.get(Height(7)), None);
    }

    #[test]
    fn reading_a_state_is_limited_in_time() {
        let begun = Instant::now();
        let mut paged_reads = PagedReads::default();
        paged_reads.record_read(Height(7), begun);
        assert_eq!(paged_reads.keep(Height(7), "seven", begun), None);
        let mut now = begun;
        while now < begun + READING_MAX {
            assert_eq!(paged_reads.take_unread(now), Vec::<&str>::new());
            paged_reads.record_read(Height(7), now);
            now += PAUSE_MAX / 2;
        }
        assert_eq!(paged_reads.take_unread(now), ["seven"]);
        assert!(paged_reads.reads.is_empty());
    }

    #[test]
    fn the_states_that_were_read_last_are_kept() {
        let begun = Instant::now();
        let mut paged_reads = PagedReads::default();
        for height in 1..=5 {
            let now = begun + SECOND * height;
            paged_reads.record_read(Height(height.into()), now);
            assert_eq!(paged_reads.keep(Height(height.into()), height, now), None);
            paged_reads.record_read(Height(1), now);
        }
        let now = begun + SECOND * 6;
        // It was dropped in favour of others, and its time does not start anew.
        paged_reads.record_read(Height(2), now);
        assert_eq!(paged_reads.take_unread(now), [2]);
    }
}
