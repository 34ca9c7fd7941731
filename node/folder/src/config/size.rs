//! Sizes in bytes, as people type and read them.

use bytesize::ByteSize;
use ledger::text::parse_number;
use serde::{Deserializer, de};
use std::fmt;

/// The largest whole number of TOML.
const BYTES_MAX: u64 = i64::MAX.unsigned_abs();
const WANTED: &str = "a size such as 1GiB, 500 MB, or a number of bytes";

/// Reads a size such as `1GiB`, `1.5 GB` or `1_000_000`. As in Kubernetes, `G` and `GB` count in
/// thousands, and `Gi` and `GiB` in 1,024s. Case does not matter.
pub fn parse_bytes(text: &str) -> Result<u64, String> {
    let text = text.trim().to_ascii_lowercase();
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let is_bytes = ["", "b", "byte", "bytes"].contains(&unit);
    let (whole, decimals) = match number.trim().split_once('.') {
        // Without a unit, a point more likely groups digits.
        Some((whole, decimals)) if !is_bytes && !decimals.is_empty() => (whole, decimals),
        _ => (number, "0"),
    };
    // `ByteSize` does not read grouped digits, as in `1,000 kB`.
    let whole = parse_number(whole).map_err(|why| format!("{why}; write {WANTED}"))?;
    let unit = if is_bytes { "" } else { unit };
    match format!("{whole}.{decimals}{unit}").parse() {
        Ok(ByteSize(bytes @ ..=BYTES_MAX)) => Ok(bytes),
        Ok(_) => Err("it is too large".into()),
        Err(_) => Err(format!("it must be {WANTED}")),
    }
}

/// A size for people, such as `512 MiB` or `1.5 GiB`, rounded down.
pub fn format_bytes(bytes: u64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    let Some((shift, unit)) = units.into_iter().find(|(shift, _)| bytes >> shift > 0) else {
        return format!("{bytes} B");
    };
    match (bytes >> shift, ((u128::from(bytes) * 10) >> shift) % 10) {
        (whole @ ..100, tenths @ 1..) => format!("{whole}.{tenths} {unit}"),
        (whole, _) => format!("{whole} {unit}"),
    }
}

/// Reads an optional setting that is a number of bytes, or a text for [`parse_bytes`].
pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
    struct Size;
    impl de::Visitor<'_> for Size {
        type Value = u64;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a whole number of bytes, or a size in quotes such as \"1GiB\"")
        }

        fn visit_u64<E: de::Error>(self, bytes: u64) -> Result<u64, E> {
            Ok(bytes)
        }

        fn visit_i64<E: de::Error>(self, bytes: i64) -> Result<u64, E> {
            self.visit_str(&bytes.to_string())
        }

        fn visit_str<E: de::Error>(self, text: &str) -> Result<u64, E> {
            parse_bytes(text).map_err(|why| E::custom(format!("invalid size {text:?}: {why}")))
        }
    }
    from.deserialize_any(Size).map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_read_as_people_type_them() {
        for (text, bytes) in [
            ("1GiB", 1 << 30),
            (" 500 MB ", 500_000_000),
            ("1.5gib", 3 << 29),
            ("0.25 Mi", 1 << 18),
            ("2G", 2_000_000_000),
            ("1,000 kB", 1_000_000),
            ("1_048_576", 1 << 20),
            ("7 bytes", 7),
            ("+1_0.5\u{a0}k", 10_500),
            ("0.999999999999TiB", (1 << 40) - 2),
        ] {
            assert_eq!(parse_bytes(text), Ok(bytes), "{text}");
        }
        let wrong = "|GiB|-1GB|1,5GB|1.000|1.GB|1.+5GB|1 GB 2|1e9|5%|1ib|1Gbit|99999999TiB|lots";
        for text in wrong.split('|') {
            parse_bytes(text).unwrap_err();
        }
    }

    #[test]
    fn sizes_are_shown_in_their_largest_unit() {
        let shown = [0, 1023, 3 << 29, 512 << 20, u64::MAX].map(format_bytes);
        let expected = ["0 B", "1023 B", "1.5 GiB", "512 MiB", "16777215 TiB"];
        assert_eq!(shown, expected);
    }
}
