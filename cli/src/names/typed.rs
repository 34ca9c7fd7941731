//! Resolves addresses, public keys and amounts that will be signed, and refuses what is known to be
//! something else.
//!
//! Bare hex has no checksum and does not say what it is. So it is compared with all local keys, and
//! remembered: `sending::review` compares it with the chain, too. The same goes for an amount
//! without a unit.

use super::{Names, amounts::TypedAmount, invalid_identity};
use crate::failure::{Exit, Failure, Result};
use ledger::{
    hash::Address,
    keys::{PublicKey, SecretKey},
    text::{Identity, IdentityError},
    units::Amount,
};
use std::collections::{BTreeMap, BTreeSet};

pub struct TypedIdentities<'a> {
    pub names: &'a Names,
    unchecked: BTreeSet<[u8; 32]>,
    bare_amount: Option<Amount>,
    /// The name of a program costs a request, and a batch may repeat it.
    resolved: BTreeMap<String, Address>,
    /// The names that were resolved to validators of the genesis.
    pub genesis_validators: BTreeMap<String, Address>,
}

impl<'a> TypedIdentities<'a> {
    pub const fn new(names: &'a Names) -> Self {
        Self {
            names,
            unchecked: BTreeSet::new(),
            bare_amount: None,
            resolved: BTreeMap::new(),
            genesis_validators: BTreeMap::new(),
        }
    }

    /// Whether these bytes were typed as hex, and no local key confirms them.
    pub fn is_unchecked(&self, bytes: &[u8; 32]) -> bool {
        self.unchecked.contains(bytes)
    }

    /// The first amount that was typed without a unit, except 0, which is the same in any unit.
    pub const fn bare_amount(&self) -> Option<Amount> {
        self.bare_amount
    }

    /// Asks a node only if the amount names a unit.
    pub fn amount(&mut self, typed: &TypedAmount) -> Result<Amount> {
        let Some(amount) = typed.bare() else {
            return typed.in_unit(self.names.unit()?.as_ref());
        };
        if amount.0 > 0 {
            self.bare_amount.get_or_insert(amount);
        }
        Ok(amount)
    }

    /// Like [`Names::recipient`], for an address that gets money or rights.
    pub fn address(&mut self, text: &str) -> Result<Address> {
        if let Some(address) = self.resolved.get(text) {
            return Ok(*address);
        }
        let address = self.names.recipient(text)?;
        if let Ok(Identity::Bare(bytes)) = Identity::parse(text)
            && self.names.name_of(&address).is_none()
        {
            if let Some(name) = self.names.name_of(&PublicKey(bytes).address()) {
                return Err(is_public_key(&name, PublicKey(bytes)));
            }
            self.unchecked.insert(bytes);
        }
        let book = self.names.dir().address_book();
        if book.is_genesis_validator(text, &address) {
            self.genesis_validators.insert(text.to_owned(), address);
        }
        self.resolved.insert(text.to_owned(), address);
        Ok(address)
    }

    /// The public key of a future validator: the name of a node, or a key in any form.
    ///
    /// # Errors
    /// `not_a_node` for a client key, an address, and bytes that are no one's public key. No node
    /// would vote with them, and a validator that never votes can halt the chain.
    pub fn validator_key(&mut self, text: &str) -> Result<PublicKey> {
        let names = self.names;
        if !names.is_node(text) && names.key_file(text).is_ok_and(|file| file.is_file()) {
            return Err(not_a_node(format!(
                "{text} is the key of a client, not of a node"
            )));
        }
        let key = match Identity::parse(text) {
            Ok(Identity::Address(_)) => return Err(is_address("an account")),
            Ok(Identity::Bare(bytes)) => {
                names.refuse_secret(&SecretKey::from_seed(bytes))?;
                if let Some(name) = names.name_of(&Address(bytes)) {
                    return Err(is_address(&name));
                }
                if names.name_of(&PublicKey(bytes).address()).is_none() {
                    self.unchecked.insert(bytes);
                }
                PublicKey(bytes)
            }
            _ => names.public_key(text)?,
        };
        match key.can_be_owned() {
            true => Ok(key),
            false => Err(not_a_node(format!("{key:.8}... is not a valid public key"))),
        }
    }
}

/// The error for an address or key in hex that nothing confirms.
///
/// It shows only the first digits, since the hex may be a secret. It never shows the text form,
/// which would give a wrong digit a valid checksum.
pub fn unknown_hex(bytes: &[u8; 32]) -> Failure {
    let message = format!(
        "{:.8}... is not a known address or key, and hex has no checksum that would show a wrong digit",
        hex::encode(bytes)
    );
    Failure::new(Exit::Usage, "new_address", message).help(
        "get the form that begins with tt1 or ttpub1 from its owner, or check each digit and add --new-address",
    )
}

/// The error for the public key of `whose` in the place of an address.
pub fn is_public_key(whose: &str, key: PublicKey) -> Failure {
    let message = format!("this is the public key of {whose}, not an address");
    let help = format!("its address is {}", key.address().to_bech32());
    Failure {
        message,
        ..invalid_identity("", IdentityError::IsPublicKey)
    }
    .help(help)
}

/// The error for the address of `whose` in the place of a validator's key.
pub fn is_address(whose: &str) -> Failure {
    not_a_node(format!("this is the address of {whose}, not a public key"))
}

/// The error for a secret key of `whose` in a place that others can read.
pub fn is_secret(whose: &str) -> Failure {
    let message = format!("this is the secret key of {whose}, and would become public");
    Failure::new(Exit::Usage, "secret_key", message)
        .help("`tintype keys show NAME` prints the address and the public key")
}

fn not_a_node(message: String) -> Failure {
    Failure::new(Exit::Refused, "not_a_node", message)
        .help("use the name of a node in this testnet, or a public key printed by `tintype init`")
}
