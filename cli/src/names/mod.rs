//! Resolves what a user types to keys and addresses.
//!
//! A name is looked up as a client key in `TESTNET/keys`, then as a node (its validator key), then as an account of the genesis. An
//! address is [bech32m or hex](ledger::text), or 8 or more of the first characters of a known one.

pub mod amounts;
pub mod parameters;
pub mod passphrase;
mod programs;
mod shortfalls;
pub mod token_file;
pub mod typed;

use crate::{
    failure::{Exit, Failure, Result},
    home::Home,
    testnet::{Testnet, create::IMPERSONATOR, looks_like_address, seeded},
};
use books::bulk::KnownAccounts;
use ledger::{
    hash::Address,
    hash_prefix::PREFIX_DIGITS_MIN,
    keys::{PublicKey, SecretKey},
    state::ValidatorNames,
    text::{Identity, IdentityError, secrets::concealed, without_hex_prefix},
};
use node::config::{KeyFile, NodeDir, is_name, read_key};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::OnceLock,
};

/// The key that signs if the user names none.
pub const DEFAULT_SENDER: &str = "alice";

/// As many characters of an address as tell it from others in a table.
const SHORT_ADDRESS_CHARS: usize = 14;

/// A genesis can name thousands of accounts.
const NAMES_SHOWN_MAX: usize = 40;

/// Who signs a transaction.
pub struct Signer {
    pub key: SecretKey,
    /// The account that the transaction's operations belong to, if it is not the key's own.
    pub acts_as: Option<Address>,
}

impl Signer {
    pub const fn own(key: SecretKey) -> Self {
        Self { key, acts_as: None }
    }
}

#[derive(Clone, Debug)]
pub struct Names {
    home: Home,
    validators: ValidatorNames,
    /// Where the unit can be read.
    context: Option<crate::nodes::context::Context>,
    client: Option<client::Client>,
    unit: OnceLock<Option<ledger::currency::Unit>>,
}

impl Names {
    /// The names in a folder. If it does not exist, only full addresses can be resolved.
    pub fn of(home: &Home) -> Self {
        Self {
            home: home.clone(),
            validators: ValidatorNames::default(),
            context: None,
            client: None,
            unit: OnceLock::new(),
        }
    }

    pub const fn dir(&self) -> &Home {
        &self.home
    }

    /// Shows validators under their names on the chain, which are the same on all hosts.
    #[must_use]
    pub fn with_validators(self, validators: ValidatorNames) -> Self {
        Self { validators, ..self }
    }

    /// An account in a table: its name, or else the first characters of its address.
    pub fn name_or_prefix(&self, address: &Address) -> String {
        self.name_of(address)
            .unwrap_or_else(|| short_address(address))
    }

    /// A list of nodes for people: their names, or the first digits of their addresses.
    pub fn list(&self, nodes: &[Address]) -> String {
        let shown = |node| self.name_or_prefix(node);
        match nodes {
            [] => "none".to_owned(),
            nodes => nodes.iter().map(shown).collect::<Vec<_>>().join(", "),
        }
    }

    /// The path of a client key, whether the file exists or not.
    ///
    /// # Errors
    /// If the name is invalid.
    pub fn key_file(&self, name: &str) -> Result<PathBuf> {
        if !is_name(name) {
            let message = format!("invalid key name {:?}", concealed(name));
            return Err(Failure::usage(message).help("use letters, digits, '-', '_' and '.'"));
        }
        Ok(self.home.files().keys_dir().join(name))
    }

    pub fn is_node(&self, name: &str) -> bool {
        self.home.files().node_dir(name).key_file().is_file()
            || self.own_name().as_deref() == Some(name)
    }

    /// The name of the node, if this is a node's folder.
    pub fn own_name(&self) -> Option<String> {
        Some(self.home.own_node()?.config().ok()?.name)
    }

    /// The key of the node, if this is a node's folder.
    pub fn own_key(&self) -> Result<Option<SecretKey>> {
        Ok(self.home.own_node().map(|dir| dir.key()).transpose()?)
    }

