//! The command line: the global options. The commands and their options are in `commands`.

mod csv_lists;
mod groups;
mod hyphens;
mod numbers;
mod suggestions;

use crate::{
    commands::Command,
    failure::{Exit, Failure},
    home::Home,
    nodes::context::Context,
    output::Output,
    testnet::DEFAULT_DIR,
    testnet::create::MemorySize,
};
use clap::{CommandFactory, FromArgMatches, Parser};
use client::CaFile;
use ledger::store::scratch::ScratchError;
use node::config::StateSettings;
use std::{
    convert::Infallible,
    ffi::OsString,
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
};

/// Help heading of the options that every command accepts.
const GLOBAL_OPTIONS: &str = "Global options";

/// Longer lines are hard to read.
const HELP_COLUMNS_MAX: usize = 100;

/// The README's steps. They have no comments, which an interactive zsh would take for arguments.
const FIRST_STEPS: &str = "\
Run four validators, pay, sync a fifth node from a snapshot, and compare them:
  tintype testnet --detach
  tintype tx transfer alice bob 5
  tintype query account bob
  tintype snapshot take
  tintype testnet add --sync snapshot
  tintype verify roots
  tintype testnet down";

/// Shown at the end of `tintype --help`.
const FURTHER_HELP: &str = "\
With nodes on other hosts:
  tintype invite                         # prints a line
  tintype join LINE --dir lima           # on the new host
  tintype node --dir lima

Run `tintype help COMMAND` for details on a command.

Exit codes: 0 success; 1 error; 2 invalid usage; 3 rejected by the ledger, or
not found; 4 nodes disagree or verification failed; 5 node unreachable;
130 interrupted.";

/// A peer-to-peer ledger node with provable snapshots
#[derive(Debug, Parser)]
#[command(
    name = "tintype",
    version = crate::output::version::TEXT.as_str(),
    propagate_version = true,
    after_help = format!("{FIRST_STEPS}\n\n{FURTHER_HELP}"),
    term_width = 0
)]
pub struct Cli {
    /// Print the result as one JSON document
    #[arg(long, global = true, help_heading = GLOBAL_OPTIONS)]
    pub json: bool,

    /// Print a list as CSV
    #[arg(long, global = true, conflicts_with = "json", help_heading = GLOBAL_OPTIONS)]
    pub csv: bool,

    /// With --csv: write a byte order mark, so that Excel recognises UTF-8
    #[arg(long, global = true, help_heading = GLOBAL_OPTIONS)]
    pub bom: bool,

    /// Folder of a testnet or a node, or one with remotes and keys [default: ./testnet]
    #[arg(long, global = true, env = "TINTYPE_DIR", value_name = "DIR", hide_env_values = true, help_heading = GLOBAL_OPTIONS)]
    pub dir: Option<PathBuf>,

    /// Node to connect to, by name or URL (repeatable) [default: the first synced one in --dir, or
    /// among its remotes]
    #[arg(long, global = true, value_name = "NAME|URL", value_delimiter = ',', help_heading = GLOBAL_OPTIONS)]
    pub node: Vec<String>,

    /// PEM file with certificates to trust for https, besides those of the system
    #[arg(long, global = true, env = "TINTYPE_CA_FILE", value_name = "FILE", hide_env_values = true, help_heading = GLOBAL_OPTIONS)]
    pub ca_file: Option<OsString>,

    /// Send tokens and passwords over http:// to other hosts, where anybody on the network can read them; or set TINTYPE_ALLOW_HTTP=1
    #[arg(long, global = true, help_heading = GLOBAL_OPTIONS)]
    pub allow_http: bool,

    /// Memory for a state that the command loads, such as 2GiB; the rest goes to TMPDIR or /var/tmp [default: half of the machine's]
    #[arg(long, global = true, value_name = "SIZE", allow_negative_numbers = true, help_heading = GLOBAL_OPTIONS)]
    pub state_memory: Option<MemorySize>,

    /// Read the passphrase of a key, or the PIN of its HSM, from this file [default: systemd's credential `passphrase`, or ask]
    #[arg(long, global = true, value_name = "FILE", env = "TINTYPE_PASSPHRASE_FILE", help_heading = GLOBAL_OPTIONS)]
    pub passphrase_file: Option<OsString>,

    #[command(subcommand)]
    pub command: Command,
}

/// The width to wrap the help at. In a pipe it is not wrapped, so that `grep` finds whole entries.
fn help_columns() -> Option<usize> {
    Some(Output::new(false).columns()?.min(HELP_COLUMNS_MAX))
}

fn end_without_scratch(error: &ScratchError) -> ! {
    let failure = Failure::failed(error.code(), error.to_string())
        .help("allow more memory with --state-memory, or name another folder in TMPDIR");
    Output::new(std::env::args().any(|argument| argument == "--json")).failure(&failure);
    std::process::exit(i32::from(Exit::Failed as u8))
}

