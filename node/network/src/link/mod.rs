//! Sends answers and the items of feeds to one peer, as its window allows. Items go oldest first,
//! and piece by piece.

mod flag;
mod log;
mod sending;
mod window;

pub use flag::REPEAT_EVERY;
pub use log::{FeedLog, LogItem, SealedEnvelope};
pub use window::BYTES_MIN as WINDOW_BYTES_MIN;

use crate::{
    ANSWER_WAIT_MAX,
    feed::{FeedId, FeedPosition},
    packet::Packet,
};
use flag::{EXPIRES_AFTER, Flag};
use ledger::{hash::Address, keys::PublicKey};
use replica::message::LinkNotice;
use std::{
    collections::{BTreeMap, VecDeque},
    ops::Range,
    sync::Arc,
    time::Duration,
};
use window::Window;

/// A link has a backlog once data has waited this long, and until none has for the second time.
const BACKLOG_AFTER: Duration = Duration::from_millis(40);
const BACKLOG_ENDS_AFTER: Duration = Duration::from_secs(1);
/// The least size of an answer while others need the uplink, too. It takes 130 ms at 2 Mbit/s. A
/// larger first block is sent whole.
pub const ANSWER_BYTES: u64 = 32 << 10;
/// Unacknowledged bytes occupy the shared window as long as they take at 1 Mbit/s. That is 0.26 s
/// at least, and [`ANSWER_WAIT_MAX`] at most, so that a slow peer cannot block the others.
const SHARED_PER_BYTE: Duration = Duration::from_micros(8);

/// How much of this node's uplink a peer may use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum LinkPriority {
    /// The peer is a validator, or leads to one. It sets the pace.
    Validator,
    /// The peer has a window of its own, but nothing waits for it.
    Slot,
    /// All such peers share one window, and get nothing while validators wait.
    #[default]
    Spare,
}

/// How a peer gets a feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FeedShare {
    pub priority: LinkPriority,
    /// Whether the peer should look for another source.
    pub is_full: bool,
    /// Where a new subscription begins. `None`: at the next item.
    pub after: Option<FeedPosition>,
}

/// Something to send to one peer on its direct stream, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Transmission {
    Piece {
        number: u64,
        envelope: Arc<[u8]>,
        range: Range<usize>,
    },
    /// The peer acknowledges this number when it arrives.
    Probe(u64),
    Packet(Arc<Packet>),
}

/// What all links share while they send.
pub struct SendContext<'a> {
    pub logs: &'a BTreeMap<FeedId, FeedLog>,
    pub own_feed: FeedId,
    pub credit: u64,
    /// The unacknowledged bytes of all links without a slot. `None` if they may send nothing.
    pub spare_in_flight: Option<u64>,
    /// Whether a link waits for the shared window. No later one may then pass it, or peers with
    /// large windows could keep the window occupied.
    pub has_waiting_link: bool,
    /// Whether the uplink has room for an answer of any size.
    pub is_idle: bool,
    pub probes: &'a mut u64,
    pub out: &'a mut Vec<(PublicKey, Transmission)>,
    /// The tickets of the answers whose turn has come, and how many bytes each should have.
    pub turns: &'a mut Vec<(u64, u64)>,
    pub now: Duration,
}

/// The peer at the other end of a link.
pub struct Receiver {
    pub key: PublicKey,
    pub address: Address,
    pub is_validator: bool,
    /// Whether transactions that this node has adopted from it wait, here or further upstream.
    pub has_waiting_transactions: bool,
}

/// A request of the peer that this node has not answered completely yet.
#[derive(Debug)]
struct OpenAnswer {
    is_for_joining: bool,
    has_turn: bool,
    /// 0 until it is being sent.
    bytes: u64,
}

#[derive(Clone, Copy, Debug)]
pub struct PathCapacity {
    /// The offset up to which a path can use a feed.
    pub credit: u64,
    pub bytes_per_second: u64,
}

impl PathCapacity {
    const UNLIMITED: Self = Self {
        credit: u64::MAX,
        bytes_per_second: u64::MAX,
    };
}

/// How far a link is in one feed.
#[derive(Debug)]
struct FeedCursor {
    priority: LinkPriority,
    /// The index of the first item that is not completely sent.
    next: u64,
    /// What the peer can relay of the feed, and when it said so.
    beyond: Option<(PathCapacity, Duration)>,
}

