//! Chooses what a link sends next, and admits it to the link's window or the shared one.

use super::{
    ANSWER_BYTES, BACKLOG_AFTER, BACKLOG_ENDS_AFTER, FeedLog, LinkPriority, LogItem, PacedLink,
    Receiver, SealedEnvelope, SendContext, Transmission, log::LogEntry,
};
use crate::{feed::FeedId, packet::Packet};
use replica::message::LinkNotice;
use std::{collections::BTreeMap, ops::Range, sync::Arc, time::Duration};

impl PacedLink {
    /// Sends what the window allows.
    pub fn send(&mut self, receiver: &Receiver, context: &mut SendContext<'_>) {
        let now = context.now;
        self.window.review(now);
        self.paused.expire(now);
        self.peer_backlog.expire(now);
        self.skip_lost(context);
        self.give_turns(context);
        loop {
            self.skip_known(receiver, context);
            let wants_probe = std::mem::take(&mut self.wants_probe);
            if wants_probe || self.window.needs_probe(now) {
                *context.probes += 1;
                let offset = self.own_offset(context);
                self.window.record_probe(*context.probes, offset, now);
                let probe = Transmission::Probe(*context.probes);
                context.out.push((receiver.key, probe));
            }
            if !self.send_next(receiver, context) {
                break;
            }
        }
        let is_waiting = self
            .waiting(context.logs)
            .any(|(_, priority, _)| priority == self.priority);
        self.watch_backlog(is_waiting, now);
        let has_backlog = self.backlog.is_some() || receiver.has_waiting_transactions;
        if self.told_backlog.take_notice(has_backlog, now) {
            let notice = self.notice(LinkNotice::Backlog(has_backlog));
            context.out.push((receiver.key, notice));
        }
    }

    /// Answers go before the feeds, because the peer cannot continue without them.
    fn give_turns(&mut self, context: &mut SendContext<'_>) {
        let waiting = self.answers.iter().filter(|(_, answer)| !answer.has_turn);
        for (ticket, is_for_joining) in
            Vec::from_iter(waiting.map(|(ticket, one)| (*ticket, one.is_for_joining)))
        {
            if !self.admit(ANSWER_BYTES, self.is_shared(is_for_joining), context) {
                continue;
            }
            self.answers
                .entry(ticket)
                .and_modify(|answer| answer.has_turn = true);
            let bytes_max = if context.is_idle {
                u64::MAX
            } else {
                ANSWER_BYTES.max(self.window.bytes())
            };
            context.turns.push((ticket, bytes_max));
        }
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
    fn skip_known(&mut self, receiver: &Receiver, context: &mut SendContext<'_>) {
        let feed = context.own_feed;
        let cursor = self
            .cursors
            .get_mut(&feed)
            .filter(|_| receiver.is_validator);
        let Some((cursor, log)) = cursor.zip(context.logs.get(&feed)) else {
            return;
        };
        let mut skipped = None;
        while let Some(entry) = log.get(cursor.next)
            && let Some(follower) = &entry.sent_by
            && !follower.unreached.contains(&receiver.address)
        {
            cursor.next += 1;
            skipped = Some(entry.position);
        }
        if let Some(position) = skipped {
            let packet = Packet::Positions([(feed, position)].into());
            context
                .out
                .push((receiver.key, Transmission::Packet(packet.into())));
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
    fn send_next(&mut self, receiver: &Receiver, context: &mut SendContext<'_>) -> bool {
        let may_send =
            |priority| priority != LinkPriority::Spare || context.spare_in_flight.is_some();
        // The pieces of two envelopes never alternate.
        let next = self
            .waiting(context.logs)
            .filter(|(_, priority, _)| may_send(*priority))
            .min_by_key(|(.., entry)| (self.sent_of(entry.number()) == 0, entry.number()));
        let has_begun = next.is_some_and(|(.., entry)| self.sent_of(entry.number()) > 0);
        if let Some(envelope) = self.requested.front().filter(|_| !has_begun).cloned() {
            let range = self.next_piece(&envelope);
            if !self.admit_and_count(range.len() as u64, context) {
                return false;
            }
            if range.end == envelope.bytes.len() {
                self.requested.pop_front();
            }
            let piece = self.piece(&envelope, range);
            context.out.push((receiver.key, piece));
            return true;
        }
        let Some((feed, _, entry)) = next else {
            return false;
        };
        let is_own = feed == context.own_feed;
        let transmission = match &entry.item {
            LogItem::Envelope(envelope) => {
                let range = self.next_piece(envelope);
                // A fast peer would propose the transactions long before a quorum has them.
                let is_early = is_own
                    && receiver.is_validator
                    && entry.end > context.credit
                    && range.end == envelope.bytes.len();
                if is_early || !self.admit_and_count(range.len() as u64, context) {
                    return false;
                }
                self.piece(envelope, range)
            }
            LogItem::Block { packet, .. } => {
                if !self.admit_and_count(entry.end - entry.start, context) {
                    return false;
                }
                Transmission::Packet(Arc::clone(packet))
            }
        };
        context.out.push((receiver.key, transmission));
        let is_complete = self.sent_of(entry.number()) == 0;
        if let Some(cursor) = self.cursors.get_mut(&feed) {
            cursor.next += u64::from(is_complete);
        }
        true
    }

    fn next_piece(&self, envelope: &SealedEnvelope) -> Range<usize> {
        let from = self.sent_of(envelope.number);
        let step = usize::try_from(self.window.step_bytes()).unwrap_or(usize::MAX);
        if envelope.bytes.len() - from <= step + step / 2 {
            from..envelope.bytes.len()
        } else {
            from..from + step
        }
    }

    fn piece(&mut self, envelope: &SealedEnvelope, range: Range<usize>) -> Transmission {
        self.partial = (range.end < envelope.bytes.len()).then_some((envelope.number, range.end));
        Transmission::Piece {
            number: envelope.number,
            envelope: Arc::clone(&envelope.bytes),
            range,
        }
    }

    /// Whether the window has room. If it is the shared one, the bytes then occupy it.
    fn admit(&mut self, bytes: u64, is_shared: bool, context: &mut SendContext<'_>) -> bool {
        let (reserved, now) = (self.reserved_bytes(), context.now);
        let has_own_room = self.window.admits_more(reserved, 0, now);
        if !is_shared || !has_own_room {
            return has_own_room;
        }
        let Some(shared) = context
            .spare_in_flight
            .as_mut()
            .filter(|_| !context.has_waiting_link)
        else {
            return false;
        };
        if !self.window.admits_more(reserved, *shared, now) {
            context.has_waiting_link = true;
            return false;
        }
        *shared += bytes;
        self.occupy_shared_window(bytes, now);
        true
    }

    fn admit_and_count(&mut self, bytes: u64, context: &mut SendContext<'_>) -> bool {
        let is_admitted = self.admit(bytes, self.priority == LinkPriority::Spare, context);
        if is_admitted {
            self.window.record_sent(bytes);
        }
        is_admitted
    }

    fn watch_backlog(&mut self, is_waiting: bool, now: Duration) {
        self.waiting_since = is_waiting.then(|| self.waiting_since.unwrap_or(now));
        self.backlog = match (self.backlog, self.waiting_since) {
            (Some((began, _)), Some(_)) => Some((began, now)),
            (Some((_, last)), None) if now >= last + BACKLOG_ENDS_AFTER => None,
            (None, Some(since)) if now >= since + BACKLOG_AFTER => Some((since, now)),
            (unchanged, _) => unchanged,
        };
    }
}
