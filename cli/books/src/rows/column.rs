//! Reads a column of amounts as a whole: all have one decimal mark, and one currency.

use super::{
    Cell, Row, RowFile, RowPlace,
    amount::{self, AmountError},
    currencies::{CURRENCY_COLUMNS, can_mean, code_of, is_currency, split_currency},
    invalid,
    other_readings::{OtherReadings, ReadAmount},
};
use client::{Error, Result};
use ledger::{currency::Unit, units::Amount};

/// A column of any name is one of currencies if it has two of these.
const COMMON_CURRENCIES: [&str; 8] = ["AUD", "CAD", "CHF", "CNY", "EUR", "GBP", "JPY", "USD"];

pub struct AmountColumn<'a> {
    name: &'a str,
    /// That of the chain.
    unit: Option<&'a Unit>,
    /// Whether the user has said that all amounts are in that unit.
    is_in_unit: bool,
    /// Whether the user has said that all amounts are the integers that the ledger stores.
    is_raw: bool,
    /// Whether the meaning of these amounts was settled before.
    is_settled: bool,
    /// The decimal mark, and the first row that shows it beyond doubt.
    mark: Option<(char, RowPlace)>,
    /// The currency of the first row. It is empty for a bare number.
    currency: Option<(String, RowPlace)>,
    /// The first common currency in any cell, and its column.
    common: Option<(&'static str, String, RowPlace)>,
    /// Whether an amount has decimals, or names its unit itself.
    shows_unit: bool,
    has_json_number: bool,
    /// Whether an amount is no JSON number, or stands beside a currency in any cell.
    may_be_in_unit: bool,
    /// Whether other cells may cast doubt on an amount.
    checks_other_cells: bool,
    other_readings: OtherReadings<'a>,
}

impl<'a> AmountColumn<'a> {
    /// Looks through the file for its decimal mark.
    pub fn of(
        file: &RowFile<'_>,
        name: &'a str,
        unit: Option<&'a Unit>,
        is_in_unit: bool,
    ) -> Result<Self> {
        let mut mark = None;
        file.read(&mut |row| {
            if mark.is_none() && !row.is_json(name) {
                let (number, _) = split_currency(row.text(name)?.trim());
                let found = amount::parse(number, |_| None).ok();
                mark = found.and_then(|found| Some((found.mark?, row.place)));
            }
            Ok(())
        })?;
        Ok(Self {
            name,
            unit,
            is_in_unit,
            is_raw: false,
            is_settled: false,
            mark,
            currency: None,
            common: None,
            shows_unit: false,
            has_json_number: false,
            may_be_in_unit: false,
            checks_other_cells: true,
            other_readings: OtherReadings::new(unit),
        })
    }

    /// Takes each amount as it is, whatever the cells beside it look like.
    pub const fn trust_columns(&mut self) {
        self.checks_other_cells = false;
    }

    /// Takes each amount as the integer that the ledger stores, also beside a currency.
    pub const fn read_raw(&mut self) {
        self.is_raw = true;
    }

    /// Raises no doubts, because the caller compares the amounts with those of an earlier reading.
    pub(crate) const fn trust_earlier_reading(&mut self) {
        self.is_settled = true;
    }

