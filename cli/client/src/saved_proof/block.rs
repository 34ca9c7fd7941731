//! Verifies a saved block.

use super::{
    CheckedAnswer, SavedAnswer,
    document::{as_parsed, read},
    node_words::{PROTOCOL_OF_FIRST_PROOFS, contradiction, knows_all_operations},
    proven::{BlockContent, ProvenTransaction},
};
use crate::{
    Result,
    api::{Block, TransactionContent},
};
use serde_json::{Value, json};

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
        let mut block: Block = read(self.document)?;
        block.remove_claims();
        if let Err(error) = self.checker.verify_block(&block, &block.height.to_string()) {
            if error.code == "verification_failed" {
                self.require(&implied_fields(&block))?;
            }
            return Err(error);
        }
        let has_details = block.transactions_detail.is_some();
        let mut evidence = json!(block);
        evidence["complete"] = has_details.into();
        if has_details {
            let mut fields = self.details(&block)?;
            for name in ["transactions_detail", "sent_transactions"] {
                evidence[name] = fields[name].take();
            }
        }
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
            not_proven: DETAILS_NOT_PROVEN,
            operations: Vec::new(),
        })
    }

    /// Returns the verified fields of the block's details.
    fn details(&self, block: &Block) -> Result<Value> {
        let content = BlockContent::of(block);
        let saved =
            |one: &ProvenTransaction<'_>| &self.document["transactions_detail"][one.index as usize];
        let details = content.details(|one| knows_all_operations(saved(one), one));
        let fields = json!({"transactions_detail": details, "sent_transactions": content.sent()});
        let fields = as_parsed(&fields)?;
        // Releases that knew only earlier protocols wrote some facts in another form.
        if block.header.protocol_version >= PROTOCOL_OF_FIRST_PROOFS {
            self.require(&fields)?;
        }
        for one in content.transactions() {
            let saved = saved(&one);
            if let Some(field) = contradiction(saved, &one, knows_all_operations(saved, &one)) {
                return Err(self.differs(&format!("transactions_detail.{field}")));
            }
        }
        Ok(fields)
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
pub(super) fn signed_fields(content: &TransactionContent) -> Value {
    let signed = content.signed();
    signed.map_or(json!({}), |signed| json!(TransactionContent::from(&signed)))
}
