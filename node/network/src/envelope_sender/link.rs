//! Sends envelopes to one peer, piece by piece, as its window allows.

use super::{
    GossipNotice, Transmission,
    flag::Flag,
    log::{EnvelopeLog, SealedEnvelope},
    window::Window,
};
use ledger::{hash::Address, keys::PublicKey};
use std::{collections::VecDeque, sync::Arc, time::Duration};

/// A link has a backlog once data has waited this long, and until none has for the second time.
const BACKLOG_AFTER: Duration = Duration::from_millis(40);
const BACKLOG_ENDS_AFTER: Duration = Duration::from_secs(1);
/// Each announcement of a peer takes the replica's time. An honest one sends half as many.
const ANNOUNCEMENT_PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct PacedLink {
    pub key: PublicKey,
    pub address: Address,
    pub stream: u64,
    pub window: Window,
    /// The position before the first envelope that is not completely sent.
    next: u64,
    /// The envelope that is partly sent, and how many of its bytes are.
    partial: Option<(SealedEnvelope, usize)>,
    /// The position that the peer has acknowledged.
    acknowledged: u64,
    /// Envelopes that the peer has asked for. They go first.
    requested: VecDeque<SealedEnvelope>,
    /// Whether the peer may ask for transactions, which it may once for each announcement.
    pub may_ask: bool,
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
    /// A new stream begins at the end of the log. Announcements tell the peer what it has missed.
    pub(super) fn new(key: PublicKey, stream: u64, log: &EnvelopeLog, now: Duration) -> Self {
        Self {
            key,
            address: key.address(),
            stream,
            window: Window::new(now),
            next: log.end(),
            partial: None,
            acknowledged: log.end(),
            requested: VecDeque::new(),
            may_ask: false,
            next_announcement: now,
            paused: Flag::default(),
            asked_to_pause: Flag::default(),
            peer_backlog: Flag::default(),
            told_backlog: Flag::default(),
            waiting_since: None,
            backlog: None,
        }
    }

    pub(super) const fn next(&self) -> u64 {
        self.next
    }

    pub(super) fn sets_pace(&self, now: Duration) -> bool {
        !self.paused.is_set() && !self.window.is_silent(now)
    }

    /// The position up to which this link can use envelopes: one window on its way, and one that
    /// keeps the link busy while the replica executes a block.
    pub(super) const fn credit(&self) -> u64 {
        self.acknowledged + 2 * self.window.bytes()
    }

    const fn is_behind(&self, log: &EnvelopeLog, credit: u64) -> bool {
        let released = if log.end() < credit {
            log.end()
        } else {
            credit
        };
        released > self.credit() + self.window.bytes()
    }

    /// Whether all envelopes but the very newest are on their way.
    pub(super) fn keeps_up(&self, log: &EnvelopeLog) -> bool {
        !self.paused.is_set() && self.requested.is_empty() && !self.is_behind(log, u64::MAX)
    }

    pub(super) fn backlog_since(&self) -> Option<Duration> {
        self.backlog.map(|(began, _)| began)
    }

    pub(super) fn acknowledge(
        &mut self,
        probe: u64,
        log: &EnvelopeLog,
        credit: u64,
        now: Duration,
    ) {
        let is_behind = self.is_behind(log, credit);
        if let Some(position) = self.window.acknowledge(probe, is_behind, now) {
            self.acknowledged = self.acknowledged.max(position);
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
        out.push((self.key, Transmission::Notice(notice)));
    }

    pub(super) fn next_tick(&self) -> Option<Duration> {
        let backlog_ends = self.backlog.map(|(_, last)| last + BACKLOG_ENDS_AFTER);
        backlog_ends
            .into_iter()
            .chain(self.window.next_probe())
            .min()
    }

    /// Sends what the window allows. `probes` counts those of all links.
    pub(super) fn send(
        &mut self,
        log: &EnvelopeLog,
        credit: u64,
        probes: &mut u64,
        now: Duration,
        out: &mut Vec<(PublicKey, Transmission)>,
    ) {
        self.window.review(now);
        self.paused.expire(now);
        self.peer_backlog.expire(now);
        self.skip_to(if self.paused.is_set() {
            log.end()
        } else {
            log.start()
        });
        loop {
            if self.window.needs_probe(now) {
                *probes += 1;
                self.window.record_probe(*probes, self.position(log), now);
                out.push((self.key, Transmission::Probe(*probes)));
            }
            if !self.send_piece(log, credit, now, out) {
                break;
            }
        }
        self.watch_backlog(self.next < log.end(), now, out);
    }

    fn skip_to(&mut self, position: u64) {
        if self.next < position {
            (self.next, self.acknowledged) = (position, position);
            self.partial = self.partial.take().filter(|_| self.sends_requested());
        }
    }

    /// Whether the next piece is of a requested envelope. Pieces of two envelopes never alternate.
    fn sends_requested(&self) -> bool {
        self.requested.front().is_some_and(|first| {
            let mut partial = self.partial.iter();
            partial.all(|(envelope, _)| envelope.number == first.number)
        })
    }

    /// The position up to which the log is sent.
    fn position(&self, log: &EnvelopeLog) -> u64 {
        match (&self.partial, log.after(self.next)) {
            (Some((envelope, sent)), Some(entry)) if envelope.number == entry.envelope.number => {
                entry.end.min(entry.start + *sent as u64)
            }
            _ => self.next,
        }
    }

    /// Returns whether there was a piece that may be sent.
    fn send_piece(
        &mut self,
        log: &EnvelopeLog,
        credit: u64,
        now: Duration,
        out: &mut Vec<(PublicKey, Transmission)>,
    ) -> bool {
        let requested = self.requested.front().filter(|_| self.sends_requested());
        let (envelope, log_end) = match (requested, log.after(self.next)) {
            (Some(envelope), _) => (envelope.clone(), None),
            (None, Some(entry)) => (entry.envelope.clone(), Some(entry.end)),
            (None, None) => return false,
        };
        let partial = self.partial.as_ref();
        let partial = partial.filter(|(partial, _)| partial.number == envelope.number);
        let from = partial.map_or(0, |(_, sent)| *sent);
        let step = usize::try_from(self.window.step_bytes()).unwrap_or(usize::MAX);
        let is_last = envelope.bytes.len() - from <= step + step / 2;
        // A fast peer would propose the transactions long before a quorum has them.
        let is_early = is_last && log_end.is_some_and(|end| end > credit);
        if is_early || !self.window.admits_more(now) {
            return false;
        }
        let to = if is_last {
            envelope.bytes.len()
        } else {
            from + step
        };
        self.window.record_sent((to - from) as u64);
        if !envelope.is_published {
            let piece = Transmission::Piece {
                number: envelope.number,
                envelope: Arc::clone(&envelope.bytes),
                range: from..to,
            };
            out.push((self.key, piece));
        }
        self.partial = (!is_last).then_some((envelope, to));
        match log_end {
            Some(end) if is_last => self.next = end,
            None if is_last => drop(self.requested.pop_front()),
            _ => {}
        }
        true
    }

    /// Tells the peer when a backlog begins and ends.
    fn watch_backlog(
        &mut self,
        is_waiting: bool,
        now: Duration,
        out: &mut Vec<(PublicKey, Transmission)>,
    ) {
        self.waiting_since = is_waiting.then(|| self.waiting_since.unwrap_or(now));
        self.backlog = match (self.backlog, self.waiting_since) {
            (Some((began, _)), Some(_)) => Some((began, now)),
            (Some((_, last)), None) if now >= last + BACKLOG_ENDS_AFTER => None,
            (None, Some(since)) if now >= since + BACKLOG_AFTER => Some((since, now)),
            (unchanged, _) => unchanged,
        };
        let has_backlog = self.backlog.is_some();
        if self.told_backlog.take_notice(has_backlog, now) {
            self.notify(GossipNotice::Backlog(has_backlog), out);
        }
    }
}
