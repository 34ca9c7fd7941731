//! The history of an account, a space or a record. Each transaction is verified by its path.

use crate::{
    Client, ProofChecker, Result,
    transaction::{NO_RECEIPT, receipt_of, with_proof},
};
use api_types::{History, InclusionProof, TransactionDetail};
use ledger::{
    block::Header,
    meaning::has_unrecognized,
    state::{Code, Outcome, entries::Key, failed_calls, subjects_with_receipt},
    transaction::Transaction,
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
    get_checked_page(checker, client, subject, path)
}

pub(crate) fn get_checked_page(
    checker: &ProofChecker<'_>,
    client: &Client,
    subject: &Key,
    path: &str,
) -> Result<(History, bool)> {
    let get = || client.get(&with_proof(path));
    let mut page: History = match get() {
        // A node can prune a block while it makes the page. Its next page leaves that block out.
        Err(error) if error.code == "pruned" => get(),
        answer => answer,
    }?;
    let headers = std::mem::take(&mut page.headers);
    // A node merges two lists for `failed=true`, and does not look for equal entries.
    page.transactions.dedup();
    if !is_in_order(&page, path) {
        return Err(checker.invalid_answer("its transactions are repeated or out of order"));
    }
    let mut subjects = vec![subject.clone()];
    if let Key::Space(name) = subject
        && path.split(['?', '&']).any(|part| part == "failed=true")
    {
        subjects.push(failed_calls(name));
    }
    let filters = [subjects];
    let mut verified = true;
    for of_block in page.transactions.chunk_by_mut(|a, b| a.height == b.height) {
        let height = of_block.first().map(|detail| detail.height);
        let certified = headers.iter().find(|one| Some(one.header.height) == height);
        if let Some(certified) = certified {
            verified &= checker.verify_certified(certified.clone())?;
        }
        let header = certified.map(|one| &one.header);
        for detail in of_block {
            verified &= verify_detail(checker, detail, header, &filters)?;
            let receipt = detail.facts.receipt.take();
            detail.derive_facts(receipt);
        }
    }
    Ok((page, verified))
}

/// Verifies that the block of `header` contains the transaction, and that it concerns one subject of
/// each filter. Replaces the node's receipt by the proven one. Returns false if a part of the proof
/// is missing, and that is accepted.
pub(crate) fn verify_detail(
    checker: &ProofChecker<'_>,
    detail: &mut TransactionDetail,
    header: Option<&Header>,
    filters: &[Vec<Key>],
) -> Result<bool> {
    let invalid = || {
        let why = "a transaction does not match its block, or belongs to another history";
        checker.invalid_answer(why)
    };
    let TransactionDetail {
        id,
        height: _,
        index,
        time,
        outcome,
        content,
        facts,
        inclusion,
    } = detail;
    let signed = content.signed().filter(|_| content.belongs_to(id));
    let transaction = signed.ok_or_else(invalid)?.transaction;
    let (Some(inclusion), Some(header)) = (inclusion.as_ref(), header) else {
        checker.report_unproven("a transaction has no proof")?;
        return Ok(false);
    };
    if (*index, *outcome, *time) != (inclusion.index, inclusion.outcome, header.time)
        || !inclusion.proves(*id, header)
    {
        return Err(invalid());
    }
    facts.receipt = receipt_of(checker, *id, inclusion, header)?;
    if transaction.uses_programs() && facts.receipt.is_none() {
        checker.report_unproven(NO_RECEIPT)?;
        return Ok(false);
    }
    let is_selected = |subjects: &Vec<Key>| is_about(&transaction, inclusion, header, subjects);
    if !filters.iter().all(is_selected) {
        return Err(invalid());
    }
    Ok(true)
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
    transaction: &Transaction,
    inclusion: &InclusionProof,
    header: &Header,
    subjects: &[Key],
) -> bool {
    if inclusion.outcome == Code::Applied && has_unrecognized(&transaction.operations) {
        return true;
    }
    let page = inclusion.proven_receipt_page(header);
    let receipts = page.and_then(|page| page.transaction.receipts());
    let receipt = receipts
        .iter()
        .flatten()
        .find(|one| one.index == inclusion.index);
    let own = subjects_with_receipt(transaction, &Outcome::from(inclusion.outcome), receipt);
    subjects.iter().any(|subject| own.contains(subject))
}
