//! Translates between the core and peers of earlier releases, so that no other part knows a version.
//!
//! | the peer speaks | it lacks | the adapter |
//! |---|---|---|
//! | 9 | feeds, heartbeats and summaries | adds offers and subscriptions to its greeting, polls its status, sends it blocks as messages, and relays envelopes to it by gossipsub |
//! | 6 to 8 | probes and envelopes on its stream, too | acknowledges probes in its place, and sends all envelopes by gossipsub |
//! | 4 or 5 | a direct stream | also supposes that it needs all votes, and sends them by gossipsub |
//!
//! # Trust
//! Any peer can claim an earlier release, and gossipsub is not paced. So only a few unknown peers
//! are served that way, and only relays of validators while the uplink is saturated.

use crate::{
    feed::{FeedGreeting, FeedId, FeedOffer, FeedPurpose, FeedSubscription, ShortId},
    greeting::Needs,
    io::NetworkEffect,
    link::{LinkPriority, Transmission},
    packet::{HeldSummary, Packet, UNKNOWN_ROUND},
    peers::{Peer, PeerLink, Peers},
    router::Route,
    status::{HEARTBEAT_TICKS, OwnStatus},
    uplink::{NewEnvelope, is_saturated},
};
use ledger::{
    hash::Address,
    keys::{PublicKey, Signature},
    units::Height,
};
use replica::message::Message;
use std::{collections::BTreeSet, sync::Arc};

/// The version of the peer protocol that adds [`Packet::Notice`], and envelopes on direct streams.
pub const PACING_VERSION: u32 = 9;
/// The version that adds the packets from [`Packet::Holds`] on, and feeds.
pub const RELAYING_VERSION: u32 = 10;
/// The peers that get a feed without pacing, although they are neither configured nor lead to a validator.
const STRANGERS_MAX: usize = 2;
/// Envelopes of direct streams that are remembered. When there are more, all are forgotten.
const DIRECT_REMEMBERED_MAX: usize = 1 << 14;

fn speaks(peer: &Peer, version: u32) -> bool {
    peer.link.stream.is_some() && peer.link.protocol >= Some(version)
}

/// A peer gets nothing before it has said which versions it speaks.
pub fn hide_unidentified(link: &mut PeerLink) {
    if link.protocol.is_none() {
        (link.stream, link.receives_gossip) = (None, false);
    }
}

/// Gives each peer the greeting that this release would send in its place. Returns the peers whose
/// greetings have changed.
pub fn complete_greetings(peers: &mut Peers) -> Vec<Address> {
    let validators = peers.validators().into_iter().flat_map(|set| set.iter());
    let validators = BTreeSet::from_iter(validators.map(|one| one.address));
    let own = peers.own;
    let spares_uplink = is_saturated(peers) && peers.reaches_quorum();
    let mut changed = Vec::new();
    for peer in peers.listeners_mut() {
        peer.takes_subscriptions = speaks(peer, RELAYING_VERSION);
        let mut needs = peer.link.needs.clone();
        if peer.link.stream.is_none() {
            let others = validators
                .iter()
                .copied()
                .filter(|one| *one != peer.address);
            let signers = others
                .clone()
                .filter(|_| peer.is_validator || !spares_uplink);
            needs = Some(Arc::new(Needs {
                signers: signers.map(|signer| (signer, 0)).collect(),
                unreached: others.collect(),
                ..Needs::default()
            }));
        }
        if !peer.takes_subscriptions {
            let needs = Arc::make_mut(needs.get_or_insert_default());
            needs.feeds = supposed_feeds(peer, needs, &validators, &own);
        }
        if needs != peer.needs {
            peer.needs = needs;
            peer.feeds.has_current_offers = false;
            changed.push(peer.address);
        }
    }
    changed
}

