//! What a transaction means, and what became of it. Lookups, dry runs and lists share these fields.
//!
//! The fields that follow from the signed bytes are written, but never read from a document. A
//! client derives them from the bytes that it has verified, as the node does.

use super::{Movement, Receipt, programs::exact_json, reading};
use ledger::{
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

/// What a transaction means, and what became of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct TransactionFacts {
    /// `user`, a node's `report`, a page of `receipts`, a `step`, or the approval of an `upgrade`. Missing if
    /// the answer lacks the transaction's content.
    #[serde(default, deserialize_with = "reading::ignored")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub role: Option<Role>,
    /// Its operations on programs and its approvals, decoded and in order. Missing like `role`.
    #[serde(default, deserialize_with = "reading::ignored")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub actions: Option<Vec<PlacedAction>>,
    /// The chain applies one transaction with this text for the sender's account.
    #[serde(default, deserialize_with = "reading::ignored")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reference: Option<String>,
    /// What its payment is for, if it has a single one. Each memo is also among `actions`.
    #[serde(default, deserialize_with = "reading::ignored")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memo: Option<String>,
    /// Why it has failed, as an error code. Missing if it has not. Read this field, and not the coarser
    /// code of a block, which has no names for `program_failed` and `reference_used`.
    #[serde(default, deserialize_with = "reading::ignored")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// Position of the operation that failed, from 0. Missing if none did, or if the node does not
    /// know which: it remembers this only for blocks that it has executed since its start.
    #[serde(default, deserialize_with = "reading::lenient")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_operation: Option<usize>,
    /// What its programs did. An answer to `?wait` has it only if one of them failed.
    #[serde(default, deserialize_with = "reading::lenient")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub receipt: Option<Receipt>,
    /// Each change of a balance, in order. No proof covers it. Missing like `role`, and if the node
    /// has not executed the block with a version that keeps movements.
    #[serde(default, deserialize_with = "reading::lenient")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub movements: Option<Vec<Movement>>,
    /// What the sender paid for bytes and fuel. Missing like `movements`.
    #[serde(default, deserialize_with = "reading::ignored")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fee: Option<Amount>,
    /// The last height at which a pending or unknown transaction can be committed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_valid: Option<Height>,
}

impl TransactionFacts {
    /// What follows from a transaction, its outcome and its receipt. `code` is `None` if it is in no
    /// block.
    pub fn of(transaction: &Transaction, code: Option<Code>, receipt: Option<Receipt>) -> Self {
        let mut facts = Self {
            receipt,
            ..Self::default()
        };
        facts.describe(&transaction.operations, code);
        facts.role = Some(transaction.role());
        facts
    }

    /// Sets the fields that follow from the operations of a user, their outcome and `receipt`.
    pub fn describe(&mut self, operations: &[Operation], code: Option<Code>) {
        let actions = operations
            .iter()
            .enumerate()
            .filter_map(|(operation, its)| {
                let action = TypedAction::of(&its.meaning())?;
                Some(PlacedAction { operation, action })
            });
        let payments = operations.iter().filter_map(|one| one.meaning().payment());
        let has_single_payment = payments.count() == 1 && !has_unrecognized(operations);
        let memo = operations.iter().find_map(Operation::memo);
        let has_error = self.receipt.as_ref().map(|one| one.error.is_some());
        let reason = code.and_then(|code| Reason::of(code, operations, has_error));
        self.role = Some(Role::User);
        self.actions = Some(actions.collect());
        self.reference = ledger::reference::text_in(operations).map(Into::into);
        self.memo = memo.filter(|_| has_single_payment).map(Into::into);
        self.failure = reason.map(Reason::name);
    }

    /// Sets `movements`, and the `fee` that is among them.
    pub fn set_movements(&mut self, movements: Option<Vec<Movement>>) {
        let fee = |all: &Vec<Movement>| {
            let fee = all.iter().rfind(|one| one.is(MovementKind::Fee));
            fee.map_or(Amount(0), |fee| fee.amount)
        };
        (self.fee, self.movements) = (movements.as_ref().map(fee), movements);
    }
}

/// An action, and the operation that encodes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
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
    Deploy {
        program: String,
        /// The SHA-256 of the code.
        code_hash: Hash,
        code_bytes: usize,
    },
    /// Pays `amount` to a program, and runs a method.
    Call {
        program: String,
        method: String,
        amount: Amount,
        /// Null if there are none, or if they are not JSON. An integer beyond 64 bits is shown as a
        /// string of its digits. The `value` of the operation has them as they were sent.
        arguments: Value,
    },
    /// Gives up the right to replace a program's code.
    Renounce {
        program: String,
    },
    /// Approves a new validator, or another voting power. Power 0 removes a validator.
    ApproveValidator {
        public_key: PublicKey,
        power: Power,
        /// Null leaves its name as it is.
        name: Option<String>,
        /// The key that leaves the validators in the same step.
        replaces: Option<PublicKey>,
    },
    ApproveFees {
        per_kib: Amount,
        per_million_fuel: Amount,
        /// The account that gets the fees.
        collector: Address,
    },
    /// Approves an upgrade of the chain's protocol.
    ApproveProtocol {
        version: u32,
    },
    /// Lists receipts of its block. Each is also shown with its own transaction.
    Receipts,
    /// Runs a step of a transaction whose programs read too much for one block. A later block has
    /// that transaction itself.
    Step {
        id: TxId,
    },
    /// Approves that the chain becomes private, or open.
    ApproveNetwork {
        private: bool,
    },
    /// Approves that a node becomes a member, or stops being one.
    ApproveMember {
        public_key: PublicKey,
        member: bool,
    },
    /// From now on only this key signs for the sender.
    ReplaceKey {
        public_key: PublicKey,
    },
    /// Names the sender, because the key that has signed is not its first one.
    SignFor {
        account: Address,
    },
    SetSpaceOwner {
        space: String,
        owner: Address,
    },
    SetProgramOwner {
        program: String,
        owner: Address,
    },
    Reference {
        text: String,
    },
    /// Says what the payment before it is for.
    Memo {
        text: String,
    },
    /// Random bytes, which make the transaction differ from an equal one.
    Salt,
    ApproveUnit {
        symbol: String,
        decimals: u8,
    },
    /// An operation of a later protocol. Only clients show this kind, because a node must know every
    /// operation of its chain.
    #[serde(other)]
    Unrecognized,
}

impl TypedAction {
    /// `None` for what an [`Operation`](super::Operation) shows plainly, such as a transfer. Repeating
    /// the values of records would double the size of an answer.
    pub fn of(meaning: &Meaning<'_>) -> Option<Self> {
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
