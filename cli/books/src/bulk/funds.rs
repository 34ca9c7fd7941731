//! Finds the rows that a short balance covers, from a proven state.
//!
//! A row that the balance does not cover fails without being signed. That costs no fee, and leaves
//! no transaction that a node could submit later.

use super::{
    Bulk, GROUP_ROWS, RowSet,
    batch::{bytes_of, frame_bytes, row_bytes},
    evidence::OpenGroup,
    markers::Markers,
    targets::{Targets, place_of},
};
use client::{Client, Prices, Result, api, paths};
use ledger::{
    codec,
    state::entries::Record,
    transaction::Operation,
    units::{Amount, Height, Version},
};
use std::collections::BTreeMap;

/// What a transaction with a single row takes from the balance.
struct RowCost {
    amount: u128,
    deposits: u128,
    fee: u128,
}

impl RowCost {
    const fn sum(&self) -> u128 {
        self.amount + self.deposits + self.fee
    }

    /// The code with which the chain would refuse it.
    const fn code(&self, balance: u128) -> &'static str {
        if self.fee > balance {
            "insufficient_for_fee"
        } else if self.amount + self.fee > balance {
            "insufficient_balance"
        } else {
            "insufficient_for_deposit"
        }
    }
}

impl Bulk<'_> {
    /// Fails the open rows that the balance does not cover alone. Returns the first of the others
    /// that it covers together. `version` is that of the group's marker at `height`.
    pub(super) fn covered_rows(
        &mut self,
        node: &Client,
        (prices, height): (&Prices, Height),
        (markers, version): (&Markers, Version),
        group: &OpenGroup,
    ) -> Result<RowSet> {
        let payer = self.payer.account();
        let checker = self.payer.checker.asking(node).at_height(height);
        let path = paths::account(&payer) + &paths::query(Some(height.0), &["proof=true"]);
        let (account, _) = checker.get_verified::<api::Account>(&path, &payer)?;
        let mut targets = Targets::of_rows(self.list.space.as_deref());
        let places = Vec::from_iter(group.rows.iter().map(|row| place_of(&row.operation)));
        targets.digits = places
            .iter()
            .map(|place| targets.digits_of(place))
            .collect();
        targets.digits.sort_unstable();
        // For each entry that exists, the deposit that the payer has in it.
        let mut existing = BTreeMap::new();
        targets.find(node, &account.state_proof, &mut |place, value| {
            let record = codec::decode::<Record>(value, value.len()).ok();
            existing.insert(
                *place,
                record
                    .filter(|old| old.writer == payer)
                    .map(|old| old.deposit),
            );
        })?;

        let entry_deposit = prices.parameters.entry_deposit;
        let head = self
            .prefix()
            .chain([markers.write(group.number, 0, version)]);
        let head_bytes: u64 = head.map(|operation| bytes_of(&operation)).sum();
        let open = self.groups[group.number].open(group.rows.len());
        let referenced = self.list.referenced_in(&group.rows);
        let balance = u128::from(account.account.balance.0);
        let (mut covered, mut left) = (0, balance);
        for (at, row) in group
            .rows
            .iter()
            .enumerate()
            .filter(|(at, _)| open >> at & 1 == 1)
        {
            let (amount, deposit) = match (&row.operation, existing.get(&places[at])) {
                (Operation::Transfer { amount, .. }, None) => (amount.0, entry_deposit.0),
                (Operation::Transfer { amount, .. }, Some(_)) => (amount.0, 0),
                (Operation::Put { .. }, Some(Some(_))) if !prices.rules.deposits_follow_size => {
                    (0, 0)
                }
                (Operation::Put { value, .. }, old) => {
                    let new = prices.rules.record_deposit(entry_deposit, value.len());
                    let paid = old.copied().flatten().unwrap_or(Amount(0));
                    (0, new.0.saturating_sub(paid.0))
                }
                _ => (0, 0),
            };
            // The reference is a new entry, and so is a group's first marker.
            let (bytes, has_new_entry) = if referenced >> at & 1 == 1 {
                (self.with_reference(row).iter().map(bytes_of).sum(), true)
            } else {
                (head_bytes + row_bytes(row), version == Version(0))
            };
            let fee = prices.fees.for_bytes(frame_bytes(self.payer.key) + bytes);
            let cost = RowCost {
                amount: amount.into(),
                deposits: u128::from(deposit)
                    + u128::from(has_new_entry) * u128::from(entry_deposit.0),
                // The impersonator of a fork pays no fees.
                fee: if self.payer.acts_as.is_some() {
                    0
                } else {
                    fee.0.into()
                },
            };
            if cost.sum() > balance {
                let RowCost {
                    amount,
                    deposits,
                    fee,
                } = cost;
                let message = format!(
                    "balance is {balance}, needs {}: {amount} to transfer, {deposits} as deposits, {fee} for the fee",
                    cost.sum()
                );
                self.fail_row(group.number * GROUP_ROWS + at, cost.code(balance), &message);
            } else if cost.sum() <= left {
                left -= cost.sum();
                covered |= 1 << at;
            } else {
                break;
            }
        }
        Ok(covered)
    }
}
