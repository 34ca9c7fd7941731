//! Sends transactions for commands. Checks that the keys are for the node's chain, and reports an unfinished transaction if the command is
//! interrupted.

use crate::{
    failure::{Exit, Failure, Result},
    nodes::{KnownNode, context::Context, known_nodes},
    output::interrupt::{self, UnfinishedWork},
};
pub use client::Options;
use client::{Client, Retry, SendProgress, Sender};
use ledger::transaction::SignedTransaction;
use serde_json::json;
use std::{env, path::PathBuf};

/// The name of this work for [`interrupt::set_unfinished`].
const WORK: &str = "transaction";

/// Connects to the chain of `client`. If its node dies, transactions are sent through other nodes
/// of that chain, see `stand_ins`. The client's deadline holds for all of them.
///
/// # Errors
/// `wrong_chain` if the folder has the genesis or the remotes of another chain: the keys there are for that chain.
pub fn sender(client: &Client, context: &Context) -> Result<Sender> {
    let dir = &context.dir;
    let others = other_nodes(client, context)?;
    let genesis = dir.genesis_if_any()?;
    let expected = dir.chain_id().ok().flatten();
    let sender = match Sender::new(client) {
        // The node has died since it was chosen.
        Err(error) if error.retry() != Retry::Never && context.nodes.len() != 1 => {
            let mut connected = others.iter().flat_map(Sender::new);
            let found = connected.find(|other| expected.is_none_or(|chain| chain == other.chain()));
            found.ok_or(error)?
        }
        connected => connected?,
    };
    let chain = sender.chain();
    if let Some(expected) = expected.filter(|expected| *expected != chain) {
        let (name, dir) = (client.name(), dir.display());
        let message = format!(
            "{name} runs chain {chain:.12}, but the keys in {dir} are for chain {expected:.12}"
        );
        return Err(Failure::new(Exit::Refused, "wrong_chain", message)
            .help("choose a --node and a --dir of the same chain"));
    }
    // A single --node can mean one side of a partition. The review has checked the recipients.
    let mut sender = sender
        .new_address()
        .noting_in(None)
        .or_through(others)
        .spreading_pending(context.nodes.len() != 1);
    if expected.is_some() {
        sender = sender.in_turns(dir.files().sending_dir());
    }
    if let Some(genesis) = genesis {
        sender = sender.trusting(genesis);
    }
    let sender = sender.on_signed(|signed| interrupt::set_unfinished(WORK, unfinished(signed)));
    Ok(sender.on_progress(|progress| {
        if matches!(progress, SendProgress::Settled(_)) {
            interrupt::clear_unfinished(WORK);
        }
    }))
}

/// Where commands note undecided transactions: in their folder, or else among the user's own files.
pub fn notes_dir(context: &Context) -> Option<PathBuf> {
    if context.dir.is_dir() {
        return Some(context.dir.files().sending_dir());
    }
    let given = env::var_os("XDG_STATE_HOME").map(PathBuf::from);
    let state = given.filter(|dir| dir.is_absolute());
    let state = state.or_else(|| Some(env::home_dir()?.join(".local/state")))?;
    Some(state.join("tintype"))
}

/// The nodes that a transaction may be sent through if that of `client` dies.
fn other_nodes(client: &Client, context: &Context) -> Result<Vec<Client>> {
    let nodes = match context.nodes.len() {
        0 | 1 => stand_ins(client, known_nodes(&context.dir).unwrap_or_default()),
        _ => context.selection()?.nodes,
    };
    let running = nodes.iter().flat_map(KnownNode::client);
    Ok(running
        .map(|other| context.remembering(other.with_deadline(client.deadline())))
        .collect())
}

/// The folder's nodes and remotes, if `client` is one of them. A node elsewhere may belong to a copy
/// of the testnet, which has the same chain id: then both would execute a transaction.
fn stand_ins(client: &Client, nodes: Vec<KnownNode>) -> Vec<KnownNode> {
    let chosen = KnownNode::Remote(client.clone());
    let is_known = nodes.iter().any(|node| node.is_same(&chosen));
    if is_known { nodes } else { Vec::new() }
}

/// What to report if the command is interrupted while it waits for a transaction.
fn unfinished(signed: &SignedTransaction) -> UnfinishedWork {
    let (id, last_valid) = (signed.id(), signed.transaction.last_valid);
    let details = json!({"id": id, "status": "unknown", "last_valid": last_valid});
    UnfinishedWork {
        message: format!(
            "transaction {id} was sent and may still be committed until height {last_valid}"
        ),
        help: format!("check it with `tintype query tx {id}`"),
        details: details.as_object().cloned().unwrap_or_default(),
        ..UnfinishedWork::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_known_node_is_replaced_by_the_others() {
        let count = |name: &str, url: &str| {
            let known = [("paris", "127.0.0.1:1"), ("rome", "127.0.0.1:3")];
            let known = known.map(|(name, url)| KnownNode::Remote(Client::new(name, url)));
            stand_ins(&Client::new(name, url), known.into()).len()
        };
        assert_eq!(count("paris", "http://127.0.0.1:1"), 2);
        assert_eq!(count("localhost:3", "localhost:3"), 2);
        assert_eq!(count("http://127.0.0.1:5", "http://127.0.0.1:5"), 0);
    }
}
