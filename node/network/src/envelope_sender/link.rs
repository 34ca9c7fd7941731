//! Sends the items of its feeds to one peer, oldest first and piece by piece, as its window allows.

use super::{
    GossipNotice, Transmission,
    flag::Flag,
    log::{FeedLog, LogEntry, LogItem, SealedEnvelope},
    plan::{FeedShare, LinkPriority, PlannedLink},
    window::Window,
};
use crate::{feed::FeedId, packet::Packet};
use ledger::{hash::Address, keys::PublicKey};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

/// A link has a backlog once data has waited this long, and until none has for the second time.
const BACKLOG_AFTER: Duration = Duration::from_millis(40);
const BACKLOG_ENDS_AFTER: Duration = Duration::from_secs(1);
/// Each announcement of a peer takes the replica's time. An honest one sends half as many.
const ANNOUNCEMENT_PAUSE: Duration = Duration::from_secs(1);
/// A relay repeats how much room it has each second, while its feed is active.
const ROOM_VALID_FOR: Duration = Duration::from_secs(3);

/// What all links share while they send.
pub(super) struct SendContext<'a> {
    pub logs: &'a BTreeMap<FeedId, FeedLog>,
    pub own_feed: FeedId,
    pub is_validator: bool,
    pub credit: u64,
    /// Whether adopted transactions have to wait, in the mempool or further upstream.
    pub holds_adopted: bool,
    /// The unacknowledged bytes of all links without a slot. `None` if they may send nothing.
    pub spare_in_flight: Option<u64>,
    pub probes: &'a mut u64,
    pub out: &'a mut Vec<(PublicKey, Transmission)>,
    pub now: Duration,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct PathCapacity {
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

#[derive(Debug)]
pub(super) struct PacedLink {
    pub key: PublicKey,
    pub address: Address,
    pub stream: u64,
    pub is_validator: bool,
    pub has_feeds: bool,
    pub is_downstream: bool,
    /// The highest priority of its feeds.
    pub priority: LinkPriority,
    pub window: Window,
    cursors: BTreeMap<FeedId, FeedCursor>,
    /// The number of the envelope that is partly sent, and how many of its bytes are.
    partial: Option<(u64, usize)>,
    /// The offset in this node's own feed that the peer has acknowledged.
    acknowledged: u64,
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
    pub(super) fn new(planned: &PlannedLink, now: Duration) -> Self {
        Self {
            key: planned.key,
            address: planned.address,
            stream: planned.stream,
            is_validator: false,
            has_feeds: false,
            is_downstream: false,
            priority: LinkPriority::Spare,
            window: Window::new(now),
            cursors: BTreeMap::new(),
            partial: None,
            acknowledged: 0,
            requested: VecDeque::new(),
            may_ask: false,
            announced_at: Duration::ZERO,
            next_announcement: now,
            paused: Flag::default(),
            asked_to_pause: Flag::default(),
            peer_backlog: Flag::default(),
            told_backlog: Flag::default(),
            waiting_since: None,
            backlog: None,
        }
    }

    /// Replaces the feeds. Announcements tell the peer what it has missed of a new one.
    pub(super) fn set_shares(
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
        self.priority = priorities.min().unwrap_or(LinkPriority::Spare);
    }

    pub(super) fn forget(&mut self, feeds: &[FeedId]) {
        self.cursors.retain(|feed, _| !feeds.contains(feed));
    }

    pub(super) fn priority_of(&self, feed: &FeedId) -> Option<LinkPriority> {
        Some(self.cursors.get(feed)?.priority)
    }

    pub(super) fn sets_pace(&self, now: Duration) -> bool {
        !self.paused.is_set() && !self.window.is_silent(now)
    }

    /// The offset up to which this link can use the node's own envelopes: one window on its way,
    /// and one that keeps the link busy while the replica executes a block.
    pub(super) const fn credit(&self) -> u64 {
        self.acknowledged + 2 * self.window.bytes()
    }

    /// What this link and those beyond the peer can take of a feed that this node relays.
    pub(super) fn relay_capacity(
        &self,
        feed: &FeedId,
        log: &FeedLog,
        now: Duration,
    ) -> PathCapacity {
        let next = self.cursors.get(feed).map_or(0, |cursor| cursor.next);
        let beyond = self.beyond(feed, now);
        PathCapacity {
            credit: beyond.credit.min(log.offset_of(next) + self.window.bytes()),
            bytes_per_second: beyond.bytes_per_second.min(self.window.rate(now)),
        }
    }

    /// What the links beyond the peer can take of a feed. It is unlimited unless the peer says so.
    pub(super) fn beyond(&self, feed: &FeedId, now: Duration) -> PathCapacity {
        let told = self.cursors.get(feed).and_then(|cursor| cursor.beyond);
        let valid = told.filter(|(_, at)| now < *at + ROOM_VALID_FOR);
        valid.map_or(PathCapacity::UNLIMITED, |(capacity, _)| capacity)
    }

    pub(super) fn set_beyond(&mut self, feed: &FeedId, capacity: PathCapacity, now: Duration) {
        if let Some(cursor) = self.cursors.get_mut(feed) {
            cursor.beyond = Some((capacity, now));
        }
    }

    /// Whether more than two windows wait for this link. Its own feed counts up to `credit`.
    pub(super) fn is_behind(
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

    pub(super) fn is_ready_for_announcement(&self) -> bool {
        !self.paused.is_set() && self.requested.is_empty()
    }

    pub(super) fn backlog_since(&self) -> Option<Duration> {
        self.backlog.map(|(began, _)| began)
    }

    /// How long data has kept waiting in the present backlog.
    pub(super) fn backlog_length(&self) -> Option<Duration> {
        self.backlog.map(|(began, last)| last - began)
    }

    pub(super) fn acknowledge(&mut self, probe: u64, is_behind: bool, now: Duration) {
        if let Some(offset) = self.window.acknowledge(probe, is_behind, now) {
            self.acknowledged = self.acknowledged.max(offset);
        }
    }

    pub(super) fn accepts_announcement(&mut self, now: Duration) -> bool {
        let is_due = now >= self.next_announcement;
        if is_due {
            self.next_announcement = now + ANNOUNCEMENT_PAUSE;
        }
        is_due
    }

    pub(super) fn send_first(&mut self, envelope: SealedEnvelope) {
        self.requested.push_back(envelope);
    }

    pub(super) fn notify(
        &mut self,
        notice: GossipNotice,
        out: &mut Vec<(PublicKey, Transmission)>,
    ) {
        self.window.record_sent(size_of_val(notice.ids()) as u64);
        out.push((
            self.key,
            Transmission::Packet(Packet::Notice(notice).into()),
        ));
    }

    pub(super) fn next_tick(&self) -> Option<Duration> {
        let backlog_ends = self.backlog.map(|(_, last)| last + BACKLOG_ENDS_AFTER);
        backlog_ends
            .into_iter()
            .chain(self.window.next_probe())
            .min()
    }

    /// Sends what the window allows.
    pub(super) fn send(&mut self, context: &mut SendContext<'_>) {
        let now = context.now;
        self.window.is_between_validators = self.is_validator && context.is_validator;
        self.window.review(now);
        self.paused.expire(now);
        self.peer_backlog.expire(now);
        self.skip_lost(context);
        loop {
            self.skip_known(context);
            if self.window.needs_probe(now) || self.blocks_shared_window(context) {
                *context.probes += 1;
                let offset = self.own_offset(context);
                self.window.record_probe(*context.probes, offset, now);
                let probe = Transmission::Probe(*context.probes);
                context.out.push((self.key, probe));
            }
            if !self.send_next(context) {
                break;
            }
        }
        let is_waiting = self
            .waiting(context.logs)
            .any(|(_, priority, _)| priority == self.priority);
        self.watch_backlog(is_waiting, context);
    }

    /// Whether other links may have to wait for bytes that no probe follows.
    fn blocks_shared_window(&self, context: &SendContext<'_>) -> bool {
        self.priority == LinkPriority::Spare
            && self.window.has_unprobed_bytes()
            && context.spare_in_flight >= Some(self.window.bytes() / 2)
    }

    /// Skips the items that have left their log, or all of them during a pause.
    fn skip_lost(&mut self, context: &SendContext<'_>) {
        for (feed, cursor) in &mut self.cursors {
            let Some(log) = context.logs.get(feed) else {
                continue;
            };
            let first = if self.paused.is_set() {
                log.next_index()
            } else {
                log.first_index()
            };
            if cursor.next < first {
                cursor.next = first;
                if *feed == context.own_feed {
                    self.acknowledged = log.offset_of(first);
                }
            }
        }
    }

    /// Skips what a validator has got from a follower itself. It only learns the position, with
    /// which it tells its own followers what to wait for.
    fn skip_known(&mut self, context: &mut SendContext<'_>) {
        let feed = context.own_feed;
        let cursor = self.cursors.get_mut(&feed).filter(|_| self.is_validator);
        let Some((cursor, log)) = cursor.zip(context.logs.get(&feed)) else {
            return;
        };
        let mut skipped = None;
        while let Some(entry) = log.get(cursor.next)
            && let Some(follower) = &entry.sent_by
            && !follower.unreached.contains(&self.address)
        {
            cursor.next += 1;
            skipped = Some(entry.position);
        }
        if let Some(position) = skipped.filter(|_| self.has_feeds) {
            let packet = Packet::Positions([(feed, position)].into());
            context
                .out
                .push((self.key, Transmission::Packet(packet.into())));
        }
    }

    /// The offset up to which this node's own feed is sent.
    fn own_offset(&self, context: &SendContext<'_>) -> u64 {
        let cursor = self.cursors.get(&context.own_feed);
        let Some((cursor, log)) = cursor.zip(context.logs.get(&context.own_feed)) else {
            return 0;
        };
        match log.get(cursor.next) {
            Some(entry) => entry
                .end
                .min(entry.start + self.sent_of(entry.number()) as u64),
            None => log.end(),
        }
    }

    fn sent_of(&self, number: u64) -> usize {
        let partial = self.partial.filter(|(partial, _)| *partial == number);
        partial.map_or(0, |(_, sent)| sent)
    }

    /// The next item of each feed that has one.
    fn waiting<'l>(
        &self,
        logs: &'l BTreeMap<FeedId, FeedLog>,
    ) -> impl Iterator<Item = (FeedId, LinkPriority, &'l LogEntry)> {
        self.cursors.iter().filter_map(|(feed, cursor)| {
            Some((*feed, cursor.priority, logs.get(feed)?.get(cursor.next)?))
        })
    }

    /// Returns whether there was something that may be sent.
    fn send_next(&mut self, context: &mut SendContext<'_>) -> bool {
        let may_send =
            |priority| priority != LinkPriority::Spare || context.spare_in_flight.is_some();
        // The pieces of two envelopes never alternate.
        let next = self
            .waiting(context.logs)
            .filter(|(_, priority, _)| may_send(*priority))
            .min_by_key(|(.., entry)| (self.sent_of(entry.number()) == 0, entry.number()));
        let has_begun = next.is_some_and(|(.., entry)| self.sent_of(entry.number()) > 0);
        if let Some(envelope) = self.requested.front().filter(|_| !has_begun).cloned() {
            let is_complete = self.send_piece(&envelope, false, context);
            if is_complete == Some(true) {
                self.requested.pop_front();
            }
            return is_complete.is_some();
        }
        let Some((feed, _, entry)) = next else {
            return false;
        };
        let is_complete = match &entry.item {
            LogItem::Envelope(envelope) => {
                // A fast peer would propose the transactions long before a quorum has them.
                let is_early =
                    feed == context.own_feed && self.is_validator && entry.end > context.credit;
                self.send_piece(envelope, is_early, context)
            }
            LogItem::Block { packet, .. } => {
                self.admit(entry.end - entry.start, context).then(|| {
                    let block = Transmission::Packet(Arc::clone(packet));
                    context.out.push((self.key, block));
                    true
                })
            }
        };
        if let Some(cursor) = self.cursors.get_mut(&feed) {
            cursor.next += u64::from(is_complete == Some(true));
        }
        is_complete.is_some()
    }

    /// Returns whether the envelope is complete, or `None` if no piece may be sent.
    fn send_piece(
        &mut self,
        envelope: &SealedEnvelope,
        holds_last: bool,
        context: &mut SendContext<'_>,
    ) -> Option<bool> {
        let from = self.sent_of(envelope.number);
        let step = usize::try_from(self.window.step_bytes()).unwrap_or(usize::MAX);
        let is_last = envelope.bytes.len() - from <= step + step / 2;
        let to = if is_last {
            envelope.bytes.len()
        } else {
            from + step
        };
        if is_last && holds_last || !self.admit((to - from) as u64, context) {
            return None;
        }
        let piece = Transmission::Piece {
            number: envelope.number,
            envelope: Arc::clone(&envelope.bytes),
            range: from..to,
        };
        context.out.push((self.key, piece));
        self.partial = (!is_last).then_some((envelope.number, to));
        Some(is_last)
    }

    /// Counts bytes as sent, unless the window is full.
    fn admit(&mut self, bytes: u64, context: &mut SendContext<'_>) -> bool {
        let shares_window = self.priority == LinkPriority::Spare;
        let shared = context.spare_in_flight.as_mut().filter(|_| shares_window);
        let in_flight = shared.as_deref().copied().unwrap_or(0);
        let is_open = self.window.admits_more(in_flight, context.now);
        if is_open {
            self.window.record_sent(bytes);
            shared.into_iter().for_each(|shared| *shared += bytes);
        }
        is_open
    }

    /// Tells the peer when a backlog begins and ends.
    fn watch_backlog(&mut self, is_waiting: bool, context: &mut SendContext<'_>) {
        let now = context.now;
        self.waiting_since = is_waiting.then(|| self.waiting_since.unwrap_or(now));
        self.backlog = match (self.backlog, self.waiting_since) {
            (Some((began, _)), Some(_)) => Some((began, now)),
            (Some((_, last)), None) if now >= last + BACKLOG_ENDS_AFTER => None,
            (None, Some(since)) if now >= since + BACKLOG_AFTER => Some((since, now)),
            (unchanged, _) => unchanged,
        };
        // An upstream must not get its own notice back.
        let is_upstream = self.priority_of(&context.own_feed).is_some() && !context.is_validator;
        let holds_adopted = context.holds_adopted && self.is_downstream && !is_upstream;
        let has_backlog = self.backlog.is_some() || holds_adopted;
        if self.told_backlog.take_notice(has_backlog, now) {
            self.notify(GossipNotice::Backlog(has_backlog), context.out);
        }
    }
}
