//! Measures `jmt` with a hash map in memory as its storage, the fastest one for it. Removing replaced nodes is not measured.
//!
//! `jmt` expects hashes as keys, and does not skip bits that all keys share. So it gets hashes of the keys, which are computed beforehand.
//!
//! This is a program of its own, which `just benchmark jmt` builds outside the workspace.

#![allow(dead_code, reason = "it shares modules with the benchmark of the tree")]

mod out;
mod report;
mod workload;

use crate::report::{Rounds, size};
use crate::workload::{Random, Value, keys};
use jmt::storage::{LeafNode, Node, NodeKey, TreeReader, TreeUpdateBatch};
use jmt::{KeyHash, OwnedValue, Sha256Jmt, Version};
use sha2::{Digest, Sha256};
use std::collections::HashMap;

/// Number of entries in each batch while the tree is filled.
const FILL_BATCH: usize = 20_000;

type Update = (KeyHash, Option<OwnedValue>);

#[derive(Default)]
struct Store {
    nodes: HashMap<NodeKey, Node>,
    values: HashMap<KeyHash, OwnedValue>,
    version: Version,
}

impl TreeReader for Store {
    fn get_node_option(&self, key: &NodeKey) -> anyhow::Result<Option<Node>> {
        Ok(self.nodes.get(key).cloned())
    }

    fn get_value_option(&self, _: Version, key: KeyHash) -> anyhow::Result<Option<OwnedValue>> {
        Ok(self.values.get(&key).cloned())
    }

    fn get_rightmost_leaf(&self) -> anyhow::Result<Option<(NodeKey, LeafNode)>> {
        anyhow::bail!("only for restoring")
    }
}

impl Store {
    /// Applies a batch, and returns which nodes it replaced.
    fn apply(&mut self, updates: Vec<Update>) -> TreeUpdateBatch {
        let result = Sha256Jmt::new(&*self).put_value_set(updates, self.version);
        let (root, mut batch) = result.unwrap_or_else(|error| panic!("{error}"));
        std::hint::black_box(root);
        self.version += 1;
        let written = std::mem::take(&mut batch.node_batch);
        for (key, node) in written.nodes() {
            self.nodes.insert(key.clone(), node.clone());
        }
        for ((_, key), value) in written.values() {
            self.values.extend(value.clone().map(|value| (*key, value)));
        }
        batch
    }

    fn remove_replaced(&mut self, batch: &TreeUpdateBatch) {
        for stale in &batch.stale_node_index_batch {
            self.nodes.remove(&stale.node_key);
        }
    }
}

fn update((key, value): ([u8; 32], Value)) -> Update {
    let key = KeyHash(Sha256::digest(key).into());
    (key, Some(value.to_vec()))
}

/// Measures updates per second on a tree with this many entries.
fn apply(entries: u64) {
    let (batch, batches) = (size("BATCH", 10_000), size("PEER_BATCHES", 6));
    let mut store = Store::default();
    for keys in keys(entries).chunks(FILL_BATCH) {
        let updates = keys.iter().map(|key| update((*key, [1; 48])));
        let batch = store.apply(updates.collect());
        store.remove_replaced(&batch);
    }
    let mut random = Random(12345);
    let mut rounds = Rounds::default();
    for _ in 0..batches {
        let updates = random.updates(batch as usize, entries);
        let updates: Vec<_> = updates.into_iter().map(update).collect();
        let applied = rounds.measure(|| store.apply(updates));
        store.remove_replaced(&applied);
    }
    rounds.report("jmt", entries, "held", ("updates", batch));
}

fn main() {
    out::each_size("1000000", apply);
}
