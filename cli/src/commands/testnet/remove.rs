//! `tintype testnet remove`: takes a node out of the chain's validators and members, and deletes it.
//!
//! Nothing is deleted before the chain has done its part, so a command that fails can be repeated.

use super::add::approve;
use crate::{
    failure::{Exit, Failure, Result},
    governance::{
        approvals::{deadline_of, wait_for_height},
        changes::{Change, ChangeState},
    },
    names::{Names, typed::TypedIdentities},
    nodes::{best_client, context::Context, running_client, sender::Options},
    sending::review::{Consent, Review},
    setup::settle::settle,
    testnet::{
        LocalNode, Testnet,
        blocks::{self, Loss},
        create::make_dir,
        layout::Layout,
        network_config, process, removal, saved,
    },
};
use clap::Args;
use client::{Client, api, paths};
use ledger::{
    keys::PublicKey, members::NetworkChange, units::Power, validator_change::ValidatorChange,
};
use node::config::{import_key, write_key};
use serde_json::json;
use std::{path::PathBuf, time::Duration};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
const CHANGE_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, Args)]
pub struct RemoveArgs {
    /// Name of the node, for example node2
    pub name: String,
    /// Remove it even if a saved copy needs its key, or if it has blocks that no other node has
    #[arg(long)]
    pub force: bool,
}

/// A node to remove. Its folder may be gone already.
struct Leaving {
    name: String,
    member: Option<LocalNode>,
    key: PublicKey,
}

/// # Errors
/// `no_quorum` if the chain would stall, or is stalled and must approve the removal.
/// `still_needed` if something would be lost with the node.
pub(super) fn run(context: &Context, args: &RemoveArgs) -> Result {
    let (testnet, name) = (context.testnet()?, &args.name);
    let layout = Layout::of(&testnet)?;
    if let Some(validator) = layout.guarded_by(name) {
        let message = format!("{name} is the only link of {validator} to the other nodes");
        let help = format!("remove both with `tintype testnet remove {validator}`");
        return Err(Failure::usage(message).help(help));
    }
    let names = Vec::from_iter(
        [name.as_str()]
            .into_iter()
            .chain(layout.sentry_of(name))
            .map(str::to_owned),
    );
    let client = staying_node(&testnet, &names)?;
    let state = ChangeState::of(context, &client, None)?;
    let mut leaving = vec![find(&testnet, &state, name)?];
    leaving.extend(
        layout
            .sentry_of(name)
            .and_then(|sentry| find(&testnet, &state, sentry).ok()),
    );
    if !args.force {
        let of_key = refuse_loss_of_key(&testnet, &leaving[0]);
        match (blocks::refuse_loss(&testnet, &names, Loss::Folder), of_key) {
            // `--force` accepts both losses, so the user must learn of both.
            (Err(mut both), Err(of_key)) => {
                both.message = format!("{}; and {}", both.message, of_key.message);
                return Err(both);
            }
            (of_blocks, of_key) => of_blocks.and(of_key)?,
        }
    }

    let mut was_validator = false;
    for node in &leaving {
        was_validator |= leave_validators(context, &client, node)?;
    }
    let mut kept_keys = Vec::new();
    for node in &leaving {
        leave_members(context, &client, node)?;
        kept_keys.extend(keep_used_key(&testnet, &client, node)?);
    }
    let members = Vec::from_iter(leaving.into_iter().filter_map(|node| node.member));
    process::stop_all(&members, &|| false);
    process::check_ended(&members)?;
    removal::delete_nodes(&testnet, &names)?;
    testnet.publish_accounts()?;
    settle(context.out, &testnet, &[])?;

    let document = json!({
        "name": name, "sentry": layout.sentry_of(name), "was_validator": was_validator,
        "kept_keys": kept_keys,
    });
    context.out.result(&document, || {
        let role = if was_validator { "the validator " } else { "" };
        let kept = kept_keys.iter().map(|file| {
            format!(
                "its account is in use, so its key stays as {}\n",
                file.display()
            )
        });
        format!(
            "removed {role}{}\n{}",
            names.join(" and "),
            String::from_iter(kept)
        )
    });
    Ok(())
}

/// Only the chain knows whether a node is a validator.
fn staying_node(testnet: &Testnet, leaving: &[String]) -> Result<Client> {
    let mut others = testnet.nodes()?;
    others.retain(|node| !leaving.contains(&node.name));
    if others.is_empty() {
        let message = format!("{} is the testnet's only node", leaving[0]);
        return Err(Failure::new(Exit::Refused, "no_quorum", message)
            .help("start over with `tintype testnet --fresh`"));
    }
    best_client(others.iter().filter_map(running_client).collect()).ok_or_else(|| {
        Failure::unreachable("no other node is running, so the validators are not known")
            .help("start the testnet with `tintype testnet --detach`")
    })
}

