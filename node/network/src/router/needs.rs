//! Decides which peers get the messages that they need, and what this node asks of each.

use super::held::HeldMessage;
use crate::{
    greeting::Needs,
    peers::{Peer, Peers},
};
use ledger::{hash::Address, keys::PublicKey};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// The most relays between two validators. It also ends a request that goes round in a circle.
const RELAYS_MAX: u8 = 6;
/// Peers that get votes although they are neither validators nor configured. A node that is
/// connected to a quorum serves a quarter of them, because few can be needed.
const STRANGERS_MAX: usize = 8;
/// The peers that are asked for something that each of them has, in case one is faulty.
pub(super) const PEERS_ASKED: usize = 2;
/// The validators that are asked to relay if no peer is known to be on the path.
const GUESSED_RELAYS: usize = 8;

/// Which of several equal peers a node asks to relay. Other turns choose other peers.
#[derive(Clone, Copy, Debug)]
pub(super) struct RelayChoice {
    pub turn: usize,
    /// Whether the chosen relays may be faulty.
    pub is_in_doubt: bool,
}

/// A set of votes has no one signer. It goes to each peer for which this node relays at all.
pub(super) fn needs_relayed(peer: &Peer, message: &HeldMessage, own: &Address) -> bool {
    match &message.signer {
        Some(signer) => peer.votes.served.contains(signer),
        None => peer.votes.served.iter().any(|signer| signer != own),
    }
}

/// Decides who gets votes. Validators and configured peers get what they ask for.
pub(super) fn serve(peers: &mut Peers, validators: &BTreeSet<Address>, turn: usize) {
    let slots = STRANGERS_MAX / if peers.reaches_quorum() { 4 } else { 1 };
    let mut strangers = Vec::new();
    for peer in peers.listeners_mut() {
        let asked = peer
            .link
            .needs
            .iter()
            .flat_map(|needs| needs.signers.keys());
        peer.votes.served = asked.filter(|a| validators.contains(a)).copied().collect();
        let is_known = validators.contains(&peer.address) || peer.link.is_configured;
        if !is_known && !peer.votes.served.is_empty() {
            strangers.push(peer);
        }
    }
    // Half of the slots go to the peers that have relayed last. The others change when the
    // chain stalls, so that no crowd can shut out the one peer that leads to a validator.
    strangers.sort_by_key(|peer| (Reverse(peer.votes.relayed_at), peer.link.stream));
    let proven = strangers
        .iter()
        .filter(|peer| peer.votes.relayed_at.is_some());
    let proven = proven.count().min(slots / 2);
    let others = &mut strangers[proven..];
    others.sort_by_key(|peer| peer.link.stream);
    others.rotate_left(turn.wrapping_mul(slots / 2) % others.len().max(1));
    strangers.sort_by_key(|peer| peer.is_silent());
    for peer in strangers.into_iter().skip(slots) {
        peer.votes.served.clear();
    }
    for votes in peers.all_mut().map(|peer| &mut peer.votes) {
        votes
            .repeated
            .retain(|signer| votes.served.contains(signer));
    }
}

/// The peers to ask for help, others for each `turn`. They are validators, unless too few of these
/// are connected: then they are all peers.
pub(super) fn helpers<'p>(
    peers: &'p Peers,
    validators: &BTreeSet<Address>,
    turn: usize,
) -> Vec<&'p Peer> {
    let direct = peers.listeners();
    let is_chosen = |peer: &&Peer| validators.contains(&peer.address) && !peer.is_silent();
    let chosen = Vec::from_iter(direct.clone().filter(is_chosen));
    if chosen.len() < PEERS_ASKED {
        return direct.collect();
    }
    let first = turn.wrapping_mul(PEERS_ASKED) % chosen.len();
    chosen
        .into_iter()
        .cycle()
        .skip(first)
        .take(PEERS_ASKED)
        .collect()
}

