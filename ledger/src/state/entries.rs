//! The entries of the state and their places in the tree: accounts, spaces, records, validators, parameters, and the changes that
//! wait for approvals.
//!
//! A place has 32 bytes. The first byte is the kind of the entry. For a record, the next seven are the first 56 bits of the hash
//! of its space, so that each space is a subtree with a root of its own. The rest is a hash. A leaf stores the canonical encoding
//! of the [`Key`], and the place is computed from it.

use super::tree::{Place, Prefix};
use crate::{
    codec,
    genesis::Parameters,
    hash::{Address, Domain, Hash, hash},
    picture::Pictures,
    transaction::Proposal,
    units::{Amount, Height, Nonce, Version},
    validators::ValidatorSet,
};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Key {
    Parameters,
    /// The validator sets of this height and the next two.
    Validators,
    /// The approvals of one proposed change.
    Approvals(Proposal),
    Account(Address),
    Space(String),
    Record {
        space: String,
        #[serde(with = "codec::bytes")]
        key: Vec<u8>,
    },
    /// The proposed changes that a validator was the first to approve.
    OpenChanges(Address),
    Pictures,
    Impersonator,
}

/// The encoding of a [`Key`] and its place, which a read or a write needs together.
#[derive(Clone)]
pub(super) struct LocatedKey {
    pub place: Place,
    pub encoded: codec::ShortBytes,
}

pub const KEY_BYTES_MAX: usize = 1 << 10;

/// The number of leading bits that the places of all records of a space share: 8 for the kind and 56 of the space's hash.
pub(super) const SPACE_BITS: u16 = 64;

impl Key {
    const APPROVALS: u8 = 2;
    const ACCOUNT: u8 = 3;
    const SPACE: u8 = 4;
    pub(super) const RECORD: u8 = 5;

    fn kind(&self) -> u8 {
        match self {
            Self::Parameters => 0,
            Self::Validators => 1,
            Self::Approvals(_) => Self::APPROVALS,
            Self::Account(_) => Self::ACCOUNT,
            Self::Space(_) => Self::SPACE,
            Self::Record { .. } => Self::RECORD,
            Self::OpenChanges(_) => 6,
            Self::Pictures => 7,
            Self::Impersonator => 8,
        }
    }

    pub fn encode(&self) -> Vec<u8> {
        codec::encode(self)
    }

    pub fn place(&self) -> Place {
        self.located().place
    }

    pub(super) fn located(&self) -> LocatedKey {
        let encoded = codec::encode_short(self);
        let place = self.place_of(&encoded);
        LocatedKey { place, encoded }
    }

    fn place_of(&self, encoded: &[u8]) -> Place {
        let key_hash = || hash(Domain::Place, encoded);
        match self {
            Self::Space(space) => space_place(record_subtree(space)),
            Self::Record { space, .. } => record_place(record_subtree(space), key_hash()),
            _ => place_of_kind(self.kind(), key_hash()),
        }
    }

    /// The common prefix of the places of all approvals.
    pub fn approvals_subtree() -> Prefix {
        Self::subtree_of_kind(Self::APPROVALS)
    }

    /// The common prefix of the places of all accounts.
    pub fn accounts_subtree() -> Prefix {
        Self::subtree_of_kind(Self::ACCOUNT)
    }

    /// The common prefix of the places of all spaces, without their records.
    pub fn spaces_subtree() -> Prefix {
        Self::subtree_of_kind(Self::SPACE)
    }

    fn subtree_of_kind(kind: u8) -> Prefix {
        let mut place = Place::default();
        place.0[0] = kind;
        Prefix::of(&place, 8)
    }

    /// The common prefix of the places of all records of a space: the root of its subtree.
    pub fn space_subtree(space: &str) -> Prefix {
        let mut place = Place::default();
        place.0[..8].copy_from_slice(&record_subtree(space));
        Prefix::of(&place, SPACE_BITS)
    }
}

fn place_of_kind(kind: u8, key_hash: Hash) -> Place {
    let mut place = [kind; 32];
    place[1..].copy_from_slice(&key_hash.0[..31]);
    Place(place)
}

pub(super) fn account_place(key_hash: Hash) -> Place {
    place_of_kind(Key::ACCOUNT, key_hash)
}

/// It has only the 56 bits of its records' subtree. A second space with the same bits is refused.
pub(super) fn space_place(subtree: [u8; 8]) -> Place {
    let mut place = [0; 32];
    place[..8].copy_from_slice(&subtree);
    place[0] = Key::SPACE;
    Place(place)
}

