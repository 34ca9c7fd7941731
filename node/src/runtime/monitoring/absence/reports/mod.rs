//! Combines what validators report about absent validators. It takes the time as an argument, and
//! does no I/O.
//!
//! # Trust
//!
//! A report counts only if it comes from the validator itself, whose key the connection proves. A
//! claim counts only if validators with more than a third of the power make it, so that at least
//! one of them is correct. Behind sentries, a follower never hears from so many. It then believes
//! what its [witnesses](super::SentryRole) agree on.

#[cfg(test)]
mod tests;

use ledger::{
    hash::{Address, ValidatorSetHash},
    units::{Height, Power, TimestampMs},
    validators::ValidatorSet,
};
use serde::{Deserialize, Serialize};
use std::{
    cmp::Reverse,
    collections::{BTreeSet, HashMap},
    time::{Duration, Instant},
};

/// The maximum size of an encoded report: 256 validators of 57 bytes, and a hash.
pub const REPORT_BYTES_MAX: usize = 15 << 10;
/// How long a report counts. Validators send one every two seconds.
pub const VALID_FOR: Duration = Duration::from_secs(4);

/// The absent ones among a set of validators.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbsenceReport {
    pub validators: ValidatorSetHash,
    pub absent: Vec<Absentee>,
}

impl AbsenceReport {
    pub fn addresses(&self) -> BTreeSet<Address> {
        self.absent.iter().map(|one| one.address).collect()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Absentee {
    pub address: Address,
    pub last_vote_height: Option<Height>,
    pub since_height: Height,
    pub since: TimestampMs,
}

/// The last report of each validator or sentry, and when it arrived.
#[derive(Default)]
pub struct Reports(HashMap<Address, (Instant, AbsenceReport)>);

impl Reports {
    /// Stores a validator's answer. `None` means that it does not know.
    pub fn record(&mut self, reporter: Address, report: Option<AbsenceReport>, now: Instant) {
        match report {
            Some(report) => self.0.insert(reporter, (now, report)),
            None => self.0.remove(&reporter),
        };
    }

    /// Who is absent, if the reports decide this for each of the validators.
    pub fn combine(&mut self, validators: &ValidatorSet, now: Instant) -> Option<Vec<Absentee>> {
        self.0.retain(|_, (at, _)| now < *at + VALID_FOR);
        let hash = validators.hash();
        let mut reporting = 0;
        let mut claims: HashMap<Address, HashMap<Address, (Absentee, Power)>> = HashMap::new();
        for reporter in validators.iter() {
            let report = self.0.get(&reporter.address).map(|(_, report)| report);
            let Some(report) = report.filter(|report| report.validators == hash) else {
                continue;
            };
            reporting += reporter.power.0;
            for absentee in &report.absent {
                let about = claims.entry(absentee.address).or_default();
                about.insert(reporter.address, (*absentee, reporter.power));
            }
        }
        let mut absent = Vec::new();
        for validator in validators.iter() {
            let claims = claims.remove(&validator.address).unwrap_or_default();
            let claims: Vec<_> = claims.into_values().collect();
            let claiming: u64 = claims.iter().map(|(_, power)| power.0).sum();
            match backed_absentee(validator.address, &claims, validators) {
                Some(absentee) => absent.push(absentee),
                None if validators.has_correct_validator(Power(reporting - claiming)) => {}
                None => return None,
            }
        }
        Some(absent)
    }

    /// Who is absent, if some of these peers report it and none disagrees. Call this after
    /// [`Self::combine`], which drops the old reports.
    pub fn agreed_by(&self, peers: &[Address], validators: &ValidatorSet) -> Option<Vec<Absentee>> {
        let hash = validators.hash();
        let reports = peers.iter().filter_map(|peer| Some(&self.0.get(peer)?.1));
        let mut reports = reports.filter(|report| report.validators == hash);
        let first = reports.next()?;
        let absent = first.addresses();
        let mut listed = first.absent.clone();
        // A repeated entry would raise its alarm twice.
        listed.sort_by_key(|one| one.address);
        listed.dedup_by_key(|one| one.address);
        reports
            .all(|other| other.addresses() == absent)
            .then_some(listed)
    }
}

/// What the claims about a validator prove: faulty reporters cannot make its absence look older,
/// or its last vote newer. `None` if they have too little power.
fn backed_absentee(
    address: Address,
    claims: &[(Absentee, Power)],
    validators: &ValidatorSet,
) -> Option<Absentee> {
    Some(Absentee {
        address,
        last_vote_height: lowest_backed(claims, validators, |a| Reverse(a.last_vote_height))?.0,
        since_height: lowest_backed(claims, validators, |a| a.since_height)?,
        since: lowest_backed(claims, validators, |a| a.since)?,
    })
}

/// The lowest value that is not below the claim of every correct reporter.
fn lowest_backed<T: Ord>(
    claims: &[(Absentee, Power)],
    validators: &ValidatorSet,
    value: impl Fn(&Absentee) -> T,
) -> Option<T> {
    let mut values: Vec<_> = claims.iter().map(|(a, p)| (value(a), *p)).collect();
    values.sort();
    let mut sum = 0;
    values.into_iter().find_map(|(value, power)| {
        sum += power.0;
        validators
            .has_correct_validator(Power(sum))
            .then_some(value)
    })
}
