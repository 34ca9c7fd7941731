//! The workload for all trees that are compared (see `jmt.rs`): entries with a 32-byte key and a 48-byte value, like an account
//! or a small record, and batches of updates to random entries.

use sha2::{Digest, Sha256};

pub type Value = [u8; 48];
/// What a tree may cache while it is measured with cold keys.
pub const COLD_CACHE_MIB: usize = 64;
/// The number of batches from one snapshot to the next. With more of them, the tree would share less and less with the snapshot,
/// and batches would become cheaper.
pub const SNAPSHOT_BATCHES: usize = 60;

/// The key of an entry, which is also its place. The first 64 bits are the same in all keys, as for the records of one space.
pub fn key(number: u64) -> [u8; 32] {
    let mut key: [u8; 32] = Sha256::digest(number.to_be_bytes()).into();
    key[..8].copy_from_slice(&[2, 7, 7, 7, 7, 7, 7, 7]);
    key
}

/// The keys of all entries, sorted.
pub fn keys(entries: u64) -> Vec<[u8; 32]> {
    let mut keys: Vec<_> = (0..entries).map(key).collect();
    keys.sort_unstable();
    keys
}

/// A random number generator that gives the same numbers everywhere.
pub struct Random(pub u64);

impl Random {
    /// The next number, with 31 bits.
    pub fn number(&mut self) -> u64 {
        let step = self.0.wrapping_mul(6_364_136_223_846_793_005);
        self.0 = step.wrapping_add(1_442_695_040_888_963_407);
        self.0 >> 33
    }

    /// New values for random existing keys.
    pub fn updates(&mut self, batch: usize, entries: u64) -> Vec<([u8; 32], Value)> {
        let update = |_| {
            let (number, value) = (self.number(), self.number());
            (key(number % entries), [value.to_le_bytes()[0]; 48])
        };
        (0..batch).map(update).collect()
    }

    /// The batches from one snapshot to the next.
    pub fn batches(&mut self, batch: usize, entries: u64) -> Vec<Vec<([u8; 32], Value)>> {
        let batch = |_| self.updates(batch, entries);
        (0..SNAPSHOT_BATCHES).map(batch).collect()
    }
}
