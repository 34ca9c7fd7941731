//! The history of an account, a space or a record. Each transaction is verified with its block.

use crate::{
    Client, Explained, ProofChecker, Result, answer::is_detail_of, paths, programs::receipt_in,
};
use api_types::{Block, History, MovementsById, TransactionAnswer, TransactionDetail};
use ledger::{
    meaning::has_unrecognized,
    state::{Code, Outcome, entries::Key, failed_calls, subjects, subjects_with_receipt},
    units::Height,
};
use percent_encoding::percent_decode_str;

/// Requests a page of the history of `subject`. Also returns whether each transaction is proven to be in its block, with this outcome. Nothing
/// proves that the list is complete.
///
/// # Errors
/// [`ErrorKind::NotVerified`](crate::ErrorKind::NotVerified) if a transaction is not in its block.
pub fn get_history(
    checker: &ProofChecker<'_>,
    client: &Client,
    subject: &Key,
    path: &str,
) -> Result<(History, bool)> {
    if !path
        .split(['?', '&'])
        .any(|part| part.starts_with("before="))
    {
        checker.current_height()?;
    }
    let (history, _, verified) = get_with_movements(checker, client, subject, path)?;
    Ok((history, verified))
}

/// A node can prune a block after it has listed it. Its next page then leaves that block out.
pub(crate) fn get_with_movements(
    checker: &ProofChecker<'_>,
    client: &Client,
    subject: &Key,
    path: &str,
) -> Result<(History, MovementsById, bool)> {
    match get_verified_page(checker, client, subject, path) {
        Err(error) if error.code == "pruned" => get_verified_page(checker, client, subject, path),
        page => page,
    }
}

fn get_verified_page(
    checker: &ProofChecker<'_>,
    client: &Client,
    subject: &Key,
    path: &str,
) -> Result<(History, MovementsById, bool)> {
    let (mut history, movements): (History, _) = client.get_with_movements(path)?;
    // A node merges two lists for `failed=true`, and does not look for equal entries.
    history.transactions.dedup();
    if !is_in_order(&history, path) {
        return Err(checker.invalid_answer("its transactions are repeated or out of order"));
    }
    let mut verified = true;
    let is_asked = path.split(['?', '&']).any(|part| part == "failed=true");
    let failed = match subject {
        Key::Space(name) if is_asked => Some(failed_calls(name)),
        _ => None,
    };
    let of_blocks = history.transactions.chunk_by(|a, b| a.height == b.height);
    for transactions in of_blocks {
        let Some(first) = transactions.first() else {
            continue;
        };
        let name = first.height.to_string();
        let block: Block = client.get(&paths::block(&name))?;
        verified &= checker.verify_block(&block, &name)?;
        for one in transactions {
            if !is_detail_of(one, &block)
                || !is_about(checker, client, (one, &block), subject, failed.as_ref())?
            {
                let why = "a transaction does not match its block, or belongs to another history";
                return Err(checker.invalid_answer(why));
            }
        }
    }
    Ok((history, movements, verified))
}

pub(crate) fn position(text: &str) -> Option<(Height, u32)> {
    let (height, index) = text.split_once('-')?;
    Some((height.parse().ok()?, index.parse().ok()?))
}

/// Whether a page is newest first, and stays below the position `before` in its request. Otherwise a
/// node could list a true payment twice.
fn is_in_order(page: &History, path: &str) -> bool {
    let before = path
        .split(['?', '&'])
        .find_map(|part| part.strip_prefix("before="));
    let before = before.and_then(|text| position(&percent_decode_str(text).decode_utf8_lossy()));
    let listed = page.transactions.iter().map(|one| (one.height, one.index));
    let positions = Vec::from_iter(before.into_iter().chain(listed));
    let next = page.next.as_deref().and_then(position);
    positions.is_sorted_by(|newer, older| newer > older)
        && next
            .zip(positions.last())
            .is_none_or(|(next, last)| next <= *last)
}

/// Only its receipt shows what a program has written, and whom it has paid. An unrecognized
/// operation may concern any entry.
fn is_about(
    checker: &ProofChecker<'_>,
    client: &Client,
    (detail, block): (&TransactionDetail, &Block),
    subject: &Key,
    failed: Option<&Key>,
) -> Result<bool> {
    let Some(signed) = detail.content.signed() else {
        return Ok(false);
    };
    let (transaction, outcome) = (&signed.transaction, &Outcome::from(detail.outcome));
    if detail.outcome == Code::Applied && has_unrecognized(&transaction.operations) {
        return Ok(true);
    }
    let obvious = subjects(transaction, outcome);
    let is_obvious = obvious.contains(subject) || failed.is_some_and(|key| obvious.contains(key));
    if is_obvious || !transaction.uses_programs() {
        return Ok(is_obvious);
    }
    let answer: Explained<TransactionAnswer> = client.get(&paths::transaction(&detail.id))?;
    let (receipt, _) = receipt_in(checker, client, block, &answer)?;
    let all = subjects_with_receipt(transaction, outcome, Some(&receipt));
    Ok(receipt.index == detail.index && all.contains(subject))
}