fn find(testnet: &Testnet, state: &ChangeState, name: &str) -> Result<Leaving> {
    let member = testnet.node(name);
    let own = member
        .as_ref()
        .ok()
        .map(|member| member.dir.validator_key());
    let listed = network_config::former_nodes(testnet)?.remove(name);
    let holder = state.validator_names.holder(name, state.latest());
    let on_chain = holder.and_then(|address| Some(state.latest().get(&address)?.public_key));
    let key = match (own, listed.or(on_chain)) {
        (Some(Ok(key)), _) | (_, Some(key)) => key,
        (Some(Err(unreadable)), None) => return Err(unreadable.into()),
        (None, None) => return member.and(Err(Failure::not_found("no such node"))),
    };
    Ok(Leaving {
        name: name.to_owned(),
        member: member.ok(),
        key,
    })
}

/// A saved copy has no keys, and goes on with the validators of its time.
fn refuse_loss_of_key(testnet: &Testnet, node: &Leaving) -> Result {
    let copies = saved::folders_needing(testnet, &node.key)?;
    if copies.is_empty() || node.member.is_none() {
        return Ok(());
    }
    let copies = Vec::from_iter(copies.iter().map(|folder| folder.display().to_string()));
    let message = format!(
        "the key of {} is needed to load {}",
        node.name,
        copies.join(", ")
    );
    Err(Failure::new(Exit::Refused, "still_needed", message)
        .help("delete the saved copies first, or add --force"))
}

/// Returns whether the node was a validator. Its votes are not needed afterwards.
fn leave_validators(context: &Context, client: &Client, node: &Leaving) -> Result<bool> {
    let state = ChangeState::of(context, client, None)?;
    let (address, sets) = (node.key.address(), &state.sets);
    let all = [&sets.current, &sets.next, &sets.after_next];
    if all.iter().all(|set| set.get(&address).is_none()) {
        return Ok(false);
    }
    let mut approved_at = state.proof.height;
    if state.latest().get(&address).is_some() {
        let change = Change::Validator(ValidatorChange::of_power(node.key, Power(0)));
        refuse_stall(context, client, &state, &change, &node.name)?;
        approved_at = approve(context, client, &state, &change)?;
    }
    let deadline = deadline_of(Options::waiting(Some(CHANGE_TIMEOUT)));
    wait_for_height(&[client], approved_at.after(2), deadline)?;
    Ok(true)
}

fn refuse_stall(
    context: &Context,
    client: &Client,
    state: &ChangeState,
    change: &Change,
    name: &str,
) -> Result {
    if state.latest().iter().count() == 1 {
        let message = format!("{name} is the only validator, so the chain would stall");
        return Err(Failure::new(Exit::Refused, "no_quorum", message)
            .help("add another one first, with `tintype testnet add --validator`"));
    }
    require_blocks(context, client, name)?;
    let names = Names::of(&context.dir);
    let review = Review {
        context,
        client,
        typed: &TypedIdentities::new(&names),
        consent: Consent::default(),
    };
    review
        .run(&[change.operation()])
        .map(drop)
        .map_err(|failure| match &*failure.code {
            "no_quorum" => {
                failure.help("follow the remedies of `tintype status`, or remove them first")
            }
            _ => failure,
        })
}

/// An approval that waits in a stalled chain would take effect at any later time.
fn require_blocks(context: &Context, client: &Client, name: &str) -> Result {
    // The nodes need seconds to notice one.
    if let Some(partition) = context.testnet()?.partition() {
        let message = format!("the chain could stall if {name} left during the {partition}");
        return Err(Failure::new(Exit::Refused, "no_quorum", message)
            .help("run `tintype testnet heal` first"));
    }
    if client
        .status(ANSWER_TIMEOUT)?
        .stands_still_seconds
        .is_none()
    {
        return Ok(());
    }
    let message = format!("the chain is stalled, so it cannot approve that {name} leaves");
    Err(Failure::new(Exit::Refused, "no_quorum", message).help("see why with `tintype status`"))
}

fn leave_members(context: &Context, client: &Client, node: &Leaving) -> Result {
    let state = ChangeState::of(context, client, None)?;
    if !state.members.keys.contains(&node.key) {
        return Ok(());
    }
    require_blocks(context, client, &node.name)?;
    let change = Change::Network(NetworkChange::RemoveMember(node.key));
    approve(context, client, &state, &change).map(drop)
}

/// Makes the node's key a client key, if its account has money or entries.
fn keep_used_key(testnet: &Testnet, client: &Client, node: &Leaving) -> Result<Option<PathBuf>> {
    let Some(source) = node.member.as_ref().map(|member| member.dir.key_file()) else {
        return Ok(None);
    };
    let account = match client.get::<api::Account>(&paths::account(&node.key.address())) {
        Err(error) if error.code == "not_found" => return Ok(None),
        found => found?.account,
    };
    if account.balance.0 == 0 && account.entries == 0 || !source.is_file() {
        return Ok(None);
    }
    // The name itself stays free for a new node.
    let name = format!("{}-{:.8}", node.name, node.key.address());
    let file = testnet.keys_dir().join(name);
    make_dir(&testnet.keys_dir())?;
    let key = import_key(&source)?;
    // An earlier attempt may have kept it.
    if !import_key(&file).is_ok_and(|kept| kept.public_key() == key.public_key()) {
        write_key(&file, &key)?;
    }
    Ok(Some(file))
}
