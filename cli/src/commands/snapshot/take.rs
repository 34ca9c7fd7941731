//! Takes a snapshot on one node.

use crate::{
    failure::Result,
    names::token_file::read_token,
    nodes::{REMOTE_TIMEOUT, context::Context, running_client, snapshot_wait::TAKE_TIMEOUT},
};
use client::{Client, api, paths};
use node::config::NodeDir;
use std::path::Path;

/// # Errors
/// `unauthorized` for a node on another host, unless `token_file` has its token.
pub fn take_on_one_node(
    context: &Context,
    client: Client,
    token_file: Option<&Path>,
) -> Result<api::Snapshot> {
    let client = match token_file {
        Some(file) => client.with_token(Some(read_token(context, file)?)),
        None => as_own_node(context, &client).unwrap_or(client),
    };
    let taken = client.post(paths::SNAPSHOTS, &serde_json::json!({}), TAKE_TIMEOUT);
    Ok(taken.map_err(|error| match &*error.code {
        "unauthorized" => error.help(
            "run this on the node's host with --dir, give its `api-token` with --token-file, or ask all nodes with --from KEY",
        ),
        _ => error,
    })?)
}

/// A URL may lead to the node of `--dir`. Any node can claim to be that one, so the token goes to
/// the address in the folder, not to the URL.
fn as_own_node(context: &Context, client: &Client) -> Option<Client> {
    NodeDir::new(&context.dir).config().ok()?;
    let own = running_client(context.local_nodes().ok()?.first()?)?;
    let key = |node: &Client| {
        let answer = node.get_within::<api::Status>(paths::STATUS, REMOTE_TIMEOUT);
        Some(answer.ok()?.node_key())
    };
    (key(&own)? == key(client)?).then_some(own)
}
