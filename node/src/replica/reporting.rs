//! Signs this node's part of a picture.

use super::{
    Replica,
    mempool::Source,
    remote::{Signable, report_of},
};
use ledger::{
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
        let height = self.state.height();
        let validators = self.state.next_validators().len();
        let page_bytes = ReportBudget::new(self.state.parameters(), validators).page_bytes;
        let report = self.mempool.report(height);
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
        let pages = report.into_pages(usize::try_from(page_bytes).unwrap_or(usize::MAX));
        self.unsigned_report = pages.into_iter().take(pages_max(is_validator)).collect();
        self.publish_report();
    }

    /// Signs the last report if it is still wanted. The node that was active before may have sent its own.
    pub(crate) fn publish_late_report(&mut self) {
        let Some(first) = self.unsigned_report.first() else {
            return;
        };
        let is_wanted = self.state.accepts_report(&self.address, first)
            && self.mempool.report_pages(&self.address).is_empty();
        match is_wanted {
            true => self.publish_report(),
            false => self.unsigned_report.clear(),
        }
    }

    fn publish_report(&mut self) {
        let signed = self.unsigned_report.iter().map(|page| self.sign_page(page));
        let Some(pages) = signed.collect::<Option<Vec<_>>>() else {
            return;
        };
        self.unsigned_report.clear();
        for page in &pages {
            let _ = self.mempool.add(page.clone(), Source::Client, &self.state);
        }
        self.gossip_now(pages);
    }

    fn sign_page(&self, page: &WaitingReport) -> Option<VerifiedTransaction> {
        let (chain, key) = (self.config.chain, &self.config.key);
        let signed = match &self.config.signer {
            None => report_of(chain, key.public_key(), page.clone()).sign(key),
            Some(signer) if signer.is_active() => SignedTransaction {
                signature: signer.sign(&Signable::Report(page.clone()))?.1,
                transaction: report_of(chain, signer.public_key(), page.clone()),
            },
            Some(_) => return None,
        };
        Untrusted::new(signed).verify(&chain).ok()
    }
}
