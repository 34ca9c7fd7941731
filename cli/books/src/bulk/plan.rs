//! Checks a whole list against the chain, and says what its remaining rows will cost.

use super::{
    Bulk, GROUP_ROWS, RowSet,
    batch::{Batch, FRAME_BYTES, SLOW_LINK_BYTES, bytes_of, frame_bytes},
    markers::{Claim, Markers, get_account, get_space},
    targets::{Targets, place_of},
};
use crate::rows::{RowPlace, invalid};
use client::{Client, Error, ErrorKind, Prices, Result, get_prices};
use ledger::{
    codec,
    state::{entries::Record, tree::Place},
    transaction::Operation,
    units::{Amount, Version},
};
use serde::Serialize;

/// What is left to do, and what it will cost if nothing else changes the chain.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Summary {
    pub rows: u64,
    pub already_done: u64,
    /// The sum of the amounts that are left.
    pub total: u128,
    pub fees: u128,
    /// For new accounts, records, references and markers, less what replaced records give back.
    pub deposits: u128,
    pub new_accounts: u64,
    pub new_records: u64,
    pub transactions: u64,
    /// How many addresses are in hex, which has no checksum.
    pub in_hex: u64,
    pub balance: Amount,
    /// The columns of a list of payments that have no effect.
    pub ignored_columns: Vec<String>,
    /// The columns that are sent as memos.
    pub memo_columns: Vec<String>,
    pub warnings: Vec<String>,
    /// The height at which an earlier run has begun the list.
    pub begun_at: Option<ledger::units::Height>,
    #[serde(skip)]
    pub is_import: bool,
}

impl Summary {
    pub const fn needed(&self) -> u128 {
        self.total + self.fees + self.deposits
    }

    /// # Errors
    /// `insufficient_balance`, with every part of what is needed.
    pub fn check_balance(&self) -> Result {
        if self.needed() <= self.balance.0.into() {
            return Ok(());
        }
        let Self {
            balance,
            total,
            deposits,
            fees,
            ..
        } = self;
        let message = format!(
            "balance is {balance}, needs {}: {total} to transfer, {deposits} as deposits, {fees} for fees",
            self.needed()
        );
        Err(Error::new(
            ErrorKind::Refused,
            "insufficient_balance",
            message,
        ))
    }
}

