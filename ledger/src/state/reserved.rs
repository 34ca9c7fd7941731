//! What protocols 8 and 9 keep in the state: the names of validators, the approvals of
//! [changes that name or replace one](crate::validator_change), and [fees](crate::fees) with theirs.
//!
//! These are records without a deposit in the space without a name, to which no transaction can
//! write directly. So snapshots, proofs and programs that read all entries need no new kind of key.

use super::{
    State, StateView, UnreadableEntry, ViewError,
    entries::{Entry, Key, Record, ValidatorSets},
    read::assert_readable,
    tree::Prefix,
};
use crate::{
    codec,
    currency::Unit,
    fees::Fees,
    genesis::Genesis,
    hash::Address,
    units::{Amount, Height, Version},
    validator_change::ValidatorChange,
    validators::{VALIDATORS_MAX, ValidatorSet},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::LazyLock,
};

/// The most names that the state keeps, former validators included. They fit into one record.
pub const NAMES_MAX: usize = 2 * VALIDATORS_MAX;

/// A value that is kept in a record of the space without a name.
pub trait ReservedRecord: Default + Serialize + DeserializeOwned {
    type Name;

    fn record_key(name: &Self::Name) -> Vec<u8>;

    /// The space and the key of the record.
    fn record_name(name: &Self::Name) -> (String, Vec<u8>) {
        (String::new(), Self::record_key(name))
    }

    fn key(name: &Self::Name) -> Key {
        Record::key(&Self::record_name(name))
    }

    /// Decodes the record. Without one, the value is empty.
    fn of_record(name: &Self::Name, record: Option<&Record>) -> Result<Self, UnreadableEntry> {
        record.map_or(Ok(Self::default()), |record| {
            codec::decode(&record.value, record.value.len())
                .map_err(|_| UnreadableEntry(Self::key(name).place()))
        })
    }
}

pub(super) fn as_record(value: &impl ReservedRecord, writer: Address, height: Height) -> Record {
    Record {
        value: codec::encode(value),
        version: Version(1),
        writer,
        written_at: height,
        deposit: Amount(0),
    }
}

/// The common prefix of the places of all reserved records.
pub fn subtree() -> Prefix {
    static PREFIX: LazyLock<Prefix> = LazyLock::new(|| Key::space_subtree(""));
    *PREFIX
}

/// The names that quorums have given, oldest first, with each address once.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GivenNames(pub Vec<(Address, String)>);

impl ReservedRecord for GivenNames {
    type Name = ();

    fn record_key((): &()) -> Vec<u8> {
        b"names".to_vec()
    }
}

impl GivenNames {
    /// Names a validator of `set`. Forgets the oldest former validator if the list is full.
    pub(super) fn give(&mut self, address: Address, name: String, set: &ValidatorSet) {
        self.0.retain(|(other, _)| *other != address);
        if self.0.len() >= NAMES_MAX
            && let Some(former) = self.0.iter().position(|(a, _)| set.get(a).is_none())
        {
            self.0.remove(former);
        }
        self.0.push((address, name));
    }
}

/// The changes that one validator has approved and that have no quorum yet, oldest first, each
/// with the last height at which the approval counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovedChanges(pub Vec<(ValidatorChange, Height)>);

impl ReservedRecord for ApprovedChanges {
    type Name = Address;

    fn record_key(validator: &Address) -> Vec<u8> {
        format!("approvals/{validator}").into_bytes()
    }
}

impl ReservedRecord for Fees {
    type Name = ();

    fn record_key((): &()) -> Vec<u8> {
        b"fees".to_vec()
    }
}

/// The fees that one validator has approved last, if they have no quorum yet, and the last height at
/// which the approval counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovedFees(pub Option<(Fees, Height)>);

impl ReservedRecord for ApprovedFees {
    type Name = Address;

    fn record_key(validator: &Address) -> Vec<u8> {
        format!("fees/{validator}").into_bytes()
    }
}

/// Like [`ApprovedChanges`], for the unit. A validator has one open approval.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ApprovedUnits(pub Vec<(Unit, Height)>);

impl ReservedRecord for ApprovedUnits {
    type Name = Address;

    fn record_key(validator: &Address) -> Vec<u8> {
        format!("unit/{validator}").into_bytes()
    }
}

/// The names of present and former validators. No two validators of one set have the same name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ValidatorNames(BTreeMap<Address, String>);

impl ValidatorNames {
    /// The names before any change.
    pub fn of_genesis(genesis: &Genesis) -> Self {
        let all = genesis.validators.iter();
        Self(
            all.map(|v| (v.public_key.address(), v.name.clone()))
                .collect(),
        )
    }

    /// These names, and then the given ones. Execution does not know the names in the genesis, and
    /// a former validator can come back. So if two in `set` have one name, the later one keeps it.
    #[must_use]
    pub fn with(self, given: &GivenNames, set: &ValidatorSet) -> Self {
        let (mut seen, mut taken) = (BTreeSet::new(), BTreeSet::new());
        let newest_first = self.0.into_iter().chain(given.0.iter().cloned()).rev();
        let kept = newest_first.filter(|(address, name)| {
            seen.insert(*address) && (set.get(address).is_none() || taken.insert(name.clone()))
        });
        Self(kept.collect())
    }

    pub fn get(&self, address: &Address) -> Option<&str> {
        self.0.get(address).map(String::as_str)
    }

    /// All names, sorted by address.
    pub fn iter(&self) -> impl Iterator<Item = (&Address, &str)> {
        self.0
            .iter()
            .map(|(address, name)| (address, name.as_str()))
    }

    /// The validator of `set` that has this name.
    pub fn holder(&self, name: &str, set: &ValidatorSet) -> Option<Address> {
        let mut addresses = set.iter().map(|validator| validator.address);
        addresses.find(|address| self.get(address) == Some(name))
    }
}

impl FromIterator<(Address, String)> for ValidatorNames {
    fn from_iter<I: IntoIterator<Item = (Address, String)>>(names: I) -> Self {
        Self(names.into_iter().collect())
    }
}

impl State {
    /// The names of the validators, from the genesis and from approved changes.
    ///
    /// # Panics
    /// Never on a state that was executed or loaded, since [`State::after`] reads the names.
    pub fn validator_names(&self, genesis: &Genesis) -> ValidatorNames {
        let given = assert_readable(self.reserved::<GivenNames>(&()));
        ValidatorNames::of_genesis(genesis).with(&given, &self.validators.current)
    }

    pub fn reserved<R: ReservedRecord>(&self, name: &R::Name) -> Result<R, UnreadableEntry> {
        let record: Option<Record> = self.entry(&R::record_name(name))?;
        R::of_record(name, record.as_ref())
    }
}

impl StateView {
    /// Like [`State::validator_names`].
    pub fn validator_names(&self, genesis: &Genesis) -> Result<ValidatorNames, ViewError> {
        let names = ValidatorNames::of_genesis(genesis);
        let record: Option<Record> = self.entry(&GivenNames::record_name(&()))?;
        let given = GivenNames::of_record(&(), record.as_ref())?;
        let sets: Option<ValidatorSets> = self.entry(&())?;
        let sets = sets.ok_or_else(|| UnreadableEntry(Key::Validators.place()))?;
        Ok(names.with(&given, &sets.current))
    }
}
