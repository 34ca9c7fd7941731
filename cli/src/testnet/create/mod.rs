//! Creates testnets, and adds nodes to existing ones.

mod host;
mod migrate;
mod successor;

pub use host::create_host;
pub use migrate::Migration;
pub use successor::{SuccessorPlan, create_successor};

use super::{
    Member, Testnet,
    copy::share,
    lock, looks_like_address, network_config,
    ports::{self, Ports},
};
use crate::{
    failure::{Failure, Result},
    recovery::{
        restore_report::{REPORT_FILE, RestoreReport},
        workspace::Workspace,
    },
};
use ledger::{
    genesis::{Generated, Genesis, GenesisAccount, GenesisValidator, PROTOCOL_VERSION, Parameters},
    keys::SecretKey,
    store::disk::write_atomic,
    units::{Amount, Power, TimestampMs},
};
use node::config::{Config, Snapshots, Sync, is_name, random_key, read_key, write_key};
use std::{collections::BTreeSet, fs, io::ErrorKind, path::Path, time::SystemTime};
use successor::install;

/// The first accounts in the genesis of a new testnet. More are called account5, account6 and so on.
pub const ACCOUNTS: [&str; 4] = ["alice", "bob", "carol", "dave"];
/// The initial balance of each account.
pub const BALANCE: Amount = Amount(1_000_000);
/// The account that `testnet fund` transfers from.
pub const FAUCET: &str = "faucet";
const FAUCET_BALANCE: Amount = Amount(1_000_000_000_000);
/// The key that may act as any account, on a fork that allows this.
pub const IMPERSONATOR: &str = "impersonator";
/// The most bytes of snapshots that a node of a testnet keeps.
const SNAPSHOT_BYTES_MAX: u64 = 256 << 20;
/// The default number of validators.
pub const VALIDATORS: usize = 4;
/// All validators run on this machine, so their number is limited.
pub const VALIDATORS_MAX: usize = 100;

/// The options for a new testnet. `None` means the default, or that an existing testnet may have any value.
#[derive(Clone, Copy, Debug, Default)]
pub struct Plan {
    pub validators: Option<usize>,
    pub snapshot_interval: Option<u64>,
    /// The number of accounts, besides the faucet.
    pub accounts: Option<usize>,
    /// The number of generated records in the initial state.
    pub entries: Option<u64>,
    /// The protocol version of the genesis.
    pub protocol: Option<u32>,
    /// The first port to use.
    pub base_port: Option<u16>,
    /// Whether to replace an existing testnet.
    pub fresh: bool,
}

impl Plan {
    fn count(&self) -> Result<usize> {
        let count = self.validators.unwrap_or(VALIDATORS);
        if (1..=VALIDATORS_MAX).contains(&count) {
            return Ok(count);
        }
        let message =
            format!("invalid number of validators {count}: it must be 1 to {VALIDATORS_MAX}");
        Err(Failure::usage(message))
    }

    fn parameters(&self) -> Result<Parameters> {
        let mut parameters = Parameters::default();
        if let Some(interval) = self.snapshot_interval {
            parameters.snapshot_interval = interval;
        }
        parameters
            .check()
            .map_err(|e| Failure::usage(e.to_string()))?;
        Ok(parameters)
    }

    fn generated(&self) -> Option<Generated> {
        // A genesis cannot have 0 generated records, but `--entries 0` is valid and means none.
        self.entries.filter(|count| *count > 0).map(Generated::of)
    }

    /// Chooses free ports for all validators.
    fn ports(&self) -> Result<Vec<Ports>> {
        match self.base_port {
            Some(base) => ports::from_base(self.count()?, base),
            None => ports::choose(self.count()?, &BTreeSet::new()),
        }
    }
}

/// Creates the folder of a testnet, so that it can be locked.
pub fn make_dir(dir: &Path) -> Result {
    fs::create_dir_all(dir).map_err(|e| {
        let failure = Failure::io("cannot create the folder", dir, &e);
        if failure.code != "io" {
            return failure;
        }
        // The parent may be a file, or a place such as /proc. Whatever the system's error is, the folder cannot be created there.
        Failure {
            code: "not_writable".into(),
            ..failure
        }
        .help("choose a writable folder with --dir or TINTYPE_DIR")
    })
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
    // An interrupted creation leaves the staging folder behind.
    let was_interrupted = testnet.staging().dir().exists();
    match testnet.members()?.first() {
        Some(member) if !exists && !plan.fresh && !was_interrupted => {
            let name = &member.name;
            let message = format!("{dir} has no genesis.json, but contains the key of {name}");
            let genesis = member.dir.genesis_file();
            let help = format!(
                "copy {} there, or delete the old nodes with --fresh",
                genesis.display()
            );
            Err(Failure::failed("genesis_missing", message).help(help))
        }
        _ => Ok(true),
    }
}

