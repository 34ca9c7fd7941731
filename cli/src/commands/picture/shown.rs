//! A picture as `picture show` prints it.

use super::{missing_nodes, name, short_name, short_names};
use crate::{
    names::Names,
    output::table::{counted, fields, grouped, table},
    text::operation::describe,
};
use client::api;
use ledger::{
    hash::{Address, StateRoot},
    picture::InFlight,
    transaction::SignedTransaction,
    units::Height,
};
use serde::Serialize;
use std::collections::BTreeMap;

/// The most nodes that a line names as sources of transactions in flight.
const SOURCES_MAX: usize = 3;
/// The most waiting transactions that the text lists.
const IDS_MAX: usize = 10;

/// A picture with names instead of addresses.
#[derive(Debug, Serialize)]
pub(super) struct ShownPicture {
    pub height: Height,
    /// The certified state root of the height. `None` if the node has no header for it.
    pub root: Option<StateRoot>,
    pub complete: bool,
    /// The last height whose block may contain the missing reports. `None` if the picture is closed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open_until: Option<Height>,
    pub missing: Vec<String>,
    /// Followers that have sent no report. Those that are not in `missing` have left.
    pub silent_followers: Vec<String>,
    pub waiting: Vec<String>,
    pub parts: Vec<ShownPart>,
    pub in_flight: Vec<ShownFlight>,
    pub verified: bool,
    /// The transactions that the text lists, by id.
    #[serde(skip)]
    pub transactions: BTreeMap<String, SignedTransaction>,
}

#[derive(Debug, Serialize)]
pub(super) struct ShownPart {
    pub node: String,
    pub waiting: u64,
    /// Those that its own clients had submitted.
    pub from_clients: u64,
}

#[derive(Debug, Serialize)]
pub(super) struct ShownFlight {
    pub from: String,
    pub to: String,
    pub transactions: Vec<String>,
}

impl ShownPicture {
    pub fn new(
        picture: &api::Picture,
        root: Option<StateRoot>,
        verified: bool,
        names: &Names,
    ) -> Self {
        let name = |address: &Address| name(names, address);
        let ids = |ids: &[ledger::hash::TxId]| ids.iter().map(ToString::to_string).collect();
        let part = |part: &api::NodePart| ShownPart {
            node: name(&part.node),
            waiting: part.waiting,
            from_clients: part.from_clients,
        };
        let flight = |flight: &InFlight| ShownFlight {
            from: name(&flight.from),
            to: name(&flight.to),
            transactions: ids(&flight.transactions),
        };
        let mut parts: Vec<ShownPart> = picture.parts.iter().map(part).collect();
        parts.sort_by(|a, b| a.node.cmp(&b.node));
        let mut in_flight: Vec<ShownFlight> = picture.in_flight.iter().map(flight).collect();
        in_flight.sort_by(|a, b| (&a.from, &a.to).cmp(&(&b.from, &b.to)));
        let (missing, silent) = (
            missing_nodes(names, picture),
            picture.certified.absent_others(),
        );
        Self {
            height: picture.height,
            root,
            complete: missing.is_empty(),
            open_until: None,
            missing,
            silent_followers: silent.iter().map(name).collect(),
            waiting: ids(&picture.waiting),
            parts,
            in_flight,
            verified,
            transactions: BTreeMap::new(),
        }
    }

    /// An id is the hash of its transaction, so a node cannot substitute another one.
    pub fn add_transactions<'a>(&mut self, all: impl IntoIterator<Item = &'a SignedTransaction>) {
        for signed in all {
            let id = signed.id().to_string();
            if self
                .waiting
                .iter()
                .take(IDS_MAX)
                .any(|listed| *listed == id)
            {
                self.transactions.insert(id, signed.clone());
            }
        }
    }

    fn transaction_row(&self, id: &str, names: &Names) -> Vec<String> {
        let Some(SignedTransaction { transaction, .. }) = self.transactions.get(id) else {
            return vec![id.to_owned(), "?".into(), "?".into()];
        };
        let operations = transaction
            .operations
            .iter()
            .map(|one| describe(one, names));
        vec![
            format!("{id:.12}"),
            names.name_or_prefix(&transaction.account()),
            Vec::from_iter(operations).join("; "),
        ]
    }

    pub fn text(&self, names: &Names) -> String {
        let complete = match self.missing.as_slice() {
            [] if self.silent_followers.is_empty() => "yes: all nodes have reported".to_owned(),
            [] => format!(
                "yes, without followers that have left: {}",
                short_names(&self.silent_followers)
            ),
            missing => {
                let missing = short_names(missing);
                match self.open_until {
                    Some(height) => format!(
                        "not yet: no report of {missing}, which can still come before the next snapshot, up to height {height} at the latest"
                    ),
                    None => format!("no, without {missing}"),
                }
            }
        };
        let root = self
            .root
            .map_or("unknown".to_owned(), |root| root.to_string());
        let mut text = fields(&[
            ("height", grouped(self.height.0)),
            ("state root", root),
            ("complete", complete),
            ("waiting", counted(self.waiting.len() as u64, "transaction")),
            ("verified", if self.verified { "yes" } else { "no" }.into()),
        ]);
        let row = |part: &ShownPart| {
            vec![
                short_name(&part.node),
                grouped(part.waiting),
                grouped(part.from_clients),
                self.arriving_text(&part.node),
            ]
        };
        let missing = |node: &String| {
            let unknown = || "?".to_owned();
            vec![short_name(node), unknown(), unknown(), unknown()]
        };
        let rows = self.parts.iter().map(row);
        let rows: Vec<Vec<String>> = rows.chain(self.missing.iter().map(missing)).collect();
        text.push('\n');
        text += &table(&["NODE", "WAITING", "FROM-CLIENTS", "ARRIVING"], &rows);
        if !self.waiting.is_empty() {
            let listed = self.waiting.iter().take(IDS_MAX);
            let rows = Vec::from_iter(listed.map(|id| self.transaction_row(id, names)));
            text.push('\n');
            text += &table(&["WAITING-TRANSACTION", "SENDER", "WHAT"], &rows);
        }
        if self.waiting.len() > IDS_MAX {
            let more = grouped((self.waiting.len() - IDS_MAX) as u64);
            text.push_str(&format!("and {more} more: use --json to see all\n"));
        }
        text
    }

    /// What was in flight to a node, and from where. Many sources are only counted, so that the line fits a terminal.
    fn arriving_text(&self, node: &str) -> String {
        let arriving = self.in_flight.iter().filter(|flight| flight.to == node);
        let arriving: Vec<&ShownFlight> = arriving.collect();
        let count = |flight: &ShownFlight| flight.transactions.len() as u64;
        if arriving.len() > SOURCES_MAX {
            let total = arriving.iter().map(|flight| count(flight)).sum();
            return format!("{} from {} nodes", grouped(total), arriving.len());
        }
        let one = |flight: &&ShownFlight| {
            format!(
                "{} from {}",
                grouped(count(flight)),
                short_name(&flight.from)
            )
        };
        arriving.iter().map(one).collect::<Vec<_>>().join(", ")
    }
}
