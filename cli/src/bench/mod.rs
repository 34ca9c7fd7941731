//! The benchmark. It sends transfers through all nodes of a network, and checks that exactly these are committed.
//!
//! It measures how many signatures this machine can verify, and plans more transfers than the
//! network can commit in the given time (`traffic`). It creates and funds their accounts, and signs
//! them all in advance (`accounts`). Then it sends them (`load`), and compares accounts and state
//! roots. Each transfer pays one unit to the next account or to a random one, so the accepted ones
//! give every final balance. With calls of a program instead, they give only the nonces.
//!
//! Latency starts when a transaction is due (with `--rate`) or sent (without). It ends when a client that listens to a node's events has
//! received the block. The clients run on the same cores as the nodes and slow them down.

mod accounts;
mod drain;
mod follow;
mod funding;
mod load;
mod reading;
mod report;
mod traffic;

use crate::{
    failure::{Failure, Result},
    nodes::{context::Context, roots::compare},
    output::interrupt::{self, UnfinishedWork},
};
use accounts::FundedAccounts;
pub use accounts::checked_call;
use client::api;
use client::{Client, Readiness, paths};
use follow::Follower;
use ledger::{
    hash::Domain,
    keys::{Batch, SecretKey},
    transaction::Operation,
};
use load::{SignedLane, Tracker};
use rayon::prelude::*;
pub use report::BenchReport;
use report::{Latency, rounded};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use traffic::{LaneLayout, TrafficPlan};

const STATUS_TIMEOUT: Duration = Duration::from_secs(3);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a node that lacks blocks of the first one may get none of them.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(30);
/// For how many blocks a signed transaction stays valid.
const VALID_BLOCKS: u64 = 1_000_000;
/// How long to verify signatures to measure the ceiling.
const CEILING_DURATION: Duration = Duration::from_secs(2);
/// Signatures per batch.
const CEILING_BATCH: usize = 256;
/// How many transactions to sign, in percent of the measured ceiling. A machine that was busy during the measurement may be faster later,
/// and the transactions must not run out early.
const CEILING_MARGIN_PERCENT: u64 = 150;
/// Memory per signed transaction until it is committed: 250 bytes, its id twice, timestamps, and allocator overhead.
const TRANSACTION_BYTES: u64 = 512;
/// Memory per account that takes part, mostly for its key.
const PARTICIPANT_BYTES: u64 = 512;
/// Transactions may take one part in this many of the free memory. The nodes need some, too.
const MEMORY_DIVISOR: u64 = 4;
/// The limit if the system does not report its free memory.
const TRANSACTIONS_DEFAULT: u64 = 1_000_000;

#[derive(Clone, Copy, Debug)]
pub struct Plan {
    pub load: Duration,
    /// Transactions per second. `None` sends as many as are committed.
    pub rate: Option<u64>,
    /// At least 2.
    pub accounts: usize,
    /// Whether senders and recipients are drawn at random. Otherwise each account pays the next.
    pub is_random: bool,
    /// `None` takes the chain's height, so that each run draws other accounts.
    pub seed: Option<u64>,
    /// Without a rate: how many transactions may be sent and not yet committed.
    pub in_flight: Option<usize>,
    /// Without a rate: transactions to sign in advance per second of load. `None` derives it from the ceiling.
    pub rate_max: Option<u64>,
    pub has_references: bool,
}

impl Plan {
    /// How many transactions to sign per lane, if the network commits at most `ceiling` per second and the memory has room for
    /// `transactions_max`. Also returns whether that room limits the number.
    fn transactions_per_lane(
        &self,
        lanes: usize,
        ceiling: u64,
        transactions_max: u64,
    ) -> (usize, bool) {
        let suggested = ceiling.saturating_mul(CEILING_MARGIN_PERCENT).div_ceil(100);
        let rate = self.rate.or(self.rate_max).unwrap_or(suggested);
        let wanted = rate.saturating_mul(self.load.as_secs());
        let total = wanted.min(transactions_max);
        let each = usize::try_from(total.div_ceil(lanes as u64).max(1)).unwrap_or(usize::MAX);
        (each, total < wanted)
    }

    /// Why the load ended early with `signed` transactions available. `None` if it did not.
    fn ended_early(&self, loaded: Duration, signed: usize, tracker: &Tracker) -> Option<String> {
        if loaded * 10 >= self.load * 9 {
            return None;
        }
        let sent = tracker.accepted();
        let why = if sent < signed as u64 {
            "accounts stopped because transactions were refused, see `refused`".to_owned()
        } else if let Some(rate_max) = self.rate_max {
            format!(
                "all transactions were sent; use a higher value than --rate-max {rate_max}, or remove it"
            )
        } else {
            "all signed transactions were sent; set --rate-max to sign more".to_owned()
        };
        let seconds = loaded.as_secs_f64();
        Some(format!(
            "the load ended after {seconds:.1} s with {sent} of {signed} transactions accepted: {why}"
        ))
    }
}

