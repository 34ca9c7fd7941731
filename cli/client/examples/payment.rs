//! Pays somebody and verifies the new balance:
//! `cargo run -p tintype-client --example payment -- URL GENESIS_FILE KEY_FILE TO_ADDRESS AMOUNT`, with the files of a testnet's folder.

#![allow(clippy::print_stdout, reason = "the example prints its result")]

use client::{Client, Options, ProofChecker, Sender, api::Account, paths};
use ledger::{genesis::Genesis, keys::SecretKey, transaction::Operation, units::Amount};
use std::{error::Error, fs, time::Duration};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [url, genesis, key, to, amount] = arguments.as_slice() else {
        return Err("usage: payment URL GENESIS_FILE KEY_FILE TO_ADDRESS AMOUNT".into());
    };
    let client = Client::new(url, url);
    let seed = hex::decode(fs::read_to_string(key)?.trim())?;
    let key = SecretKey::from_seed(seed.try_into().map_err(|_| "the key file is malformed")?);
    let genesis = Genesis::from_json(&fs::read(genesis)?)?;
    let sender = Sender::new(&client)?.trusting(genesis.clone());
    let (to, amount) = (sender.recipient(to)?, Amount(amount.parse()?));
    let options = Options {
        nonce: None,
        valid_for: None,
        wait: Some(Duration::from_secs(30)),
    };
    let paid = sender.send(&key, &[Operation::Transfer { to, amount }], options)?;
    let checker = ProofChecker::new(Some(genesis), &client);
    let path = paths::account(&to) + "?proof=true";
    let (answer, _) = checker.get_verified::<Account>(&path, &to)?;
    println!(
        "{}: {to} has {} now",
        paid.message, answer.account.balance.0
    );
    Ok(())
}
