//! Stays connected to the configured peers, and to those that a configured `/dnsaddr` lists.
//!
//! No address is given up, because what answers there can change:
//! - An address that leads to this node may be a load balancer, or a name of several hosts.
//! - Another key than the configured one may be a replaced key. That peer is connected like any
//!   stranger, so the network heals. It gets no reserved connection, and the log says what to edit.

use super::{
    Task,
    attempts::{Purpose, Resolved, Schedule, random},
};
use crate::{
    address_book::Backoff,
    config::Config,
    dns,
    handshake_limiter::ReservedFor,
    peer::{ip, split_identity},
};
use libp2p::{
    Multiaddr, PeerId,
    swarm::{DialError, dial_opts::DialOpts},
};
use std::{
    collections::{BTreeMap, HashSet},
    io,
    net::SocketAddr,
    time::{Duration, Instant},
};

/// After this many failed dials, a peer is also dialled at the addresses that others know.
const MOVED_AFTER_ATTEMPTS: u32 = 2;
/// The connections that this node opens at once. With more, the handshakes of a large network time
/// out. A dial counts only for a while, so that dead hosts do not hold up the others.
const OPENING_MAX: usize = 2;
const OPENING_FOR_MAX: Duration = Duration::from_secs(2);
/// Up to this many addresses are all dialled at once.
const FEW_TARGETS: usize = 16;

/// An address to stay connected to.
struct Target {
    address: Multiaddr,
    /// The peer id at the end of the configured address.
    named: Option<PeerId>,
    /// The peer that answered last, unless it was the named one.
    answered: Option<PeerId>,
    /// The index of the `/dnsaddr` that lists it.
    list: Option<usize>,
    dialled_at: Instant,
    schedule: Schedule,
}

impl Target {
    fn peers(&self) -> impl Iterator<Item = PeerId> {
        self.named.into_iter().chain(self.answered)
    }

    /// False during a dial, which a second one would disturb. Also false on loopback, where the copy
    /// of a testnet would find the original.
    fn may_have_moved(&self) -> bool {
        self.schedule.attempts >= MOVED_AFTER_ATTEMPTS
            && self.schedule.next_try.is_some()
            && !ip(&self.address).is_some_and(|ip| ip.is_loopback())
    }

    /// Records who answered, and warns once of each key that is not the configured one.
    fn on_answer(&mut self, peer: PeerId) {
        let other = (self.named != Some(peer)).then_some(peer);
        if let Some(named) = self.named
            && other.is_some()
            && other != self.answered
        {
            tracing::warn!(
                address = %self.address, configured = %named, obtained = %peer,
                "a configured peer has an unexpected peer id, and is treated as an unknown peer. \
                 If its key was replaced, change or remove `/p2p/ID` in its address"
            );
        }
        self.answered = other;
    }
}

/// A configured `/dnsaddr`.
struct List {
    address: Multiaddr,
    schedule: Schedule,
    /// Whether the last lookup failed.
    is_failing: bool,
}

pub(super) struct Configured {
    /// No number is used twice, so a late result for a removed target finds nothing.
    targets: BTreeMap<usize, Target>,
    next_number: usize,
    lists: Vec<List>,
    name_servers: Vec<SocketAddr>,
    local: PeerId,
}

impl Configured {
    pub(super) fn new(config: &Config, local: PeerId, now: Instant) -> Self {
        let mut configured = Self {
            targets: BTreeMap::new(),
            next_number: 0,
            lists: Vec::new(),
            name_servers: config.name_servers.clone(),
            local,
        };
        for address in config.peers.iter().cloned() {
            match dns::is_dnsaddr(&address) {
                true => configured.lists.push(List {
                    address,
                    schedule: Schedule::new(now),
                    is_failing: false,
                }),
                false => configured.add(address, None, now),
            }
        }
        configured
    }

    fn add(&mut self, address: Multiaddr, list: Option<usize>, now: Instant) {
        let (address, named) = split_identity(address);
        let is_same = |known: &Target| known.address == address && known.named == named;
        if named == Some(self.local) || self.targets.values().any(is_same) {
            return;
        }
        let target = Target {
            address,
            named,
            answered: None,
            list,
            dialled_at: now,
            schedule: Schedule::new(now),
        };
        self.targets.insert(self.next_number, target);
        self.next_number += 1;
    }

