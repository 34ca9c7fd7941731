//! Computes the places of many encoded keys quickly. Loading a snapshot needs the place of every entry.
//!
//! Decoding a [`Key`] for each of millions of records would cost more than hashing them. Nearly all keys belong to records, and
//! neighbours in the tree belong to the same space. So this reads the parts of a record's key directly from its bytes (tag,
//! length, space, length, key) and caches the hash of the last space. All other keys are decoded.

use super::{
    entries::{KEY_BYTES_MAX, Key, record_place, record_subtree},
    tree::Place,
};
use crate::codec;

/// Computes places. Caches the space of the last record.
#[derive(Debug, Default)]
pub struct PlaceFinder {
    /// The name of the last record's space, and the first eight bytes of the places of its records.
    space: Option<(Vec<u8>, [u8; 8])>,
}

impl PlaceFinder {
    /// The place of the entry with this encoded key; `None` if the bytes are not a valid key.
    pub fn of(&mut self, encoded: &[u8]) -> Option<Place> {
        if encoded.len() > KEY_BYTES_MAX {
            return None;
        }
        let Some(space) = space_of_record(encoded) else {
            let key = codec::decode::<Key>(encoded, KEY_BYTES_MAX).ok();
            return key
                .map(|key| key.place())
                .or_else(|| super::legacy::place_of_old_key(encoded));
        };
        if let Some((last, subtree)) = &self.space
            && last == space.as_bytes()
        {
            return Some(record_place(*subtree, encoded));
        }
        let subtree = record_subtree(space);
        self.space = Some((space.as_bytes().to_vec(), subtree));
        Some(record_place(subtree, encoded))
    }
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
    use crate::hash::Address;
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
