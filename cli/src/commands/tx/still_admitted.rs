//! Says who can still read a private chain after a change that was probably meant to end that.

use crate::{
    governance::changes::{Change, ChangeState},
    nodes::{
        context::Context,
        remedies::{Advice, NodePlace},
    },
};
use client::{
    Client,
    api::{self, Remedy, RemedyKind},
};
use ledger::members::NetworkChange;
use node::config::NodeDir;
use serde::Serialize;

#[derive(Debug, Default, Serialize)]
pub struct StillAdmitted {
    remedies: Vec<Advice>,
}

/// Warns of each such key.
pub fn check(
    context: &Context,
    client: &Client,
    state: &ChangeState,
    change: &Change,
) -> StillAdmitted {
    let (out, place) = (context.out, NodePlace::Folder(NodeDir::new(&context.dir)));
    let leaving = match change {
        _ if !state.members.private => None,
        Change::Validator(_) if !state.keeps_member => change.leaving(),
        Change::Network(NetworkChange::RemoveMember(key)) => {
            if state.latest().get(&key.address()).is_some() {
                out.note(&format!(
                    "warning: {} is a validator, so it gets every block until `tintype tx \
                     validator remove` or `replace`",
                    state.names.show_key(key)
                ));
            }
            None
        }
        _ => None,
    };
    let Some(leaving) = leaving else {
        return StillAdmitted::default();
    };
    // The node of a signer has a key of its own. It is not removed unasked: it may be about to
    // serve the new key, and only this node's word says whose it is.
    let nodes = client
        .get::<api::Nodes>(api::paths::NODES)
        .unwrap_or_default()
        .nodes;
    let is_its_node = |key| {
        let mut nodes = nodes.iter();
        nodes.any(|node| node.node_key == key && node.validator == Some(leaving))
    };
    let (name, mut remedies) = (state.names.show_key(&leaving), Vec::new());
    for &key in &state.members.keys {
        if key != leaving && is_its_node(key) {
            let remedy = Remedy::with_key(RemedyKind::RemoveMember, key);
            let advice = place.advice(&name, remedy);
            out.note(&format!(
                "warning: the node that has used the signer of {name} is still a member. {}. Each validator adds the \
                 --dir, --node and --from of its approval",
                advice.lines().join("; ")
            ));
            remedies.push(advice);
        }
    }
    StillAdmitted { remedies }
}