pub fn run(context: &Context, plan: Plan, call: Option<&Operation>) -> Result<BenchReport> {
    let clients = synced_nodes(context)?;
    if cfg!(debug_assertions) {
        context.out.tell(
            "warning: this binary is not optimised, so it is several times slower; build it with `cargo install` or `--release`",
        );
    }
    interrupt::set_unfinished(
        "load",
        UnfinishedWork {
            message:
                "the benchmark is incomplete; transactions that it sent may still be committed"
                    .into(),
            ..UnfinishedWork::default()
        },
    );
    let first = clients
        .first()
        .ok_or_else(|| Failure::failed("unreachable", "no node is responding"))?;
    let validators: api::Validators = first.get(paths::VALIDATORS)?;
    let validators = validators.validators.len().max(1);
    let verified = verified_per_second();
    let ceiling = verified / validators as u64;
    let (traffic, accounts, lanes) = prepare(context, &clients, (&plan, call), ceiling)?;
    // A node that lacks the last new accounts would refuse their transactions.
    await_first_node(&clients);

    let tracker = Arc::new(Tracker::new(&lanes, clients.len()));
    let head = (&first.get::<api::Status>(paths::STATUS)?).into();
    let follower = Follower::start(first.clone(), head, Arc::clone(&tracker))?;
    let (loaded, ended_early) = send_load(context, &clients, &lanes, &tracker, plan);
    context.out.tell("waiting for the last blocks");
    drain::wait_for_commits(&tracker, &follower);
    let lost = drain::count_lost(&clients, &lanes, &tracker);
    let blocks = follower.finish()?;
    let accepted = tracker.accepted_of(&traffic);
    // Nodes may have died under the load.
    let answering = |client: &&Client| client.readiness(STATUS_TIMEOUT).is_some();
    let clients: Vec<Client> = clients.iter().filter(answering).cloned().collect();
    await_first_node(&clients);
    let (submitted, committed) = (tracker.accepted(), tracker.committed_total());
    let pending = submitted.saturating_sub(committed + lost);
    let balances_right = pending == 0 && accounts.check(&clients, accepted, call.is_none())?;
    let roots = compare(&clients, None)?;
    let seconds = tracker.last_commit().max(loaded).as_secs_f64().max(1e-6);
    let committed_per_second = committed as f64 / seconds;
    let ceiling = verified as f64 / validators as f64;
    let offered = submitted as f64 / loaded.as_secs_f64().max(1e-6);
    Ok(BenchReport {
        offered_per_second: rounded(plan.rate.map_or(offered, |rate| rate as f64)),
        submitted,
        committed,
        lost,
        pending,
        seconds: rounded(seconds),
        committed_per_second: rounded(committed_per_second),
        latency_ms: Latency::of(&tracker.latencies()),
        ceiling_per_second: rounded(ceiling),
        fraction_of_ceiling: rounded(committed_per_second / ceiling.max(1e-6)),
        validators,
        roots_equal: roots.agree,
        balances_right,
        blocks,
        refused: tracker.rejected(),
        ended_early,
    })
}

/// Creates and funds the accounts, and signs their transactions for a network that commits at most `ceiling` per second.
fn prepare(
    context: &Context,
    clients: &[Client],
    (plan, call): (&Plan, Option<&Operation>),
    ceiling: u64,
) -> Result<(TrafficPlan, FundedAccounts, Vec<SignedLane>)> {
    let status = || clients[0].get::<api::Status>(paths::STATUS);
    let lanes = LaneLayout::of(plan, load::threads(plan, clients.len())).lanes;
    let (each, is_short) = plan.transactions_per_lane(lanes, ceiling, transactions_max(plan));
    let seed = plan.seed.unwrap_or(status()?.height.0);
    if plan.is_random {
        context
            .out
            .tell(&format!("drawing transfers with --seed {seed}"));
    }
    let traffic = TrafficPlan::draw(plan, lanes, each, seed);
    let funding = format!("creating and funding {} accounts", plan.accounts);
    context.out.tell(&funding);
    let accounts = FundedAccounts::prepare(context, &clients[0], plan, &traffic)?;
    let signed = lanes.saturating_mul(each);
    context.out.tell(&format!("signing {signed} transactions"));
    if is_short {
        let shortage = "there is not enough free memory to sign more; the load may end early";
        context.out.tell(shortage);
    }
    let lanes = accounts.sign(context, &status()?, &traffic, call);
    Ok((traffic, accounts, lanes))
}

/// Waits until the nodes that answer have the first one's height, for as long as they advance.
fn await_first_node(clients: &[Client]) {
    let height = |client: &Client| Some(client.status(STATUS_TIMEOUT).ok()?.height);
    let Some(target) = clients.first().and_then(height) else {
        return;
    };
    let lag = |client: &Client| height(client).map_or(0, |own| target.0.saturating_sub(own.0));
    drain::wait_for_zero(CATCH_UP_TIMEOUT, || clients.iter().map(lag).sum());
}

