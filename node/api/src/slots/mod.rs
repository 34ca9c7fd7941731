//! Shares limited resources between clients: connections, waiting requests, event streams and memory for request bodies.
//!
//! Each resource is a [`SlotPool`] with a limit. A new client always gets a slot. When the pool is full, the oldest slot of the address
//! that has the most is evicted, so a client that opens very many loses its own. All clients on this machine share an address, and so do
//! those behind a proxy, unless it runs here and names them. Among them the oldest slot is evicted.

use axum::{extract::FromRequestParts, http::request::Parts};
use replica::fair_queue::FairQueue;
use std::{
    convert::Infallible,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::{Notify, oneshot, watch},
    time::{Instant, timeout},
};

/// How often a request that waits for memory tries again. Nothing signals that a slow body became old enough to be evicted.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The slots of one resource. A slot has a weight: 1, or the bytes of a body.
pub(super) struct SlotPool {
    weight_max: u64,
    slots: Mutex<FairQueue<IpAddr, SlotEntry>>,
    freed: Notify,
}

struct SlotEntry {
    since: Instant,
    requests: ActiveRequests,
    /// Dropping this tells the owner that its slot was evicted.
    _evict: oneshot::Sender<Infallible>,
}

/// A slot that a client has. Dropping it frees the slot.
pub(super) struct Slot {
    pool: Arc<SlotPool>,
    number: u64,
    requests: ActiveRequests,
    evicted: oneshot::Receiver<Infallible>,
}

/// Counts the requests in progress that use a slot. Idle slots are evicted first.
#[derive(Clone, Debug, Default)]
pub(super) struct ActiveRequests(Arc<AtomicUsize>);

/// Counts as one request in progress until it is dropped.
pub(super) struct ActiveRequest(ActiveRequests);

impl ActiveRequests {
    pub(super) fn begin(&self) -> ActiveRequest {
        self.0.fetch_add(1, Ordering::Relaxed);
        ActiveRequest(self.clone())
    }

    fn is_idle(&self) -> bool {
        self.0.load(Ordering::Relaxed) == 0
    }
}

impl Drop for ActiveRequest {
    fn drop(&mut self) {
        self.0.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl SlotPool {
    pub(super) fn new(weight_max: u64) -> Arc<Self> {
        Arc::new(Self {
            weight_max,
            slots: Mutex::default(),
            freed: Notify::new(),
        })
    }

    fn lock(&self) -> MutexGuard<'_, FairQueue<IpAddr, SlotEntry>> {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(
        self: &Arc<Self>,
        queue: &mut FairQueue<IpAddr, SlotEntry>,
        client: IpAddr,
        weight: u64,
    ) -> Slot {
        let (evict, evicted) = oneshot::channel();
        let requests = ActiveRequests::default();
        let occupied = SlotEntry {
            since: Instant::now(),
            requests: requests.clone(),
            _evict: evict,
        };
        Slot {
            pool: Arc::clone(self),
            number: queue.push(client, weight, occupied),
            requests,
            evicted,
        }
    }

    /// Returns a slot at once. If the pool is full, evicts a slot of the address that has the most: an idle one if possible.
    pub(super) fn acquire(self: &Arc<Self>, client: IpAddr) -> Slot {
        self.acquire_weight(client, 1)
    }

    /// Like [`Self::acquire`], and evicts as many slots as `weight` needs.
    pub(super) fn acquire_weight(self: &Arc<Self>, client: IpAddr, weight: u64) -> Slot {
        let mut queue = self.lock();
        // Evict before adding the new slot: it is idle, and could be evicted itself.
        while queue.weight() + weight > self.weight_max {
            let idle = queue.oldest_of_heaviest(|slot| slot.requests.is_idle());
            let Some(number) = idle.or_else(|| queue.oldest_of_heaviest(|_| true)) else {
                break;
            };
            queue.remove(number);
        }
        self.add(&mut queue, client, weight)
    }

    /// Evicts the oldest idle slot of the address that has the most.
    pub(super) fn evict_one(&self) {
        let mut queue = self.lock();
        if let Some(number) = queue.oldest_of_heaviest(|slot| slot.requests.is_idle()) {
            queue.remove(number);
        }
    }

    /// Reserves `weight`, evicting idle slots of the address that has the most if necessary. Such a slot can be evicted if it is older than
    /// `evict_after`, or at once for an address that would still have less. Slots with requests in progress stay.
    fn try_acquire(
        self: &Arc<Self>,
        client: IpAddr,
        weight: u64,
        evict_after: Duration,
    ) -> Option<Slot> {
        let mut queue = self.lock();
        while queue.weight() + weight > self.weight_max && !queue.is_empty() {
            let heaviest = queue.heaviest()?;
            let has_more = queue.weight_of(&heaviest) > queue.weight_of(&client) + weight;
            let can_evict = |slot: &SlotEntry| {
                let is_slow = slot.since.elapsed() >= evict_after;
                slot.requests.is_idle() && (is_slow || (heaviest != client && has_more))
            };
            let number = queue.oldest_of_heaviest(can_evict)?;
            queue.remove(number);
        }
        Some(self.add(&mut queue, client, weight))
    }

    /// Waits until `weight` is free or can be freed, and reserves it.
    pub(super) async fn acquire_when_free(
        self: &Arc<Self>,
        client: IpAddr,
        weight: u64,
        evict_after: Duration,
    ) -> Slot {
        loop {
            let freed = self.freed.notified();
            if let Some(slot) = self.try_acquire(client, weight, evict_after) {
                return slot;
            }
            let _ = timeout(RETRY_INTERVAL, freed).await;
        }
    }
}

impl Slot {
    pub(super) async fn evicted(&mut self) {
        let _ = (&mut self.evicted).await;
    }