    /// The public key of the testnet's node with this name.
    pub fn node_key(&self, name: &str) -> Option<PublicKey> {
        let dir = is_name(name).then(|| self.home.files().node_dir(name))?;
        Some(dir.key().ok()?.public_key())
    }

    /// Finds the key of an address, or of its first characters, among `keys` and the local nodes.
    ///
    /// # Errors
    /// `ambiguous_prefix`.
    pub fn key_by_address(
        &self,
        text: &str,
        keys: impl Iterator<Item = PublicKey>,
    ) -> Result<Option<PublicKey>> {
        let nodes = self.home.files().nodes().unwrap_or_default().into_iter();
        let dirs = nodes.map(|node| node.dir);
        let dirs = dirs.chain([NodeDir::new(&self.home)]);
        let local = dirs.filter_map(|dir| Some(dir.key().ok()?.public_key()));
        let keys: BTreeMap<_, _> = keys.chain(local).map(|key| (key.address(), key)).collect();
        let found = find_by_prefix(text.trim(), keys.keys().copied())?;
        Ok(found.and_then(|address| keys.get(&address).copied()))
    }

    pub fn client_keys(&self) -> Result<Vec<String>> {
        self.home.files().client_keys()
    }

    /// The key with this name, address or public key.
    pub fn secret(&self, text: &str) -> Result<SecretKey> {
        self.open_key(&self.file_of(text)?)
    }

    /// Reads a key of any kind, to sign with it on this folder's chain.
    pub fn open_key(&self, file: &Path) -> Result<SecretKey> {
        let key = KeyFile::read(file)?.open(&passphrase::of_key)?;
        seeded::check_key(&key, self.home.files())?;
        Ok(key)
    }

    /// The public key of [`Self::secret`], and its account. It seldom needs a passphrase.
    pub fn identity(&self, text: &str) -> Result<(PublicKey, Address)> {
        let opened = || {
            self.secret(text)
                .map(|key| (key.public_key(), key.address()))
        };
        let listed = KeyFile::read(&self.file_of(text)?)?.identity()?;
        listed.map_or_else(opened, Ok)
    }

    /// The file of the key with this name, address or public key.
    pub fn file_of(&self, text: &str) -> Result<PathBuf> {
        let own_file = NodeDir::new(&self.home).key_file();
        let owner = |bytes| self.local_name_of(&PublicKey(bytes).address());
        let known = match Identity::parse(text) {
            Ok(Identity::Address(bytes)) => self.local_name_of(&Address(bytes)),
            Ok(Identity::PublicKey(bytes)) => owner(bytes),
            Ok(Identity::Bare(bytes)) => {
                self.local_name_of(&Address(bytes)).or_else(|| owner(bytes))
            }
            Err(why @ IdentityError::Checksum) => return Err(invalid_identity(text, why)),
            Err(_) => None,
        };
        // After a replacement, the genesis has the node's name for another key.
        if let Ok(Some(own)) = self.own_key()
            && let Ok(Identity::Address(bytes) | Identity::PublicKey(bytes) | Identity::Bare(bytes)) =
                Identity::parse(text)
            && [own.address().0, own.public_key().0].contains(&bytes)
        {
            return Ok(own_file);
        }
        let name = known.as_deref().unwrap_or(text);
        let file = self.key_file(name)?;
        if file.is_file() {
            return Ok(file);
        }
        let node = self.home.files().node_dir(name).key_file();
        if node.is_file() {
            return Ok(node);
        }
        if self.own_name().as_deref() == Some(text) {
            return Ok(own_file);
        }
        if !self.dir().exists() {
            let (name, dir) = (concealed(name), self.dir().display());
            let message = format!("no key named {name:?}: there is no testnet in {dir}");
            let failure = Failure {
                names_missing_testnet: true,
                ..Failure::not_found(message)
            };
            return Err(failure.help(
                "create a testnet with `tintype testnet`, set --dir to the folder with your keys, or create a key with `tintype keys add NAME`",
            ));
        }
        let known = self.client_keys()?;
        let help = if let Some(help) = other_case(name, &known) {
            help
        } else if known.is_empty() {
            "create a key with `tintype keys add NAME`".into()
        } else {
            format!(
                "available keys: {}; create a new one with `tintype keys add NAME`",
                known.join(", ")
            )
        };
        let (dir, name) = (self.home.files().keys_dir(), concealed(name));
        Err(Failure::not_found(format!("no key named {name:?} in {}", dir.display())).help(help))
    }