/// Sends the signed transactions. Returns how long that took, and why it ended early if it did.
fn send_load(
    context: &Context,
    clients: &[Client],
    lanes: &[SignedLane],
    tracker: &Tracker,
    plan: Plan,
) -> (Duration, Option<String>) {
    let (seconds, nodes) = (plan.load.as_secs(), clients.len());
    let sending = format!("sending for {seconds} s through {nodes} nodes");
    context.out.tell(&sending);
    let start = Instant::now();
    load::run(clients, lanes, tracker, plan);
    let loaded = start.elapsed();
    let signed = lanes.iter().map(Vec::len).sum();
    let ended_early = plan.ended_early(loaded, signed, tracker);
    if let Some(why) = &ended_early {
        context.out.tell(why);
    }
    (loaded, ended_early)
}

fn synced_nodes(context: &Context) -> Result<Vec<Client>> {
    let all = context.clients()?;
    let is_ready = |client: &Client| client.readiness(STATUS_TIMEOUT) == Some(Readiness::Synced);
    let ready: Vec<Client> = all.iter().filter(|c| is_ready(c)).cloned().collect();
    if ready.is_empty() {
        // Its own error says more, for example about a certificate.
        if let [only] = all.as_slice() {
            only.status(STATUS_TIMEOUT)?;
        }
        let message = "no node is synced";
        return Err(Failure::unreachable(message).help("check the nodes with `tintype status`"));
    }
    Ok(ready)
}

/// How many signed transactions fit into the free memory.
fn transactions_max(plan: &Plan) -> u64 {
    node::platform::free_memory_bytes().map_or(TRANSACTIONS_DEFAULT, |bytes| {
        let room = bytes / MEMORY_DIVISOR;
        // At worst all accounts take part, or two more with each transaction.
        let beside_all = room.saturating_sub(plan.accounts as u64 * PARTICIPANT_BYTES);
        (beside_all / TRANSACTION_BYTES).max(room / (TRANSACTION_BYTES + 2 * PARTICIPANT_BYTES))
    })
}

/// How many signatures all cores of this machine verify per second, in batches and without other load.
fn verified_per_second() -> u64 {
    let bytes = [3u8; 140];
    let sign = |index: u64| {
        let mut seed = [7; 32];
        seed[..8].copy_from_slice(&index.to_be_bytes());
        let key = SecretKey::from_seed(seed);
        (
            key.public_key(),
            key.sign(Domain::TransactionPayload, &bytes),
        )
    };
    let signed: Vec<_> = (0..CEILING_BATCH as u64).map(sign).collect();
    let start = Instant::now();
    let batches: u64 = (0..rayon::current_num_threads())
        .into_par_iter()
        .map(|_| {
            let mut batches = 0;
            while start.elapsed() < CEILING_DURATION {
                let mut batch = Batch::with_capacity(CEILING_BATCH);
                for (key, signature) in &signed {
                    batch.add(key, Domain::TransactionPayload, &bytes, signature);
                }
                batches += u64::from(batch.verify().iter().all(|&is_valid| is_valid));
            }
            batches
        })
        .sum();
    let elapsed_ms = u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX);
    batches * CEILING_BATCH as u64 * 1000 / elapsed_ms.max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) const PLAN: Plan = Plan {
        load: Duration::from_secs(60),
        rate: None,
        accounts: 100,
        is_random: false,
        seed: None,
        in_flight: None,
        rate_max: None,
        has_references: false,
    };

    #[test]
    fn enough_transactions_are_signed_for_the_whole_time() {
        assert_eq!(
            PLAN.transactions_per_lane(100, 20_000, u64::MAX),
            (18_000, false)
        );
        let rate = Plan {
            rate: Some(50),
            ..PLAN
        };
        assert_eq!(
            rate.transactions_per_lane(100, 20_000, u64::MAX),
            (30, false)
        );
        let given = Plan {
            rate_max: Some(1000),
            ..PLAN
        };
        assert_eq!(
            given.transactions_per_lane(100, 20_000, u64::MAX),
            (600, false)
        );
    }

    #[test]
    fn an_early_end_is_explained() {
        let tracker = Tracker::new(&[], 1);
        let plan = Plan {
            rate_max: Some(5),
            ..PLAN
        };
        let whole = Duration::from_millis(59_900);
        assert_eq!(plan.ended_early(whole, 0, &tracker), None);
        let early = Duration::from_secs(1);
        let why = plan.ended_early(early, 0, &tracker).unwrap();
        assert!(why.contains("--rate-max 5"), "{why}");
        let why = plan.ended_early(early, 7, &tracker).unwrap();
        assert!(why.contains("refused"), "{why}");
    }

    #[test]
    fn free_memory_limits_the_transactions() {
        assert_eq!(
            PLAN.transactions_per_lane(100, 20_000, 1_000_000),
            (10_000, true)
        );
    }
}
