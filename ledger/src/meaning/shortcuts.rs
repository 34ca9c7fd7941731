//! Methods that encode one kind of meaning, or ask for one.

use super::{Meaning, Reason, Role, use_programs};
use crate::{
    fees::Fees,
    hash::{Address, Domain, hash_each},
    keys::SecretKey,
    outcome::Outcome,
    program::Action,
    transaction::{Operation, Transaction},
    validator_change::ValidatorChange,
};

impl Action<'_> {
    pub fn operation(&self, program: &str) -> Operation {
        let action = *self;
        Meaning::Program { program, action }.operation()
    }
}

impl Fees {
    pub fn operation(&self) -> Operation {
        Meaning::ApproveFees(*self).operation()
    }
}

impl ValidatorChange {
    pub fn operation(&self) -> Operation {
        Meaning::ApproveValidator(self.clone()).operation()
    }
}

impl Outcome {
    /// The message of a [`Reason`] that has no code of its own.
    pub(crate) fn newer_message(&self, operations: &[Operation]) -> Option<&'static str> {
        match Reason::of(self.code, operations, None)? {
            Reason::Program => Some("a program has failed, and the transaction's receipt says why"),
            Reason::ReferenceUsed => {
                Some("an earlier transaction of the account has this reference")
            }
            Reason::Rule(_) => None,
        }
    }
}

impl Transaction {
    /// The account that sends it: the address of its key, unless that has replaced another one.
    pub fn account(&self) -> Address {
        self.signs_for().unwrap_or_else(|| self.sender.address())
    }

    /// The [account](Self::account) of each transaction. This is faster than one by one.
    pub fn accounts<'a>(transactions: impl Iterator<Item = &'a Self> + Clone) -> Vec<Address> {
        let of_keys = hash_each(Domain::Address, transactions.clone(), |one, message| {
            message.extend_from_slice(&one.sender.0);
        });
        let pairs = transactions.zip(of_keys);
        let accounts = pairs.map(|(one, of_key)| one.signs_for().unwrap_or(of_key.into()));
        accounts.collect()
    }

    pub(crate) fn name_account(&mut self, key: &SecretKey) {
        if let Some(account) = key.signs_for().filter(|_| self.signs_for().is_none()) {
            self.operations
                .push(Meaning::SignFor { account }.operation());
        }
    }

    /// See [`own_operations`](super::own_operations).
    pub fn own_operations(&self) -> &[Operation] {
        super::own_operations(&self.operations)
    }

    /// How many operations count towards `operations_max`: its own, without memos.
    pub(crate) fn counted_operations(&self) -> usize {
        self.own_operations()
            .iter()
            .filter(|one| one.memo().is_none())
            .count()
    }

    /// Whether it deploys, calls or renounces a program. Then it uses fuel, and gets a receipt.
    pub fn uses_programs(&self) -> bool {
        use_programs(&self.operations)
    }

    /// Whether its role is [`Role::User`].
    pub fn uses_nonce(&self) -> bool {
        self.role() == Role::User
    }

    /// Whether a node has made this, and no client: a page of receipts, a step, or a report for a picture.
    pub fn is_made_by_node(&self) -> bool {
        matches!(self.role(), Role::Report | Role::Receipts | Role::Step)
    }

    pub fn is_receipts_page(&self) -> bool {
        self.role() == Role::Receipts
    }
}

/// Each of these reads one variant of [`Operation::meaning`].
impl Operation {
    pub fn program_action(&self) -> Option<(&str, Action<'_>)> {
        match self.meaning() {
            Meaning::Program { program, action } => Some((program, action)),
            _ => None,
        }
    }

    pub fn memo(&self) -> Option<&str> {
        let is_candidate = matches!(self, Self::Put { key, .. } if key == b"memo");
        let Meaning::Memo(text) = is_candidate.then(|| self.meaning())? else {
            return None;
        };
        Some(text)
    }

    pub fn validator_change(&self) -> Option<ValidatorChange> {
        match self.meaning() {
            Meaning::ApproveValidator(change) => Some(change),
            _ => None,
        }
    }

    pub fn approved_fees(&self) -> Option<Fees> {
        match self.meaning() {
            Meaning::ApproveFees(fees) => Some(fees),
            _ => None,
        }
    }

    pub fn approved_protocol(&self) -> Option<u32> {
        match self.meaning() {
            Meaning::ApproveProtocol(version) => Some(version),
            _ => None,
        }
    }

    pub fn receipts_json(&self) -> Option<&[u8]> {
        match self.meaning() {
            Meaning::Receipts(json) => Some(json),
            _ => None,
        }
    }
}
