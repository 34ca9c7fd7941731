//! `tintype query history`: the transactions of an account, a space or a record, newest first.

use super::{QueryArgs, name_or_prefix};
use crate::{
    api::{self, History, TransactionDetail},
    context::Context,
    failure::{Failure, Result},
    names::Names,
    operation_text::approved_protocol,
    operation_text::describe,
    proofs::verification_text,
    table::{fields, grouped, short, table},
};
use clap::Args;
use client::{Client, ProofChecker, get_history, paths};
use ledger::{
    hash::Address,
    outcome::Code,
    program::receipt::PROGRAM_FAILED,
    state::entries::Key,
    units::{Height, Nonce},
};
use serde_json::json;

#[derive(Clone, Debug, Args)]
pub struct HistoryArgs {
    /// Name or address of an account
    #[arg(required_unless_present = "space", conflicts_with = "space")]
    pub account: Option<String>,
    /// Show what changed in this space
    #[arg(long, value_name = "NAME")]
    pub space: Option<String>,
    /// With --space: show only the changes of this record
    #[arg(long, value_name = "KEY", requires = "space")]
    pub key: Option<String>,
    /// Number of transactions to show
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=100))]
    pub limit: u64,
    /// Continue from the previous page: the value of its field `next`
    #[arg(long, value_name = "NEXT")]
    pub before: Option<String>,
}

pub(super) fn show_history(context: &Context, args: &QueryArgs, what: &HistoryArgs) -> Result {
    let names = Names::of(&context.dir);
    let account = what.account.as_deref().map(|name| names.address(name));
    let account = account.transpose()?;
    let (path, subject) = match (&account, &what.space, &what.key) {
        (Some(address), ..) => (paths::account_history(address), Key::Account(*address)),
        (None, Some(space), Some(key)) => (
            paths::record_history(space, key),
            Key::Record {
                space: space.clone(),
                key: key.clone().into_bytes(),
            },
        ),
        (None, Some(space), None) => (paths::space_history(space), Key::Space(space.clone())),
        (None, None, _) => return Err(Failure::usage("name an account or a space")),
    };
    let client = args.client(context)?;
    let checker = args.checker(context, &client)?;
    // Asked first, so that the history has at least the transactions that the account had made.
    let nonce = match &account {
        Some(address) if what.before.is_none() => Some(get_nonce(&checker, address)?),
        _ => None,
    };
    let mut query = format!("?limit={}", what.limit);
    if let Some(before) = &what.before {
        query.push_str(&format!("&before={before}"));
    }
    let (history, verified) = get_with_past(&checker, &client, &subject, &(path + &query))?;
    let transactions = &history.transactions;
    let is_complete = account.and_then(|address| has_all_sent(&history, &address, nonce));
    let document = json!({
        "transactions": transactions,
        "next": history.next,
        "from_height": history.from_height,
        "to_height": history.to_height,
        "verified": verified,
        "sent_complete": is_complete,
    });
    context.out.result(&document, || {
        let rows: Vec<Vec<String>> = transactions.iter().map(|t| row(t, &names)).collect();
        let complete = match is_complete {
            Some(true) => "yes for sent transactions (proven); received ones are not proven",
            Some(false) => "no: some transactions that the account sent are missing",
            None => "not proven: the node may have left out transactions before and after those that are shown",
        };
        let summary = fields(&[
            (
                "heights",
                format!("{} to {}", history.from_height, history.to_height),
            ),
            ("verified", verification_text(&checker, verified)),
            ("complete", complete.into()),
        ]);
        let list = match rows.as_slice() {
            [] => "no transactions\n".to_owned(),
            rows => table(&["HEIGHT", "ID", "SENDER", "WHAT"], rows),
        };
        let next = history.next.as_ref();
        let next = next.map(|next| format!("\nThere are more: add --before {next}\n"));
        summary + "\n" + &list + &next.unwrap_or_default()
    });
    Ok(())
}

fn get_with_past(
    checker: &ProofChecker<'_>,
    client: &Client,
    subject: &Key,
    path: &str,
) -> client::Result<(History, bool)> {
    match get_history(checker, client, subject, &format!("{path}&past=true")) {
        // An older node does not know the parameter.
        Err(error) if error.code == "bad_request" => get_history(checker, client, subject, path),
        answer => answer,
    }
}

fn get_nonce(checker: &ProofChecker<'_>, address: &Address) -> Result<Nonce> {
    let path = paths::account(address) + "?proof=true";
    let (answer, _) = checker.get_verified::<api::Account>(&path, address)?;
    Ok(answer.account.nonce)
}

/// Whether the page has all transactions that the account sent in its range. `None` if this cannot be known. `nonce` is the number of
/// transactions that the account had made before the request, on the first page.
fn has_all_sent(history: &History, address: &Address, nonce: Option<Nonce>) -> Option<bool> {
    let transactions = history.transactions.iter();
    let sent = transactions.filter(|t| t.content.sender == *address);
    // Reports of waiting transactions and approvals of upgrades use no nonce.
    let uses_no_nonce = |t: &&TransactionDetail| {
        let mut operations = t.content.operations.iter();
        operations.any(|o| {
            matches!(o, api::Operation::ReportWaiting { .. }) || approved_protocol(o).is_some()
        })
    };
    let nonces: Vec<u64> = sent
        .filter(|t| !uses_no_nonce(t))
        .map(|t| t.content.nonce.0)
        .collect();
    let goes_to_the_start = history.next.is_none() && history.from_height <= Height(1);
    let lacks_oldest = goes_to_the_start && nonces.last().is_some_and(|oldest| *oldest > 0);
    if lacks_oldest || !nonces.is_sorted_by(|newer, older| *newer == older + 1) {
        return Some(false);
    }
    match (nonce?.0, nonces.first()) {
        (0, _) => Some(true),
        (nonce, Some(newest)) => Some(*newest >= nonce - 1),
        // The newest one may be on a later page.
        (_, None) => goes_to_the_start.then_some(false),
    }
}

fn row(detail: &TransactionDetail, names: &Names) -> Vec<String> {
    vec![
        grouped(detail.height.0),
        short(&detail.id),
        name_or_prefix(names, &detail.content.sender),
        summary(detail, names),
    ]
}

/// What a transaction does, in one line.
pub fn summary(detail: &TransactionDetail, names: &Names) -> String {
    let operations = detail.content.operations.iter();
    let operations: Vec<String> = operations.map(|o| describe(o, names)).collect();
    let text = operations.join("; ");
    match detail.outcome {
        Code::Applied => text,
        PROGRAM_FAILED
            if detail
                .content
                .signed()
                .is_some_and(|s| s.transaction.uses_programs()) =>
        {
            format!("failed ({}): {text}", client::PROGRAM_FAILED_CODE)
        }
        code => format!("failed ({}): {text}", client::code_text(code)),
    }
}

#[cfg(test)]
mod tests;