    /// The requests in progress that use this slot.
    pub(super) const fn requests(&self) -> &ActiveRequests {
        &self.requests
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.pool.lock().remove(self.number);
        self.pool.freed.notify_waiters();
    }
}

/// Lets a handler tell the server what becomes of its connection.
#[derive(Clone, Debug, Default)]
pub(super) struct Connection(watch::Sender<Phase>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Requests,
    Stream,
    Closed,
}

impl Connection {
    /// From now on it has a slot among the streams, and none among the connections.
    pub(super) fn begin_stream(&self) {
        self.0.send_replace(Phase::Stream);
    }

    pub(super) fn close(&self) {
        self.0.send_replace(Phase::Closed);
    }

    pub(super) async fn closed(&self) {
        let _ = self
            .0
            .subscribe()
            .wait_for(|now| *now == Phase::Closed)
            .await;
    }

    /// Keeps the slot while it serves requests, and returns when it must be closed.
    pub(super) async fn hold(&self, mut slot: Slot) {
        let mut phase = self.0.subscribe();
        tokio::select! {
            () = slot.evicted() => return,
            _ = phase.wait_for(|now| *now != Phase::Requests) => {}
        }
        drop(slot);
        self.closed().await;
    }
}

#[derive(Clone, Debug)]
pub(super) struct Client {
    /// The address that its slots are counted by: see [`limit_address`].
    pub(super) address: IpAddr,
    pub(super) connection: Connection,
}

impl Client {
    /// Whether the client is on this machine. [`limit_address`] turns `::1` into `::`.
    pub(super) const fn is_local(&self) -> bool {
        self.address.is_loopback() || self.address.is_unspecified()
    }
}

impl Default for Client {
    fn default() -> Self {
        Self {
            address: Ipv4Addr::UNSPECIFIED.into(),
            connection: Connection::default(),
        }
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Client {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(parts.extensions.get().cloned().unwrap_or_default())
    }
}

/// The address that a client's slots are counted by. IPv6 addresses are cut to 64 bits, because a client usually controls a whole /64
/// network.
pub(super) fn limit_address(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(v6) => Ipv6Addr::from_bits(v6.to_bits() >> 64 << 64).into(),
        v4 @ IpAddr::V4(_) => v4,
    }
}

#[cfg(test)]
mod tests;
