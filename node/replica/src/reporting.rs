//! Signs this node's part of a picture.

use super::{
    Replica,
    remote::{Signable, hashed_report_of, report_of},
};
use ledger::{
    keys::DEVICE_MESSAGE_BYTES_MAX,
    picture::{Pictures, ReportBudget, WaitingReport, pages_max},
    transaction::{SignedTransaction, VerifiedTransaction},
    untrusted::Untrusted,
};

impl Replica {
    /// Signs and publishes this node's part of the picture at the height that was just committed. Nodes that neither vote nor have an account
    /// cannot report.
    pub(crate) fn report_waiting_transactions(&mut self) {
        let is_validator = self.state.next_validators().get(&self.address).is_some();
        if !is_validator && !self.state.has_account_with_own_key(&self.address) {
            return;
        }
        let report = self.mempool.report(self.state.height());
        // A report would make later pictures wait for a node that is about to be shut down.
        let is_expected = |pictures: Pictures| {
            pictures
                .newest
                .reports
                .iter()
                .any(|r| r.node == self.address)
        };
        if self.was_removed
            && report.from_clients.is_empty()
            && !self.state.pictures().is_some_and(is_expected)
        {
            return;
        }
        self.unsigned_report = Some(report);
        self.publish_report();
    }

    /// Signs the last report if it is still wanted. The node that was active before may have sent its own.
    pub(crate) fn publish_late_report(&mut self) {
        let Some(report) = &self.unsigned_report else {
            return;
        };
        let is_wanted = self.state.accepts_report(&self.address, report)
            && self.mempool.report_pages(&self.address).is_empty();
        if is_wanted {
            self.publish_report()
        } else {
            self.unsigned_report = None
        }
    }

    fn publish_report(&mut self) {
        let Some(report) = self.unsigned_report.as_ref().filter(|_| self.can_sign()) else {
            return;
        };
        let validators = self.state.next_validators().len();
        let page_bytes = ReportBudget::new(self.state.parameters(), validators).page_bytes;
        let page_bytes = usize::try_from(page_bytes).unwrap_or(usize::MAX);
        // A device may refuse a long page.
        let shorter = || {
            if self.state.rules().has_hashed_reports {
                self.sign_pages(report, page_bytes, true)
            } else {
                self.sign_pages(report, page_bytes.min(DEVICE_MESSAGE_BYTES_MAX), false)
            }
        };
        let Some(pages) = self.sign_pages(report, page_bytes, false).or_else(shorter) else {
            return;
        };
        self.unsigned_report = None;
        self.queue_pages(pages);
        self.release_report();
    }

    fn sign_pages(
        &self,
        report: &WaitingReport,
        page_bytes: usize,
        by_hash: bool,
    ) -> Option<Vec<VerifiedTransaction>> {
        let is_validator = self.state.next_validators().get(&self.address).is_some();
        let pages = report.clone().into_pages(page_bytes).into_iter();
        let pages = pages.take(pages_max(is_validator));
        pages.map(|page| self.sign_page(page, by_hash)).collect()
    }

    fn sign_page(&self, page: WaitingReport, by_hash: bool) -> Option<VerifiedTransaction> {
        let chain = self.config.chain;
        let key = &self.config.key;
        let signed = match &self.config.signer {
            None => report_of(chain, key.public_key(), page).sign(key),
            Some(signer) if by_hash => SignedTransaction {
                signature: signer.sign(&Signable::HashedReport(page.clone()))?.1,
                transaction: hashed_report_of(chain, signer.public_key(), page),
            },
            Some(signer) => SignedTransaction {
                signature: signer.sign(&Signable::Report(page.clone()))?.1,
                transaction: report_of(chain, signer.public_key(), page),
            },
        };
        Untrusted::new(signed).verify(&chain).ok()
    }
}
