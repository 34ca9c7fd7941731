//! Changes of the validators that give a name or replace a key, from protocol 8 on.
//!
//! A validator approves one with an ordinary transaction. Its operation writes the change as JSON
//! to the key `validator` in the space without a name, which older protocols forbid. So all clients
//! can decode and show it. Only one spelling is valid, which makes equal changes equal bytes.
//!
//! ```
//! use ledger::{test_chain::key, units::Power, validator_change::ValidatorChange};
//!
//! let change = ValidatorChange {
//!     public_key: key(5).public_key(),
//!     power: Power(1),
//!     name: Some("paris".into()),
//!     replaces: Some(key(1).public_key()),
//! };
//! assert_eq!(change.operation().validator_change(), Some(change));
//! ```

use crate::{
    genesis::NAME_BYTES_MAX,
    keys::PublicKey,
    transaction::{Operation, Proposal},
    units::Power,
    validators::{Validator, ValidatorSet, ValidatorSetError},
};
use serde::{Deserialize, Serialize};

/// The record key in the operation of an approval.
const KEY: &[u8] = b"validator";
/// Longer values are not parsed. A change with the longest name and power has 270 bytes.
const VALUE_BYTES_MAX: usize = 512;

/// Gives a key its voting power and name, and removes the key that it replaces, in one step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValidatorChange {
    pub public_key: PublicKey,
    /// 0 removes the validator. Such a change has no name and replaces nobody.
    pub power: Power,
    /// `None` leaves the key's name as it is.
    pub name: Option<String>,
    pub replaces: Option<PublicKey>,
}

/// Why a change does not fit the validators.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ValidatorChangeError {
    #[error(
        "a validator's name has 1 to {NAME_BYTES_MAX} letters, digits, '-', '_' and '.', and begins with a letter or digit"
    )]
    Name,
    #[error("a validator that gets a name or replaces another one needs voting power")]
    NoPower,
    #[error("the key to replace is not a validator")]
    NothingToReplace,
    #[error("the new key is a validator already")]
    AlreadyValidator,
    #[error(transparent)]
    Set(#[from] ValidatorSetError),
}

impl ValidatorChange {
    /// A change that all protocols can express, as [`Proposal::Validator`].
    pub const fn of_power(public_key: PublicKey, power: Power) -> Self {
        Self {
            public_key,
            power,
            name: None,
            replaces: None,
        }
    }

    /// Whether this changes only a voting power, and so needs no protocol 8.
    pub const fn is_of_power(&self) -> bool {
        self.name.is_none() && self.replaces.is_none()
    }

    /// The operation that approves this change.
    pub fn operation(&self) -> Operation {
        if self.is_of_power() {
            let (public_key, power) = (self.public_key, self.power);
            let proposal = Proposal::Validator { public_key, power };
            return Operation::Approve { proposal };
        }
        #[expect(clippy::expect_used, reason = "own types encode")]
        let value = serde_json::to_vec(self).expect("own types encode");
        Operation::Put {
            space: String::new(),
            key: KEY.to_vec(),
            value,
            expected: None,
        }
    }

    /// The validators after this change. Whether the name is free is not checked here.
    pub fn apply(&self, set: &ValidatorSet) -> Result<ValidatorSet, ValidatorChangeError> {
        if !self.name.as_deref().is_none_or(is_validator_name) {
            return Err(ValidatorChangeError::Name);
        }
        if self.power.0 == 0 && !self.is_of_power() {
            return Err(ValidatorChangeError::NoPower);
        }
        let Some(old) = self.replaces else {
            return Ok(set.with(self.public_key, self.power)?);
        };
        if set.get(&old.address()).is_none() {
            return Err(ValidatorChangeError::NothingToReplace);
        }
        if set.get(&self.public_key.address()).is_some() {
            return Err(ValidatorChangeError::AlreadyValidator);
        }
        let new = Validator::admit(self.public_key, self.power)?;
        let others = set.iter().filter(|v| v.public_key != old).copied();
        Ok(ValidatorSet::new(others.chain([new]).collect())?)
    }
}

/// Whether a change may give this name. It is safe as a word in a shell and as a file name.
pub fn is_validator_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    name.len() <= NAME_BYTES_MAX
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.bytes().all(is_allowed)
}

impl Operation {
    /// The change of the validators that this operation approves, in either form.
    pub fn validator_change(&self) -> Option<ValidatorChange> {
        match self {
            Self::Approve {
                proposal: Proposal::Validator { public_key, power },
            } => Some(ValidatorChange::of_power(*public_key, *power)),
            Self::Put { space, value, .. }
                if space.is_empty() && value.len() <= VALUE_BYTES_MAX =>
            {
                let change: ValidatorChange = serde_json::from_slice(value).ok()?;
                (change.operation() == *self).then_some(change)
            }
            _ => None,
        }
    }
}
