//! The accounts in the genesis of a new testnet, and their keys.

use super::make_dir;
use crate::{
    failure::{Failure, Result},
    testnet::{Testnet, layout::SENTRY_SUFFIX, remove, seeded},
};
use ledger::{genesis::GenesisAccount, units::Amount};
use node::config::{link_account, random_key, read_key, write_key};
use rayon::iter::{IntoParallelIterator, ParallelIterator};

/// The first accounts in the genesis of a new testnet. More are called account5, account6 and so on.
const ACCOUNTS: [&str; 4] = ["alice", "bob", "carol", "dave"];
pub const BALANCE: Amount = Amount(1_000_000);
/// The account that `testnet fund` transfers from.
pub const FAUCET: &str = "faucet";
const FAUCET_BALANCE: Amount = Amount(1_000_000_000_000);
/// The key that may act as any account, on a fork that allows this.
pub const IMPERSONATOR: &str = "impersonator";

/// The funded accounts of a new testnet, besides the faucet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Accounts {
    /// So many of the usual names.
    Count(usize),
    Named(Vec<String>),
}

impl Default for Accounts {
    fn default() -> Self {
        Self::Count(ACCOUNTS.len())
    }
}

impl Accounts {
    fn names(self) -> Vec<String> {
        let more = (ACCOUNTS.len() + 1..).map(|number| format!("account{number}"));
        let usual = ACCOUNTS.into_iter().map(str::to_owned).chain(more);
        match self {
            Self::Count(count) => usual.take(count).collect(),
            Self::Named(names) => names,
        }
    }
}

pub(super) fn create_accounts(
    testnet: &Testnet,
    accounts: Accounts,
    seed: Option<&str>,
) -> Result<Vec<GenesisAccount>> {
    let accounts = accounts.names().into_iter().map(|name| (name, BALANCE));
    let faucet = (FAUCET.to_owned(), FAUCET_BALANCE);
    let accounts = Vec::from_iter(accounts.chain([faucet]));
    if seed.is_some() {
        remove_seeded_keys(testnet, accounts.iter().map(|(name, _)| name))?;
    }
    // Each key waits for two syncs. The file system combines those of several threads.
    accounts
        .into_par_iter()
        .map(|(name, balance)| create_account(testnet, &name, balance, seed))
        .collect()
}

/// Makes room for the keys from a seed.
///
/// # Errors
/// `exists` if one of these keys is from no seed, and so could not be made again. All stay then.
fn remove_seeded_keys<'a>(testnet: &Testnet, names: impl Iterator<Item = &'a String>) -> Result {
    let files = names.map(|name| testnet.keys_dir().join(name));
    let files = Vec::from_iter(files.filter(|file| file.exists()));
    if let Some(file) = files.iter().find(|file| !seeded::is_key_file(file)) {
        let message = format!("--seed would replace the key in {}", file.display());
        return Err(Failure::failed("exists", message).help(format!(
            "choose another --dir, or move {} away",
            testnet.keys_dir().display()
        )));
    }
    for file in &files {
        link_account(file, None)?;
        remove(file)?;
    }
    Ok(())
}

/// Whether a testnet may give this name to an account or a node of its own.
pub(super) fn is_usual_name(name: &str) -> bool {
    ACCOUNTS.contains(&name)
        || [FAUCET, IMPERSONATOR].contains(&name)
        || is_numbered(name, "account")
        || is_numbered(name, "node")
}

/// Whether this name is kept for a node, or for a key with a special role.
pub fn is_reserved_name(name: &str) -> bool {
    let guarded = name.strip_suffix(SENTRY_SUFFIX).unwrap_or(name);
    [FAUCET, IMPERSONATOR].contains(&name) || is_numbered(guarded, "node")
}

fn is_numbered(name: &str, stem: &str) -> bool {
    let number = name.strip_prefix(stem);
    number.is_some_and(|number| number.parse::<u16>().is_ok())
}

pub(super) fn with_listed(
    mut usual: Vec<GenesisAccount>,
    listed: &[GenesisAccount],
) -> Vec<GenesisAccount> {
    let mut others = Vec::new();
    for account in listed {
        match usual.iter_mut().find(|own| own.address == account.address) {
            Some(own) => own.balance = account.balance,
            None => others.push(account.clone()),
        }
    }
    [usual, others].concat()
}

/// An account of a new testnet. Uses the client key in its folder, or creates one.
pub(super) fn create_account(
    testnet: &Testnet,
    name: &str,
    balance: Amount,
    seed: Option<&str>,
) -> Result<GenesisAccount> {
    let keys = testnet.keys_dir();
    make_dir(&keys)?;
    let file = keys.join(name);
    if !file.exists() {
        let key = seed.map_or_else(random_key, |seed| seeded::key(seed, name));
        write_key(&file, &key)?;
    }
    Ok(GenesisAccount {
        name: name.to_owned(),
        address: read_key(&file)?.address(),
        balance,
    })
}
