//! Reports whose signature covers only their hash, for devices that sign no long message.
//!
//! Such a report has the nonce [`HASHED_REPORT_NONCE`]. Earlier protocols allow any nonce, so the
//! usual signature stays valid with that one, too. No transaction is as short as a hash, so neither
//! signature can be taken for the other.

use crate::{
    codec,
    hash::{Domain, Hash, hash},
    picture::HASHED_REPORT_NONCE,
    transaction::{SignedTransaction, Transaction},
};

impl Transaction {
    pub fn payload_hash(&self) -> Hash {
        hash(Domain::TransactionPayload, &codec::encode(self))
    }
}

impl SignedTransaction {
    /// The hash of a report, if its signature is valid for that.
    pub(crate) fn signed_hash(&self) -> Option<Hash> {
        let report = &self.transaction;
        let is_marked = report.nonce == HASHED_REPORT_NONCE && report.report().is_some();
        let digest = is_marked.then(|| report.payload_hash())?;
        let (sender, domain) = (report.sender, Domain::TransactionPayload);
        let verified = sender.verify(domain, &digest.0, &self.signature);
        verified.is_ok().then_some(digest)
    }
}
