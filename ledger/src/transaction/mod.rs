//! Transactions: what a sender signs, and the checks that need no state.
//!
//! A transaction has one or more operations; either all of them apply or none. Its id covers the signature. Whether a transaction
//! is *valid*, that is, may be in a block, depends only on the parent state and its bytes. Whether its operations *succeed* is
//! recorded beside it in the block, as an [`Outcome`].

mod derived;
mod verify;

pub(crate) use derived::HashedAccount;
pub use verify::{
    IdentifiedTransaction, Verdicts, verify_batch, verify_identified, verify_sources,
};

use crate::{
    codec,
    genesis::Parameters,
    hash::{Address, ChainId, Domain, Hash, TxId, hash, hash_each},
    keys::{DeviceError, PublicKey, SecretKey, Signature},
    outcome::{Code, Outcome},
    picture::WaitingReport,
    units::{Amount, Height, Nonce, Power, Version},
    untrusted::Untrusted,
};
use serde::{Deserialize, Serialize};
use std::{ops::Deref, sync::Arc};

/// The most bytes that the name of a space may have.
pub const SPACE_NAME_BYTES_MAX: usize = 64;
/// The most writers that a space may have. This keeps the space's entry in the state small.
pub const SPACE_WRITERS_MAX: usize = 64;
/// The most bytes that any chain may allow for a transaction. It fits into one network message.
pub const TRANSACTION_BYTES_MAX: usize = 1 << 20;

/// A change to the state, in the form that is signed. [`Operation::meaning`] says what it does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Operation {
    /// Transfers an amount to another account. The account is created if it does not exist.
    Transfer { to: Address, amount: Amount },
    /// Creates a space, which holds records that its writers may change. The sender becomes its owner.
    CreateSpace {
        /// The name, 1 to 64 bytes.
        space: String,
        /// The accounts that may write besides the owner.
        writers: Vec<Address>,
    },
    /// Replaces the writers of a space. Only the owner may do this.
    SetWriters {
        space: String,
        /// The accounts that may write besides the owner.
        writers: Vec<Address>,
    },
    Put {
        space: String,
        #[serde(with = "codec::bytes")]
        key: Vec<u8>,
        #[serde(with = "codec::bytes")]
        value: Vec<u8>,
        /// If set, the record is written only if it has this version now. Version 0 means that there is no record.
        expected: Option<Version>,
    },
    Delete {
        space: String,
        #[serde(with = "codec::bytes")]
        key: Vec<u8>,
        /// If set, the record is deleted only if it has this version now.
        expected: Option<Version>,
    },
    /// Approves a change to the chain, as a validator. The change takes effect when validators with more than 2/3 of the voting
    /// power have approved it.
    Approve { proposal: Proposal },
    /// Reports the transactions that waited with a validator at a snapshot height. This is the only operation of its transaction, and
    /// uses no nonce.
    ReportWaiting(WaitingReport),
    /// Asks all nodes to take a snapshot of the next possible height. Several requests have one effect.
    TakeSnapshot,
    /// Applies the operations after this one as if `account` had sent them. Only the account that the genesis of a fork names may do
    /// this, see [`Predecessor::impersonator`](crate::genesis::Predecessor::impersonator).
    ActAs { account: Address },
}

/// A change to the chain that needs approvals by more than 2/3 of the voting power.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Proposal {
    /// Adds a validator or changes its power. Power 0 removes it.
    Validator {
        public_key: PublicKey,
        power: Power,
    },
    Parameters(Parameters),
}

/// The part of a transaction that its sender signs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transaction {
    pub chain: ChainId,
    /// The key that signs. [`Transaction::account`] is its address, or the account that it signs for.
    pub sender: PublicKey,
    /// The number of transactions that the sender has made before.
    pub nonce: Nonce,
    /// The last height at which the transaction may be in a block.
    pub last_valid: Height,
    /// Either all of these apply or none.
    pub operations: Vec<Operation>,
}

impl Transaction {
    /// A key that [signs for another account](SecretKey::for_account) adds an operation that names it.
    pub fn sign(mut self, key: &SecretKey) -> SignedTransaction {
        self.name_account(key);
        let signature = key.sign(Domain::TransactionPayload, &codec::encode(&self));
        SignedTransaction {
            transaction: self,
            signature,
        }
    }

