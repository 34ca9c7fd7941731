//! Orders the nodes of a [`Selection`] for a read: the preferred one first, unless it is behind.
//!
//! A node that has just been resumed or cut off still says that it is synced, so only the heights
//! of the others show that it is behind. Another node takes its place only with a certified block,
//! or any remote could make itself the source of all answers.

use super::{
    LOCAL_TIMEOUT, Selection, chain_of,
    choice::{HEAD_START, NodeProbe},
};
use crate::{failure::Result, testnet::Testnet};
use client::{CATCH_UP_TIMEOUT, Client, ProofChecker, Readiness};
use ledger::{hash::ChainId, units::Height};
use std::{
    cmp::Reverse,
    collections::BTreeMap,
    sync::mpsc::Receiver,
    time::{Duration, Instant},
};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

type Probes = Receiver<(usize, Result<NodeProbe>)>;

impl Selection {
    /// The nodes that answer, in the order in which a read asks them. Slow ones come last, and are
    /// waited for only when their turn comes. A node that the user named alone is not probed.
    ///
    /// # Errors
    /// As [`Self::best`].
    pub fn readers(&self) -> Result<Box<dyn Iterator<Item = Client>>> {
        if let ([node], true) = (self.nodes.as_slice(), self.is_given) {
            return Ok(Box::new(std::iter::once(node.client()?)));
        }
        let (mut found, late) = self.probe()?;
        self.prefer_largest_group(&mut found, |probe| probe.client.name());
        found.sort_by_key(|probe| probe.readiness);
        if let Some(newer) = self.newer_than_first(&found) {
            found[..=newer].rotate_right(1);
        }
        let chain = found.first().map(|probe| probe.chain);
        let late = late.into_iter().filter_map(|(_, probe)| probe.ok());
        let late = late.filter(move |probe| Some(probe.chain) == chain);
        Ok(Box::new(found.into_iter().chain(late).map(|p| p.client)))
    }

    /// Waits until a node has this height.
    ///
    /// # Errors
    /// `behind` if none gets there within [`CATCH_UP_TIMEOUT`]. Otherwise as [`Self::best`].
    pub fn wait_for(&self, height: Height) -> Result {
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        loop {
            let Some(newest) = self.readers()?.next() else {
                return Err(self.none_running());
            };
            // The read has the error for a node that does not answer.
            let found = newest.status(LOCAL_TIMEOUT).map_or(height, |s| s.height);
            if found >= height {
                return Ok(());
            }
            if Instant::now() >= deadline {
                return Err(newest.behind(found, height).into());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Asks all at once. Returns those that have answered in time, at least one, and the rest.
    fn probe(&self) -> Result<(Vec<NodeProbe>, Probes)> {
        let own = self.has_remotes().then(|| chain_of(&self.dir));
        let own = own.transpose()?;
        let answers = self.start_probes();
        let (started, mut probes) = (Instant::now(), BTreeMap::new());
        loop {
            let limit = match self.has_preferred(&probes, own) {
                true => HEAD_START.saturating_sub(started.elapsed()),
                false => Duration::MAX,
            };
            let Ok((index, probe)) = answers.recv_timeout(limit) else {
                break;
            };
            probes.insert(index, probe);
        }
        let probes: Vec<_> = probes.into_values().collect();
        let found: Vec<NodeProbe> = match own {
            Some(own) => (self.of_one_chain(own, &probes)?.into_iter().cloned()).collect(),
            None => probes.into_iter().flatten().collect(),
        };
        match found.is_empty() {
            true => Err(self.none_running()),
            false => Ok((found, answers)),
        }
    }

    /// Whether a synced node has answered, and so have the nodes of this machine before it. `own`
    /// is `None` if there are no remotes, whose chain would have to be checked.
    fn has_preferred(
        &self,
        probes: &BTreeMap<usize, Result<NodeProbe>>,
        own: Option<Option<ChainId>>,
    ) -> bool {
        let is_good = |probe: &NodeProbe| {
            probe.readiness == Readiness::Synced && own.is_none_or(|own| own == Some(probe.chain))
        };
        let mut nodes = self.nodes.iter().enumerate();
        let verdict = nodes.find_map(|(index, node)| match probes.get(&index) {
            Some(probe) => probe.as_ref().is_ok_and(is_good).then_some(true),
            None => node.member().map(|_| false),
        });
        verdict.unwrap_or(false)
    }

    /// The position of the newest node, if the first one does not reach its height in a moment.
    fn newer_than_first(&self, found: &[NodeProbe]) -> Option<usize> {
        let first = found.first()?;
        let mut newer: Vec<_> = found.iter().enumerate().collect();
        newer.retain(|(_, other)| other.height > first.height);
        newer.sort_by_key(|(_, other)| Reverse(other.height));
        let (deadline, mut height) = (Instant::now() + HEAD_START, first.height);
        let highest = newer.first()?.1.height;
        while height < highest && Instant::now() < deadline {
            std::thread::sleep(POLL_INTERVAL);
            height = (first.client.status(LOCAL_TIMEOUT)).map_or(height, |status| status.height);
        }
        let is_certified = |other: &NodeProbe| {
            let checker = ProofChecker::new(Testnet::at(&self.dir).genesis().ok(), &other.client);
            !checker.has_trust() || checker.certified_root(other.height).is_some()
        };
        let mut newer = newer.into_iter();
        let newest = newer.find(|(_, other)| other.height > height && is_certified(other));
        newest.map(|(position, _)| position)
    }
}
