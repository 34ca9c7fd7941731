//! The commands, one file or folder each. No command imports another.

pub mod backup;
pub mod bench;
mod completions;
pub mod demo;
pub mod diff;
pub mod doctor;
pub mod events;
pub mod genesis;
pub mod init;
mod invite;
mod join;
pub mod keys;
mod man;
pub mod migrate;
pub mod mirror;
pub mod node;
pub mod picture;
pub mod program;
pub mod query;
pub mod remote;
pub mod restore;
mod signer;
pub mod snapshot;
pub mod status;
pub mod testnet;
mod token;
pub mod tx;
pub mod verify;

use crate::{
    archives::name::height_unless_file, failure::Result, nodes::context::Context,
    setup::new_node::InitArgs,
};
use backup::BackupArgs;
use bench::BenchArgs;
use clap::Subcommand;
use completions::CompletionsArgs;
use demo::DemoArgs;
use diff::DiffArgs;
use events::EventsArgs;
use genesis::GenesisArgs;
use keys::KeysCommand;
use man::ManArgs;
use migrate::MigrateArgs;
use mirror::MirrorArgs;
use node::NodeArgs;
use picture::PictureCommand;
use program::ProgramCommand;
use query::QueryArgs;
use remote::RemoteCommand;
use restore::RestoreArgs;
use snapshot::SnapshotCommand;
use status::StatusArgs;
use testnet::TestnetArgs;
use tx::TxArgs;
use verify::VerifyCommand;

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a testnet on this machine
    #[command(after_help = "\
Examples:
  tintype testnet                        # create or resume ./testnet, and show it until Ctrl-C
  tintype testnet --detach               # run in the background
  tintype testnet run -- pytest          # run a command with a temporary testnet
  tintype testnet --fresh --validators 7 # replace it with a new one of seven validators
  tintype testnet --fresh --entries 1000000
  tintype testnet status --watch
  tintype testnet add --validator
  tintype testnet add --sync snapshot
  tintype testnet --fork http://192.0.2.7:26001 --dir fork
  tintype testnet save before
  tintype testnet load before
  tintype testnet kill node2
  tintype testnet start node2
  tintype testnet down")]
    Testnet(TestnetArgs),
    /// Show the nodes of a network: heights, agreement, absent validators and problems
    #[command(after_help = "\
Examples:
  tintype status --dir /var/lib/tintype      # this node, and its remotes or the validators
  tintype status http://192.0.2.7:26001 http://192.0.2.8:26001
  tintype status --watch
  tintype status --wait 60                   # before you restart the next node
  tintype status paris --ready               # as a probe

Exit codes: 0 all is well; 1 a node does not answer, is not synced or reports a problem;
4 nodes disagree or run different chains; 5 no node answers, or with --ready one is not ready.")]
    Status(StatusArgs),
    /// Manage the remote nodes that commands and the explorer use
    #[command(subcommand)]
    #[command(after_help = "\
Examples:
  tintype remote add rome http://192.0.2.7:26001 --dir /var/lib/tintype
  tintype remote add oslo https://oslo.example/tintype
  tintype remote list
  tintype remote remove oslo")]
    Remote(RemoteCommand),
    /// Manage a node's API tokens
    #[command(subcommand)]
    #[command(after_help = "\
Examples:
  tintype token add shop --scope send --dir /var/lib/tintype
  TINTYPE_TOKEN=TOKEN tintype status https://rome.example
  tintype token remove shop --dir /var/lib/tintype")]
    Token(token::TokenCommand),
    /// Run a remote signer that holds a validator's key
    #[command(after_help = "\
Examples:
  tintype signer --dir /var/lib/tintype-signer --listen 192.0.2.7:26002 --allow ttpub1rryazy5rt64t6ym9mjp7hcnhjm29kf23jq4kkh2ck5q97usgw4xqnf5zwn")]
    Signer(signer::SignerArgs),
    /// Send a transaction and wait until it is committed
    #[command(after_help = "\
