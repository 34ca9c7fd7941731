//! Verifies a saved transaction by its path, or with the whole block that earlier releases saved.

use super::{
    CheckedAnswer, SavedAnswer,
    advice::incomplete,
    block::signed_fields,
    document::{as_parsed, read, unreadable},
    node_words::{contradiction, knows_all_operations},
    proven::ProvenTransaction,
};
use crate::{
    Result,
    api::{Block, InclusionProof, Receipt, TransactionContent},
    code_text, proven_receipt,
};
use ledger::{
    block::{CertifiedHeader, Header},
    hash::TxId,
    state::{Code, legacy::transaction_id},
    transaction::SignedTransaction,
};
use serde_json::{Value, json};

/// Where a transaction is, according to a verified header.
struct Placement {
    id: TxId,
    header: Header,
    index: u32,
    outcome: Code,
    receipt: Option<Receipt>,
    /// The fields of the file that prove it.
    evidence: Value,
}

impl SavedAnswer<'_> {
    pub(super) fn transaction(&self) -> Result<CheckedAnswer> {
        let has = |name: &str| !self.document[name].is_null();
        let place = match (has("block"), has("inclusion")) {
            (true, true) => return Err(unreadable("it has both a block and an inclusion")),
            (true, false) => Self::place_in_block,
            (false, true) => Self::place_by_path,
            (false, false) => return Err(incomplete("inclusion")),
        };
        let content: TransactionContent = read(self.document)?;
        let signed = content.signed();
        let signed = signed.ok_or_else(|| self.invalid("its transaction cannot be decoded"))?;
        let placement = place(self, &signed)?;
        let (id, outcome, mut evidence) = (placement.id, placement.outcome, placement.evidence);
        if !content.belongs_to(&id) {
            self.require(&signed_fields(&content))?;
            return Err(self.invalid("it does not match its block"));
        }
        let transaction = ProvenTransaction {
            id,
            signed: &signed,
            header: &placement.header,
            index: placement.index,
            outcome,
            receipt: placement.receipt.as_ref(),
        };
        let knows_all = knows_all_operations(self.document, &transaction);
        let proven = as_parsed(&transaction.fields(knows_all))?;
        let mut required = proven.clone();
        // The HTTP API has the outcome there, and the more exact reason in `failure`.
        if outcome != Code::Applied && self.document["code"] == code_text(outcome) {
            evidence["code"] = code_text(outcome).into();
            required["code"] = code_text(outcome).into();
        }
        self.require(&required)?;
        if let Some(field) = contradiction(self.document, &transaction, knows_all) {
            return Err(self.differs(field));
        }
        evidence["transaction"] = content.transaction.into();
        evidence["complete"] = true.into();
        let verb = match outcome {
            Code::Applied => "was applied",
            _ => "failed",
        };
        Ok(CheckedAnswer {
            about: format!("transaction {id}, which {verb}"),
            height: placement.header.height,
            state_root: placement.header.state_root,
            header: Some(placement.header),
            proven,
            evidence,
            not_proven: &["message"],
            operations: signed.transaction.operations,
        })
    }

    fn place_by_path(&self, signed: &SignedTransaction) -> Result<Placement> {
        let mut inclusion: InclusionProof = read(self.evidence("inclusion")?)?;
        let header: Header = read(self.evidence("header")?)?;
        let certificate = read(self.evidence("certificate")?)?;
        let mut evidence = json!({"header": header});
        if self.genesis.is_some() {
            evidence["certificate"] = json!(certificate);
        }
        self.checker.verify_certified(CertifiedHeader {
            header: header.clone(),
            certificate,
        })?;
        let id = transaction_id(header.protocol_version, signed);
        if !inclusion.proves(id, &header) {
            return Err(self.invalid("its path does not lead to its block's header"));
        }
        let mut receipt = None;
        if !signed.transaction.uses_programs() {
            inclusion.receipt_page = None;
        } else if inclusion.receipt_page.is_none() {
            return Err(incomplete("inclusion.receipt_page"));
        } else {
            let found = proven_receipt(id, &inclusion, &header);
            receipt = Some(found.ok_or_else(|| self.invalid("its receipt is not in its block"))?);
        }
        evidence["inclusion"] = json!(inclusion);
        Ok(Placement {
            id,
            header,
            index: inclusion.index,
            outcome: inclusion.outcome,
            receipt,
            evidence,
        })
    }

    fn place_in_block(&self, signed: &SignedTransaction) -> Result<Placement> {
        let part = self.part("block")?;
        let mut evidence = json!({"block": part.block()?.verified_fields()});
        let block: Block = read(part.document)?;
        let outcomes = block.outcomes.as_ref();
        let outcomes = outcomes.ok_or_else(|| incomplete("block.outcomes"))?;
        let index: u32 = read(self.evidence("index")?)?;
        let at = index as usize;
        let (Some(&id), Some(&outcome)) = (block.transactions.get(at), outcomes.get(at)) else {
            return Err(self.invalid("it does not match its block"));
        };
        let mut receipt = None;
        if signed.transaction.uses_programs() {
            let page = self.evidence("receipt_page")?;
            let found = receipt_in(page, &block, id, index);
            receipt = Some(found.ok_or_else(|| self.invalid("its receipt is not in its block"))?);
            evidence["receipt_page"] = page.clone();
        }
        Ok(Placement {
            id,
            header: block.header,
            index,
            outcome,
            receipt,
            evidence,
        })
    }
}

/// The receipt of the transaction at `index`, from a page of receipts in the same block.
fn receipt_in(page: &Value, block: &Block, id: TxId, index: u32) -> Option<Receipt> {
    let page = SignedTransaction::decode(&hex::decode(page.as_str()?).ok()?).ok()?;
    let page = page.claim();
    let page_id = Some(page.id()).filter(|id| block.transactions.contains(id))?;
    let receipts = page.transaction.receipts()?;
    let receipt = receipts.iter().find(|one| one.index == index)?;
    Some(Receipt::new(id, receipt, Some(page_id)))
}
