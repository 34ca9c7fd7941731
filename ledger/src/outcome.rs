//! The outcome of a transaction in a block: a code that all nodes agree on, and a number that explains it.

use serde::{Deserialize, Serialize};

/// The outcome code of a transaction. Its number is part of the transactions root.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[repr(u16)]
pub enum Code {
    Applied = 0,
    /// The sender has less than the amount.
    InsufficientBalance = 1,
    BalanceOverflow = 2,
    /// There is a space with this name, or one with the same place.
    SpaceExists = 3,
    SpaceNotFound = 4,
    /// The sender may not write in this space.
    NotAWriter = 5,
    /// Only the owner may change the writers of a space.
    NotTheOwner = 6,
    /// The record's version is not the expected one.
    VersionMismatch = 7,
    RecordNotFound = 8,
    /// The owner of the space has as many entries as an account may have.
    TooManyEntries = 9,
    /// Only a validator may approve a change.
    NotAValidator = 10,
    AlreadyApproved = 11,
    /// The change would leave an invalid validator set or parameters out of range.
    UnsoundChange = 12,
    /// The sender has the amount, but not also the deposit for the new entry.
    InsufficientForDeposit = 13,
    /// The sender has opened as many changes as a validator may.
    TooManyChanges = 14,
    /// The sender may not act as other accounts.
    NotTheImpersonator = 15,
}

impl Code {
    const ALL: [Self; 16] = [
        Self::Applied,
        Self::InsufficientBalance,
        Self::BalanceOverflow,
        Self::SpaceExists,
        Self::SpaceNotFound,
        Self::NotAWriter,
        Self::NotTheOwner,
        Self::VersionMismatch,
        Self::RecordNotFound,
        Self::TooManyEntries,
        Self::NotAValidator,
        Self::AlreadyApproved,
        Self::UnsoundChange,
        Self::InsufficientForDeposit,
        Self::TooManyChanges,
        Self::NotTheImpersonator,
    ];

    pub fn from_number(number: u16) -> Option<Self> {
        Self::ALL.get(usize::from(number)).copied()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// All nodes agree on this.
    pub code: Code,
    /// Explains the code: the balance or the version found, or the amount that was needed. Each node derives it for itself, and
    /// no hash covers it.
    pub found: u64,
}

impl Outcome {
    pub const APPLIED: Self = Self {
        code: Code::Applied,
        found: 0,
    };

    /// A message for people.
    pub fn message(&self) -> String {
        let found = self.found;
        match self.code {
            Code::Applied => "applied".into(),
            Code::InsufficientBalance => {
                format!("balance is {found}, less than the amount")
            }
            Code::BalanceOverflow => "the receiver's balance would overflow".into(),
            Code::SpaceExists => "the space already exists".into(),
            Code::SpaceNotFound => "the space does not exist".into(),
            Code::NotAWriter => "the sender may not write in this space".into(),
            Code::NotTheOwner => "only the owner of a space may change its writers".into(),
            Code::VersionMismatch if found == 0 => "the record does not exist (version 0)".into(),
            Code::VersionMismatch => format!("the record's version was {found}"),
            Code::RecordNotFound => "the record does not exist".into(),
            Code::TooManyEntries => {
                format!("the owner of the space already has {found} entries, the most allowed")
            }
            Code::NotAValidator => "only a validator may approve a change".into(),
            Code::AlreadyApproved => "the sender has already approved this change".into(),
            Code::UnsoundChange => "the change would leave invalid validators or parameters".into(),
            Code::InsufficientForDeposit => format!(
                "the sender's balance is below {found}, the amount plus the deposit for a new entry"
            ),
            Code::TooManyChanges => format!(
                "the sender already has {found} open changes that wait for other approvals, the most allowed"
            ),
            Code::NotTheImpersonator => {
                "only the impersonator of a fork may act as other accounts".into()
            }
        }
    }
}

impl From<Code> for Outcome {
    fn from(code: Code) -> Self {
        Self { code, found: 0 }
    }
}
