//! The typed fields of answers, and the one type that adds fields to a released document.
//!
//! Programs construct the released documents, so these cannot get more fields. The types here can
//! only be written: a client that verifies derives them from the verified bytes, as the node does.

use super::{
    BlockEvent, ExtendedAnswer, ExtendedBlockEvent, ExtendedDetail, InclusionProof, Movement,
    MovementsById, Receipt, TransactionAnswer, TransactionDetail, TransactionStatusKind,
    programs::exact_json,
};
use ledger::{
    block::Header,
    certificate::Certificate,
    hash::{Address, Hash, TxId},
    keys::PublicKey,
    meaning::{Meaning, Reason, Role, has_unrecognized},
    movement::MovementKind,
    state::Code,
    transaction::{Operation, Transaction},
    units::{Amount, Height, Power},
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::HashMap;

/// A document with further fields in the same JSON object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Extended<T, F> {
    #[serde(flatten)]
    pub base: T,
    #[serde(flatten)]
    pub facts: F,
}

impl<T, F> Extended<T, F> {
    pub const fn new(base: T, facts: F) -> Self {
        Self { base, facts }
    }
}

/// The description of the API has one schema for both parts, under the name of the document.
#[cfg(feature = "schema")]
mod schema {
    use super::Extended;
    use std::borrow::Cow;
    use utoipa::{
        PartialSchema, ToSchema,
        openapi::{AllOfBuilder, RefOr, Schema},
    };

    impl<T: ToSchema, F: ToSchema> PartialSchema for Extended<T, F> {
        fn schema() -> RefOr<Schema> {
            let both = AllOfBuilder::new().item(T::schema()).item(F::schema());
            Schema::AllOf(both.build()).into()
        }
    }

    impl<T: ToSchema, F: ToSchema> ToSchema for Extended<T, F> {
        fn name() -> Cow<'static, str> {
            T::name()
        }

        fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
            T::schemas(schemas);
            F::schemas(schemas);
        }
    }
}

/// What a transaction means, and what became of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct TransactionFacts {
    /// `user`, a node's `report`, a page of `receipts`, a `step`, or the approval of an `upgrade`. Missing if
    /// the answer lacks the transaction's content.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub role: Option<Role>,
    /// Its operations on programs and its approvals, decoded and in order. Missing like `role`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub actions: Option<Vec<PlacedAction>>,
    /// The chain applies one transaction with this text for the sender's account.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reference: Option<String>,
    /// What its payment is for, if it has a single one. Each memo is also among `actions`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memo: Option<String>,
    /// The error code, only if it has failed. For a failed program this is `program_failed`, where
    /// `code` and `outcome` have the block's `unsound_change`. Likewise, `reference_used` has `already_approved`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// Position of the operation that failed, from 0. Missing if none did, or if the node does not
    /// know which: it remembers this only for blocks that it has executed since its start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_operation: Option<usize>,
    /// What its programs did. An answer to `?wait` has it only if one of them failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub receipt: Option<Receipt>,
    /// Each change of a balance, in order. No proof covers it. Missing like `role`, and if the node
    /// has not executed the block with a version that keeps movements.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub movements: Option<Vec<Movement>>,
    /// What the sender paid for bytes and fuel. Missing like `movements`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<u64>))]
    pub fee: Option<Amount>,
    /// The last height at which a pending or unknown transaction can be committed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<u64>))]
    pub last_valid: Option<Height>,
    /// The proof that its block contains it. Only with `?proof=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inclusion: Option<InclusionProof>,
    /// The header of its block. Only for a lookup with `?proof=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<Object>))]
    pub header: Option<Box<Header>>,
    /// The certificate of that header.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<Object>))]
    pub certificate: Option<Certificate>,
}

impl TransactionFacts {
    /// What follows from a transaction, its outcome and its receipt. `code` is `None` if it is in no
    /// block.
    pub fn of(transaction: &Transaction, code: Option<Code>, receipt: Option<Receipt>) -> Self {
        Self {
            role: Some(transaction.role()),
            ..Self::of_user(&transaction.operations, code, receipt)
        }
    }

