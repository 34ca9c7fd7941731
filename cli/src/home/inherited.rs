//! The file `names.json`: the names that the genesis of an earlier chain gave to accounts.
//!
//! The genesis of a restored chain lists no accounts, and its id must not depend on what each
//! operator knows of them.

use crate::failure::{Failure, Result};
use ledger::{genesis::Genesis, hash::Address, store::disk::write_atomic};
use node::config::read_text;
use std::{collections::BTreeMap, path::Path};

const FILE: &str = "names.json";

pub type AccountNames = BTreeMap<String, Address>;

pub fn of_genesis(genesis: &Genesis) -> AccountNames {
    // An account from a file without names is named by its address.
    let accounts = genesis.accounts.iter();
    let named = accounts.filter(|a| !a.name.starts_with("tt1") || a.name != a.address.to_bech32());
    named.map(|a| (a.name.clone(), a.address)).collect()
}

pub fn read(dir: &Path) -> Result<AccountNames> {
    let path = dir.join(FILE);
    if !path.is_file() {
        return Ok(AccountNames::new());
    }
    serde_json::from_str(&read_text(&path)?).map_err(|error| {
        Failure::failed("config_malformed", format!("{}: {error}", path.display()))
            .help("correct the file, or delete it and use addresses")
    })
}

pub fn write(dir: &Path, names: &AccountNames) -> Result {
    if !names.is_empty() {
        let text = format!("{:#}\n", serde_json::json!(names));
        write_atomic(&dir.join(FILE), text.as_bytes())?;
    }
    Ok(())
}