/// Such a peer gossips the envelopes that it gets, and expects those that it cannot get itself.
fn supposed_feeds(
    peer: &Peer,
    needs: &Needs,
    validators: &BTreeSet<Address>,
    own: &Address,
) -> FeedGreeting {
    let purpose = if peer.is_validator || !needs.signers.is_empty() {
        FeedPurpose::Validators
    } else {
        FeedPurpose::Itself
    };
    let offer = |via: Option<ShortId>| FeedOffer {
        path: via.into_iter().chain([peer.id()]).collect(),
        root: peer.id(),
        is_full: false,
    };
    let mut feeds = FeedGreeting::default();
    for validator in validators {
        let (feed, is_unreached) = (
            FeedId::Envelopes(*validator),
            needs.unreached.contains(validator),
        );
        if is_unreached || validator == own {
            feeds.subscriptions.insert(
                feed,
                FeedSubscription {
                    purpose,
                    after: None,
                },
            );
        }
        if !is_unreached || peer.link.stream.is_none() {
            feeds.offers.insert(feed, offer(None));
        }
    }
    if peer.link.stream.is_some() {
        // A follower has its blocks from some other node, so a validator is nearer.
        let via = (!peer.is_validator).then(|| peer.id());
        feeds.offers.insert(FeedId::Blocks, offer(via));
    }
    feeds
}

/// Turns a packet of an earlier release into its successor.
pub fn upgrade_packet(packet: Packet) -> Packet {
    let Packet::Stuck { height, blocks } = packet else {
        return packet;
    };
    Packet::Holds(HeldSummary {
        height,
        proposals: blocks
            .into_iter()
            .map(|block| (UNKNOWN_ROUND, block))
            .collect(),
        ..HeldSummary::default()
    })
}

/// What a peer with a direct stream gets in place of a packet.
fn downgrade_packet(peer: &Peer, packet: &Arc<Packet>) -> Option<Arc<Packet>> {
    match &**packet {
        _ if speaks(peer, RELAYING_VERSION) => Some(Arc::clone(packet)),
        Packet::Message(_) => Some(Arc::clone(packet)),
        Packet::Notice(_) if speaks(peer, PACING_VERSION) => Some(Arc::clone(packet)),
        Packet::Holds(summary) => Some(Arc::new(Packet::Stuck {
            height: summary.height,
            blocks: summary.proposals.iter().map(|(_, block)| *block).collect(),
        })),
        _ => None,
    }
}

/// Sends the messages of a committed block to the peers that have asked for blocks without a
/// subscription. The feed of blocks would not do: it is relayed unverified, and such a peer
/// penalizes whoever sends it a forged vote.
pub fn send_decision<'m>(
    peers: &Peers,
    messages: impl Iterator<Item = &'m Message>,
) -> Option<NetworkEffect> {
    let asking = peers
        .listeners()
        .filter(|peer| peer.needs.iter().any(|needs| needs.blocks));
    let (mut receivers, strangers): (Vec<_>, Vec<_>) =
        asking.partition(|peer| peer.link.is_configured);
    receivers.extend(strangers.into_iter().take(2 * STRANGERS_MAX));
    (!receivers.is_empty() && !is_saturated(peers)).then(|| {
        let to = receivers.iter().map(|peer| peer.link.key).collect();
        let packets = messages.map(|one| Arc::new(Packet::Message(one.clone())));
        NetworkEffect::Route(Route::Direct(to, packets.collect()))
    })
}

/// Appends the effects that carry out a route.
pub fn route(peers: &Peers, route: Route, effects: &mut Vec<NetworkEffect>) {
    match route {
        Route::Greeting(key, mut needs) => {
            let Some(peer) = peers.get(&key).filter(|peer| peer.link.stream.is_some()) else {
                return;
            };
            if !speaks(peer, RELAYING_VERSION) {
                let feeds = std::mem::take(&mut needs.feeds);
                needs.blocks = feeds.subscriptions.contains_key(&FeedId::Blocks);
            }
            effects.push(NetworkEffect::Route(Route::Greeting(key, needs)));
        }
        Route::Direct(mut to, packets) => {
            let mut without_stream = Vec::new();
            for peer in peers.all().filter(|peer| !speaks(peer, RELAYING_VERSION)) {
                let Some(index) = to.iter().position(|key| *key == peer.link.key) else {
                    continue;
                };
                let key = to.remove(index);
                if peer.link.stream.is_none() {
                    without_stream.push(key);
                } else {
                    let packets = packets.iter().filter_map(|one| downgrade_packet(peer, one));
                    effects.push(NetworkEffect::Route(Route::Direct(
                        vec![key],
                        packets.collect(),
                    )));
                }
            }
            for packet in packets.iter().filter(|_| !without_stream.is_empty()) {
                if let Packet::Message(message) = &**packet {
                    let message = Box::new(message.clone());
                    effects.push(NetworkEffect::PublishMessage(
                        without_stream.clone(),
                        message,
                    ));
                }
            }
            if !to.is_empty() {
                effects.push(NetworkEffect::Route(Route::Direct(to, packets)));
            }
        }
    }
}

