//! What a saved proof says about transactions. `query` writes these fields, and a verifier
//! derives them again from the proof in the file.

use crate::api::{Block, Receipt, TransactionContent, TransactionFacts, TransactionStatusKind};
use ledger::{
    block::Header, hash::TxId, meaning::has_unrecognized, state::Code,
    transaction::SignedTransaction,
};
use serde_json::{Value, json};
use std::collections::HashMap;

/// Two releases fill these fields differently if only one knows all operations of the transaction.
const OF_KNOWN_OPERATIONS: [&str; 5] = ["role", "actions", "memo", "code", "failure"];

/// A transaction in a block, with all that the header proves about it.
#[derive(Clone, Copy, Debug)]
pub struct ProvenTransaction<'a> {
    pub id: TxId,
    pub signed: &'a SignedTransaction,
    pub header: &'a Header,
    pub index: u32,
    pub outcome: Code,
    pub receipt: Option<&'a Receipt>,
}

impl ProvenTransaction<'_> {
    pub fn knows_all_operations(&self) -> bool {
        !has_unrecognized(&self.signed.transaction.operations)
    }

    /// The fields of its own file. A fact that it lacks is null, so that nobody can add it.
    pub fn fields(&self, knows_all_operations: bool) -> Value {
        let (header, facts) = (self.header, self.facts());
        let content = TransactionContent::in_protocol(header.protocol_version, self.signed);
        let status = match self.outcome {
            Code::Applied => TransactionStatusKind::Committed,
            _ => TransactionStatusKind::Failed,
        };
        let fields = json!({
            "id": self.id, "status": status, "code": facts.failure, "height": header.height,
            "time": header.time, "block_hash": header.hash(), "state_root": header.state_root,
            "index": self.index,
            "sender": content.sender, "nonce": content.nonce, "operations": content.operations,
        });
        let mut fields = with_receipt_fields(merged(fields, json!(facts)));
        complete_facts(&mut fields, knows_all_operations);
        fields
    }

    /// The fields that its item in a block's `transactions_detail` has besides the plain ones.
    pub fn fact_fields(&self, knows_all_operations: bool) -> Value {
        let mut fields = json!(self.facts());
        complete_facts(&mut fields, knows_all_operations);
        fields
    }

    fn facts(&self) -> TransactionFacts {
        let (transaction, receipt) = (&self.signed.transaction, self.receipt.cloned());
        TransactionFacts::of(transaction, Some(self.outcome), receipt)
    }
}

/// The JSON document of a transaction, with the fields of its receipt also at the top.
pub fn with_receipt_fields(mut document: Value) -> Value {
    if let Some(receipt) = document.get("receipt").cloned() {
        for name in ["result", "fuel", "fee", "events", "calls"] {
            document[name] = receipt[name].clone();
        }
        if let Some(exact) = receipt.get("exact") {
            document["exact"] = exact.clone();
        }
        // Only the document of a failed command has a field `error`.
        document["program_error"] = receipt["error"].clone();
    }
    document
}

/// One JSON object with the fields of both.
pub fn merged(mut document: Value, more: Value) -> Value {
    if let (Some(fields), Value::Object(more)) = (document.as_object_mut(), more) {
        fields.extend(more);
    }
    document
}

fn complete_facts(document: &mut Value, knows_all_operations: bool) {
    let Some(fields) = document.as_object_mut() else {
        return;
    };
    for name in ["reference", "memo", "failure", "receipt"] {
        fields.entry(name).or_insert(Value::Null);
    }
    if !knows_all_operations {
        fields.retain(|name, _| !OF_KNOWN_OPERATIONS.contains(&&**name));
    }
}

/// The decoded details of a verified block. It has none if the node has sent only the ids.
#[derive(Debug)]
pub struct BlockContent<'a> {
    block: &'a Block,
    signed: Vec<SignedTransaction>,
    receipts: HashMap<TxId, Receipt>,
}

impl<'a> BlockContent<'a> {
    pub fn of(block: &'a Block) -> Self {
        let details = block.transactions_detail.iter().flatten();
        let signed = Vec::from_iter(details.filter_map(|one| one.content.signed()));
        let receipts = Receipt::all_in(&signed, &Vec::from_iter((0..).take(signed.len())));
        Self {
            block,
            signed,
            receipts: receipts.into_iter().map(|one| (one.id, one)).collect(),
        }
    }

    pub fn receipts(&self) -> Vec<Receipt> {
        self.receipts.values().cloned().collect()
    }

    /// The number of transactions that somebody has sent.
    pub fn sent(&self) -> u64 {
        let signed = self.signed.iter();
        let of_nodes = signed.filter(|one| one.transaction.is_made_by_node());
        (self.block.transactions.len() - of_nodes.count()) as u64
    }

    pub fn transactions(&self) -> impl Iterator<Item = ProvenTransaction<'_>> {
        let details = self.block.transactions_detail.iter().flatten();
        details
            .zip(&self.signed)
            .map(|(detail, signed)| ProvenTransaction {
                id: detail.id,
                signed,
                header: &self.block.header,
                index: detail.index,
                outcome: detail.outcome,
                receipt: self.receipts.get(&detail.id),
            })
    }

    /// `transactions_detail` with the facts of each item. `knows_all_operations` is asked for each.
    pub fn details(&self, knows_all_operations: impl Fn(&ProvenTransaction<'_>) -> bool) -> Value {
        let plain = self.block.transactions_detail.iter().flatten();
        let items = plain.zip(self.transactions()).map(|(detail, proven)| {
            let facts = proven.fact_fields(knows_all_operations(&proven));
            let mut detail = detail.clone();
            detail.remove_claims();
            merged(json!(detail), facts)
        });
        items.collect()
    }
}