Examples:
  tintype tx transfer alice bob 5
  tintype tx space create notes --writer bob
  tintype tx put notes greeting hello --from bob
  tintype tx put notes greeting bye --if-version 1
  tintype tx put notes picture --value-file picture.png
  tintype tx transfer alice bob 5 --dry-run  # what it would do
  tintype tx pay payouts.csv --label march   # each row once, however often it is run
  tintype tx import people people.csv --key-column id --label first
  tintype tx batch operations.json           # several operations, all or none
  tintype tx validator add node4
  tintype tx validator replace node3 node5   # one change for both
  tintype tx parameter snapshot_interval 50
  tintype tx fees --per-kib 5 --per-million-fuel 10 --collector dave")]
    Tx(TxArgs),
    /// Show accounts, spaces, records, transactions, blocks and validators
    #[command(after_help = "\
Examples:
  tintype query account alice
  tintype query account alice --height 120   # as of a recent block, or of a snapshot
  tintype query record notes greeting
  tintype query space notes --all            # all of its records, proven complete
  tintype query space log --prefix sensor1/ --reverse --limit 10
  tintype query accounts
  tintype query statement alice --since 2026-03 --until 2026-03 --csv
  tintype query history alice                # what it sent and received, newest first
  tintype query history --space notes --key greeting
  tintype query tx 1f0c9a7b                  # by the first 8 or more digits of the id
  tintype query block latest
  tintype query changes                      # changes that need more approvals")]
    Query(QueryArgs),
    /// Write, deploy and call programs (WebAssembly smart contracts)
    #[command(subcommand)]
    #[command(after_help = "\
Examples:
  tintype program new counter                # a Rust project with tests
  tintype program build counter
  tintype program deploy counter counter/counter.wasm
  tintype program call counter add '{\"by\":2}'
  tintype program call counter add --dry-run # its changes and fuel
  tintype program query counter count
  tintype events --space counter             # its events")]
    Program(ProgramCommand),
    /// Show blocks and transactions as they happen
    #[command(after_help = "\
Examples:
  tintype events
  tintype events --account alice             # only what alice sends or receives
  tintype events --payments --account bob    # each payment to bob
  tintype events --space notes --key draft/ --json
  tintype events --from 1                    # everything since the first block")]
    Events(EventsArgs),
    /// Manage the keys that sign transactions
    #[command(subcommand)]
    #[command(after_help = "\
Examples:
  tintype keys add erin
  tintype tx transfer alice erin 100         # creates the account
  tintype keys export erin erin.key")]
    Keys(KeysCommand),
    /// List, take, export, import and compare snapshots
    #[command(subcommand)]
    #[command(after_help = "\
Examples:
  tintype snapshot list --node node1
  tintype snapshot show 100
  tintype snapshot take
  tintype snapshot export 100 state.tintype  # every chunk is verified
  tintype snapshot verify state.tintype      # offline, with the genesis in ./testnet
  tintype snapshot import state.tintype node4
  tintype snapshot export latest backups --every 1000 --keep 10  # a file every 1000 blocks
  tintype snapshot export 100 s3://backups/tintype   # uploads only missing chunks
  tintype snapshot verify s3://backups/tintype@100   # without @HEIGHT, the newest
  tintype snapshot diff 100 latest")]
    Snapshot(SnapshotCommand),
    /// Show the pending transactions of the whole network at a snapshot height
    #[command(subcommand)]
    #[command(after_help = "\
Examples:
  tintype picture list
  tintype picture show                       # the newest one
  tintype picture show 100 --svg picture.svg # as a drawing
  tintype picture diff 100 200
  tintype picture prove 1f0c9a7b 100 --json  # verify it with `tintype verify answer FILE`
  tintype picture check state.tintype        # offline")]
    Picture(PictureCommand),
    /// Back up a chain's snapshots and blocks continuously, until Ctrl-C
    #[command(after_help = "\
Examples:
  tintype backup backups
  tintype backup s3://backups/tintype --every 10000 --keep 10
  tintype backup verify backups              # rehearse a restore")]
    Backup(BackupArgs),
    /// Copy a chain into SQLite or PostgreSQL as it grows, until Ctrl-C
    #[command(after_help = "\
Examples:
  tintype mirror ledger.sqlite
  tintype mirror postgres://tintype@localhost/ledger
  tintype mirror ledger.sqlite --once --from backups
  tintype mirror verify ledger.sqlite        # compare it with the certified chain")]
    Mirror(MirrorArgs),
    /// Start a new network from an archive, a backup or node folders, with pending transactions
    #[command(after_help = "\
