//! Runs simulated networks of replicas and prints the results.
//!
//! The same seed gives the same run, so a failure in continuous integration can be replayed locally. With `--from`, the networks continue a real
//! one from an exported snapshot: they have its state, and each transaction waits where it waited in the picture. So many seeds show what can
//! happen next. With `--swarm`, each seed also chooses the size of its network and the faults.

#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "this is a program for a terminal"
)]

use clap::Parser;
use cli::recovery::{
    archive::{
        loaded::{LoadedArchive, no_picture},
        stored::StoredSnapshot,
    },
    trust::Trust,
};
use ledger::{
    hash::{ChainId, TxId},
    state::State,
    transaction::VerifiedTransaction,
};
use simulator::{
    Findings, Load, Origin, RunSummary, Simulation, World, client, run_seed, waiting_with,
};
use std::{collections::BTreeSet, fmt, io::Write, ops::Range, process::ExitCode};

/// The least number of simulated validators, so that one may crash.
const VALIDATORS_MIN: usize = 4;
/// A swarm says how far it is after this many seeds.
const SEEDS_PER_LINE: u64 = 1_000;
const UPLINK_BITS_PER_SECOND: u64 = 2_000_000;

/// Run simulated networks whose messages get lost and whose nodes crash, and check that they agree
#[derive(Parser)]
struct Arguments {
    /// Seed of the first network. The same seed gives the same run
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Number of networks to run, each from the next seed
    #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// Number of blocks to commit in each network
    #[arg(long, value_name = "N", default_value_t = 50)]
    heights: u64,
    /// Lose no messages, and crash no node
    #[arg(long)]
    calm: bool,
    /// Continue a real network from a file of `tintype snapshot export`, with the transactions that were waiting
    #[arg(long, value_name = "FILE")]
    from: Option<String>,
    /// Let each seed choose its network and faults, and check that it recovers. Uses all cores
    #[arg(long, conflicts_with_all = ["heights", "calm", "from"])]
    swarm: bool,
    /// Run one seed of the swarm, and print its world and each message, block and fault
    #[arg(long, conflicts_with_all = ["heights", "calm", "from", "swarm", "seeds"])]
    replay: bool,
    /// Load four validators with each of these numbers of followers, on uplinks of 2 Mbit/s, and print a line of JSON for each
    #[arg(long, value_name = "N,N", value_delimiter = ',', conflicts_with_all = ["heights", "calm", "from", "swarm", "seeds", "replay"])]
    followers: Vec<usize>,
}

/// A network in an exported snapshot.
struct Exported {
    chain: ChainId,
    state: State,
    waiting: Vec<(usize, VerifiedTransaction)>,
    validators: usize,
}

impl Exported {
    fn read(file: &str) -> Result<Self, String> {
        let read = || {
            let mut stored = StoredSnapshot::open(file, &Trust::SelfSigned)?;
            let archive = LoadedArchive::read(&mut stored, None)?;
            let (chain, state) = (archive.manifest.header().chain, archive.state()?);
            let picture = archive.supplement?.ok_or_else(|| no_picture(file))?.picture;
            Ok(Self {
                chain,
                state,
                validators: picture.parts.len().max(VALIDATORS_MIN),
                waiting: waiting_with(picture),
            })
        };
        read().map_err(|failure: cli::failure::Failure| failure.to_string())
    }

    fn origin(&self) -> Origin {
        let chain = self.chain;
        let (state, waiting) = (&self.state, self.waiting.clone());
        Origin::of_network(chain, state, waiting, self.validators, &client())
    }
}

fn simulate(
    seed: u64,
    arguments: &Arguments,
    from: Option<&Exported>,
) -> Result<RunSummary, String> {
    let mut world = match arguments.calm {
        true => World::calm(seed),
        false => World::rough(seed),
    };
    let events_max = 200_000 * arguments.heights.max(1);
    let (simulation, begins_at) = match from {
        Some(exported) => {
            world.nodes = exported.validators;
            let simulation = Simulation::start(world, exported.origin());
            (simulation, exported.state.height().0)
        }
        None => (Simulation::new(world), 0),
    };
    let height = begins_at + arguments.heights;
    let report = simulation.and_then(|simulation| simulation.run(height, events_max));
    report.map_err(|violation| violation.to_string())
}

