//! Checks what a folder already contains against the options for a testnet.

use super::{
    accounts::{Accounts, FAUCET, is_usual_name},
    plan::Plan,
    staging::make_dir,
};
use crate::{
    failure::{Failure, Result},
    parameters::with_value,
    testnet::{
        Testnet,
        layout::Layout,
        lock::{TestnetLock, lock_testnet_unless},
        seeded,
    },
};
use ledger::{genesis::GenesisAccount, store::volume};
use std::collections::BTreeSet;

/// Locks a testnet that may not exist yet. No folder is created for a plan that is invalid.
pub fn lock_for_creation(
    testnet: &Testnet,
    plan: &Plan,
    is_interrupted: &dyn Fn() -> bool,
) -> Result<TestnetLock> {
    if !testnet.dir().is_dir() {
        needs_creation(testnet, plan)?;
        make_dir(testnet.dir())?;
    }
    lock_testnet_unless(testnet, is_interrupted)
}

/// Whether a new testnet must be created, or the existing one can be resumed. Changes nothing, so invalid options are rejected before
/// anything is created or deleted.
///
/// # Errors
/// If the folder contains something else, if the existing testnet does not match the options, or if a port is in use.
pub fn needs_creation(testnet: &Testnet, plan: &Plan) -> Result<bool> {
    let dir = testnet.dir().display();
    let elsewhere = "choose an empty or new folder with --dir or TINTYPE_DIR";
    if testnet.dir().exists() && !testnet.dir().is_dir() {
        let message = format!("{dir} is a file, not a folder");
        return Err(Failure::failed("not_a_testnet", message).help(elsewhere));
    }
    plan.parameters()?;
    plan.node_count()?;
    let exists = testnet.genesis_file().exists();
    if exists && !plan.fresh {
        check_matches_plan(testnet, plan)?;
        check_same_chain(testnet)?;
        return Ok(false);
    }
    plan.ports()?;
    if let Some(name) = testnet.foreign_entries()?.first() {
        let (message, help) = if exists {
            let message = format!("{dir} also contains {name:?}, which is not part of a testnet");
            (message, "move it away, or choose another folder with --dir")
        } else {
            let message =
                format!("{dir} is not a testnet: it contains {name:?}, but no genesis.json");
            (message, elsewhere)
        };
        return Err(Failure::failed("not_a_testnet", message).help(help));
    }
    check_no_mounts(testnet)?;
    // An interrupted creation leaves the staging folder behind.
    let was_interrupted = testnet.staging().dir().exists();
    match testnet.nodes()?.first() {
        Some(node) if !exists && !plan.fresh && !was_interrupted => {
            let name = &node.name;
            let message = format!("{dir} has no genesis.json, but contains the key of {name}");
            let genesis = node.dir.genesis_file();
            let help = format!(
                "copy {} there, or delete the old nodes with --fresh",
                genesis.display()
            );
            Err(Failure::failed("genesis_missing", message).help(help))
        }
        _ => Ok(true),
    }
}

/// The folder of a node cannot be deleted while a volume is mounted in it.
fn check_no_mounts(testnet: &Testnet) -> Result {
    for node in testnet.nodes()? {
        let dir = node.dir.path();
        let mut paths = volume::content(dir)?.into_iter().map(|name| dir.join(name));
        if let Some(path) = paths.find(|path| !path.is_symlink() && volume::is_mounted(path)) {
            let message = format!("{} is a mount point, and cannot be deleted", path.display());
            return Err(Failure::failed("exists", message)
                .help("unmount it, or choose another folder with --dir"));
        }
    }
    Ok(())
}

fn check_matches_plan(testnet: &Testnet, plan: &Plan) -> Result {
    let genesis = testnet.genesis()?;
    let (validators, parameters) = (genesis.validators.len(), genesis.parameters);
    let other_parameter = plan.parameters.iter().find(|(name, value)| {
        with_value(&parameters, name, **value).is_ok_and(|asked| asked != parameters)
    });
    let account = |name: &str| genesis.accounts.iter().find(|one| one.name == name);
    let is_other_seed = |seed: &str| {
        account(FAUCET).is_none_or(|one| one.address != seeded::key(seed, FAUCET).address())
    };
    let accounts = genesis
        .accounts
        .iter()
        .filter(|a| a.name != FAUCET && is_usual_name(&a.name))
        .count();
    let layout = Layout::of(testnet)?;
    let followers = testnet.followers()?.into_iter();
    let followers = followers.filter(|one| !layout.is_sentry(&one.name)).count();
    let entries = genesis.generated.map_or(0, |generated| generated.count);
    let protocol = genesis.protocol_version;
    let found = if let Some(asked) = plan.validators.filter(|n| *n != validators) {
        format!("{validators} validators, not {asked}")
    } else if let Some(asked) = plan.followers.filter(|n| *n != followers) {
        format!("{followers} followers, not {asked}")
    } else if plan.sentries && !layout.has_sentries() {
        "no sentries".to_owned()
    } else if let Some((name, asked)) = other_parameter {
        let found = &serde_json::json!(parameters)[name];
        format!("a genesis with {name} {found}, not {asked}")
    } else if let Some(Accounts::Count(asked)) = plan.accounts
        && asked != accounts
    {
        format!("{accounts} accounts, not {asked}")
    } else if let Some(Accounts::Named(names)) = &plan.accounts
        && let Some(missing) = names.iter().find(|name| account(name).is_none())
    {
        format!("no account {missing} in its genesis")
    } else if plan.seed.as_deref().is_some_and(is_other_seed) {
        "keys that are not from this seed".to_owned()
    } else if let Some(asked) = plan.protocol.filter(|n| *n != protocol) {
        format!("a genesis of protocol {protocol}, not {asked}")
    } else if plan.private && genesis.members.is_none() {
        "an open genesis; `tintype tx network private` closes it".to_owned()
    } else if let Some(asked) = plan.entries.filter(|n| *n != entries) {
        format!("{entries} generated records, not {asked}")
    } else {
        return Ok(());
    };
    Err(other_testnet(testnet, &found))
}

pub(super) fn check_has_accounts(testnet: &Testnet, listed: &[GenesisAccount]) -> Result {
    let accounts = testnet.genesis()?.accounts.into_iter();
    let known: BTreeSet<_> = accounts.map(|one| (one.address, one.balance)).collect();
    match listed
        .iter()
        .all(|one| known.contains(&(one.address, one.balance)))
    {
        true => Ok(()),
        false => Err(other_testnet(
            testnet,
            "other accounts in its genesis than the file",
        )),
    }
}

fn other_testnet(testnet: &Testnet, found: &str) -> Failure {
    let message = format!("the testnet in {} has {found}", testnet.dir().display());
    Failure::failed("other_testnet", message)
        .help("remove the option to resume it, replace it with --fresh, or choose another --dir")
}

fn check_same_chain(testnet: &Testnet) -> Result {
    let chain = testnet.genesis()?.chain_id();
    for node in testnet.nodes()? {
        if !node.dir.genesis_file().exists() {
            continue; // a node that lost its data gets a new one, see `restore_missing_files`
        }
        let found = node.dir.genesis()?.chain_id();
        if found != chain {
            let message = format!(
                "{} belongs to chain {found:.12}, but the testnet in {} is chain {chain:.12}",
                node.name,
                testnet.dir().display()
            );
            return Err(Failure::failed("other_chain", message)
                .help("move the folder of this node away, or create a new testnet with --fresh"));
        }
    }
    Ok(())
}
