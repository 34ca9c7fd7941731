//! `tintype query history --csv`: a whole history, or a failure.
//!
//! It reads all pages before it prints the first row, so a failure leaves no rows behind.

use super::{LACKS_SENT, PAGE_MAX, account_of, gaps_text, get_nonce, get_page, has_all_sent};
use crate::{
    commands::query::{Query, incomplete},
    failure::{Exit, Failure, Result},
};
use client::{JoinedHistory, api::TransactionDetail};
use ledger::state::entries::Key;
use serde::Serialize;

/// Bounds the memory. That is enough for half a million transfers.
const BYTES_MAX: usize = 512 << 20;
/// What a transaction counts as, besides its hex digits.
const TRANSACTION_BYTES: usize = 700;

#[derive(Serialize)]
struct Export {
    transactions: Vec<TransactionDetail>,
    verified: bool,
}

pub(super) fn run(
    query: &Query<'_>,
    subject: &Key,
    before: Option<&str>,
    limit: Option<usize>,
) -> Result {
    let out = query.context.out;
    let nonce = get_nonce(query, subject, before)?;
    let all = get_pages(query, subject, before, limit.unwrap_or(usize::MAX))?;
    let has_sent = account_of(subject).and_then(|own| has_all_sent(&all.page, own, nonce));
    if !all.missing.is_empty() && query.args.allow_incomplete {
        let why = gaps_text(&all.missing);
        out.note(&format!("warning: the history is incomplete: {why}"));
    } else if has_sent == Some(false) {
        let message = format!("the history is incomplete: {LACKS_SENT}");
        if !query.args.allow_incomplete {
            return Err(incomplete(message, "ask another --node"));
        }
        out.note(&format!("warning: {message}"));
    }
    out.document(&Export {
        transactions: all.page.transactions,
        verified: all.verified,
    });
    if let Some(next) = all.page.next {
        out.note(&format!("There are more: add --before {next}"));
    }
    Ok(())
}

/// Joins the pages until the history ends, or has `limit` transactions.
fn get_pages(
    query: &Query<'_>,
    subject: &Key,
    before: Option<&str>,
    limit: usize,
) -> Result<JoinedHistory> {
    let allow_incomplete = query.args.allow_incomplete;
    let checker = query.checker.clone().allow_incomplete(allow_incomplete);
    let remedy = format!(
        "ask a --node that has these blocks, wait until the node has fetched (--backfill) and indexed them, or read a backup into SQL with `tintype mirror ledger.sqlite --once --from BACKUP{}`",
        query.context.dir_option()
    );
    let mut bytes = 0;
    let mut get = |before: Option<&str>, wanted: usize| {
        let found = get_page(query, &checker, subject, before, wanted.min(PAGE_MAX));
        let found = found.map_err(|error| match &*error.code {
            "incomplete" => incomplete(error.message, &remedy),
            _ => error.into(),
        })?;
        // An empty page counts, too, so that a faulty node cannot keep the command running.
        bytes += TRANSACTION_BYTES * PAGE_MAX;
        let transactions = found.page.transactions.iter();
        bytes += transactions
            .map(|one| one.content.transaction.len())
            .sum::<usize>();
        if bytes > BYTES_MAX {
            let message = "the history is too large for one export";
            return Err(Failure::new(Exit::Refused, "too_large", message)
                .help("export it in parts with --limit and --before, or use `tintype mirror`"));
        }
        Ok(found)
    };
    let mut all = get(before, limit)?;
    while all.page.next.is_some() && all.page.transactions.len() < limit {
        let wanted = limit - all.page.transactions.len();
        let older = get(all.page.next.as_deref(), wanted)?;
        all.page.transactions.extend(older.page.transactions);
        all.page.next = older.page.next;
        all.verified &= older.verified;
        // The first page's gaps cover the following pages, unless a node has pruned or failed since.
        if all.missing.is_empty() {
            all.missing = older.missing;
        }
    }
    Ok(all)
}
