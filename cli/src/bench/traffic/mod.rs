//! Decides who pays whom, and in which order.
//!
//! The transactions are dealt into *lanes*. A lane is sent in order through one node, and has its
//! own limit of transactions in flight. Account `i` always sends in lane `i % lanes`, so its nonces
//! arrive in order.

use super::Plan;

/// The default of `--in-flight`.
const IN_FLIGHT_DEFAULT: usize = 16_384;
/// Up to this many accounts that pay their neighbours have a lane each by default. A mempool has no
/// room for a transaction of more.
const OWN_LANES_MAX: usize = 100_000;
/// Such lanes share this number in flight, with at least one each. More would only wait.
const IN_FLIGHT_OF_OWN_LANES: usize = 8192;
const IN_FLIGHT_PER_OWN_LANE_MAX: usize = 32;
/// A mempool refuses an account that has four times as many.
const IN_FLIGHT_PER_ACCOUNT_MAX: usize = 1024;

#[derive(Clone, Copy, Debug)]
pub struct LaneLayout {
    pub lanes: usize,
    pub in_flight_per_lane: usize,
}

impl LaneLayout {
    pub fn of(plan: &Plan, threads: usize) -> Self {
        if !plan.is_random && plan.in_flight.is_none() && plan.accounts <= OWN_LANES_MAX {
            let share = IN_FLIGHT_OF_OWN_LANES / plan.accounts;
            return Self {
                lanes: plan.accounts,
                in_flight_per_lane: share.clamp(1, IN_FLIGHT_PER_OWN_LANE_MAX),
            };
        }
        let in_flight = plan.in_flight.unwrap_or(IN_FLIGHT_DEFAULT);
        let lanes = threads.min(plan.accounts).min(in_flight);
        let room = (plan.accounts / lanes).saturating_mul(IN_FLIGHT_PER_ACCOUNT_MAX);
        Self {
            lanes,
            in_flight_per_lane: (in_flight / lanes).min(room),
        }
    }
}

/// An account that sends or receives in this run. Of millions, most do neither.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ActiveAccount {
    /// Its number among all accounts of the benchmark.
    pub index: usize,
    pub sends: u64,
}

/// One unit from one participant to another, by their positions in [`TrafficPlan::participants`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlannedTransfer {
    pub from: usize,
    pub to: usize,
    /// How many transactions the sender has before this one.
    pub earlier: u64,
}

#[derive(Debug, PartialEq, Eq)]
pub struct TrafficPlan {
    pub participants: Vec<ActiveAccount>,
    pub lanes: Vec<Vec<PlannedTransfer>>,
    /// For each account, its position among the participants plus 1, or 0.
    positions: Vec<usize>,
}

impl TrafficPlan {
    pub fn draw(plan: &Plan, lanes: usize, per_lane: usize, seed: u64) -> Self {
        let (accounts, mut random) = (plan.accounts, SplitMix64(seed));
        let mut traffic = Self {
            participants: Vec::new(),
            lanes: Vec::with_capacity(lanes),
            positions: vec![0; accounts],
        };
        for lane in 0..lanes {
            let senders = (accounts - lane).div_ceil(lanes);
            let transfers = (0..per_lane).map(|number| {
                let (sender, distance) = match plan.is_random {
                    true => (random.below(senders), 1 + random.below(accounts - 1)),
                    false => (number % senders, 1),
                };
                let from = lane + sender * lanes;
                traffic.transfer(from, (from + distance) % accounts)
            });
            let transfers = transfers.collect();
            traffic.lanes.push(transfers);
        }
        traffic
    }

    /// Where account `index` is among the participants.
    pub fn position(&self, index: usize) -> Option<usize> {
        self.positions[index].checked_sub(1)
    }

    fn transfer(&mut self, from: usize, to: usize) -> PlannedTransfer {
        let (from, to) = (self.enlist(from), self.enlist(to));
        let earlier = self.participants[from].sends;
        self.participants[from].sends += 1;
        PlannedTransfer { from, to, earlier }
    }

    fn enlist(&mut self, index: usize) -> usize {
        if self.positions[index] == 0 {
            self.participants.push(ActiveAccount { index, sends: 0 });
            self.positions[index] = self.participants.len();
        }
        self.positions[index] - 1
    }
}

/// The generator of Steele, Lea and Flood (2014). A seed gives the same load in every release.
struct SplitMix64(u64);

impl SplitMix64 {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) % bound as u64).unwrap_or(0)
    }
}

#[cfg(test)]
mod tests;