    /// Like [`Self::of`], for the transaction in which a user sends these operations.
    pub fn of_user(operations: &[Operation], code: Option<Code>, receipt: Option<Receipt>) -> Self {
        let actions = operations
            .iter()
            .enumerate()
            .filter_map(|(operation, its)| {
                let action = TypedAction::of(its.meaning())?;
                Some(PlacedAction { operation, action })
            });
        let payments = operations.iter().filter_map(|one| one.meaning().payment());
        let has_error = receipt.as_ref().map(|receipt| receipt.error.is_some());
        let reason = code.and_then(|code| Reason::of(code, operations, has_error));
        Self {
            role: Some(Role::User),
            actions: Some(actions.collect()),
            reference: ledger::reference::text_in(operations).map(Into::into),
            memo: operations
                .iter()
                .find_map(Operation::memo)
                .filter(|_| payments.count() == 1 && !has_unrecognized(operations))
                .map(Into::into),
            failure: reason.map(Reason::name),
            receipt,
            ..Self::default()
        }
    }
}

/// An answer of which nothing more is known.
impl From<TransactionAnswer> for ExtendedAnswer {
    fn from(answer: TransactionAnswer) -> Self {
        let has_failed = answer.status == TransactionStatusKind::Failed;
        let facts = TransactionFacts {
            failure: answer.code.clone().filter(|_| has_failed),
            ..TransactionFacts::default()
        };
        Self::new(answer, facts)
    }
}

impl ExtendedDetail {
    /// Adds to each transaction its facts, and its receipt if that is among `receipts`.
    pub fn all(details: Vec<TransactionDetail>, receipts: Vec<Receipt>) -> Vec<Self> {
        let mut receipts: HashMap<TxId, Receipt> =
            receipts.into_iter().map(|one| (one.id, one)).collect();
        let extend = |detail: TransactionDetail| {
            let (code, receipt) = (Some(detail.outcome), receipts.remove(&detail.id));
            let signed = detail.content.signed();
            let facts = signed.map(|one| TransactionFacts::of(&one.transaction, code, receipt));
            Self::new(detail, facts.unwrap_or_default())
        };
        details.into_iter().map(extend).collect()
    }
}

/// An action, and the operation that encodes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct PlacedAction {
    /// Its position in `operations`, from 0.
    pub operation: usize,
    #[serde(flatten)]
    pub action: TypedAction,
}

/// An operation on a program, a key or an owner, or an approval. Later versions may add kinds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(tag = "kind", rename_all = "snake_case")]
#[non_exhaustive]
pub enum TypedAction {
    /// Creates a program, or replaces its code.
    #[non_exhaustive]
    Deploy {
        program: String,
        /// The SHA-256 of the code.
        #[cfg_attr(feature = "schema", schema(value_type = String))]
        code_hash: Hash,
        code_bytes: usize,
    },
    /// Pays `amount` to a program, and runs a method.
    #[non_exhaustive]
    Call {
        program: String,
        method: String,
        #[cfg_attr(feature = "schema", schema(value_type = u64))]
        amount: Amount,
        /// Null if there are none, or if they are not JSON. An integer beyond 64 bits is shown as a
        /// string of its digits. The `value` of the operation has them as they were sent.
        arguments: Value,
    },
    /// Gives up the right to replace a program's code.
    #[non_exhaustive]
    Renounce { program: String },
    /// Approves a new validator, or another voting power. Power 0 removes a validator.
    #[non_exhaustive]
    ApproveValidator {
        #[cfg_attr(feature = "schema", schema(value_type = String))]
        public_key: PublicKey,
        #[cfg_attr(feature = "schema", schema(value_type = u64))]
        power: Power,
        /// Null leaves its name as it is.
        name: Option<String>,
        /// The key that leaves the validators in the same step.
        #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
        replaces: Option<PublicKey>,
    },
    #[non_exhaustive]
    ApproveFees {
        #[cfg_attr(feature = "schema", schema(value_type = u64))]
        per_kib: Amount,
        #[cfg_attr(feature = "schema", schema(value_type = u64))]
        per_million_fuel: Amount,
        /// The account that gets the fees.
        #[cfg_attr(feature = "schema", schema(value_type = String))]
        collector: Address,
    },
    /// Approves an upgrade of the chain's protocol.
    #[non_exhaustive]
    ApproveProtocol { version: u32 },
    /// Lists receipts of its block. Each is also shown with its own transaction.
    Receipts,
    /// Runs a step of a transaction whose programs read too much for one block. A later block has
    /// that transaction itself.
    #[non_exhaustive]
    Step {
        #[cfg_attr(feature = "schema", schema(value_type = String))]
        id: TxId,
    },
    /// Approves that the chain becomes private, or open.
    #[non_exhaustive]
    ApproveNetwork { private: bool },
    /// Approves that a node becomes a member, or stops being one.
    #[non_exhaustive]
    ApproveMember {
        #[cfg_attr(feature = "schema", schema(value_type = String))]
        public_key: PublicKey,
        member: bool,
    },
    /// From now on only this key signs for the sender.
    #[non_exhaustive]
    ReplaceKey {
        #[cfg_attr(feature = "schema", schema(value_type = String))]
        public_key: PublicKey,
    },
    /// Names the sender, because the key that has signed is not its first one.
    #[non_exhaustive]
    SignFor {
        #[cfg_attr(feature = "schema", schema(value_type = String))]
        account: Address,
    },
    #[non_exhaustive]
    SetSpaceOwner {
        space: String,
        #[cfg_attr(feature = "schema", schema(value_type = String))]
        owner: Address,
    },
    #[non_exhaustive]
    SetProgramOwner {
        program: String,
        #[cfg_attr(feature = "schema", schema(value_type = String))]
        owner: Address,
    },
    #[non_exhaustive]
    Reference { text: String },
    /// Says what the payment before it is for.
    #[non_exhaustive]
    Memo { text: String },
    /// Random bytes, which make the transaction differ from an equal one.
    Salt,
    #[non_exhaustive]
    ApproveUnit { symbol: String, decimals: u8 },
    /// An operation of a later protocol. Only clients show this kind, because a node must know every
    /// operation of its chain.
    #[serde(other)]
    Unrecognized,
}

