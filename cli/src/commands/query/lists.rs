//! `tintype query accounts` and `tintype query spaces`: complete lists, proven with the state.

use super::Query;
use crate::{
    failure::Result,
    output::table::{grouped, or_dash, table},
};
use client::{
    api::{self, ListedAccount, ListedSpace, SpaceSummary},
    get_entries, paths,
};
use ledger::{
    hash::Address,
    state::entries::{Account, Key, Space},
};
use serde_json::json;

pub(super) fn list_accounts(query: &Query<'_>) -> Result {
    let (state, verified) = get_state(query)?;
    let entries = get_entries(query.checker, query.client, &state, Key::accounts_subtree())?;
    let names = query.names();
    let account = |(key, account): (Key, Account)| match key {
        Key::Account(address) => {
            let name = names.name_of(&address);
            Some(ListedAccount::new(name, address, &account))
        }
        _ => None,
    };
    let mut accounts: Vec<_> = entries.into_iter().filter_map(account).collect();
    // Accounts with a name come first.
    accounts.sort_by(|a, b| (a.name.is_none(), &a.name).cmp(&(b.name.is_none(), &b.name)));
    let row = |a: &ListedAccount| {
        vec![
            or_dash(a.name.clone()),
            a.address.to_bech32(),
            query.names.show_amount(a.balance),
            a.nonce.to_string(),
        ]
    };
    let rows: Vec<Vec<String>> = accounts.iter().map(row).collect();
    let list = table(&["NAME", "ADDRESS", "BALANCE", "NONCE"], &rows);
    query.print_list((&state, verified), json!({"accounts": accounts}), &list)
}

pub(super) fn list_spaces(query: &Query<'_>) -> Result {
    let ((state, verified), client) = (get_state(query)?, query.client);
    let mut spaces = Vec::new();
    for (key, space) in get_entries::<Space>(query.checker, client, &state, Key::spaces_subtree())?
    {
        let Key::Space(name) = key else {
            continue;
        };
        let path = paths::space(&name) + &paths::query(Some(state.height.0), &[]);
        let answer: api::Space = client.get(&path)?;
        let summary = SpaceSummary::new(&space, answer.summary.records);
        spaces.push(ListedSpace { name, summary });
    }
    spaces.sort_by(|a, b| a.name.cmp(&b.name));
    let names = query.names();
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
    let list = table(&["NAME", "OWNER", "WRITERS", "RECORDS", "CHANGES"], &rows);
    query.print_list((&state, verified), json!({"spaces": spaces}), &list)
}

/// The answer about the parameters determines the height and the verified state root of a list.
fn get_state(query: &Query<'_>) -> Result<(api::StateProof, bool)> {
    let (answer, verified) = query.get::<api::ChainParameters>(paths::PARAMETERS, &())?;
    Ok((answer.state_proof, verified))
}
