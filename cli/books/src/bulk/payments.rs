//! Reads a list of payments as a whole: its amounts, its payer, its memos, and what it ignores.

use super::list::{KnownAccounts, ListReading, ListRow, RowList};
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
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

const PAYER_COLUMNS: [&str; 3] = ["from", "payer", "sender"];
/// The first of these that a row has filled is its memo.
const MEMO_COLUMNS: [&str; 2] = ["memo", "reference"];
/// Each object in JSON can bring new columns.
const COLUMNS_MAX: usize = 1_000;

const ONLY_A_MEMO: &str = "the column `reference` serves only as a memo: the label keeps these rows from being paid twice, \
    but --reference and `tintype query reference` do not know them";

#[derive(Default)]
struct MemoColumn<'a> {
    name: &'a str,
    digest: Sha256,
    /// The rows that have a text here, and those whose memo it is.
    filled: u64,
    sent: u64,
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

    /// A list that was begun keeps its meaning if the chain gets its unit or memos between two runs.
    pub(super) fn read(&self, file: &RowFile<'_>, begun: Option<&ListReading>) -> Result<RowList> {
        let unit = self
            .unit
            .filter(|_| self.is_in_unit || begun.is_none_or(|it| it.has_unit));
        let mut amounts = AmountColumn::of(file, "amount", unit, self.is_in_unit)?;
        let sends_memos = self.sends_memos && begun.is_none_or(|it| it.sends_memos);
        let names = self
            .memo_column
            .map_or(MEMO_COLUMNS.to_vec(), |name| vec![name]);
        let mut memos = Vec::from_iter(names.into_iter().map(|name| MemoColumn {
            name,
            ..MemoColumn::default()
        }));
        let is_used = |name: &str| {
            let currencies = CURRENCY_COLUMNS.iter().filter(|_| unit.is_some());
            PAYER_COLUMNS
                .iter()
                .chain(currencies)
                .any(|column| is_named(name, column))
        };
        let mut list = self.read_with(file, &is_used, &mut |row| {
            self.check_payer(row)?;
            Ok((amounts.read(row)?, self.memo(row, &mut memos, sends_memos)?))
        })?;
        list.warnings.extend(amounts.doubt()?);
        let mut columns = BTreeMap::new();
        for column in memos.into_iter().filter(|column| column.filled > 0) {
            let name = column.name.trim().to_lowercase();
            if column.sent == column.filled {
                list.ignored.retain(|other| !is_named(other, &name));
            }
            list.memo_columns
                .extend((column.sent > 0).then(|| name.clone()));
            columns.insert(name, Hash(column.digest.finalize().into()));
        }
        if !sends_memos && !columns.is_empty() {
            list.warnings.push(
                "the memos are not sent: only a list that begins under protocol 11 has them".into(),
            );
        } else if columns.contains_key("reference") && self.memo_column.is_none() {
            list.warnings.push(ONLY_A_MEMO.into());
        }
        list.reading = Some(ListReading {
            has_unit: unit.is_some(),
            sends_memos,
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

    fn memo(
        &self,
        row: &Row<'_>,
        columns: &mut [MemoColumn<'_>],
        sends: bool,
    ) -> Result<Option<Operation>> {
        let (mut found, help) = (None, "correct it, or rename the column to send no memos");
        for column in columns {
            let text = row
                .text(column.name)
                .or_else(|error| if sends { Err(error) } else { Ok("") })?;
            // A memo has one line, and programs differ in how they end the lines of a cell.
            let text = Vec::from_iter(text.split_whitespace()).join(" ");
            column.digest.update(codec::encode(&text));
            column.filled += u64::from(!text.is_empty());
            if sends && found.is_none() && !text.is_empty() {
                let memo = reference::memo(&text)
                    .map_err(|why| row.wrong_cell(column.name, &why.to_string()).help(help))?;
                (self.check)(&memo).map_err(|error| row.invalid(error))?;
                (found, column.sent) = (Some(memo), column.sent + 1);
            }
        }
        Ok(found)
    }
}
