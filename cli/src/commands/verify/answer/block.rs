//! Verifies a saved block, or a saved transaction with its block.

use super::{
    CheckedAnswer, SavedAnswer,
    advice::incomplete,
    document::{read, unreadable},
};
use crate::{failure::Result, text::transaction::with_facts};
use client::api::{Block, Receipt, TransactionContent, TransactionFacts, TransactionStatusKind};
use ledger::{meaning::has_unrecognized, state::Code, transaction::SignedTransaction};
use serde_json::{Value, json};

/// Every release that saves proofs of transactions knows all operations up to this protocol.
const PROTOCOL_OF_FIRST_PROOFS: u32 = 11;

/// What a block with details contains besides the signed transactions and their outcomes.
const DETAILS_NOT_PROVEN: &[&str] = &[
    "sent_transactions",
    "role",
    "actions",
    "reference",
    "memo",
    "failure",
    "failed_operation",
    "receipt",
    "receipts",
    "movements",
    "fee",
];

impl SavedAnswer<'_> {
    pub(super) fn block(&self) -> Result<CheckedAnswer> {
        let block: Block = read(self.document)?;
        if let Err(error) = self.checker.verify_block(&block, &block.height.to_string()) {
            if error.code == "verification_failed" {
                self.require(&implied_fields(&block))?;
            }
            return Err(error.into());
        }
        let has_details = block.transactions_detail.is_some();
        let mut evidence = json!(block);
        evidence["complete"] = has_details.into();
        if self.genesis.is_none() {
            evidence["certificate"] = Value::Null;
        }
        Ok(CheckedAnswer {
            about: format!("block {}", block.height),
            height: block.height,
            state_root: block.state_root,
            header: Some(block.header),
            proven: json!({
                "transactions": block.transactions, "outcomes": block.outcomes,
                "transactions_detail": block.transactions_detail,
            }),
            evidence,
            not_proven: if has_details { DETAILS_NOT_PROVEN } else { &[] },
            operations: Vec::new(),
        })
    }

    pub(super) fn transaction(&self) -> Result<CheckedAnswer> {
        let part = self.part("block")?;
        let checked_block = part.block()?;
        let block: Block = read(part.document)?;
        let outcomes = block
            .outcomes
            .as_ref()
            .ok_or_else(|| incomplete("block.outcomes"))?;
        let index: usize = read(self.evidence("index")?)?;
        let content: TransactionContent = read(self.document)?;
        let listed = block
            .transactions
            .get(index)
            .filter(|id| content.belongs_to(id));
        let (Some(id), Some(&outcome), Some(signed)) =
            (listed, outcomes.get(index), content.signed())
        else {
            self.require(&signed_fields(&content))?;
            return Err(self.invalid("it does not match its block"));
        };
        let mut evidence = json!({
            "block": checked_block.verified_fields(), "transaction": content.transaction,
            "complete": true,
        });
        let mut receipt = None;
        if signed.transaction.uses_programs() {
            let page = self.evidence("receipt_page")?;
            receipt = Some(self.receipt(page, &block, index)?);
            evidence["receipt_page"] = page.clone();
        }
        let facts = TransactionFacts::of(&signed.transaction, Some(outcome), receipt);
        let (status, verb) = match outcome {
            Code::Applied => (TransactionStatusKind::Committed, "was applied"),
            _ => (TransactionStatusKind::Failed, "failed"),
        };
        let proven = json!({
            "id": id, "status": status, "code": facts.failure, "height": block.height,
            "time": block.time, "block_hash": block.hash, "state_root": block.state_root,
            "index": index,
            "sender": content.sender, "nonce": content.nonce, "operations": content.operations,
            "reference": null, "memo": null, "failure": null, "receipt": null,
        });
        // Parsing can change the last digit of a fraction, and the file was parsed too.
        let proven = with_facts(proven, &facts).to_string();
        let mut proven: Value = serde_json::from_str(&proven).map_err(unreadable)?;
        let operations = signed.transaction.operations;
        // Two releases describe a transaction differently if only one knows all its operations.
        let may_be_from_older_release = block.header.protocol_version > PROTOCOL_OF_FIRST_PROOFS;
        if let Some(fields) = proven.as_object_mut()
            && (has_unrecognized(&operations)
                || may_be_from_older_release && self.has_unrecognized_action())
        {
            fields.retain(|name, _| {
                !["role", "actions", "memo", "code", "failure"].contains(&&**name)
            });
        }
        self.require(&proven)?;
        Ok(CheckedAnswer {
            about: format!("transaction {id}, which {verb}"),
            proven,
            evidence,
            not_proven: &["message"],
            operations,
            ..checked_block
        })
    }

    fn has_unrecognized_action(&self) -> bool {
        let mut actions = self.document["actions"].as_array().into_iter().flatten();
        actions.any(|action| action["kind"] == "unrecognized")
    }

    /// The receipt of the transaction at `index`, from a page of receipts in the same block.
    fn receipt(&self, page: &Value, block: &Block, index: usize) -> Result<Receipt> {
        let find = || {
            let page = SignedTransaction::decode(&hex::decode(page.as_str()?).ok()?).ok()?;
            let page = page.claim();
            let page_id = Some(page.id()).filter(|id| block.transactions.contains(id))?;
            let receipts = page.transaction.receipts()?;
            let receipt = receipts.iter().find(|one| one.index as usize == index)?;
            Some(Receipt::new(
                *block.transactions.get(index)?,
                receipt,
                Some(page_id),
            ))
        };
        find().ok_or_else(|| self.invalid("its receipt is not in its block"))
    }
}

/// What a block's header and signed transactions say of its other fields. None of it is verified:
/// it only serves to name the field at fault.
fn implied_fields(block: &Block) -> Value {
    let header = &block.header;
    let details = block
        .transactions_detail
        .as_ref()
        .map(|details| Vec::from_iter(details.iter().map(|detail| signed_fields(&detail.content))));
    json!({
        "height": header.height, "parent": header.parent, "time": header.time,
        "round": header.round, "proposer": header.proposer, "state_root": header.state_root,
        "transactions_detail": details,
    })
}

/// Like [`implied_fields`], for the signed bytes of a transaction.
fn signed_fields(content: &TransactionContent) -> Value {
    let signed = content.signed();
    signed.map_or(json!({}), |signed| json!(TransactionContent::from(&signed)))
}
