//! `tintype testnet`: the commands of the testnet launcher.

mod add;
mod diverge;
mod down;
mod faults;
mod followers;
mod fund;
mod logs;
mod node_control;
mod remove;
mod resync;
mod run;
mod saved;
mod status;
mod unit;
mod up;
mod welcome;

use crate::{
    failure::{Failure, Result},
    nodes::context::Context,
    testnet::{Testnet, lock::lock_testnet},
};
use clap::{Args, Subcommand};
use node::config::{NodeDir, remotes_file};
use std::path::Path;

#[derive(Debug, Args)]
pub struct TestnetArgs {
    /// `up` if no command is given.
    #[command(subcommand)]
    pub command: Option<TestnetCommand>,
    #[command(flatten)]
    pub up: up::UpArgs,
}

#[derive(Debug, Subcommand)]
pub enum TestnetCommand {
    /// Create the testnet if needed and start all nodes
    Up(up::UpArgs),
    /// Run a command with a temporary testnet, and return its exit code
    #[command(after_help = "\
The command gets the testnet's folder in TINTYPE_DIR, and the nodes' URLs in TINTYPE_NODES,
separated by commas. `tintype testnet load initial` resets the testnet.

Examples:
  tintype testnet run -- pytest
  tintype testnet run --validators 1 --seed shop --accounts acme,bolt -- npm test")]
    Run(run::RunArgs),
    /// Stop all nodes and the launcher
    Down,
    /// Show the status of all nodes, and whether they agree
    Status(status::StatusArgs),
    /// Add a node and wait until it is synced
    Add(add::AddArgs),
    /// Stop a node and delete its folder. A validator leaves the set first, unless the chain would stall
    Remove(remove::RemoveArgs),
    /// Transfer an amount from the faucet to an account
    Fund(fund::FundArgs),
    /// Kill a node, like `kill -9`
    Kill(node_control::NameArgs),
    /// Stop a node gracefully
    Stop(node_control::NameArgs),
    /// Start a stopped node
    Start(node_control::StartArgs),
    /// Stop a node gracefully, and start it again
    Restart(node_control::NameArgs),
    /// Restart a node with its newest snapshot, and get everything after it from the other nodes. Use this if the node's data is wrong
    Resync(resync::ResyncArgs),
    /// Suspend a node's process (SIGSTOP)
    Pause(node_control::NameArgs),
    /// Resume a suspended node (SIGCONT)
    Resume(node_control::NameArgs),
    /// Cut the links between groups of nodes, in place of an earlier partition. Clients still reach all nodes
    Partition(faults::PartitionArgs),
    /// Delay links between nodes, or limit their rate
    Link(faults::LinkArgs),
    /// Remove the partition and all link limits
    Heal,
    /// Change one balance in a node's state, as bad memory would. A restart repairs the node
    Diverge(diverge::DivergeArgs),
    /// Show a node's log
    Logs(logs::LogsArgs),
    /// Save a copy of the whole testnet under a name
    Save(saved::SavedArgs),
    /// Reset the testnet to a saved copy: remove all faults, and start the nodes that ran then
    Load(saved::SavedArgs),
    /// List the saved copies
    Saved,
}

impl TestnetCommand {
    /// Whether the testnet is locked for the whole command, see [`crate::testnet::lock`].
    const fn is_locked_throughout(&self) -> bool {
        let changes_no_file = matches!(
            self,
            Self::Status(_) | Self::Logs(_) | Self::Saved | Self::Fund(_)
        );
        let locks_itself = matches!(
            self,
            Self::Up(_) | Self::Run(_) | Self::Down | Self::Add(_) | Self::Resync(_)
        );
        !changes_no_file && !locks_itself
    }
}

impl TestnetArgs {
    /// Whether the command handles Ctrl-C and SIGTERM itself.
    pub fn handles_signals(&self) -> bool {
        matches!(
            self.command,
            None | Some(TestnetCommand::Up(_) | TestnetCommand::Run(_))
        )
    }
}

/// # Errors
/// [`Exit::Usage`](crate::failure::Exit::Usage) if options of `up` come before another command. Clap could check this, but would also refuse
/// global options there, such as `--dir`.
pub fn run(context: &Context, args: TestnetArgs) -> Result {
    // `--state-memory` is a global option, too.
    let only_global = up::UpArgs {
        memory: args.up.memory,
        ..Default::default()
    };
    if args.command.is_some() && args.up != only_global {
        return Err(
            Failure::usage("options of `testnet up` do not belong before another command")
                .help("put the options after the command, as in `tintype testnet up --detach`"),
        );
    }
    if !matches!(
        args.command,
        Some(TestnetCommand::Status(_) | TestnetCommand::Fund(_) | TestnetCommand::Run(_))
    ) {
        refuse_real_network(&context.dir)?;
    }
    let command = args.command.unwrap_or(TestnetCommand::Up(args.up));
    let lock = || lock_testnet(&context.testnet()?);
    let _lock = command.is_locked_throughout().then(lock).transpose()?;
    match command {
        TestnetCommand::Up(args) => up::run(context, &args),
        TestnetCommand::Run(args) => run::run(context, &args),
        TestnetCommand::Down => down::run(context),
        TestnetCommand::Status(args) => status::run(context, &args),
        TestnetCommand::Add(args) => add::run(context, &args),
        TestnetCommand::Remove(args) => remove::run(context, &args),
        TestnetCommand::Fund(args) => fund::run(context, &args),
        TestnetCommand::Kill(args) => node_control::kill(context, &args),
        TestnetCommand::Stop(args) => node_control::stop(context, &args),
        TestnetCommand::Start(args) => node_control::start(context, &args),
        TestnetCommand::Resync(args) => resync::run(context, &args),
        TestnetCommand::Pause(args) => node_control::pause(context, &args),
        TestnetCommand::Resume(args) => node_control::resume(context, &args),
        TestnetCommand::Restart(args) => node_control::restart(context, &args),
        TestnetCommand::Partition(args) => faults::partition(context, &args),
        TestnetCommand::Link(args) => faults::link(context, &args),
        TestnetCommand::Heal => faults::heal(context),
        TestnetCommand::Diverge(args) => diverge::run(context, &args),
        TestnetCommand::Logs(args) => logs::run(context, &args),
        TestnetCommand::Save(args) => saved::save(context, &args),
        TestnetCommand::Load(args) => saved::load(context, &args),
        TestnetCommand::Saved => saved::list(context),
    }
}

/// The folder of a node has a genesis, too, and so can one with remotes. Neither has nodes to launch.
fn refuse_real_network(dir: &Path) -> Result {
    let shown = dir.display();
    let (message, help) = if NodeDir::new(dir).config_file().is_file() {
        (
            format!("{shown} is the folder of a node, not a testnet"),
            format!(
                "run it with `tintype node --dir {shown}` or as a service, and see it with `tintype status`"
            ),
        )
    } else if remotes_file(dir).exists() && Testnet::at(dir).nodes()?.is_empty() {
        (
            format!("{shown} has remotes, and no testnet"),
            "see them with `tintype status`, or choose another --dir for the testnet".into(),
        )
    } else {
        return Ok(());
    };
    Err(Failure::failed("not_a_testnet", message).help(help))
}