impl Cli {
    /// Parses a command line, with the program's name first.
    pub fn read(
        words: impl IntoIterator<Item = impl Into<OsString> + Clone>,
    ) -> Result<Self, clap::Error> {
        // Clap keeps a global option's values from one side of a subcommand only, but parses all.
        let nodes = Arc::new(Mutex::new(Vec::new()));
        let parsed = Arc::clone(&nodes);
        let collect = move |text: &str| {
            let mut parsed = parsed.lock().unwrap_or_else(PoisonError::into_inner);
            parsed.push(text.to_owned());
            Ok::<_, Infallible>(text.to_owned())
        };
        // A man page shows only `after_help`, so the first steps move to the top here.
        let words = Vec::from_iter(words.into_iter().map(Into::into));
        let command = match words.iter().any(|word| word == "--help" || word == "help") {
            true => groups::with_grouped_commands(Self::command(), help_columns()),
            false => groups::with_summary(Self::command()),
        };
        let command = command
            .term_width(help_columns().unwrap_or(0))
            .before_help(FIRST_STEPS)
            .after_help(FURTHER_HELP);
        let mut command =
            numbers::with_grouped_digits(command).mut_arg("node", |arg| arg.value_parser(collect));
        let words = hyphens::attach_texts(words.into_iter(), &command);
        let matches = command
            .try_get_matches_from_mut(&words)
            .map_err(|error| suggestions::with_nested_commands(error, &command, &words))?;
        let cli = Self::from_arg_matches(&matches).map_err(|error| error.format(&mut command))?;
        let mut node = std::mem::take(&mut *nodes.lock().unwrap_or_else(PoisonError::into_inner));
        // It parses those of a subcommand first, but the order is that of preference.
        let texts = words.iter().filter_map(|word| word.to_str());
        let typed = texts.flat_map(|word| word.trim_start_matches("--node=").split(','));
        node.sort_by_key(|node| typed.clone().position(|text| text == node));
        Ok(Self { node, ..cli })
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

    /// Says where the passphrases of this process come from, and which node gets which token.
    pub fn apply_secrets(&self, context: &Context) -> Result<(), Failure> {
        if let Some(file) = self.passphrase_file.as_ref().filter(|f| !f.is_empty()) {
            crate::names::passphrase::use_file(file.as_ref());
        }
        if self.allow_http {
            client::allow_http_in_process();
        }
        let given = [self.command.named_nodes(), &self.node].concat();
        // A token in the environment must not stop the work on local files.
        let asks_nodes = !matches!(
            self.command,
            Command::Keys(_)
                | Command::Init(_)
                | Command::Genesis(_)
                | Command::Completions(_)
                | Command::Man(_)
        );
        let apply =
            || crate::nodes::credentials::apply(context.out, &context.dir, &given, asks_nodes);
        match &self.command {
            Command::Node(_) | Command::Signer(_) | Command::Remote(_) => Ok(()),
            Command::Backup(args) => crate::commands::backup::apply_secrets(context, args, apply),
            _ => apply(),
        }
    }

    /// Keeps the states of this process within `--state-memory`. A node has a setting instead,
    /// which the option overrides.
    pub fn apply_state_memory(&self, context: &Context) {
        let settings = StateSettings::with_memory(self.state_memory.map(|size| size.0));
        if let Some(warning) = settings.warning() {
            context.out.note(&format!("warning: {warning}"));
        }
        if !matches!(self.command, Command::Node(_) | Command::Join(_)) {
            settings.apply_to_process(&crate::files::temp_dir_on_disk(), end_without_scratch);
        } else if settings.memory.is_some() && matches!(self.command, Command::Node(_)) {
            settings.apply_to_process(&context.dir, end_without_scratch);
        }
    }

    pub fn check_csv(&self) -> Result<(), Failure> {
        if self.bom && !self.csv {
            return Err(Failure::usage("--bom requires --csv").help("add --csv"));
        }
        match self.csv && (self.json || self.command.csv_list(self.bom).is_none()) {
            true => Err(Failure::usage(
                "--csv works only for a command that prints a list, and not with --json or --dry-run",
            )
            .help("remove --csv")),
            false => Ok(()),
        }
    }

    pub fn context(&self) -> Context {
        Context {
            out: Output::new(self.json).with_csv(
                self.command
                    .csv_list(self.bom)
                    .filter(|_| self.csv && !self.json),
            ),
            dir: Home::at(self.dir.clone().unwrap_or_else(|| DEFAULT_DIR.into())),
            dir_given: self.dir.is_some(),
            nodes: self.node.clone(),
        }
    }
}

#[cfg(test)]
mod tests;
