//! Methods that encode one kind of meaning, or ask for one.

use super::{Meaning, Reason, Role, use_programs};
use crate::{
    fees::Fees,
    hash::Address,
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
    pub(crate) fn is_of_program(&self, operations: &[Operation]) -> bool {
        Reason::of(self.code, operations, None) == Some(Reason::Program)
    }
}

impl Transaction {
    /// The account that sends it: the address of its key, unless that has replaced another one.
    pub fn account(&self) -> Address {
        self.signs_for().unwrap_or_else(|| self.sender.address())
    }

    pub(crate) fn name_account(&mut self, key: &SecretKey) {
        if let Some(account) = key.signs_for().filter(|_| self.signs_for().is_none()) {
            self.operations
                .push(Meaning::SignFor { account }.operation());
        }
    }

    /// The operations without the one that [names the account](Self::signs_for).
    pub fn own_operations(&self) -> &[Operation] {
        &self.operations[..self.operations.len() - usize::from(self.signs_for().is_some())]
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
