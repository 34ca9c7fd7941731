//! Reads a list of payments as a whole: its amounts, its payer, its memos, and what it ignores.

use super::list::{KnownAccounts, ListRow, RowList};
use crate::rows::{AmountColumn, CURRENCY_COLUMNS, Row, RowFile, is_named};
use client::Result;
use ledger::{
    codec,
    currency::Unit,
    hash::{Address, Hash},
    reference,
    transaction::Operation,
    units::Amount,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

const PAYER_COLUMNS: [&str; 3] = ["from", "payer", "sender"];
/// The first of these that a row has filled is its memo.
const MEMO_COLUMNS: [&str; 2] = ["memo", "reference"];
/// Each object in JSON can bring new columns.
const COLUMNS_MAX: usize = 1_000;

/// How a list was read when it was begun. Its marker has this, unless release `c937a96` wrote it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ListReading {
    /// Whether the chain had its unit.
    pub has_unit: bool,
    /// The hash of each column of memos or references. One that is added later contradicts nothing.
    pub columns: BTreeMap<String, Hash>,
}

pub struct PaymentRules<'a> {
    pub known: &'a KnownAccounts,
    pub payer: Address,
    /// That of the chain.
    pub unit: Option<&'a Unit>,
    /// Whether the user has said that all amounts are in that unit.
    pub is_in_unit: bool,
    pub memo_column: Option<&'a str>,
    /// Whether the chain's protocol has memos.
    pub sends_memos: bool,
    /// Can refuse a memo.
    pub check: &'a dyn Fn(&Operation) -> Result,
}

impl PaymentRules<'_> {
    /// Reads each row by itself, and only its columns `to` and `amount`.
    pub(super) fn read_as_released(&self, file: &RowFile<'_>) -> Result<RowList> {
        self.read_with(file, &|_| false, &mut |row| {
            Ok((Amount(row.amount("amount")?), None))
        })
    }

    /// A list keeps its meaning if the chain gets its unit between two runs.
    pub(super) fn read(&self, file: &RowFile<'_>, has_unit: bool) -> Result<RowList> {
        let unit = self.unit.filter(|_| has_unit || self.is_in_unit);
        let mut amounts = AmountColumn::of(file, "amount", unit, self.is_in_unit)?;
        let sources = self
            .memo_column
            .map_or(MEMO_COLUMNS.to_vec(), |name| vec![name]);
        let (mut digests, mut count, mut sent) =
            (BTreeMap::<&str, Sha256>::new(), 0u64, Vec::new());
        let is_used = |name: &str| {
            let currencies = CURRENCY_COLUMNS.iter().filter(|_| unit.is_some());
            PAYER_COLUMNS
                .iter()
                .chain(currencies)
                .any(|column| is_named(name, column))
        };
        let mut list = self.read_with(file, &is_used, &mut |row| {
            self.check_payer(row)?;
            count += 1;
            let mut memo = None;
            for &column in &sources {
                let text = row
                    .text(column)
                    .or_else(|error| if self.sends_memos { Err(error) } else { Ok("") })?;
                // A memo has one line, and programs differ in how they end the lines of a cell.
                let text = Vec::from_iter(text.split_whitespace()).join(" ");
                if text.is_empty() {
                    continue;
                }
                digests
                    .entry(column)
                    .or_default()
                    .update(codec::encode(&(count, &text)));
                if self.sends_memos && memo.is_none() {
                    memo = Some(self.memo(row, column, &text)?);
                    sent.extend((!sent.contains(&column)).then_some(column));
                }
            }
            Ok((amounts.read(row)?, memo))
        })?;
        list.ignored
            .retain(|name| !sent.iter().any(|column| is_named(name, column)));
        list.memo_columns = sent.into_iter().map(Into::into).collect();
        if !self.sends_memos && !digests.is_empty() {
            list.warnings.push(
                "the memos are not sent: they need protocol 11, see `tintype tx upgrade`".into(),
            );
        }
        let hash = |(name, digest): (&str, Sha256)| {
            (name.trim().to_lowercase(), Hash(digest.finalize().into()))
        };
        let columns = digests.into_iter().map(hash).collect();
        list.reading = Some(ListReading {
            has_unit: unit.is_some(),
            columns,
        });
        Ok(list)
    }

    fn read_with(
        &self,
        file: &RowFile<'_>,
        is_used: &dyn Fn(&str) -> bool,
        rest: &mut impl FnMut(&Row<'_>) -> Result<(Amount, Option<Operation>)>,
    ) -> Result<RowList> {
        let (mut in_hex, mut columns) = (0, Vec::<String>::new());
        let mut list = RowList::read(file, None, &mut |row, digest| {
            let ((to, is_hex), (amount, memo)) = (self.known.address(row, "to")?, rest(row)?);
            for (at, (name, _)) in row.cells.iter().enumerate() {
                let is_known = columns
                    .get(at)
                    .into_iter()
                    .chain(&columns)
                    .any(|known| is_named(known, name));
                if !is_known && columns.len() < COLUMNS_MAX {
                    columns.push(name.trim().into());
                }
            }
            in_hex += u64::from(is_hex);
            digest.update(codec::encode(&(to, amount)));
            Ok(ListRow {
                operation: Operation::Transfer { to, amount },
                memo,
            })
        })?;
        columns.retain(|name| !(is_used(name) || is_named(name, "to") || is_named(name, "amount")));
        (list.in_hex, list.ignored) = (in_hex, columns);
        Ok(list)
    }

    fn check_payer(&self, row: &Row<'_>) -> Result {
        let help = "a list has one payer, which --from names: split the file, or rename the column if it means something else";
        for column in PAYER_COLUMNS {
            if !row.text(column)?.trim().is_empty()
                && self
                    .known
                    .address(row, column)
                    .map_err(|why| why.help(help))?
                    .0
                    != self.payer
            {
                return Err(row.wrong_cell(column, "it names another payer").help(help));
            }
        }
        Ok(())
    }

    fn memo(&self, row: &Row<'_>, column: &str, text: &str) -> Result<Operation> {
        let help = "shorten it, or rename the column to send no memos";
        let memo = reference::memo(text)
            .map_err(|why| row.wrong_cell(column, &why.to_string()).help(help))?;
        (self.check)(&memo).map_err(|error| row.invalid(error))?;
        Ok(memo)
    }
}
