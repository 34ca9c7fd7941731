//! The hashes that a verified transaction carries: its sender, and the keys of its accounts.
//!
//! The threads that verify signatures compute them for many transactions at once. So the one thread
//! that orders and executes transactions hashes nothing for a transfer.

use super::{Operation, SignedTransaction, Transaction, VerifiedContent, VerifiedTransaction};
use crate::{
    codec,
    hash::{Address, Domain, Hash, TxId, hash_each},
    keys::SecretKey,
};
use std::sync::Arc;

#[derive(Clone, Copy)]
pub(crate) struct HashedAccount {
    pub address: Address,
    /// The hash of the account's key in the state, which gives its place in the tree.
    pub key_hash: Hash,
}

impl HashedAccount {
    /// The encoding of an account's key is this tag, followed by the address.
    pub const KEY_TAG: [u8; 4] = 3_u32.to_be_bytes();
}

/// A transaction with the values that follow from its encoding.
pub(super) struct MeasuredTransaction {
    pub signed: SignedTransaction,
    pub id: TxId,
    pub encoded_bytes: usize,
}

impl VerifiedTransaction {
    /// Wraps the transactions of a certified block in this node's own log without verifying them.
    pub(crate) fn from_own_log(transactions: Vec<SignedTransaction>) -> Vec<Self> {
        let ids = SignedTransaction::ids(&transactions);
        let measure = |(signed, id)| MeasuredTransaction {
            encoded_bytes: codec::encode(&signed).len(),
            signed,
            id,
        };
        Self::derive_all(transactions.into_iter().zip(ids).map(measure).collect())
    }

    /// Signs a transaction that execution has made.
    pub(crate) fn signed_here(transaction: Transaction, key: &SecretKey) -> Self {
        Self::from_own_log(vec![transaction.sign(key)]).remove(0)
    }

    pub(super) fn derive_all(all: Vec<MeasuredTransaction>) -> Vec<Self> {
        let transactions = all.iter().map(|one| &one.signed.transaction);
        let senders = Transaction::accounts(transactions.clone());
        let sender_hashes = key_hashes(senders.iter().copied());
        let mut payee_hashes = key_hashes(transactions.filter_map(first_payee)).into_iter();
        let wrap = |(index, one): (usize, MeasuredTransaction)| {
            let payee = first_payee(&one.signed.transaction);
            Self(Arc::new(VerifiedContent {
                id: one.id,
                sender: senders[index],
                sender_key_hash: sender_hashes[index],
                payee_key_hash: payee.and_then(|_| payee_hashes.next()).unwrap_or_default(),
                encoded_bytes: u32::try_from(one.encoded_bytes).unwrap_or(u32::MAX),
                signed: one.signed,
            }))
        };
        all.into_iter().enumerate().map(wrap).collect()
    }

    pub(crate) fn hashed_sender(&self) -> HashedAccount {
        HashedAccount {
            address: self.0.sender,
            key_hash: self.0.sender_key_hash,
        }
    }

    /// The recipient, if the first operation is a transfer.
    pub(crate) fn hashed_payee(&self) -> Option<HashedAccount> {
        Some(HashedAccount {
            address: first_payee(self)?,
            key_hash: self.0.payee_key_hash,
        })
    }
}

fn first_payee(transaction: &Transaction) -> Option<Address> {
    match transaction.operations.first()? {
        Operation::Transfer { to, .. } => Some(*to),
        _ => None,
    }
}

fn key_hashes(accounts: impl Iterator<Item = Address>) -> Vec<Hash> {
    hash_each(Domain::Place, accounts, |address, key| {
        key.extend_from_slice(&HashedAccount::KEY_TAG);
        key.extend_from_slice(&address.0);
    })
}
