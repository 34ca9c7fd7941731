//! Sets of heights, as lists of ranges.

use crate::units::Height;
use std::ops::RangeInclusive;

pub type Heights = Vec<RangeInclusive<Height>>;

/// The same heights in as few ranges as possible, lowest first.
pub fn merged(ranges: impl IntoIterator<Item = RangeInclusive<Height>>) -> Heights {
    let mut sorted: Heights = ranges.into_iter().filter(|one| !one.is_empty()).collect();
    sorted.sort_by_key(|range| *range.start());
    let mut all = Heights::new();
    for range in sorted {
        match all.last_mut() {
            Some(last) if *range.start() <= last.end().next() => {
                *last = *last.start()..=*last.end().max(range.end());
            }
            _ => all.push(range),
        }
    }
    all
}

/// What is left of each range. Ranges that touch or overlap stay apart.
pub fn without(ranges: &[RangeInclusive<Height>], holes: &[RangeInclusive<Height>]) -> Heights {
    let (holes, mut left) = (merged(holes.iter().cloned()), Heights::new());
    for range in ranges {
        let mut rest = Some(*range.start());
        for hole in &holes {
            let Some(from) = rest.filter(|from| from <= hole.end()) else {
                continue;
            };
            let before = hole.start().previous();
            left.extend(before.map(|before| from..=before.min(*range.end())));
            rest = hole.end().0.checked_add(1).map(Height);
        }
        left.extend(rest.map(|from| from..=*range.end()));
    }
    left.retain(|range| !range.is_empty());
    left
}

/// The parts of each range that are also in `bounds`.
pub fn within(ranges: &[RangeInclusive<Height>], bounds: &[RangeInclusive<Height>]) -> Heights {
    without(ranges, &without(ranges, bounds))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(ends: &[(u64, u64)]) -> Heights {
        let range = |&(from, to): &(u64, u64)| Height(from)..=Height(to);
        ends.iter().map(range).collect()
    }

    #[test]
    fn ranges_are_merged_cut_and_limited() {
        let all = of(&[(20, 30), (1, 4), (9, 8), (5, 7), (22, 23)]);
        assert_eq!(merged(all), of(&[(1, 7), (20, 30)]));
        let (ranges, holes) = (
            of(&[(1, 10), (11, 20)]),
            of(&[(0, 1), (5, 6), (18, u64::MAX)]),
        );
        assert_eq!(without(&ranges, &holes), of(&[(2, 4), (7, 10), (11, 17)]));
        assert_eq!(within(&ranges, &holes), of(&[(1, 1), (5, 6), (18, 20)]));
    }
}
