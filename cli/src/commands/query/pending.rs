//! `tintype query pending`: lists the transactions in the nodes' mempools. No proof covers them.

use crate::{
    failure::{Failure, Result},
    names::Names,
    nodes::{KnownNode, REMOTE_TIMEOUT, ask_all, context::Context},
    output::table::{counted, grouped, short, table},
    text::operation::describe,
};
use client::{api, paths};
use ledger::{hash::TxId, text::secrets::without_passwords};
use serde::Serialize;
use std::collections::BTreeMap;

/// The most that a node lists.
const LIST_MAX: usize = 100;

#[derive(Serialize)]
struct PendingReport {
    /// In the order of their senders and nonces.
    transactions: Vec<Held>,
    /// Whether every node has answered, and has listed all that it holds.
    complete: bool,
    nodes: Vec<Mempool>,
    verified: bool,
}

#[derive(Serialize)]
struct Held {
    id: TxId,
    /// The nodes that have listed it.
    nodes: Vec<String>,
    #[serde(flatten)]
    content: api::TransactionContent,
}

#[derive(Serialize)]
struct Mempool {
    name: String,
    /// How many transactions it holds. `None` if it has not answered.
    total: Option<u64>,
    /// Whether it has listed only the newest ones.
    cut: bool,
    error: Option<String>,
}

/// # Errors
/// Exit code 5 if no node answers.
pub(super) fn run(context: &Context) -> Result {
    let selection = context.selection()?;
    let answers = ask_all(&selection.nodes, list_of);
    if answers.iter().all(Result::is_err) {
        let first = answers.into_iter().find_map(Result::err);
        return Err(first
            .filter(|_| selection.is_given)
            .unwrap_or_else(|| selection.none_running()));
    }
    let mut held = BTreeMap::new();
    let mut nodes = Vec::new();
    for (node, answer) in selection.nodes.iter().zip(answers) {
        let name = without_passwords(node.name());
        let total = answer.as_ref().ok().map(|list| list.total);
        nodes.push(Mempool {
            name: name.clone(),
            total,
            cut: total.is_some_and(|total| total > LIST_MAX as u64),
            error: answer.as_ref().err().map(|failure| failure.message.clone()),
        });
        for one in answer.into_iter().flat_map(|list| list.transactions) {
            let Some((id, content)) = one.id.zip(one.content) else {
                continue;
            };
            let place = (content.sender, content.nonce, id);
            let nodes = Vec::new();
            let entry = held.entry(place).or_insert(Held { id, nodes, content });
            entry.nodes.push(name.clone());
        }
    }
    let report = PendingReport {
        transactions: held.into_values().collect(),
        complete: nodes.iter().all(|node| node.total.is_some() && !node.cut),
        nodes,
        verified: false,
    };
    let names = Names::of_chain(context);
    context.out.result(&report, || report.text(&names));
    for gap in report.nodes.iter().filter_map(Mempool::gap) {
        context.out.note(&gap);
    }
    Ok(())
}

fn list_of(node: &KnownNode) -> Result<api::PendingTransactions> {
    let path = format!("{}?limit={LIST_MAX}", paths::TRANSACTIONS);
    let list = node.client()?.get_within(&path, REMOTE_TIMEOUT);
    list.map_err(Failure::from)
}

impl Mempool {
    /// What the list lacks of this node.
    fn gap(&self) -> Option<String> {
        let name = &self.name;
        if let Some(error) = &self.error {
            return Some(format!("warning: what {name} holds is unknown: {error}"));
        }
        let total = grouped(self.total.filter(|_| self.cut)?);
        Some(format!(
            "warning: the list is cut: {name} holds {total}, and is named only for its newest {LIST_MAX}"
        ))
    }
}

impl PendingReport {
    fn text(&self, names: &Names) -> String {
        let answering = self.nodes.iter().filter(|node| node.total.is_some());
        let asked = counted(answering.count() as u64, "node");
        if self.transactions.is_empty() {
            return format!("no pending transactions on {asked}\n");
        }
        let row = |one: &Held| {
            let signed = one.content.signed();
            let operations = signed.iter().flat_map(|s| &s.transaction.operations);
            let operations = Vec::from_iter(operations.map(|o| describe(o, names)));
            vec![
                short(&one.id),
                names.name_or_prefix(&one.content.sender),
                one.content.nonce.to_string(),
                one.nodes.join(", "),
                operations.join("; "),
            ]
        };
        let rows = Vec::from_iter(self.transactions.iter().map(row));
        let listed = counted(rows.len() as u64, "pending transaction");
        let list = table(&["ID", "SENDER", "NONCE", "NODES", "OPERATIONS"], &rows);
        format!("{listed}, as reported by {asked}\n{list}")
    }
}
