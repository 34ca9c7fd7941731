//! The root of trust for what an approving command reads and reports.

use crate::{
    failure::Result,
    nodes::{context::Context, pinning::fetch_genesis, running_client},
};
use client::{Client, ProofChecker, api, paths};
use ledger::genesis::Genesis;

/// The folder's genesis, or else the one that hashes to the chain that the command signs for.
pub fn genesis_for(context: &Context, client: &Client) -> Result<Genesis> {
    if context.dir.has_genesis() {
        return context.dir.genesis();
    }
    let chain = match context.dir.chain_id()? {
        Some(pinned) => pinned,
        None => client.get::<api::Status>(paths::STATUS)?.chain_id,
    };
    Ok(fetch_genesis(client, chain)?.0)
}

/// The operator's own node is believed if it lacks the headers that lead from the genesis, as after
/// it has joined from a trusted block.
pub fn checker_for<'a>(
    context: &Context,
    client: &'a Client,
    genesis: Genesis,
) -> ProofChecker<'a> {
    let nodes = context.local_nodes().unwrap_or_default();
    let mut own = nodes.iter().filter_map(running_client);
    let is_own = own.any(|own| own.url() == client.url());
    ProofChecker::new(Some(genesis), client)
        .any_age()
        .allow_unverified(is_own)
}
