//! Computes the places of many encoded keys quickly. Loading a snapshot needs the place of every entry.
//!
//! Decoding a [`Key`] for each of millions of records would cost more than hashing them. Nearly all keys belong to records, and
//! neighbours in the tree belong to the same space. So this reads the parts of a record's key directly from its bytes (tag,
//! length, space, length, key) and caches the hash of the last space. An account's key needs no decoding
//! either. All other keys are decoded.

use super::{
    entries::{KEY_BYTES_MAX, Key, account_place, record_place, record_subtree, space_place},
    tree::Place,
};
use crate::{
    codec,
    hash::{Address, Domain, Hash, hash, hash_each},
    transaction::HashedAccount,
};

/// Computes places. Caches the space of the last record.
#[derive(Debug, Default)]
pub struct PlaceFinder {
    /// The name of the last record's space, and the first eight bytes of the places of its records.
    space: Option<(Vec<u8>, [u8; 8])>,
}

impl PlaceFinder {
    /// The place of the entry with this encoded key; `None` if the bytes are not a valid key.
    pub fn of(&mut self, encoded: &[u8]) -> Option<Place> {
        self.with_hash(encoded, || hash(Domain::Place, encoded))
    }

    /// Like [`Self::of`] for each key, but faster.
    pub fn of_each<'k>(
        &mut self,
        keys: impl Iterator<Item = &'k [u8]> + Clone,
    ) -> impl Iterator<Item = Option<Place>> {
        let hashes = hash_each(Domain::Place, keys.clone(), |key, message| {
            message.extend_from_slice(key);
        });
        keys.zip(hashes)
            .map(|(key, hash)| self.with_hash(key, || hash))
    }

    fn with_hash(&mut self, encoded: &[u8], key_hash: impl Fn() -> Hash) -> Option<Place> {
        if encoded.len() > KEY_BYTES_MAX {
            return None;
        }
        if let Some(space) = space_of_record(encoded) {
            return Some(record_place(self.subtree(space), key_hash()));
        }
        if let Some(address) = encoded.strip_prefix(&HashedAccount::KEY_TAG)
            && address.len() == size_of::<Address>()
        {
            return Some(account_place(key_hash()));
        }
        match codec::decode::<Key>(encoded, KEY_BYTES_MAX) {
            Ok(key) => Some(self.of_key(&key, key_hash)),
            Err(_) => super::legacy::place_of_old_key(encoded),
        }
    }

    /// Like [`Key::place`]. `key_hash` returns the hash of the encoded key.
    pub(super) fn of_key(&mut self, key: &Key, key_hash: impl Fn() -> Hash) -> Place {
        match key {
            Key::Account(_) => account_place(key_hash()),
            Key::Space(space) => space_place(self.subtree(space)),
            Key::Record { space, .. } => record_place(self.subtree(space), key_hash()),
            _ => key.place(),
        }
    }

    fn subtree(&mut self, space: &str) -> [u8; 8] {
        if let Some((last, subtree)) = &self.space
            && last == space.as_bytes()
        {
            return *subtree;
        }
        let subtree = record_subtree(space);
        self.space = Some((space.as_bytes().to_vec(), subtree));
        subtree
    }
}

/// Like [`Key::place`] for each key, but faster.
pub(super) fn places_of(keys: impl IntoIterator<Item = Key>) -> impl Iterator<Item = Place> {
    let keys = Vec::from_iter(keys);
    let hashes = hash_each(Domain::Place, &keys, codec::append);
    let mut finder = PlaceFinder::default();
    let hashed = keys.into_iter().zip(hashes);
    hashed.map(move |(key, hash)| finder.of_key(&key, || hash))
}

/// The space in an encoded key; `None` if the key is not a record's.
fn space_of_record(encoded: &[u8]) -> Option<&str> {
    let (tag, rest) = encoded.split_first_chunk::<4>()?;
    if u32::from_be_bytes(*tag) != u32::from(Key::RECORD) {
        return None;
    }
    let (space, rest) = split_byte_string(rest)?;
    let (_, rest) = split_byte_string(rest)?;
    if !rest.is_empty() {
        return None;
    }
    std::str::from_utf8(space).ok()
}

/// Splits off a byte string that starts with its length.
fn split_byte_string(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (len, rest) = bytes.split_first_chunk::<8>()?;
    rest.split_at_checked(usize::try_from(u64::from_be_bytes(*len)).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn key() -> impl Strategy<Value = Key> {
        let space = prop_oneof![Just("a".to_owned()), Just("b".to_owned()), ".{0,40}"];
        prop_oneof![
            Just(Key::Parameters),
            Just(Key::Validators),
            any::<[u8; 32]>().prop_map(|bytes| Key::Account(Address(bytes))),
            space.clone().prop_map(Key::Space),
            (space, prop::collection::vec(any::<u8>(), 0..60))
                .prop_map(|(space, key)| Key::Record { space, key }),
        ]
    }

    proptest! {
        #[test]
        fn places_match_the_decoded_keys(keys in prop::collection::vec(key(), 1..20)) {
            let mut places = PlaceFinder::default();
            let expected = Vec::from_iter(keys.iter().map(Key::place));
            let encoded = Vec::from_iter(keys.iter().map(Key::encode));
            let found = places.of_each(encoded.iter().map(Vec::as_slice)).flatten();
            prop_assert_eq!(&Vec::from_iter(found), &expected);
            prop_assert_eq!(Vec::from_iter(places_of(keys.clone())), expected);
            for key in keys {
                prop_assert_eq!(places.of(&key.encode()), Some(key.place()));
            }
        }

        #[test]
        fn bytes_that_are_not_a_key_have_no_place(mut bytes in prop::collection::vec(any::<u8>(), 0..100), tag in 0..8_u8) {
            if let Some(first) = bytes.first_chunk_mut::<4>() {
                *first = [0, 0, 0, tag];
            }
            let decoded = codec::decode::<Key>(&bytes, KEY_BYTES_MAX).ok().map(|key| key.place());
            prop_assert_eq!(PlaceFinder::default().of(&bytes), decoded);
        }

        #[test]
        fn a_damaged_key_has_the_place_that_decoding_gives(key in key(), at in any::<prop::sample::Index>(), bit in 0..8_u32) {
            let mut bytes = key.encode();
            let at = at.index(bytes.len());
            bytes[at] ^= 1_u8 << bit;
            let decoded = codec::decode::<Key>(&bytes, KEY_BYTES_MAX).ok().map(|key| key.place());
            prop_assert_eq!(PlaceFinder::default().of(&bytes), decoded);
            bytes.pop();
            let decoded = codec::decode::<Key>(&bytes, KEY_BYTES_MAX).ok().map(|key| key.place());
            prop_assert_eq!(PlaceFinder::default().of(&bytes), decoded);
        }
    }
}
