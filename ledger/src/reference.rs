//! References, memos and salts: operations that say something about the others of a transaction.
//!
//! - A *reference* is applied once for its account. The state keeps an [`AppliedReference`] for ever,
//!   and any later transaction with that reference fails before its first operation.
//! - A *memo* follows the payment that it describes. Only the block has it.
//! - A *salt* has no effect. It gives equal transactions different ids where a device signs.
//!
//! A reference and then a salt end a transaction, before the operation that names its account. None
//! of the three counts towards `operations_max`.
//!
//! ```
//! use ledger::{hash::Address, reference, transaction::Operation, units::Amount};
//!
//! let transfer = Operation::Transfer { to: Address([7; 32]), amount: Amount(5) };
//! let operations = [transfer, reference::memo("rent")?, reference::operation("INV-7")?];
//! assert_eq!(reference::text_in(&operations), Some("INV-7"));
//! # Ok::<(), reference::InvalidText>(())
//! ```

use crate::{
    codec,
    hash::{Address, Hash, TxId},
    meaning::{Meaning, own_operations},
    transaction::{Operation, TransactionError},
    units::Amount,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

pub const REFERENCE_BYTES_MAX: usize = 128;
pub const MEMO_BYTES_MAX: usize = 256;

/// The space of references and the unit. Its name is too long for a transaction to create or write
/// it. They are apart from the other reserved records, which commands read as a whole.
pub const SPACE: &str = "references-and-the-unit-which-only-the-rules-of-the-chain-can-write";
/// The key of the record in [`SPACE`] that has the chain's [unit](crate::currency) as JSON.
pub const UNIT_KEY: &str = "unit";

/// The value of the record that [`record_key`] names. The record itself has the height.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct AppliedReference {
    pub id: TxId,
    /// See [`operations_hash`].
    pub operations_hash: Hash,
    /// The sum of its payments. A repeated transfer of a whole balance needs it.
    pub paid: Amount,
}

impl AppliedReference {
    pub(crate) fn of(id: TxId, operations: &[Operation]) -> Self {
        let payments = operations.iter().filter_map(|one| one.meaning().payment());
        Self {
            id,
            operations_hash: operations_hash(operations),
            paid: Amount(payments.fold(0, |sum, (_, amount)| sum.saturating_add(amount.0))),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidText {
    #[error(
        "a reference has 1 to {REFERENCE_BYTES_MAX} bytes, no control characters, and no space at either end"
    )]
    Reference,
    #[error("a memo has 1 to {MEMO_BYTES_MAX} bytes, and no control characters")]
    Memo,
}

/// The operation that gives a transaction a reference. It comes after all others.
pub fn operation(text: &str) -> Result<Operation, InvalidText> {
    check_text(&Meaning::Reference(text)).map(Meaning::operation)
}

/// The operation that describes the payment before it.
pub fn memo(text: &str) -> Result<Operation, InvalidText> {
    check_text(&Meaning::Memo(text)).map(Meaning::operation)
}

fn check_text<'m, 'a>(meaning: &'m Meaning<'a>) -> Result<&'m Meaning<'a>, InvalidText> {
    let fits =
        |text: &str, max| (1..=max).contains(&text.len()) && !text.contains(char::is_control);
    if let Meaning::Reference(text) = *meaning
        && !(fits(text, REFERENCE_BYTES_MAX) && text.trim_matches(' ') == text)
    {
        return Err(InvalidText::Reference);
    }
    if let Meaning::Memo(text) = *meaning
        && !fits(text, MEMO_BYTES_MAX)
    {
        return Err(InvalidText::Memo);
    }
    Ok(meaning)
}

/// Checks the text and the position of the operation at `index`, which has this meaning.
pub(crate) fn check(
    meaning: &Meaning<'_>,
    operations: &[Operation],
    index: usize,
) -> Result<(), TransactionError> {
    let wrong = |why: &str| TransactionError::Malformed(why.into());
    check_text(meaning).map_err(|why| wrong(&why.to_string()))?;
    let payment_before = || operations[..index].last()?.meaning().payment();
    if matches!(meaning, Meaning::Memo(_)) && payment_before().is_none() {
        return Err(wrong("a memo must follow a payment"));
    }
    if matches!(meaning, Meaning::Reference(_) | Meaning::Salt(_))
        && index < own_operations(operations).len()
    {
        return Err(wrong(
            "a transaction can have one reference and then one salt, after its other operations",
        ));
    }
    Ok(())
}

/// The reference of a transaction with these operations.
pub fn text_in(operations: &[Operation]) -> Option<&str> {
    let next = operations.get(own_operations(operations).len())?;
    let Meaning::Reference(text) = next.meaning() else {
        return None;
    };
    Some(text)
}

/// The account whose reference it is: the sender, unless the impersonator of a fork acts as another.
pub fn account_in(sender: Address, operations: &[Operation]) -> Address {
    let actor = |one: &Operation| {
        let Operation::ActAs { account } = one else {
            return None;
        };
        Some(*account)
    };
    operations.iter().rev().find_map(actor).unwrap_or(sender)
}

/// The key of a reference's record in [`SPACE`].
pub fn record_key(account: &Address, text: &str) -> String {
    [&const_hex::encode(account.0), "/", text].concat()
}

/// The SHA-256 of the encodings of the operations before the reference, one after the other. A first
/// `act_as` is left out, so that a fork recognises a repeat.
pub fn operations_hash(operations: &[Operation]) -> Hash {
    let ([Operation::ActAs { .. }, own @ ..] | own) = own_operations(operations);
    let digest = own
        .iter()
        .map(codec::encode)
        .fold(Sha256::new(), Digest::chain_update);
    Hash(digest.finalize().into())
}
