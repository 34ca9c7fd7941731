//! Publishes and receives gossip, and processes the node's verdicts.

use super::Task;
use crate::{
    config::Limits,
    direct::DirectEvent,
    event::Event,
    faults::Fault,
    gossip::{Channel, Delivery, DeliveryId, EDITION_BYTES, PublishOutcome, Verdict},
    metrics::{add, add_bytes},
    peer::Peer,
};
use libp2p::{
    PeerId,
    gossipsub::{self, MessageAcceptance, PublishError},
};
use std::{
    collections::HashMap,
    time::{Duration, Instant},
};
use tokio::sync::oneshot;

/// The burst size, as seconds of the allowed rate. As many messages again are ignored. Beyond that the peer is
/// flooding.
const BURST_SECONDS: f64 = 2.0;
/// The minimum interval between log lines about messages that slow peers have missed.
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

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
            per_second: f64::from(limits.gossip_per_second_max),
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

/// Counts the messages that slow peers have missed, for an occasional summary in the log. With a line for each message,
/// a peer that never reads could fill the disk.
#[derive(Default)]
pub(super) struct SlowPeers {
    missed: HashMap<PeerId, usize>,
    reported: Option<Instant>,
}

impl SlowPeers {
    fn count(&mut self, peer: PeerId, missed: usize) {
        *self.missed.entry(peer).or_default() += missed;
    }

    /// Writes the summary if there is something to report and the last one is old enough. Returns the reported numbers
    /// of peers and messages.
    pub(super) fn report(&mut self, now: Instant) -> Option<(usize, usize)> {
        let is_recent = |at| now.saturating_duration_since(at) < REPORT_INTERVAL;
        if self.missed.is_empty() || self.reported.is_some_and(is_recent) {
            return None;
        }
        self.reported = Some(now);
        let (peers, messages) = (self.missed.len(), self.missed.values().sum());
        self.missed.clear();
        tracing::warn!(peers, messages, "slow peers have missed messages");
        Some((peers, messages))
    }
}

impl Task {
    pub(super) fn publish(
        &mut self,
        channel: Channel,
        data: Vec<u8>,
        to: Option<Vec<Peer>>,
        done: oneshot::Sender<PublishOutcome>,
    ) {
        let bytes = data.len();
        let topic = self.topics.iter().find(|(_, c)| **c == channel);
        let Some(topic) = topic.map(|(topic, _)| topic.clone()) else {
            return;
        };
        let audience: Vec<PeerId> = match to {
            Some(peers) => peers.iter().map(Peer::id).collect(),
            None => self.swarm.connected_peers().copied().collect(),
        };
        let published = self.with_audience(channel, &audience, |g| g.publish(topic, data));
        let outcome = match published {
            Ok(_) => PublishOutcome::Sent,
            Err(PublishError::Duplicate) => PublishOutcome::Duplicate,
            Err(PublishError::NoPeersSubscribedToTopic) => PublishOutcome::NoPeers,
            Err(PublishError::AllQueuesFull(_)) => PublishOutcome::Dropped,
            Err(error) => {
                tracing::error!(%channel, %error, "cannot publish a message");
                PublishOutcome::Dropped
            }
        };
        let counters = &self.shared.counters;
        match outcome {
            PublishOutcome::Sent => self.flow.backlogs.gossiped(bytes),
            PublishOutcome::NoPeers => add(&counters.gossip_without_peers, 1),
            PublishOutcome::Duplicate | PublishOutcome::Dropped => {}
        }
        // The publisher may not wait for the result.
        let _ = done.send(outcome);
    }

