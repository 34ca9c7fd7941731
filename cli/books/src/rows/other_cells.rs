//! Finds the cells of a row that cast doubt on its amount. They never change how it is read.

use super::{
    Cell, Row,
    currencies::{
        CURRENCY_COLUMNS, can_mean, is_currency, is_in_currency_name, may_be_currency,
        split_currency,
    },
    is_named,
};
use client::Result;
use ledger::currency::Unit;

/// Columns that often have the currency, but can also mean a department or a flat.
const UNIT_COLUMNS: [&str; 10] = [
    "unit",
    "units",
    "cur",
    "curr",
    "denomination",
    "devise",
    "moneda",
    "valuta",
    "waehrung",
    "währung",
];
/// An account may be named after a currency.
const ACCOUNT_COLUMNS: [&str; 6] = ["to", "from", "payer", "sender", "name", "address"];
const SMALL_UNITS: [&str; 4] = ["cent", "cents", "ct", "pence"];

/// Fails if the comma after a whole `number` may be part of it, as in `12,50` or `1,234.50`.
pub(super) fn check_comma(
    row: &Row<'_>,
    column: &str,
    number: &str,
    unit: Option<&Unit>,
) -> Result {
    let Some((next_column, next)) = row.digits_after(column) else {
        return Ok(());
    };
    let own = row.filled(column)?;
    let (rest, currency) = split_currency(next);
    let is_amount = currency.is_empty()
        || is_currency(currency)
        || unit.is_some_and(|unit| can_mean(currency, unit.symbol()));
    if !is_amount
        || !own.ends_with(number)
        || unit.is_some_and(|unit| has_currency_in_place(row, column, unit))
        || !continues(number, rest, unit.map_or(0, Unit::decimals))
    {
        return Ok(());
    }
    let why = format!(
        "{own},{next:.40} is ambiguous: it can be one amount, or {own} with {next:.40} in the column `{next_column:.40}`"
    );
    Err(row.invalid(why).help(format!(
        "put the amount in double quotes: \"{own},{next:.40}\" or \"{own}\"; `tx pay` --trust-columns confirms the second for all rows"
    )))
}

/// Whether a later column for the currency names it. A comma inside the amount would have moved it.
fn has_currency_in_place(row: &Row<'_>, column: &str, unit: &Unit) -> bool {
    let mut later = row
        .cells
        .iter()
        .skip_while(|(name, _)| !is_named(name, column));
    later.any(|(name, cell)| {
        CURRENCY_COLUMNS.iter().any(|column| is_named(name, column))
            && matches!(cell, Cell::Text(text) if can_mean(text.trim(), unit.symbol()))
    })
}

/// Whether `rest` can be the fraction of a number, or its next three digits.
fn continues(number: &str, rest: &str, decimals: u8) -> bool {
    let is_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if is_digits(rest) && decimals > 0 && rest.len() <= usize::from(decimals.max(2)) {
        return true;
    }
    let (group, fraction) = rest.split_once('.').unwrap_or((rest, ""));
    let can_lead = number.len() <= 3 && !number.starts_with('0');
    can_lead && group.len() == 3 && is_digits(group) && is_digits(fraction)
}

/// Fails if a cell names another currency or scale than the amount is read in.
pub(super) fn check_currency(row: &Row<'_>, unit: &Unit, is_in_unit: bool) -> Result {
    let symbol = unit.symbol();
    for (name, cell) in &row.cells {
        let Cell::Text(text) = cell else { continue };
        let text = text.trim();
        let is_among = |columns: &[&str]| columns.iter().any(|column| is_named(name, column));
        if !text.chars().all(is_in_currency_name) || is_among(&ACCOUNT_COLUMNS) {
            continue;
        }
        if can_mean(text, symbol) {
            if is_in_unit || unit.decimals() == 0 {
                continue;
            }
            let why = format!(
                "`{name:.40}` is {text:?}, but that column does not set the unit, and a bare 1 is {}",
                unit.show(1)
            );
            return Err(row.invalid(why).help(format!(
                "if the amounts are in {symbol}, give `tx pay` --unit {symbol}, or add a column `currency`; if not, remove the column, or give `tx pay` --trust-columns"
            )));
        }
        let is_unit_column = || is_among(&UNIT_COLUMNS) || name.to_lowercase().contains("currency");
        let is_other_scale = is_in_unit && SMALL_UNITS.iter().any(|small| is_named(text, small));
        let contradicts = !is_in_unit && is_currency(text)
            || is_unit_column() && (may_be_currency(text) || is_other_scale);
        if contradicts {
            let why = format!("`{name:.40}` is {text:?}, and the chain's unit is {symbol}");
            return Err(row.invalid(why).help("if that column says nothing about the amounts, remove it, or give `tx pay` --trust-columns"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::continues;

    #[test]
    fn only_a_fraction_or_a_group_of_three_continues_a_number() {
        for rest in ["5", "50", "500", "234.50"] {
            assert!(continues("12", rest, 2), "{rest}");
        }
        for rest in ["2026", "1.5", "3/4", "100.1.2"] {
            assert!(!continues("12", rest, 2), "{rest}");
        }
        assert!(!continues("1200", "500", 2));
        assert!(!continues("12", "50", 0));
    }
}
