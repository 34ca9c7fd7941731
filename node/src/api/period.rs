//! Turns the ends of a period into heights. Each end is a height or a time.

use super::{error::ApiError, extract::shortened};
use crate::handle::{Backend, BlockName, ReadError};
use ledger::{text::parse_number, units::Height};
use std::{ops::Range, time::UNIX_EPOCH};

const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 24 * 60 * MINUTE_MS;

#[derive(Debug, PartialEq, Eq)]
enum Moment {
    Height(Height),
    /// The milliseconds of a month, a day, a minute or a second.
    Time(Range<u64>),
}

/// The first and the last height of a period. A time includes all of its day or minute.
pub(super) fn heights(
    node: &dyn Backend,
    since: Option<&str>,
    until: Option<&str>,
) -> Result<(Height, Height), ApiError> {
    let (since, until) = (since.map(parse).transpose()?, until.map(parse).transpose()?);
    let latest = node.head().map_or(Height::GENESIS, |h| h.header.height);
    let is_reversed = matches!((&since, &until), (Some(Moment::Time(a)), Some(Moment::Time(b))) if a.start >= b.end);
    let first = match since {
        None => Height(1),
        Some(Moment::Height(asked)) if asked > latest.next() => {
            return Err(ReadError::Future { asked, latest }.into());
        }
        Some(Moment::Height(height)) => height.max(Height(1)),
        Some(Moment::Time(time))
            if node.genesis().continues.is_none() && time.start <= node.genesis().time.0 =>
        {
            Height(1)
        }
        Some(Moment::Time(time)) => first_at(node, time.start, latest)?,
    };
    let last = match until {
        None => latest,
        Some(Moment::Height(asked)) if asked > latest => {
            return Err(ReadError::Future { asked, latest }.into());
        }
        Some(Moment::Height(height)) => height,
        Some(Moment::Time(time)) => first_at(node, time.end, latest)?
            .previous()
            .unwrap_or_default(),
    };
    if is_reversed || first > last.next() {
        let message = "the period ends before it begins";
        return Err(ApiError::bad_request(message, "swap `since` and `until`"));
    }
    Ok((first, last))
}

/// The lowest height whose block is not older than `time`.
fn first_at(node: &dyn Backend, time: u64, latest: Height) -> Result<Height, ReadError> {
    let (mut low, mut high, mut is_exact) = (1, latest.next().0, true);
    while low < high {
        let middle = low + (high - low) / 2;
        match node.light_block(&BlockName::Height(Height(middle))) {
            Ok(block) if block.header.time.0 >= time => high = middle,
            Ok(_) => (low, is_exact) = (middle + 1, true),
            Err(ReadError::Pruned { .. } | ReadError::Unknown(_)) => {
                (low, is_exact) = (middle + 1, false);
            }
            Err(error) => return Err(error),
        }
    }
    let earliest = Height(low);
    match is_exact {
        true => Ok(earliest),
        false => Err(ReadError::Pruned { earliest }),
    }
}

fn parse(text: &str) -> Result<Moment, ApiError> {
    let height = parse_number(text).ok().map(Height).map(Moment::Height);
    height.or_else(|| time(text.trim()).map(Moment::Time)).ok_or_else(|| {
        ApiError::bad_request(
            format!("{:?} is neither a height nor a time", shortened(text)),
            "write a time in UTC as 2026-03, 2026-03-31 or 2026-03-31T18:00, or add an offset such as +02:00",
        )
    })
}

fn time(text: &str) -> Option<Range<u64>> {
    let text = text.trim_end_matches("UTC").trim_end_matches(['Z', ' ']);
    let (local, ahead_ms) = match text.rfind(['+', '-']).filter(|at| *at > "2026-03-31".len()) {
        Some(at) => {
            let (local, offset) = text.split_at(at);
            let size = i64::try_from(utc(&format!("1970-01-01T{}:00", &offset[1..]))?).ok()?;
            (
                local.trim_end(),
                if offset.starts_with('-') { -size } else { size },
            )
        }
        None => (text, 0),
    };
    let (rest, length) = match local.len() {
        7 => ("-01T00:00:00", None),
        10 => ("T00:00:00", Some(DAY_MS)),
        16 => (":00", Some(MINUTE_MS)),
        19 => ("", Some(1000)),
        _ => ("", Some(1)),
    };
    let start = utc(&format!("{local}{rest}"))?;
    let days = || (28..=31).rfind(|day| utc(&format!("{local}-{day}T00:00:00")).is_some());
    let length = length.or_else(|| Some(days()? * DAY_MS))?;
    let start = start.saturating_add_signed(-ahead_ms);
    Some(start..start + length)
}

fn utc(text: &str) -> Option<u64> {
    let time = humantime::parse_rfc3339_weak(text).ok()?;
    u64::try_from(time.duration_since(UNIX_EPOCH).ok()?.as_millis()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_covers_all_of_its_last_unit() {
        const MARCH: u64 = 1_772_323_200_000;
        for (text, start, length) in [
            ("2026-03", MARCH, 31 * DAY_MS),
            ("2026-02", MARCH - 28 * DAY_MS, 28 * DAY_MS),
            ("2026-03-01", MARCH, DAY_MS),
            ("2026-03-01 00:01", MARCH + MINUTE_MS, MINUTE_MS),
            ("2026-03-01T02:00:00+02:00", MARCH, 1000),
            ("2026-02-28T23:30-00:30", MARCH, MINUTE_MS),
            ("2026-03-01 00:00:00.007 UTC", MARCH + 7, 1),
            ("2026-03-01T00:00:00.007Z", MARCH + 7, 1),
        ] {
            assert_eq!(time(text), Some(start..start + length), "{text}");
        }
        assert_eq!(parse("1,200").ok(), Some(Moment::Height(Height(1200))));
        for wrong in [
            "01/03/2026",
            "2026-02-30",
            "2026-13",
            "March",
            "",
            "2026-03-01T00:00+ä",
        ] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }
}
