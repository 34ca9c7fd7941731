//! The accounts in the genesis of a new testnet, and their keys.

use super::make_dir;
use crate::{failure::Result, testnet::Testnet};
use ledger::{genesis::GenesisAccount, units::Amount};
use node::config::{random_key, read_key, write_key};
use rayon::iter::{IntoParallelIterator, ParallelIterator};

/// The first accounts in the genesis of a new testnet. More are called account5, account6 and so on.
pub const ACCOUNTS: [&str; 4] = ["alice", "bob", "carol", "dave"];
pub const BALANCE: Amount = Amount(1_000_000);
/// The account that `testnet fund` transfers from.
pub const FAUCET: &str = "faucet";
const FAUCET_BALANCE: Amount = Amount(1_000_000_000_000);
/// The key that may act as any account, on a fork that allows this.
pub const IMPERSONATOR: &str = "impersonator";

pub(super) fn create_accounts(testnet: &Testnet, count: usize) -> Result<Vec<GenesisAccount>> {
    let more = (ACCOUNTS.len() + 1..).map(|number| format!("account{number}"));
    let names = ACCOUNTS.into_iter().map(str::to_owned).chain(more);
    let accounts = names.take(count).map(|name| (name, BALANCE));
    let faucet = (FAUCET.to_owned(), FAUCET_BALANCE);
    // Each key waits for two syncs. The file system combines those of several threads.
    Vec::from_iter(accounts.chain([faucet]))
        .into_par_iter()
        .map(|(name, balance)| create_account(testnet, &name, balance))
        .collect()
}

/// Whether a testnet may give this name to an account or a node of its own.
pub fn is_usual_name(name: &str) -> bool {
    let is_numbered = |stem| {
        name.strip_prefix(stem)
            .is_some_and(|n: &str| n.parse::<u16>().is_ok())
    };
    ACCOUNTS.contains(&name)
        || [FAUCET, IMPERSONATOR].contains(&name)
        || is_numbered("account")
        || is_numbered("node")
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
) -> Result<GenesisAccount> {
    let keys = testnet.keys_dir();
    make_dir(&keys)?;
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