    /// The peers that the configuration vouches for.
    pub(super) fn peers(&self) -> impl Iterator<Item = PeerId> {
        let targets = self.targets.values();
        targets.filter_map(|target| target.named.or(target.answered))
    }

    /// Whether the peer is expected at a configured address, and so is dialled from here.
    pub(super) fn dials(&self, peer: &PeerId) -> bool {
        let mut targets = self.targets.values().filter(|one| !one.may_have_moved());
        targets.any(|target| target.answered.or(target.named) == Some(*peer))
    }

    fn schedules_of(&mut self, peer: PeerId) -> impl Iterator<Item = &mut Schedule> {
        let targets = self.targets.values_mut();
        let theirs = targets.filter(move |target| target.peers().any(|known| known == peer));
        theirs.map(|target| &mut target.schedule)
    }

    pub(super) fn on_connected(&mut self, peer: PeerId) {
        for schedule in self.schedules_of(peer) {
            schedule.attempts = 0;
        }
    }

    /// Makes the next dial of each address due now.
    pub(super) fn reset_backoff(&mut self, now: Instant) {
        for target in self.targets.values_mut() {
            target.schedule.attempts = 0;
            target.schedule.next_try = target.schedule.next_try.map(|_| now);
        }
    }

    /// The peer is soon dialled again.
    pub(super) fn on_disconnected(&mut self, peer: PeerId, backoff: Backoff, now: Instant) {
        for schedule in self.schedules_of(peer) {
            let soon = now + backoff.pause(schedule.attempts, random());
            schedule.next_try = schedule.next_try.map(|next| next.min(soon));
        }
    }
}

impl Task {
    /// Looks up the lists and the unconnected targets that are due.
    pub(super) fn resolve_configured(&mut self, now: Instant) {
        let mut dialled: HashSet<PeerId> = self.dialing.discovered_dials().collect();
        let (configured, lookups) = (&mut self.dialing.configured, &self.dialing.lookups);
        for (index, list) in configured.lists.iter_mut().enumerate() {
            if list.schedule.begin(now) {
                let (address, servers) = (list.address.clone(), configured.name_servers.clone());
                lookups.push(Box::pin(async move {
                    Resolved::List(index, dns::resolve_dnsaddr(&address, &servers).await)
                }));
            }
        }
        let targets = &mut configured.targets;
        let busy = targets.values().filter(|t| t.schedule.next_try.is_none());
        let is_recent = |at| now < at + OPENING_FOR_MAX;
        let opening =
            busy.clone().filter(|t| is_recent(t.dialled_at)).count() + self.connections.opening();
        let mut room = if targets.len() <= FEW_TARGETS {
            FEW_TARGETS
        } else {
            OPENING_MAX.saturating_sub(opening)
        };
        dialled.extend(busy.flat_map(Target::peers));
        // Each node begins with the peers after its own id, so two rarely dial each other at once.
        let mut due = Vec::from_iter(targets.iter_mut().filter(|(_, target)| {
            target.schedule.is_due(now)
                && !target.peers().any(|peer| self.connections.contains(&peer))
        }));
        let local = Some(self.local);
        due.sort_by_key(|(_, target)| {
            (target.schedule.attempts, target.named < local, target.named)
        });
        for (&number, target) in due {
            // A peer may be configured with several addresses. A second connection would look as if
            // the peer had lost the first.
            let is_taken = |peer| dialled.contains(&peer);
            let is_shut_out = |peer: PeerId| !self.shared.admission.may_dial(&peer);
            let is_removed = target.named.is_some() && target.peers().all(is_shut_out);
            if room == 0 || target.peers().any(is_taken) || is_removed {
                continue;
            }
            room -= 1;
            target.dialled_at = now;
            target.schedule.begin(now);
            dialled.extend(target.peers());
            let address = target.address.clone();
            lookups.push(Box::pin(async move {
                Resolved::Target(number, dns::resolve_host(&address).await)
            }));
        }
    }

