//! Movements: the reasons for which balances change.
//!
//! Execution notes each of them. No hash covers them, so they are the same under all protocols.
//! A transaction's [`transfers`] follow from the transaction alone. Its deposits, refunds and payouts
//! depend on the state, so only whoever has executed the block knows them.
//!
//! The balance of an account after a block is that before it, plus the movements to the account,
//! minus those from it. No movement has the amount 0.

use crate::{
    codec,
    fees::Fees,
    hash::Address,
    meaning::{Meaning, Role},
    outcome::Code,
    transaction::{Operation, SignedTransaction},
    units::Amount,
};
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum MovementKind {
    /// A transfer, or the amount of a call.
    Transfer,
    Fee,
    /// A new or larger entry keeps the amount, so no account receives it.
    Deposit,
    /// A deposit comes back from its entry.
    Refund,
    /// A program pays from its own account.
    Payout,
}

impl MovementKind {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Transfer => "transfer",
            Self::Fee => "fee",
            Self::Deposit => "deposit",
            Self::Refund => "refund",
            Self::Payout => "payout",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Movement {
    pub kind: MovementKind,
    /// `None` for a refund.
    pub from: Option<Address>,
    /// `None` for a deposit.
    pub to: Option<Address>,
    pub amount: Amount,
}

impl Movement {
    /// `None` for the amount 0.
    pub(crate) fn new(
        kind: MovementKind,
        from: Option<Address>,
        to: Option<Address>,
        amount: Amount,
    ) -> Option<Self> {
        (amount.0 > 0).then_some(Self {
            kind,
            from,
            to,
            amount,
        })
    }

    pub fn accounts(&self) -> impl Iterator<Item = Address> + use<> {
        self.from.into_iter().chain(self.to)
    }
}

/// The movements of the kind [`MovementKind::Transfer`] that a transaction with this outcome has.
pub fn transfers(
    sender: Address,
    operations: &[Operation],
    code: Code,
) -> impl Iterator<Item = Movement> {
    let mut payer = sender;
    let applied = operations.iter().filter(move |_| code == Code::Applied);
    applied.filter_map(move |operation| {
        let meaning = operation.meaning();
        if let Meaning::ActAs { account } = meaning {
            payer = account;
        }
        let (to, amount) = meaning.payment()?;
        Movement::new(MovementKind::Transfer, Some(payer), Some(to), amount)
    })
}

/// Pairs all movements of a transaction, in their order, with their memos.
pub fn with_memos(
    movements: impl IntoIterator<Item = Movement>,
    operations: &[Operation],
) -> impl Iterator<Item = (Movement, Option<&str>)> {
    let moves_money = |at: &usize| {
        operations[*at]
            .meaning()
            .payment()
            .is_some_and(|(_, amount)| amount.0 > 0)
    };
    let mut payments = (0..operations.len()).filter(moves_money);
    movements.into_iter().map(move |movement| {
        let at = (movement.kind == MovementKind::Transfer).then(|| payments.next());
        (movement, at.and_then(|at| operations.get(at? + 1)?.memo()))
    })
}

/// What the execution of a block has found out about its movements.
///
/// It has nothing for a *plain* transaction, whose movements are its transfers and the fee for its
/// bytes. So a block of transfers between existing accounts takes no more room than an empty one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockMovements {
    /// `None` if they are zero.
    fees: Option<Fees>,
    /// Both lists are sorted by the position of the transaction.
    others: Vec<(u32, Vec<Movement>)>,
    shortfalls: Vec<(u32, Shortfall)>,
}

impl BlockMovements {
    /// The movements of the transaction at this position of the block, in order. The fee is last.
    pub fn of(&self, index: u32, signed: &SignedTransaction, code: Code) -> Vec<Movement> {
        if let Some(movements) = at(&self.others, index) {
            return movements.clone();
        }
        let transaction = &signed.transaction;
        if transaction.role() != Role::User {
            return Vec::new();
        }
        let (sender, bytes) = (transaction.account(), || codec::encode(signed).len() as u64);
        self.plain(sender, &transaction.operations, code, bytes)
            .collect()
    }

    /// What the transaction at this position lacked, if a balance was too low for it.
    pub fn shortfall(&self, index: u32) -> Option<Shortfall> {
        at(&self.shortfalls, index).copied()
    }

    fn plain(
        &self,
        sender: Address,
        operations: &[Operation],
        code: Code,
        bytes: impl FnOnce() -> u64,
    ) -> impl Iterator<Item = Movement> {
        let fee = self.fees.and_then(|fees| {
            let (to, amount) = (Some(fees.collector), fees.for_bytes(bytes()));
            Movement::new(MovementKind::Fee, Some(sender), to, amount)
        });
        transfers(sender, operations, code).chain(fee)
    }
}

#[cfg(feature = "execute")]
impl BlockMovements {
    pub(crate) fn under(fees: Fees) -> Self {
        Self {
            fees: (!fees.are_zero()).then_some(fees),
            ..Self::default()
        }
    }

    /// Notes what a user's transaction has moved. Positions must increase.
    pub(crate) fn record(
        &mut self,
        (index, transaction): (u32, &crate::transaction::VerifiedTransaction),
        code: Code,
        movements: Vec<Movement>,
        shortfall: Option<Shortfall>,
    ) {
        let (sender, bytes) = (transaction.sender(), || transaction.encoded_bytes());
        let plain = self.plain(sender, &transaction.operations, code, bytes);
        if !plain.eq(movements.iter().copied()) {
            self.others.push((index, movements));
        }
        self.shortfalls.extend(shortfall.map(|one| (index, one)));
    }
}

fn at<T>(list: &[(u32, T)], index: u32) -> Option<&T> {
    let found = list.binary_search_by_key(&index, |(at, _)| *at).ok()?;
    list.get(found).map(|(_, item)| item)
}

/// Why a balance was too low. It displays as a message that names each part of what was needed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Shortfall {
    /// What the account had before the transaction, with what earlier operations have added.
    pub balance: Amount,
    pub amount: Amount,
    pub deposit: Amount,
    /// With the most fuel that the transaction could use.
    pub fee: Amount,
    /// What the operations before the failed one have taken.
    pub earlier: Amount,
}

impl fmt::Display for Shortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = [
            (self.amount, "to transfer"),
            (self.deposit, "as the deposit for a new entry"),
            (self.fee, "for the fee"),
            (self.earlier, "for the operations before"),
        ];
        let needed: u128 = parts.iter().map(|(part, _)| u128::from(part.0)).sum();
        write!(f, "balance is {}, needs {needed}", self.balance)?;
        if needed == u128::from(self.amount.0) {
            return Ok(());
        }
        let named = parts.iter().filter(|(part, _)| part.0 > 0);
        let named: Vec<String> = named.map(|(part, why)| format!("{part} {why}")).collect();
        write!(f, ": {}", named.join(", "))
    }
}
