//! What transactions do, as JSON.

use super::{InclusionProof, Receipt, TransactionFacts};
use ledger::{
    genesis::Parameters,
    hash::{Address, TxId},
    keys::PublicKey,
    protocol,
    state::{Code, legacy},
    text::without_hex_prefix,
    transaction::{self, Proposal, SignedTransaction},
    units::{Amount, Height, Nonce, Power, TimestampMs, Version},
};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;

/// An operation of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Operation {
    /// Transfers an amount to another account.
    Transfer { to: Address, amount: Amount },
    /// Creates a space, which the sender owns.
    CreateSpace {
        space: String,
        /// Accounts that can write besides the owner.
        #[serde(default)]
        writers: Vec<Address>,
    },
    /// Replaces the writers of a space.
    SetWriters {
        space: String,
        /// Accounts that can write besides the owner.
        writers: Vec<Address>,
    },
    /// Creates a record, or replaces its value.
    Put {
        space: String,
        #[serde(flatten)]
        key: RecordKey,
        /// The value as text; null if it is not UTF-8.
        #[serde(default)]
        value: Option<String>,
        /// The value in hex.
        #[serde(default)]
        value_hex: Option<String>,
        /// The version that the record must have; 0 if there must be none.
        #[serde(default)]
        if_version: Option<Version>,
    },
    /// Deletes a record, and returns its deposit to whoever paid it.
    Delete {
        space: String,
        #[serde(flatten)]
        key: RecordKey,
        /// The version that the record must have.
        #[serde(default)]
        if_version: Option<Version>,
    },
    /// Approves a new validator, or another voting power. Power 0 removes a validator.
    ApproveValidator { public_key: PublicKey, power: Power },
    /// Approves other parameters of the chain.
    ApproveParameters {
        #[cfg_attr(feature = "schema", schema(value_type = Object))]
        parameters: Parameters,
    },
    /// Reports the transactions that waited with a node at a snapshot height.
    ReportWaiting {
        height: Height,
        /// Number of transactions on this page of the report.
        transactions: u64,
    },
    /// Asks all nodes to take a snapshot.
    TakeSnapshot,
    /// Lets the following operations act as another account, on a fork that allows it.
    ActAs { account: Address },
}

/// The key of a record. In a transaction to send, one of the two forms is enough.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RecordKey {
    /// The key as text. Invalid UTF-8 is replaced.
    #[serde(default)]
    pub key: String,
    /// The key in hex.
    #[serde(default)]
    pub key_hex: Option<String>,
}

impl From<&[u8]> for RecordKey {
    fn from(key: &[u8]) -> Self {
        Self {
            key: String::from_utf8_lossy(key).into_owned(),
            key_hex: Some(const_hex::encode(key)),
        }
    }
}

impl RecordKey {
    /// # Errors
    /// If `key_hex` is not hex.
    pub fn bytes(&self) -> Result<Vec<u8>, hex::FromHexError> {
        match &self.key_hex {
            Some(text) => hex::decode(without_hex_prefix(text)),
            None => Ok(self.key.clone().into_bytes()),
        }
    }
}

impl From<&transaction::Operation> for Operation {
    fn from(operation: &transaction::Operation) -> Self {
        use transaction::Operation as Signed;
        match operation.clone() {
            Signed::Transfer { to, amount } => Self::Transfer { to, amount },
            Signed::CreateSpace { space, writers } => Self::CreateSpace { space, writers },
            Signed::SetWriters { space, writers } => Self::SetWriters { space, writers },
            Signed::Put {
                space,
                key,
                value,
                expected,
            } => Self::Put {
                space,
                key: key.as_slice().into(),
                value_hex: Some(const_hex::encode(&value)),
                value: String::from_utf8(value).ok(),
                if_version: expected,
            },
            Signed::Delete {
                space,
                key,
                expected,
            } => Self::Delete {
                space,
                key: key.as_slice().into(),
                if_version: expected,
            },
            Signed::Approve {
                proposal: Proposal::Validator { public_key, power },
            } => Self::ApproveValidator { public_key, power },
            Signed::Approve {
                proposal: Proposal::Parameters(parameters),
            } => Self::ApproveParameters { parameters },
            Signed::ReportWaiting(report) => Self::ReportWaiting {
                height: report.height,
                transactions: (report.from_clients.len()
                    + report.from_other_nodes.len()
                    + report.from_validators.len()) as u64,
            },
            Signed::TakeSnapshot => Self::TakeSnapshot,
            Signed::ActAs { account } => Self::ActAs { account },
        }
    }
}

