//! `tintype query accounts` and `tintype query spaces`: complete lists, proven with the state.

use super::{Node, QueryArgs};
use crate::{
    api::{self, ListedAccount, ListedSpace, SpaceSummary},
    context::Context,
    failure::Result,
    names::Names,
    proofs::verification_text,
    table::{grouped, or_dash, table},
};
use client::{get_entries, paths, query};
use ledger::{
    hash::Address,
    state::{
        entries::{Account, Entry, Key, Space},
        tree::Prefix,
    },
    units::Height,
};
use serde_json::{Value, json};

pub(super) fn list_accounts(context: &Context, node: Node<'_>, args: &QueryArgs) -> Result {
    let list = get_list::<Account>(node, args, Key::accounts_subtree())?;
    let names = Names::of(&context.dir);
    let account = |(key, account): (Key, Account)| match key {
        Key::Account(address) => {
            let name = names.name_of(&address);
            Some(ListedAccount::new(name, address, &account))
        }
        _ => None,
    };
    let mut accounts: Vec<_> = list.entries.into_iter().filter_map(account).collect();
    // Accounts with a name come first.
    accounts.sort_by(|a, b| (a.name.is_none(), &a.name).cmp(&(b.name.is_none(), &b.name)));
    context
        .out
        .result(&list.state.document("accounts", &json!(accounts)), || {
            let row = |a: &ListedAccount| {
                vec![
                    or_dash(a.name.clone()),
                    a.address.to_bech32(),
                    grouped(a.balance.0),
                    a.nonce.to_string(),
                ]
            };
            let rows: Vec<Vec<String>> = accounts.iter().map(row).collect();
            list.state.text() + &table(&["NAME", "ADDRESS", "BALANCE", "NONCE"], &rows)
        });
    Ok(())
}

pub(super) fn list_spaces(
    context: &Context,
    (checker, client): Node<'_>,
    args: &QueryArgs,
) -> Result {
    let list = get_list::<Space>((checker, client), args, Key::spaces_subtree())?;
    let mut spaces = Vec::new();
    for (key, space) in list.entries {
        let Key::Space(name) = key else {
            continue;
        };
        let path = paths::space(&name) + &query(Some(list.state.height.0), &[]);
        let answer: api::Space = client.get(&path)?;
        let summary = SpaceSummary::new(&space, answer.summary.records);
        spaces.push(ListedSpace { name, summary });
    }
    spaces.sort_by(|a, b| a.name.cmp(&b.name));
    let names = Names::of(&context.dir);
    context
        .out
        .result(&list.state.document("spaces", &json!(spaces)), || {
            let name = |address: &Address| names.show(address);
            let row = |s: &ListedSpace| {
                let writers: Vec<String> = s.summary.writers.iter().map(name).collect();
                vec![
                    s.name.clone(),
                    name(&s.summary.owner),
                    writers.join(", "),
                    grouped(s.summary.records),
                    grouped(s.summary.changes),
                ]
            };
            let rows: Vec<Vec<String>> = spaces.iter().map(row).collect();
            let headers = ["NAME", "OWNER", "WRITERS", "RECORDS", "CHANGES"];
            list.state.text() + &table(&headers, &rows)
        });
    Ok(())
}

struct List<E> {
    entries: Vec<(Key, E)>,
    state: ListState,
}

/// The state that a list comes from.
struct ListState {
    height: Height,
    state_root: ledger::hash::StateRoot,
    verified: bool,
    verdict: String,
}

impl ListState {
    fn document(&self, name: &str, list: &Value) -> Value {
        json!({
            name: list,
            "height": self.height,
            "state_root": self.state_root,
            "verified": self.verified,
        })
    }

    fn text(&self) -> String {
        format!("height {}, verified: {}\n", self.height, self.verdict)
    }
}

/// Lists all entries of a kind at one height.
fn get_list<E: Entry>(
    (checker, client): Node<'_>,
    args: &QueryArgs,
    subtree: Prefix,
) -> Result<List<E>> {
    // The answer about the parameters determines the height and the verified state root.
    let path = paths::PARAMETERS.to_owned() + &query(args.height, &["proof=true"]);
    let (answer, verified) = checker.get_verified::<api::ChainParameters>(&path, &())?;
    let state_proof = answer.state_proof;
    Ok(List {
        entries: get_entries(checker, client, &state_proof, subtree)?,
        state: ListState {
            height: state_proof.height,
            state_root: state_proof.state_root,
            verified,
            verdict: verification_text(checker, verified),
        },
    })
}
