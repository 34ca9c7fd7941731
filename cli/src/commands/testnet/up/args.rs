//! The options of `tintype testnet [up]` and `testnet run`.

use crate::{
    commands::testnet::unit::UnitArgs,
    failure::Result,
    names::{
        amounts::{TypedAmount, refuse_bare_amount},
        is_ambiguous_name, parameters,
    },
    testnet::create::{Accounts, KeepArgs, MemoryArgs, Plan, is_reserved_name},
};
use clap::{ArgGroup, Args, builder::NonEmptyStringValueParser};
use ledger::{
    genesis::Generated,
    text::{parse_number, secrets::concealed},
};
use node::config::{is_name, is_origin};
use std::{collections::BTreeSet, path::PathBuf};

/// Each account has a key file, and most commands read all of them.
const ACCOUNTS_MAX: usize = 1000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
#[command(group = ArgGroup::new("amounts").multiple(true))]
pub struct UpArgs {
    /// Number of validators in a new testnet [default: 4]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=100))]
    pub validators: Option<u16>,
    /// Number of followers (nodes that do not vote) in a new testnet, named after the validators; at most 100 [default: 0]
    #[arg(long, value_name = "N")]
    pub followers: Option<usize>,
    /// Give each validator of a new testnet a sentry as its only peer; other followers connect only to the sentries
    #[arg(long)]
    pub sentries: bool,
    /// Number of blocks between snapshots in a new testnet [default: 100]
    #[arg(long, value_name = "BLOCKS", value_parser = clap::value_parser!(u64).range(1..))]
    pub snapshot_interval: Option<u64>,
    /// Accounts with 1,000,000 each in a new testnet: names such as acme,bolt, or a number for alice, bob, carol, dave, account5 and so on [default: 4]
    #[arg(long, value_name = "N|NAMES", value_parser = parse_accounts)]
    pub accounts: Option<Accounts>,
    /// Derive the accounts' keys from this text, so that they are the same each time. Such keys are public, and work only in a local testnet
    #[arg(long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    pub seed: Option<String>,
    /// Set a parameter in the genesis of a new testnet, such as entry_deposit=0 (repeatable)
    #[arg(long, value_name = "NAME=VALUE", group = "amounts", conflicts_with = "fork", value_parser = parse_parameter)]
    pub parameter: Vec<(String, String)>,
    /// More accounts for a new testnet: CSV, TSV, JSON or JSON Lines with the columns `address`, `balance` and optionally `name`
    #[arg(long, value_name = "FILE", group = "amounts", conflicts_with = "fork")]
    pub accounts_file: Option<PathBuf>,
    /// Confirm the addresses in --accounts-file that are in hex. Hex has no checksum
    #[arg(long, requires = "accounts_file")]
    pub new_address: bool,
    /// Amounts without a unit in --accounts-file and --parameter are the integers that the ledger stores
    #[arg(long, requires = "amounts")]
    pub raw: bool,
    /// Number of generated records in the initial state of a new testnet, to test large states [default: 0]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(..=Generated::COUNT_MAX))]
    pub entries: Option<u64>,
    /// Make a new testnet private: only validators and members can connect, and entries cost no deposit
    #[arg(long, conflicts_with = "fork")]
    pub private: bool,
    /// Protocol version that a new testnet begins with; a fork keeps that of its source [default: the newest]
    #[arg(long, value_name = "N", conflicts_with = "fork", value_parser = crate::output::version::parse_protocol)]
    pub protocol: Option<u32>,
    /// First port to use, with two ports per node; also moves an existing testnet [default: free
    /// ports from 26000]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1024..))]
    pub base_port: Option<u16>,
    /// Start with the state of another network: an exported snapshot, the URL of a node, or a height or `latest` of ./testnet. alice, bob, carol and dave get their usual
    /// balance in addition
    #[arg(long, value_name = "FILE|URL", conflicts_with_all = ["entries", "snapshot_interval", "fresh"])]
    pub fork: Option<String>,
    /// With --fork: let `tx` send as any account, such as `tx transfer ADDRESS bob 5`, without its key
    #[arg(long, requires = "fork")]
    pub impersonate: bool,
    /// With --fork: continue although the source is missing committed blocks
    #[arg(long, requires = "fork")]
    pub allow_incomplete: bool,
    /// Let web pages of this origin use the nodes, such as http://localhost:3000; `*` allows all pages (repeatable)
    #[arg(long, value_name = "ORIGIN", value_parser = parse_origin)]
    pub allow_origin: Vec<String>,
    #[command(flatten)]
    pub unit: UnitArgs,
    #[command(flatten)]
    pub keep: KeepArgs,
    #[command(flatten)]
    pub memory: MemoryArgs,
    /// Delete the existing nodes and genesis, and start a new chain
    #[arg(long)]
    pub fresh: bool,
    /// Start even if a restore has replaced this chain, and remove the marks of its nodes
    #[arg(long)]
    pub resume_replaced: bool,
    /// Open the explorer in the browser
    #[arg(long)]
    pub open: bool,
    /// Run in the background; returns after the first block, once all followers have it
    #[arg(long)]
    pub detach: bool,
}