#[derive(Debug, Default)]
pub struct PacedLink {
    /// The highest priority of its feeds.
    pub priority: LinkPriority,
    pub window: Window,
    cursors: BTreeMap<FeedId, FeedCursor>,
    /// The number of the envelope that is partly sent, and how many of its bytes are.
    partial: Option<(u64, usize)>,
    /// The offset in this node's own feed that the peer has acknowledged.
    acknowledged: u64,
    /// Whether a probe is to be sent in any case.
    pub wants_probe: bool,
    /// Until when its bytes occupy the shared window.
    pub shares_until: Duration,
    /// The key is the ticket with which the driver waits for its turn.
    answers: BTreeMap<u64, OpenAnswer>,
    /// Envelopes that the peer has asked for. They go first.
    requested: VecDeque<SealedEnvelope>,
    /// Whether the peer may ask for transactions, which it may once for each announcement.
    pub may_ask: bool,
    pub announced_at: Duration,
    next_announcement: Duration,
    /// The peer is catching up, and wants no envelopes.
    pub paused: Flag,
    /// Whether this node has asked the peer for the same.
    pub asked_to_pause: Flag,
    /// Whether the peer has said that transactions for this node wait there.
    pub peer_backlog: Flag,
    /// Whether this node has said the same to the peer.
    told_backlog: Flag,
    waiting_since: Option<Duration>,
    /// When the present backlog began, and when data last waited in it.
    backlog: Option<(Duration, Duration)>,
}

impl PacedLink {
    /// Replaces the feeds. Announcements tell the peer what it has missed of a new one.
    pub fn set_shares(
        &mut self,
        shares: &BTreeMap<FeedId, FeedShare>,
        logs: &mut BTreeMap<FeedId, FeedLog>,
        own_feed: FeedId,
    ) {
        self.cursors.retain(|feed, _| shares.contains_key(feed));
        for (feed, share) in shares {
            let cursor = self.cursors.entry(*feed).or_insert_with(|| {
                let log = logs.entry(*feed).or_default();
                let next = share
                    .after
                    .map_or(log.next_index(), |at| log.index_after(at));
                if *feed == own_feed {
                    self.acknowledged = log.offset_of(next);
                }
                FeedCursor {
                    priority: share.priority,
                    next,
                    beyond: None,
                }
            });
            cursor.priority = share.priority;
        }
        let priorities = shares.values().map(|share| share.priority);
        self.priority = priorities.min().unwrap_or_default();
    }

    pub fn forget(&mut self, feeds: &[FeedId]) {
        self.cursors.retain(|feed, _| !feeds.contains(feed));
    }

    pub fn priority_of(&self, feed: &FeedId) -> Option<LinkPriority> {
        Some(self.cursors.get(feed)?.priority)
    }

    /// The offset up to which this link can use the node's own envelopes: one window on its way,
    /// and one that keeps the link busy while the replica executes a block.
    pub const fn credit(&self) -> u64 {
        self.acknowledged + 2 * self.window.bytes()
    }

    /// What this link and those beyond the peer can take of a feed that this node relays.
    pub fn relay_capacity(&self, feed: &FeedId, log: &FeedLog, now: Duration) -> PathCapacity {
        let next = self.cursors.get(feed).map_or(0, |cursor| cursor.next);
        let beyond = self.beyond(feed, now);
        PathCapacity {
            credit: beyond.credit.min(log.offset_of(next) + self.window.bytes()),
            bytes_per_second: beyond.bytes_per_second.min(self.window.rate(now)),
        }
    }

    /// What the links beyond the peer can take of a feed. It is unlimited unless the peer says so.
    pub fn beyond(&self, feed: &FeedId, now: Duration) -> PathCapacity {
        let told = self.cursors.get(feed).and_then(|cursor| cursor.beyond);
        let valid = told.filter(|(_, at)| now < *at + EXPIRES_AFTER);
        valid.map_or(PathCapacity::UNLIMITED, |(capacity, _)| capacity)
    }

    pub fn set_beyond(&mut self, feed: &FeedId, capacity: PathCapacity, now: Duration) {
        if let Some(cursor) = self.cursors.get_mut(feed) {
            cursor.beyond = Some((capacity, now));
        }
    }

    /// Whether more than two windows wait for this link. Its own feed counts up to `credit`.
    pub fn is_behind(
        &self,
        logs: &BTreeMap<FeedId, FeedLog>,
        own_feed: FeedId,
        credit: u64,
    ) -> bool {
        let mut waiting = 0;
        for (feed, cursor) in &self.cursors {
            let Some(log) = logs.get(feed).filter(|_| cursor.priority == self.priority) else {
                continue;
            };
            waiting += if *feed == own_feed {
                let sent = self.acknowledged + self.window.bytes();
                log.end().min(credit).saturating_sub(sent)
            } else {
                log.end() - log.offset_of(cursor.next)
            };
        }
        waiting > 2 * self.window.bytes()
    }