/// Creates the testnet unless it exists. The caller holds the launcher lock. Returns whether a new one was created.
pub fn ensure(testnet: &Testnet, plan: &Plan) -> Result<bool> {
    let is_new = needs_creation(testnet, plan)?;
    let staging = testnet.staging();
    remove_staging(&staging)?;
    if is_new {
        let created = create(testnet, &staging, plan, None).and_then(|()| {
            testnet.wipe()?;
            move_into_place(testnet, &staging)
        });
        // If the testnet is incomplete, the staging folder stays as a sign that the nodes there may be replaced.
        if testnet.genesis_file().exists() || testnet.members()?.is_empty() {
            remove_staging(&staging)?;
        }
        created?;
    }
    Ok(is_new)
}

fn remove_staging(staging: &Testnet) -> Result {
    match fs::remove_dir_all(staging.dir()) {
        Err(e) if e.kind() != ErrorKind::NotFound => {
            Err(Failure::io("cannot remove", staging.dir(), &e))
        }
        _ => Ok(()),
    }
}

/// Moves the nodes from the staging folder to the testnet's folder, and the genesis last.
fn move_into_place(testnet: &Testnet, staging: &Testnet) -> Result {
    let rename = |from: &Path, to: &Path| {
        fs::rename(from, to).map_err(|e| Failure::io("cannot move", from, &e))
    };
    for member in staging.members()? {
        rename(member.dir.path(), testnet.node_dir(&member.name).path())?;
    }
    let report = staging.dir().join(REPORT_FILE);
    if report.exists() {
        rename(&report, &testnet.dir().join(REPORT_FILE))?;
    }
    rename(&staging.genesis_file(), &testnet.genesis_file())
}

fn check_matches_plan(testnet: &Testnet, plan: &Plan) -> Result {
    let genesis = testnet.genesis()?;
    let other = |actual: String, requested: String| {
        let dir = testnet.dir().display();
        let message = format!("the testnet in {dir} has {actual}, not {requested}");
        Err(Failure::failed("other_testnet", message).help(
            "remove the option to resume it, replace it with --fresh, or choose another --dir",
        ))
    };
    let validators = genesis.validators.len();
    match plan.validators {
        Some(asked) if asked != validators => {
            return other(format!("{validators} validators"), asked.to_string());
        }
        _ => {}
    }
    let interval = genesis.parameters.snapshot_interval;
    match plan.snapshot_interval {
        Some(asked) if asked != interval => {
            let actual = format!("a snapshot every {interval} blocks");
            return other(actual, format!("every {asked}"));
        }
        _ => {}
    }
    let accounts = genesis.accounts.iter().filter(|a| a.name != FAUCET).count();
    match plan.accounts {
        Some(asked) if asked != accounts => {
            return other(format!("{accounts} accounts"), asked.to_string());
        }
        _ => {}
    }
    let protocol = genesis.protocol_version;
    if let Some(asked) = plan.protocol.filter(|asked| *asked != protocol) {
        return other(
            format!("a genesis of protocol {protocol}"),
            asked.to_string(),
        );
    }
    let entries = genesis.generated.map_or(0, |generated| generated.count);
    match plan.entries {
        Some(asked) if asked != entries => {
            other(format!("{entries} generated records"), asked.to_string())
        }
        _ => Ok(()),
    }
}

fn check_same_chain(testnet: &Testnet) -> Result {
    let chain = testnet.genesis()?.chain_id();
    for member in testnet.members()? {
        if !member.dir.genesis_file().exists() {
            continue; // a node that lost its data gets a new one, see `restore_missing_files`
        }
        let found = member.dir.genesis()?.chain_id();
        if found != chain {
            let message = format!(
                "{} belongs to chain {found:.12}, but the testnet in {} is chain {chain:.12}",
                member.name,
                testnet.dir().display()
            );
            return Err(Failure::failed("other_chain", message)
                .help("move the folder of this node away, or create a new testnet with --fresh"));
        }
    }
    Ok(())
}

