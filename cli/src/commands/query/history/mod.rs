//! `tintype query history`: the transactions of an account, a space or a record, newest first.

mod export;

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
    JoinedHistory, MissingHeights, ProofChecker,
    api::{self, History, TransactionDetail},
    get_joined_history, get_program_history, paths,
};
use ledger::{hash::Address, state::entries::Key, units::Nonce};
use serde_json::json;

const LACKS_SENT: &str = "some transactions that the account sent are missing";
const PAGE_DEFAULT: usize = 20;
/// The most transactions that a node sends at once.
const PAGE_MAX: usize = 100;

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
    /// Number of transactions to show, at most 100 without --csv [default: 20, or all with --csv]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub limit: Option<u64>,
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
    let limit = what.limit.map(|n| usize::try_from(n).unwrap_or(usize::MAX));
    let before = what.before.as_deref();
    if context.out.csv().is_some() {
        return args.read(context, &|query| {
            export::run(query, &subject, before, limit)
        });
    }
    let limit = limit.unwrap_or(PAGE_DEFAULT);
    if limit > PAGE_MAX {
        let message = format!("a page has at most {PAGE_MAX} transactions");
        return Err(Failure::usage(message).help("add --csv, which exports any number"));
    }
    args.read(context, &|query| show_page(query, &subject, before, limit))
}

const fn account_of(subject: &Key) -> Option<&Address> {
    match subject {
        Key::Account(address) => Some(address),
        _ => None,
    }
}

/// The account's nonce, for a history that begins with the newest block. Ask for it first, so that
/// the history has at least the transactions that the account had made.
fn get_nonce(query: &Query<'_>, subject: &Key, before: Option<&str>) -> Result<Option<Nonce>> {
    let Some(address) = account_of(subject).filter(|_| before.is_none()) else {
        return Ok(None);
    };
    let (answer, _) = query.get::<api::Account>(&paths::account(address), address)?;
    Ok(Some(answer.account.nonce))
}

fn get_page(
    query: &Query<'_>,
    checker: &ProofChecker<'_>,
    subject: &Key,
    before: Option<&str>,
    limit: usize,
) -> client::Result<JoinedHistory> {
    let (node, others) = ((checker, query.client), query.others());
    match subject {
        Key::Space(name) => get_program_history(node, others, name, before, limit),
        _ => get_joined_history(node, others, subject, before, limit),
    }
}

fn show_page(query: &Query<'_>, subject: &Key, before: Option<&str>, limit: usize) -> Result {
    let (context, account) = (query.context, account_of(subject));
    // A page says itself what it lacks.
    let checker = &query.checker.clone().allow_incomplete(true);
    let nonce = get_nonce(query, subject, before)?;
    let joined = get_page(query, checker, subject, before, limit)?;
    let (history, missing) = (&joined.page, joined.missing.as_slice());
    let has_sent = account.and_then(|address| has_all_sent(history, address, nonce));
    // Nonces say nothing of the blocks that were not searched.
    let has_sent = has_sent.filter(|has_all| !has_all || missing.is_empty());
    let transactions = &history.transactions;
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
        let has_more = history.next.is_some();
        let summary = fields(&[
            (
                "heights",
                format!("{} to {}", history.from_height, history.to_height),
            ),
            ("verified", verification_text(checker, joined.verified)),
            ("complete", completeness_text(missing, has_sent, has_more)),
        ]);
        let list = match (rows.as_slice(), missing) {
            ([], []) if history.next.is_none() && has_sent != Some(false) => {
                "no transactions\n".to_owned()
            }
            ([], _) => "no known transactions\n".to_owned(),
            (rows, _) => table(&["HEIGHT", "ID", "SENDER", "WHAT"], rows),
        };
        let next = history.next.as_ref();
        let next = next.map(|next| format!("\nThere are more: add --before {next}, or export all with --csv\n"));
        let more = account.filter(|_| next.is_none());
        let more = more.map(|_| "\n`tintype query statement` also lists fees and refunds that others have paid to it\n".to_owned());
        summary + "\n" + &list + &next.or(more).unwrap_or_default()
    });
    Ok(())
}

fn gaps_text(missing: &[MissingHeights]) -> String {
    let text = |gap: &MissingHeights| format!("{} to {}", gap.from, gap.to);
    let gaps = Vec::from_iter(missing.iter().map(text)).join(", ");
    format!("no node that was asked has searched the blocks {gaps}")
}

fn completeness_text(
    missing: &[MissingHeights],
    has_all_sent: Option<bool>,
    has_more: bool,
) -> String {
    match has_all_sent {
        _ if !missing.is_empty() => format!("no: {}", gaps_text(missing)),
        Some(false) => format!("no: {LACKS_SENT}"),
        _ if has_more => "no: this is one page, and older transactions follow".into(),
        Some(true) => "yes for sent transactions (proven); received ones are not proven".into(),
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

fn row(detail: &TransactionDetail, names: &Names) -> Vec<String> {
    vec![
        grouped(detail.height.0),
        short(&detail.id),
        names.name_or_prefix(&detail.content.sender),
        summary(detail, names),
    ]
}

#[cfg(test)]
mod tests;