Examples:
  tintype restore state.tintype --dir new --dry-run
  tintype restore state.tintype --dir new --validators 7
  tintype restore state.tintype --dir new --in-flight drop
  tintype restore testnet/node0 testnet/node2 --dir new
  tintype restore backups --dir new --to-height 1200
  tintype restore backups --dir new --label attempt-1 --key old/key --validator paris=PUBLIC_KEY")]
    Restore(Box<RestoreArgs>),
    /// Convert a stopped testnet or node of protocol 2 (release 0.1.0)
    #[command(after_help = "\
Examples:
  tintype migrate                            # ./testnet; the original files stay
  tintype migrate --dir /var/lib/tintype --dry-run")]
    Migrate(MigrateArgs),
    /// Check that nodes agree, or verify a chain, a ledger or a saved answer
    #[command(subcommand)]
    #[command(after_help = "\
Examples:
  tintype verify roots                       # all validators, the nodes in --dir, and its remotes
  tintype verify roots --node paris --node http://192.0.2.7:26001
  tintype verify chain                       # from the genesis, like a light client
  tintype verify chain --node http://192.0.2.7:26001 --trusting-period 7d
  tintype verify ledger node0                # works on a stopped node, too
  tintype verify ledger /var/lib/tintype")]
    Verify(VerifyCommand),
    /// Compare the states of two nodes, entry by entry
    #[command(after_help = "\
Examples:
  tintype diff node0 node3
  tintype diff rome --dir /var/lib/tintype   # with the node of this folder
  tintype diff node0 http://192.0.2.7:26001 --height 120")]
    Diff(DiffArgs),
    /// Measure the throughput and latency of the network
    #[command(after_help = "\
Examples:
  tintype bench --seconds 30                 # maximum throughput
  tintype bench --random --accounts 1000000  # the same among a million accounts
  tintype bench --rate 500                   # latency at 500 transactions per second")]
    Bench(BenchArgs),
    /// Run a small app while nodes fail, and check that its data stays correct
    #[command(after_help = "\
Examples:
  tintype demo cloud                         # on a testnet of its own, which is deleted afterwards
  tintype demo traffic --seconds 60
  tintype demo document --overwrite          # loses words, and shows which picture still has them")]
    Demo(DemoArgs),
    /// Create a node: its folder, key and configuration
    #[command(after_help = "\
Examples:
  tintype init --dir /var/lib/tintype --name paris --peer 192.0.2.7:26000 --http 0.0.0.0:26001
  tintype init --dir /var/lib/tintype --name lima --peer rome.example:26000 --genesis genesis.json
  tintype init --dir paris --keep-bytes 50GiB --log-format json

For a new chain, create genesis.json with `tintype genesis` and copy it to every node's folder.")]
    Init(InitArgs),
    /// Print an invitation for another node to join this chain. It contains no secret
    #[command(after_help = "\
Example:
  tintype invite --dir /var/lib/tintype      # then, on the new host: tintype join LINE")]
    Invite(invite::InviteArgs),
    /// Create a node from an invitation, and sync it. On a private chain, wait for the validators' approval
    #[command(after_help = "\
Example:
  tintype join LINE --dir /var/lib/tintype --name lima --http 0.0.0.0:26001

If it is interrupted, run it again. Then start the node with `tintype node`.")]
    Join(join::JoinArgs),
    /// Create a genesis from the keys of several nodes
    #[command(after_help = "\
Examples:
  tintype genesis paris/ rome/ oslo/ bern/   # folders created by `tintype init`
  tintype genesis paris=PUBLIC_KEY rome=PUBLIC_KEY --account treasury=ADDRESS=1000000 --out genesis.json
  tintype genesis paris.json rome.json --member paris-sentry.json --member rome-sentry.json

The chain is private, unless you pass --open.")]
    Genesis(GenesisArgs),
    /// Run a node
    #[command(after_help = "\
Examples:
  tintype node --dir /var/lib/tintype        # contains tintype.toml, key and genesis.json
  echo --from-backup >/var/lib/tintype/start-once   # under a supervisor: options for the next start only")]
    Node(NodeArgs),
    /// Check a testnet or a node for problems
    #[command(after_help = "\