/// Prints a line, unless nobody reads the output any more.
fn line(text: fmt::Arguments<'_>) {
    let _ = writeln!(std::io::stdout(), "{text}");
}

fn print(seed: u64, report: &RunSummary) {
    line(format_args!("seed          {seed}"));
    line(format_args!("height        {}", report.height));
    line(format_args!("state root    {}", report.root));
    line(format_args!("transactions  {}", report.transactions));
    line(format_args!("messages      {}", report.messages));
    line(format_args!("crashes       {}", report.crashes));
    line(format_args!(
        "elapsed       {} ms of simulated time",
        report.elapsed_ms
    ));
    line(format_args!("trace         {}", report.trace));
}

fn swarm(seeds: Range<u64>) -> Result<(), String> {
    let mut findings = Findings::default();
    let mut next = seeds.start;
    while next < seeds.end {
        let (end, known) = (
            seeds.end.min(next.saturating_add(SEEDS_PER_LINE)),
            findings.failures.len(),
        );
        findings.run(next..end);
        for failure in &findings.failures[known..] {
            line(format_args!("{failure}"));
        }
        next = end;
        let (first, last, failed) = (seeds.start, end - 1, findings.failures.len());
        let resume = match seeds.end - end {
            0 => String::new(),
            left => format!("; resume: just simulate --swarm --seed {end} --seeds {left}"),
        };
        line(format_args!(
            "seeds {first} to {last}: {failed} failed{resume}"
        ));
    }
    for (name, total) in &findings.totals {
        line(format_args!("{total:>12}  {name}"));
    }
    let rounds = findings.rounds_after_faults;
    line(format_args!(
        "{rounds:>12}  rounds at most for a height after the faults"
    ));
    match findings.failures.len() {
        0 => Ok(()),
        failed => Err(format!(
            "{failed} of {} seeds failed",
            seeds.end - seeds.start
        )),
    }
}

fn replay(seed: u64) -> Result<(), String> {
    line(format_args!("{:#?}", World::of_seed(seed)));
    let report = run_seed(seed, Some(line)).map_err(|failure| failure.what)?;
    print(seed, &report);
    Ok(())
}

fn load_with_followers(followers: usize, seed: u64) -> Result<(), String> {
    let world = World {
        seed,
        ..World::with_followers(followers, UPLINK_BITS_PER_SECOND)
    };
    let load = Load::TRANSFERS;
    let report = Simulation::start(world, Origin::for_load(VALIDATORS_MIN, &client()))
        .and_then(|simulation| simulation.run_load(load))
        .map_err(|violation| violation.to_string())?;
    if !report.is_complete {
        return Err(format!(
            "with {followers} followers, the load did not finish: {report:?}"
        ));
    }
    let result = serde_json::json!({
        "followers": followers,
        "transfers_per_second": load.transactions * load.senders as u64 * 1000 / report.elapsed_ms,
        "validator_bytes_per_transfer": report.validator_bytes_per_transaction,
        "lag_ms_max": report.lag_ms_max,
    });
    line(format_args!("{result}"));
    Ok(())
}

fn run() -> Result<(), String> {
    let arguments = Arguments::parse();
    let end = arguments.seed.checked_add(arguments.seeds);
    let seeds = arguments.seed..end.ok_or("--seed plus --seeds must be below 2^64")?;
    if arguments.swarm {
        return swarm(seeds);
    }
    if !arguments.followers.is_empty() {
        let mut counts = arguments.followers.iter();
        return counts.try_for_each(|count| load_with_followers(*count, arguments.seed));
    }
    if arguments.replay {
        return replay(arguments.seed);
    }
    let from = arguments.from.as_deref().map(Exported::read).transpose()?;
    if let Some(exported) = &from {
        let height = exported.state.height();
        let ids: BTreeSet<TxId> = exported.waiting.iter().map(|(_, one)| one.id()).collect();
        let waiting = ids.len();
        line(format_args!(
            "continuing from height {height} with {waiting} waiting transactions\n"
        ));
    }
    for seed in seeds {
        let report = simulate(seed, &arguments, from.as_ref());
        print(
            seed,
            &report.map_err(|error| format!("seed {seed}: {error}"))?,
        );
        line(format_args!(
            "all nodes agree, no key signed twice, no committed block was lost\n"
        ));
    }
    Ok(())
}

fn main() -> ExitCode {
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}