    pub fn read(&mut self, row: &Row<'_>) -> Result<Amount> {
        let (name, text) = (self.name, row.filled(self.name)?);
        let wrong = |why: &str| row.wrong_cell(name, why);
        let (number, in_cell) = self.unit.map_or((text, ""), |_| split_currency(text));
        let unit = self.unit_of(row, in_cell).map_err(|error| {
            // The letters of `n/a` are no currency.
            match amount::parse(number, |_| None) {
                Err(why @ AmountError::NotANumber) => self.unreadable(row, why),
                _ => error,
            }
        })?;
        if self.is_raw && !in_cell.is_empty() && unit.is_some_and(|unit| unit.decimals() > 0) {
            return Err(
                wrong("it names a unit, but --raw says that it has none").help("remove --raw")
            );
        }
        let unit = unit.filter(|_| !self.is_raw);
        let has_thousandths = unit.is_some_and(|unit| unit.decimals() >= 3);
        let is_decimal_mark = |found| match self.mark.filter(|_| !row.is_json(name)) {
            Some((mark, _)) if mark != found => Some(false),
            Some(_) if has_thousandths => Some(true),
            None if has_thousandths && !row.is_json(name) => None,
            _ => row.usual_decimal_mark(name, found),
        };
        let decimal =
            amount::parse(number, is_decimal_mark).map_err(|why| self.unreadable(row, why))?;
        if let Some((own, (mark, place))) = decimal.mark.zip(self.mark)
            && own != mark
            && !row.is_json(name)
        {
            return Err(wrong(&format!(
                "it does not fit {place}, whose decimal mark is `{mark}`"
            ))
            .help("write all amounts of the file in one way"));
        }
        self.refuse_second_currency(row)?;
        self.shows_unit |= !(decimal.fraction.is_empty() && in_cell.is_empty());
        self.has_json_number |= row.is_json(name);
        self.may_be_in_unit = self.may_be_in_unit || !row.is_json(name) || self.has_currency(row);
        let amount = match (unit, self.unit) {
            (Some(unit), _) => {
                decimal.exact(decimal.whole).map_err(wrong)?;
                unit.amount(decimal.whole, decimal.fraction.trim_end_matches('0'))
                    .map_err(|why| wrong(&why.to_string()))
            }
            (None, Some(unit)) if !decimal.fraction.is_empty() => {
                let (symbol, one) = (unit.symbol(), unit.show(1));
                Err(wrong(&format!("it has decimals but no unit, and a bare 1 is {one}"))
                    .help(format!("if the amounts are in {symbol}, add a column `currency`, or give `tx pay` --unit {symbol}; do not give --raw")))
            }
            (None, _) => decimal.as_whole().map(Amount).map_err(|why| match why {
                AmountError::NotWhole => wrong(why.text())
                    .help("decimals need a unit: `tintype tx unit` gives a chain one, and `genesis` and `testnet` take --unit"),
                _ => wrong(why.text()),
            }),
        }?;
        let read = ReadAmount {
            column: name,
            number,
            amount,
            is_in_unit: unit.is_some(),
            mark: self.mark.map(|(mark, _)| mark),
        };
        self.other_readings.add(row, &read);
        Ok(amount)
    }

    fn has_currency(&self, row: &Row<'_>) -> bool {
        let is_own = |text| self.unit.is_some_and(|unit| can_mean(text, unit.symbol()));
        row.cells.iter().any(|(_, cell)| {
            matches!(cell, Cell::Text(text) if is_own(text.trim()) || is_currency(text.trim()))
        })
    }

    fn unreadable(&self, row: &Row<'_>, why: AmountError) -> Error {
        let error = row.wrong_cell(self.name, why.text());
        if why != AmountError::NotANumber {
            return error;
        }
        let Some(unit) = self.unit else {
            return error.help("the chain has no unit, so write the whole number that it counts");
        };
        // Advice to drop the currency would turn dollars into cents.
        let number = unit.decimal(123_450);
        error.help(format!("write each amount like {number} {}", unit.symbol()))
    }

    /// After the last row: warnings about how the amounts were read.
    ///
    /// # Errors
    /// If they have two readings. For example, payment services write cents as whole numbers in JSON
    /// beside a currency.
    pub fn warnings(self) -> Result<Vec<String>> {
        if self.is_settled {
            return Ok(Vec::new());
        }
        let warning = self.check_scale()?;
        if self.checks_other_cells {
            self.other_readings.check()?;
        }
        Ok(Vec::from_iter(warning))
    }