    /// Finds out who signs the transactions of an account: its own key or, on a fork that allows it, the impersonator's.
    ///
    /// # Errors
    /// `not_found` if there is neither.
    pub fn signer(&self, account: &str) -> Result<Signer> {
        let not_found = match self.secret(account) {
            Err(failure) if failure.code == "not_found" => failure,
            key => return key.map(Signer::own),
        };
        let genesis = self.home.genesis().ok();
        if genesis
            .and_then(|genesis| genesis.continues?.impersonator)
            .is_none()
        {
            return Err(not_found);
        }
        Ok(Signer {
            acts_as: Some(self.address(account)?),
            key: self.secret(IMPERSONATOR)?,
        })
    }

    /// Resolves a name, an address or a prefix of one, without asking a node.
    ///
    /// # Errors
    /// `not_found`, `ambiguous_prefix`, `invalid_address`, or `secret_key`.
    pub fn local_address(&self, text: &str) -> Result<Address> {
        match Identity::parse(text) {
            Ok(Identity::Address(bytes)) => return Ok(Address(bytes)),
            Ok(Identity::Bare(bytes)) => {
                return self
                    .refuse_secret(&SecretKey::from_seed(bytes))
                    .map(|()| Address(bytes));
            }
            Ok(Identity::PublicKey(bytes)) => {
                let name = self.name_of(&PublicKey(bytes).address());
                return Err(typed::is_public_key(
                    name.as_deref().unwrap_or("somebody"),
                    PublicKey(bytes),
                ));
            }
            Err(why @ IdentityError::Checksum) => return Err(invalid_identity(text, why)),
            Err(_) => {}
        }
        let book = self.home.address_book();
        let known = book.addresses()?;
        if let Some(address) = known.get(text) {
            return Ok(*address);
        }
        let found = find_by_prefix(text, known.values().copied())?;
        if found.is_none() && !self.home.exists() {
            Testnet::open(&self.home)?;
        }
        found.ok_or_else(|| {
            let names: Vec<String> = known.keys().cloned().collect();
            let help = other_case(text, &names).unwrap_or_else(|| match names.as_slice() {
                [] => "use a full address".into(),
                names => format!(
                    "use a full address, or one of these names: {}",
                    names[..names.len().min(NAMES_SHOWN_MAX)].join(", ")
                ),
            });
            Failure::not_found(format!("no account named {:?}", concealed(text))).help(help)
        })
    }

    /// Resolves the name of a node or client key, or a public key in any form.
    ///
    /// # Errors
    /// `not_found`, or `invalid_address`.
    pub fn public_key(&self, text: &str) -> Result<PublicKey> {
        match Identity::parse(text) {
            Ok(Identity::Bare(bytes)) => self
                .refuse_secret(&SecretKey::from_seed(bytes))
                .map(|()| PublicKey(bytes)),
            Ok(Identity::PublicKey(bytes)) => Ok(PublicKey(bytes)),
            _ => Ok(self.identity(text)?.0),
        }
    }

    /// Fails if `key`, which was found where no secret belongs, is one of the known keys.
    pub fn refuse_secret(&self, key: &SecretKey) -> Result {
        let book = self.home.address_book();
        let local = || book.owner_of(&key.public_key()).cloned();
        match self.name_of(&key.address()).or_else(local) {
            Some(name) => Err(typed::is_secret(&name)),
            None => Ok(()),
        }
    }

