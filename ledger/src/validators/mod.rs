//! Validator sets: who votes at a height, and with what power.

use crate::{
    codec,
    hash::{Address, Domain, ValidatorSetHash, hash},
    keys::PublicKey,
    units::{Height, Power, Round},
};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The most validators that a set may have. This keeps the certificates and votes of a height within one network message.
pub const VALIDATORS_MAX: usize = 256;
/// The most voting power that a set may have. This is far below where three times the sum would overflow.
pub const POWER_TOTAL_MAX: u64 = 1 << 50;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Validator {
    pub address: Address,
    /// The key that signs its votes.
    pub public_key: PublicKey,
    /// The weight of its vote, at least 1.
    pub power: Power,
}

impl Validator {
    /// Creates a validator that may join a set. Refuses a key that nobody owns or that anybody can sign with: otherwise anybody
    /// could vote with it.
    pub fn admit(public_key: PublicKey, power: Power) -> Result<Self, ValidatorSetError> {
        if public_key.can_be_owned() {
            Ok(Self::new(public_key, power))
        } else {
            Err(ValidatorSetError::Key(public_key))
        }
    }

    pub fn new(public_key: PublicKey, power: Power) -> Self {
        Self {
            address: public_key.address(),
            public_key,
            power,
        }
    }
}

/// Validators sorted by address, each listed once, with a bounded total power. Cloning is cheap.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Vec<Validator>", into = "Vec<Validator>")]
pub struct ValidatorSet {
    validators: Arc<[Validator]>,
    total: Power,
}

/// Why a list of validators is not a valid set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ValidatorSetError {
    #[error("a validator set has 1 to {VALIDATORS_MAX} validators, not {0}")]
    Size(usize),
    #[error("validator {0} has no power")]
    NoPower(Address),
    #[error("validator {0} is listed twice, out of order, or with a key that is not its own")]
    Inconsistent(Address),
    #[error("the public key {0} cannot be used: nobody owns it, or anybody can sign with it")]
    Key(PublicKey),
    #[error("the voting powers add up to more than {POWER_TOTAL_MAX}")]
    PowerTotal,
}

impl ValidatorSet {
    /// Creates a set from validators in any order.
    pub fn new(mut validators: Vec<Validator>) -> Result<Self, ValidatorSetError> {
        validators.sort_by_key(|v| v.address);
        Self::try_from(validators)
    }

    /// The validators, sorted by address.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Validator> {
        self.validators.iter()
    }

    /// The number of validators, at least 1.
    #[allow(clippy::len_without_is_empty, reason = "a set is never empty")]
    pub fn len(&self) -> usize {
        self.validators.len()
    }

    pub fn at(&self, index: usize) -> Option<&Validator> {
        self.validators.get(index)
    }

    pub fn get(&self, address: &Address) -> Option<&Validator> {
        let index = self
            .validators
            .binary_search_by_key(address, |v| v.address)
            .ok()?;
        self.validators.get(index)
    }

    pub const fn total(&self) -> Power {
        self.total
    }

    /// Whether `power` is more than two thirds of the total.
    pub const fn is_quorum(&self, power: Power) -> bool {
        power.0.saturating_mul(3) > self.total.0 * 2
    }

    /// The least power that is a quorum if all validators together have `total`.
    pub const fn quorum_of(total: Power) -> Power {
        Power(total.0 - total.0.div_ceil(3) + 1)
    }

    /// Whether `power` is more than a third of the total. Then at least one of the validators behind it is correct.
    pub const fn has_correct_validator(&self, power: Power) -> bool {
        power.0.saturating_mul(3) > self.total.0
    }

    /// The proposer of a round. Validators take turns: the next one proposes in each new round and at each new height.
    #[allow(
        clippy::indexing_slicing,
        reason = "the remainder is below the length, which is at least 1"
    )]
    pub fn proposer(&self, height: Height, round: Round) -> &Validator {
        let count = self.validators.len() as u64;
        let turn = (height.0 % count + u64::from(round.0) % count) % count;
        #[allow(clippy::cast_possible_truncation, reason = "below the length")]
        &self.validators[turn as usize]
    }

    /// The hash that block headers contain.
    pub fn hash(&self) -> ValidatorSetHash {
        hash(Domain::ValidatorSet, &codec::encode(self)).into()
    }

    /// Returns this set with one validator added or changed, or removed if `power` is 0.
    pub fn with(&self, public_key: PublicKey, power: Power) -> Result<Self, ValidatorSetError> {
        let changed = (power.0 > 0)
            .then(|| Validator::admit(public_key, power))
            .transpose()?;
        let others = self.iter().filter(|v| v.public_key != public_key).copied();
        Self::new(others.chain(changed).collect())
    }
}

impl TryFrom<Vec<Validator>> for ValidatorSet {
    type Error = ValidatorSetError;

    fn try_from(validators: Vec<Validator>) -> Result<Self, ValidatorSetError> {
        if validators.is_empty() || validators.len() > VALIDATORS_MAX {
            return Err(ValidatorSetError::Size(validators.len()));
        }
        let mut total = 0u64;
        for (i, v) in validators.iter().enumerate() {
            if v.power.0 == 0 {
                return Err(ValidatorSetError::NoPower(v.address));
            }
            let in_order = i
                .checked_sub(1)
                .and_then(|i| validators.get(i))
                .is_none_or(|before| before.address < v.address);
            if !in_order || v.address != v.public_key.address() {
                return Err(ValidatorSetError::Inconsistent(v.address));
            }
            total = total
                .checked_add(v.power.0)
                .filter(|&t| t <= POWER_TOTAL_MAX)
                .ok_or(ValidatorSetError::PowerTotal)?;
        }
        Ok(Self {
            validators: validators.into(),
            total: Power(total),
        })
    }
}

impl From<ValidatorSet> for Vec<Validator> {
    fn from(set: ValidatorSet) -> Self {
        set.validators.to_vec()
    }
}

#[cfg(test)]
mod tests;
