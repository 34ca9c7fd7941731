//! The peers of a router: what each needs, and from that what this node asks of each.

use super::held::HeldMessage;
use crate::{greeting::Needs, packet::HEARTBEAT_VERSION};
use ledger::{hash::Address, keys::PublicKey, units::Height};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// The most relays between two validators. It also ends a request that goes round in a circle.
const RELAYS_MAX: u8 = 6;
/// Peers that get votes although they are neither validators nor configured.
const STRANGERS_MAX: usize = 8;
/// The same at a node that is connected to a quorum, where few of them can be needed.
const STRANGERS_BESIDE_QUORUM_MAX: usize = 2;
/// Such peers that get blocks without a subscription, and so without pacing.
const BLOCK_STRANGERS_MAX: usize = 4;
/// The validators from which a follower gets the decided blocks, if no peer offers their feed.
const FEEDERS: usize = 2;
/// The validators that relay the messages of one that this node is not connected to.
const RELAYS_ASKED: usize = 2;
/// With so few peers, asking or greeting all of them costs little.
pub(super) const FEW_PEERS: usize = 8;

/// A connected peer, as the network reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerLink {
    pub key: PublicKey,
    pub is_configured: bool,
    /// The number of its direct stream, higher for a newer one. `None` if only gossip reaches it.
    pub stream: Option<u64>,
    /// `None` until it has said something.
    pub needs: Option<Arc<Needs>>,
    /// The version of the peer protocol. `None` until the peer has said which ones it speaks.
    pub protocol: Option<u32>,
    /// False for a peer that only sends and answers requests.
    pub receives_gossip: bool,
}

impl PeerLink {
    pub(crate) fn has_heartbeats(&self) -> bool {
        self.stream.is_some() && self.protocol >= Some(HEARTBEAT_VERSION)
    }
}

/// Which of several equal peers a node asks. Other turns choose other peers.
#[derive(Clone, Copy, Debug)]
pub(super) struct Turns {
    pub feeders: usize,
    pub relays: usize,
    /// Whether the chosen relays may be faulty.
    pub doubts_relays: bool,
    pub wants_blocks: bool,
}

/// What decides how many unknown peers a node serves, and which.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct StrangerRoom {
    pub reaches_quorum: bool,
    pub is_saturated: bool,
    pub turn: usize,
}

#[derive(Debug)]
pub(super) struct LinkState {
    pub link: PeerLink,
    /// What it gets: the signers that it needs, or none if too many strangers came before it.
    pub served: BTreeSet<Address>,
    /// The signers whose earlier messages it has got.
    pub repeated: BTreeSet<Address>,
    /// It has no direct stream, and gets all messages by gossipsub.
    pub gets_gossip: bool,
    /// It has asked for decided blocks without a subscription, and gets them.
    pub gets_blocks: bool,
    /// The last height at which it was the first to bring a message of another node.
    pub relayed_at: Option<Height>,
    /// What this node has last asked of it.
    pub requested: Option<Needs>,
    /// Whether it has got the last decided block.
    pub has_decision: bool,
    /// When it may next get messages again.
    pub repeat_from: Duration,
}

impl LinkState {
    /// A set of votes has no one signer. It goes to each peer for which this node relays at all.
    pub fn needs_relayed(&self, message: &HeldMessage, own: &Address) -> bool {
        match &message.signer {
            Some(signer) => self.served.contains(signer),
            None => self.served.iter().any(|signer| signer != own),
        }
    }
}

/// All peers, by the addresses of their keys. The network bounds their number.
#[derive(Debug, Default)]
pub(super) struct Links(pub BTreeMap<Address, LinkState>);

