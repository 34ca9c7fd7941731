//! Tells peers the configured public addresses of this node, or else some of its interfaces'.
//!
//! Peers look up no names that others give them. So this node resolves its own, again and again.

use super::{
    Task,
    attempts::{Resolved, Schedule},
};
use crate::{dns, host::HostAddresses, peer::split_identity};
use libp2p::Multiaddr;
use std::{collections::HashSet, io, time::Instant};

/// Peers drop an identify message of over 4 KiB, which the addresses of a large host would exceed.
const LISTEN_ADDRESSES_MAX: usize = 16;

/// One address of `advertise`.
pub(super) struct Advertised {
    address: Multiaddr,
    resolved: Vec<Multiaddr>,
    schedule: Schedule,
    /// Whether the last lookup failed.
    is_failing: bool,
}

impl Advertised {
    pub(super) fn new(address: &Multiaddr) -> Self {
        Self {
            address: split_identity(address.clone()).0,
            resolved: Vec::new(),
            schedule: Schedule::new(Instant::now()),
            is_failing: false,
        }
    }
}

impl Task {
    pub(super) fn resolve_advertised(&mut self, now: Instant) {
        for (index, own) in self.advertised.iter_mut().enumerate() {
            if own.schedule.begin(now) {
                let address = own.address.clone();
                self.dialing.lookups.push(Box::pin(async move {
                    Resolved::Advertised(index, dns::resolve_host(&address).await)
                }));
            }
        }
    }

    /// If a name cannot be resolved, its old addresses stay.
    pub(super) fn on_advertised_resolved(
        &mut self,
        index: usize,
        found: io::Result<Vec<Multiaddr>>,
    ) {
        let Some(own) = self.advertised.get_mut(index) else {
            return;
        };
        own.schedule.pause(self.dialing.backoff.slow());
        let found = found.and_then(|found| match found.is_empty() {
            true => Err(io::Error::other("it has no address of this IP version")),
            false => Ok(found),
        });
        let was_failing = std::mem::replace(&mut own.is_failing, found.is_err());
        match found {
            Ok(found) => own.resolved = found,
            Err(_) if was_failing => {}
            Err(error) => {
                tracing::warn!(address = %own.address, %error, "cannot resolve an advertised name");
            }
        }
        let resolved = self.advertised.iter().flat_map(|own| &own.resolved);
        self.advertise(resolved.cloned().collect());
    }

    /// Peers keep only a few addresses, so those of the interfaces would crowd out configured ones.
    pub(super) fn advertise_listeners(&mut self) {
        if !self.advertised.is_empty() || !self.dialing.discovers {
            return;
        }
        let listening: HashSet<_> = self.swarm.listeners().cloned().collect();
        self.must_rank_listeners = listening.len() > LISTEN_ADDRESSES_MAX;
        if !self.must_rank_listeners {
            self.advertise(listening);
        }
    }

    /// Ranking reads all addresses of the host, which is too slow to repeat for each new one.
    pub(super) fn advertise_best_listeners(&mut self) {
        if std::mem::take(&mut self.must_rank_listeners) {
            let listening: Vec<_> = self.swarm.listeners().cloned().collect();
            let ranked = HostAddresses::read().best_first(listening);
            self.advertise(ranked.into_iter().take(LISTEN_ADDRESSES_MAX).collect());
        }
    }

    fn advertise(&mut self, new: HashSet<Multiaddr>) {
        let old: HashSet<_> = self.swarm.external_addresses().cloned().collect();
        if new == old {
            return;
        }
        for address in old.difference(&new) {
            self.swarm.remove_external_address(address);
        }
        for address in new {
            self.swarm.add_external_address(address);
        }
        let peers: Vec<_> = self.swarm.connected_peers().copied().collect();
        self.swarm.behaviour_mut().identify.push(peers);
    }
}
