//! Refuses a file if the cells beside its amounts allow a second reading, and adds up both readings.
//! Those cells never change an amount.

use super::{
    Cell, Row, amount,
    currencies::{CURRENCY_COLUMNS, can_mean, is_currency, may_be_currency, split_currency},
    is_named,
};
use client::{Error, Result};
use ledger::{currency::Unit, units::Amount};

/// Columns that often have the currency, but can also mean a department or a flat.
const UNIT_COLUMNS: [&str; 12] = [
    "unit",
    "units",
    "cur",
    "curr",
    "denomination",
    "devise",
    "moneda",
    "payment_currency",
    "payout_currency",
    "valuta",
    "waehrung",
    "währung",
];
/// An account may be named after a currency.
const ACCOUNT_COLUMNS: [&str; 6] = ["to", "from", "payer", "sender", "name", "address"];
const SMALL_UNITS: [&str; 4] = ["cent", "cents", "ct", "pence"];

/// How a row's amount was read.
pub(super) struct ReadAmount<'r> {
    pub column: &'r str,
    /// Its text without a currency.
    pub number: &'r str,
    pub amount: Amount,
    /// False for the number that the ledger counts. All rows of a file are alike in this.
    pub is_in_unit: bool,
    /// The decimal mark that the file shows.
    pub mark: Option<char>,
}

#[derive(Default)]
pub(super) struct OtherReadings<'a> {
    /// That of the chain.
    unit: Option<&'a Unit>,
    is_in_unit: bool,
    total: i128,
    /// The total if doubtful commas belong to the numbers.
    joined_total: i128,
    /// Each of these is about the first row that allows such a reading.
    comma: Option<Error>,
    scale: Option<Error>,
    foreign_currency: Option<Error>,
}

impl<'a> OtherReadings<'a> {
    pub fn new(unit: Option<&'a Unit>) -> Self {
        Self {
            unit,
            ..Self::default()
        }
    }

    pub fn add(&mut self, row: &Row<'_>, read: &ReadAmount<'_>) {
        self.is_in_unit = read.is_in_unit;
        let amount = i128::from(read.amount.0);
        self.total += amount;
        self.joined_total += self.join_next_cell(row, read).unwrap_or(amount);
        if let Some(unit) = self.unit {
            self.check_currencies(row, read, unit);
        }
    }

    /// Fails if a row has two readings.
    pub fn check(&self) -> Result {
        let (total, joined) = (self.show(self.total), self.show(self.joined_total));
        let (error, totals) = if let Some(error) = &self.comma {
            let totals = format!(
                "the total is {total} if such commas separate cells, and {joined} if they belong to the amounts"
            );
            (error, totals)
        } else if let Some(error) = &self.scale {
            (error, self.totals_by_scale())
        } else if let Some(error) = &self.foreign_currency {
            (
                error,
                format!("the total is {total}, because nothing is converted"),
            )
        } else {
            return Ok(());
        };
        Err(Error {
            message: format!("{}; {totals}", error.message),
            ..error.clone()
        })
    }

    /// The totals if the numbers are those that the ledger counts, and if they are whole units.
    pub fn totals_by_scale(&self) -> String {
        let (counted, whole) = if self.is_in_unit {
            (self.total / self.one(), self.total)
        } else {
            (self.total, self.total.saturating_mul(self.one()))
        };
        let [counted, whole, least, one] =
            [counted, whole, 1, self.one()].map(|sum| self.show(sum));
        format!("the total is {counted} if 1 means {least}, and {whole} if 1 means {one}")
    }

    fn decimals(&self) -> u8 {
        self.unit.map_or(0, Unit::decimals)
    }

    /// What the ledger counts for one unit.
    fn one(&self) -> i128 {
        10_i128.pow(self.decimals().into())
    }

    fn show(&self, sum: i128) -> String {
        self.unit
            .map_or_else(|| sum.to_string(), |unit| unit.show(sum))
    }

