//! The unit in which people read and type a chain's amounts, such as EUR with two decimals.
//!
//! The ledger counts whole numbers, and the unit changes none of them. Nothing is ever rounded.
//!
//! ```
//! use ledger::{currency::Unit, units::Amount};
//!
//! let euro = Unit::new("EUR", 2).unwrap();
//! assert_eq!(euro.amount(1_200, "5"), Ok(Amount(120_050)));
//! assert_eq!(euro.show(-120_050), "-1,200.50 EUR");
//! assert!(euro.amount(1, "005").is_err());
//! ```

use crate::units::Amount;
use serde::{Deserialize, Serialize};

pub const SYMBOL_LETTERS_MAX: usize = 12;
/// With one more, an amount could not reach two units.
pub const DECIMALS_MAX: u8 = 18;

/// Every value of this type is valid, also one that was decoded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "UncheckedUnit")]
pub struct Unit {
    symbol: String,
    decimals: u8,
}

#[derive(Deserialize)]
struct UncheckedUnit {
    symbol: String,
    decimals: u8,
}

impl TryFrom<UncheckedUnit> for Unit {
    type Error = UnitError;

    fn try_from(given: UncheckedUnit) -> Result<Self, UnitError> {
        Self::new(&given.symbol, given.decimals)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum UnitError {
    #[error(
        "a unit has 1 to {SYMBOL_LETTERS_MAX} letters from A to Z, and 0 to {DECIMALS_MAX} decimals"
    )]
    Invalid,
    #[error("{} has {} decimals, and nothing is rounded", .0.symbol, .0.decimals)]
    TooFine(Unit),
    #[error("the largest amount is {}", .0.show(u64::MAX.into()))]
    TooLarge(Unit),
}

impl Unit {
    /// The symbol is kept in upper case.
    pub fn new(symbol: &str, decimals: u8) -> Result<Self, UnitError> {
        let is_valid = (1..=SYMBOL_LETTERS_MAX).contains(&symbol.len())
            && symbol.bytes().all(|letter| letter.is_ascii_alphabetic())
            && decimals <= DECIMALS_MAX;
        let symbol = symbol.to_ascii_uppercase();
        is_valid
            .then_some(Self { symbol, decimals })
            .ok_or(UnitError::Invalid)
    }

    pub fn symbol(&self) -> &str {
        &self.symbol
    }

    pub const fn decimals(&self) -> u8 {
        self.decimals
    }

    /// The amount of `whole` units and the digits after the point.
    pub fn amount(&self, whole: u64, fraction: &str) -> Result<Amount, UnitError> {
        let width = usize::from(self.decimals);
        if fraction.len() > width {
            return Err(UnitError::TooFine(self.clone()));
        }
        format!("{whole}{fraction:0<width$}")
            .parse()
            .map_err(|_| UnitError::TooLarge(self.clone()))
    }

    /// An amount or a change in this unit, as `-1200.50`.
    pub fn decimal(&self, amount: i128) -> String {
        let (sign, width) = (
            if amount < 0 { "-" } else { "" },
            usize::from(self.decimals),
        );
        let mut text = format!("{sign}{:01$}", amount.unsigned_abs(), width + 1);
        if width > 0 {
            text.insert(text.len() - width, '.');
        }
        text
    }

    /// Like [`Self::decimal`], for people: `-1,200.50 EUR`.
    pub fn show(&self, amount: i128) -> String {
        let mut text = self.decimal(amount);
        let mut at = text.find('.').unwrap_or(text.len());
        while at > 3 + usize::from(amount < 0) {
            at -= 3;
            text.insert(at, ',');
        }
        format!("{text} {}", self.symbol)
    }
}