    pub(super) fn on_gossip(&mut self, event: gossipsub::Event) {
        match event {
            gossipsub::Event::Message {
                propagation_source,
                message_id,
                message,
            } => {
                // The message filter accepts no other topics.
                let Some(channel) = self.topics.get(&message.topic).copied() else {
                    return;
                };
                let id = DeliveryId::new(&message_id, channel, message.data.len());
                if !id.is_some_and(|id| self.deliver(propagation_source, id, message.data)) {
                    add(&self.shared.counters.gossip_dropped, 1);
                    self.gossipsub(channel).report_message_validation_result(
                        &message_id,
                        &propagation_source,
                        MessageAcceptance::Ignore,
                    );
                }
            }
            gossipsub::Event::Subscribed { peer_id, topic } => {
                if let Some(channel) = self.topics.get(&topic) {
                    self.on_subscribed(peer_id, *channel);
                }
            }
            gossipsub::Event::SlowPeer {
                peer_id,
                failed_messages,
            } => {
                let missed = failed_messages.priority + failed_messages.non_priority;
                add_bytes(&self.shared.counters.gossip_slow_peer, missed);
                self.slow_peers.count(peer_id, missed);
            }
            gossipsub::Event::GossipsubNotSupported { peer_id } => {
                tracing::debug!(peer = %peer_id, "a peer does not support gossip");
            }
            gossipsub::Event::Unsubscribed { .. } => {}
        }
    }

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
        let pace = self.rates.count(source, Instant::now());
        if pace == MessageRate::Flood {
            self.penalize(source, Fault::Flood);
        }
        pace
    }

    fn deliver_direct(&mut self, source: PeerId, channel: Channel, data: Vec<u8>) {
        if !self.deliver(source, DeliveryId::direct(channel, data.len()), data) {
            add(&self.shared.counters.gossip_dropped, 1);
        }
    }

    /// Passes a message to the node. Returns false if the message must be dropped.
    fn deliver(&mut self, source: PeerId, id: DeliveryId, mut data: Vec<u8>) -> bool {
        add(&self.shared.counters.gossip_in_messages, 1);
        if self.drops_messages_from(&source) || self.count_frame(source) != MessageRate::Fine {
            return false;
        }
        let Some(from) = self.announce(source) else {
            return false;
        };
        let channel = id.channel;
        if !id.is_direct() {
            // The message filter accepts no shorter messages.
            data.truncate(data.len().saturating_sub(EDITION_BYTES));
        }
        let is_preferred = self.dialing.is_preferred(&source);
        let permit = self
            .gossip_limiter
            .acquire(channel, from, is_preferred, data.len());
        let Some(permit) = permit else {
            return false;
        };
        let gossip = Delivery {
            channel,
            from,
            id,
            data,
            permit,
        };
        self.send_event(Event::Delivered(gossip))
    }

    /// Reads more slowly from a stranger that keeps sending what the node does not use.
    pub(super) fn count_useless(&self, peer: PeerId, bytes: usize) {
        if !self.dialing.is_preferred(&peer) {
            self.flow.throttle.count(peer, bytes);
        }
    }

    pub(super) fn on_verdict(&mut self, id: DeliveryId, from: Peer, verdict: Verdict, to: &[Peer]) {
        let acceptance = match verdict {
            Verdict::Accept => MessageAcceptance::Accept,
            Verdict::Keep | Verdict::Ignore => MessageAcceptance::Ignore,
            Verdict::Reject => MessageAcceptance::Reject,
        };
        if let Some(message) = id.to_message_id() {
            let audience = match verdict {
                Verdict::Accept => self.audience_of_forwarded(id.channel, &from.id(), to),
                _ => Vec::new(),
            };
            self.with_audience(id.channel, &audience, |gossipsub| {
                gossipsub.report_message_validation_result(&message, &from.id(), acceptance)
            });
        }
        match verdict {
            Verdict::Accept => {
                if !id.is_direct() {
                    self.flow.backlogs.gossiped(id.bytes);
                }
                self.rates.refund(from.id());
            }
            Verdict::Keep => self.rates.refund(from.id()),
            Verdict::Ignore => {
                if id.channel == Channel::Transactions {
                    self.count_useless(from.id(), id.bytes);
                }
            }
            Verdict::Reject => {
                add(&self.shared.counters.gossip_rejected, 1);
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

    #[test]
    fn slow_peers_get_one_line_a_minute() {
        let (mut slow, now) = (SlowPeers::default(), Instant::now());
        let (one, other) = (PeerId::random(), PeerId::random());
        assert_eq!(slow.report(now), None, "nobody is slow");
        slow.count(one, 500);
        assert_eq!(slow.report(now), Some((1, 500)));
        for second in 1..60 {
            slow.count(one, 10);
            slow.count(other, 5);
            assert_eq!(slow.report(now + Duration::from_secs(second)), None);
        }
        assert_eq!(slow.report(now + REPORT_INTERVAL), Some((2, 59 * 15)));
        assert_eq!(
            slow.report(now + REPORT_INTERVAL * 2),
            None,
            "nothing is new"
        );
    }
}
