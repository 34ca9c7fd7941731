//! Counts the heights at which no vote of a validator has arrived, after waiting for late ones.

use crate::replica::filter::HEIGHTS_BEHIND_MAX;
use ledger::{hash::Address, units::Height, validators::ValidatorSet};
use std::{
    collections::{BTreeMap, VecDeque},
    time::Instant,
};

/// A final block, and the validators whose vote for it may still arrive.
struct AwaitedVotes {
    height: Height,
    silent: Vec<Address>,
    until: Instant,
}

#[derive(Default)]
pub struct MissedVotes {
    /// Oldest first, and only those heights whose votes the network still lets through.
    awaited: VecDeque<AwaitedVotes>,
    totals: BTreeMap<Address, u64>,
}

impl MissedVotes {
    /// Drops the counts of former validators, so that the number of metrics stays bounded.
    pub fn set_validators(&mut self, validators: &ValidatorSet) {
        let total = |address| self.totals.get(&address).copied().unwrap_or_default();
        let addresses = validators.iter().map(|validator| validator.address);
        self.totals = addresses.map(|address| (address, total(address))).collect();
    }

    pub fn await_votes(&mut self, height: Height, silent: Vec<Address>, until: Instant) {
        self.awaited.push_back(AwaitedVotes {
            height,
            silent,
            until,
        });
        self.count_while(|oldest| oldest.height.after(HEIGHTS_BEHIND_MAX) <= height);
    }

    pub fn record_vote(&mut self, validator: &Address, height: Height) {
        let found = self.awaited.binary_search_by_key(&height, |a| a.height);
        if let Some(awaited) = found.ok().and_then(|at| self.awaited.get_mut(at)) {
            awaited.silent.retain(|silent| silent != validator);
        }
    }

    /// Blames nobody for the awaited votes, because this node may have missed them itself.
    pub fn forget_awaited(&mut self) {
        self.awaited.clear();
    }

    pub fn count_overdue(&mut self, now: Instant) {
        self.count_while(|oldest| oldest.until <= now);
    }

    fn count_while(&mut self, is_over: impl Fn(&AwaitedVotes) -> bool) {
        let over = self.awaited.iter().take_while(|a| is_over(a)).count();
        for address in self.awaited.drain(..over).flat_map(|a| a.silent) {
            self.totals.entry(address).and_modify(|total| *total += 1);
        }
    }

    pub fn totals(&self) -> BTreeMap<Address, u64> {
        self.totals.clone()
    }
}
