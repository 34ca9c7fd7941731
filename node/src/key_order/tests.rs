//! Compares key orders with a sorted set, through snapshots, restarts and damage.

use super::*;
use ledger::{
    state::{
        entries::Key,
        tree::{Change, Op},
    },
    test_chain,
};
use std::{collections::BTreeSet, path::Path};

#[derive(Clone, Default)]
struct Version {
    tree: Tree,
    keys: BTreeSet<Vec<u8>>,
}

/// The same numbers in each run.
struct Numbers(u64);

impl Numbers {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005) ^ 0x5bd1;
        (self.0 >> 33) as usize % end
    }

    fn key(&mut self, len_max: usize) -> Vec<u8> {
        let len = self.below(len_max + 1);
        (0..len).map(|_| [0, 1, 254, 255][self.below(4)]).collect()
    }

    fn range(&mut self) -> KeyRange {
        KeyRange {
            prefix: self.key(2),
            from: (self.below(2) == 0).then(|| self.key(3)),
            to: (self.below(2) == 0).then(|| self.key(3)),
            reverse: self.below(2) == 0,
        }
    }
}

impl Version {
    fn put(&mut self, key: Vec<u8>, value: Option<&[u8]>) {
        let name = Key::Record {
            space: "log".into(),
            key: key.clone(),
        };
        let (place, encoded) = (name.place(), name.encode());
        let op = value.map_or(Op::Remove, |value| Op::Put {
            key: &encoded,
            value,
        });
        self.tree.apply(&[Change { place, op }]).unwrap();
        self.keys.remove(&key);
        self.keys.extend(value.map(|_| key));
    }

    fn with_keys(count: u16) -> Self {
        let mut version = Self::default();
        (0..count).for_each(|n| version.put(n.to_be_bytes().into(), Some(b"v")));
        version
    }

    fn check(&self, orders: &Arc<KeyOrders>, range: &KeyRange, limit: usize) {
        let mut expected: Vec<_> = self.keys.iter().filter(|k| range.contains(k)).collect();
        if range.reverse {
            expected.reverse();
        }
        expected.truncate(limit);
        let space = (SpaceId::of("log"), self.tree.clone());
        let found = orders.first(space, range, limit).unwrap().unwrap();
        assert_eq!(Vec::from_iter(&found), expected, "{range:?}");
    }
}

fn open(dir: &Path, snapshot: &Version, budget: u64) -> Arc<KeyOrders> {
    let memory = test_chain::state_memory(budget);
    Arc::new(KeyOrders::open(dir.into(), &snapshot.tree, Some(&memory)))
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let files = fs::read_dir(dir).unwrap();
    files.map(|file| file.unwrap().path()).collect()
}

#[test]
fn each_version_gives_what_a_filter_over_all_keys_gives() {
    for (seed, budget) in (1..).zip([1, 10_000, 100_000, 1 << 40]) {
        let (dir, mut random) = (tempfile::tempdir().unwrap(), Numbers(seed));
        let (mut versions, mut snapshot) = (vec![Version::default()], Version::default());
        let mut orders = open(dir.path(), &snapshot, budget);
        for _ in 0..60 {
            let mut next = versions.last().unwrap().clone();
            for _ in 0..random.below(80) {
                next.put(random.key(4), (random.below(3) > 0).then_some(b"v"));
            }
            let event = random.below(10);
            if event < 4 {
                snapshot = next.clone();
            }
            if event < 3 {
                orders.save(&snapshot.tree).unwrap();
            }
            if random.below(5) == 0 {
                drop(orders);
                orders = open(dir.path(), &snapshot, budget);
            }
            versions.push(next);
            for _ in 0..10 {
                let age = random.below(versions.len().min(3));
                let version = &versions[versions.len() - 1 - age];
                version.check(&orders, &random.range(), random.below(40));
            }
            assert!(files(dir.path()).len() < 40, "runs are merged and removed");
        }
    }
}

#[test]
fn a_start_reads_no_record_to_find_the_keys() {
    let (dir, mut version) = (tempfile::tempdir().unwrap(), Version::with_keys(2000));
    let memory = test_chain::state_memory(10_000);
    let records = version.tree.subtree(&Key::space_subtree("log")).unwrap();
    version.tree = memory.within(&records).into();
    open(dir.path(), &version, 10_000)
        .save(&version.tree)
        .unwrap();
    let reads = memory.usage().reads;
    assert!(reads > 0);
    let orders = open(dir.path(), &version, 10_000);
    version.check(&orders, &KeyRange::default(), 10);
    assert_eq!(memory.usage().reads, reads);
}

#[test]
fn no_damaged_or_missing_byte_changes_an_answer() {
    let (dir, version) = (tempfile::tempdir().unwrap(), Version::with_keys(12));
    let orders = open(dir.path(), &version, 8_000);
    orders.save(&version.tree).unwrap();
    let read = |path: PathBuf| (fs::read(&path).unwrap(), path);
    let saved: Vec<_> = files(dir.path()).into_iter().map(read).collect();
    assert!(saved.len() > 1);
    for (bytes, path) in &saved {
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            for wrong in [&changed[..], &bytes[..at]] {
                saved.iter().for_each(|(b, p)| fs::write(p, b).unwrap());
                fs::write(path, wrong).unwrap();
                let orders = open(dir.path(), &version, 8_000);
                version.check(&orders, &KeyRange::default(), 99);
            }
        }
    }
}

#[test]
fn a_request_does_not_wait_for_a_sorting_that_another_one_gave_up_on() {
    let dir = tempfile::tempdir().unwrap();
    let mut version = Version::default();
    (0..1024_u16).for_each(|n| version.put(n.to_be_bytes().into(), Some(&[0; 1 << 16])));
    let (orders, space) = (open(dir.path(), &version, 1 << 40), SpaceId::of("log"));
    let ask = || orders.first((space, version.tree.clone()), &KeyRange::default(), 1);
    let asked = orders.asked(space);
    let sorting = lock(&asked.keys);
    assert_eq!([ask().unwrap(), ask().unwrap()], [None, None]);
    assert_eq!(Arc::strong_count(&asked), 3, "one thread waits");
    drop(sorting);
    let found = std::iter::repeat_with(|| ask().unwrap()).flatten().next();
    assert_eq!(found, Some(vec![vec![0, 0]]));
}
