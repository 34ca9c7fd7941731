//! `tintype genesis`: creates a chain's genesis file from the keys of several nodes.

use crate::{
    failure::{Failure, Result},
    files::with_rollback,
    governance::changes::Change,
    names::{
        Names,
        amounts::{TypedAmount, refuse_bare_amount},
        typed::{TypedIdentities, is_address, is_public_key, is_secret, unknown_hex},
    },
    nodes::context::Context,
    output::table::fields,
    setup::{
        accounts_file::{self, AccountOptions},
        new_node::NodeIdentity,
    },
    testnet::{create::now, seeded},
};
use clap::Args;
use ledger::{
    currency::Unit,
    genesis::{Generated, Genesis, GenesisAccount, GenesisValidator, PROTOCOL_VERSION, Parameters},
    hash::Address,
    keys::{PublicKey, SecretKey},
    protocol::Rules,
    store::disk::write_atomic,
    text::secrets::concealed,
    units::{Amount, Power},
};
use node::config::{NodeDir, is_stdin};
use recovery::files::input;
use serde_json::json;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    path::{Path, PathBuf},
};

/// Far more than `init --json` prints.
const IDENTITY_BYTES_MAX: u64 = 64 << 10;

#[derive(Debug, Args)]
pub struct GenesisArgs {
    /// Validators: a node's folder, a file with the output of `init --json`, or NAME=PUBLIC_KEY
    #[arg(required = true, value_name = "VALIDATOR")]
    pub validators: Vec<String>,
    /// Name of the chain
    #[arg(long, default_value = "tintype")]
    pub chain_name: String,
    /// Account with an initial balance (repeatable)
    #[arg(long = "account", value_name = "NAME=ADDRESS=BALANCE")]
    pub accounts: Vec<String>,
    /// More accounts: CSV, TSV, JSON or JSON Lines with the columns `address`, `balance` and optionally `name`
    #[arg(long, value_name = "FILE")]
    pub accounts_file: Option<PathBuf>,
    /// Unit of the balances that name it, such as EUR. The validators then set it with `tx unit`
    #[arg(long, value_name = "SYMBOL", requires = "decimals")]
    pub unit: Option<String>,
    /// Decimal places of --unit
    #[arg(long, value_name = "N", requires = "unit")]
    pub decimals: Option<u8>,
    /// Number of blocks between snapshots
    #[arg(long, value_name = "BLOCKS")]
    pub snapshot_interval: Option<u64>,
    /// Number of generated records in the initial state, to test large states
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=Generated::COUNT_MAX))]
    pub entries: Option<u64>,
    /// Protocol version that the chain begins with
    #[arg(long, value_name = "N", default_value_t = PROTOCOL_VERSION, value_parser = crate::output::version::parse_protocol)]
    pub protocol: u32,
    /// Accept only validators and members as peers, and require tokens. Entries cost no deposit [default]
    #[arg(long)]
    pub private: bool,
    /// Let any node that has the genesis connect and copy the chain. Entries cost a deposit
    #[arg(long, conflicts_with_all = ["private", "members"])]
    pub open: bool,
    /// Another node that may connect, such as a sentry: its folder, a file with the output of `init --json`, or its public key (repeatable)
    #[arg(long = "member", value_name = "NODE")]
    pub members: Vec<String>,
    /// Output file; the genesis is also copied to the given node folders
    #[arg(long, default_value = "genesis.json", value_name = "FILE")]
    pub out: PathBuf,
    /// Confirm an address or key in hex that nobody knows yet. Hex has no checksum
    #[arg(long)]
    pub new_address: bool,
    /// Amounts without a unit are the integers that the ledger stores
    #[arg(long)]
    pub raw: bool,
    /// Has no effect: this command asks nothing
    #[arg(long, short)]
    pub yes: bool,
}

