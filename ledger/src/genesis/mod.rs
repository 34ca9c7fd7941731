//! The genesis: the initial state and parameters of a chain. Its hash is the chain's id, which every signature covers.

use crate::{
    codec,
    hash::{Address, BlockHash, ChainId, Domain, Hash, Hasher, StateRoot, hash},
    keys::PublicKey,
    members::MEMBERS_MAX,
    protocol::{self, Rules, UnsupportedProtocol},
    units::{Amount, Height, Power, TimestampMs},
    validators::{Validator, ValidatorSet, ValidatorSetError},
};
use serde::{Deserialize, Serialize};

/// The newest protocol version of this program. [`protocol`] lists all that it supports.
pub const PROTOCOL_VERSION: u32 = protocol::NEWEST;
/// The most bytes that the name of a chain, an account or a validator may have.
pub const NAME_BYTES_MAX: usize = 64;

/// The limits of a chain. They change only when the validators approve it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Parameters {
    /// The most bytes that the transactions of a block may have together.
    pub block_bytes_max: u64,
    /// The most bytes that a transaction may have.
    pub transaction_bytes_max: u64,
    pub operations_max: u32,
    pub key_bytes_max: u32,
    pub value_bytes_max: u32,
    /// The most spaces and records that an account may own.
    pub entries_per_account_max: u64,
    /// The most bytes that a snapshot chunk may have. A chunk with a single larger entry may have more.
    pub chunk_bytes_max: u64,
    /// The number of blocks from one snapshot to the next.
    pub snapshot_interval: u64,
    /// The price of a new account, space or record. The entry keeps the deposit, and a record's deposit is returned when the
    /// record is deleted. So an attacker who fills the state runs out of money first. A large record
    /// can cost a multiple, see [`Rules::record_deposit`].
    pub entry_deposit: Amount,
}

impl Default for Parameters {
    fn default() -> Self {
        Self {
            block_bytes_max: 2 << 20,
            transaction_bytes_max: 256 << 10,
            operations_max: 64,
            key_bytes_max: 256,
            value_bytes_max: 64 << 10,
            entries_per_account_max: 1 << 32,
            chunk_bytes_max: 256 << 10,
            snapshot_interval: 100,
            entry_deposit: Amount(1),
        }
    }
}

