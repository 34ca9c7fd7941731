//! The only ways in which an operation changes a balance. Each notes its movement.

use super::attempt::{Abort, Attempt};
use crate::{
    hash::Address,
    movement::{Movement, MovementKind, Shortfall},
    outcome::{Code, Outcome},
    state::entries::Account,
    units::Amount,
};

impl Attempt<'_, '_> {
    /// Moves an amount between two accounts. `from` pays the deposit if `to` is new.
    pub(super) fn pay(
        &mut self,
        kind: MovementKind,
        from: Address,
        to: Address,
        amount: Amount,
    ) -> Result<(), Abort> {
        let receiver: Option<Account> = self.read(&to)?;
        let deposit = match receiver {
            Some(_) => Amount(0),
            None => self.entry_deposit(),
        };
        self.movements
            .extend(Movement::new(kind, Some(from), Some(to), amount));
        self.charge(from, amount, deposit)?;
        let receiver = match receiver {
            // The balance has just changed, so it is read again.
            Some(_) if to == from => self.read(&to)?,
            receiver => receiver,
        };
        let receiver = receiver.unwrap_or(Account {
            deposit,
            ..Account::default()
        });
        self.credit(to, receiver, amount)
    }

    /// Opens an account at the cost of `payer`, unless it exists.
    pub(super) fn open_account(&mut self, payer: Address, address: Address) -> Result<(), Abort> {
        self.pay(MovementKind::Transfer, payer, address, Amount(0))
    }

    pub(super) fn take_deposit(&mut self, payer: Address, deposit: Amount) -> Result<(), Abort> {
        self.charge(payer, Amount(0), deposit)
    }

    /// Returns a deposit, or a part of it, to the account that paid it.
    pub(super) fn refund(&mut self, payer: Address, amount: Amount) -> Result<(), Abort> {
        let account: Account = self.read(&payer)?.unwrap_or_default();
        let refund = Movement::new(MovementKind::Refund, None, Some(payer), amount);
        self.movements.extend(refund);
        self.credit(payer, account, amount)
    }

    pub(super) const fn entry_deposit(&self) -> Amount {
        self.execution.parent.parameters().entry_deposit
    }

    /// Takes an amount and the deposit for a new entry from an account.
    fn charge(&mut self, payer: Address, amount: Amount, deposit: Amount) -> Result<(), Abort> {
        let mut account: Account = self.read(&payer)?.unwrap_or_default();
        let (code, found) = match account.balance.0.checked_sub(amount.0) {
            Some(rest) if rest >= deposit.0 => {
                account.balance.0 = rest - deposit.0;
                self.write(&payer, &account);
                let taken = Movement::new(MovementKind::Deposit, Some(payer), None, deposit);
                self.movements.extend(taken);
                return Ok(());
            }
            Some(_) => (
                Code::InsufficientForDeposit,
                amount.0.saturating_add(deposit.0),
            ),
            None => (Code::InsufficientBalance, account.balance.0),
        };
        let before: Account = self.execution.read(&payer)?.unwrap_or_default();
        let fee = match payer == self.sender {
            true => self.prepaid,
            false => Amount(0),
        };
        let left = account.balance.0.saturating_add(fee.0);
        self.shortfall = Some(Shortfall {
            balance: before.balance.max(Amount(left)),
            amount,
            deposit,
            fee,
            earlier: Amount(before.balance.0.saturating_sub(left)),
        });
        Err(Outcome { code, found }.into())
    }

    fn credit(
        &mut self,
        address: Address,
        mut account: Account,
        amount: Amount,
    ) -> Result<(), Abort> {
        let balance = account.balance.0.checked_add(amount.0);
        account.balance.0 = balance.ok_or(Code::BalanceOverflow)?;
        self.write(&address, &account);
        Ok(())
    }
}
