//! The peers of nodes: for `tintype status --peers`, and for the check before a network is closed.

use crate::{
    failure::{Exit, Failure, Result},
    names::Names,
    nodes::{REMOTE_TIMEOUT, Selection, ask_all, context::Context, found::FoundNodes},
    output::table::{or_dash, table, visible},
};
use client::{Client, api, paths};
use ledger::{
    keys::PublicKey, members::Members, protocol::Rules, state::entries::ValidatorSets,
    units::Power, validators::ValidatorSet,
};
use serde::Serialize;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// What one node says of itself and of its peers.
struct View {
    node: PublicKey,
    validator: PublicKey,
    peers: Vec<api::ConnectedPeer>,
}

fn view(client: &Client) -> Result<View> {
    let status: api::StatusDocument = client.get_within(paths::STATUS, REMOTE_TIMEOUT)?;
    let peers: api::Peers = client.get_within(api::paths::PEERS, REMOTE_TIMEOUT)?;
    let validator = status.status.public_key;
    Ok(View {
        node: status.node_key(),
        validator,
        peers: peers.peers,
    })
}

/// # Errors
/// That of the first configured node that does not answer, after the peers of the others are shown.
pub fn show(context: &Context, given: &[String]) -> Result {
    let (nodes, names) = (
        Selection::of(&context.dir, given)?.nodes,
        Names::of(&context.dir),
    );
    let found = FoundNodes::read(&context.dir);
    let name_of = |key| found.as_ref()?.name_of(&key);
    let views = ask_all(&nodes, |node| view(&node.client()?));
    let (mut documents, mut rows, mut failure) = (Vec::new(), Vec::new(), None);
    for (node, view) in nodes.iter().zip(views) {
        if let Err(why) = &view {
            match node.found().is_some() && given.is_empty() {
                true => context.out.tell(&visible(&why.message)),
                false => failure = failure.or_else(|| Some(why.clone())),
            }
        }
        let peers = view.ok().map(|view| view.peers);
        rows.extend(peers.iter().flatten().map(|peer| {
            let stands_for = peer.validator.filter(|key| *key != peer.public_key);
            let stands_for = stands_for.map(|key| format!(" {}", names.show_key(&key)));
            vec![
                node.name().to_owned(),
                name_of(peer.public_key).unwrap_or_else(|| names.show_key(&peer.public_key)),
                visible(&peer.role).into_owned() + &stands_for.unwrap_or_default(),
                if peer.outbound { "out" } else { "in" }.to_owned(),
                visible(&peer.address).into_owned(),
                or_dash(peer.version.as_deref().map(visible)),
            ]
        }));
        documents.push(json!({"name": node.name(), "peers": peers}));
    }
    let document = json!({"nodes": documents});
    if failure.is_none() || !context.out.is_json() {
        let heads = ["NODE", "PEER", "ROLE", "DIRECTION", "ADDRESS", "VERSION"];
        context.out.result(&document, || table(&heads, &rows));
    }
    failure.map_or(Ok(()), |failure| Err(failure.with_details(&document)))
}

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
    let others = ask_all(&others.unwrap_or_default(), |node| view(&node.client()?));
    let mut views: Vec<View> = others.into_iter().flatten().collect();
    views.push(view(client)?);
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
        let (who, key) = (names.show_key(key), key.to_bech32());
        let note = format!("{who} will be cut off; `tintype tx member add {key}` admits it");
        context.out.note(&note);
    }
    for who in closing.too_old.iter().map(|key| names.show_key(key)) {
        let note = format!("{who} is too old to keep the network closed: upgrade or stop it");
        context.out.note(&note);
    }
    let stays = |key: &PublicKey| admitted.contains(key) && !closing.too_old.contains(key);
    let (voters, changes_nothing) = (&sets.after_next, was_private && closing.cut_off.is_empty());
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
    views: &[View],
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