impl Parameters {
    /// Checks that every parameter is within its range.
    pub fn check(&self) -> Result<(), GenesisError> {
        let within = |name, value: u64, min: u64, max: u64| {
            if (min..=max).contains(&value) {
                Ok(())
            } else {
                Err(GenesisError::Parameter {
                    name,
                    value,
                    min,
                    max,
                })
            }
        };
        within(
            "transaction_bytes_max",
            self.transaction_bytes_max,
            1 << 10,
            1 << 20,
        )?;
        within(
            "block_bytes_max",
            self.block_bytes_max,
            self.transaction_bytes_max,
            16 << 20,
        )?;
        within("operations_max", self.operations_max.into(), 1, 1 << 12)?;
        within("key_bytes_max", self.key_bytes_max.into(), 1, 256)?;
        within("value_bytes_max", self.value_bytes_max.into(), 1, 64 << 10)?;
        within(
            "entries_per_account_max",
            self.entries_per_account_max,
            1,
            1 << 40,
        )?;
        within("chunk_bytes_max", self.chunk_bytes_max, 80 << 10, 4 << 20)?;
        within("snapshot_interval", self.snapshot_interval, 1, 1 << 32)?;
        within("entry_deposit", self.entry_deposit.0, 0, 1 << 40)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GenesisAccount {
    pub name: String,
    pub address: Address,
    pub balance: Amount,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GenesisValidator {
    pub name: String,
    /// The key that signs its votes.
    pub public_key: PublicKey,
    pub power: Power,
}

/// Initial records that are computed from a seed, so that a small genesis file can define a state of any size.
///
/// They are in a space of their own, [`Generated::SPACE`]. It belongs to the first account or, without accounts, to the first
/// validator. The state is the same as if the owner had written them one after the other at height 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Generated {
    /// Determines the keys and the values.
    pub seed: u64,
    pub count: u64,
}

impl Generated {
    /// The name of the space with these records.
    pub const SPACE: &str = "generated";
    /// The most records that a genesis may generate. They take about 30 GB, in memory or on disk.
    pub const COUNT_MAX: u64 = 100_000_000;

    /// `count` records from seed 0. They have the same keys in every chain.
    pub const fn of(count: u64) -> Self {
        Self { seed: 0, count }
    }

    /// The key of record `number`, counted from 0: 32 hex digits, so that it can be typed.
    pub fn key(&self, number: u64) -> String {
        let Hash(hash) = self.digest(number, 0);
        hex::encode(hash.split_at(16).0)
    }

    /// The value of record `number`: 48 bytes that cannot be compressed.
    pub fn value(&self, number: u64) -> [u8; 48] {
        let (Hash(first), Hash(second)) = (self.digest(number, 0), self.digest(number, 1));
        let mut value = [0; 48];
        value[..16].copy_from_slice(&first[16..]);
        value[16..].copy_from_slice(&second);
        value
    }

    fn digest(&self, number: u64, part: u8) -> Hash {
        Hasher::new(Domain::Generated)
            .chain(self.seed.to_be_bytes())
            .chain(number.to_be_bytes())
            .chain([part])
            .finish()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Genesis {
    /// The version with which the chain begins. An upgrade does not change it.
    pub protocol_version: u32,
    pub chain_name: String,
    /// The creation time. The first block has a later time.
    pub time: TimestampMs,
    pub parameters: Parameters,
    pub validators: Vec<GenesisValidator>,
    pub accounts: Vec<GenesisAccount>,
    /// The generated records, if there are any. The field is left out if there are none, so that genesis files from before this
    /// field existed keep their hash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generated: Option<Generated>,
    /// The network whose state this chain continues. Its first block has a later height, and nodes get the state before it from a
    /// snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub continues: Option<Predecessor>,
    /// If this is there, the chain begins [private](crate::members), with these members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<Vec<PublicKey>>,
}

/// The block of another network after which a new one continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Predecessor {
    pub chain_id: ChainId,
    pub height: Height,
    pub block: BlockHash,
    pub state_root: StateRoot,
    /// The account that may act as any other one, for tests on a copy of a real network. Everybody sees it in the genesis. The field is
    /// left out if there is none, so that genesis files from before this field existed keep their hash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub impersonator: Option<Address>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GenesisError {
    #[error("not a valid genesis: {0}")]
    Malformed(String),
    #[error(
        "the genesis is for {}", unsupported_text(*.0)
    )]
    Version(u32),
    #[error("the parameter {name} is {value}, allowed are {min} to {max}")]
    Parameter {
        name: &'static str,
        value: u64,
        min: u64,
        max: u64,
    },
    #[error("the name {0:?} must have 1 to {NAME_BYTES_MAX} bytes")]
    Name(String),
    #[error("the account {0} is listed twice")]
    AccountTwice(Address),
    #[error("two validators are called {0:?}")]
    ValidatorTwice(String),
    #[error("the public key {key} of {name:?} is invalid: use the one that `tintype init` printed")]
    Key { name: String, key: PublicKey },
    #[error("the genesis generates {0} records, allowed are 1 to {max}", max = Generated::COUNT_MAX)]
    Generated(u64),
    #[error(
        "the genesis generates {count} records in a space of {owner}, who may own {max} entries: raise \
         entries_per_account_max, or generate fewer"
    )]
    GeneratedOwner {
        count: u64,
        owner: Address,
        max: u64,
    },
    /// Two generated records have the same place in the state tree. That is a collision of 192 bits, so it never happens in
    /// practice.
    #[error("two of the generated records collide: choose another seed")]
    GeneratedTwice,
    #[error("the balances add up to more than {}", u64::MAX)]
    Supply,
    #[error(transparent)]
    Validators(#[from] ValidatorSetError),
}

fn unsupported_text(version: u32) -> String {
    match version {
        protocol::LEGACY => format!(
            "protocol version {version}: stop its nodes, and convert the folder with `tintype migrate`"
        ),
        _ => UnsupportedProtocol(version).to_string(),
    }
}

impl Genesis {
    /// Reads and checks a genesis file. Its version may be a newer, compatible one, so ask
    /// [`Self::rules`] whether this binary can execute the chain.
    pub fn from_json(bytes: &[u8]) -> Result<Self, GenesisError> {
        /// Only the version. It is read first, because a file of another version may have other fields, and the error must name
        /// the version.
        #[derive(Deserialize)]
        struct Versioned {
            protocol_version: u32,
        }
        if let Ok(Versioned { protocol_version }) = serde_json::from_slice(bytes)
            && Rules::for_client(protocol_version).is_err()
        {
            return Err(GenesisError::Version(protocol_version));
        }
        let genesis: Self =
            serde_json::from_slice(bytes).map_err(|e| GenesisError::Malformed(e.to_string()))?;
        genesis.check()?;
        Ok(genesis)
    }

