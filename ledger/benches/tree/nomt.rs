//! Measures `nomt` like `cold.rs` measures the state tree. It uses direct I/O, and syncs each batch.
//!
//! `nomt` expects hashes as keys. So it gets hashes of the keys, which are computed beforehand.
//!
//! This is a program of its own, which `just benchmark nomt` builds outside the workspace.

#![allow(dead_code, reason = "it shares modules with the benchmark of the tree")]

mod out;
mod report;
mod workload;

use crate::report::{Rounds, number, read_bytes, size};
use crate::workload::{COLD_CACHE_MIB, Random, Value, keys};
use nomt::{KeyReadWrite, Nomt, Options, SessionParams, hasher::Sha2Hasher};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// Number of entries in each batch while the tree is filled.
const FILL_BATCH: usize = 500_000;

type Updates = Vec<([u8; 32], KeyReadWrite)>;

fn sorted(updates: impl IntoIterator<Item = ([u8; 32], Value)>) -> Updates {
    let update = |(key, value): ([u8; 32], Value)| {
        let write = KeyReadWrite::Write(Some(value.to_vec()));
        (Sha256::digest(key).into(), write)
    };
    let by_key: BTreeMap<_, _> = updates.into_iter().map(update).collect();
    by_key.into_iter().collect()
}

fn commit(tree: &Nomt<Sha2Hasher>, updates: Updates) -> anyhow::Result<()> {
    let session = tree.begin_session(SessionParams::default());
    updates.iter().for_each(|(key, _)| session.warm_up(*key));
    session.finish(updates)?.commit(tree)
}

fn apply(entries: u64) -> anyhow::Result<()> {
    let (batch, batches) = (size("BATCH", 10_000), size("PEER_BATCHES", 12));
    let dir = tempfile::tempdir_in(env!("CARGO_MANIFEST_DIR"))?;
    let mut options = Options::new();
    options.path(dir.path().join("tree"));
    options.commit_concurrency(std::thread::available_parallelism()?.get());
    options.hashtable_buckets((entries / 8).max(64_000).try_into()?);
    options.page_cache_size(COLD_CACHE_MIB / 2);
    options.leaf_cache_size(COLD_CACHE_MIB / 2);
    options.warm_up(true);
    let tree = Nomt::open(options)?;
    for keys in keys(entries).chunks(FILL_BATCH) {
        commit(&tree, sorted(keys.iter().map(|key| (*key, [1; 48]))))?;
    }
    let (mut random, mut rounds, before) = (Random(12345), Rounds::default(), read_bytes());
    for _ in 0..batches {
        let updates = sorted(random.updates(batch as usize, entries));
        rounds.measure(|| commit(&tree, updates))?;
    }
    rounds.report("nomt", entries, "cold", ("updates", batch));
    let each = (read_bytes() - before) as f64 / (batch * batches) as f64;
    number("nomt", entries, "read", "bytes_per_update", each);
    Ok(())
}

fn main() {
    out::each_size("4000000", |entries| {
        apply(entries).unwrap_or_else(|error| panic!("{error}"));
    });
}
