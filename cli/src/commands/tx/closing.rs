//! Checks who stays connected before a network is closed or its members change.

use crate::{
    failure::{Exit, Failure, Result},
    names::Names,
    nodes::{
        Selection, ask_all,
        context::Context,
        peers::{NodePeers, ask_peers},
    },
};
use client::Client;
use ledger::{
    keys::PublicKey, members::Members, protocol::Rules, state::entries::ValidatorSets,
    units::Power, validators::ValidatorSet,
};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// What a list of members does to the nodes that are connected now.
#[derive(Debug, Default, Serialize)]
pub struct Closing {
    /// The nodes that lose their connections.
    cut_off: BTreeSet<PublicKey>,
    /// The admitted nodes whose programs would go on serving strangers.
    too_old: BTreeSet<PublicKey>,
}

/// Lists who a private chain with these members shuts out, as far as the known nodes see.
///
/// # Errors
/// `no_quorum` unless `force` is set, if too few validators are seen to stay connected.
pub fn check_closing(
    (context, client): (&Context, &Client),
    (members, sets): (&Members, &ValidatorSets),
    was_private: bool,
    force: bool,
) -> Result<Option<Closing>> {
    let Some(admitted) = members.admitted(sets) else {
        return Ok(None);
    };
    let others = Selection::of(&context.dir, &[]).map(|all| all.nodes);
    let others = ask_all(&others.unwrap_or_default(), |node| {
        ask_peers(&node.client()?)
    });
    let mut views: Vec<NodePeers> = others.into_iter().flatten().collect();
    views.push(ask_peers(client)?);
    let mut closing = Closing::default();
    let peers = || views.iter().flat_map(|view| &view.peers);
    let nodes = peers().map(|peer| peer.public_key);
    let nodes = nodes.chain(views.iter().map(|view| view.node));
    closing.cut_off = nodes.filter(|key| !admitted.contains(key)).collect();
    let is_old = |version| Rules::of(version).is_ok_and(|rules| !rules.controls_access);
    let old = peers().filter(|peer| peer.supports.is_some_and(is_old));
    closing.too_old = old.map(|peer| peer.public_key).collect();
    closing.too_old.retain(|key| admitted.contains(key));
    let names = Names::of(&context.dir);
    for key in &closing.cut_off {
        let who = names.show_key(key);
        let key = key.to_bech32();
        let mut note = format!("{who} will be cut off");
        // On a private chain, cutting it off is the purpose of the change.
        if !was_private {
            note += &format!(
                "; if you know this node and it should keep reading the chain, \
                 `tintype tx member add {key}` admits it"
            );
        }
        context.out.note(&note);
    }
    for who in closing.too_old.iter().map(|key| names.show_key(key)) {
        let note = format!("{who} is too old to keep the network closed: upgrade or stop it");
        context.out.note(&note);
    }
    let stays = |key: &PublicKey| admitted.contains(key) && !closing.too_old.contains(key);
    let voters = &sets.after_next;
    let changes_nothing = was_private && closing.cut_off.is_empty();
    let power = connected_power(&views, voters, &stays);
    if voters.is_quorum(power) || changes_nothing || force {
        return Ok(Some(closing));
    }
    let needed = ValidatorSet::quorum_of(voters.total());
    let message = format!(
        "this change would stop the chain: the validators that stay connected have voting power {power}, and {needed} is needed"
    );
    Err(Failure::new(Exit::Refused, "no_quorum", message)
        .help("make relays and the nodes of signers members first, name more nodes with `tintype remote add`, or add --force")
        .with_details(&closing))
}

/// The most voting power that is connected through the nodes that stay.
fn connected_power(
    views: &[NodePeers],
    voters: &ValidatorSet,
    stays: &dyn Fn(&PublicKey) -> bool,
) -> Power {
    let mut groups: Vec<BTreeMap<PublicKey, PublicKey>> = Vec::new();
    for view in views.iter().filter(|view| stays(&view.node)) {
        let peers = view.peers.iter().filter(|peer| stays(&peer.public_key));
        let peers = peers.map(|peer| (peer.public_key, peer.validator.unwrap_or(peer.public_key)));
        let mut group: BTreeMap<_, _> = peers.chain([(view.node, view.validator)]).collect();
        groups.retain_mut(|other| {
            let is_apart = other.keys().all(|node| !group.contains_key(node));
            if !is_apart {
                group.append(other);
            }
            is_apart
        });
        groups.push(group);
    }
    let power = |group: &BTreeMap<PublicKey, PublicKey>| {
        let is_in = |key: &PublicKey| group.values().any(|validator| validator == key);
        let present = voters.iter().filter(|voter| is_in(&voter.public_key));
        present.map(|voter| voter.power.0).sum()
    };
    Power(groups.iter().map(power).max().unwrap_or(0))
}