pub fn run(context: &Context, args: &GenesisArgs) -> Result {
    let names = Names::of(&context.dir);
    let mut typed = TypedIdentities::new(&names);
    let unit = args.unit.as_ref().zip(args.decimals);
    let unit = unit
        .map(|(symbol, decimals)| Unit::new(symbol, decimals))
        .transpose()?;
    let unit = unit.as_ref();
    let options = AccountOptions {
        unit,
        new_address: args.new_address,
        raw: args.raw,
    };
    let validators: Vec<GenesisValidator> = args
        .validators
        .iter()
        .map(|text| validator(text, &mut typed))
        .collect::<Result<_>>()?;
    let mut accounts: Vec<GenesisAccount> = args
        .accounts
        .iter()
        .map(|text| account(text, &options, &mut typed))
        .collect::<Result<_>>()?;
    let is_taken = |name: &str| {
        validators.iter().any(|v| v.name == name) || accounts.iter().any(|a| a.name == name)
    };
    if let Some(file) = &args.accounts_file {
        accounts.extend(accounts_file::read(file, context, &options, &is_taken)?);
    }
    refuse_mixed_up(&validators, &accounts)?;
    let members = args.members.iter().map(|text| member(text, &mut typed));
    let members = members.collect::<Result<_>>()?;
    let mut parameters = Parameters::default();
    if let Some(interval) = args.snapshot_interval {
        parameters.snapshot_interval = interval;
    }
    if !args.open {
        parameters.entry_deposit = Amount(0);
    }
    let genesis = Genesis {
        protocol_version: args.protocol,
        chain_name: args.chain_name.clone(),
        time: now(),
        parameters,
        validators,
        accounts,
        generated: args.entries.map(Generated::of),
        continues: None,
        members: (!args.open).then_some(members),
    };
    if !args.open && Rules::of(args.protocol).is_ok_and(|rules| !rules.controls_access) {
        let message = format!("protocol {} has no private chains", args.protocol);
        return Err(Failure::usage(message)
            .help("leave out --protocol, or pass --open to let any node copy the chain"));
    }
    genesis.check().map_err(|e| Failure::usage(e.to_string()))?;
    refuse_seeded(context, &genesis)?;
    let nodes = args.validators.iter().chain(&args.members);
    let folders = nodes.filter(|text| Path::new(text).is_dir());
    let mut files: Vec<PathBuf> = folders.map(|f| NodeDir::new(f).genesis_file()).collect();
    files.retain(|file| *file != args.out);
    files.push(args.out.clone());
    if let Some(file) = files.iter().find(|file| file.exists()) {
        let message = format!("{} already exists", file.display());
        return Err(Failure::failed("exists", message)
            .help("a genesis cannot be changed; to start a new chain, move the old file away"));
    }
    let keys = genesis.validators.iter().map(|v| &v.public_key.0);
    let keys = keys.chain(genesis.members.iter().flatten().map(|key| &key.0));
    let mut all = keys.chain(genesis.accounts.iter().map(|a| &a.address.0));
    if let Some(bytes) = all.find(|bytes| !args.new_address && typed.is_unchecked(bytes)) {
        return Err(unknown_hex(bytes));
    }
    let write = |file: &PathBuf| write_atomic(file, genesis.to_json().as_bytes());
    with_rollback(&files, || Ok(files.iter().try_for_each(write)?))?;
    if let Some(unit) = unit {
        let command = Change::Unit(unit.clone()).command(&parameters);
        context.out.note(&format!(
            "a genesis has no unit: once the chain runs, approve it with `{command}`"
        ));
    }
    print(context, &genesis, &files);
    Ok(())
}

/// Only the folder's own keys can be recognised, since an address does not show its origin.
fn refuse_seeded(context: &Context, genesis: &Genesis) -> Result {
    let validators = genesis.validators.iter().map(|one| &one.public_key);
    let nodes = validators.chain(genesis.members.iter().flatten());
    let accounts = genesis.accounts.iter().map(|one| one.address);
    let used = BTreeSet::from_iter(nodes.map(PublicKey::address).chain(accounts));
    let keys = seeded::keys(context.dir.files());
    match keys.iter().find(|(_, key)| used.contains(&key.address())) {
        Some((_, key)) => Err(seeded::refusal(
            key,
            "only `tintype testnet` puts it into a genesis",
        )),
        None => Ok(()),
    }
}

fn print(context: &Context, genesis: &Genesis, files: &[PathBuf]) {
    let chain_id = genesis.chain_id();
    let written: Vec<String> = files.iter().map(|f| f.display().to_string()).collect();
    let document = json!({
        "chain_id": chain_id,
        "chain_name": genesis.chain_name,
        "validators": genesis.validators.len(),
        "private": genesis.members.is_some(),
        "members": genesis.members.as_ref().map_or(0, Vec::len),
        "accounts": genesis.accounts.len(),
        "entries": genesis.generated.map_or(0, |generated| generated.count),
        "files": written,
    });
    let access = match genesis.members {
        Some(_) => "private: only validators and members can connect, and apps need tokens",
        None => "open: any node that has the genesis can copy the chain",
    };
    context.out.result(&document, || {
        fields(&[
            ("chain", chain_id.to_string()),
            ("access", access.into()),
            ("files", written.join(", ")),
            (
                "next",
                "copy the file to every node's folder as genesis.json".into(),
            ),
        ])
    });
}

