//! Sends transactions for commands. Checks that the keys are for the node's chain, and reports an unfinished transaction if the command is
//! interrupted.

use crate::{
    context::Context,
    failure::{Exit, Failure, Result},
    interrupt::{self, UnfinishedWork},
    testnet::{Member, Testnet, process},
};
pub use client::Options;
use client::{Client, ErrorKind, Progress, Sender, is_node_address};
use ledger::hash::TxId;
use serde_json::Map;

/// The name of this work for [`interrupt::set_unfinished`].
const WORK: &str = "transaction";

/// Connects to the chain of `client`. If its node dies, transactions are sent through the other nodes of the testnet.
/// The client's deadline holds for all of them.
///
/// # Errors
/// `wrong_chain` if the testnet's folder has the genesis of another chain: the keys there are for that chain.
pub fn sender(client: &Client, context: &Context) -> Result<Sender> {
    let dir = &context.dir;
    let members = Testnet::at(dir).members().unwrap_or_default();
    let running = |member: &Member| {
        let info = process::running_process(member)?;
        Some(Client::new(&member.name, &info.http).with_deadline(client.deadline()))
    };
    let others = stand_ins(client, members.iter().filter_map(running).collect());
    let sender = match Sender::new(client) {
        // The node has died since it was chosen.
        Err(error) if error.kind == ErrorKind::Unreachable && context.node.is_none() => {
            let found = others.iter().find_map(|other| Sender::new(other).ok());
            found.ok_or(error)?
        }
        connected => connected?,
    };
    let chain = sender.chain();
    let genesis = Testnet::at(dir).genesis().ok();
    let expected = genesis.map(|genesis| genesis.chain_id());
    if let Some(expected) = expected.filter(|expected| *expected != chain) {
        let (name, dir) = (client.name(), dir.display());
        let message = format!(
            "{name} runs chain {chain:.12}, but the keys in {dir} are for chain {expected:.12}"
        );
        return Err(Failure::new(Exit::Refused, "wrong_chain", message)
            .help("choose a --node and a --dir of the same chain"));
    }
    let mut sender = sender.or_through(others);
    if expected.is_some() {
        sender = sender.in_turns(Testnet::at(dir).sending_dir());
    }
    Ok(sender.on_progress(|progress| match progress {
        Progress::Signed(id) => interrupt::set_unfinished(WORK, unfinished_transaction(&id)),
        Progress::Settled(_) => interrupt::clear_unfinished(WORK),
    }))
}

/// The testnet's nodes, if `client` is one of them. A node elsewhere may belong to a copy of the
/// testnet, which has the same chain id: then both would execute a transaction.
fn stand_ins(client: &Client, nodes: Vec<Client>) -> Vec<Client> {
    let local = |client: &Client| client.url().replace("//localhost:", "//127.0.0.1:");
    // A node that has a name here was found in the folder, and may have died since.
    let is_own =
        !is_node_address(client.name()) || nodes.iter().any(|node| local(node) == local(client));
    if is_own { nodes } else { Vec::new() }
}

/// What to report if the command is interrupted while it waits for a transaction.
fn unfinished_transaction(id: &TxId) -> UnfinishedWork {
    UnfinishedWork {
        message: format!("transaction {id} was sent and may still be committed"),
        help: format!("check it with `tintype query tx {id}`"),
        details: Map::from_iter([("id".to_owned(), id.to_string().into())]),
        ..UnfinishedWork::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_node_of_the_testnet_is_replaced_by_its_others() {
        let count = |name: &str, url: &str| {
            let own = vec![Client::new("node1", "http://127.0.0.1:3")];
            stand_ins(&Client::new(name, url), own).len()
        };
        assert_eq!(count("node0", "http://127.0.0.1:1"), 1);
        assert_eq!(count("localhost:3", "localhost:3"), 1);
        assert_eq!(count("http://127.0.0.1:5", "http://127.0.0.1:5"), 0);
    }
}