impl TypedAction {
    /// `None` for what an [`Operation`](super::Operation) shows plainly, such as a transfer. Repeating
    /// the values of records would double the size of an answer.
    #[expect(clippy::needless_pass_by_value, reason = "the signature is released")]
    pub fn of(meaning: Meaning<'_>) -> Option<Self> {
        if let Meaning::Unknown(_) = meaning {
            return Some(Self::Unrecognized);
        }
        if meaning.is_plain() {
            return None;
        }
        let mut action = serde_json::from_value(json!(meaning.description())).ok()?;
        if let Self::Call { arguments, .. } = &mut action {
            *arguments = arguments.as_str().and_then(exact_json).unwrap_or_default();
        }
        Some(action)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct BlockFacts {
    /// Number of transactions that somebody has sent: all but reports of nodes and pages of receipts.
    pub sent_transactions: u64,
    /// Takes the place of the block's own field, which describes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(ignore))]
    pub transactions_detail: Option<Vec<ExtendedDetail>>,
    /// Use this as `?from=` to get the next page of `transactions_detail`. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct BlockEventFacts {
    /// Number of transactions that somebody has sent: all but reports of nodes and pages of receipts.
    pub sent_transactions: u64,
    /// Takes the place of the event's own field, which describes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(ignore))]
    pub details: Option<Vec<ExtendedDetail>>,
    /// The receipts of the transactions in `details`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(required = false))]
    pub receipts: Vec<Receipt>,
}

impl ExtendedBlockEvent {
    /// `receipts` are those of the event's `details`.
    pub fn of(mut event: BlockEvent, receipts: Vec<Receipt>) -> Self {
        let details = event.details.take();
        let facts = BlockEventFacts {
            sent_transactions: event.transactions.saturating_sub(event.reports),
            details: details.map(|details| ExtendedDetail::all(details, receipts.clone())),
            receipts,
        };
        Self::new(event, facts)
    }
}

/// What some errors say besides their code.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ErrorFacts {
    /// With `not_found` for a transaction: no block from this height on has it. An earlier one may.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<u64>))]
    pub first_height_searched: Option<Height>,
    /// The transaction that may be committed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub id: Option<TxId>,
    /// `unknown` if the transaction may be committed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<TransactionStatusKind>,
    /// The last height at which that transaction can be committed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<u64>))]
    pub last_valid: Option<Height>,
}

impl TransactionFacts {
    /// Sets `movements`, and the `fee` that is among them.
    pub fn set_movements(&mut self, movements: Option<Vec<Movement>>) {
        let fee = |all: &Vec<Movement>| {
            let fee = all.iter().rfind(|one| one.is(MovementKind::Fee));
            fee.map_or(Amount(0), |fee| fee.amount)
        };
        (self.fee, self.movements) = (movements.as_ref().map(fee), movements);
    }
}

impl MovementsById {
    /// Gives each transaction its movements.
    pub fn add_to(&self, details: &mut [ExtendedDetail]) {
        for detail in details {
            let its = self.0.get(&detail.base.id).cloned();
            detail.facts.set_movements(its);
        }
    }
}
