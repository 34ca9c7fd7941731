//! `tintype status --peers`: lists the peers of each node.

use crate::{
    failure::Result,
    names::Names,
    nodes::{Selection, ask_all, context::Context, found::FoundNodes, peers::ask_peers},
    output::table::{or_dash, table, visible},
};
use serde_json::json;

/// # Errors
/// That of the first configured node that does not answer, after the peers of the others are shown.
pub fn show(context: &Context, given: &[String]) -> Result {
    let nodes = Selection::of(&context.dir, given)?.nodes;
    let names = Names::of(&context.dir);
    let found = FoundNodes::read(&context.dir);
    let name_of = |key| found.as_ref()?.name_of(&key);
    let views = ask_all(&nodes, |node| ask_peers(&node.client()?));
    let mut documents = Vec::new();
    let mut rows = Vec::new();
    let mut failure = None;
    for (node, view) in nodes.iter().zip(views) {
        if let Err(why) = &view {
            if node.found().is_some() && given.is_empty() {
                context.out.tell(&visible(&why.message));
            } else {
                failure = failure.or_else(|| Some(why.clone()));
            }
        }
        let peers = view.ok().map(|view| view.peers);
        rows.extend(peers.iter().flatten().map(|peer| {
            let stands_for = peer.validator.filter(|key| *key != peer.public_key);
            let stands_for = stands_for.map(|key| format!(" {}", names.show_key(&key)));
            vec![
                node.name().to_owned(),
                name_of(peer.public_key).unwrap_or_else(|| names.show_key(&peer.public_key)),
                role_text(&peer.role) + &stands_for.unwrap_or_default(),
                if peer.outbound { "out" } else { "in" }.to_owned(),
                or_dash((!peer.address.is_empty()).then(|| visible(&peer.address))),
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

/// JSON keeps the API's word for a follower.
fn role_text(role: &str) -> String {
    match role {
        "stranger" => "follower".into(),
        role => visible(role).into_owned(),
    }
}