fn parse_origin(text: &str) -> std::result::Result<String, &'static str> {
    match is_origin(text) {
        true => Ok(text.to_owned()),
        false => Err("write it with scheme, host and port, such as http://localhost:3000, or `*`"),
    }
}

/// Reads a number of accounts, or their names.
fn parse_accounts(text: &str) -> std::result::Result<Accounts, String> {
    let wrong_count =
        || format!("give 1 to {ACCOUNTS_MAX} accounts, as a number or by their names");
    if !text.contains(char::is_alphabetic) {
        let count = parse_number(text)
            .ok()
            .and_then(|n: u64| usize::try_from(n).ok());
        let count = count.filter(|count| (1..=ACCOUNTS_MAX).contains(count));
        return count.map(Accounts::Count).ok_or_else(wrong_count);
    }
    let names = Vec::from_iter(text.split(',').map(|name| name.trim().to_owned()));
    if names.len() > ACCOUNTS_MAX {
        return Err(wrong_count());
    }
    let mut seen = BTreeSet::new();
    for name in &names {
        let (shown, lowercase) = (concealed(name), name.to_ascii_lowercase());
        if !is_name(name) || !name.contains(char::is_alphabetic) || is_ambiguous_name(name) {
            return Err(format!(
                "invalid name {shown:?}: use letters, digits, '-', '_' and '.', and nothing that looks like a number or an address"
            ));
        }
        if is_reserved_name(&lowercase) {
            return Err(format!(
                "a testnet uses the name {shown} itself; choose another"
            ));
        }
        if !seen.insert(lowercase) {
            return Err(format!("{shown} is named twice"));
        }
    }
    Ok(Accounts::Named(names))
}

fn parse_parameter(text: &str) -> std::result::Result<(String, String), &'static str> {
    let pair = text.split_once('=');
    pair.map(|(name, value)| (name.to_owned(), value.to_owned()))
        .ok_or("write NAME=VALUE, such as entry_deposit=0")
}

impl UpArgs {
    /// # Errors
    /// `usage` for an unknown parameter or an invalid value.
    pub fn plan(&self) -> Result<Plan> {
        let unit = self.unit.checked(self.protocol)?;
        let mut amount = |typed: &TypedAmount| {
            if let (Some(bare), Some(unit), false) = (typed.bare(), &unit, self.raw) {
                refuse_bare_amount(bare, unit)?;
            }
            typed.in_unit(unit.as_ref())
        };
        let interval = self.snapshot_interval.map(|blocks| blocks.to_string());
        let interval = interval.as_deref().map(|text| ("snapshot_interval", text));
        let given = self
            .parameter
            .iter()
            .map(|(name, value)| (&**name, &**value));
        Ok(Plan {
            validators: self.validators.map(usize::from),
            followers: self.followers,
            sentries: self.sentries,
            parameters: parameters::parse(given.chain(interval), &mut amount)?,
            accounts: self.accounts.clone(),
            seed: self.seed.clone(),
            entries: self.entries,
            private: self.private,
            has_unit: unit.is_some(),
            protocol: self.protocol,
            base_port: self.base_port,
            fresh: self.fresh,
        })
    }
}
