//! The proof that a block contains a transaction with a certain outcome.

use ledger::{
    block::{CertifiedHeader, Header, TransactionPath},
    certificate::Certificate,
    hash::{Hash, TxId},
    state::Code,
    transaction::SignedTransaction,
};
use serde::{Deserialize, Serialize};

/// A transaction's path to the `transactions_root` of its block's header.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct InclusionProof {
    /// The position in the block, from 0.
    pub index: u32,
    /// The number of transactions in the block.
    pub count: u32,
    /// The outcome code, as in a block's `outcomes`.
    pub outcome: Code,
    /// The sibling hashes from the leaf upwards, in hex.
    pub path: String,
    /// Only for a transaction that uses programs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub receipt_page: Option<ReceiptPageProof>,
}

/// The transaction of the same block that contains a receipt, with its own path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ReceiptPageProof {
    /// The signed transaction, in hex. In an event, it is empty if an earlier transaction has this page.
    pub transaction: String,
    pub index: u32,
    pub outcome: Code,
    pub path: String,
}

/// The fields that `?proof=true` adds to the answer about a transaction in a block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct TransactionProof {
    /// The proof that its block contains it.
    #[cfg_attr(feature = "schema", schema(required = false))]
    pub inclusion: InclusionProof,
    /// The header of its block.
    #[cfg_attr(feature = "schema", schema(value_type = Object, required = false))]
    pub header: Header,
    /// The certificate of that header.
    #[cfg_attr(feature = "schema", schema(value_type = Object, required = false))]
    pub certificate: Certificate,
}

impl TransactionProof {
    pub fn certified(&self) -> CertifiedHeader {
        CertifiedHeader {
            header: self.header.clone(),
            certificate: self.certificate.clone(),
        }
    }
}

impl InclusionProof {
    pub fn new(path: &TransactionPath, outcome: Code) -> Self {
        let bytes = Vec::from_iter(path.siblings.iter().flat_map(|hash| hash.0));
        Self {
            index: path.index,
            count: path.count,
            outcome,
            path: const_hex::encode(bytes),
            receipt_page: None,
        }
    }

    /// Whether the block of this header contains the transaction, at this position and with this
    /// outcome. Checks neither the header nor the page of receipts.
    pub fn proves(&self, id: TxId, header: &Header) -> bool {
        let path = decode_path(self.index, self.count, &self.path);
        path.and_then(|path| path.root(id, self.outcome)) == Some(header.transactions_root)
    }

    /// The page of receipts, if the block of this header contains it.
    pub fn proven_receipt_page(&self, header: &Header) -> Option<SignedTransaction> {
        let page = self.receipt_page.as_ref()?;
        let signed =
            SignedTransaction::decode(&ledger::text::from_hex(&page.transaction).ok()?).ok()?;
        let signed = signed.claim();
        let root = decode_path(page.index, self.count, &page.path)?.root(signed.id(), page.outcome);
        (root == Some(header.transactions_root)).then(|| signed.clone())
    }
}

fn decode_path(index: u32, count: u32, digits: &str) -> Option<TransactionPath> {
    let bytes = ledger::text::from_hex(digits).ok()?;
    let (siblings, rest) = bytes.as_chunks();
    rest.is_empty().then(|| TransactionPath {
        index,
        count,
        siblings: siblings.iter().copied().map(Hash).collect(),
    })
}
