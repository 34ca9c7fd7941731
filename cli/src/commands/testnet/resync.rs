//! `tintype testnet resync NAME`: gives a node with wrong data a correct state again.

use super::add::{other_nodes, show_synced, wait_until_synced};
use crate::{
    failure::Result,
    nodes::context::Context,
    setup::claim::set_blocks_aside,
    testnet::{
        blocks::{self, Loss},
        launch,
        lock::lock_testnet,
        process,
    },
};
use clap::Args;
use std::time::Duration;

/// How long the node may take to sync by default.
const TIMEOUT_S: u64 = 600;

#[derive(Clone, Debug, Args)]
pub struct ResyncArgs {
    /// Name of the node
    pub name: String,
    /// Seconds to wait until the node is synced
    #[arg(long, value_name = "S", default_value_t = TIMEOUT_S)]
    pub timeout: u64,
    /// Set its blocks aside even if no other node has them
    #[arg(long)]
    pub force: bool,
}

/// Stops the node, sets its blocks aside, and starts it again.
///
/// # Errors
/// If no other node is running or has the blocks, or the node is not synced in time.
pub fn run(context: &Context, args: &ResyncArgs) -> Result {
    let testnet = context.testnet()?;
    let lock = lock_testnet(&testnet)?;
    let node = testnet.node(&args.name)?;
    launch::check_versions(std::slice::from_ref(&node))?;
    let others = other_nodes(context, &testnet, &node.name)?;
    if !args.force {
        blocks::refuse_loss(&testnet, std::slice::from_ref(&node.name), Loss::Logs)?;
    }
    process::stop_all(std::slice::from_ref(&node), &|| false);
    process::wait_for_killed(std::slice::from_ref(&node));
    set_blocks_aside(&node.dir)?;
    launch::start_one(context.out, &testnet, &node)?;
    drop(lock);
    let limit = Duration::from_secs(args.timeout);
    wait_until_synced(context.out, &testnet, &node, &others, limit)?;
    show_synced(context, &testnet, &node.name)
}
