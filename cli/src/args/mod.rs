//! The command line: the global options. The commands and their options are in `commands`.

mod numbers;

use crate::{commands::Command, context::Context, failure::Failure, output::Output};
use clap::{CommandFactory, FromArgMatches, Parser};
use client::CaFile;
use std::{ffi::OsString, path::PathBuf};

/// Help heading of the options that every command accepts.
const GLOBAL_OPTIONS: &str = "Global options";

/// The testnet's folder if neither `--dir` nor `TINTYPE_DIR` is given.
pub const DEFAULT_DIR: &str = "./testnet";

/// Shown below the list of commands in `tintype --help`.
const FIRST_STEPS: &str = "\
Getting started:
  tintype testnet                        # run four validators until Ctrl-C
  tintype tx transfer alice bob 5        # in another terminal
  tintype query account bob
  tintype testnet add                    # add a fifth node; it syncs from a snapshot

Run `tintype help COMMAND` for details on a command.

Exit codes: 0 success; 1 error; 2 invalid usage; 3 rejected by the ledger, or not found;
4 nodes disagree or verification failed; 5 node unreachable; 130 interrupted.";

/// A peer-to-peer ledger node with provable snapshots
#[derive(Debug, Parser)]
#[command(
    name = "tintype",
    version = crate::version::TEXT.as_str(),
    propagate_version = true,
    after_help = FIRST_STEPS,
    max_term_width = 100
)]
pub struct Cli {
    /// Print the result as one JSON document
    #[arg(long, global = true, help_heading = GLOBAL_OPTIONS)]
    pub json: bool,

    /// Folder of the testnet, or of the node for `init`, `node` and `doctor` [default: ./testnet]
    #[arg(long, global = true, env = "TINTYPE_DIR", value_name = "DIR", hide_env_values = true, help_heading = GLOBAL_OPTIONS)]
    pub dir: Option<PathBuf>,

    /// Node to send requests to, by name or URL [default: the first one that is synced]
    #[arg(long, global = true, value_name = "NAME|URL", help_heading = GLOBAL_OPTIONS)]
    pub node: Option<String>,

    /// PEM file with certificates to trust for https, besides those of the system
    #[arg(long, global = true, env = "TINTYPE_CA_FILE", value_name = "FILE", hide_env_values = true, help_heading = GLOBAL_OPTIONS)]
    pub ca_file: Option<OsString>,

    #[command(subcommand)]
    pub command: Command,
}

impl Cli {
    /// Parses a command line, with the program's name first.
    pub fn read(
        words: impl IntoIterator<Item = impl Into<OsString> + Clone>,
    ) -> Result<Self, clap::Error> {
        let mut command = numbers::with_grouped_digits(Self::command());
        let matches = command.try_get_matches_from_mut(words)?;
        Self::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
    }

    /// Makes all clients of this process trust the certificates of `--ca-file`.
    pub fn apply_ca_file(&self) -> Result<(), Failure> {
        // A node makes no requests, and a variable that is meant for them must not keep it down.
        let applies =
            |path: &&OsString| !path.is_empty() && !matches!(self.command, Command::Node(_));
        if let Some(path) = self.ca_file.as_ref().filter(applies) {
            let ca_file = CaFile::read(path).map_err(|e| Failure::usage(e.message).help(e.help))?;
            ca_file.set_as_default();
        }
        Ok(())
    }

    pub fn context(&self) -> Context {
        Context {
            out: Output::new(self.json),
            dir: self.dir.clone().unwrap_or_else(|| DEFAULT_DIR.into()),
            dir_given: self.dir.is_some(),
            node: self.node.clone(),
        }
    }
}

#[cfg(test)]
mod tests;
