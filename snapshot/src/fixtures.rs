//! Fixtures for the tests of this crate: a chain of four validators, and states of any size. They are deterministic:
//! the same arguments give the same result.

use crate::manifest::Manifest;
use ledger::{
    block::{CertifiedHeader, Header},
    codec,
    genesis::Parameters,
    hash::ChainId,
    keys::SecretKey,
    state::{
        entries::Key,
        tree::{Change, EntryRef, Op, Tree},
    },
    test_chain::{self, keys, validator_set},
    validators::ValidatorSet,
};

pub const CHAIN: ChainId = ChainId([5; 32]);
pub const CUT: u64 = 1024;

/// A small pseudo-random number generator (xorshift).
pub struct Random(u64);

impl Random {
    pub fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    pub fn next(&mut self) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0.wrapping_mul(0x2545_f491_4f6c_dd1d)
    }

    pub fn below(&mut self, bound: u64) -> u64 {
        (self.next() >> 16) % bound
    }

    pub fn chance(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }
}

pub fn set() -> ValidatorSet {
    validator_set(&keys(1, 4))
}

/// A tree with one record for each value.
pub fn tree_of(values: &[Vec<u8>]) -> Tree {
    let mut entries: Vec<_> = values
        .iter()
        .enumerate()
        .map(|(i, value)| {
            let key = Key::Record {
                space: format!("space{}", i % 3),
                key: (i as u64).to_be_bytes().to_vec(),
            };
            (key.place(), key.encode(), value)
        })
        .collect();
    entries.sort();
    let entry =
        |(place, key, value): &(_, Vec<u8>, &Vec<u8>)| (*place, key.clone(), value.to_vec());
    let entries: Vec<_> = entries.iter().map(entry).collect();
    Tree::build(entries.iter().map(|(place, key, value)| EntryRef {
        place: *place,
        key,
        value,
    }))
    .unwrap()
}

/// A tree of `count` entries of up to 100 bytes. A tenth of them depend on `seed`.
pub fn tree(count: usize, seed: u64) -> Tree {
    let value = |i: usize| {
        let mut random = Random::new(i as u64 + 1);
        if random.chance(10) {
            random = Random::new(seed.wrapping_mul(1_000_003) + i as u64);
        }
        let len = random.below(100);
        (0..len).map(|_| random.next() as u8).collect()
    };
    tree_of(&(0..count).map(value).collect::<Vec<_>>())
}

/// The same tree, with chain parameters that cut snapshots into chunks of at most `chunk_bytes_max` bytes.
pub fn with_chunk_bytes_max(chunk_bytes_max: u64, mut tree: Tree) -> Tree {
    let parameters = Parameters {
        chunk_bytes_max,
        ..Parameters::default()
    };
    let (key, value) = (Key::Parameters.encode(), codec::encode(&parameters));
    let op = Op::Put {
        key: &key,
        value: &value,
    };
    let place = Key::Parameters.place();
    tree.apply(&[Change { place, op }]).unwrap();
    tree
}

pub fn certified_by(tree: &Tree, height: u64, keys: &[SecretKey]) -> CertifiedHeader {
    let header = Header {
        // The pinned id of a manifest depends on it.
        protocol_version: 5,
        state_root: tree.root(),
        ..test_chain::header(CHAIN, height, keys)
    };
    test_chain::certified(header, keys)
}

pub fn certified(tree: &Tree, height: u64) -> CertifiedHeader {
    certified_by(tree, height, &keys(1, 4))
}

pub fn manifest(tree: &Tree, height: u64) -> Manifest {
    let (manifest, _) = Manifest::of_tree(tree, certified(tree, height), set(), CUT).unwrap();
    manifest
}