    fn check_scale(&self) -> Result<Option<String>> {
        if self.is_raw || self.is_in_unit {
            return Ok(None);
        }
        let named = self.currency.as_ref().map_or("", |(symbol, _)| symbol);
        let Some(unit) = self.unit else {
            return Ok((!named.is_empty()).then(|| format!(
                "no unit is set, so 15 {named:.12} is read as the number 15, which is 0.15 under a unit with two decimals"
            )));
        };
        // Programs write JSON, in which a bare number is always the stored integer.
        let is_json_integers = named.is_empty() && !self.may_be_in_unit;
        if self.shows_unit || unit.decimals() == 0 || is_json_integers {
            return Ok(None);
        }
        let (symbol, totals) = (unit.symbol(), self.other_readings.totals_by_scale());
        if named.is_empty() {
            return Err(invalid(format_args!("the amounts name no unit: {totals}")).help(format!(
                "for the first total, give --raw; for the second, add a column `currency` with {symbol}, or give `tx pay` --unit {symbol}"
            )));
        }
        if self.has_json_number {
            return Err(invalid(format_args!("whole numbers beside a currency can mean two things: {totals}")).help(format!(
                "for the first total, give --raw; for the second, write the amounts with decimals, or give `tx pay` --unit {symbol}"
            )));
        }
        Ok(Some(format!(
            "no amount has decimals, and all are read as whole {symbol}"
        )))
    }

    fn refuse_second_currency(&mut self, row: &Row<'_>) -> Result {
        for (name, cell) in &row.cells {
            let is_in_cell = |code: &&str| matches!(cell, Cell::Text(text) if text.trim() == *code);
            let Some(code) = COMMON_CURRENCIES.into_iter().find(is_in_cell) else {
                continue;
            };
            let (first, column, place) = self
                .common
                .get_or_insert_with(|| (code, (*name).into(), row.place));
            // A column that names the currency settles it.
            let is_settled = || {
                CURRENCY_COLUMNS
                    .iter()
                    .any(|named| row.cell(named).is_some())
            };
            if column == name && *first != code && !is_settled() {
                return Err(row.wrong_cell(name, &format!("it looks like a currency, and {place} has {first}"))
                    .help("a chain has one currency; if the amounts are all in that, remove this column"));
            }
        }
        Ok(())
    }

    /// `None` if the row has the number that the ledger counts.
    fn unit_of(&mut self, row: &Row<'_>, in_cell: &str) -> Result<Option<&'a Unit>> {
        let given = self.unit.filter(|_| self.is_in_unit).map(Unit::symbol);
        let mut own = given.unwrap_or_default().to_owned();
        for named in CURRENCY_COLUMNS
            .iter()
            .map(|column| row.text(column))
            .chain([Ok(in_cell)])
        {
            let named = code_of(named?.trim());
            if let Some(unit) = self.unit
                && !named.is_empty()
                && !named.eq_ignore_ascii_case(unit.symbol())
            {
                let symbol = unit.symbol();
                let other = || {
                    row.invalid(format_args!(
                        "its currency is {named:.12}, and the chain's unit is {symbol}"
                    ))
                };
                if !can_mean(named, symbol) {
                    return Err(other());
                }
                // Many currencies are written `$`, so the option or a column must say which it is.
                if own.is_empty() {
                    return Err(other().help(format!(
                        "if {named} means {symbol}, give `tx pay` --unit {symbol}, \
                         or write {symbol} in its place"
                    )));
                }
            }
            if own.is_empty() {
                own = named.to_uppercase();
            }
        }
        let (first, place) = self
            .currency
            .get_or_insert_with(|| (own.clone(), row.place));
        if *first != own {
            let [own, first] =
                [&own, first].map(|name| if name.is_empty() { "none" } else { name });
            return Err(row
                .invalid(format_args!(
                    "its currency is {own:.12}, and {place} has {first:.12}"
                ))
                .help("a chain has one currency, so all rows must have the same"));
        }
        Ok(self.unit.filter(|_| !own.is_empty()))
    }
}
