//! A snapshot can be loaded and served after any history of its chunks.

use super::open;
use crate::{
    chunk::{self, ChunkId, pair, patch},
    fixtures::{Random, certified, set, tree_of},
    manifest::{LoadedSnapshot, Manifest},
    store::{Store, write_snapshot},
};
use ledger::state::tree::Tree;
use std::collections::BTreeSet;

const CUT: u64 = 4 << 10;
const RECORDS: u64 = 24;

/// Writes snapshots of records that come and go, and opens the store again after each.
fn check_history(seed: u64, value_bytes: fn(&mut Random) -> u64, changing: u64) {
    let ((dir, mut store), mut random) = (open(), Random::new(seed));
    let value = |_| {
        let bytes = value_bytes(&mut random);
        (0..bytes).map(|_| random.next() as u8).collect()
    };
    let all = tree_of(&(0..RECORDS).map(value).collect::<Vec<_>>());
    let (mut absent, mut before) = (0_u64, None);
    for height in 1..=60 {
        for _ in 0..3 {
            absent ^= 1 << (random.below(changing) * (RECORDS / changing));
        }
        let entries = all.iter().enumerate();
        let present = entries.filter(|(at, _)| absent & (1 << at) == 0);
        let tree = Tree::build(present.map(|(_, entry)| entry)).unwrap();
        let header = certified(&tree, height);
        let report = write_snapshot(&store, &tree, header, set(), CUT, before.as_ref()).unwrap();
        store.retain(1, &BTreeSet::new()).unwrap();
        store = Store::open(dir.path()).unwrap();
        assert_eq!(store.take_damage_reports(), [""; 0], "seed {seed}");
        let manifest = store.read_manifest(&report.manifest).unwrap();
        assert_eq!(store.load(&manifest).unwrap().root(), tree.root());
        check_answers(&store, &manifest, before.as_ref());
        before = Some(LoadedSnapshot { manifest, tree });
    }
}

/// Asks for each chunk as a new peer does, and as one that has the snapshot `before`.
fn check_answers(store: &Store, manifest: &Manifest, before: Option<&LoadedSnapshot>) {
    for part in manifest.chunks() {
        for base in [None, before.and_then(|old| old.base_of(&part.prefix))] {
            let (id, base) = base.unzip();
            let bytes = store.stored_chunk_for_peer(manifest, part, id).unwrap();
            let verified = match (pair::split(&bytes), patch::base_of(&bytes).and(base)) {
                (Some(parts), _) => pair::verify(parts, part, part.totals.bytes),
                (None, Some(base)) => patch::verify_on(&base, &bytes, part, part.totals.bytes),
                (None, None) => chunk::verify(&bytes, part),
            };
            assert_eq!(verified.unwrap().id(), ChunkId(part.hash));
        }
    }
}

/// Small records beside a large one are cheap patches, which narrow and widen the chunk's prefix.
#[test]
fn a_wider_prefix_brings_no_entry_back() {
    for seed in 1..=4 {
        let value_bytes = |random: &mut Random| if random.chance(30) { 3_000 } else { 10 };
        check_history(seed, value_bytes, RECORDS);
    }
}

#[test]
fn a_chunk_can_return_to_an_earlier_content() {
    for seed in 1..=4 {
        check_history(seed, |_| 300, 6);
    }
}
