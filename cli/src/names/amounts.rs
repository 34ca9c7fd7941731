//! Amounts as people type and read them, in the chain's unit if it has one.

use super::Names;
use crate::{
    failure::{Failure, Result},
    nodes::{context::Context, proofs::proof_checker},
    output::table::grouped,
};
use client::{Client, ProofChecker, get_unit};
use ledger::{
    currency::{Unit, UnitError},
    text::{NumberError, parse_number},
    units::Amount,
};
use std::{str::FromStr, time::Duration};

/// A result is not held back long for the way in which it is shown.
const DISPLAY_TIMEOUT: Duration = Duration::from_secs(2);

/// The advice for an amount that is signed without a node.
pub const RAW_HELP: &str =
    "add --raw, and give the integer that the ledger stores: with two decimals, 12.50 is 1250";

/// `1250`, which is what the ledger counts, or `12.50EUR`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TypedAmount {
    whole: u64,
    fraction: String,
    symbol: String,
    /// As in `1,500`, which many people would read as a fraction.
    has_lone_comma: bool,
}

impl TypedAmount {
    /// The number, if it names no unit.
    pub fn bare(&self) -> Option<Amount> {
        self.symbol.is_empty().then_some(Amount(self.whole))
    }

    /// The amount on a chain with this unit.
    pub fn in_unit(&self, unit: Option<&Unit>) -> Result<Amount> {
        if let Some(amount) = self.bare() {
            return Ok(amount);
        }
        let unit = with_symbol(unit, &self.symbol)?;
        if self.has_lone_comma && unit.decimals() >= 3 {
            return Err(
                Failure::usage("the comma may group digits or begin a fraction")
                    .help("write 1500 or 1.500 for 1,500"),
            );
        }
        Ok(unit.amount(self.whole, &self.fraction)?)
    }
}

impl FromStr for TypedAmount {
    type Err = String;

    fn from_str(text: &str) -> std::result::Result<Self, String> {
        let number = text
            .trim()
            .trim_end_matches(|c: char| c.is_ascii_alphabetic());
        let (symbol, number) = (&text.trim()[number.len()..], number.trim_end());
        let is_fraction =
            |digits: &str| !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit());
        let parts = number
            .split_once('.')
            .filter(|(_, digits)| !symbol.is_empty() && is_fraction(digits));
        let (whole, fraction) = parts.unwrap_or((number, ""));
        let whole = parse_number(whole).map_err(|why| match why {
            NumberError::Point | NumberError::Comma if !symbol.is_empty() => {
                "write it like 1200.50EUR or 1,200.50EUR".to_owned()
            }
            NumberError::Point => format!("{why}. On a chain with a unit, name it: 12.50EUR"),
            // Advice to write only digits would turn dollars into cents.
            _ if !number.starts_with('-')
                && number.contains(|c: char| c.is_alphabetic() || "$€£¥".contains(c)) =>
            {
                format!("{why}. On a chain with a unit, its letters follow the number: 12.50EUR")
            }
            why => why.to_string(),
        })?;
        Ok(Self {
            whole,
            fraction: fraction.into(),
            symbol: symbol.into(),
            has_lone_comma: number.matches(',').count() == 1 && fraction.is_empty(),
        })
    }
}

impl Names {
    /// The names of a command's folder, and the unit of its chain. That is read when first needed.
    pub fn of_chain(context: &Context) -> Self {
        Self {
            context: Some(context.clone()),
            ..Self::of(&context.dir)
        }
    }

    /// Reads the unit from this node.
    #[must_use]
    pub fn asking(self, client: &Client) -> Self {
        Self {
            client: Some(client.clone()),
            ..self
        }
    }

    /// The proven unit, for what will be signed.
    pub fn unit(&self) -> Result<Option<Unit>> {
        if let Some(Some(unit)) = self.unit.get() {
            return Ok(Some(unit.clone()));
        }
        let offline = || Failure::usage("an amount with a unit needs a node").help(RAW_HELP);
        let mut unit = None;
        self.context.as_ref().ok_or_else(offline)?.read(|client| {
            unit = get_unit(&proof_checker(self.dir(), client)?, None)?;
            Ok(())
        })?;
        let _ = self.unit.set(unit.clone());
        Ok(unit)
    }

    /// The unit for text. A bare number is always right, so any trouble gives `None`.
    pub fn shown_unit(&self) -> Option<&Unit> {
        let context = self.context.as_ref().filter(|it| !it.out.is_json())?;
        let read = || {
            let client = self
                .client
                .clone()
                .or_else(|| context.client().ok())?
                .within(DISPLAY_TIMEOUT);
            // Most chains have none, which needs no proof.
            get_unit(&ProofChecker::for_hints(&client), None).ok()??;
            get_unit(&proof_checker(self.dir(), &client).ok()?, None).ok()?
        };
        self.unit.get_or_init(read).as_ref()
    }

    pub fn show_amount(&self, amount: Amount) -> String {
        self.show_sum(amount.0.into())
    }

    pub fn show_sum(&self, sum: u128) -> String {
        match self.shown_unit().zip(i128::try_from(sum).ok()) {
            Some((unit, sum)) => unit.show(sum),
            None => u64::try_from(sum).map_or_else(|_| sum.to_string(), grouped),
        }
    }

    /// A change of a balance, with its sign.
    pub fn show_change(&self, change: i128) -> String {
        let sign = ["-", "", "+"][usize::from(change >= 0) + usize::from(change > 0)];
        format!("{sign}{}", self.show_sum(change.unsigned_abs()))
    }

    /// The chain's unit, if it has the symbol that was typed.
    pub fn unit_named(&self, symbol: &str) -> Result<Unit> {
        with_symbol(self.unit()?.as_ref(), symbol).cloned()
    }
}

/// Refuses an amount that was typed without a unit, if that leaves two readings.
pub fn refuse_bare_amount(amount: Amount, unit: &Unit) -> Result {
    if unit.decimals() == 0 || amount.0 == 0 {
        return Ok(());
    }
    let (symbol, stored) = (unit.symbol(), unit.decimal(amount.0.into()));
    let message = format!("the amount {amount} can mean {amount} {symbol} or {stored} {symbol}");
    Err(Failure::usage(message).help(format!(
        "write {amount}{symbol} or {stored}{symbol}; with --raw, it means {stored} {symbol}"
    )))
}

fn with_symbol<'a>(unit: Option<&'a Unit>, symbol: &str) -> Result<&'a Unit> {
    let symbol = Unit::new(symbol, 0)?.symbol().to_owned();
    match unit {
        Some(unit) if unit.symbol() == symbol => Ok(unit),
        Some(unit) => Err(Failure::usage(format!(
            "the chain's unit is {}, not {symbol}",
            unit.symbol()
        ))),
        None => Err(Failure::usage(format!(
            "the chain has no unit, so it does not know {symbol}"
        ))
        .help("give a whole number, or let the validators run `tintype tx unit`")),
    }
}

impl From<UnitError> for Failure {
    fn from(why: UnitError) -> Self {
        Self::usage(why.to_string())
    }
}
