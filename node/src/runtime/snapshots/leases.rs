//! Keeps snapshots on disk while peers fetch them, although newer ones would replace them. Pure.
//!
//! A peer that fetches a part of a snapshot holds a *lease* on it. Each peer holds only one lease, on the snapshot that it asked for
//! last. So no peer can fill the disk, or take another's lease away. Leases expire by themselves.
//!
//! # Bounds
//! At most [`SNAPSHOTS_MAX`] leased snapshots are kept: those that were asked for last. A peer that fetches a snapshot sends many
//! requests a second. An attacker would have to send more, from as many identities. There are at most [`HOLDERS_MAX`] holders.

use snapshot::manifest::ManifestId;
use std::{
    collections::{BTreeSet, HashMap},
    hash::Hash,
    time::{Duration, Instant},
};

/// A lease expires this long after its holder's last request.
pub const LEASE: Duration = Duration::from_secs(60);
/// Leased snapshots that are kept in addition to the newest ones.
pub const SNAPSHOTS_MAX: usize = 8;
/// The maximum number of leases; more than a node has peers.
const HOLDERS_MAX: usize = 256;

#[derive(Debug)]
pub struct Leases<P> {
    /// The snapshot that each holder asked for last, and when.
    by_holder: HashMap<P, (ManifestId, Instant)>,
}

impl<P> Default for Leases<P> {
    fn default() -> Self {
        let by_holder = HashMap::new();
        Self { by_holder }
    }
}

impl<P: Clone + Eq + Hash> Leases<P> {
    /// Renews a holder's lease, or moves it to another snapshot.
    pub fn renew(&mut self, holder: P, snapshot: ManifestId, now: Instant) {
        self.by_holder
            .retain(|_, (_, asked_at)| now.duration_since(*asked_at) < LEASE);
        if self.by_holder.len() >= HOLDERS_MAX && !self.by_holder.contains_key(&holder) {
            let oldest = self
                .by_holder
                .iter()
                .min_by_key(|(_, (_, asked_at))| *asked_at);
            if let Some(oldest) = oldest.map(|(holder, _)| holder.clone()) {
                self.by_holder.remove(&oldest);
            }
        }
        self.by_holder.insert(holder, (snapshot, now));
    }

    pub fn snapshot_of(&self, holder: &P) -> Option<ManifestId> {
        self.by_holder.get(holder).map(|(snapshot, _)| *snapshot)
    }

    /// The time until the next lease expires. `None` if there are no leases.
    pub fn time_to_next_expiry(&self, now: Instant) -> Option<Duration> {
        let ages = self
            .by_holder
            .values()
            .map(|(_, asked_at)| now.duration_since(*asked_at));
        ages.filter_map(|age| LEASE.checked_sub(age).filter(|rest| !rest.is_zero()))
            .min()
    }

    pub fn leased(&self, now: Instant) -> BTreeSet<ManifestId> {
        let mut asked_at: Vec<(Instant, ManifestId)> = self
            .by_holder
            .values()
            .filter(|(_, asked_at)| now.duration_since(*asked_at) < LEASE)
            .map(|(snapshot, asked_at)| (*asked_at, *snapshot))
            .collect();
        asked_at.sort_by(|a, b| b.cmp(a));
        let mut leased = BTreeSet::new();
        for (_, snapshot) in asked_at {
            if leased.len() < SNAPSHOTS_MAX {
                leased.insert(snapshot);
            }
        }
        leased
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::hash::Hash;

    fn snapshot(n: u8) -> ManifestId {
        ManifestId(Hash([n; 32]))
    }

    fn at(begun: Instant, seconds: u64) -> Instant {
        begun + Duration::from_secs(seconds)
    }

    #[test]
    fn a_peer_that_asks_for_many_snapshots_does_not_end_others_leases() {
        let begun = Instant::now();
        let mut leases = Leases::default();
        leases.renew("joiner", snapshot(1), begun);
        for n in 2..200 {
            leases.renew("greedy", snapshot(n), at(begun, 1));
        }
        let leased = leases.leased(at(begun, 2));
        assert_eq!(leased, BTreeSet::from([snapshot(1), snapshot(199)]));
    }

    #[test]
    fn many_holders_lease_few_snapshots_and_an_active_one_keeps_its_own() {
        let begun = Instant::now();
        let mut leases = Leases::default();
        for second in 0..100u8 {
            let now = at(begun, u64::from(second));
            leases.renew(1_000, snapshot(200), now);
            leases.renew(u32::from(second), snapshot(second), now);
            let leased = leases.leased(now);
            assert!(leased.contains(&snapshot(200)), "after {second} s");
            assert!(
                leased.len() <= SNAPSHOTS_MAX,
                "after {second} s: {leased:?}"
            );
        }
        for name in 0..2_000 {
            leases.renew(name, snapshot(1), at(begun, 100));
        }
        assert_eq!(leases.by_holder.len(), HOLDERS_MAX);
    }

    #[test]
    fn a_lease_expires() {
        let begun = Instant::now();
        let mut leases = Leases::default();
        assert_eq!(leases.time_to_next_expiry(begun), None);
        leases.renew("joiner", snapshot(1), begun);
        leases.renew("another", snapshot(2), at(begun, 10));
        assert_eq!(leases.leased(at(begun, 59)).len(), 2);
        assert_eq!(
            leases.time_to_next_expiry(at(begun, 59)),
            Some(Duration::from_secs(1))
        );
        assert_eq!(leases.leased(at(begun, 60)).len(), 1);
        assert_eq!(
            leases.time_to_next_expiry(at(begun, 60)),
            Some(Duration::from_secs(10))
        );
        assert_eq!(leases.leased(at(begun, 70)).len(), 0);
        assert_eq!(leases.time_to_next_expiry(at(begun, 70)), None);
    }
}
