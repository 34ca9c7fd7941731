//! The sealed envelopes that some peer may not have been sent yet.
//!
//! A *position* counts the bytes of all transactions that the replica has released since its start.

use std::{collections::VecDeque, sync::Arc, time::Duration};

/// A peer that is further behind a quorum than this skips envelopes. Their transactions are in
/// blocks by then, which it fetches.
const KEPT_FOR: Duration = Duration::from_secs(2);
/// Several of the largest windows.
const BYTES_MAX: u64 = 8 << 20;

#[derive(Clone, Debug)]
pub(super) struct SealedEnvelope {
    /// Differs for each envelope of a sender.
    pub number: u64,
    pub bytes: Arc<[u8]>,
    /// Whether gossipsub carries it. Then the direct streams only count its bytes.
    pub is_published: bool,
}

#[derive(Debug)]
pub(super) struct LogEntry {
    pub envelope: SealedEnvelope,
    /// The positions before and after its transactions.
    pub start: u64,
    pub end: u64,
    /// Since when the credit covers it.
    covered_at: Option<Duration>,
}

#[derive(Debug, Default)]
pub(super) struct EnvelopeLog {
    entries: VecDeque<LogEntry>,
    end: u64,
}

impl EnvelopeLog {
    pub(super) fn start(&self) -> u64 {
        self.entries.front().map_or(self.end, |entry| entry.start)
    }

    pub(super) const fn end(&self) -> u64 {
        self.end
    }

    pub(super) fn push(&mut self, envelope: SealedEnvelope, transaction_bytes: u64) {
        let start = self.end;
        self.end += transaction_bytes;
        self.entries.push_back(LogEntry {
            envelope,
            start,
            end: self.end,
            covered_at: None,
        });
    }

    /// The first envelope that ends after a position.
    pub(super) fn after(&self, position: u64) -> Option<&LogEntry> {
        let index = self.entries.partition_point(|entry| entry.end <= position);
        self.entries.get(index)
    }

    /// Removes the envelopes that all peers were sent, and those that only slow peers lack.
    pub(super) fn trim(&mut self, sent_to_all: u64, credit: u64, now: Duration) {
        let newest_first = self.entries.iter_mut().rev();
        let unmarked = newest_first.take_while(|entry| entry.covered_at.is_none());
        for entry in unmarked.filter(|entry| entry.end <= credit) {
            entry.covered_at = Some(now);
        }
        while let Some(first) = self.entries.front()
            && (first.end <= sent_to_all
                || first.covered_at.is_some_and(|at| now >= at + KEPT_FOR)
                || self.end - first.start > BYTES_MAX)
        {
            self.entries.pop_front();
        }
    }
}
