//! Reads one transaction, and verifies it and its receipt by their paths in the block.

use crate::{Client, ProofChecker, Result, paths, proven_receipt};
use api_types::{
    InclusionProof, Receipt, TransactionAnswer, TransactionProof, TransactionStatusKind,
};
use ledger::{block::Header, hash::TxId};

pub(crate) const NO_RECEIPT: &str = "a transaction with programs has no proof of its receipt";

/// A transaction as a node knows it, and what is proven about it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct FoundTransaction {
    /// No proof covers its message, its movements and the operation that failed. If `verified`, its
    /// receipt is the proven one. The other facts are derived here.
    pub answer: TransactionAnswer,
    /// `None` if it is in no block, or if an answer without a proof was accepted.
    pub proof: Option<TransactionProof>,
    /// Whether its block, position, outcome and receipt are proven.
    pub verified: bool,
}

/// Requests the transaction whose id starts with these hex digits. Nothing is proven about one that
/// is in no block.
///
/// # Errors
/// [`ErrorKind::NotVerified`](crate::ErrorKind::NotVerified) if the answer contradicts its proof, or
/// has none. `behind` in place of `not_found` if the node is not current.
pub fn get_transaction(
    checker: &ProofChecker<'_>,
    client: &Client,
    digits: &str,
) -> Result<FoundTransaction> {
    let path = with_proof(&paths::transaction(&digits));
    let mut answer: TransactionAnswer = checker.find(|| client.get(&path))?;
    let proof = answer.proof.take().map(|proof| *proof);
    let Some(id) = answer.id.filter(|id| id.to_string().starts_with(digits)) else {
        return Err(checker.invalid_answer("it is for another transaction than requested"));
    };
    let content = answer.content.as_ref();
    if content.is_some_and(|content| !content.belongs_to(&id)) {
        return Err(checker.invalid_answer("its content belongs to another transaction"));
    }
    let signed = content.and_then(|content| content.signed());
    let uses_programs = signed
        .as_ref()
        .is_some_and(|one| one.transaction.uses_programs());
    let mut verified = false;
    if let Some(proof) = &proof {
        verified = checker.verify_transaction(id, &answer, proof)?;
        answer.facts.receipt = receipt_of(checker, id, &proof.inclusion, &proof.header)?;
        if uses_programs && answer.facts.receipt.is_none() {
            checker.report_unproven(NO_RECEIPT)?;
            verified = false;
        }
    } else if answer.height.is_some() {
        checker.report_unproven("it has no proof")?;
    } else if answer.status == TransactionStatusKind::Committed {
        return Err(checker.invalid_answer("the status is \"committed\", but there is no block"));
    } else {
        answer.facts.receipt = None;
    }
    let facts = &mut answer.facts;
    if let Some(signed) = signed {
        let outcome = proof.as_ref().map(|proof| proof.inclusion.outcome);
        facts.describe(&signed.transaction.operations, outcome);
        facts.role = Some(signed.transaction.role());
    }
    if facts.failure.is_none() {
        answer.facts.failure = answer.failure_code();
    }
    Ok(FoundTransaction {
        answer,
        proof,
        verified,
    })
}

/// The receipt in a transaction's proof, if that has a page of receipts.
pub(crate) fn receipt_of(
    checker: &ProofChecker<'_>,
    id: TxId,
    inclusion: &InclusionProof,
    header: &Header,
) -> Result<Option<Receipt>> {
    let receipt = proven_receipt(id, inclusion, header);
    if receipt.is_none() && inclusion.receipt_page.is_some() {
        return Err(checker.invalid_answer("its receipt is not in its block"));
    }
    Ok(receipt)
}

/// Adds `proof=true` to the query of a path.
pub(crate) fn with_proof(path: &str) -> String {
    let separator = if path.contains('?') { '&' } else { '?' };
    format!("{path}{separator}proof=true")
}