Examples:
  tintype doctor                             # check the testnet
  tintype doctor --dir /var/lib/tintype      # check a node")]
    Doctor(crate::nodes::strictness::StrictArgs),
    /// Generate a shell completion script
    #[command(after_help = "\
Examples:
  tintype completions bash                   # in ~/.bashrc: source <(tintype completions bash)
  tintype completions zsh                    # save it as _tintype in a folder of $fpath
  tintype completions fish                   # save it as ~/.config/fish/completions/tintype.fish")]
    Completions(CompletionsArgs),
    /// Write a man page for each command
    #[command(after_help = "\
Example:
  tintype man ~/.local/share/man/man1        # then: man tintype-tx-transfer")]
    Man(ManArgs),
}

impl Command {
    /// Whether the command handles Ctrl-C and SIGTERM itself.
    pub fn handles_signals(&self) -> bool {
        match self {
            Self::Node(_) | Self::Demo(_) => true,
            Self::Testnet(args) => args.handles_signals(),
            _ => false,
        }
    }

    /// The nodes or the sources that the command names itself, besides those of `--node`.
    pub fn named_nodes(&self) -> &[String] {
        match self {
            Self::Status(args) => &args.nodes,
            Self::Diff(args) => &args.nodes,
            Self::Restore(args) => &args.from,
            Self::Mirror(args) => &args.source.from,
            Self::Testnet(args) => match &args.command {
                Some(testnet::TestnetCommand::Up(up)) => up.fork.as_slice(),
                Some(testnet::TestnetCommand::Run(run)) => run.up.fork.as_slice(),
                _ => args.up.fork.as_slice(),
            },
            _ => &[],
        }
    }

    /// Whether the command works on files alone, so that `--node` would mislead.
    fn ignores_node(&self) -> bool {
        if let Self::Program(command) = self {
            return command.works_on_files();
        }
        if let Self::Snapshot(SnapshotCommand::Import { from, .. }) = self {
            return height_unless_file(from).is_none();
        }
        matches!(
            self,
            Self::Remote(_)
                | Self::Restore(_)
                | Self::Migrate(_)
                | Self::Init(_)
                | Self::Join(_)
                | Self::Genesis(_)
                | Self::Node(_)
                | Self::Signer(_)
                | Self::Doctor(_)
                | Self::Verify(VerifyCommand::Ledger { .. })
        )
    }
}

/// Runs a command. `program` builds the definition of the whole command line.
pub fn run(context: &Context, command: Command, program: fn() -> clap::Command) -> Result {
    if command.ignores_node() && !context.nodes.is_empty() {
        let note = "warning: --node has no effect: this command works on the files here";
        context.out.note(note);
    }
    match command {
        Command::Testnet(args) => testnet::run(context, args),
        Command::Status(args) => status::run(context, &args),
        Command::Remote(command) => remote::run(context, &command),
        Command::Token(command) => token::run(context, &command),
        Command::Signer(args) => signer::run(context, &args),
        Command::Tx(args) => tx::run(context, &args),
        Command::Query(args) => query::run(context, &args),
        Command::Program(command) => program::run(context, &command),
        Command::Events(args) => events::run(context, &args),
        Command::Keys(command) => keys::run(context, &command),
        Command::Snapshot(command) => snapshot::run(context, &command),
        Command::Picture(command) => picture::run(context, &command),
        Command::Restore(args) => restore::run(context, *args),
        Command::Backup(args) => backup::run(context, &args),
        Command::Mirror(args) => mirror::run(context, &args),
        Command::Migrate(args) => migrate::run(context, &args),
        Command::Verify(command) => verify::run(context, &command),
        Command::Diff(args) => diff::run(context, &args),
        Command::Bench(args) => bench::run(context, &args),
        Command::Demo(args) => demo::run(context, args),
        Command::Init(args) => init::run(context, &args),
        Command::Invite(args) => invite::run(context, &args),
        Command::Join(args) => join::run(context, &args),
        Command::Genesis(args) => genesis::run(context, &args),
        Command::Node(args) => node::run(context, &args),
        Command::Doctor(strict) => doctor::run(context, strict),
        Command::Completions(args) => completions::run(context, &args, program()),
        Command::Man(args) => man::run(context, &args, program()),
    }
}
