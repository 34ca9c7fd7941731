//! Publishes, receives and forwards attestations.

use super::Task;
use crate::{
    delivery::{DeliveryId, PublishOutcome, Verdict},
    gossip::{SUFFIX, topic},
    metrics::{add, add_bytes},
    peer::Peer,
};
use libp2p::{
    PeerId,
    gossipsub::{self, MessageAcceptance, MessageId, PublishError},
};
use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

/// The minimum interval between log lines about messages that slow peers have missed.
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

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
    pub(super) fn publish(&mut self, mut data: Vec<u8>) -> PublishOutcome {
        data.extend(SUFFIX);
        let gossipsub = &mut self.swarm.behaviour_mut().gossip.inner;
        match gossipsub.publish(topic(&self.chain), data) {
            Ok(_) => PublishOutcome::Sent,
            Err(PublishError::Duplicate) => PublishOutcome::Duplicate,
            Err(PublishError::NoPeersSubscribedToTopic) => PublishOutcome::NoPeers,
            Err(PublishError::AllQueuesFull(_)) => PublishOutcome::Dropped,
            Err(error) => {
                tracing::error!(%error, "cannot publish an attestation");
                PublishOutcome::Dropped
            }
        }
    }

    pub(super) fn on_gossip(&mut self, event: gossipsub::Event) {
        match event {
            gossipsub::Event::Message {
                propagation_source: source,
                message_id,
                message,
            } => {
                let mut data = message.data;
                // The topic's filter accepts no message without the suffix.
                data.truncate(data.len().saturating_sub(SUFFIX.len()));
                let id = DeliveryId::attestation(&message_id, data.len());
                if !id.is_some_and(|id| self.deliver(source, id, data)) {
                    add(&self.shared.counters.messages_dropped, 1);
                    self.judge_gossip(&message_id, &source, Verdict::Ignore, &[]);
                }
            }
            // Subscriptions to other topics are filtered out.
            gossipsub::Event::Subscribed { peer_id, .. } => self.on_subscribed(peer_id),
            gossipsub::Event::SlowPeer {
                peer_id,
                failed_messages,
            } => {
                let missed = failed_messages.priority + failed_messages.non_priority;
                add_bytes(&self.shared.counters.messages_missed, missed);
                self.slow_peers.count(peer_id, missed);
            }
            gossipsub::Event::GossipsubNotSupported { peer_id } => {
                tracing::debug!(peer = %peer_id, "a peer does not support gossip");
            }
            gossipsub::Event::Unsubscribed { .. } => {}
        }
    }

    /// Forwards an accepted message to the mesh, and to the `named` peers.
    pub(super) fn judge_gossip(
        &mut self,
        message: &MessageId,
        from: &PeerId,
        verdict: Verdict,
        named: &[Peer],
    ) {
        let acceptance = match verdict {
            Verdict::Accept => MessageAcceptance::Accept,
            Verdict::Keep | Verdict::Ignore => MessageAcceptance::Ignore,
            Verdict::Reject => MessageAcceptance::Reject,
        };
        // The peers are explicit ones only for this message: gossipsub keeps explicit peers out of
        // its mesh, and they would then forward nothing to this node.
        let gossipsub = &mut self.swarm.behaviour_mut().gossip.inner;
        for peer in named {
            gossipsub.add_explicit_peer(&peer.id());
        }
        gossipsub.report_message_validation_result(message, from, acceptance);
        for peer in named {
            gossipsub.remove_explicit_peer(&peer.id());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
