//! `tintype query history`: the transactions of an account, a space or a record, newest first.

use super::{Query, QueryArgs};
use crate::{
    failure::{Failure, Result},
    names::Names,
    nodes::{context::Context, proofs::verification_text},
    output::table::{fields, grouped, short, table},
    text::history::summary,
};
use clap::Args;
use client::{
    MissingHeights,
    api::{self, ExtendedDetail, History, TransactionDetail},
    get_joined_history, get_program_history, paths,
};
use ledger::{hash::Address, state::entries::Key, units::Nonce};
use serde_json::json;

#[derive(Clone, Debug, Args)]
pub struct HistoryArgs {
    /// Name or address of an account
    #[arg(required_unless_present = "space", conflicts_with = "space")]
    pub account: Option<String>,
    /// Show what changed in this space, and all calls of its program, including failed ones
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

pub(super) fn run(context: &Context, args: &QueryArgs, what: &HistoryArgs) -> Result {
    let subject = match (&what.account, what.space.clone(), &what.key) {
        (Some(name), ..) => Key::Account(Names::of_chain(context).address(name)?),
        (None, Some(space), Some(key)) => Key::Record {
            space,
            key: key.clone().into_bytes(),
        },
        (None, Some(space), None) => Key::Space(space),
        (None, None, _) => return Err(Failure::usage("name an account or a space")),
    };
    args.read(context, &|query| show_history(query, &subject, what))
}

fn show_history(query: &Query<'_>, subject: &Key, what: &HistoryArgs) -> Result {
    let (context, checker, client) = (query.context, query.checker, query.client);
    let account = match subject {
        Key::Account(address) => Some(address),
        _ => None,
    };
    let before = what.before.as_deref();
    // Asked first, so that the history has at least the transactions that the account had made.
    let nonce = account.filter(|_| before.is_none());
    let get = |address: &Address| query.get::<api::Account>(&paths::account(address), address);
    let nonce = nonce.map(get).transpose()?;
    let nonce = nonce.map(|(answer, _)| answer.account.nonce);
    let limit = usize::try_from(what.limit).unwrap_or(usize::MAX);
    let others = query.others();
    let joined = match subject {
        Key::Space(name) => get_program_history((checker, client), others, name, before, limit),
        _ => get_joined_history((checker, client), others, subject, before, limit),
    }?;
    let (history, missing) = (&joined.page, joined.missing.as_slice());
    let has_sent = account.and_then(|address| has_all_sent(history, address, nonce));
    // Nonces say nothing of the blocks that were not searched.
    let has_sent = has_sent.filter(|has_all| !has_all || missing.is_empty());
    let mut transactions = ExtendedDetail::all(history.transactions.clone(), joined.receipts);
    joined.movements.add_to(&mut transactions);
    let document = json!({
        "transactions": transactions,
        "next": history.next,
        "from_height": history.from_height,
        "to_height": history.to_height,
        "verified": joined.verified,
        "complete": missing.is_empty() && has_sent != Some(false),
        "missing": missing,
        "sent_complete": has_sent,
    });
    context.out.result(&document, || {
        let names = query.names();
        let rows: Vec<Vec<String>> = transactions.iter().map(|t| row(t, &names)).collect();
        let summary = fields(&[
            (
                "heights",
                format!("{} to {}", history.from_height, history.to_height),
            ),
            ("verified", verification_text(checker, joined.verified)),
            ("complete", completeness_text(missing, has_sent)),
        ]);
        let list = match (rows.as_slice(), missing) {
            ([], []) => "no transactions\n".to_owned(),
            ([], _) => "none in the blocks that were searched\n".to_owned(),
            (rows, _) => table(&["HEIGHT", "ID", "SENDER", "WHAT"], rows),
        };
        let next = history.next.as_ref();
        let next = next.map(|next| format!("\nThere are more: add --before {next}\n"));
        let more = account.filter(|_| next.is_none());
        let more = more.map(|_| "\n`tintype query statement` also lists fees and refunds that others have paid to it\n".to_owned());
        summary + "\n" + &list + &next.or(more).unwrap_or_default()
    });
    Ok(())
}

fn completeness_text(missing: &[MissingHeights], has_all_sent: Option<bool>) -> String {
    let text = |gap: &MissingHeights| format!("{} to {}", gap.from, gap.to);
    let gaps: Vec<String> = missing.iter().map(text).collect();
    match has_all_sent {
        _ if !gaps.is_empty() => format!(
            "no: no node that was asked has searched the blocks {}",
            gaps.join(", ")
        ),
        Some(true) => "yes for sent transactions (proven); received ones are not proven".into(),
        Some(false) => "no: some transactions that the account sent are missing".into(),
        None => {
            "not proven: all blocks were searched, but a node may have left transactions out".into()
        }
    }
}

/// Whether the page has all transactions that the account sent in its range. `None` if this cannot be known. `nonce` is the number of
/// transactions that the account had made before the request, on the first page.
fn has_all_sent(history: &History, address: &Address, nonce: Option<Nonce>) -> Option<bool> {
    let transactions = history.transactions.iter();
    let sent = transactions.filter(|t| t.content.sender == *address);
    let uses_nonce = |t: &&TransactionDetail| {
        let signed = t.content.signed();
        signed.is_none_or(|signed| signed.transaction.uses_nonce())
    };
    let nonces: Vec<u64> = sent.filter(uses_nonce).map(|t| t.content.nonce.0).collect();
    let goes_to_the_start = history.next.is_none();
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

fn row(detail: &ExtendedDetail, names: &Names) -> Vec<String> {
    vec![
        grouped(detail.base.height.0),
        short(&detail.base.id),
        names.name_or_prefix(&detail.base.content.sender),
        summary(detail, names),
    ]
}

#[cfg(test)]
mod tests;
