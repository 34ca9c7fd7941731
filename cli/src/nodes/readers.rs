//! Orders the nodes of a [`Selection`] for a read: the preferred one first, unless it is behind.
//!
//! A node that has just been resumed or cut off still says that it is synced, so only the heights
//! of the others show that it is behind. Another node takes its place only with a certified block,
//! or any remote could make itself the source of all answers.

use super::{LOCAL_TIMEOUT, Selection, choice::HEAD_START, probes::Probes};
use crate::failure::Result;
use client::{CATCH_UP_TIMEOUT, Client, ProbedNode, ProofChecker};
use ledger::units::Height;
use std::{
    cmp::Reverse,
    iter::once,
    time::{Duration, Instant},
};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

type Readers = Box<dyn Iterator<Item = Client>>;

impl Selection {
    /// The nodes that answer, in the order in which a read asks them. Slow ones come last, and are
    /// waited for only when their turn comes.
    ///
    /// # Errors
    /// As [`Self::best`].
    pub fn readers(&self) -> Result<Readers> {
        if let Some(node) = self.named_alone() {
            return Ok(Box::new(once(node.client()?)));
        }
        let (own, nodes) = (self.chain_to_check()?, self.by_preference());
        // An ideal node counts once the nodes of this machine before it have answered.
        let has_preferred = |probes: &Probes| {
            for (index, node) in nodes.iter().enumerate() {
                match probes.answers.get(&index) {
                    Some(Ok(one)) if self.is_ideal(one, own) => return true,
                    None if node.local().is_some() => return false,
                    _ => {}
                }
            }
            false
        };
        let mut probes = Probes::of(&nodes);
        probes.wait(|probes| {
            if has_preferred(probes) {
                HEAD_START
            } else {
                Duration::MAX
            }
        });
        let mut found = self.ranked(&probes, own)?;
        if let Some(newer) = self.newer_than_first(&found) {
            found[..=newer].rotate_right(1);
        }
        let chain = found[0].head.chain;
        let late = probes
            .into_late()
            .filter(move |one| one.head.chain == chain);
        Ok(Box::new(
            found.into_iter().chain(late).map(|one| one.client),
        ))
    }

    /// Like [`Self::readers`], but waits until the first one has this height.
    ///
    /// # Errors
    /// `behind` if none gets there within [`CATCH_UP_TIMEOUT`]. Otherwise as [`Self::best`].
    pub fn readers_at(&self, height: Height) -> Result<Readers> {
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        loop {
            let mut readers = self.readers()?;
            let newest = readers.next().ok_or_else(|| self.none_running())?;
            // The read has the error for a node that does not answer.
            let found = newest.status(LOCAL_TIMEOUT).map_or(height, |s| s.height);
            if found >= height {
                return Ok(Box::new(once(newest).chain(readers)));
            }
            if Instant::now() >= deadline {
                return Err(newest.behind(found, height).into());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// The position of the newest node, if the first one does not reach its height in a moment.
    fn newer_than_first(&self, found: &[ProbedNode]) -> Option<usize> {
        let first = found.first()?;
        let mut newer: Vec<_> = found.iter().enumerate().collect();
        newer.retain(|(_, other)| other.head.height > first.head.height);
        newer.sort_by_key(|(_, other)| Reverse(other.head.height));
        let (deadline, mut height) = (Instant::now() + HEAD_START, first.head.height);
        let highest = newer.first()?.1.head.height;
        while height < highest && Instant::now() < deadline {
            std::thread::sleep(POLL_INTERVAL);
            height = (first.client.status(LOCAL_TIMEOUT)).map_or(height, |status| status.height);
        }
        let is_certified = |other: &ProbedNode| {
            let checker = ProofChecker::new(self.dir.genesis().ok(), &other.client);
            !checker.has_trust() || checker.certified_root(other.head.height).is_some()
        };
        let mut newer = newer.into_iter();
        let newest = newer.find(|(_, other)| other.head.height > height && is_certified(other));
        newest.map(|(position, _)| position)
    }
}
