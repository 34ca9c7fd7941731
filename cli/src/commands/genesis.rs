//! `tintype genesis`: creates a chain's genesis file from the keys of several nodes.

use super::init::NodeIdentity;
use crate::{
    context::Context,
    failure::{Failure, Result},
    names::Names,
    table::fields,
    testnet::create::now,
};
use clap::Args;
use ledger::{
    genesis::{Generated, Genesis, GenesisAccount, GenesisValidator, PROTOCOL_VERSION, Parameters},
    store::disk::write_atomic,
    units::{Amount, Power},
};
use node::config::NodeDir;
use serde_json::json;
use std::path::{Path, PathBuf};

/// `tintype genesis`.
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
    /// Number of blocks between snapshots
    #[arg(long, value_name = "BLOCKS")]
    pub snapshot_interval: Option<u64>,
    /// Number of generated records in the initial state, to test large states
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=Generated::COUNT_MAX))]
    pub entries: Option<u64>,
    /// Protocol version that the chain begins with
    #[arg(long, value_name = "N", default_value_t = PROTOCOL_VERSION, value_parser = crate::version::parse_protocol)]
    pub protocol: u32,
    /// Output file; the genesis is also copied to the given node folders
    #[arg(long, default_value = "genesis.json", value_name = "FILE")]
    pub out: PathBuf,
}

pub fn run(context: &Context, args: &GenesisArgs) -> Result {
    let validators: Vec<GenesisValidator> = args
        .validators
        .iter()
        .map(|text| validator(text))
        .collect::<Result<_>>()?;
    let names = Names::of(&context.dir);
    let accounts: Vec<GenesisAccount> = args
        .accounts
        .iter()
        .map(|text| account(text, &names))
        .collect::<Result<_>>()?;
    let mut parameters = Parameters::default();
    if let Some(interval) = args.snapshot_interval {
        parameters.snapshot_interval = interval;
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
    };
    genesis.check().map_err(|e| Failure::usage(e.to_string()))?;
    let folders = args
        .validators
        .iter()
        .filter(|text| Path::new(text).is_dir());
    let mut files: Vec<PathBuf> = folders.map(|f| NodeDir::new(f).genesis_file()).collect();
    files.push(args.out.clone());
    if let Some(file) = files.iter().find(|file| file.exists()) {
        let message = format!("{} already exists", file.display());
        return Err(Failure::failed("exists", message)
            .help("a genesis cannot be changed; to start a new chain, move the old file away"));
    }
    for file in &files {
        write_atomic(file, genesis.to_json().as_bytes())?;
    }
    let chain_id = genesis.chain_id();
    let written: Vec<String> = files.iter().map(|f| f.display().to_string()).collect();
    let document = json!({
        "chain_id": chain_id,
        "chain_name": genesis.chain_name,
        "validators": genesis.validators.len(),
        "accounts": genesis.accounts.len(),
        "entries": args.entries.unwrap_or(0),
        "files": written,
    });
    context.out.result(&document, || {
        fields(&[
            ("chain", chain_id.to_string()),
            ("files", written.join(", ")),
            (
                "next",
                "copy the file to every node's folder as genesis.json".into(),
            ),
        ])
    });
    Ok(())
}

fn validator(text: &str) -> Result<GenesisValidator> {
    let power = Power(1);
    let path = Path::new(text);
    if path.is_dir() {
        let dir = NodeDir::new(path);
        let (name, public_key) = (dir.config()?.name, dir.key()?.public_key());
        return Ok(GenesisValidator {
            name,
            public_key,
            power,
        });
    }
    if path.is_file() {
        let bytes = std::fs::read(path).map_err(|e| Failure::io("cannot read", path, &e))?;
        let identity: NodeIdentity = serde_json::from_slice(&bytes).map_err(|e| {
            Failure::usage(format!(
                "{text} is not the output of `tintype init --json`: {e}"
            ))
        })?;
        let (name, public_key) = (identity.name, identity.public_key);
        return Ok(GenesisValidator {
            name,
            public_key,
            power,
        });
    }
    let pair = text.split_once('=');
    let parsed = pair.and_then(|(name, key)| Some((name.to_owned(), key.parse().ok()?)));
    match parsed {
        Some((name, public_key)) => Ok(GenesisValidator {
            name,
            public_key,
            power,
        }),
        None => Err(Failure::usage(format!(
            "invalid validator {text:?}: expected a node folder, a file or NAME=PUBLIC_KEY"
        ))),
    }
}

fn account(text: &str, names: &Names) -> Result<GenesisAccount> {
    let parts: Vec<&str> = text.split('=').collect();
    let [name, address, balance] = parts.as_slice() else {
        return Err(Failure::usage(format!(
            "invalid account {text:?}: expected NAME=ADDRESS=BALANCE"
        )));
    };
    let balance = balance
        .parse::<Amount>()
        .map_err(|_| Failure::usage(format!("invalid balance {balance:?}")))?;
    let (name, address) = ((*name).to_owned(), names.address(address)?);
    Ok(GenesisAccount {
        name,
        address,
        balance,
    })
}