    pub fn to_json(&self) -> String {
        #[allow(
            clippy::expect_used,
            reason = "writing our own types to memory cannot fail"
        )]
        let mut text = serde_json::to_string_pretty(self).expect("own types encode");
        text.push('\n');
        text
    }

    /// Checks everything that a chain relies on.
    pub fn check(&self) -> Result<(), GenesisError> {
        self.client_rules()?;
        self.parameters.check()?;
        let names = std::iter::once(&self.chain_name)
            .chain(self.accounts.iter().map(|a| &a.name))
            .chain(self.validators.iter().map(|v| &v.name));
        for name in names {
            if name.is_empty() || name.len() > NAME_BYTES_MAX {
                return Err(GenesisError::Name(name.clone()));
            }
        }
        let mut seen = std::collections::BTreeSet::new();
        let mut supply = 0u64;
        for account in &self.accounts {
            if !seen.insert(account.address) {
                return Err(GenesisError::AccountTwice(account.address));
            }
            supply = supply
                .checked_add(account.balance.0)
                .ok_or(GenesisError::Supply)?;
        }
        let mut names = std::collections::BTreeSet::new();
        for validator in &self.validators {
            let name = &validator.name;
            if !names.insert(name) {
                return Err(GenesisError::ValidatorTwice(name.clone()));
            }
        }
        self.validator_set()?;
        self.check_members()?;
        self.check_generated()
    }

    fn check_members(&self) -> Result<(), GenesisError> {
        let Some(members) = &self.members else {
            return Ok(());
        };
        let why = match members.iter().find(|key| !key.can_be_owned()) {
            Some(key) => format!("the member {} is not a valid public key", key.to_bech32()),
            None if members.len() > MEMBERS_MAX => format!("it has over {MEMBERS_MAX} members"),
            None if !self.client_rules()?.controls_access => {
                "a private chain needs protocol 10".into()
            }
            None => return Ok(()),
        };
        Err(GenesisError::Malformed(why))
    }

    /// The height of the state from which the chain executes its first block. A chain that
    /// continues another one has a header of this height, and nothing below it.
    pub fn base_height(&self) -> Height {
        self.continues
            .map_or(Height::GENESIS, |before| before.height.next())
    }

    /// The rules with which the chain begins.
    pub fn rules(&self) -> Result<Rules, GenesisError> {
        Rules::of(self.protocol_version).map_err(|error| GenesisError::Version(error.0))
    }

    pub(crate) fn client_rules(&self) -> Result<Rules, GenesisError> {
        Rules::for_client(self.protocol_version).map_err(|error| GenesisError::Version(error.0))
    }

    fn check_generated(&self) -> Result<(), GenesisError> {
        let Some(Generated { count, .. }) = self.generated else {
            return Ok(());
        };
        if !(1..=Generated::COUNT_MAX).contains(&count) {
            return Err(GenesisError::Generated(count));
        }
        let max = self.parameters.entries_per_account_max;
        // The space is an entry too.
        if count >= max {
            let owner = self.owner_of_generated();
            return Err(GenesisError::GeneratedOwner { count, owner, max });
        }
        Ok(())
    }

    /// The owner of the generated records. A valid genesis has at least one validator.
    pub fn owner_of_generated(&self) -> Address {
        let account = self.accounts.first().map(|account| account.address);
        let validator = self.validators.first();
        account
            .or_else(|| validator.map(|v| v.public_key.address()))
            .unwrap_or_default()
    }

    pub fn validator_set(&self) -> Result<ValidatorSet, GenesisError> {
        let one = |v: &GenesisValidator| {
            Validator::admit(v.public_key, v.power).map_err(|_| GenesisError::Key {
                name: v.name.clone(),
                key: v.public_key,
            })
        };
        let validators = self.validators.iter().map(one).collect::<Result<_, _>>()?;
        Ok(ValidatorSet::new(validators)?)
    }

    pub fn chain_id(&self) -> ChainId {
        let mut bytes = codec::encode(self);
        // With the tag 1 of the other optional fields, three members would read as a predecessor.
        if let Some(members) = &self.members {
            let tag = bytes.len() - codec::encode(members).len() - 1;
            bytes[tag] = 2;
        }
        hash(Domain::Genesis, &bytes).into()
    }
}

#[cfg(test)]
mod tests;
