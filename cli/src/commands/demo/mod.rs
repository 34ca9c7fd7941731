//! `tintype demo`: three programs that run on a testnet of their own while nodes fail. Each has a guarantee, and checks it in
//! every picture.
//!
//! `cloud.rs`, `document.rs` and `traffic.rs` are examples of how to build on Tintype: they use only the public client. `stage.rs` runs
//! them, and `testnet.rs` provides the nodes.

mod cloud;
mod document;
mod participant;
mod stage;
mod testnet;
mod traffic;

use crate::{failure::Result, nodes::context::Context};
use clap::{Args, Subcommand};
use cloud::Cloud;
use document::Document;
use traffic::Traffic;

#[derive(Clone, Copy, Debug, Args)]
pub struct DemoArgs {
    #[command(subcommand)]
    pub command: DemoCommand,
    /// How many seconds to run
    #[arg(long, global = true, value_name = "S", default_value_t = 20, value_parser = clap::value_parser!(u64).range(5..=600))]
    pub seconds: u64,
}

#[derive(Clone, Copy, Debug, Subcommand)]
pub enum DemoCommand {
    /// Several people edit one document at once, each through another node
    Document {
        /// Write without checking whether somebody else has written since. This breaks the guarantee: words are lost, and the demo shows which
        #[arg(long)]
        overwrite: bool,
    },
    /// Devices move items between stores. No item is lost or counted twice
    Cloud,
    /// Every traffic light of a small city is a device with its own key. No two conflicting lights are green
    Traffic,
}

/// # Errors
/// Exit code 4 if the guarantee was broken.
pub fn run(context: &Context, args: DemoArgs) -> Result {
    // A demo kills nodes and spends money, so it must never run on the user's own network.
    if context.dir_given || !context.nodes.is_empty() {
        context.out.note(
            "warning: a demo runs on its own temporary testnet, so --dir, TINTYPE_DIR and --node have no effect",
        );
    }
    match args.command {
        DemoCommand::Document { overwrite } => {
            stage::run(context, &Document::new(overwrite), args.seconds)
        }
        DemoCommand::Cloud => stage::run(context, &Cloud::default(), args.seconds),
        DemoCommand::Traffic => stage::run(context, &Traffic::default(), args.seconds),
    }
}
