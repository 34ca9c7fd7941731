//! What earlier requests have shown about each peer.

use ledger::keys::PublicKey;
use std::{collections::BTreeMap, time::Duration};

/// Peers that are remembered: more than can be connected.
const PEERS_MAX: usize = 1024;
/// How long a peer rests after a failure. Each further failure in a row doubles it.
const REST_FIRST: Duration = Duration::from_millis(1400);
const REST_MAX: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchVerdict {
    Complete,
    /// The answer helped, and the peer should be asked for the rest.
    Partial,
    /// The replica checks the answer, and ends the fetch if it is valid.
    Unchecked,
    /// The peer does not have the data, which is no fault.
    Missing,
    /// The peer did not send what it should have.
    Failed,
    /// No honest peer sends this answer.
    Invalid,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Reputation {
    pub has_lied: bool,
    pub failures: u32,
    pub rests_until: Duration,
    /// The number of the last request to the peer, so that peers can take turns.
    pub last_request: u64,
}

#[derive(Debug, Default)]
pub(super) struct Reputations {
    peers: BTreeMap<PublicKey, Reputation>,
    /// The peer that has sent the last useful answer.
    pub best: Option<PublicKey>,
}

impl Reputations {
    pub fn get(&self, peer: &PublicKey) -> Reputation {
        self.peers.get(peer).copied().unwrap_or_default()
    }

    pub fn entry(&mut self, peer: PublicKey) -> &mut Reputation {
        if self.peers.len() >= PEERS_MAX && !self.peers.contains_key(&peer) {
            let oldest = self.peers.iter().min_by_key(|(_, one)| one.last_request);
            if let Some((&oldest, _)) = oldest {
                self.peers.remove(&oldest);
            }
        }
        self.peers.entry(peer).or_default()
    }

    pub fn record(&mut self, peer: PublicKey, verdict: FetchVerdict, now: Duration) {
        let known = self.entry(peer);
        match verdict {
            FetchVerdict::Complete | FetchVerdict::Partial => {
                known.failures = 0;
                known.rests_until = Duration::ZERO;
                if verdict == FetchVerdict::Partial {
                    known.last_request = 0;
                } else {
                    self.best = Some(peer);
                }
            }
            FetchVerdict::Unchecked | FetchVerdict::Missing => {}
            FetchVerdict::Failed | FetchVerdict::Invalid => {
                known.has_lied |= verdict == FetchVerdict::Invalid;
                known.rests_until = now + doubled(REST_FIRST, known.failures, REST_MAX);
                known.failures = known.failures.saturating_add(1);
                self.best.take_if(|best| *best == peer);
            }
        }
    }
}

pub(super) fn doubled(first: Duration, times: u32, max: Duration) -> Duration {
    first.saturating_mul(2_u32.saturating_pow(times)).min(max)
}
