//! Passes the messages of peers to the node at a limited rate, and processes its verdicts.

use super::Task;
use crate::{
    config::Limits,
    delivery::{Channel, Delivery, DeliveryId, Verdict},
    direct::DirectEvent,
    event::Event,
    faults::Fault,
    metrics::add,
    peer::Peer,
};
use libp2p::PeerId;
use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

/// The burst size, as seconds of the allowed rate. As many messages again are ignored. Beyond that the peer is
/// flooding.
const BURST_SECONDS: f64 = 2.0;

/// Limits the rate of messages from each peer. Messages that the node accepts do not count: an honest peer forwards all
/// valid messages, whoever sent them, and must not be blocked for it.
pub(super) struct Rates {
    per_second: f64,
    buckets: HashMap<PeerId, Bucket>,
}

struct Bucket {
    tokens: f64,
    filled: Instant,
}

#[derive(Debug, PartialEq, Eq)]
enum MessageRate {
    Fine,
    TooFast,
    Flood,
}

impl Rates {
    pub(super) fn new(limits: &Limits) -> Self {
        Self {
            per_second: f64::from(limits.messages_per_second_max),
            buckets: HashMap::new(),
        }
    }

    fn count(&mut self, peer: PeerId, now: Instant) -> MessageRate {
        let full = self.per_second * BURST_SECONDS;
        let bucket = self.buckets.entry(peer).or_insert(Bucket {
            tokens: full,
            filled: now,
        });
        let passed = now.saturating_duration_since(bucket.filled).as_secs_f64();
        bucket.filled = now;
        bucket.tokens = (bucket.tokens + passed * self.per_second).min(full) - 1.0;
        if bucket.tokens >= 0.0 {
            MessageRate::Fine
        } else if bucket.tokens > -full {
            MessageRate::TooFast
        } else {
            MessageRate::Flood
        }
    }

    /// Returns the token of an accepted message.
    fn refund(&mut self, peer: PeerId) {
        let full = self.per_second * BURST_SECONDS;
        if let Some(bucket) = self.buckets.get_mut(&peer) {
            bucket.tokens = (bucket.tokens + 1.0).min(full);
        }
    }

    /// Removes buckets that are full again.
    pub(super) fn remove_idle(&mut self, now: Instant) {
        let full_after = Duration::from_secs_f64(2.0 * BURST_SECONDS);
        self.buckets
            .retain(|_, bucket| now.saturating_duration_since(bucket.filled) < full_after);
    }
}

impl Task {
    pub(super) fn on_direct(&mut self, event: DirectEvent) {
        match event {
            DirectEvent::Message(source, data) => {
                self.deliver_direct(source, Channel::Consensus, data);
            }
            DirectEvent::Envelope(source, data) => {
                self.deliver_direct(source, Channel::Transactions, data);
            }
            DirectEvent::Acknowledged(source, probe) => {
                // The queue of events must keep room for the others. A lost one is probed again.
                let has_room = self.events.capacity() > self.events.max_capacity() / 2;
                if self.count_frame(source) == MessageRate::Fine
                    && has_room
                    && let Some(peer) = self.announce(source)
                {
                    self.send_event(Event::Acknowledged { peer, probe });
                }
            }
            DirectEvent::Handled(source) => {
                self.count_frame(source);
            }
            DirectEvent::SharedKey(source) => {
                self.count_frame(source);
                self.on_shared_key(source);
            }
            DirectEvent::Malformed(source) => self.penalize(source, Fault::Malformed),
            DirectEvent::Changed(source) => {
                self.count_frame(source);
                self.update_links();
            }
        }
    }

    /// Counts something that a peer has sent against its rate, and penalizes a flood.
    fn count_frame(&mut self, source: PeerId) -> MessageRate {
        let rate = self.rates.count(source, Instant::now());
        if rate == MessageRate::Flood {
            self.penalize(source, Fault::Flood);
        }
        rate
    }

    fn deliver_direct(&mut self, source: PeerId, channel: Channel, data: Vec<u8>) {
        if !self.deliver(source, DeliveryId::direct(channel, data.len()), data) {
            add(&self.shared.counters.messages_dropped, 1);
        }
    }

    /// Passes a message to the node. Returns false if the message must be dropped.
    pub(super) fn deliver(&mut self, source: PeerId, id: DeliveryId, data: Vec<u8>) -> bool {
        add(&self.shared.counters.messages_in, 1);
        if self.drops_messages_from(&source) || self.count_frame(source) != MessageRate::Fine {
            return false;
        }
        let Some(from) = self.announce(source) else {
            return false;
        };
        let channel = id.channel;
        let is_preferred = self.dialing.is_preferred(&source);
        let permit = self
            .delivery_limiter
            .acquire(channel, from, is_preferred, data.len());
        let Some(permit) = permit else {
            return false;
        };
        let delivery = Delivery {
            channel,
            from,
            id,
            data,
            permit,
        };
        self.send_event(Event::Delivered(delivery))
    }

    /// Reads more slowly from a stranger that keeps sending what the node does not use.
    pub(super) fn count_useless(&self, peer: PeerId, bytes: usize) {
        if !self.dialing.is_preferred(&peer) {
            self.flow.throttle.count(peer, bytes);
        }
    }

    pub(super) fn on_verdict(&mut self, id: DeliveryId, from: Peer, verdict: Verdict, to: &[Peer]) {
        if let Some(message) = id.to_message_id() {
            self.judge_gossip(&message, &from.id(), verdict, to);
        }
        match verdict {
            Verdict::Accept | Verdict::Keep => self.rates.refund(from.id()),
            Verdict::Ignore => {
                if id.channel == Channel::Transactions {
                    self.count_useless(from.id(), id.bytes);
                }
            }
            Verdict::Reject => {
                add(&self.shared.counters.messages_rejected, 1);
                self.penalize(from.id(), Fault::Rejected);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fast_peer_is_ignored_and_a_flood_is_reported() {
        let mut rates = Rates::new(&Limits::default());
        let (peer, now) = (PeerId::random(), Instant::now());
        let mut count = |n: usize, now| {
            let mut last = MessageRate::Fine;
            for _ in 0..n {
                last = rates.count(peer, now);
            }
            last
        };
        assert_eq!(count(20_000, now), MessageRate::Fine, "a burst");
        assert_eq!(count(1, now), MessageRate::TooFast);
        let later = now + Duration::from_secs(1);
        assert_eq!(count(9_999, later), MessageRate::Fine, "a second's worth");
        assert_eq!(count(19_999, later), MessageRate::TooFast);
        assert_eq!(count(2, later), MessageRate::Flood);
        let other = rates.count(PeerId::random(), later);
        assert_eq!(other, MessageRate::Fine, "other peers are not affected");
        rates.remove_idle(later + Duration::from_secs(10));
        assert!(rates.buckets.is_empty());
    }

    #[test]
    fn accepted_messages_do_not_count_against_their_forwarder() {
        let mut rates = Rates::new(&Limits::default());
        let (peer, now) = (PeerId::random(), Instant::now());
        for _ in 0..100_000 {
            assert_eq!(rates.count(peer, now), MessageRate::Fine);
            rates.refund(peer);
        }
    }
}