/// Appends the effects that carry out a transmission. Returns a probe that the peer cannot
/// acknowledge, and that counts as acknowledged at once.
pub fn transmit(
    peer: &Peer,
    transmission: Transmission,
    effects: &mut Vec<NetworkEffect>,
) -> Option<u64> {
    let transmit = |one| NetworkEffect::Transmit(peer.link.key, one);
    match transmission {
        Transmission::Probe(number) if !speaks(peer, PACING_VERSION) => return Some(number),
        _ if peer.link.stream.is_none() => {}
        Transmission::Packet(packet) => {
            effects.extend(
                downgrade_packet(peer, &packet)
                    .map(Transmission::Packet)
                    .map(transmit),
            );
        }
        Transmission::Piece { is_relayed, .. } if needs_gossipsub(peer, is_relayed) => {}
        other => effects.push(transmit(other)),
    }
    None
}

fn needs_gossipsub(peer: &Peer, is_relayed: bool) -> bool {
    !speaks(
        peer,
        if is_relayed {
            RELAYING_VERSION
        } else {
            PACING_VERSION
        },
    )
}

/// The peers that get an envelope of this node or of a validator by gossipsub.
pub fn gossipsub_receivers<'p>(peers: &'p Peers, origin: &Address) -> Vec<&'p Peer> {
    let feed = FeedId::Envelopes(*origin);
    let mut strangers = 0;
    let mut is_served = |peer: &Peer| match peer.feeds.shares.get(&feed) {
        None => false,
        Some(share) if share.priority == LinkPriority::Validator => true,
        Some(_) => {
            strangers += usize::from(!peer.link.is_configured);
            (peer.link.is_configured || strangers <= STRANGERS_MAX) && !is_saturated(peers)
        }
    };
    let is_relayed = *origin != peers.own;
    let older = peers
        .listeners()
        .filter(|peer| needs_gossipsub(peer, is_relayed));
    older.filter(|peer| is_served(peer)).collect()
}

pub fn publish<'p>(
    receivers: impl IntoIterator<Item = &'p Peer>,
    envelope: &Arc<[u8]>,
) -> Option<NetworkEffect> {
    let keys: Vec<PublicKey> = receivers.into_iter().map(|peer| peer.link.key).collect();
    (!keys.is_empty()).then(|| NetworkEffect::PublishEnvelope(keys, Arc::clone(envelope)))
}

/// Publishes an item of this node's own feed to the peers whose streams cannot carry it.
pub fn publish_own(peers: &Peers, envelope: &NewEnvelope) -> Option<NetworkEffect> {
    let mut receivers = gossipsub_receivers(peers, &peers.own);
    receivers.retain(|peer| {
        let has_it = |follower: &Arc<Needs>| !follower.unreached.contains(&peer.address);
        envelope.is_in_feed && !envelope.sent_by.iter().any(has_it)
    });
    publish(receivers, &envelope.bytes)
}

/// A peer without heartbeats is asked for its status instead. Returns those that must be asked in
/// this tick, because only their status says who is absent.
pub fn poll_statuses(peers: &mut Peers, own: &OwnStatus, tick: u64) -> Vec<PublicKey> {
    let mut urgent = Vec::new();
    for peer in peers
        .all_mut()
        .filter(|peer| !speaks(peer, RELAYING_VERSION))
    {
        if own.heartbeat.wants_absence && own.is_validator(peer) {
            urgent.push(peer.link.key);
        } else if peer
            .status
            .asked_at
            .is_some_and(|at| tick >= at + HEARTBEAT_TICKS)
        {
            peer.status.claimed = Height(u64::MAX);
        }
    }
    urgent
}

/// The signatures of envelopes that were sent or received on a direct stream. Gossipsub does not
/// know them, so it does not recognise a copy that an earlier release has relayed.
#[derive(Debug, Default)]
pub struct DirectEnvelopes(BTreeSet<[u8; 64]>);

impl DirectEnvelopes {
    pub fn remember(&mut self, signature: Signature) {
        if self.0.len() >= DIRECT_REMEMBERED_MAX {
            self.0.clear();
        }
        self.0.insert(signature.0);
    }

    /// Whether an envelope from gossipsub is its first copy of one that went on a direct stream.
    pub fn take_copy(&mut self, signature: &Signature) -> bool {
        self.0.remove(&signature.0)
    }
}
