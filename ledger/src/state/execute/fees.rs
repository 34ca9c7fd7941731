//! Takes the fees of transactions, and counts the approvals of new fees.
//!
//! A sender pays for its bytes and for all the fuel that it could use before anything runs, and
//! gets the price of the unused fuel back. A failed transaction pays, too, and one that cannot pay
//! is in no block.

use super::{
    Execution, Inadmissible,
    attempt::{Abort, Attempt},
};
use crate::{
    fees::Fees,
    hash::Address,
    movement::{Movement, MovementKind},
    outcome::Code,
    program::limits::TRANSACTION_FUEL_MAX,
    state::{
        State,
        entries::{APPROVAL_BLOCKS, Account, Impersonator, Record},
        read::{UnreadableEntry, assert_readable},
        reserved::{ApprovedFees, ReservedRecord},
    },
    transaction::{Operation, VerifiedTransaction},
    units::{Amount, Power},
    validators::ValidatorSet,
};

/// What a transaction must pay before it runs.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Prepayment {
    pub bytes: Amount,
    pub fuel: Amount,
}

impl Prepayment {
    /// Validators govern for free, or fees that they cannot pay would last for ever. The impersonator
    /// of a fork has no money of its own, and pays nothing.
    pub(super) fn of(
        state: &State,
        transaction: &VerifiedTransaction,
        voters: &ValidatorSet,
    ) -> Self {
        let governs = |operation: &Operation| operation.meaning().governs();
        let is_validator = || voters.get(&transaction.sender()).is_some();
        let is_impersonator = || state.entry(&()) == Ok(Some(Impersonator(transaction.sender())));
        let fees = &state.fees;
        if fees.are_zero()
            || is_impersonator()
            || is_validator() && transaction.operations.iter().all(governs)
        {
            return Self::default();
        }
        Self {
            bytes: fees.for_bytes(transaction.encoded_bytes()),
            fuel: fees.for_fuel(TRANSACTION_FUEL_MAX * u64::from(transaction.uses_programs())),
        }
    }

    pub(super) const fn total(self) -> Amount {
        Amount(self.bytes.0.saturating_add(self.fuel.0))
    }

    /// What is left of a balance.
    pub(super) fn taken_from(self, balance: Amount) -> Result<Amount, Inadmissible> {
        let needed = self.total();
        let left = balance.0.checked_sub(needed.0);
        left.map(Amount)
            .ok_or(Inadmissible::Fee { balance, needed })
    }
}

impl State {
    /// Checks that a sender with this balance can pay for a transaction in the next block.
    pub fn check_fee(
        &self,
        transaction: &VerifiedTransaction,
        balance: Amount,
    ) -> Result<(), Inadmissible> {
        let fee = Prepayment::of(self, transaction, self.next_validators());
        fee.taken_from(balance).map(drop)
    }
}

impl Execution<'_> {
    /// Returns the price of unused fuel to a sender who has paid `paid`. Returns the fee.
    pub(super) fn settle_fee(
        &mut self,
        sender: Address,
        paid: Prepayment,
        fuel: u64,
    ) -> Option<Movement> {
        let used = self.parent.fees.for_fuel(fuel).min(paid.fuel);
        self.credit(sender, Amount(paid.fuel.0 - used.0));
        let fee = Amount(paid.bytes.0 + used.0);
        let collector = self.parent.fees.collector;
        self.credit(collector, fee);
        Movement::new(MovementKind::Fee, Some(sender), Some(collector), fee)
    }

    fn credit(&mut self, address: Address, amount: Amount) {
        if amount.0 > 0 {
            let mut account: Account = assert_readable(self.read(&address)).unwrap_or_default();
            account.balance.0 = account.balance.0.saturating_add(amount.0);
            self.write(&address, &account);
        }
    }
}

impl Attempt<'_, '_> {
    /// A validator has one open approval of fees, so a new one replaces it.
    pub(super) fn approve_fees(&mut self, sender: Address, fees: Fees) -> Result<(), Abort> {
        let (voters, height) = (&self.execution.sets.current, self.execution.height);
        let mut power = voters.get(&sender).ok_or(Code::NotAValidator)?.power.0;
        // A late approval of the fees in force would otherwise stay open.
        if !fees.are_in_range() || self.read_reserved::<Fees>(&())? == fees {
            return Err(Code::UnsoundChange.into());
        }
        let mut approvers = Vec::new();
        for voter in voters.iter() {
            let ApprovedFees(approved) = self.read_reserved(&voter.address)?;
            if approved.is_some_and(|(other, last_valid)| other == fees && last_valid >= height) {
                if voter.address == sender {
                    return Err(Code::AlreadyApproved.into());
                }
                power += voter.power.0;
                approvers.push(voter.address);
            }
        }
        if !voters.is_quorum(Power(power)) {
            let approved = ApprovedFees(Some((fees, height.after(APPROVAL_BLOCKS))));
            self.write_reserved(&sender, &approved);
            return Ok(());
        }
        for approver in approvers.iter().chain([&sender]) {
            self.remove::<Record>(&ApprovedFees::record_name(approver));
        }
        self.open_collector_account(&fees)?;
        self.write_reserved(&(), &fees);
        self.proposals.push(super::ApprovedChange::Fees(fees));
        Ok(())
    }

    fn open_collector_account(&mut self, fees: &Fees) -> Result<(), UnreadableEntry> {
        match fees.are_zero() {
            true => Ok(()),
            false => self.open_validator_account(fees.collector),
        }
    }
}
