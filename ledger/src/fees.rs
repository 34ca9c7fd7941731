//! The fees of a chain, from protocol 9 on. There are none until the validators approve some.
//!
//! All fees go to one account, so the supply stays the same.
//!
//! ```
//! use ledger::{fees::Fees, units::Amount};
//!
//! let fees = Fees { per_kib: Amount(10), per_million_fuel: Amount(3), ..Fees::default() };
//! assert_eq!((fees.for_bytes(200), fees.for_fuel(2_000_000)), (Amount(2), Amount(6)));
//! ```

use crate::{hash::Address, units::Amount};
use serde::{Deserialize, Serialize};

/// The highest price. No fee overflows with it.
pub const PRICE_MAX: u64 = 1 << 40;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fees {
    /// The price of 1,024 bytes of any transaction.
    pub per_kib: Amount,
    pub per_million_fuel: Amount,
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
}
