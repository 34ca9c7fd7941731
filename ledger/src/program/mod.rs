//! WebAssembly programs, from protocol 9 on: their names, their operations and their limits.
//!
//! A program owns the space of its name, and an account that has no key. [`vm`] runs its code, and
//! the block proves what a call returned in a [`receipt`].

pub mod limits;
pub mod receipt;
#[cfg(test)]
mod tests;
#[cfg(feature = "execute")]
pub mod vm;

use crate::{
    hash::{Address, Domain, Hash, Hasher},
    transaction::{SPACE_NAME_BYTES_MAX, TransactionError},
    units::Amount,
};
use limits::{ARGUMENTS_BYTES_MAX, CODE_BYTES_MAX, NAME_BYTES_MAX};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// What [`is_program_name`] accepts, for messages.
pub const NAME_RULE: &str = "a program's name has 1 to 64 letters, digits, '-', '_' and '.', and begins with a letter or digit";
/// How the refusal on an older chain begins.
pub const NEEDS_PROTOCOL: &str = "programs need protocol 9";
/// What [`is_method_name`] accepts, for messages.
pub const METHOD_RULE: &str = "the name of a method or event has 1 to 64 letters, digits and '_'";

/// What an operation does with a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action<'a> {
    /// Creates the program, or replaces its code.
    Deploy { code: &'a [u8] },
    /// Pays `amount` to the program, and runs a method. Empty arguments mean that there are none.
    Call {
        method: &'a str,
        amount: Amount,
        arguments: &'a [u8],
    },
    /// Gives up the right to replace the code, for good.
    Renounce,
}

impl Action<'_> {
    /// Checks what needs no state. `index` is the operation's position in its transaction.
    pub fn check(&self, program: &str, index: usize) -> Result<(), TransactionError> {
        let (what, found, max) = match self {
            _ if !is_program_name(program) => {
                return Err(TransactionError::Malformed(NAME_RULE.into()));
            }
            Self::Call { method, .. } if !is_method_name(method) => {
                return Err(TransactionError::Malformed(METHOD_RULE.into()));
            }
            Self::Call { arguments, .. } => (
                "the text of the arguments",
                arguments.len(),
                ARGUMENTS_BYTES_MAX,
            ),
            Self::Deploy { code } => ("the code", code.len(), CODE_BYTES_MAX),
            Self::Renounce => return Ok(()),
        };
        match found <= max {
            true => Ok(()),
            false => Err(TransactionError::OutOfBounds {
                index,
                what,
                found,
                min: 0,
                max,
            }),
        }
    }
}

/// Whether a program may have this name. It is safe in a path and as a word in a shell.
pub fn is_program_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    name.len() <= SPACE_NAME_BYTES_MAX
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.bytes().all(is_allowed)
}

/// Whether a method or an event may have this name.
pub fn is_method_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed)
}

/// The account of the program with this name. No key has this address, since those of keys are
/// hashes in another domain. No encoded key of the state begins with these bytes either.
pub fn address_of(program: &str) -> Address {
    let hasher = Hasher::new(Domain::Place).chain("program/");
    hasher.chain(program).finish().into()
}

/// What the state knows of a program besides its code. It is kept as JSON, for all clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Program {
    /// The account that may replace the code. `None` if it has given up this right.
    pub owner: Option<Address>,
    /// The plain SHA-256 of the code, as `sha256sum` prints it.
    pub code_hash: Hash,
    pub code_bytes: usize,
}

impl Program {
    /// The bytes of the code in one record.
    pub const PART_BYTES: usize = 64 << 10;

    pub fn new(owner: Address, code: &[u8]) -> Self {
        Self {
            owner: Some(owner),
            code_hash: Hash(Sha256::digest(code).into()),
            code_bytes: code.len(),
        }
    }

    /// The space and key of the record with this description. The name of the space is too long for
    /// any transaction, and for programs.
    pub fn record_name(program: &str) -> (String, Vec<u8>) {
        (
            format!("program/{}", address_of(program)),
            b"program".into(),
        )
    }

    /// The spaces and keys of the records with the code, in order.
    pub fn code_records(&self, program: &str) -> impl Iterator<Item = (String, Vec<u8>)> + use<> {
        let (space, _) = Self::record_name(program);
        let parts = 0..self.code_bytes.div_ceil(Self::PART_BYTES);
        parts.map(move |part| (space.clone(), format!("code/{part}").into_bytes()))
    }
}
