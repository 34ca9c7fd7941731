//! Parses the delay and the rate of `testnet link`.

use std::ops::RangeInclusive;

const DELAYS_MS: RangeInclusive<u64> = 0..=60_000;
const RATES_BITS_PER_SECOND: RangeInclusive<u64> = 1_000..=100_000_000_000;

#[derive(Clone, Copy, Debug)]
pub struct DelayMs(pub u64);

#[derive(Clone, Copy, Debug)]
pub struct BitsPerSecond(pub u64);

pub(super) fn parse_delay(text: &str) -> Result<DelayMs, &'static str> {
    let text = if text == "0" { "0ms" } else { text };
    scaled(text, &[("ms", 0), ("s", 3)])
        .filter(|ms| DELAYS_MS.contains(ms))
        .map(DelayMs)
        .ok_or("use the unit ms or s, as in 50ms or 1.5s, for whole milliseconds up to 60s")
}

/// `mbps` is refused, because it means megabytes to `tc` and megabits to most people.
pub(super) fn parse_rate(text: &str) -> Result<BitsPerSecond, &'static str> {
    let text = text.strip_suffix("/s").unwrap_or(text);
    scaled(text, &[("bit", 0), ("kbit", 3), ("mbit", 6), ("gbit", 9)])
        .filter(|rate| RATES_BITS_PER_SECOND.contains(rate))
        .map(BitsPerSecond)
        .ok_or("use the unit kbit, mbit or gbit, as in 5mbit, from 1kbit to 100gbit")
}

/// Reads a decimal number with one of these units, each given with its power of ten.
fn scaled(text: &str, units: &[(&str, usize)]) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic)?);
    let &(_, power) = units
        .iter()
        .find(|(name, _)| name.eq_ignore_ascii_case(unit.trim()))?;
    let number = number.trim();
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let fraction = fraction.trim_end_matches('0');
    if fraction.len() > power || !number.contains(|c: char| c.is_ascii_digit()) {
        return None;
    }
    format!("{whole}{fraction:0<power$}").parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delay_needs_a_unit() {
        for (text, ms) in [("50ms", 50), ("1.5 s", 1500), (".05S", 50), ("0", 0)] {
            assert_eq!(parse_delay(text).unwrap().0, ms, "{text}");
        }
        for text in ["50", "s", "-5ms", "0.5ms", "1,5s", "61s", "5m", "5mbit", ""] {
            assert!(parse_delay(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_rate_is_in_bits() {
        for (text, rate) in [("5mbit", 5_000_000), ("2.5 Kbit/s", 2500)] {
            assert_eq!(parse_rate(text).unwrap().0, rate, "{text}");
        }
        for text in ["5", "5MB", "5mbps", "0mbit", "99999999999999gbit"] {
            assert!(parse_rate(text).is_err(), "{text}");
        }
    }
}
