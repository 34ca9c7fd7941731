//! Number types of the ledger. Each quantity has a type of its own, so that a height cannot be passed as a nonce.

use serde::{Deserialize, Serialize};
use std::fmt;

/// Declares a newtype around `u64`.
macro_rules! unit {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(
            Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
        )]
        #[serde(transparent)]
        pub struct $name(#[serde(deserialize_with = "crate::text::deserialize_number")] pub u64);

        impl std::str::FromStr for $name {
            type Err = std::num::ParseIntError;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                text.parse().map(Self)
            }
        }
    };
}

unit!(
    /// The position of a block in the chain. Height 0 is the genesis, which has a state but no block. The first block has height
    /// 1.
    Height
);
unit!(
    /// The number of transactions that an account has made. Its next transaction must carry this nonce.
    Nonce
);
unit!(
    /// An amount of the chain's currency.
    Amount
);
unit!(
    /// The version of a record: the value of its space's change counter when the record was written. 0 means that there is no
    /// record.
    Version
);
unit!(Power);
unit!(
    /// Milliseconds since the Unix epoch, as the proposer of a block claims them. Execution never reads it.
    TimestampMs
);

macro_rules! display_as_number {
    ($($name:ident)*) => {
        $(impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        })*
    };
}

display_as_number!(Height Nonce Amount Version Power Round);

impl fmt::Display for TimestampMs {
    /// Formats the time as `2026-12-17 06:14:41.607 UTC`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (seconds, ms) = (self.0 / 1000, self.0 % 1000);
        let (hour, minute, second) = (seconds / 3600 % 24, seconds / 60 % 60, seconds % 60);
        // Howard Hinnant's `civil_from_days`: years start in March, so that a leap day is the last day of its year.
        let days = seconds / 86_400 + 719_468; // since 0000-03-01
        let (era, day_of_era) = (days / 146_097, days % 146_097);
        let year_of_era =
            (day_of_era - day_of_era / 1460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
        let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
        let month_from_march = (5 * day_of_year + 2) / 153;
        let day = day_of_year - (153 * month_from_march + 2) / 5 + 1;
        let month = if month_from_march < 10 {
            month_from_march + 3
        } else {
            month_from_march - 9
        };
        let year = era * 400 + year_of_era + u64::from(month <= 2);
        write!(
            f,
            "{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}.{ms:03} UTC"
        )
    }
}

impl Height {
    pub const GENESIS: Self = Self(0);

    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// The height before this one; `None` for the genesis.
    pub const fn previous(self) -> Option<Self> {
        match self.0.checked_sub(1) {
            Some(height) => Some(Self(height)),
            None => None,
        }
    }

    /// The height `count` blocks after this one.
    #[must_use]
    pub const fn after(self, count: u64) -> Self {
        Self(self.0.saturating_add(count))
    }
}

impl Nonce {
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

/// A consensus round at one height. The first round is 0.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Round(pub u32);

#[cfg(test)]
mod tests {
    use super::TimestampMs;

    #[test]
    fn times_are_formatted_in_utc() {
        for (ms, text) in [
            (0, "1970-01-01 00:00:00.000 UTC"),
            (951_782_400_000, "2000-02-29 00:00:00.000 UTC"),
            (1_735_689_599_999, "2024-12-31 23:59:59.999 UTC"),
            (1_797_488_081_607, "2026-12-17 06:14:41.607 UTC"),
            (4_107_542_400_000, "2100-03-01 00:00:00.000 UTC"),
        ] {
            assert_eq!(TimestampMs(ms).to_string(), text);
        }
    }
}