    /// Like [`Transaction::sign`], but each salt gives another id. So two equal payments that got
    /// the same nonce are not taken for one.
    pub fn sign_salted(mut self, key: &SecretKey, salt: &[u8; 32]) -> SignedTransaction {
        self.name_account(key);
        let signature = key.sign_salted(Domain::TransactionPayload, &codec::encode(&self), salt);
        SignedTransaction {
            transaction: self,
            signature,
        }
    }

    /// Like [`Self::sign`] or [`Self::sign_salted`], for a key that may be in a device.
    pub fn try_sign(
        mut self,
        key: &SecretKey,
        salt: Option<&[u8; 32]>,
    ) -> Result<SignedTransaction, DeviceError> {
        if let Some(salt) = salt.filter(|_| key.try_seed().is_some()) {
            return Ok(self.sign_salted(key, salt));
        }
        self.name_account(key);
        Ok(SignedTransaction {
            signature: key.try_sign(Domain::TransactionPayload, &codec::encode(&self))?,
            transaction: self,
        })
    }
}

/// A message for people about the outcome of a transaction with these operations. It names the amount that was needed.
pub fn outcome_message(outcome: &Outcome, operations: &[Operation]) -> String {
    let payments = operations.iter().filter_map(|one| one.meaning().payment());
    let mut amounts = payments.map(|(_, amount)| amount);
    match (outcome.code, amounts.next(), amounts.next()) {
        (Code::InsufficientBalance, Some(needed), None) => {
            format!("balance is {}, needs {needed}", outcome.found)
        }
        // The outcome does not say which of several transfers has failed.
        _ => outcome
            .newer_message(operations)
            .map_or_else(|| outcome.message(), Into::into),
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedTransaction {
    pub transaction: Transaction,
    pub signature: Signature,
}

/// Why a transaction is invalid in any state.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransactionError {
    #[error("the transaction has {found} bytes, this chain allows {max}")]
    TooLarge { found: usize, max: usize },
    #[error("the transaction is for chain {found}, this is chain {expected}")]
    WrongChain { found: ChainId, expected: ChainId },
    #[error("the transaction has {found} operations, allowed are 1 to {max}")]
    OperationCount { found: usize, max: u32 },
    /// A part of an operation is too short or too long.
    #[error("operation {index}: {what} has {found} bytes or items, allowed are {min} to {max}")]
    OutOfBounds {
        index: usize,
        /// The part of the operation, such as "the key".
        what: &'static str,
        found: usize,
        min: usize,
        max: usize,
    },
    #[error("a report of waiting transactions must be the only operation of its transaction")]
    ReportNotAlone,
    #[error("the signature does not match the sender's key and the transaction")]
    InvalidSignature,
    /// Another key signs for the account. The text names the account, and what became of its key.
    #[error("not a valid transaction: its key does not sign for the account {0}")]
    WrongKey(String),
    /// An operation needs a later protocol than that of the chain.
    #[error("not a valid transaction: {0}")]
    NeedsProtocol(String),
    #[error("not a valid transaction: {0}")]
    Malformed(String),
}

/// A transaction whose size, chain and signature are verified, together with values derived from it. Cloning is cheap.
#[derive(Clone, Debug)]
pub struct VerifiedTransaction(Arc<VerifiedContent>);

#[derive(Debug)]
struct VerifiedContent {
    signed: SignedTransaction,
    id: TxId,
    sender: Address,
    /// See [`HashedAccount::key_hash`]. The payee's is zero if there is no payee.
    sender_key_hash: Hash,
    payee_key_hash: Hash,
    encoded_bytes: u32,
}

impl VerifiedTransaction {
    #[inline]
    pub fn id(&self) -> TxId {
        self.0.id
    }

    /// See [`Transaction::account`]. Only a state says whether the key may sign for it.
    #[inline]
    pub fn sender(&self) -> Address {
        self.0.sender
    }

    /// The length of the encoded transaction.
    #[inline]
    pub fn encoded_bytes(&self) -> u64 {
        u64::from(self.0.encoded_bytes)
    }

    pub fn signed(&self) -> &SignedTransaction {
        &self.0.signed
    }
}

impl Deref for VerifiedTransaction {
    type Target = Transaction;

    #[inline]
    fn deref(&self) -> &Transaction {
        &self.0.signed.transaction
    }
}

impl PartialEq for VerifiedTransaction {
    fn eq(&self, other: &Self) -> bool {
        self.0.id == other.0.id
    }
}

impl Eq for VerifiedTransaction {}

impl SignedTransaction {
    /// The hash of the encoded transaction, signature included.
    pub fn id(&self) -> TxId {
        hash(Domain::TransactionId, &codec::encode(self)).into()
    }

    /// The [id](Self::id) of each transaction. This is faster than one by one.
    pub fn ids<'a>(transactions: impl IntoIterator<Item = &'a Self>) -> Vec<TxId> {
        let hashes = hash_each(Domain::TransactionId, transactions, codec::append);
        hashes.into_iter().map(TxId::from).collect()
    }

    pub fn decode(bytes: &[u8]) -> Result<Untrusted<Self>, TransactionError> {
        codec::decode(bytes, TRANSACTION_BYTES_MAX)
            .map(Untrusted::new)
            .map_err(|e| TransactionError::Malformed(e.to_string()))
    }
}

