//! Why a transaction has failed. Newer reasons share the codes of older ones in a block.

use super::{Meaning, has_unrecognized, use_programs};
use crate::{outcome::Code, program::receipt::PROGRAM_FAILED, transaction::Operation};

/// Why a transaction in a block has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reason {
    /// An operation has broken a rule of the ledger.
    Rule(Code),
    /// A program has failed. The transaction's receipt has the error.
    Program,
    /// An earlier transaction of the account has its reference.
    ReferenceUsed,
}

impl Reason {
    /// The [name](Self::name) of [`Self::Program`].
    pub const PROGRAM_ERROR_CODE: &str = "program_failed";
    /// The name of [`Self::ReferenceUsed`].
    pub const REFERENCE_ERROR_CODE: &str = "reference_used";

    /// The reason of a transaction with this code and these operations. `None` if it was applied.
    ///
    /// `receipt_has_error` is `None` if there is no receipt at hand. The result is then exact unless
    /// a validator has put an unsound change into one transaction with an operation on a program.
    pub fn of(
        code: Code,
        operations: &[Operation],
        receipt_has_error: Option<bool>,
    ) -> Option<Self> {
        match code {
            Code::Applied => None,
            // An unrecognized operation may have failed with any code.
            _ if receipt_has_error != Some(true) && has_unrecognized(operations) => {
                Some(Self::Rule(code))
            }
            PROGRAM_FAILED if receipt_has_error.unwrap_or_else(|| use_programs(operations)) => {
                Some(Self::Program)
            }
            Code::AlreadyApproved if has_reference_and_no_approval(operations) => {
                Some(Self::ReferenceUsed)
            }
            code => Some(Self::Rule(code)),
        }
    }

    /// The code that stands for this reason in a block.
    pub const fn code(self) -> Code {
        match self {
            Self::Rule(code) => code,
            Self::Program => PROGRAM_FAILED,
            Self::ReferenceUsed => Code::AlreadyApproved,
        }
    }

    /// The error code that users see, such as `insufficient_balance` or `program_failed`.
    pub fn name(self) -> String {
        match self {
            Self::Rule(code) => serde_json::json!(code).as_str().unwrap_or_default().into(),
            Self::Program => Self::PROGRAM_ERROR_CODE.into(),
            Self::ReferenceUsed => Self::REFERENCE_ERROR_CODE.into(),
        }
    }
}

/// With both, the code alone cannot say which was repeated.
fn has_reference_and_no_approval(operations: &[Operation]) -> bool {
    let mut meanings = operations.iter().map(Operation::meaning);
    meanings
        .clone()
        .any(|one| matches!(one, Meaning::Reference(_)))
        && !meanings.any(|one| one.description().kind.starts_with("approve_"))
}
