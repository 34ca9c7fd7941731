//! `tintype verify`: checks that nodes agree, and verifies ledgers, chains and saved answers.

mod answer;
mod block_log;
mod chain;
mod roots;

use crate::{
    failure::Result,
    nodes::{context::Context, strictness::StrictArgs},
};
use clap::Subcommand;
use ledger::{light::Checkpoint, units::Height};

#[derive(Debug, Subcommand)]
pub enum VerifyCommand {
    /// Check that every validator, and every node in --dir or --node, has the certified state root
    Roots {
        /// Height to compare [default: the latest that all nodes have]
        #[arg(long, value_name = "H")]
        height: Option<u64>,
        /// Trust this block instead of the genesis. Get the hash from a source you trust
        #[arg(long, value_name = "HEIGHT:HASH")]
        trust: Option<Checkpoint>,
        #[command(flatten)]
        strict: StrictArgs,
    },
    /// Verify the certificates up to the latest block, like a light client
    Chain(chain::ChainArgs),
    /// Verify a saved answer offline, from `query ... --json --proof` or the HTTP API with `?proof=true`
    Answer(answer::AnswerArgs),
    /// Verify every hash, signature, certificate and state root in a node's block log
    Ledger {
        /// Name or folder of the node [default: the folder set with --dir]
        ledger: Option<String>,
        #[command(flatten)]
        strict: StrictArgs,
    },
}

/// # Errors
/// Exit code 4 if nodes disagree, or if verification fails or lacks evidence.
pub fn run(context: &Context, command: &VerifyCommand) -> Result {
    match command {
        VerifyCommand::Roots {
            height,
            trust,
            strict,
        } => roots::run(context, height.map(Height), *trust, *strict),
        VerifyCommand::Chain(args) => chain::run(context, args),
        VerifyCommand::Answer(args) => answer::run(context, args),
        VerifyCommand::Ledger { ledger, strict } => {
            block_log::run(context, ledger.as_deref(), *strict)
        }
    }
}
