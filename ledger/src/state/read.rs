//! Decodes the entries of a state. An entry that does not decode is an error and never absent:
//! otherwise a program that misreads a layout would replace accounts with empty ones.

use super::{
    State,
    entries::{
        Account, Approvals, Entry, Impersonator, KEY_BYTES_MAX, Key, LocatedKey, OpenChanges,
        Record, Space, account_place,
    },
    tree::{EntryRef, Place, Tree},
};
use crate::{codec, hash::Address, picture::Pictures, transaction::VerifiedTransaction};

/// The most bytes that the encoded value of an entry may have: the largest record, or the largest validator sets.
const VALUE_BYTES_MAX: usize = 1 << 20;

/// The state has an entry at this place whose bytes this program does not understand.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the state's entry at {0} cannot be decoded; this binary may be older than the data")]
pub struct UnreadableEntry(pub Place);

impl State {
    /// The entry with this name, or `None` if there is none.
    pub fn entry<E: Entry>(&self, name: &E::Name) -> Result<Option<E>, UnreadableEntry> {
        read(&self.tree, name)
    }

    /// The account of a transaction's sender. Unlike [`Self::entry`], this computes no hash.
    pub fn sender_account(
        &self,
        transaction: &VerifiedTransaction,
    ) -> Result<Option<Account>, UnreadableEntry> {
        let sender = transaction.hashed_sender();
        let key = LocatedKey {
            place: account_place(sender.key_hash),
            encoded: codec::encode_short(&Key::Account(sender.address)),
        };
        self.tree.read(&key.place, |entry| decoded(entry, &key))
    }

    /// Whether the account exists, whatever its bytes are.
    pub fn has_account(&self, address: &Address) -> bool {
        self.tree.contains(&Account::key(address).place())
    }

    /// Decodes every entry. Returns the sum of all balances and deposits, which no transaction
    /// changes.
    pub fn checked_supply(&self) -> Result<u128, UnreadableEntry> {
        let of_part = |part: Tree| -> Result<u128, UnreadableEntry> {
            part.iter().map(|entry| money(entry).map(u128::from)).sum()
        };
        self.tree.scan().map(of_part).sum()
    }
}

/// Short forms for entries that are known to decode: this program has written them, or has read
/// them before. Each panics on an [`UnreadableEntry`].
impl State {
    pub fn account(&self, address: &Address) -> Option<Account> {
        assert_readable(self.entry(address))
    }

    pub fn space(&self, name: &str) -> Option<Space> {
        assert_readable(self.entry(name))
    }

    pub fn record(&self, space: &str, key: &[u8]) -> Option<Record> {
        assert_readable(self.entry(&(space.to_owned(), key.to_vec())))
    }

    /// The pictures of the waiting transactions. `None` before the first snapshot height. They
    /// decode in every state, since [`State::after`] reads them.
    pub fn pictures(&self) -> Option<Pictures> {
        assert_readable(self.entry(&()))
    }

    /// The sum of all balances and deposits. Reads the whole state.
    pub fn supply(&self) -> u128 {
        assert_readable(self.checked_supply())
    }
}

#[expect(clippy::expect_used, reason = "only a bug can break this")]
#[track_caller]
pub(super) fn assert_readable<T>(read: Result<T, UnreadableEntry>) -> T {
    read.expect("the entry was written or read before")
}

/// The balance and the deposit that an entry holds.
fn money(entry: EntryRef<'_>) -> Result<u64, UnreadableEntry> {
    let key = codec::decode_unchecked(entry.key, KEY_BYTES_MAX);
    match key.map_err(|_| UnreadableEntry(entry.place))? {
        Key::Account(_) => value(entry).map(|a: Account| a.balance.0.saturating_add(a.deposit.0)),
        Key::Space(_) => value(entry).map(|space: Space| space.deposit.0),
        Key::Record { .. } => value(entry).map(|record: Record| record.deposit.0),
        Key::Approvals(_) => value(entry).map(|_: Approvals| 0),
        Key::OpenChanges(_) => value(entry).map(|_: OpenChanges| 0),
        Key::Impersonator => value(entry).map(|_: Impersonator| 0),
        // No `State` exists in which these do not decode.
        Key::Parameters | Key::Validators | Key::Pictures => Ok(0),
    }
}

pub(super) fn read<E: Entry>(tree: &Tree, name: &E::Name) -> Result<Option<E>, UnreadableEntry> {
    let key = E::key(name).located();
    tree.read(&key.place, |entry| decoded(entry, &key))
}

/// The names of two spaces can have the same place. Only the key shows which one the entry belongs to.
pub(super) fn decoded<E: Entry>(
    entry: Option<EntryRef<'_>>,
    key: &LocatedKey,
) -> Result<Option<E>, UnreadableEntry> {
    entry
        .filter(|entry| entry.key == key.encoded.as_slice())
        .map(value)
        .transpose()
}

fn value<E: Entry>(entry: EntryRef<'_>) -> Result<E, UnreadableEntry> {
    codec::decode_unchecked(entry.value, VALUE_BYTES_MAX).map_err(|_| UnreadableEntry(entry.place))
}