    pub fn is_ready_for_announcement(&self) -> bool {
        !self.paused.is_set() && self.requested.is_empty()
    }

    pub fn backlog_since(&self) -> Option<Duration> {
        self.backlog.map(|(began, _)| began)
    }

    /// How long data has kept waiting in the present backlog.
    pub fn backlog_length(&self) -> Option<Duration> {
        self.backlog.map(|(began, last)| last - began)
    }

    /// Returns when the probe was sent, if it was awaited.
    pub fn acknowledge(&mut self, probe: u64, is_behind: bool, now: Duration) -> Option<Duration> {
        let probe = self.window.acknowledge(probe, is_behind, now)?;
        self.acknowledged = self.acknowledged.max(probe.offset);
        Some(probe.at)
    }

    pub fn queue_answer(&mut self, ticket: u64, is_for_joining: bool) {
        let answer = OpenAnswer {
            is_for_joining,
            has_turn: false,
            bytes: 0,
        };
        self.answers.insert(ticket, answer);
    }

    pub fn begin_answer(&mut self, ticket: u64, bytes: u64, now: Duration) {
        let Some(answer) = self.answers.get_mut(&ticket) else {
            return;
        };
        answer.bytes = bytes;
        let is_for_joining = answer.is_for_joining;
        if self.is_shared(is_for_joining) {
            self.occupy_shared_window(bytes, now);
        }
    }

    /// A probe could overtake an answer that is still being written, so its bytes count only now.
    pub fn end_answer(&mut self, ticket: u64) {
        if let Some(answer) = self.answers.remove(&ticket) {
            self.window.record_sent(answer.bytes);
        }
    }

    fn occupy_shared_window(&mut self, bytes: u64, now: Duration) {
        let bytes = u32::try_from(bytes.max(ANSWER_BYTES)).unwrap_or(u32::MAX);
        let until = now + ANSWER_WAIT_MAX.min(SHARED_PER_BYTE * bytes);
        self.shares_until = self.shares_until.max(until);
    }

    /// Answers travel on streams of their own, so they outlive a direct stream.
    pub fn take_over_answers(&mut self, earlier: Self) {
        self.answers = earlier.answers;
    }

    pub fn has_open_answer(&self) -> bool {
        !self.answers.is_empty()
    }

    /// An answer's size is known only when it is sent, so its turn reserves the usual size.
    fn reserved_bytes(&self) -> u64 {
        let with_turn = self.answers.values().filter(|answer| answer.has_turn);
        ANSWER_BYTES * with_turn.count() as u64
    }

    /// Whether an answer uses the shared window. It uses the link's own if envelopes do, so that
    /// the peer costs one share of the uplink in any case. In the shared one, a joining node might
    /// never catch up with a loaded chain.
    fn is_shared(&self, is_for_joining: bool) -> bool {
        let mut envelopes = self
            .cursors
            .iter()
            .filter(|(feed, _)| **feed != FeedId::Blocks);
        !is_for_joining && envelopes.all(|(_, cursor)| cursor.priority == LinkPriority::Spare)
    }

    /// The bytes with which this link occupies the shared window.
    pub fn shared_bytes(&self, now: Duration) -> u64 {
        if now < self.shares_until {
            self.window.awaited_bytes() + self.reserved_bytes()
        } else {
            0
        }
    }

    /// Handles a notice of the peer. Returns whether the replica must answer it.
    pub fn receive(&mut self, notice: &LinkNotice, now: Duration) -> bool {
        match notice {
            LinkNotice::Pause(is_paused) => self.paused.record(*is_paused, now),
            LinkNotice::Backlog(has_backlog) => self.peer_backlog.record(*has_backlog, now),
            // Each one takes the replica's time. An honest peer sends half as many.
            LinkNotice::Have(_) if now < self.next_announcement => {}
            LinkNotice::Have(_) => {
                self.next_announcement = now + REPEAT_EVERY;
                return true;
            }
            LinkNotice::Want(_) => return std::mem::take(&mut self.may_ask),
        }
        false
    }

    pub fn send_first(&mut self, envelope: SealedEnvelope) {
        self.requested.push_back(envelope);
    }

    pub fn notice(&mut self, notice: LinkNotice) -> Transmission {
        self.window.record_sent(size_of_val(notice.ids()) as u64);
        Transmission::Packet(Packet::Notice(notice).into())
    }

    pub fn next_tick(&self) -> Option<Duration> {
        let backlog_ends = self.backlog.map(|(_, last)| last + BACKLOG_ENDS_AFTER);
        backlog_ends
            .into_iter()
            .chain(self.window.next_probe())
            .min()
    }
}
