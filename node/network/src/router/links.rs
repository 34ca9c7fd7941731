//! The peers of a router: what each needs, and from that what this node asks of each.

use super::held::HeldMessage;
use crate::packet::{HEARTBEAT_VERSION, Needs};
use ledger::{hash::Address, keys::PublicKey};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// The most relays between two validators. It also ends a request that goes round in a circle.
const RELAYS_MAX: u8 = 6;
/// Peers that get votes although they are neither validators nor configured: the oldest ones.
const STRANGERS_MAX: usize = 8;
/// The validators from which a node without a vote gets the decided blocks.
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
    pub is_flooding: bool,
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
}

#[derive(Debug)]
pub(super) struct LinkState {
    pub link: PeerLink,
    /// What it gets: the signers that it needs, or none if too many strangers came before it.
    pub served: BTreeSet<Address>,
    /// The signers whose earlier messages it has got.
    pub repeated: BTreeSet<Address>,
    is_refused: bool,
    /// It would need gossip, but floods or is one of a crowd, and leads to no missing validator.
    pub is_left_out: bool,
    /// What this node has last asked of it.
    requested: Option<Needs>,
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

    /// It has no direct stream, or too many strangers came before it.
    const fn needs_gossip(&self) -> bool {
        self.link.stream.is_none() || self.is_refused
    }

    pub fn wants_blocks(&self) -> bool {
        self.link.needs.as_ref().is_some_and(|needs| needs.blocks)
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
                    is_refused: false,
                    is_left_out: false,
                    requested: None,
                    has_decision: false,
                    repeat_from: Duration::ZERO,
                },
            };
            self.0.insert(address, state);
        }
        changed
    }

    /// Whether some peer gets consensus messages by gossip alone. It may be the only way to a
    /// validator.
    pub fn need_gossip(&self) -> bool {
        let mut peers = self.0.values();
        peers.any(|peer| peer.needs_gossip() && !peer.is_left_out)
    }

    /// Decides who gets votes.
    pub fn serve(&mut self, own: &Address, validators: &BTreeSet<Address>) {
        let mut peers: Vec<_> = self.0.iter_mut().collect();
        peers.sort_by_key(|(_, peer)| peer.link.stream);
        let mut strangers = 0;
        for (address, peer) in peers {
            let asked = peer
                .link
                .needs
                .iter()
                .flat_map(|needs| needs.signers.keys());
            peer.is_refused = false;
            peer.served = asked.filter(|a| validators.contains(a)).copied().collect();
            if !peer.served.is_empty() && !peer.link.is_configured && !validators.contains(address)
            {
                strangers += 1;
                if strangers > STRANGERS_MAX {
                    peer.served.clear();
                    peer.is_refused = true;
                }
            }
            peer.repeated.retain(|signer| peer.served.contains(signer));
        }
        self.leave_out_a_crowd(own, validators);
    }

    /// A node that is connected to all validators can relay between any two of them. So it gossips no
    /// votes for a crowd of strangers or for one that floods it. They follow the chain by block sync.
    fn leave_out_a_crowd(&mut self, own: &Address, validators: &BTreeSet<Address>) {
        let is_stranger = |address: &Address, peer: &LinkState| {
            peer.needs_gossip() && !peer.link.is_configured && !validators.contains(address)
        };
        let strangers = self.0.iter().filter(|(a, peer)| is_stranger(a, peer));
        let is_crowded = strangers.count() > STRANGERS_MAX;
        let is_linked = |validator| validator == own || self.0.contains_key(validator);
        let reaches_all = validators.iter().all(is_linked);
        for (address, peer) in &mut self.0 {
            peer.is_left_out =
                reaches_all && is_stranger(address, peer) && (is_crowded || peer.link.is_flooding);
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
    fn wanted(&self, own: &Address, validators: &BTreeSet<Address>) -> BTreeMap<Address, u8> {
        let mut wanted = BTreeMap::new();
        if validators.contains(own) || self.need_gossip() {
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

    /// The peers to ask for the messages of `signer`: two validators that are connected to it.
    /// Without such validators, the path may lead through any peer. Each validator gets all
    /// messages for itself, so a few of them still suffice.
    fn relays_of(
        &self,
        signer: &Address,
        validators: &BTreeSet<Address>,
        turns: Turns,
    ) -> Vec<Address> {
        let (mut voters, others): (Vec<_>, Vec<_>) = self
            .0
            .iter()
            .partition(|(address, _)| validators.contains(address));
        // This order hardly changes when peers come and go, so the same relays stay.
        let salt = signer.0[1] ^ turns.relays.wrapping_mul(157).to_le_bytes()[0];
        voters.sort_by_key(|(address, _)| address.0[1] ^ salt);
        let reaching = voters.iter().filter(|(_, peer)| {
            peer.link
                .needs
                .as_ref()
                .is_some_and(|needs| !needs.unreached.contains(signer))
        });
        let mut relays = Vec::from_iter(reaching.take(RELAYS_ASKED));
        if relays.len() < RELAYS_ASKED || turns.doubts_relays {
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
        let relays_of = |signer| self.relays_of(signer, validators, turns);
        let relayed = wanted
            .iter()
            .filter(|(signer, _)| unreached.contains(signer));
        let relayed =
            Vec::from_iter(relayed.map(|(signer, hops)| (*signer, *hops, relays_of(signer))));
        let feeders = if validators.contains(own) {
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
            };
            if peer.link.stream.is_some() && peer.requested.as_ref() != Some(&needs) {
                peer.requested = Some(needs.clone());
                new.push((peer.link.key, needs));
            }
        }
        new
    }
}