fn validator(text: &str, typed: &mut TypedIdentities<'_>) -> Result<GenesisValidator> {
    let path = Path::new(text);
    let (name, public_key) = if path.is_dir() {
        let dir = NodeDir::new(path);
        (dir.config()?.name, dir.validator_key()?)
    } else if path.exists() || is_stdin(path) {
        let identity = read_identity(path)?;
        (identity.name, identity.public_key)
    } else if let Some((name, key)) = text.split_once('=') {
        let key = typed
            .validator_key(key)
            .map_err(|failure| about(name, failure))?;
        // The node's folder is often at hand, under the same name.
        if let Ok(own) = NodeDir::new(name).key() {
            refuse_other_form(name, &own, key)?;
        }
        (name.to_owned(), key)
    } else {
        return Err(Failure::usage(format!(
            "invalid validator {:?}: expected a node folder, a file or NAME=PUBLIC_KEY",
            concealed(text)
        )));
    };
    Ok(GenesisValidator {
        name,
        public_key,
        power: Power(1),
    })
}

/// The key with which a node connects. With a signer, that is not the validator's key.
fn member(text: &str, typed: &mut TypedIdentities<'_>) -> Result<PublicKey> {
    let path = Path::new(text);
    if path.is_dir() {
        return Ok(NodeDir::new(path).key()?.public_key());
    }
    if path.exists() || is_stdin(path) {
        return Ok(read_identity(path)?.public_key);
    }
    typed.validator_key(text)
}

fn refuse_other_form(name: &str, own: &SecretKey, given: PublicKey) -> Result {
    match given.0 {
        bytes if Some(bytes) == own.try_seed() => Err(about(name, is_secret(name))),
        bytes if bytes == own.address().0 => Err(about(name, is_address(name))),
        _ => Ok(()),
    }
}

fn read_identity(path: &Path) -> Result<NodeIdentity> {
    let wrong = |why: &dyn Display| {
        Failure::usage(format!(
            "{} is not the output of `tintype init --json`: {why}",
            path.display()
        ))
    };
    let text = input::text(path, IDENTITY_BYTES_MAX)?;
    let identity: NodeIdentity = serde_json::from_str(&text).map_err(|e| wrong(&e))?;
    match identity.public_key.address() == identity.address {
        true => Ok(identity),
        false => Err(wrong(&"its address does not belong to its public key")),
    }
}

fn account(
    text: &str,
    options: &AccountOptions<'_>,
    typed: &mut TypedIdentities<'_>,
) -> Result<GenesisAccount> {
    let parts: Vec<&str> = text.split('=').collect();
    let [name, address, balance] = parts.as_slice() else {
        return Err(Failure::usage(format!(
            "invalid account {:?}: expected NAME=ADDRESS=BALANCE",
            concealed(text)
        )));
    };
    let balance: TypedAmount = balance.parse().map_err(|why| {
        Failure::usage(format!("invalid balance {:?}: {why}", concealed(balance)))
    })?;
    match (balance.bare(), options.unit) {
        (Some(bare), Some(unit)) if !options.raw => refuse_bare_amount(bare, unit)?,
        (None, None) => {
            return Err(Failure::usage(format!(
                "the balance of {} names a unit, but the genesis has none",
                concealed(name)
            ))
            .help("give --unit and --decimals"));
        }
        _ => {}
    }
    Ok(GenesisAccount {
        name: (*name).to_owned(),
        address: typed.address(address)?,
        balance: balance.in_unit(options.unit)?,
    })
}

/// Refuses an entry that is the address, the public key or the secret of another entry.
fn refuse_mixed_up(validators: &[GenesisValidator], accounts: &[GenesisAccount]) -> Result {
    let owners = validators
        .iter()
        .map(|v| (v.public_key.address(), v.name.as_str()));
    let owners: BTreeMap<Address, &str> = owners
        .chain(accounts.iter().map(|a| (a.address, a.name.as_str())))
        .collect();
    for account in accounts {
        let key = PublicKey(account.address.0);
        if let Some(owner) = owners.get(&key.address()) {
            return Err(about(&account.name, is_public_key(owner, key)));
        }
    }
    for validator in validators {
        if let Some(owner) = owners.get(&Address(validator.public_key.0)) {
            return Err(about(&validator.name, is_address(owner)));
        }
    }
    let keys = validators.iter().map(|v| v.public_key.0);
    let mut all = keys.chain(accounts.iter().map(|a| a.address.0));
    let owner = all.find_map(|bytes| owners.get(&SecretKey::from_seed(bytes).address()));
    owner.map_or(Ok(()), |owner| Err(is_secret(owner)))
}

/// A fault in an entry is one of the command line.
fn about(name: &str, failure: Failure) -> Failure {
    let message = format!("{}: {failure}", concealed(name));
    Failure::usage(message).help(failure.help)
}
