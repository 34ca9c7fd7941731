//! Changes of the validators that give a name or replace a key, from protocol 8 on.
//!
//! A validator approves one with an ordinary transaction: see [`ValidatorChange::operation`].

use crate::{
    genesis::NAME_BYTES_MAX,
    keys::PublicKey,
    units::Power,
    validators::{Validator, ValidatorSet, ValidatorSetError},
};
use serde::{Deserialize, Serialize};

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
    /// A change that all protocols can express, since it has no name and replaces nobody.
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
