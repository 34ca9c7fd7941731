//! Limits the work that peers' requests cause. Validators have their own budget, so they never wait for other peers.

use super::budget::Budget;
use crate::runtime::{chain_view::ChainView, lock};
use p2p::{Network, Peer, Request};
use std::{
    collections::HashMap,
    hash::Hash,
    net::IpAddr,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use tokio::sync::{Semaphore, SemaphorePermit};

/// Requests of each class that are answered at the same time.
const AT_ONCE_MAX: usize = 32;
/// What the answers to all validators, and to all other peers, may cost in a second. For the other peers it is a quarter of a core, which
/// gives a new node 5,000 blocks a second.
const VALIDATORS_CPU_PER_SECOND: Duration = Duration::from_millis(500);
const NON_VALIDATORS_CPU_PER_SECOND: Duration = Duration::from_millis(250);
/// A request that would wait longer than this is refused. Its sender asks another peer.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// How long a peer counts as joining after its last request for a chunk, and how many do at once.
const JOINING_FOR: Duration = Duration::from_secs(30);
const JOINING_MAX: usize = 4;

/// Requests that share a budget. `P` is who pays for a request.
struct Class<P> {
    permits: Arc<Semaphore>,
    budget: Mutex<Budget<P>>,
}

impl<P: Copy + Eq + Hash> Class<P> {
    fn new(per_second: Duration) -> Self {
        Self {
            permits: Arc::new(Semaphore::new(AT_ONCE_MAX)),
            budget: Mutex::new(Budget::new(per_second)),
        }
    }
}

/// The permission to answer one request. Only [`RequestLimiter::wait`] creates it.
pub struct RequestPermit {
    slots: Arc<Semaphore>,
    /// Whether the peer has just fetched a snapshot. It gets the blocks after it even while the
    /// links are saturated.
    pub is_for_joining: bool,
}

impl RequestPermit {
    /// Hold it while the answer takes work, but not while it waits for the uplink.
    pub async fn slot(&self) -> Option<SemaphorePermit<'_>> {
        self.slots.acquire().await.ok()
    }
}

/// Gives each request its turn.
pub struct RequestLimiter {
    validators: Class<Peer>,
    /// By address: anybody can create any number of keys.
    others: Class<IpAddr>,
    /// When each peer has last asked for a chunk.
    joining: Mutex<HashMap<Peer, Instant>>,
}

/// The cost of an answer, measured with blocks and chunks of usual size.
fn cost(request: &Request) -> Duration {
    match request {
        Request::Blocks { max, .. } => Duration::from_micros(500 + 50 * u64::from(*max)),
        Request::Bodies { ids } => Duration::from_micros(500 + 3 * ids.len() as u64),
        Request::Approvals(all) => Duration::from_micros(300 + 2 * all.len() as u64),
        Request::Certificates(all) => Duration::from_micros(300 + all.len() as u64),
        Request::Chunk { .. } => Duration::from_micros(400),
        Request::Records | Request::File { .. } => Duration::from_millis(2),
        // Up to 2 MB of ids, copied on the replica's thread.
        Request::Proposal { .. } => Duration::from_millis(5),
        Request::Status
        | Request::Absence
        | Request::Clock
        | Request::Manifest { .. }
        | Request::Root { .. }
        | Request::Light { .. } => Duration::from_micros(200),
    }
}

impl RequestLimiter {
    pub fn new() -> Self {
        Self {
            validators: Class::new(VALIDATORS_CPU_PER_SECOND),
            others: Class::new(NON_VALIDATORS_CPU_PER_SECOND),
            joining: Mutex::default(),
        }
    }

    /// Waits for a peer's turn. `None` if that would take too long: then the request is refused.
    pub async fn wait(
        &self,
        chain: &ChainView,
        network: &Network,
        peer: Peer,
        request: &Request,
    ) -> Option<RequestPermit> {
        let cost = cost(request);
        let permit = match chain.is_validator(&network.key_of(peer)) {
            true => self.validators.wait(peer, cost).await,
            false => self.others.wait(network.address_of(peer), cost).await,
        };
        Some(RequestPermit {
            slots: permit?,
            is_for_joining: self.is_joining(peer, request),
        })
    }

    fn is_joining(&self, peer: Peer, request: &Request) -> bool {
        let mut joining = lock(&self.joining);
        joining.retain(|_, at| at.elapsed() < JOINING_FOR);
        let has_room = joining.len() < JOINING_MAX || joining.contains_key(&peer);
        if has_room && matches!(request, Request::Chunk { .. }) {
            joining.insert(peer, Instant::now());
        }
        joining.contains_key(&peer)
    }
}

impl<P: Copy + Eq + Hash> Class<P> {
    async fn wait(&self, payer: P, cost: Duration) -> Option<Arc<Semaphore>> {
        let deadline = Instant::now() + WAIT_MAX;
        loop {
            let now = Instant::now();
            let spent = {
                let mut budget = lock(&self.budget);
                budget.spend(payer, cost, now)
            };
            match spent {
                Ok(()) => break,
                Err(wait) if now + wait <= deadline => tokio::time::sleep(wait).await,
                Err(_) => return None,
            }
        }
        Some(Arc::clone(&self.permits))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::{hash::TxId, keys::SecretKey, units::Height};

    fn peer(seed: u8) -> Peer {
        Peer::from_public_key(&SecretKey::from_seed([seed; 32]).public_key()).unwrap()
    }

    /// Ten peers send the most expensive requests as often as they can. Their answers must not exceed the budget, and a peer with modest
    /// requests must be answered beside them.
    #[test]
    fn expensive_requests_stay_within_their_budget() {
        let blocks = Request::Blocks {
            from: Height(1),
            max: p2p::BLOCKS_ASKED_MAX,
        };
        let bodies = Request::Bodies {
            ids: vec![TxId([1; 32]); p2p::BODIES_ASKED_MAX],
        };
        let (class, start) = (Class::new(NON_VALIDATORS_CPU_PER_SECOND), Instant::now());
        let mut budget = class.budget.lock().unwrap();
        let mut spent = Duration::ZERO;
        let greedy: Vec<Peer> = (1..=10).map(peer).collect();
        for step in 0..10_000 {
            let now = start + Duration::from_millis(1) * step;
            for (index, &sender) in greedy.iter().enumerate() {
                let cost = cost(if index % 2 == 0 { &bodies } else { &blocks });
                if budget.spend(sender, cost, now).is_ok() {
                    spent += cost;
                }
            }
            if step % 1000 == 0 {
                let status = cost(&Request::Status);
                assert_eq!(budget.spend(peer(11), status, now), Ok(()), "{step}");
            }
        }
        assert!(
            spent <= NON_VALIDATORS_CPU_PER_SECOND * 14,
            "{spent:?} in ten seconds"
        );
        assert!(
            spent >= NON_VALIDATORS_CPU_PER_SECOND * 7,
            "{spent:?} in ten seconds"
        );
    }
}
