//! The fees of a chain, from protocol 9 on. There are none until the validators approve some.
//!
//! An approval writes the fees as JSON to the key `fees` in the space without a name, like that of
//! a [change of the validators](crate::validator_change). All fees go to one account, so the supply
//! stays the same.
//!
//! ```
//! use ledger::{fees::Fees, units::Amount};
//!
//! let fees = Fees { per_kib: Amount(10), per_million_fuel: Amount(3), ..Fees::default() };
//! assert_eq!((fees.for_bytes(200), fees.for_fuel(2_000_000)), (Amount(2), Amount(6)));
//! assert_eq!(fees.operation().approved_fees(), Some(fees));
//! ```

use crate::{hash::Address, transaction::Operation, units::Amount};
use serde::{Deserialize, Serialize};

/// The highest price. No fee overflows with it.
pub const PRICE_MAX: u64 = 1 << 40;
/// The record key in the operation of an approval.
const KEY: &[u8] = b"fees";
/// Longer values are not parsed.
const VALUE_BYTES_MAX: usize = 256;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fees {
    /// The price of 1,024 bytes of any transaction.
    pub per_kib: Amount,
    pub per_million_fuel: Amount,
    /// The account that gets the fees.
    pub collector: Address,
}

impl Fees {
    pub const fn are_zero(&self) -> bool {
        self.per_kib.0 == 0 && self.per_million_fuel.0 == 0
    }

    pub const fn are_in_range(&self) -> bool {
        self.per_kib.0 <= PRICE_MAX && self.per_million_fuel.0 <= PRICE_MAX
    }

    /// Rounds up.
    pub const fn for_bytes(&self, bytes: u64) -> Amount {
        Amount(bytes.saturating_mul(self.per_kib.0).div_ceil(1024))
    }

    /// Rounds up.
    pub const fn for_fuel(&self, fuel: u64) -> Amount {
        Amount(
            fuel.saturating_mul(self.per_million_fuel.0)
                .div_ceil(1_000_000),
        )
    }

    /// The operation that approves these fees.
    pub fn operation(&self) -> Operation {
        #[expect(clippy::expect_used, reason = "own types encode")]
        let value = serde_json::to_vec(self).expect("own types encode");
        Operation::Put {
            space: String::new(),
            key: KEY.to_vec(),
            value,
            expected: None,
        }
    }
}

impl Operation {
    /// The fees that this operation approves. Only one spelling is valid.
    pub fn approved_fees(&self) -> Option<Fees> {
        match self {
            Self::Put {
                space, key, value, ..
            } if space.is_empty() && key == KEY && value.len() <= VALUE_BYTES_MAX => {
                let fees: Fees = serde_json::from_slice(value).ok()?;
                (fees.operation() == *self).then_some(fees)
            }
            _ => None,
        }
    }
}
