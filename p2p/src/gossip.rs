//! Configures gossipsub, which spreads attestations on one topic.

use crate::{delivery::Channel, versions::chain_name};
use ledger::hash::ChainId;
use libp2p::gossipsub::{
    self, IdentTopic, MessageAuthenticity, MessageId, TopicHash, ValidationMode,
    WhitelistSubscriptionFilter,
};
use std::{io, time::Duration};

/// Follows the payload of every message.
pub(crate) const SUFFIX: [u8; 4] = [0; 4];
const DATA_BYTES_MAX: usize = Channel::Attestations.bytes_max() + SUFFIX.len();

/// A heartbeat repairs the mesh. Messages themselves are sent immediately.
const HEARTBEAT: Duration = Duration::from_secs(1);
/// The number of heartbeats for which messages are cached. Within this time verdicts are possible, and peers can
/// request messages that they have missed.
const HEARTBEATS_CACHED: usize = 6;
/// The number of heartbeats for which a message is announced to peers.
const HEARTBEATS_ANNOUNCED: usize = 3;
/// The most peers that get a forwarded message without being named. Strangers fill every slot.
const MESH_PEERS_MAX: usize = 8;
/// How long duplicates of a message are recognised. This is longer than messages are announced. It is shorter than
/// libp2p's default of a minute, because the ids of all messages of this time are kept in memory.
pub const DUPLICATE_CACHE_TIME: Duration = Duration::from_secs(15);
/// Extra space for gossipsub's own message format. Gossipsub compares its size limit with the read buffer, which may
/// also contain the start of the next message.
const SLACK_BYTES: usize = 64 << 10;
/// The maximum queue length for one peer, so one that never reads holds 2 MiB at most. When the
/// queue of a slow peer is full, the peer misses messages, but others are not delayed.
const QUEUE_MAX: usize = 512;
/// Messages expire after this time in the queue of a slow peer: first for messages of this node, then for forwarded
/// ones.
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(3);
const FORWARD_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum number of message ids that this node announces to a peer, or requests of it, at a
/// heartbeat. It bounds the messages that strangers can request.
const IDS_MAX: usize = 128;
/// The maximum number of messages that are accepted in one gossip frame. libp2p itself sends one.
const MESSAGES_PER_FRAME_MAX: usize = 512;

pub(crate) type Gossipsub = gossipsub::Behaviour<TopicFilter, WhitelistSubscriptionFilter>;

pub(crate) fn topic(chain: &ChainId) -> IdentTopic {
    IdentTopic::new(format!("{}/attestations", chain_name(chain)))
}

/// Computes gossipsub's id of a message: the hash of its topic and content. Sender and receivers compute it themselves,
/// so nobody can send a false id.
fn message_id(topic: &str, data: &[u8]) -> MessageId {
    let topic_bytes = topic.len() as u64;
    let digest = ledger::sha256::digest(&[
        b"tintype gossip",
        &topic_bytes.to_be_bytes(),
        topic.as_bytes(),
        data,
    ]);
    MessageId::new(&digest)
}

/// Drops invalid messages before gossipsub stores anything about them. Without this filter gossipsub would silently
/// store messages of unknown topics.
pub(crate) struct TopicFilter(TopicHash);

impl gossipsub::DataTransform for TopicFilter {
    fn inbound_transform(&self, raw: gossipsub::RawMessage) -> io::Result<gossipsub::Message> {
        // The suffix is not signed. With another one, a stranger could replay a message as a new one.
        if raw.topic != self.0 || raw.data.len() > DATA_BYTES_MAX || !raw.data.ends_with(&SUFFIX) {
            return Err(io::ErrorKind::InvalidData.into());
        }
        Ok(gossipsub::Message {
            source: raw.source,
            data: raw.data,
            sequence_number: raw.sequence_number,
            topic: raw.topic,
        })
    }

    fn outbound_transform(&self, _: &TopicHash, data: Vec<u8>) -> io::Result<Vec<u8>> {
        Ok(data)
    }
}

pub(crate) fn gossipsub(chain: &ChainId, subscribes: bool) -> Result<Gossipsub, String> {
    let config = gossipsub::ConfigBuilder::default()
        .validation_mode(ValidationMode::Anonymous)
        .validate_messages()
        .message_id_fn(|message| message_id(message.topic.as_str(), &message.data))
        .heartbeat_initial_delay(Duration::from_millis(100))
        .heartbeat_interval(HEARTBEAT)
        .history_length(HEARTBEATS_CACHED)
        .history_gossip(HEARTBEATS_ANNOUNCED)
        .duplicate_cache_time(DUPLICATE_CACHE_TIME)
        .flood_publish(true)
        .mesh_n_high(MESH_PEERS_MAX)
        // The node names the peers that need a message, so none is announced.
        .gossip_lazy(0)
        .gossip_factor(0.0)
        // Peers that were removed from the mesh can return soon, since small networks have no others.
        .prune_backoff(Duration::from_secs(10))
        .max_transmit_size(DATA_BYTES_MAX + SLACK_BYTES)
        .max_publish_messages(MESSAGES_PER_FRAME_MAX)
        .max_control_messages_sent(IDS_MAX)
        .connection_handler_queue_len(QUEUE_MAX)
        .publish_queue_duration(PUBLISH_TIMEOUT)
        .forward_queue_duration(FORWARD_TIMEOUT)
        .build()
        .map_err(|e| e.to_string())?;
    let topic = topic(chain);
    // Payloads are signed by their authors, so gossipsub needs no signatures. Its peer scores are not used, because
    // they also punish slow peers.
    let mut gossipsub = Gossipsub::new_with_subscription_filter_and_transform(
        MessageAuthenticity::Anonymous,
        config,
        WhitelistSubscriptionFilter([topic.hash()].into()),
        TopicFilter(topic.hash()),
    )?;
    if subscribes {
        gossipsub.subscribe(&topic).map_err(|e| e.to_string())?;
    }
    Ok(gossipsub)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::delivery::DeliveryId;
    use gossipsub::DataTransform;

    #[test]
    fn an_id_names_topic_and_content() {
        let id = message_id("a", b"bc");
        assert_eq!(message_id("a", b"bc"), id);
        assert_ne!(message_id("ab", b"c"), id);
        let named = DeliveryId::attestation(&id, 2).expect("32 bytes");
        assert_eq!(named.to_message_id(), Some(id));
    }

    #[test]
    fn the_filter_accepts_only_valid_messages() {
        let filter = TopicFilter(TopicHash::from_raw("known"));
        for (topic, data, passes) in [
            ("known", &[0; 3][..], false),
            ("known", &[0; 4], true),
            ("known", &[0; DATA_BYTES_MAX], true),
            ("known", &[0; DATA_BYTES_MAX + 1], false),
            ("known", &[1, 0, 0, 0, 0], true),
            ("known", &[1, 0, 0, 0, 9], false),
            ("unknown", &[0; 5], false),
        ] {
            let raw = gossipsub::RawMessage {
                source: None,
                data: data.to_vec(),
                sequence_number: None,
                topic: TopicHash::from_raw(topic),
                signature: None,
                key: None,
                validated: false,
            };
            let passed = filter.inbound_transform(raw).is_ok();
            assert_eq!(passed, passes, "{data:?} on the topic {topic}");
        }
    }
}
