//! Keeps money and rights from going to an address that nobody has.
//!
//! An [`Address`] does not show whether it was typed with a checksum. So a sender accepts those that
//! the chain knows, and those that it has parsed itself from the form with a checksum.

use super::{Sender, nodes::SenderNodes, signing::account};
use crate::{Error, Result};
use ledger::{
    hash::Address,
    keys::SecretKey,
    meaning::FieldValue,
    text::{Identity, IdentityError},
    transaction::Operation,
};
use std::{
    collections::{BTreeSet, VecDeque},
    sync::{MutexGuard, PoisonError},
};

pub const NEW_ADDRESS_CODE: &str = "new_address";
const INVALID_ADDRESS_CODE: &str = "invalid_address";
/// A sender forgets the oldest confirmed address beyond these, and then asks the chain again.
const CONFIRMED_MAX: usize = 1 << 16;

#[derive(Default)]
pub(super) struct ConfirmedAddresses {
    all: BTreeSet<Address>,
    oldest_first: VecDeque<Address>,
}

impl ConfirmedAddresses {
    fn insert(&mut self, address: Address) {
        if self.all.insert(address) {
            self.oldest_first.push_back(address);
        }
        if self.all.len() > CONFIRMED_MAX
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.all.remove(&oldest);
        }
    }
}

impl Sender {
    /// Parses an address that somebody has typed. If it has a checksum (`tt1...`), this sender then
    /// pays it even if it has no account yet.
    ///
    /// # Errors
    /// `invalid_address`.
    pub fn recipient(&self, text: &str) -> Result<Address> {
        let invalid = |why: IdentityError| Error::failed(INVALID_ADDRESS_CODE, why.to_string());
        match Identity::parse(text).map_err(invalid)? {
            Identity::Address(bytes) => {
                self.confirmed().insert(Address(bytes));
                Ok(Address(bytes))
            }
            Identity::Bare(bytes) => Ok(Address(bytes)),
            Identity::PublicKey(_) => Err(invalid(IdentityError::IsPublicKey)),
        }
    }

    pub(super) fn check_recipients(
        &self,
        nodes: &SenderNodes<'_>,
        key: &SecretKey,
        operations: &[Operation],
    ) -> Result {
        if self.accepts_new_addresses {
            return Ok(());
        }
        for address in operations.iter().flat_map(recipients_of) {
            if address == key.address() || self.confirmed().all.contains(&address) {
                continue;
            }
            match nodes.ask(|| account(nodes, &address)) {
                Ok(_) => self.confirmed().insert(address),
                Err(error) if error.code == "unknown_account" => return Err(unknown(address)),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn confirmed(&self) -> MutexGuard<'_, ConfirmedAddresses> {
        self.confirmed
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whoever gets money or a right from an operation.
fn recipients_of(operation: &Operation) -> Vec<Address> {
    let mut recipients = Vec::new();
    for value in operation.meaning().description().values() {
        match value {
            FieldValue::Recipient(address) => recipients.push(address),
            FieldValue::Writers(writers) => recipients.extend(writers),
            FieldValue::NewKey(key) => recipients.push(key.address()),
            _ => {}
        }
    }
    recipients
}

fn unknown(address: Address) -> Error {
    let message = format!("nothing was signed: the chain does not know the address {address}");
    Error::failed(NEW_ADDRESS_CODE, message).help(
        "check each digit. Then pass its `tt1...` form to `Sender::recipient`, or send through `Sender::new_address`",
    )
}