impl Links {
    /// Replaces the peers. Returns those that need something else than before.
    pub fn replace(&mut self, links: Vec<PeerLink>) -> BTreeSet<Address> {
        let mut before = std::mem::take(&mut self.0);
        let mut changed = BTreeSet::new();
        for link in links {
            let address = link.key.address();
            let known = before.remove(&address);
            let known = known.filter(|known| known.link.stream == link.stream);
            if known
                .as_ref()
                .is_none_or(|known| known.link.needs != link.needs)
            {
                changed.insert(address);
            }
            let state = match known {
                Some(known) => LinkState { link, ..known },
                None => LinkState {
                    link,
                    served: BTreeSet::new(),
                    repeated: BTreeSet::new(),
                    gets_gossip: false,
                    gets_blocks: false,
                    relayed_at: None,
                    requested: None,
                    has_decision: false,
                    repeat_from: Duration::ZERO,
                },
            };
            self.0.insert(address, state);
        }
        changed
    }

    /// Decides who gets votes and blocks. Validators and configured peers get what they ask for.
    pub fn serve(&mut self, validators: &BTreeSet<Address>, room: StrangerRoom) {
        let mut strangers = Vec::new();
        for (address, peer) in &mut self.0 {
            let needs = peer.link.needs.as_deref();
            let asked = needs.iter().flat_map(|needs| needs.signers.keys());
            peer.served = asked.filter(|a| validators.contains(a)).copied().collect();
            let is_validator = validators.contains(address);
            let may_relay = is_validator || !room.reaches_quorum;
            peer.gets_gossip = peer.link.stream.is_none() && (may_relay || !room.is_saturated);
            peer.gets_blocks = needs.is_some_and(|needs| needs.blocks) && !room.is_saturated;
            if !is_validator && !peer.link.is_configured {
                strangers.push(peer);
            }
        }
        strangers.sort_by_key(|peer| peer.link.stream);
        let with_blocks = strangers.iter_mut().filter(|peer| peer.gets_blocks);
        for peer in with_blocks.skip(BLOCK_STRANGERS_MAX) {
            peer.gets_blocks = false;
        }
        strangers.retain(|peer| peer.gets_gossip || !peer.served.is_empty());
        let slots = if room.reaches_quorum {
            STRANGERS_BESIDE_QUORUM_MAX
        } else {
            STRANGERS_MAX
        };
        // Half of the slots go to the peers that have relayed last. The others change when the
        // chain stalls, so that no crowd can shut out the one peer that leads to a validator.
        strangers.sort_by_key(|peer| Reverse(peer.relayed_at));
        let proven = strangers.iter().filter(|peer| peer.relayed_at.is_some());
        let proven = proven.count().min(slots / 2);
        let others = &mut strangers[proven..];
        others.sort_by_key(|peer| peer.link.stream);
        others.rotate_left(room.turn.wrapping_mul(slots / 2) % others.len().max(1));
        for peer in strangers.into_iter().skip(slots) {
            peer.served.clear();
            peer.gets_gossip = false;
        }
        for peer in self.0.values_mut() {
            peer.repeated.retain(|signer| peer.served.contains(signer));
        }
    }

    /// Up to `count` peers with a direct stream, others for each `turn`. They are validators, unless
    /// fewer of these are connected: then they are all peers.
    pub fn choose(
        &self,
        validators: &BTreeSet<Address>,
        count: usize,
        turn: usize,
    ) -> Vec<Address> {
        let direct = self.0.iter().filter(|(_, peer)| peer.link.stream.is_some());
        let direct = direct.map(|(address, _)| *address);
        let chosen: Vec<_> = direct.clone().filter(|a| validators.contains(a)).collect();
        if chosen.len() < count {
            return direct.collect();
        }
        let first = turn.wrapping_mul(count) % chosen.len();
        chosen.into_iter().cycle().skip(first).take(count).collect()
    }

    /// The signers whose messages this node must get, for itself or for its peers.
    pub fn wanted(&self, own: &Address, validators: &BTreeSet<Address>) -> BTreeMap<Address, u8> {
        let mut wanted = BTreeMap::new();
        if validators.contains(own) || self.0.values().any(|peer| peer.gets_gossip) {
            wanted.extend(validators.iter().map(|signer| (*signer, 0)));
        } else {
            for peer in self.0.values() {
                let asked = peer.link.needs.iter().flat_map(|needs| &needs.signers);
                let asked =
                    asked.filter(|(a, relays)| peer.served.contains(a) && **relays < RELAYS_MAX);
                for (signer, relays) in asked {
                    let fewest = wanted.entry(*signer).or_insert(RELAYS_MAX);
                    *fewest = (*fewest).min(relays + 1);
                }
            }
        }
        wanted.remove(own);
        wanted
    }

