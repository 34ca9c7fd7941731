//! Verifies a transaction by its path in a block's tree, without the block's other transactions.

use crate::{ProofChecker, Result, code_text};
use api_types::{
    InclusionProof, Receipt, TransactionAnswer, TransactionProof, TransactionStatusKind,
};
use ledger::{block::Header, hash::TxId, state::Code};

impl ProofChecker<'_> {
    /// Verifies that a block contains the transaction `id`, at the position and with the outcome
    /// that the answer names. Returns false if its header cannot be verified, and this is accepted.
    ///
    /// # Errors
    /// [`ErrorKind::NotVerified`](crate::ErrorKind::NotVerified) if the proof is invalid, or contradicts the answer.
    pub fn verify_transaction(
        &self,
        id: TxId,
        answer: &TransactionAnswer,
        proof: &TransactionProof,
    ) -> Result<bool> {
        let TransactionProof {
            inclusion, header, ..
        } = proof;
        if !inclusion.proves(id, header) {
            return Err(self.invalid_answer("its path does not lead to its block's header"));
        }
        if !is_at(answer, id, header, inclusion.index, inclusion.outcome) {
            return Err(self.invalid_answer("it does not match its proof"));
        }
        self.verify_certified(proof.certified())
    }
}

/// Whether the answer describes the transaction `id`, with this place and outcome. No proof covers
/// the elapsed time, the message and the facts.
fn is_at(answer: &TransactionAnswer, id: TxId, header: &Header, index: u32, outcome: Code) -> bool {
    let TransactionAnswer {
        id: claimed_id,
        status,
        code,
        message: _,
        help: _,
        replaced_by: _,
        height,
        block_hash,
        state_root,
        index: claimed_index,
        elapsed_ms: _,
        content,
        facts: _,
        proof: _,
        repeated: _,
        first: _,
        verified: _,
    } = answer;
    let expected = match outcome {
        Code::Applied => (TransactionStatusKind::Committed, None),
        failed => (TransactionStatusKind::Failed, Some(code_text(failed))),
    };
    (*claimed_id, *claimed_index) == (Some(id), Some(index))
        && (*status, code.clone()) == expected
        && *height == Some(header.height)
        && *block_hash == Some(header.hash())
        && *state_root == Some(header.state_root)
        && content.as_ref().is_none_or(|own| own.belongs_to(&id))
}

/// The receipt of the transaction `id`, if its proof contains a page that is in the block of this
/// header. The transaction's own path and the header must be verified separately.
pub fn proven_receipt(id: TxId, inclusion: &InclusionProof, header: &Header) -> Option<Receipt> {
    let page = inclusion.proven_receipt_page(header)?;
    let receipts = page.transaction.receipts()?;
    let receipt = receipts.iter().find(|one| one.index == inclusion.index)?;
    Some(Receipt::new(id, receipt, Some(page.id())))
}
