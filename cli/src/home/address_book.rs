//! The names of a folder's accounts and keys, indexed so that a lookup reads no file.

use super::{Home, inherited};
use crate::{
    failure::{Failure, Result},
    testnet::{LocalNode, seeded},
};
use client::is_seeded_key;
use ledger::{
    hash::Address,
    keys::{PublicKey, SecretKey},
};
use node::config::KeyFile;
use std::{collections::BTreeMap, io, path::Path};

/// Contains no secrets. Unreadable keys are skipped here; using one reports the error.
#[derive(Debug, Default)]
pub struct AddressBook {
    /// A client key takes precedence over a node, and a node over a name in the genesis.
    addresses: BTreeMap<String, Address>,
    /// The first name of each address, in alphabetical order.
    names: BTreeMap<Address, String>,
    /// The names of the key files. A client key may sign for another account than its own.
    key_names: BTreeMap<PublicKey, String>,
    /// A key that cannot be read has no address, but keeps its name.
    unreadable_keys: Vec<String>,
    genesis_validators: BTreeMap<String, Address>,
    /// Why some names are missing. The other ones still guard against publishing a secret.
    failure: Option<Failure>,
}

impl AddressBook {
    pub(super) fn read(home: &Home) -> Self {
        let mut book = Self::default();
        book.addresses = book.or_empty(inherited::read(home));
        if let Ok(loaded) = home.load_genesis() {
            let validators = loaded.genesis.validators.iter();
            let named = validators.map(|one| (one.name.clone(), one.public_key.address()));
            book.genesis_validators = named.collect();
            let accounts = inherited::of_genesis(&loaded.genesis);
            book.addresses.extend(accounts);
            book.addresses.extend(book.genesis_validators.clone());
        }
        if let Some(own) = home.own_node()
            && let (Ok(config), Ok(key)) = (own.config(), own.key())
        {
            book.key_names.insert(key.public_key(), config.name.clone());
            book.addresses.entry(config.name).or_insert(key.address());
        }
        for LocalNode { name, dir } in book.or_empty(home.files().nodes()) {
            if let Ok(key) = dir.key() {
                book.genesis_validators.remove(&name);
                book.addresses.insert(name, key.address());
            }
        }
        let mut first_seeded = None;
        for name in book.or_empty(home.files().client_keys()) {
            let file = home.files().keys_dir().join(&name);
            let Some((key, account, secret)) = read_client_key(&file) else {
                book.unreadable_keys.push(name);
                continue;
            };
            if first_seeded.is_none() {
                first_seeded = secret.filter(is_seeded_key).map(|secret| (file, secret));
            }
            book.key_names.entry(key).or_insert_with(|| name.clone());
            book.addresses.insert(name, account);
        }
        if let Some((file, key)) = first_seeded.filter(|_| home.names_chain()) {
            book.or_empty(seeded::check_file(&file, &key, home.files()));
        }
        for (name, address) in &book.addresses {
            book.names.entry(*address).or_insert_with(|| name.clone());
        }
        book
    }

    fn or_empty<T: Default>(&mut self, read: Result<T>) -> T {
        read.unwrap_or_else(|failure| {
            self.failure.get_or_insert(failure);
            T::default()
        })
    }

    /// # Errors
    /// If some names could not be read, because one of those might take precedence.
    pub fn addresses(&self) -> Result<&BTreeMap<String, Address>> {
        self.failure.clone().map_or(Ok(&self.addresses), Err)
    }

    pub fn name_of(&self, address: &Address) -> Option<&String> {
        self.names.get(address)
    }

    /// The name of a key file with this key, or else of the key's own account.
    pub fn owner_of(&self, key: &PublicKey) -> Option<&String> {
        let of_file = self.key_names.get(key);
        of_file.or_else(|| self.name_of(&key.address()))
    }

    /// Whether only the genesis says that this is the name of the address, as one of its validators.
    /// The name may have passed to another key since.
    pub fn is_genesis_validator(&self, name: &str, address: &Address) -> bool {
        self.genesis_validators.get(name) == Some(address)
    }

    pub fn has_name_ignoring_case(&self, name: &str) -> Result<bool> {
        let mut all = self.addresses()?.keys().chain(&self.unreadable_keys);
        Ok(all.any(|other| other.eq_ignore_ascii_case(name)))
    }
}

/// The public key and its account, and the secret unless a passphrase or a device protects it.
fn read_client_key(path: &Path) -> Option<(PublicKey, Address, Option<SecretKey>)> {
    let file = KeyFile::read(path).ok()?;
    if file.is_protected() {
        let (key, account) = file.identity().ok()??;
        return Some((key, account, None));
    }
    let key = file
        .open(&|_| Err(io::ErrorKind::Unsupported.into()))
        .ok()?;
    Some((key.public_key(), key.address(), Some(key)))
}