    /// The peers to ask for the messages of `signer`: two that are connected to it, validators if
    /// possible. Without such peers, the path may lead through any peer. Each validator gets all
    /// messages for itself, so a few of them still suffice.
    fn relays_of(
        &self,
        signer: &Address,
        own: &Address,
        validators: &BTreeSet<Address>,
        turns: Turns,
    ) -> Vec<Address> {
        let mut peers = Vec::from_iter(&self.0);
        // This order hardly changes when peers come and go, so the same relays stay.
        let salt = signer.0[1] ^ turns.relays.wrapping_mul(157).to_le_bytes()[0];
        peers.sort_by_key(|(address, _)| address.0[1] ^ salt);
        let (voters, others): (Vec<_>, Vec<_>) = peers
            .into_iter()
            .partition(|(address, _)| validators.contains(address));
        let reaches = |(_, peer): &&(_, &LinkState)| {
            let mut needs = peer.link.needs.iter();
            needs.any(|needs| !needs.unreached.contains(signer))
        };
        let mut relays = Vec::from_iter(voters.iter().filter(reaches).take(RELAYS_ASKED));
        let needs_more = relays.len() < RELAYS_ASKED;
        if needs_more || !validators.contains(own) {
            relays.extend(others.iter().filter(reaches).take(RELAYS_ASKED));
        }
        if relays.is_empty() || needs_more && validators.contains(own) || turns.doubts_relays {
            let count = if voters.len() <= FEW_PEERS {
                FEW_PEERS
            } else {
                RELAYS_ASKED
            };
            relays.extend(voters.iter().take(count).chain(&others));
        }
        relays.into_iter().map(|(address, _)| **address).collect()
    }

    pub fn has_ungreeted_peer(&self) -> bool {
        self.0
            .values()
            .any(|peer| peer.link.stream.is_some() && peer.requested.is_none())
    }

    /// What to ask of each peer, where that is not what was last asked of it. A signer is asked for
    /// its own messages. `only_new` leaves out the peers that were asked for something before.
    pub fn new_needs(
        &mut self,
        own: &Address,
        validators: &BTreeSet<Address>,
        turns: Turns,
        only_new: bool,
    ) -> Vec<(PublicKey, Needs)> {
        let wanted = self.wanted(own, validators);
        let is_unreached = |signer: &&Address| *signer != own && !self.0.contains_key(signer);
        let unreached: BTreeSet<Address> =
            validators.iter().filter(is_unreached).copied().collect();
        let relays_of = |signer| self.relays_of(signer, own, validators, turns);
        let relayed = wanted
            .iter()
            .filter(|(signer, _)| unreached.contains(signer));
        let relayed =
            Vec::from_iter(relayed.map(|(signer, hops)| (*signer, *hops, relays_of(signer))));
        let feeders = if validators.contains(own) || !turns.wants_blocks {
            Vec::new()
        } else {
            self.choose(validators, FEEDERS, turns.feeders)
        };
        let mut new = Vec::new();
        for (address, peer) in &mut self.0 {
            if only_new && peer.requested.is_some() {
                continue;
            }
            let of_peer = relayed
                .iter()
                .filter(|(.., relays)| relays.contains(address));
            let mut signers =
                BTreeMap::from_iter(of_peer.map(|(signer, hops, _)| (*signer, *hops)));
            signers.extend(wanted.get_key_value(address));
            let needs = Needs {
                signers,
                blocks: feeders.contains(address),
                unreached: unreached.clone(),
                ..Needs::default()
            };
            if peer.link.stream.is_some() && peer.requested.as_ref() != Some(&needs) {
                peer.requested = Some(needs.clone());
                new.push((peer.link.key, needs));
            }
        }
        new
    }
}
