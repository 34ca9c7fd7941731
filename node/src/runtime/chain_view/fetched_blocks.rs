//! Remembers the lowest block that peers have fetched lately, so that pruning can wait for them.

use crate::runtime::lock;
use ledger::units::Height;
use std::{
    sync::Mutex,
    time::{Duration, Instant},
};

/// A request counts for one to two such periods.
const PERIOD: Duration = Duration::from_secs(60);

/// The last two periods with requests, newest first: when each began, and its lowest height.
#[derive(Default)]
pub struct FetchedBlocks(Mutex<[Option<(Instant, Height)>; 2]>);

impl FetchedBlocks {
    pub fn record(&self, height: Height, now: Instant) {
        match &mut *lock(&self.0) {
            [Some((begun, lowest)), _] if now < *begun + PERIOD => *lowest = height.min(*lowest),
            [newest, before] => *before = newest.replace((now, height)),
        }
    }

    pub fn lowest(&self, now: Instant) -> Option<Height> {
        let periods = (*lock(&self.0)).into_iter().flatten();
        let recent = periods.filter(|(begun, _)| now < *begun + 2 * PERIOD);
        recent.map(|(_, lowest)| lowest).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_counts_for_a_period_at_least_and_then_ends() {
        let (fetched, begun) = (FetchedBlocks::default(), Instant::now());
        let at = |seconds| begun + Duration::from_secs(seconds);
        fetched.record(Height(90), at(0));
        fetched.record(Height(7), at(59));
        fetched.record(Height(95), at(61));
        assert_eq!(fetched.lowest(at(119)), Some(Height(7)));
        assert_eq!(fetched.lowest(at(120)), Some(Height(95)));
        assert_eq!(fetched.lowest(at(181)), None);
    }
}
