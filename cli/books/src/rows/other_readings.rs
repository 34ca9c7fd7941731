//! Finds out whether the cells beside the amounts suggest another reading of a file, and adds up
//! both readings. Those cells never change an amount.
//!
//! The name of a cell's column says how likely the other reading is. A file is refused only if a
//! column for text seems to contain the end of an amount, or a column for the unit contradicts the
//! amounts. In any other column, the same cell causes a warning.

use super::{
    Cell, Row, amount,
    currencies::{CURRENCY_COLUMNS, can_mean, is_currency, may_be_currency, split_currency},
    is_named,
};
use client::{Error, Result};
use ledger::{currency::Unit, units::Amount};

/// People leave these cells out, so that a comma in an amount does not make the row too long.
const TEXT_COLUMNS: [&str; 8] = [
    "memo",
    "note",
    "notes",
    "comment",
    "description",
    "message",
    "purpose",
    "text",
];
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

/// The first row that suggests a reading, or the first that makes it likely.
struct Doubt {
    error: Error,
    is_likely: bool,
}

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
    /// The total if the numbers are in the unit, and doubtful commas belong to them.
    joined_total: i128,
    has_joined_fraction: bool,
    /// The rows whose next cell can be the end of the amount.
    joinable_rows: usize,
    /// The rows whose next cell is a number that cannot be, as in `45.50,103`.
    numbered_rows: usize,
    comma: Option<Doubt>,
    scale: Option<Doubt>,
    foreign_currency: Option<Doubt>,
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
        let in_unit = if read.is_in_unit {
            amount
        } else {
            amount * self.one()
        };
        let joined = self.join_next_cell(row, read);
        if joined.is_some() {
            self.joinable_rows += 1;
        } else if row
            .digits_after(read.column)
            .is_some_and(|(_, next)| is_integer(next))
        {
            self.numbered_rows += 1;
        }
        self.joined_total = self.joined_total.saturating_add(joined.unwrap_or(in_unit));
        if let Some(unit) = self.unit {
            self.check_currencies(row, unit);
        }
    }

    /// Returns a warning for each reading that is possible, and fails if one is likely.
    pub fn warnings(mut self) -> Result<Vec<String>> {
        let total = self.show(self.total);
        let joined = if self.is_in_unit || self.has_joined_fraction {
            self.joined_total
        } else {
            self.joined_total / self.one()
        };
        let joined = self.show(joined);
        if let Some(comma) = &mut self.comma {
            comma.is_likely &= self.joinable_rows > self.numbered_rows;
        }
        let doubts = [
            (
                self.comma.take(),
                format!(
                    "the total is {total} if such commas separate cells, and {joined} if they belong to the amounts"
                ),
            ),
            (self.scale.take(), self.totals_by_scale()),
            (
                self.foreign_currency.take(),
                format!("the total is {total}, because nothing is converted"),
            ),
        ];
        let mut warnings = Vec::new();
        for (doubt, totals) in doubts {
            let Some(Doubt { error, is_likely }) = doubt else {
                continue;
            };
            let message = format!("{}; {totals}", error.message);
            if is_likely {
                return Err(Error { message, ..error });
            }
            warnings.push(format!("{message}; the file is read as {total}"));
        }
        Ok(warnings)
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

    /// The amount in the unit, if the comma after it may be part of it, as in `12,50` or `1,234.50`.
    fn join_next_cell(&mut self, row: &Row<'_>, read: &ReadAmount<'_>) -> Option<i128> {
        let (next_column, next) = row.digits_after(read.column)?;
        let own = row.filled(read.column).ok()?;
        let (rest, currency) = split_currency(next);
        let is_unit = self
            .unit
            .is_some_and(|unit| can_mean(currency, unit.symbol()));
        let text = format!("{},{rest}", read.number);
        let joined = amount::parse(&text, |_| {
            Some(self.decimals() >= 3 && read.mark != Some('.'))
        })
        .ok()?;
        let is_one_number = own.ends_with(read.number)
            && (currency.is_empty() || is_unit || is_currency(currency))
            && joined.fraction.len() <= self.decimals().into();
        if !is_one_number || has_currency_after(row, read.column) {
            return None;
        }
        let amount = match self.unit {
            Some(unit) => unit.amount(joined.whole, joined.fraction).ok()?.0,
            None => joined.whole,
        };
        self.has_joined_fraction |= !joined.fraction.is_empty();

        // A bare 1250 is an ordinary count of cents, but a bare 12 rarely is.
        let looks_like_units = read.is_in_unit || i128::from(read.amount.0) < self.one();
        // A reference is often 500, but hardly 500.00.
        let is_out_of_place = is_among(next_column, &TEXT_COLUMNS)
            || is_named(next_column, "reference") && !is_integer(next);
        let is_likely = self.decimals() > 0 && looks_like_units && is_out_of_place;
        note(&mut self.comma, is_likely, || {
            let mut help = format!(
                "for the first total, write \"{own}\" in double quotes, or give `tx pay` --trust-columns; for the second, write \"{own},{next:.40}\""
            );
            if let Some(unit) = self
                .unit
                .filter(|_| self.has_joined_fraction && !read.is_in_unit)
            {
                help += &format!(", and give `tx pay` --unit {}", unit.symbol());
            }
            row.invalid(format_args!(
                "{own},{next:.40} is ambiguous: it can be {own} with {next:.40} in the column `{next_column:.40}`, or one amount"
            )).help(help)
        });
        Some(amount.into())
    }

    /// Notes the cells that name another currency or scale than the amount is read in.
    fn check_currencies(&mut self, row: &Row<'_>, unit: &Unit) {
        const IGNORE: &str = "remove the column, or give `tx pay` --trust-columns";
        let symbol = unit.symbol();
        let is_settled = CURRENCY_COLUMNS
            .iter()
            .any(|column| row.text(column).is_ok_and(|text| !text.trim().is_empty()));
        for (name, cell) in &row.cells {
            let Cell::Text(text) = cell else { continue };
            let text = text.trim();
            if text.starts_with(|c: char| c.is_ascii_digit()) || is_among(name, &ACCOUNT_COLUMNS) {
                continue;
            }
            let is_unit_column = is_among(&name.trim().replace([' ', '-'], "_"), &UNIT_COLUMNS);
            let error = |why: &str| row.invalid(format_args!("`{name:.40}` is {text:?}, {why}"));
            let has_scale = unit.decimals() > 0;
            if can_mean(text, symbol) {
                if has_scale && is_unit_column && !self.is_in_unit {
                    note(&mut self.scale, true, || {
                        error("but that column does not set the unit").help(format!(
                            "for the first total, {IGNORE}; for the second, name the column `currency`, or give `tx pay` --unit {symbol}"
                        ))
                    });
                }
            } else if has_scale && self.is_in_unit && is_among(text, &SMALL_UNITS) {
                note(&mut self.scale, is_unit_column, || {
                    error(&format!("and the chain's unit is {symbol}")).help(format!(
                        "for the first total, remove --unit and any currency in the file; for the second, {IGNORE}"
                    ))
                });
            } else if !is_settled && (is_currency(text) || is_unit_column && may_be_currency(text))
            {
                note(&mut self.foreign_currency, is_unit_column, || {
                    error(&format!("and the chain's unit is {symbol}"))
                        .help(format!("if that total is right, {IGNORE}"))
                });
            }
        }
    }
}

fn note(doubt: &mut Option<Doubt>, is_likely: bool, error: impl FnOnce() -> Error) {
    if doubt
        .as_ref()
        .is_none_or(|first| is_likely && !first.is_likely)
    {
        *doubt = Some(Doubt {
            error: error(),
            is_likely,
        });
    }
}

fn is_integer(text: &str) -> bool {
    text.trim().bytes().all(|byte| byte.is_ascii_digit())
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