/// Creates a testnet in `staging`.
fn create(
    testnet: &Testnet,
    staging: &Testnet,
    plan: &Plan,
    restored: Option<(&SuccessorPlan, Workspace)>,
) -> Result {
    let (count, ports) = (plan.count()?, plan.ports()?);
    let successor = restored.as_ref().map(|(successor, _)| *successor);
    let (parameters, protocol_version) = match successor.map(|s| &s.recovery.state) {
        Some(state) => (*state.parameters(), state.protocol_version()),
        None => (
            plan.parameters()?,
            plan.protocol.unwrap_or(PROTOCOL_VERSION),
        ),
    };
    let allows_impersonation = successor.is_some_and(|p| p.allows_impersonation);
    make_dir(staging.dir())?;
    let mut accounts = match successor {
        Some(successor) if !successor.funds_accounts => Vec::new(),
        _ => create_accounts(testnet, plan.accounts.unwrap_or(ACCOUNTS.len()))?,
    };
    let mut continues = successor.map(|successor| successor.recovery.last);
    if let (Some(predecessor), true) = (&mut continues, allows_impersonation) {
        let impersonator = create_account(testnet, IMPERSONATOR, Amount(0))?;
        predecessor.impersonator = Some(impersonator.address);
        accounts.push(impersonator);
    }
    let (mut validators, mut members, mut keys) = (Vec::new(), Vec::new(), Vec::new());
    for index in 0..count {
        let name = format!("node{index}");
        let given = successor.and_then(|successor| successor.validator_keys.get(index));
        let key = given.cloned().unwrap_or_else(random_key);
        let member = create_node(staging, &config(&name), &key)?;
        let public_key = key.public_key();
        validators.push(GenesisValidator {
            name,
            public_key,
            power: Power(1),
        });
        members.push(member);
        keys.push(key);
    }
    let genesis = Genesis {
        protocol_version,
        chain_name: chain_name(testnet.dir()),
        time: now(),
        parameters,
        validators,
        accounts,
        generated: plan.generated(),
        continues,
    };
    genesis.check().map_err(|e| Failure::usage(e.to_string()))?;
    if let Some((SuccessorPlan { recovery, .. }, workspace)) = restored {
        RestoreReport::new(recovery, &genesis)?.save(staging.dir())?;
        let first = recovery.write_first_block(&genesis, &keys, workspace)?;
        members.iter().try_for_each(|m| install(&first, &m.dir))?;
    }
    let text = genesis.to_json();
    for (member, ports) in members.iter().zip(ports) {
        network_config::set_ports(member, ports)?;
        write_atomic(&member.dir.genesis_file(), text.as_bytes())?;
    }
    network_config::update_peers(staging)?;
    // The genesis is written last. A folder that has one is complete.
    Ok(write_atomic(&staging.genesis_file(), text.as_bytes())?)
}

/// The accounts of a new testnet, and its faucet.
fn create_accounts(testnet: &Testnet, count: usize) -> Result<Vec<GenesisAccount>> {
    let more = (ACCOUNTS.len() + 1..).map(|number| format!("account{number}"));
    let names = ACCOUNTS.into_iter().map(str::to_owned).chain(more);
    let accounts = names.take(count).map(|name| (name, BALANCE));
    let faucet = (FAUCET.to_owned(), FAUCET_BALANCE);
    accounts
        .chain([faucet])
        .map(|(name, balance)| create_account(testnet, &name, balance))
        .collect()
}

/// An account of a new testnet. Uses the client key in its folder, or creates one.
fn create_account(testnet: &Testnet, name: &str, balance: Amount) -> Result<GenesisAccount> {
    let keys = testnet.keys_dir();
    fs::create_dir_all(&keys).map_err(|e| Failure::io("cannot create the folder", &keys, &e))?;
    let file = keys.join(name);
    if !file.exists() {
        write_key(&file, &random_key())?;
    }
    Ok(GenesisAccount {
        name: name.to_owned(),
        address: read_key(&file)?.address(),
        balance,
    })
}

/// The configuration of a testnet's node, without ports. It keeps many snapshots, so that one can look at the past.
pub fn config(name: &str) -> Config {
    Config {
        snapshots: Snapshots {
            keep: 100,
            bytes_max: Some(SNAPSHOT_BYTES_MAX),
        },
        ..Config::named(name)
    }
}

