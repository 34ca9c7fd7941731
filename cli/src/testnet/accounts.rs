//! The client keys of a testnet, and the file `accounts.json` with their accounts.
//!
//! The explorer gets the names from a node, which must not read the keys themselves.

use super::Testnet;
use crate::failure::{Failure, Result};
use ledger::{hash::Address, keys::PublicKey, store::disk::write_atomic};
use node::config::{ACCOUNTS_FILE, KeyFile, is_name};
use std::{collections::BTreeMap, fs};

impl Testnet {
    /// The names of the client keys, sorted.
    pub fn client_keys(&self) -> Result<Vec<String>> {
        let dir = self.keys_dir();
        if !dir.exists() {
            return Ok(Vec::new());
        }
        let read = fs::read_dir(&dir).map_err(|e| Failure::io("cannot read", &dir, &e))?;
        let names = read.flatten().filter(|entry| entry.path().is_file());
        let names = names.map(|entry| entry.file_name().to_string_lossy().into_owned());
        let mut names: Vec<String> = names.filter(|name| is_name(name)).collect();
        names.sort();
        Ok(names)
    }

    /// The public key and the account of a client key. `None` if its file does not show them.
    pub fn client_identity(&self, name: &str) -> Option<(PublicKey, Address)> {
        let file = KeyFile::read(&self.keys_dir().join(name));
        file.and_then(|file| file.identity()).ok()?
    }

    /// Brings `accounts.json` up to date, if this folder has the nodes of a testnet.
    pub fn publish_accounts(&self) -> Result {
        if self.nodes()?.is_empty() || !self.genesis_file().is_file() {
            return Ok(());
        }
        let file = self.dir().join(ACCOUNTS_FILE);
        let names = self.client_keys()?;
        let accounts = names
            .iter()
            .filter_map(|name| Some((name, self.client_identity(name)?.1)));
        let text = serde_json::to_vec_pretty(&BTreeMap::from_iter(accounts)).unwrap_or_default();
        if fs::read(&file).is_ok_and(|old| old == text) {
            return Ok(());
        }
        Ok(write_atomic(&file, &text)?)
    }
}