    /// The name of an address, or else the address.
    pub fn show(&self, address: &Address) -> String {
        self.name_of(address).unwrap_or_else(|| address.to_bech32())
    }

    /// The name of a key's owner, or else the key.
    pub fn show_key(&self, key: &PublicKey) -> String {
        self.name_of(&key.address())
            .unwrap_or_else(|| key.to_bech32())
    }

    /// A known name that differs from `name` only in upper and lower case.
    pub fn lookalike(&self, name: &str) -> Result<Option<String>> {
        let book = self.home.address_book();
        let is_alike = |other: &&String| *other != name && other.eq_ignore_ascii_case(name);
        Ok(book.addresses()?.keys().find(is_alike).cloned())
    }

    /// The name of an address, if it has one on the chain or in this testnet.
    pub fn name_of(&self, address: &Address) -> Option<String> {
        if let Some(name) = self.validators.get(address) {
            return Some(name.to_owned());
        }
        let is_free = |name: &String| self.validators.iter().all(|(_, taken)| taken != name);
        self.local_name_of(address).filter(is_free)
    }

    fn local_name_of(&self, address: &Address) -> Option<String> {
        self.home.address_book().name_of(address).cloned()
    }

    /// The names and keys that the rows of a file are compared with.
    pub fn known_accounts(&self, signer: Option<&SecretKey>) -> Result<KnownAccounts> {
        let book = self.home.address_book();
        let mut names = book.addresses()?.clone();
        names.retain(|name, address| !book.is_genesis_validator(name, address));
        let nodes = self.home.files().nodes()?.into_iter();
        let local = nodes
            .map(|node| node.name)
            .chain(self.client_keys()?)
            .filter_map(|name| read_key(&self.file_of(&name).ok()?).ok());
        let keys = local
            .chain(self.own_key().ok().flatten())
            .chain(signer.cloned());
        Ok(KnownAccounts::new(names, &Vec::from_iter(keys)))
    }
}

/// The first characters of an address, for a table. A known address is found by them.
pub fn short_address(address: &Address) -> String {
    format!("{:.SHORT_ADDRESS_CHARS$}", address.to_bech32())
}

/// Whether a name could be taken for an address, a public key, or the first characters of one.
pub fn is_ambiguous_name(name: &str) -> bool {
    looks_like_address(without_hex_prefix(name))
        || Identity::parse(name) != Err(IdentityError::Malformed)
}

/// The error for a text that was meant as an address or a public key.
pub fn invalid_identity(text: &str, why: IdentityError) -> Failure {
    Failure::new(
        Exit::Usage,
        "invalid_address",
        format!("cannot use {}: {why}", concealed(text)),
    )
    .help("copy it again; `tintype keys show NAME` prints an address and its public key")
}

/// Advice if a known name differs from `name` only in case.
fn other_case(name: &str, known: &[String]) -> Option<String> {
    let similar = known
        .iter()
        .find(|other| other.eq_ignore_ascii_case(name))?;
    Some(format!(
        "upper and lower case differ in names: did you mean {similar}?"
    ))
}

/// Finds the address that starts with `text` in either form. `None` if there is none, or if `text` is too short.
///
/// # Errors
/// `ambiguous_prefix` if there are several.
fn find_by_prefix(
    text: &str,
    addresses: impl IntoIterator<Item = Address>,
) -> Result<Option<Address>> {
    let prefix = without_hex_prefix(text).to_ascii_lowercase();
    if prefix.trim_start_matches("tt1").len() < PREFIX_DIGITS_MIN {
        return Ok(None);
    }
    let starts =
        |a: &Address| a.to_string().starts_with(&prefix) || a.to_bech32().starts_with(&prefix);
    let matching: BTreeSet<Address> = addresses.into_iter().filter(starts).collect();
    if matching.len() > 1 {
        let message = format!("the prefix {text} is ambiguous");
        return Err(
            Failure::new(Exit::Refused, "ambiguous_prefix", message).help("use more digits")
        );
    }
    Ok(matching.first().copied())
}

#[cfg(test)]
mod tests;
