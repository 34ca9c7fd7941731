//! Reads a column of amounts as a whole: all have one decimal mark, and one currency.

use super::{Row, RowFile, RowPlace, amount};
use client::Result;
use ledger::{currency::Unit, units::Amount};

/// The columns that name the currency of their row.
pub const CURRENCY_COLUMNS: [&str; 4] = ["currency", "currency code", "currency_code", "ccy"];
/// The signs that stand for one currency. `$` does not.
const SIGNS: [(&str, &str); 2] = [("€", "EUR"), ("£", "GBP")];

pub struct AmountColumn<'a> {
    name: &'a str,
    /// That of the chain.
    unit: Option<&'a Unit>,
    /// Whether the user has said that all amounts are in that unit.
    is_in_unit: bool,
    /// The decimal mark, and the first row that shows it beyond doubt.
    mark: Option<(char, RowPlace)>,
    /// The currency of the first row. It is empty for a bare number.
    currency: Option<(String, RowPlace)>,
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
            mark,
            currency: None,
        })
    }

    pub fn read(&mut self, row: &Row<'_>) -> Result<Amount> {
        let (name, text) = (self.name, row.filled(self.name)?);
        let wrong = |why: &str| row.wrong_cell(name, why);
        let (number, in_cell) = self.unit.map_or((text, ""), |_| split_currency(text));
        let unit = self.unit_of(row, in_cell)?;
        let has_thousandths = unit.is_some_and(|unit| unit.decimals() >= 3);
        let is_decimal_mark = |found| match self.mark.filter(|_| !row.is_json(name)) {
            Some((mark, _)) if mark != found => Some(false),
            Some(_) if has_thousandths => Some(true),
            None if has_thousandths && !row.is_json(name) => None,
            _ => row.usual_decimal_mark(name, found),
        };
        let decimal = amount::parse(number, is_decimal_mark).map_err(wrong)?;
        if let Some((own, (mark, place))) = decimal.mark.zip(self.mark)
            && own != mark
            && !row.is_json(name)
        {
            return Err(wrong(&format!(
                "it does not fit {place}, whose decimal mark is `{mark}`"
            ))
            .help("write all amounts of the file in one way"));
        }
        match (unit, self.unit) {
            (Some(unit), _) => {
                decimal.exact(decimal.whole).map_err(wrong)?;
                unit.amount(decimal.whole, decimal.fraction.trim_end_matches('0'))
                    .map_err(|why| wrong(&why.to_string()))
            }
            (None, Some(unit)) if !decimal.fraction.is_empty() => {
                let (symbol, one) = (unit.symbol(), unit.show(1));
                Err(wrong(&format!("it has decimals but no unit, and a bare 1 is {one}"))
                    .help(format!("if the amounts are in {symbol}, add a column `currency`, or give `tx pay` --unit {symbol}")))
            }
            (None, _) => decimal.as_whole().map(Amount).map_err(|why| match why {
                amount::NOT_WHOLE => wrong(why)
                    .help("decimals need a chain with a unit: see `tintype tx unit --help`"),
                _ => wrong(why),
            }),
        }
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
            let named = named?.trim();
            let named = SIGNS
                .iter()
                .find(|(sign, _)| *sign == named)
                .map_or(named, |(_, symbol)| symbol);
            if let Some(unit) = self.unit
                && !named.is_empty()
                && !named.eq_ignore_ascii_case(unit.symbol())
            {
                return Err(row.invalid(format_args!(
                    "its currency is {named:.12}, and the chain's unit is {}",
                    unit.symbol()
                )));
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

/// The number in a cell, and the currency before or after it.
fn split_currency(text: &str) -> (&str, &str) {
    let is_currency =
        |c: char| c.is_ascii_alphabetic() || SIGNS.iter().any(|(sign, _)| sign.contains(c));
    match (
        text.trim_start_matches(is_currency),
        text.trim_end_matches(is_currency),
    ) {
        ("", _) => (text, ""),
        (number, _) if number != text => (number.trim(), &text[..text.len() - number.len()]),
        (_, number) => (number.trim(), &text[number.len()..]),
    }
}
