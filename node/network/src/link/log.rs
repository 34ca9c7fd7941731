//! The recent items of one feed, which some peer may not have been sent yet.
//!
//! An *index* counts the items of a log. An *offset* counts their bytes: in a node's own log, the
//! bytes of all transactions that the replica has released since its start.

use crate::{feed::FeedPosition, greeting::Needs, packet::Packet};
use std::{collections::VecDeque, sync::Arc, time::Duration};

#[derive(Clone, Debug)]
pub struct SealedEnvelope {
    /// Higher for each item that this node has logged or sealed later.
    pub number: u64,
    pub bytes: Arc<[u8]>,
}

#[derive(Clone, Debug)]
pub enum LogItem {
    Envelope(SealedEnvelope),
    Block { number: u64, packet: Arc<Packet> },
}

#[derive(Debug)]
pub struct LogEntry {
    pub item: LogItem,
    pub position: FeedPosition,
    /// The offsets before and after it.
    pub start: u64,
    pub end: u64,
    /// The greeting of the follower that has sent these transactions to the validators it reaches.
    pub sent_by: Option<Arc<Needs>>,
    /// Since when the credit covers it.
    covered_at: Option<Duration>,
}

impl LogEntry {
    pub const fn number(&self) -> u64 {
        match &self.item {
            LogItem::Envelope(SealedEnvelope { number, .. }) | LogItem::Block { number, .. } => {
                *number
            }
        }
    }

    fn bytes(&self) -> u64 {
        match &self.item {
            LogItem::Envelope(envelope) => envelope.bytes.len() as u64,
            LogItem::Block { .. } => self.end - self.start,
        }
    }
}

#[derive(Debug, Default)]
pub struct FeedLog {
    entries: VecDeque<LogEntry>,
    first_index: u64,
    end: u64,
    bytes: u64,
}

impl FeedLog {
    pub const fn first_index(&self) -> u64 {
        self.first_index
    }

    pub fn next_index(&self) -> u64 {
        self.first_index + self.entries.len() as u64
    }

    pub const fn end(&self) -> u64 {
        self.end
    }

    pub fn get(&self, index: u64) -> Option<&LogEntry> {
        let index = usize::try_from(index.checked_sub(self.first_index)?).ok()?;
        self.entries.get(index)
    }

    /// The offset before an item.
    pub fn offset_of(&self, index: u64) -> u64 {
        let entry = self.get(index.max(self.first_index));
        entry.map_or(self.end, |entry| entry.start)
    }

    pub fn newest(&self) -> Option<FeedPosition> {
        Some(self.entries.back()?.position)
    }

    /// The index of the first item that a node at this position lacks.
    pub fn index_after(&self, position: FeedPosition) -> u64 {
        let newest_first = self.entries.iter().rev();
        let later = newest_first.take_while(|entry| !position.has_reached(entry.position));
        self.next_index() - later.count() as u64
    }

    pub fn contains(&self, position: FeedPosition) -> bool {
        self.entries
            .iter()
            .rev()
            .take_while(|entry| entry.position.has_reached(position))
            .any(|entry| entry.position == position)
    }

    /// Appends an item that advances the offset by `length`.
    pub fn push(
        &mut self,
        item: LogItem,
        position: FeedPosition,
        length: u64,
        sent_by: Option<Arc<Needs>>,
    ) {
        let entry = LogEntry {
            item,
            position,
            start: self.end,
            end: self.end + length,
            sent_by,
            covered_at: None,
        };
        self.end = entry.end;
        self.bytes += entry.bytes();
        self.entries.push_back(entry);
    }

    /// Removes the items that the credit has covered for `kept_for`, and the oldest of too many bytes.
    pub fn trim(&mut self, credit: u64, kept_for: Duration, bytes_max: u64, now: Duration) {
        let newest_first = self.entries.iter_mut().rev();
        let unmarked = newest_first.take_while(|entry| entry.covered_at.is_none());
        for entry in unmarked.filter(|entry| entry.end <= credit) {
            entry.covered_at = Some(now);
        }
        while let Some(first) = self.entries.front()
            && (first.covered_at.is_some_and(|at| now >= at + kept_for)
                || self.bytes - first.bytes() > bytes_max)
        {
            self.bytes -= first.bytes();
            self.first_index += 1;
            self.entries.pop_front();
        }
    }
}
