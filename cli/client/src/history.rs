//! The history of an account, a space or a record. Each transaction is verified by its path.

use crate::{
    Client, ProofChecker, Result,
    transaction::{NO_RECEIPT, receipt_of, with_proof},
};
use api_types::{History, InclusionProof, MovementsById, Receipt, TransactionDetail};
use ledger::{
    block::{CertifiedHeader, Header},
    meaning::has_unrecognized,
    state::{Code, Outcome, entries::Key, failed_calls, subjects_with_receipt},
    transaction::Transaction,
    units::Height,
};
use percent_encoding::percent_decode_str;
use serde::Deserialize;

/// A [`History`] with the proof of each item.
#[derive(Deserialize)]
struct PageWithProofs {
    transactions: Vec<ItemWithProof>,
    next: Option<String>,
    from_height: Height,
    to_height: Height,
    #[serde(default)]
    headers: Vec<CertifiedHeader>,
}

#[derive(Deserialize)]
struct ItemWithProof {
    #[serde(flatten)]
    detail: TransactionDetail,
    inclusion: Option<InclusionProof>,
    /// As the node says, until the proven one replaces it.
    receipt: Option<Receipt>,
}

/// A page of one node's history, after its proofs were checked.
pub(crate) struct CheckedPage {
    pub page: History,
    pub movements: MovementsById,
    pub receipts: Vec<Receipt>,
    pub verified: bool,
}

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
    let checked = get_checked_page(checker, client, subject, path)?;
    Ok((checked.page, checked.verified))
}

pub(crate) fn get_checked_page(
    checker: &ProofChecker<'_>,
    client: &Client,
    subject: &Key,
    path: &str,
) -> Result<CheckedPage> {
    let get = || with_proof(checker, path, |path| client.get_with_movements(path));
    let (mut found, movements): (PageWithProofs, _) = match get() {
        // A node can prune a block while it makes the page. Its next page leaves that block out.
        Err(error) if error.code == "pruned" => get(),
        answer => answer,
    }?;
    let items = &mut found.transactions;
    // A node merges two lists for `failed=true`, and does not look for equal entries.
    items.dedup_by(|one, other| one.detail == other.detail);
    let page = History {
        transactions: items.iter().map(|item| item.detail.clone()).collect(),
        next: found.next,
        from_height: found.from_height,
        to_height: found.to_height,
        headers: Vec::new(),
    };
    if !is_in_order(&page, path) {
        return Err(checker.invalid_answer("its transactions are repeated or out of order"));
    }
    let mut subjects = vec![subject.clone()];
    if let Key::Space(name) = subject
        && path.split(['?', '&']).any(|part| part == "failed=true")
    {
        subjects.push(failed_calls(name));
    }
    let mut verified = true;
    for of_block in items.chunk_by_mut(|a, b| a.detail.height == b.detail.height) {
        let height = of_block.first().map(|item| item.detail.height);
        let mut headers = found.headers.iter();
        let certified = headers.find(|one| Some(one.header.height) == height);
        if let Some(certified) = certified {
            verified &= checker.verify_certified(certified.clone())?;
        }
        for item in of_block {
            verified &= item.verify(checker, certified.map(|one| &one.header), &subjects)?;
        }
    }
    let receipts = found.transactions.into_iter();
    Ok(CheckedPage {
        page,
        movements,
        receipts: receipts.filter_map(|item| item.receipt).collect(),
        verified,
    })
}

impl ItemWithProof {
    /// Verifies that the block of `header` contains it, and that it concerns one of `subjects`.
    /// Returns false if a part of the proof is missing, and that is accepted.
    fn verify(
        &mut self,
        checker: &ProofChecker<'_>,
        header: Option<&Header>,
        subjects: &[Key],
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
        } = &self.detail;
        let signed = content.signed().filter(|_| content.belongs_to(id));
        let transaction = signed.ok_or_else(invalid)?.transaction;
        let (Some(inclusion), Some(header)) = (&self.inclusion, header) else {
            checker.report_unproven("a transaction has no proof")?;
            return Ok(false);
        };
        if (*index, *outcome, *time) != (inclusion.index, inclusion.outcome, header.time)
            || !inclusion.proves(*id, header)
        {
            return Err(invalid());
        }
        self.receipt = receipt_of(checker, *id, inclusion, header)?;
        if transaction.uses_programs() && self.receipt.is_none() {
            checker.report_unproven(NO_RECEIPT)?;
            return Ok(false);
        }
        if !is_about(&transaction, inclusion, header, subjects) {
            return Err(invalid());
        }
        Ok(true)
    }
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