/// Creates a node's folder with a key and a configuration, but without ports and genesis.
fn create_node(testnet: &Testnet, config: &Config, key: &SecretKey) -> Result<Member> {
    let dir = testnet.node_dir(&config.name);
    fs::create_dir_all(dir.path())
        .map_err(|e| Failure::io("cannot create the folder", dir.path(), &e))?;
    // The configuration is written first, since it marks the folder as a node's.
    dir.write_config(config)?;
    dir.create_identity_with(key)?;
    let name = config.name.clone();
    Ok(Member { name, dir })
}

/// Recreates the genesis and the configuration of a node that lost them, but still has its key. The write-ahead log is not recreated: if it
/// is missing, the node knows that it lost its voting history. Returns the names of the created files.
pub fn restore_missing_files(testnet: &Testnet, member: &Member) -> Result<Vec<&'static str>> {
    let mut created = Vec::new();
    if !member.dir.genesis_file().exists() {
        let genesis = testnet.genesis()?.to_json();
        write_atomic(&member.dir.genesis_file(), genesis.as_bytes())?;
        created.push("genesis.json");
    }
    if !member.dir.config_file().exists() {
        let ports = ports::choose(1, &network_config::reserved_ports(testnet)?)?;
        member.dir.write_config(&config(&member.name))?;
        for ports in ports {
            network_config::set_ports(member, ports)?;
        }
        created.push("tintype.toml");
    }
    Ok(created)
}

/// Adds a node to an existing testnet, with its genesis and all other nodes as peers. Holds the lock on the testnet, so that two new nodes
/// cannot choose the same name or ports.
///
/// # Errors
/// If the name or the sync options are invalid, or if the folder cannot be written. The folder is removed then.
pub fn add_node(testnet: &Testnet, name: Option<&str>, sync: Sync) -> Result<Member> {
    let _lock = lock::lock_testnet(testnet)?;
    let genesis = testnet.genesis()?;
    let name = match name {
        Some(name) if is_name(name) && name != "keys" && !looks_like_address(name) => {
            name.to_owned()
        }
        Some(name) => {
            return Err(Failure::usage(format!("invalid node name {name:?}"))
                .help("use letters, digits, '-', '_' and '.', but not just 8 or more hex digits"));
        }
        None => (0..)
            .map(|index: u32| format!("node{index}"))
            .find(|name| !testnet.node_dir(name).path().exists())
            .unwrap_or_default(),
    };
    let dir = testnet.node_dir(&name);
    if dir.path().exists() {
        let message = format!("{} already exists", dir.path().display());
        return Err(Failure::failed("exists", message).help(format!(
            "start it with `tintype testnet start {name}`, or choose another name"
        )));
    }
    if testnet.keys_dir().join(&name).exists() {
        let message = format!("there is already a client key named {name}");
        return Err(Failure::failed("exists", message).help("choose another name"));
    }
    let mut config = config(&name);
    config.sync = sync;
    // Apps in the browser can use all nodes of a testnet.
    let members = testnet.members()?;
    if let Some(other) = members.iter().find_map(|member| member.dir.config().ok()) {
        config.http.allow_origins = other.http.allow_origins;
    }
    config
        .check(&dir.config_file())
        .map_err(|e| Failure::usage(e.to_string()))?;
    let pair = ports::choose(1, &network_config::reserved_ports(testnet)?)?;
    let create = || {
        let member = create_node(testnet, &config, &random_key())?;
        for ports in pair {
            network_config::set_ports(&member, ports)?;
        }
        write_atomic(&member.dir.genesis_file(), genesis.to_json().as_bytes())?;
        // Peers do not send the past of a restored chain.
        if let Some(past) = members
            .iter()
            .map(|m| m.dir.past())
            .find(|past| past.is_dir())
        {
            share(&past, &dir.past()).map_err(|e| Failure::io("cannot copy", &past, &e))?;
        }
        network_config::update_peers(testnet)?;
        Ok(member)
    };
    let created = create();
    if created.is_err() {
        // An incomplete node would block the next attempt.
        let _ = fs::remove_dir_all(dir.path());
    }
    created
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

/// The current time.
pub fn now() -> TimestampMs {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    TimestampMs(since.map_or(0, |d| u64::try_from(d.as_millis()).unwrap_or(u64::MAX)))
}

#[cfg(test)]
mod tests;
