//! `tintype bench`: measures throughput and latency from outside, see [`crate::bench`].

use crate::{
    bench::{self, Plan},
    failure::Result,
    nodes::context::Context,
};
use clap::Args;
use std::time::Duration;

#[derive(Clone, Debug, Args)]
pub struct BenchArgs {
    /// Duration of the load in seconds
    #[arg(long, value_name = "S", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=3600))]
    pub seconds: u64,
    /// Send this many transactions per second [default: as many as are committed]
    #[arg(long, value_name = "TX_PER_S", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    pub rate: Option<u64>,
    /// Number of sending accounts
    #[arg(long, value_name = "N", default_value_t = 256, value_parser = clap::value_parser!(u64).range(2..=100_000_000))]
    pub accounts: u64,
    /// Draw each sender and recipient at random; otherwise each account pays the next one
    #[arg(long)]
    pub random: bool,
    /// Seed for --random [default: the chain's height]
    #[arg(long, value_name = "N", requires = "random")]
    pub seed: Option<u64>,
    /// Maximum number of pending transactions, without --rate [default: as many as are committed in
    /// about a second, up to 16384]
    #[arg(long, value_name = "N", conflicts_with = "rate", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub in_flight: Option<u32>,
    /// Number of transactions to sign in advance per second of load, without --rate [default: 150% of the measured ceiling, limited to a
    /// quarter of the free memory]
    #[arg(long, value_name = "TX_PER_S", conflicts_with = "rate", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    pub rate_max: Option<u64>,
    /// Give each transaction a reference, which adds an entry to the state for ever
    #[arg(long)]
    pub references: bool,
    /// Send calls of this method, without arguments, instead of transfers
    #[arg(long, num_args = 2, value_names = ["PROGRAM", "METHOD"])]
    pub call: Option<Vec<String>>,
}

/// # Errors
/// Exit code 4 if transactions were lost, or if the nodes' states differ. Exit code 1 if some
/// are still pending.
pub fn run(context: &Context, args: &BenchArgs) -> Result {
    let plan = Plan {
        load: Duration::from_secs(args.seconds),
        rate: args.rate,
        accounts: usize::try_from(args.accounts).unwrap_or(usize::MAX),
        is_random: args.random,
        seed: args.seed,
        in_flight: args.in_flight.map(|count| count as usize),
        has_references: args.references,
        rate_max: args.rate_max,
    };
    let call = match args.call.as_deref() {
        Some([program, method, ..]) => Some(bench::checked_call(context, program, method)?),
        _ => None,
    };
    let report = bench::run(context, plan, call.as_ref())?;
    report.print(context)
}
