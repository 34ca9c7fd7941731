//! What a stream asks for, and the check that a block event is a true answer to that.

use crate::{ProofChecker, Result, history::verify_detail, paths};
use api_types::{BlockEvent, TransactionDetail};
use ledger::{
    block::{CertifiedHeader, Header, transaction_ids_hash},
    hash::Address,
    state::{entries::Key, failed_calls},
    units::Height,
};
use std::collections::HashMap;

#[derive(Clone, Debug)]
pub(super) struct EventSelection {
    pub account: Option<Address>,
    /// The space, and the prefix of its keys.
    pub space: Option<(String, Option<String>)>,
    pub details: bool,
    pub failed_calls: bool,
}

impl EventSelection {
    pub const ALL_BLOCKS: Self = Self {
        account: None,
        space: None,
        details: false,
        failed_calls: false,
    };

    pub const fn has_filter(&self) -> bool {
        self.account.is_some() || self.space.is_some()
    }

    pub fn query(&self, first: Height) -> String {
        let mut query = format!("?from={first}&details={}", self.details);
        if let Some(account) = &self.account {
            query += &format!("&account={account}");
        }
        if let Some((space, prefix)) = &self.space {
            query += &format!("&space={}", paths::encoded(space));
            query.extend(prefix.iter().map(|p| format!("&key={}", paths::encoded(p))));
            query.extend(self.failed_calls.then_some("&failed=true"));
        }
        query
    }

    /// Verifies an event, derives its facts from the verified bytes, and marks what has no proof.
    /// Takes the proofs out of it, and returns its header.
    pub fn verify(
        &self,
        checker: &ProofChecker<'_>,
        event: &mut BlockEvent,
    ) -> Result<Option<Header>> {
        let (mut verified, mut header) = (false, None);
        if let (Some(its), Some(certificate)) = (event.header.take(), event.certificate.take()) {
            let certified = CertifiedHeader {
                header: *its,
                certificate: *certificate,
            };
            if !self.matches_header(event, &certified) {
                return Err(checker.invalid_answer("an event does not match its block's header"));
            }
            header = Some(certified.header.clone());
            verified = checker.verify_certified(certified)?;
        } else {
            checker.report_unproven("an event has no proof")?;
        }
        if !self.has_own_details(event) {
            return Err(checker.invalid_answer("an event's details are missing or out of order"));
        }
        let details = event.details.as_deref_mut().unwrap_or_default();
        let (filters, mut pages) = (self.subjects(), HashMap::new());
        for detail in &mut *details {
            fill_receipt_page(detail, &mut pages);
            verified &= verify_detail(checker, detail, header.as_ref(), &filters)?;
            // Otherwise each call of a block would keep a copy of its page.
            detail.inclusion = None;
        }
        if header.is_some() {
            let receipts = details.iter_mut().map(|one| one.facts.receipt.take());
            event.receipts = receipts.flatten().collect();
        }
        event.derive_facts();
        let facts = event.details.iter_mut().flatten().map(|one| &mut one.facts);
        for movement in facts.flat_map(|facts| facts.movements.iter_mut().flatten()) {
            movement.verified = Some(false);
        }
        event.verified = Some(verified);
        Ok(header)
    }

    fn matches_header(&self, event: &BlockEvent, certified: &CertifiedHeader) -> bool {
        let BlockEvent {
            height,
            round,
            hash,
            state_root,
            proposer,
            time,
            transactions,
            transaction_ids,
            // Verified by their own paths.
            details: _,
            receipts: _,
            // No proof covers it.
            reports: _,
            // Derived or set by the client.
            sent_transactions: _,
            position: _,
            header: _,
            certificate: _,
            verified: _,
        } = event;
        let header = &certified.header;
        let has_all_ids = || {
            *transactions == transaction_ids.len() as u64
                && transaction_ids_hash(transaction_ids.iter().copied()) == header.transaction_ids
        };
        (*height, *hash, *time) == (header.height, header.hash(), header.time)
            && (*state_root, *proposer) == (header.state_root, header.proposer)
            && *round == certified.certificate.round
            && (self.has_filter() || has_all_ids())
    }

    /// Whether the details are those of the listed ids, each once. Otherwise a node could list a
    /// true payment twice.
    fn has_own_details(&self, event: &BlockEvent) -> bool {
        let Some(details) = &event.details else {
            return !self.details && !self.has_filter();
        };
        let is_in_block = |detail: &TransactionDetail| {
            let count = detail.inclusion.as_ref().map(|proof| proof.count.into());
            detail.height == event.height && count.is_none_or(|n: u64| n == event.transactions)
        };
        details.iter().map(|one| &one.id).eq(&event.transaction_ids)
            && details.is_sorted_by(|earlier, later| earlier.index < later.index)
            && details.iter().all(is_in_block)
    }

    /// For each filter, the subjects of which a transaction must have one.
    fn subjects(&self) -> Vec<Vec<Key>> {
        let account = self.account.map(|address| vec![Key::Account(address)]);
        let space = self.space.as_ref().map(|(name, _)| {
            let mut subjects = vec![Key::Space(name.clone())];
            subjects.extend(self.failed_calls.then(|| failed_calls(name)));
            subjects
        });
        account.into_iter().chain(space).collect()
    }
}

/// An event has each page of receipts only in the first proof that needs it.
fn fill_receipt_page(detail: &mut TransactionDetail, known: &mut HashMap<u32, String>) {
    let proof = detail.inclusion.as_mut();
    if let Some(page) = proof.and_then(|proof| proof.receipt_page.as_mut()) {
        let first = known.entry(page.index);
        let first = first.or_insert_with(|| page.transaction.clone());
        if page.transaction.is_empty() {
            page.transaction.clone_from(first);
        }
    }
}
