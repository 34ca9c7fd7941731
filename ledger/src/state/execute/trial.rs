//! Tries a transaction in a block under execution, and keeps nothing of it.

use super::{Execution, Inadmissible, attempt::Attempt, check_admissible, fees::Prepayment};
use crate::{
    state::{check_limits, entries::Account},
    transaction::VerifiedTransaction,
};

/// What the operations of a transaction would do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Trial {
    /// Whether the sender can pay the fee, and no operation fails.
    pub applies: bool,
    pub fuel: u64,
}

impl Execution<'_> {
    /// Whether a client's transaction may come next in this block. It runs no operation.
    pub fn admits(&self, transaction: &VerifiedTransaction) -> bool {
        check_limits(transaction, self.rules, self.parent.parameters()).is_ok()
            && self
                .after_prepayment(transaction)
                .is_ok_and(|account| check_admissible(&account, transaction, self.height).is_ok())
    }

    /// Runs the operations of a client's transaction as if it came next, whatever its nonce is.
    pub fn trial(&self, transaction: &VerifiedTransaction) -> Trial {
        let Ok(account) = self.after_prepayment(transaction) else {
            return Trial::default();
        };
        let mut attempt = Attempt::new(self, transaction.sender());
        attempt.write(&transaction.sender(), &account);
        let mut operations = transaction.operations.iter();
        Trial {
            applies: operations.all(|operation| attempt.operation(operation).is_ok()),
            fuel: attempt.run.usage.fuel,
        }
    }

    fn after_prepayment(&self, transaction: &VerifiedTransaction) -> Result<Account, Inadmissible> {
        let sender = transaction.sender();
        let mut account: Account = self
            .read(&sender)?
            .ok_or(Inadmissible::UnknownSender(sender))?;
        self.check_key(transaction)?;
        let paid = Prepayment::of(self.parent, transaction, &self.sets.current);
        account.balance = paid.taken_from(account.balance)?;
        Ok(account)
    }
}