impl VerifiedTransaction {
    /// Checks the transaction against the chain's parameters. These may change, so this is checked when the transaction arrives
    /// and again when it is in a block. `State::check_limits` also admits the writes to reserved
    /// names that the protocol in force has.
    pub fn check_limits(&self, parameters: &Parameters) -> Result<(), TransactionError> {
        self.check_limits_except(parameters, |_| false)
    }

    /// Like [`Self::check_limits`], but the limits on names and values spare some operations.
    pub(crate) fn check_limits_except(
        &self,
        parameters: &Parameters,
        is_exempt: impl Fn(&Operation) -> bool,
    ) -> Result<(), TransactionError> {
        let max = usize::try_from(parameters.transaction_bytes_max).unwrap_or(usize::MAX);
        let found = self.0.encoded_bytes as usize;
        if found > max {
            return Err(TransactionError::TooLarge { found, max });
        }
        let count = self.counted_operations();
        let max = parameters.operations_max;
        if count == 0 || !u32::try_from(count).is_ok_and(|n| n <= max) {
            return Err(TransactionError::OperationCount { found: count, max });
        }
        if self.report().is_some() {
            return Ok(());
        }
        let operations = self.operations.iter().enumerate();
        let mut limited = operations.filter(|(_, operation)| !is_exempt(operation));
        limited.try_for_each(|(index, operation)| check_operation(parameters, index, operation))
    }
}

fn check_operation(
    parameters: &Parameters,
    index: usize,
    operation: &Operation,
) -> Result<(), TransactionError> {
    let within = |what, found: usize, min: usize, max: usize| {
        if (min..=max).contains(&found) {
            Ok(())
        } else {
            Err(TransactionError::OutOfBounds {
                index,
                what,
                found,
                min,
                max,
            })
        }
    };
    let name = |space: &str| within("the space's name", space.len(), 1, SPACE_NAME_BYTES_MAX);
    let key = |key: &[u8]| within("the key", key.len(), 1, parameters.key_bytes_max as usize);
    match operation {
        Operation::Transfer { .. }
        | Operation::Approve { .. }
        | Operation::TakeSnapshot
        | Operation::ActAs { .. } => Ok(()),
        Operation::ReportWaiting(_) => Err(TransactionError::ReportNotAlone),
        Operation::CreateSpace { space, writers } | Operation::SetWriters { space, writers } => {
            name(space)?;
            within("the list of writers", writers.len(), 0, SPACE_WRITERS_MAX)
        }
        Operation::Put {
            space,
            key: k,
            value,
            ..
        } => {
            name(space)?;
            key(k)?;
            within(
                "the value",
                value.len(),
                0,
                parameters.value_bytes_max as usize,
            )
        }
        Operation::Delete { space, key: k, .. } => {
            name(space)?;
            key(k)
        }
    }
}