/// The signers whose messages this node must get, for itself or for its peers.
pub(super) fn wanted(peers: &Peers, validators: &BTreeSet<Address>) -> BTreeMap<Address, u8> {
    let mut wanted = BTreeMap::new();
    if validators.contains(&peers.own) {
        wanted.extend(validators.iter().map(|signer| (*signer, 0)));
    } else {
        for peer in peers.listeners() {
            let asked = peer.link.needs.iter().flat_map(|needs| &needs.signers);
            let asked =
                asked.filter(|(a, relays)| peer.votes.served.contains(a) && **relays < RELAYS_MAX);
            for (signer, relays) in asked {
                let fewest = wanted.entry(*signer).or_insert(RELAYS_MAX);
                *fewest = (*fewest).min(relays + 1);
            }
        }
    }
    wanted.remove(&peers.own);
    wanted
}

/// The peers to ask for the messages of `signer`: two that are connected to it, validators if
/// possible. Without such peers, the path may lead through any peer. Each validator gets all
/// messages for itself, so a few of them still suffice.
fn relays_of(
    peers: &Peers,
    signer: &Address,
    validators: &BTreeSet<Address>,
    choice: RelayChoice,
) -> Vec<Address> {
    let votes = validators.contains(&peers.own);
    let mut all = Vec::from_iter(peers.listeners());
    // This order hardly changes when peers come and go, so the same relays stay.
    let salt = signer.0[1] ^ choice.turn.wrapping_mul(157).to_le_bytes()[0];
    all.sort_by_key(|peer| (peer.is_silent(), peer.address.0[1] ^ salt));
    let (voters, others): (Vec<_>, Vec<_>) = all
        .into_iter()
        .partition(|peer| validators.contains(&peer.address));
    let reaches = |peer: &&&Peer| {
        !peer.is_silent()
            && peer
                .link
                .needs
                .iter()
                .any(|needs| !needs.unreached.contains(signer))
    };
    let mut relays = Vec::from_iter(voters.iter().filter(reaches).take(PEERS_ASKED));
    let needs_more = relays.len() < PEERS_ASKED;
    if needs_more || !votes {
        relays.extend(others.iter().filter(reaches).take(PEERS_ASKED));
    }
    if relays.is_empty() || needs_more && votes || choice.is_in_doubt {
        relays.extend(voters.iter().take(GUESSED_RELAYS).chain(&others));
    }
    relays.into_iter().map(|peer| peer.address).collect()
}

/// What to ask of the peers that `is_due` selects, where that is not what was last asked of them.
/// A signer is asked for its own messages.
pub(super) fn new_needs(
    peers: &mut Peers,
    validators: &BTreeSet<Address>,
    unreached: &BTreeSet<Address>,
    choice: RelayChoice,
    is_due: impl Fn(&Peer) -> bool,
) -> Vec<(PublicKey, Needs)> {
    let wanted = wanted(peers, validators);
    let relayed = wanted
        .iter()
        .filter(|(signer, _)| unreached.contains(signer));
    let with_relays = |(signer, hops): (&Address, &u8)| {
        (*signer, *hops, relays_of(peers, signer, validators, choice))
    };
    let relayed = Vec::from_iter(relayed.map(with_relays));
    let mut new = Vec::new();
    for peer in peers.listeners_mut().filter(|peer| is_due(peer)) {
        let of_peer = relayed
            .iter()
            .filter(|(.., relays)| relays.contains(&peer.address));
        let mut signers = BTreeMap::from_iter(of_peer.map(|(signer, hops, _)| (*signer, *hops)));
        signers.extend(wanted.get_key_value(&peer.address));
        let needs = Needs {
            signers,
            unreached: unreached.clone(),
            ..Needs::default()
        };
        if peer.votes.requested.as_ref() != Some(&needs) {
            peer.votes.requested = Some(needs.clone());
            new.push((peer.link.key, needs));
        }
    }
    new
}