/// The place of a record, from the first bytes that all places in its space share.
pub(super) fn record_place(subtree: [u8; 8], key_hash: Hash) -> Place {
    let mut place = [0; 32];
    let (first, rest) = place.split_at_mut(8);
    first.copy_from_slice(&subtree);
    rest.copy_from_slice(&key_hash.0[..24]);
    Place(place)
}

/// The first bytes that the places of all records of a space share.
pub(super) fn record_subtree(space: &str) -> [u8; 8] {
    let mut subtree = [Key::RECORD; 8];
    subtree[1..].copy_from_slice(&space_prefix(space));
    subtree
}

fn space_prefix(space: &str) -> [u8; 7] {
    let hash = crate::sha256::digest(&[&[Domain::Place as u8, Key::SPACE], space.as_bytes()]);
    let mut prefix = [0; 7];
    prefix.copy_from_slice(&hash[..7]);
    prefix
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    pub balance: Amount,
    /// The number of transactions that the account has made.
    pub nonce: Nonce,
    /// The number of spaces it owns and of the records in them.
    pub entries: u64,
    /// The deposit that was paid when a transfer created the account. It is never returned, because accounts are never deleted:
    /// their nonces prevent replays.
    pub deposit: Amount,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Space {
    /// The creator of the space. May write records and change the writers.
    pub owner: Address,
    /// The other accounts that may write.
    pub writers: Vec<Address>,
    /// The number of changes made in the space so far. The next change's number becomes the version of the record that it writes.
    pub changes: u64,
    /// The deposit that the owner paid.
    pub deposit: Amount,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    #[serde(with = "codec::bytes")]
    pub value: Vec<u8>,
    /// The number of the change that wrote the record.
    pub version: Version,
    pub writer: Address,
    /// The height of the block that wrote it.
    pub written_at: Height,
    /// The deposit that the writer paid. It is returned when the record is deleted or another account overwrites it.
    pub deposit: Amount,
}

/// The validator sets that matter after a block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValidatorSets {
    /// The validators who voted on this block.
    pub current: ValidatorSet,
    /// The validators who vote on the next block.
    pub next: ValidatorSet,
    /// The validators who vote on the block after the next. Changes to the validators take effect here.
    pub after_next: ValidatorSet,
}

/// The approvals of a proposed change so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approvals(pub Vec<Approval>);

/// The approval of a proposed change by one validator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approval {
    pub validator: Address,
    /// The last height at which the approval counts.
    pub last_valid: Height,
}

/// The proposed changes that one validator was the first to approve and that may still wait for other approvals.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenChanges(pub Vec<Proposal>);

/// The account that may act as any other one, on a fork that allows this.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Impersonator(pub Address);

/// The most changes that one validator may have open at a time. Approvals cost no deposit, so without this limit one validator
/// could fill the state with them.
pub const OPEN_CHANGES_MAX: usize = 16;

/// The number of blocks for which an approval counts: 11 days on an idle chain, 7 hours at 40 blocks a second. So nobody can
/// complete a change that was abandoned weeks ago.
pub const APPROVAL_BLOCKS: u64 = 1_000_000;

/// Maps each type of entry to its key.
pub trait Entry: Serialize + for<'de> Deserialize<'de> {
    /// The name that identifies an entry of this type.
    type Name: ?Sized;

    fn key(name: &Self::Name) -> Key;
}

impl Entry for Parameters {
    type Name = ();

    fn key((): &()) -> Key {
        Key::Parameters
    }
}

impl Entry for ValidatorSets {
    type Name = ();

    fn key((): &()) -> Key {
        Key::Validators
    }
}

impl Entry for Approvals {
    type Name = Proposal;

    fn key(proposal: &Proposal) -> Key {
        Key::Approvals(proposal.clone())
    }
}

impl Entry for OpenChanges {
    type Name = Address;

    fn key(validator: &Address) -> Key {
        Key::OpenChanges(*validator)
    }
}

impl Entry for Pictures {
    type Name = ();

    fn key((): &()) -> Key {
        Key::Pictures
    }
}

impl Entry for Impersonator {
    type Name = ();

    fn key((): &()) -> Key {
        Key::Impersonator
    }
}

impl Entry for Account {
    type Name = Address;

    fn key(address: &Address) -> Key {
        Key::Account(*address)
    }
}

impl Entry for Space {
    type Name = str;

    fn key(space: &str) -> Key {
        Key::Space(space.to_owned())
    }
}

impl Entry for Record {
    type Name = (String, Vec<u8>);

    fn key((space, key): &(String, Vec<u8>)) -> Key {
        Key::Record {
            space: space.clone(),
            key: key.clone(),
        }
    }
}