impl Bulk<'_> {
    /// Finds out which rows are done, and checks the others. Sends nothing.
    ///
    /// # Errors
    /// `label_used`, a row that the chain cannot take, a space that the payer cannot write to, or a
    /// new list that looks like a slip.
    pub fn check(&mut self) -> Result<Summary> {
        self.retrying(|bulk| {
            let node = bulk.payer.node();
            let checker = bulk.payer.checker.asking(&node);
            // The balance is read first. So another run cannot make it seem too low for what is left.
            let balance = get_account(&checker, &bulk.payer.account())?
                .account
                .balance;
            let claim = bulk.find_claim(&node)?;
            bulk.own_nonce = Some(claim.signer.account.nonce);
            let warnings = bulk.find_done_rows(&node, &claim)?;
            let mut summary = Summary {
                balance,
                is_import: bulk.list.space.is_some(),
                in_hex: bulk.list.in_hex,
                ignored_columns: bulk.list.ignored.clone(),
                memo_columns: bulk.list.memo_columns.clone(),
                warnings: bulk.list.warnings.clone(),
                begun_at: claim.begun_at,
                ..Summary::default()
            };
            summary.warnings.extend(warnings);
            let prices = get_prices(&checker, &node)?;
            let targets = bulk.add_rows(&mut summary, &prices, &claim.markers)?;
            let sends_rows = summary.transactions > 0;
            for operation in claim.missing.iter().filter(|_| sends_rows) {
                bulk.count_transaction(&mut summary, &prices, FRAME_BYTES + bytes_of(operation));
                summary.deposits += u128::from(prices.parameters.entry_deposit.0);
            }
            bulk.add_entries(&mut summary, &prices, &node, targets)?;
            Ok(summary)
        })
    }

    /// Also refuses a new list that another one may have paid. Returns warnings.
    fn find_done_rows(&mut self, node: &Client, claim: &Claim) -> Result<Vec<String>> {
        let is_new = claim.begun_at.is_none();
        if let Some(objection) = self.list.objection.as_ref().filter(|_| is_new) {
            return Err(objection.clone());
        }
        // An attempt with another node may have found some.
        self.groups.fill(super::Group::default());
        if !is_new && self.list.referenced < self.list.len() {
            let checker = self.payer.checker.asking(node);
            for (number, group) in self.groups.iter_mut().enumerate() {
                group.done = claim.markers.read(&checker, number, None)?.0;
            }
        }
        let collisions = self.check_references(node)?;
        self.refuse_same_rows(node, claim)?;
        if let Some(refusal) = collisions.refusal().filter(|_| is_new && !self.list.has_named_references)
            // Another run under this label may have begun meanwhile.
            && self.find_claim(node)?.begun_at.is_none()
        {
            return Err(refusal);
        }
        Ok(collisions.warnings().collect())
    }

    fn count_transaction(&self, summary: &mut Summary, prices: &Prices, bytes: u64) {
        summary.transactions += 1;
        // The impersonator of a fork pays no fees.
        if self.payer.acts_as.is_none() {
            summary.fees += u128::from(prices.fees.for_bytes(bytes).0);
        }
    }

    /// Counts the open rows as if each created its record. Returns what they write.
    fn add_rows(
        &self,
        summary: &mut Summary,
        prices: &Prices,
        markers: &Markers,
    ) -> Result<Targets> {
        let mut targets = Targets::of_rows(self.list.space.as_deref());
        targets.digits.reserve_exact(self.list.len());
        let (mut rows, limits) = (self.list.rows()?, &prices.parameters);
        for (number, group) in self.groups.iter().enumerate() {
            let read: Vec<_> = rows.by_ref().take(GROUP_ROWS).collect::<Result<_>>()?;
            let (places, operations): (Vec<_>, Vec<_>) = read.into_iter().unzip();
            let open = group.open(operations.len());
            summary.rows += operations.len() as u64;
            summary.already_done += u64::from(group.done.count_ones());
            let referenced = self.list.referenced_in(&operations);
            let mut unbatched: RowSet = open & !referenced;
            if unbatched != 0 && group.done & !referenced == 0 {
                summary.deposits += u128::from(limits.entry_deposit.0);
            }
            let marker = markers.write(number, 0, Version(0));
            while unbatched != 0 {
                let batch = Batch::fitting(
                    self.payer.key,
                    self.prefix().chain([marker.clone()]),
                    &operations,
                    unbatched,
                    limits,
                    SLOW_LINK_BYTES,
                );
                let batch = batch.map_err(|why| {
                    let message = format!("{}: {why}", places[unbatched.trailing_zeros() as usize]);
                    Error::new(ErrorKind::Refused, "out_of_bounds", message)
                })?;
                self.count_transaction(summary, prices, batch.bytes);
                unbatched &= !batch.rows;
            }
            for (at, row) in operations
                .iter()
                .enumerate()
                .filter(|(at, _)| open >> at & 1 == 1)
            {
                if referenced >> at & 1 == 1 {
                    let bytes: u64 = self.with_reference(row).iter().map(bytes_of).sum();
                    self.count_transaction(summary, prices, frame_bytes(self.payer.key) + bytes);
                    summary.deposits += u128::from(limits.entry_deposit.0);
                }
                let operation = &row.operation;
                targets.digits.push(targets.digits_of(&place_of(operation)));
                match operation {
                    Operation::Transfer { amount, .. } => summary.total += u128::from(amount.0),
                    Operation::Put { value, .. } => {
                        summary.deposits += u128::from(
                            prices
                                .rules
                                .record_deposit(limits.entry_deposit, value.len())
                                .0,
                        );
                    }
                    _ => {}
                }
            }
        }
        targets.digits.sort_unstable();
        Ok(targets)
    }

    fn add_entries(
        &self,
        summary: &mut Summary,
        prices: &Prices,
        node: &Client,
        mut targets: Targets,
    ) -> Result {
        let (checker, payer) = (self.payer.checker.asking(node), self.payer.account());
        let Some(name) = &self.list.space else {
            targets.digits.dedup();
            let (state, mut existing) = (get_account(&checker, &payer)?.state_proof, Vec::new());
            targets.find(node, &state, &mut |place, _| {
                existing.push(targets.digits_of(place))
            })?;
            summary.new_accounts = (targets.digits.len() - existing.len()) as u64;
            summary.deposits +=
                u128::from(summary.new_accounts) * u128::from(prices.parameters.entry_deposit.0);
            if summary.new_accounts == 0 || summary.in_hex == 0 {
                return Ok(());
            }
            self.refuse_public_keys(node)?;
            if self.consent.new_address || summary.begun_at.is_some() {
                return Ok(());
            }
            return self.refuse_new_addresses(&targets, &existing);
        };
        self.refuse_repeated_keys(&targets)?;
        let state = get_account(&checker, &payer)?.state_proof;
        let Some(space) = get_space(&checker, name, state.height)?.map(|space| space.summary)
        else {
            return Err(Error::new(
                ErrorKind::Refused,
                "space_not_found",
                format!("the space {name} does not exist"),
            )
            .help("create it with `tintype tx space create`"));
        };
        if space.owner != payer && !space.writers.contains(&payer) {
            let message = format!("the sender may not write in the space {name}");
            return Err(Error::new(ErrorKind::Refused, "not_a_writer", message)
                .help("its owner can allow that with `tintype tx space writers`"));
        }
        summary.new_records = targets.digits.len() as u64;
        targets.find(node, &state, &mut |_, value| {
            summary.new_records = summary.new_records.saturating_sub(1);
            let own = codec::decode::<Record>(value, value.len())
                .ok()
                .filter(|old| old.writer == payer);
            summary.deposits = summary
                .deposits
                .saturating_sub(own.map_or(0, |old| old.deposit.0.into()));
        })
    }

    /// Which of two rows with one key wins would depend on which run writes them.
    fn refuse_repeated_keys(&self, targets: &Targets) -> Result {
        for same in targets
            .digits
            .chunk_by(|a, b| a == b)
            .filter(|same| same.len() > 1)
        {
            let mut seen: Vec<(RowPlace, Place)> = Vec::new();
            for row in self.list.rows()? {
                let (at, place) = row.map(|(at, row)| (at, place_of(&row.operation)))?;
                if let Some((first, _)) = seen.iter().find(|(_, other)| *other == place) {
                    return Err(invalid(format_args!("{at} has the same key as {first}"))
                        .help("remove one of them, or choose another --key-column"));
                }
                seen.extend((targets.digits_of(&place) == same[0]).then_some((at, place)));
            }
        }
        Ok(())
    }
}