    /// Replaces the targets of a list. If it cannot be read, the old ones stay.
    pub(super) fn on_list_resolved(&mut self, index: usize, found: io::Result<Vec<Multiaddr>>) {
        let backoff = self.backoff_unless_alone();
        let configured = &mut self.dialing.configured;
        let Some(list) = configured.lists.get_mut(index) else {
            return;
        };
        list.schedule.pause(backoff);
        let was_failing = std::mem::replace(&mut list.is_failing, found.is_err());
        let found = match found {
            Ok(found) => found,
            Err(_) if was_failing => return,
            Err(error) => {
                tracing::warn!(address = %list.address, %error, "cannot look up configured peers");
                return;
            }
        };
        let listed: Vec<_> = found.iter().cloned().map(split_identity).collect();
        let handshakes = &self.swarm.behaviour().incoming.handshakes;
        configured.targets.retain(|number, target| {
            let stays = target.list != Some(index)
                || listed.contains(&(target.address.clone(), target.named));
            if !stays {
                handshakes.release(ReservedFor::Configured(*number));
            }
            stays
        });
        for address in found {
            configured.add(address, Some(index), Instant::now());
        }
        self.reserve_places();
    }

    /// Dials a target whose address was resolved.
    pub(super) fn on_target_resolved(&mut self, number: usize, found: io::Result<Vec<Multiaddr>>) {
        let Some(target) = self.dialing.configured.targets.get_mut(&number) else {
            return;
        };
        let addresses = found.unwrap_or_else(|error| {
            tracing::debug!(address = %target.address, %error, "cannot resolve the name of a peer");
            Vec::new()
        });
        // Without a peer id, libp2p can dial only one address at a time.
        let turn = target.schedule.attempts as usize % addresses.len().max(1);
        let Some(one) = addresses.get(turn).cloned() else {
            target.schedule.pause(self.dialing.backoff);
            return;
        };
        let handshakes = &self.swarm.behaviour().incoming.handshakes;
        handshakes.reserve(ReservedFor::Configured(number), &addresses);
        // Use a new local port for each dial. With the listener's port, two nodes that dial each
        // other at the same moment would share one socket, and a lost connection could not be
        // restored for a minute.
        let options = match target.named.filter(|_| target.answered.is_none()) {
            Some(peer) => DialOpts::peer_id(peer)
                .addresses(addresses)
                .allocate_new_port()
                .build(),
            None => DialOpts::unknown_peer_id()
                .address(one)
                .allocate_new_port()
                .build(),
        };
        self.dial(options, Purpose::Configured(number));
    }

    pub(super) fn on_target_reached(&mut self, number: usize, peer: PeerId) {
        if let Some(target) = self.dialing.configured.targets.get_mut(&number) {
            // The next attempt is due when the connection is lost.
            target.schedule.pause(self.dialing.backoff);
            target.on_answer(peer);
        }
        self.reserve_places();
    }

    pub(super) fn on_target_failed(&mut self, number: usize, error: &DialError) {
        let after_self = self.backoff_unless_alone();
        let Some(target) = self.dialing.configured.targets.get_mut(&number) else {
            return;
        };
        let mut backoff = self.dialing.backoff;
        match error {
            DialError::LocalPeerId { .. } => backoff = after_self,
            DialError::WrongPeerId { obtained, .. } if *obtained == self.local => {
                backoff = after_self;
            }
            DialError::WrongPeerId { obtained, .. } => target.on_answer(*obtained),
            // The peer is already connected or being dialled.
            DialError::DialPeerConditionFalse(_) => {}
            _ => {
                tracing::debug!(address = %target.address, %error, "cannot reach a configured peer")
            }
        }
        target.schedule.pause(backoff);
    }

    /// The backoff for what rarely changes. A node without peers cannot afford long pauses.
    fn backoff_unless_alone(&self) -> Backoff {
        match self.connections.listening().next() {
            Some(_) => self.dialing.backoff.slow(),
            None => self.dialing.backoff,
        }
    }
}
