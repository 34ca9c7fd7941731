//! `tintype invite`: prints what a new node must know of the chain.

use crate::{
    failure::{Exit, Failure, Result},
    nodes::{REMOTE_TIMEOUT, context::Context},
    setup::invitation_line,
    testnet::create::now,
};
use clap::Args;
use client::{Client, api, light_block, paths};
use ledger::{
    keys::PublicKey,
    light::{LightBlock, TRUSTING_PERIOD_MS},
    units::TimestampMs,
};
use node::runtime::bootstrap::Invitation;
use serde_json::json;

/// One that answers is enough, and each makes the line longer.
const PEERS_MAX: usize = 4;

#[derive(Debug, Args)]
pub struct InviteArgs {
    /// Print the invitation although it reveals the address of a validator behind a sentry
    #[arg(long)]
    force: bool,
}

pub fn run(context: &Context, args: &InviteArgs) -> Result {
    let mut selection = context.selection()?;
    // The invitation vouches for a block, so no other host may choose it.
    selection.nodes.retain(|node| node.local().is_some());
    if selection.nodes.is_empty() {
        return Err(
            Failure::usage("an invitation needs a node whose folder is here")
                .help("run this on the host of a node, with its --dir"),
        );
    }
    let client = selection.best()?;
    let own: api::Status = client.get_within(paths::STATUS, REMOTE_TIMEOUT)?;
    if own.block_hash.is_none() || own.sync.is_some() {
        let message = format!("{} is not synced", client.name());
        return Err(Failure::new(Exit::Unreachable, "not_ready", message)
            .help("wait for it with `tintype status --ready --wait 60`"));
    }
    let (block, time) = block_to_trust(&client, &own)?;
    let invitation = Invitation {
        chain_id: own.chain_id,
        height: block.header.height,
        block: block.header.hash(),
        validators: block.header.validators,
        time,
        peers: peers(context, args, &client, &own)?,
    };
    let line = invitation_line::encode(&invitation);
    let document = json!({
        "invitation": line, "chain_id": invitation.chain_id, "height": invitation.height, "private": own.private,
    });
    context.out.result(&document, || line.clone());
    Ok(())
}

/// A new node can use no snapshot from before the block that it trusts. So this is the block of the
/// newest snapshot, unless its validators left office long ago.
fn block_to_trust(client: &Client, status: &api::Status) -> Result<(LightBlock, TimestampMs)> {
    let head = light_block(client, &status.height.to_string())?;
    let validators = head.header.validators;
    let time = head.header.time;
    let of_snapshot = status
        .snapshot
        .as_ref()
        .map(|one| light_block(client, &one.height.to_string()));
    let is_recent = |time: TimestampMs| now().0.saturating_sub(time.0) < TRUSTING_PERIOD_MS / 2;
    Ok(match of_snapshot.and_then(std::result::Result::ok) {
        Some(block) if block.header.validators == validators => (block, time),
        Some(block) if is_recent(block.header.time) => (block.clone(), block.header.time),
        _ => (head, time),
    })
}

/// This node at its best addresses, since it cannot know which one others reach. Then the validators
/// that it is connected to.
fn peers(
    context: &Context,
    args: &InviteArgs,
    client: &Client,
    own: &api::Status,
) -> Result<Vec<(PublicKey, Vec<String>)>> {
    let listed: api::Nodes = client.get(api::paths::NODES)?;
    let member = context
        .local_nodes()?
        .into_iter()
        .find(|one| one.name == client.name());
    let config = member.map(|member| member.dir.config()).transpose()?;
    let is_hidden = config.as_ref().is_some_and(|config| !config.p2p.discovery);
    let mut validators = listed.nodes.iter().filter(|node| node.validator.is_some());
    let is_alone = validators.all(|node| !node.connected || node.node_key == own.node_key());
    if own.validator && is_hidden && is_alone && !args.force {
        let name = client.name();
        let message = format!("the invitation would reveal the address of the validator {name}");
        return Err(Failure::failed("hidden_validator", message)
            .help("run `tintype invite` for its sentry, or pass --force to invite a sentry"));
    }
    let advertised = config
        .map(|config| config.p2p.advertise)
        .unwrap_or_default();
    let addresses = node::directory::dialable(&advertised, &own.p2p);
    let own_peer = (own.node_key(), addresses);
    let others = listed.nodes.into_iter();
    let others = others.filter(|node| {
        node.validator.is_some() && node.connected && node.node_key != own.node_key()
    });
    let others = others.map(|node| (node.node_key, node.p2p.into_iter().take(1).collect()));
    let all = [own_peer].into_iter().chain(others);
    Ok(all
        .filter(|(_, addresses)| !addresses.is_empty())
        .take(PEERS_MAX)
        .collect())
}
