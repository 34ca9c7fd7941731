//! `tintype query pending`: lists the transactions in the nodes' mempools, oldest first. No proof
//! covers them.

use super::{QueryArgs, incomplete};
use crate::{
    failure::{Failure, Result},
    names::Names,
    nodes::{KnownNode, REMOTE_TIMEOUT, ask_all, context::Context},
    output::table::{counted, grouped, short, table, visible},
    text::operation::describe,
};
use clap::Args;
use client::{api, paths};
use ledger::{hash::TxId, text::secrets::without_passwords};
use serde::Serialize;
use std::{
    collections::{HashMap, HashSet},
    sync::{Mutex, PoisonError},
};

/// The most that a node lists at once.
const PAGE_MAX: usize = 100;
/// Twice the pages of a full mempool. Under load, a list may have no end.
const PAGES_MAX: usize = 2_000;
/// Twice the hex digits of a full mempool.
const DIGITS_MAX: usize = 256 << 20;

#[derive(Clone, Copy, Debug, Args)]
pub struct PendingArgs {
    /// Number of transactions to show of each node [default: 100, or all with --csv]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub limit: Option<u64>,
}

#[derive(Serialize)]
struct PendingReport {
    /// Oldest first, by the earliest position in a node's list.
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
    /// Whether it has listed only some of them.
    cut: bool,
    error: Option<String>,
    #[serde(skip)]
    ids: Vec<TxId>,
}

/// Nodes mostly hold the same transactions, so their lists share the contents.
type Contents = Mutex<HashMap<TxId, api::TransactionContent>>;

/// # Errors
/// Exit code 5 if no node answers. `incomplete` for CSV that would lack a node's transactions.
pub(super) fn run(context: &Context, args: &QueryArgs, what: &PendingArgs) -> Result {
    let (selection, out) = (context.selection()?, context.out);
    let limit = match what.limit {
        Some(limit) => usize::try_from(limit).unwrap_or(usize::MAX),
        None => out.csv().map_or(PAGE_MAX, |_| usize::MAX),
    };
    let contents = Contents::default();
    let answers = ask_all(&selection.nodes, |node| {
        Mempool::read(node, limit, &contents)
    });
    if answers.iter().all(Result::is_err) {
        let first = answers.into_iter().find_map(Result::err);
        return Err(first
            .filter(|_| selection.is_given)
            .unwrap_or_else(|| selection.none_running()));
    }
    let nodes = selection.nodes.iter().zip(answers);
    let nodes = nodes.map(|(node, answer)| answer.unwrap_or_else(|why| Mempool::silent(node, why)));
    let report = PendingReport::new(nodes.collect(), contents);
    let unasked = report.nodes.iter().filter(|node| node.ids.len() < limit);
    let gaps = Vec::from_iter(unasked.filter_map(Mempool::gap));
    if !gaps.is_empty() && args.needs_whole_list(context) {
        let message = format!("the list is incomplete: {}", gaps.join("; "));
        let remedy = "try again, or name the nodes that you need with --node";
        return Err(incomplete(message, remedy));
    }
    out.result(&report, || report.text(&Names::of_chain(context)));
    if out.csv().is_some() {
        for gap in report.nodes.iter().filter_map(Mempool::gap) {
            out.note(&format!("warning: {}", visible(&gap)));
        }
    }
    Ok(())
}

impl Mempool {
    /// Reads the oldest `limit` transactions of a node.
    fn read(node: &KnownNode, limit: usize, contents: &Contents) -> Result<Self> {
        let client = node.client()?;
        // A node that is down must cost little time, but a large page may take long.
        client.status(REMOTE_TIMEOUT)?;
        let (mut ids, mut seen) = (Vec::new(), HashSet::new());
        let (mut after, mut digits, mut pages) = (None::<TxId>, 0, 0);
        loop {
            let wanted = PAGE_MAX.min(limit - ids.len());
            let mut path = format!("{}?limit={wanted}", paths::TRANSACTIONS);
            path.extend(after.map(|id| format!("&after={id}")));
            let page: api::PendingTransactions = client.get(&path)?;
            let mut contents = contents.lock().unwrap_or_else(PoisonError::into_inner);
            for one in page.transactions.into_iter().take(wanted) {
                if let Some((id, content)) = one.id.zip(one.content)
                    && seen.insert(id)
                {
                    digits += content.transaction.len();
                    ids.push(id);
                    contents.entry(id).or_insert(content);
                }
            }
            pages += 1;
            if page.next.is_none()
                || ids.len() >= limit
                || pages == PAGES_MAX
                || digits > DIGITS_MAX
            {
                return Ok(Self {
                    name: without_passwords(node.name()),
                    total: Some(page.total),
                    cut: page.next.is_some(),
                    error: None,
                    ids,
                });
            }
            after = page.next;
        }
    }

    fn silent(node: &KnownNode, why: Failure) -> Self {
        Self {
            name: without_passwords(node.name()),
            total: None,
            cut: false,
            error: Some(why.message),
            ids: Vec::new(),
        }
    }

    /// What the list lacks of this node.
    fn gap(&self) -> Option<String> {
        let name = &self.name;
        if let Some(error) = &self.error {
            return Some(format!("what {name} holds is unknown: {error}"));
        }
        let total = grouped(self.total.filter(|_| self.cut)?);
        let listed = grouped(self.ids.len() as u64);
        Some(format!("{name} holds {total}, and has listed {listed}"))
    }
}

impl PendingReport {
    fn new(nodes: Vec<Mempool>, contents: Contents) -> Self {
        let mut contents = contents
            .into_inner()
            .unwrap_or_else(PoisonError::into_inner);
        let mut held = HashMap::<TxId, (usize, Vec<String>)>::new();
        for node in &nodes {
            for (position, id) in node.ids.iter().enumerate() {
                let (earliest, holders) = held.entry(*id).or_insert((position, Vec::new()));
                *earliest = position.min(*earliest);
                holders.push(node.name.clone());
            }
        }
        let mut held = Vec::from_iter(held);
        held.sort_unstable_by_key(|(id, (earliest, _))| (*earliest, *id));
        let transactions = held.into_iter().filter_map(|(id, (_, nodes))| {
            let content = contents.remove(&id)?;
            Some(Held { id, nodes, content })
        });
        Self {
            transactions: transactions.collect(),
            complete: nodes.iter().all(|node| node.gap().is_none()),
            nodes,
            verified: false,
        }
    }

    fn text(&self, names: &Names) -> String {
        let answering = self.nodes.iter().filter(|node| node.total.is_some());
        let asked = counted(answering.count() as u64, "node");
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
        let mut text = match (rows.is_empty(), self.complete) {
            (true, true) => format!("no pending transactions on {asked}\n"),
            (true, false) => format!("transactions may be pending: only {asked} answered\n"),
            (false, true) => format!("{listed}, as reported by {asked}\n"),
            (false, false) => format!("at least {listed}, as reported by {asked}\n"),
        };
        if !rows.is_empty() {
            text += &table(&["ID", "SENDER", "NONCE", "NODES", "OPERATIONS"], &rows);
        }
        for gap in self.nodes.iter().filter_map(Mempool::gap) {
            text += &format!("incomplete: {}\n", visible(&gap));
        }
        if self.nodes.iter().any(|node| node.cut) {
            text += "There are more: raise --limit, or export all with --csv\n";
        }
        text
    }
}
