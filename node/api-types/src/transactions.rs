//! JSON documents about submitted transactions.

use super::{EntryChange, TransactionContent, TransactionFacts, TransactionProof, reading};
use ledger::{
    hash::{BlockHash, StateRoot, TxId},
    units::Height,
};
use serde::{Deserialize, Serialize};

const UNTIL: &str = "; it may still be committed until height";

/// The status of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum TransactionStatusKind {
    /// In a block, and executed successfully.
    Committed,
    /// Failed in its block, expired, replaced in a block, or refused at first sight. It takes no
    /// effect unless it is sent again. `code` says why.
    Failed,
    /// Waiting for a block.
    Pending,
    /// It may be committed, now or later: a node had accepted it and this one has dropped it, or it
    /// may be in a block that this node lacks. `code` says why. Do not send a new transaction
    /// instead: both could be executed.
    Unknown,
}

/// What happened to a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct TransactionAnswer {
    /// Id of the transaction; null if the bytes could not be decoded.
    pub id: Option<TxId>,
    pub status: TransactionStatusKind,
    /// Why the status is `unknown`. For `failed`, read `failure`: except in the answer to a `POST`
    /// with `?wait`, this is the coarser code that the block records.
    pub code: Option<String>,
    /// The status in words.
    pub message: String,
    /// What to do about the error, if there is a `code`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub help: Option<String>,
    /// The transaction that used the same nonce, if this one failed because of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced_by: Option<TxId>,
    /// Height of its block.
    pub height: Option<Height>,
    /// Hash of its block.
    pub block_hash: Option<BlockHash>,
    /// State root after its block.
    pub state_root: Option<StateRoot>,
    /// Its position in the block, from 0.
    pub index: Option<u32>,
    /// How long the node waited for the transaction, in milliseconds. Only with `?wait`.
    pub elapsed_ms: Option<u64>,
    /// What the transaction does, if the node has it. Not with `?wait`.
    #[serde(flatten, default, skip_serializing_if = "Option::is_none")]
    pub content: Option<TransactionContent>,
    #[serde(flatten)]
    #[cfg_attr(feature = "schema", schema(inline))]
    pub facts: TransactionFacts,
    /// Only with `?proof=true`, if the transaction is in a block that the node has.
    #[serde(flatten, default, skip_serializing_if = "Option::is_none")]
    pub proof: Option<Box<TransactionProof>>,
    /// True if these operations were applied before, and not a second time. Missing means false.
    /// A client library finds this out by itself, and never reads it from a node.
    #[serde(default, deserialize_with = "reading::ignored")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repeated: Option<bool>,
    /// Only from a node: the transaction that has used the reference, or that this one repeats.
    #[serde(default, deserialize_with = "reading::ignored")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first: Option<FirstTransaction>,
    /// Only from a sender, for a result in a block: whether its proof leads to a genesis that the
    /// caller has given.
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub verified: Option<bool>,
}

/// The transaction that was applied, where a later one has the same reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct FirstTransaction {
    pub id: TxId,
    /// The height of its block.
    pub height: Height,
}

impl TransactionAnswer {
    pub fn new(id: TxId, status: TransactionStatusKind, message: impl Into<String>) -> Self {
        Self {
            id: Some(id),
            status,
            code: None,
            message: message.into(),
            help: None,
            replaced_by: None,
            height: None,
            block_hash: None,
            state_root: None,
            index: None,
            elapsed_ms: None,
            content: None,
            facts: TransactionFacts::default(),
            proof: None,
            repeated: None,
            first: None,
            verified: None,
        }
    }

    /// Adds to the answer about a pending or unknown transaction how long it can be committed.
    #[must_use]
    pub fn until(mut self, last_valid: Height) -> Self {
        self.message += &format!("{UNTIL} {last_valid}");
        self.facts.last_valid = Some(last_valid);
        self
    }

    /// The message without what [`Self::until`] has added.
    pub fn reason(&self) -> &str {
        let split = self.message.split_once(UNTIL);
        split.map_or(&self.message, |(reason, _)| reason)
    }

    /// The error code, if the transaction has failed.
    pub fn failure_code(&self) -> Option<String> {
        let has_failed = self.status == TransactionStatusKind::Failed;
        self.code.clone().filter(|_| has_failed)
    }

    /// Whether the transaction is in no block and will be in none unless it is sent again.
    pub fn is_rejected(&self) -> bool {
        self.status == TransactionStatusKind::Failed && self.height.is_none()
    }

    /// Words a failure in a block for somebody who has sent the same bytes again, and could take
    /// it for a new attempt. Leaves other answers as they are, and one that is worded so already.
    ///
    /// The words also fit a first failure, because clients resend one to learn its reason.
    pub fn word_as_past(&mut self) {
        let (TransactionStatusKind::Failed, Some(height)) = (self.status, self.height) else {
            return;
        };
        let when = format!(" (at height {height})");
        if self.message.ends_with(&when) {
            return;
        }
        if self
            .code
            .as_ref()
            .is_some_and(|code| code.starts_with("insufficient_"))
        {
            self.message = self.message.replace("balance is ", "balance was ");
        }
        self.message.push_str(&when);
        let retry = "sending the same signed transaction only repeats this result, so to try again, \
            sign a new one with the account's next nonce";
        self.help = Some(match self.help.take() {
            Some(help) => format!("{help}; {retry}"),
            None => retry.into(),
        });
    }
}

/// Transactions that wait for a block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct PendingTransactions {
    /// A page of them with what they do, oldest first.
    pub transactions: Vec<TransactionAnswer>,
    /// The number of all transactions that wait at this node.
    pub total: u64,
    /// Use this as `?after=` to get the next page; null on the last page.
    #[serde(default)]
    pub next: Option<TxId>,
}

/// What a transaction would do in the next block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DryRun {
    pub id: TxId,
    /// `would_commit` or `would_fail`.
    pub status: String,
    /// The same as `failure`, or null.
    pub code: Option<String>,
    /// The status in words.
    pub message: String,
    /// What to do about the error, if there is a `code`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub help: Option<String>,
    /// The entries that would change.
    pub changes: Vec<EntryChange>,
    /// Whether `first` had the same operations.
    #[serde(default, deserialize_with = "reading::ignored")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repeated: Option<bool>,
    /// The transaction that has used the reference, if one has.
    #[serde(default, deserialize_with = "reading::ignored")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first: Option<FirstTransaction>,
    #[serde(flatten)]
    #[cfg_attr(feature = "schema", schema(inline))]
    pub facts: TransactionFacts,
}

/// A transaction to submit, such as the output of `tintype tx --sign-only --json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Submission {
    /// The canonical encoding of the signed transaction, in hex or base64.
    pub transaction: String,
    /// Ignored, because it follows from the bytes.
    #[serde(default, deserialize_with = "reading::ignored")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<TxId>,
    /// Ignored, like `id`.
    #[serde(default, deserialize_with = "reading::ignored")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_valid: Option<Height>,
}