/// What a transaction does. All fields are missing in answers about a transaction that the node does not have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct TransactionContent {
    /// Address of the account that sent it. That stays the same when its key is replaced.
    #[cfg_attr(feature = "schema", schema(required = false))]
    pub sender: Address,
    /// The number of transactions that the sender had made before.
    #[cfg_attr(feature = "schema", schema(required = false))]
    pub nonce: Nonce,
    #[cfg_attr(feature = "schema", schema(required = false))]
    pub operations: Vec<Operation>,
    /// The canonical encoding of the signed transaction in hex. Its hash is the id, so the other fields can be checked with it.
    #[cfg_attr(feature = "schema", schema(required = false))]
    pub transaction: String,
}

impl From<&SignedTransaction> for TransactionContent {
    fn from(signed: &SignedTransaction) -> Self {
        Self::in_protocol(protocol::NEWEST, signed)
    }
}

impl TransactionContent {
    /// The content of a transaction in a block of this protocol version.
    pub fn in_protocol(version: u32, signed: &SignedTransaction) -> Self {
        let transaction = &signed.transaction;
        Self {
            sender: transaction.account(),
            nonce: transaction.nonce,
            operations: transaction.operations.iter().map(Operation::from).collect(),
            transaction: const_hex::encode(legacy::encode_transaction(version, signed)),
        }
    }

    /// The transaction itself. `None` if it cannot be decoded.
    pub fn signed(&self) -> Option<SignedTransaction> {
        let bytes = ledger::text::from_hex(&self.transaction).ok()?;
        match SignedTransaction::decode(&bytes) {
            Ok(signed) => Some(signed.claim().clone()),
            Err(_) => legacy::decode_transaction(&bytes).ok(),
        }
    }

    /// Whether this is the content of the transaction with this id.
    pub fn belongs_to(&self, id: &TxId) -> bool {
        let signed = self.signed();
        signed.is_some_and(|signed| {
            [protocol::NEWEST, protocol::LEGACY]
                .into_iter()
                .any(|version| {
                    legacy::transaction_id(version, &signed) == *id
                        && Self::in_protocol(version, &signed) == *self
                })
        })
    }
}

/// A transaction in a block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct TransactionDetail {
    pub id: TxId,
    pub height: Height,
    /// Position in the block, from 0.
    pub index: u32,
    /// The block's time, in milliseconds since the Unix epoch.
    pub time: TimestampMs,
    /// `applied`, or the code that says why it failed.
    pub outcome: Code,
    #[serde(flatten)]
    pub content: TransactionContent,
    #[serde(flatten)]
    #[cfg_attr(feature = "schema", schema(inline))]
    pub facts: TransactionFacts,
    /// The proof that its block contains it. Only in a history or an event with `?proof=true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inclusion: Option<InclusionProof>,
}

impl TransactionDetail {
    /// Leaves only what the transaction's block proves.
    pub fn remove_claims(&mut self) {
        (self.facts, self.inclusion) = (TransactionFacts::default(), None);
    }

    /// Derives the facts from the signed bytes, the outcome and `receipt`. Of what a node has
    /// claimed, only the movements remain.
    pub fn derive_facts(&mut self, receipt: Option<Receipt>) {
        let movements = self.facts.movements.take();
        self.remove_claims();
        if let Some(signed) = self.content.signed() {
            self.facts = TransactionFacts::of(&signed.transaction, Some(self.outcome), receipt);
        }
        self.facts.set_movements(movements);
    }

    /// Calls [`Self::derive_facts`] for each, with its receipt if that is among `receipts`.
    pub fn derive_all(details: &mut [Self], receipts: Vec<Receipt>) {
        let mut receipts: HashMap<TxId, Receipt> =
            receipts.into_iter().map(|one| (one.id, one)).collect();
        for detail in details {
            detail.derive_facts(receipts.remove(&detail.id));
        }
    }
}

/// A part of the history of an account, a space or a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct History {
    /// The transactions, newest first.
    pub transactions: Vec<TransactionDetail>,
    /// Use this as `?before=` to get the next page; null on the last page.
    pub next: Option<String>,
    /// Height of the first block that the history covers.
    pub from_height: Height,
    /// Height of the last block that the history covers. Under load this can be older than the latest one.
    pub to_height: Height,
    /// The `header` and the `certificate` of each block on this page. Only with `?proof=true`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Vec<Object>))]
    pub headers: Vec<ledger::block::CertifiedHeader>,
}
