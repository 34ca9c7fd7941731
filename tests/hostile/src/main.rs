//! Attacks a real testnet with a malicious validator, hostile peers and hostile clients. Each attack once worked against an earlier
//! version. `hostile list` shows the attacks. `hostile run MODE` starts a testnet in a temporary folder, measures its speed, attacks it,
//! and fails if the network does not keep working.

mod attack;
mod direct;
mod hostile_peers;
mod load;
mod measure;
mod modes;
mod network_namespace;
mod pause;
mod raw;
mod relay;
mod report;
mod scene;
mod testnet;
mod validator;

use anyhow::{Context, Result, bail};
use clap::{Parser, Subcommand};
use modes::Mode;
use scene::{Plan, Scene};
use std::{process::ExitCode, time::Duration};

/// Attacks a testnet on this machine, and fails if the testnet does not withstand it
#[derive(Parser)]
#[command(name = "hostile")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// List the modes
    List,
    /// Run one or more modes
    Run {
        /// Names of the modes
        modes: Vec<String>,
        /// Run all modes
        #[arg(long, conflicts_with_all = ["modes", "short"])]
        all: bool,
        /// Run a selection of modes on one testnet, with short attacks
        #[arg(long, conflicts_with = "modes")]
        short: bool,
        /// How long each attack lasts, in seconds
        #[arg(long, default_value_t = 15, conflicts_with = "short")]
        seconds: u64,
        /// Keep the testnet's folder with the logs of its nodes
        #[arg(long)]
        keep: bool,
    },
}

fn main() -> ExitCode {
    // This program also runs the nodes of the testnet, so they are always built from the same sources.
    if testnet::is_tintype() {
        testnet::end_launcher_with_parent();
        return cli::main();
    }
    let done = match Arguments::parse().command {
        Command::List => {
            report::list(modes::ALL);
            Ok(true)
        }
        Command::Run {
            modes,
            all,
            short,
            seconds,
            keep,
        } => select(&modes, all, short).map(|modes| {
            let plan = match short {
                true => Plan::short(keep),
                false => Plan::thorough(Duration::from_secs(seconds), keep),
            };
            run(&modes, plan, short)
        }),
    };
    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::from(2)
        }
    }
}

fn select(names: &[String], all: bool, short: bool) -> Result<Vec<&'static Mode>> {
    let find = |name: &str| {
        let found = modes::ALL.iter().find(|mode| mode.name == name);
        found.with_context(|| format!("no mode is called {name:?}: see `hostile list`"))
    };
    match names {
        [] if all => Ok(modes::ALL.iter().collect()),
        [] if short => modes::SHORT.iter().map(|name| find(name)).collect(),
        [] => bail!("name a mode, or use --all: see `hostile list`"),
        names => names.iter().map(|name| find(name)).collect(),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum AttackResult {
    Withstood,
    Failed,
    /// The mode cannot run on this machine.
    Skipped,
}

/// Runs the modes one after another. Returns whether the testnet withstood all of them.
///
/// With `one_testnet` all modes use the same testnet as long as it withstands them. A failed mode is then tried again on a new testnet,
/// because a busy machine can look like a successful attack, but rarely twice.
fn run(modes: &[&'static Mode], plan: Plan, one_testnet: bool) -> bool {
    let mut verdicts = Vec::new();
    let mut shared = None;
    for mode in modes {
        let mut verdict = attempt(mode, plan, &mut shared);
        if verdict == AttackResult::Failed && one_testnet {
            verdict = attempt(mode, plan, &mut shared);
        }
        if !one_testnet && let Some(scene) = shared.take() {
            scene.close();
        }
        verdicts.push((mode.name, verdict));
    }
    if let Some(scene) = shared {
        scene.close();
    }
    report::print_summary(&verdicts);
    verdicts
        .iter()
        .all(|(_, verdict)| *verdict == AttackResult::Withstood)
}

/// Runs a mode. An error counts as a failure, so that the remaining modes still run.
fn attempt(mode: &Mode, plan: Plan, shared: &mut Option<Scene>) -> AttackResult {
    run_one(mode, plan, shared).unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        AttackResult::Failed
    })
}

/// Runs a mode on the existing testnet or a new one. If the testnet withstands the mode, it is kept for the next one.
fn run_one(mode: &Mode, plan: Plan, shared: &mut Option<Scene>) -> Result<AttackResult> {
    if modes::IN_OWN_NAMESPACE.contains(&mode.name) && !network_namespace::is_inside() {
        if let Some(why) = network_namespace::why_unavailable() {
            report::print_mode(mode);
            report::print_skipped(why);
            return Ok(AttackResult::Skipped);
        }
        return network_namespace::run(mode, plan);
    }
    report::print_mode(mode);
    if network_namespace::is_inside() {
        network_namespace::prepare()?;
    }
    let mut scene = match shared.take() {
        Some(scene) => scene,
        None => Scene::prepare(plan)?,
    };
    (mode.run)(&mut scene)?;
    if report::print_outcome(&scene.end_mode()) {
        *shared = Some(scene);
        return Ok(AttackResult::Withstood);
    }
    scene.close();
    Ok(AttackResult::Failed)
}
