//! Creates testnets, and adds nodes to existing ones.

mod accounts;
mod existing;
mod host;
mod memory;
mod migrate;
mod nodes;
mod plan;
mod retention;
mod staging;
mod successor;

pub use accounts::{Accounts, FAUCET, IMPERSONATOR, is_reserved_name};
pub use existing::{lock_for_creation, needs_creation};
pub use host::create_host;
pub use migrate::Migration;
pub use nodes::{add_node, add_validator_node, config, restore_missing_files};
pub use plan::{Plan, VALIDATORS_MAX};
pub use staging::make_dir;
pub use successor::{SuccessorPlan, create_successor};

use super::{Testnet, copy::sync_tree, layout::Layout, network_config, seeded};
use crate::{
    failure::{Failure, Result},
    files::write_public,
};
use accounts::{create_account, create_accounts, with_listed};
use ledger::{
    genesis::{Genesis, GenesisAccount, GenesisValidator, PROTOCOL_VERSION},
    store::disk::write_atomic,
    units::{Amount, Power, TimestampMs},
};
pub use memory::{MemoryArgs, MemorySize};
use node::config::random_key;
use nodes::create_node;
use recovery::{files::workspace::Workspace, restore::report::RestoreReport};
pub use retention::{KeepArgs, shared_retention};
use staging::move_into_place;
use staging::remove_staging;
use std::{path::Path, time::SystemTime};
use successor::install;

/// Creates the testnet unless it exists. The caller holds both locks. Returns whether a new one was created.
pub fn ensure(testnet: &Testnet, plan: &Plan) -> Result<bool> {
    ensure_with(testnet, plan, &[])
}

/// Like [`ensure`], with more accounts. One with the key of a usual account sets its balance.
pub fn ensure_with(testnet: &Testnet, plan: &Plan, listed: &[GenesisAccount]) -> Result<bool> {
    let is_new = needs_creation(testnet, plan)?;
    if !is_new {
        existing::check_has_accounts(testnet, listed)?;
    }
    let staging = testnet.staging();
    remove_staging(&staging)?;
    if is_new {
        let created = create(testnet, &staging, (plan, listed), None).and_then(|()| {
            testnet.wipe()?;
            move_into_place(testnet, &staging)
        });
        // If the testnet is incomplete, the staging folder stays as a sign that the nodes there may be replaced.
        if testnet.genesis_file().exists() || testnet.nodes()?.is_empty() {
            remove_staging(&staging)?;
        }
        created?;
    }
    Ok(is_new)
}

/// Creates a testnet in `staging`.
fn create(
    testnet: &Testnet,
    staging: &Testnet,
    (plan, listed): (&Plan, &[GenesisAccount]),
    mut restored: Option<(&mut SuccessorPlan, Workspace)>,
) -> Result {
    let (count, ports) = (plan.count()?, plan.ports()?);
    let name = |index| format!("node{index}");
    let mut layout = Layout::default();
    let guarded = (0..count).filter(|_| plan.sentries);
    let sentries = guarded.map(|index| layout.guard(&name(index)));
    let followers = (count..count + plan.followers.unwrap_or(0)).map(name);
    let followers = Vec::from_iter(followers.chain(sentries).map(|name| (name, random_key())));
    let follower_keys = Vec::from_iter(followers.iter().map(|(_, key)| key.public_key()));
    if let Some((successor, _)) = &mut restored {
        successor.admit(&follower_keys)?;
    }
    let successor = restored.as_ref().map(|(successor, _)| &**successor);
    let (parameters, protocol_version) = match successor.map(|s| &s.recovery.state) {
        Some(state) => (*state.parameters(), state.protocol_version()),
        None => (
            plan.parameters()?,
            plan.protocol.unwrap_or(PROTOCOL_VERSION),
        ),
    };
    let allows_impersonation = successor.is_some_and(|p| p.allows_impersonation);
    make_dir(staging.dir())?;
    layout.save(staging)?;
    let mut accounts = match successor {
        Some(successor) if !successor.funds_accounts => Vec::new(),
        _ => with_listed(
            create_accounts(
                testnet,
                plan.accounts.clone().unwrap_or_default(),
                plan.seed.as_deref(),
            )?,
            listed,
        ),
    };
    let mut continues = successor.map(|successor| successor.recovery.last);
    if let (Some(predecessor), true) = (&mut continues, allows_impersonation) {
        let impersonator = create_account(testnet, IMPERSONATOR, Amount(0), None)?;
        predecessor.impersonator = Some(impersonator.address);
        accounts.push(impersonator);
    }
    let (mut validators, mut members, mut keys) = (Vec::new(), Vec::new(), Vec::new());
    for index in 0..count {
        let name = name(index);
        let given = successor.and_then(|successor| successor.validator_keys.get(index));
        let key = given.cloned().unwrap_or_else(random_key);
        members.push(create_node(staging, config(&name), &key)?);
        validators.push(GenesisValidator {
            name,
            public_key: key.public_key(),
            power: Power(1),
        });
        keys.push(key);
    }
    for (name, key) in &followers {
        members.push(create_node(staging, config(name), key)?);
    }
    let genesis = Genesis {
        protocol_version,
        chain_name: chain_name(testnet.dir()) + seeded::mark_for(testnet),
        time: now(),
        parameters,
        validators,
        accounts,
        generated: plan.generated(),
        continues,
        members: plan.members(
            successor.map(|successor| &successor.recovery.state),
            follower_keys,
        ),
    };
    genesis.check().map_err(|e| Failure::usage(e.to_string()))?;
    if let Some((SuccessorPlan { recovery, .. }, workspace)) = restored {
        RestoreReport::new(recovery, &genesis)?.save(staging.dir())?;
        let first = recovery.write_first_block(&genesis, &keys, workspace)?;
        members.iter().try_for_each(|m| install(&first, &m.dir))?;
        sync_tree(staging.dir()).map_err(|e| Failure::io("cannot sync", staging.dir(), &e))?;
    }
    let text = genesis.to_json();
    for (member, ports) in members.iter().zip(ports) {
        network_config::set_ports(member, ports)?;
        write_atomic(&member.dir.genesis_file(), text.as_bytes())?;
    }
    network_config::update_peers(staging)?;
    // The genesis is written last. A folder that has one is complete.
    write_public(&staging.genesis_file(), text.as_bytes())
}

/// The name of the folder and random digits, so that testnets in folders of the same name are different chains.
fn chain_name(dir: &Path) -> String {
    let dir = dir.canonicalize().unwrap_or_else(|_| dir.to_owned());
    let name = dir
        .file_name()
        .map_or_else(String::new, |n| n.to_string_lossy().into_owned());
    let plain: String = name
        .chars()
        .filter(|c| c.is_ascii_alphanumeric() || *c == '-')
        .take(40)
        .collect();
    let stem = if plain.is_empty() { "testnet" } else { &plain };
    let suffix: String = random_key().address().to_string().chars().take(8).collect();
    format!("{stem}-{suffix}")
}

pub fn now() -> TimestampMs {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    TimestampMs(since.map_or(0, |d| u64::try_from(d.as_millis()).unwrap_or(u64::MAX)))
}

#[cfg(test)]
mod tests;