    /// The other amount, if the comma after the cell may be part of it, as in `12,50` or `1,234.50`.
    fn join_next_cell(&mut self, row: &Row<'_>, read: &ReadAmount<'_>) -> Option<i128> {
        let (next_column, next) = row.digits_after(read.column)?;
        let own = row.filled(read.column).ok()?;
        let (rest, currency) = split_currency(next);
        let is_unit = self
            .unit
            .is_some_and(|unit| can_mean(currency, unit.symbol()));
        let text = format!("{},{rest}", read.number);
        let unit = self.unit.filter(|_| read.is_in_unit);
        let decimals = unit.map_or(0, Unit::decimals);
        let joined =
            amount::parse(&text, |_| Some(decimals >= 3 && read.mark != Some('.'))).ok()?;
        let is_one_number = own.ends_with(read.number)
            && (currency.is_empty() || is_unit || is_currency(currency))
            && joined.fraction.len() <= decimals.into();
        if !is_one_number || has_currency_after(row, read.column) {
            return None;
        }
        let amount = match unit {
            Some(unit) => unit.amount(joined.whole, joined.fraction).ok()?.0,
            None => joined.whole,
        };
        if amount != read.amount.0 && self.comma.is_none() {
            let why = format_args!(
                "{own},{next:.40} is ambiguous: it can be {own} with {next:.40} in the column `{next_column:.40}`, or one amount"
            );
            self.comma = Some(row.invalid(why).help(format!(
                "for the first total, write \"{own}\" in double quotes, or give `tx pay` --trust-columns; for the second, write \"{own},{next:.40}\""
            )));
        }
        Some(amount.into())
    }

    /// Notes the cells that name another currency or scale than the amount is read in.
    fn check_currencies(&mut self, row: &Row<'_>, read: &ReadAmount<'_>, unit: &Unit) {
        const IGNORE: &str = "remove the column, or give `tx pay` --trust-columns";
        let symbol = unit.symbol();
        let is_filled = |column: &&str| row.text(column).is_ok_and(|text| !text.trim().is_empty());
        let is_settled = CURRENCY_COLUMNS.iter().any(is_filled)
            || row
                .filled(read.column)
                .is_ok_and(|text| text != read.number);
        for (name, cell) in &row.cells {
            let Cell::Text(text) = cell else { continue };
            let text = text.trim();
            if text.starts_with(|c: char| c.is_ascii_digit())
                || is_among(name, &ACCOUNT_COLUMNS)
                || can_mean(text, symbol)
            {
                continue;
            }
            let is_unit_column = is_among(&name.trim().replace([' ', '-'], "_"), &UNIT_COLUMNS);
            let error = || {
                row.invalid(format_args!(
                    "`{name:.40}` is {text:?}, and the chain's unit is {symbol}"
                ))
            };
            if unit.decimals() > 0 && read.is_in_unit && is_among(text, &SMALL_UNITS) {
                self.scale.get_or_insert_with(|| {
                    error().help(format!(
                        "for the first total, give --raw and no --unit; for the second, {IGNORE}"
                    ))
                });
            } else if !is_settled && (is_currency(text) || is_unit_column && may_be_currency(text))
            {
                self.foreign_currency.get_or_insert_with(|| {
                    error().help(format!("if that total is right, {IGNORE}"))
                });
            }
        }
    }
}

fn is_among(name: &str, names: &[&str]) -> bool {
    names.iter().any(|other| is_named(name, other))
}

/// Whether a later column for the currency is filled. A comma inside the amount would have moved it.
fn has_currency_after(row: &Row<'_>, column: &str) -> bool {
    let mut later = row
        .cells
        .iter()
        .skip_while(|(name, _)| !is_named(name, column));
    later.any(|(name, cell)| {
        is_among(name, &CURRENCY_COLUMNS)
            && matches!(cell, Cell::Text(text) if !text.trim().is_empty())
    })
}
