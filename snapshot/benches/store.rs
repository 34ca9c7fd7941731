//! Measures the cost of snapshots on disk: writing the first one, writing the changes, loading one, and a hundred in
//! sequence.
//!
//! Run it with `cargo bench -p tintype-snapshot --bench store`. `SIZES` ("10000,100000,1000000") sets the number of
//! entries of the states. Each entry is a record with a 32-byte key and a 48-byte value. `TINTYPE_BENCH_OUT` names a
//! file to which each result is appended as a line of JSON. Each result has the hardware's limit from the same run
//! beside it: the time to write the same bytes to one file and sync it, or to read and hash them.

#![allow(clippy::print_stdout, reason = "a benchmark")]

use ledger::{
    block::{CertifiedHeader, Header},
    codec,
    hash::{Address, ChainId},
    keys::SecretKey,
    state::{
        entries::{Key, Record},
        tree::{Change, EntryRef, Op, Place, Tree},
    },
    test_chain::{self, validator_set},
    units::{Amount, Height, Version},
    validators::ValidatorSet,
};
use sha2::{Digest, Sha256};
use snapshot::{
    manifest::LoadedSnapshot,
    store::{SnapshotReport, Store, write_snapshot},
};
use std::{
    collections::BTreeSet,
    error::Error,
    fs::File,
    io::{Read, Write},
    path::Path,
    slice,
    sync::Arc,
    time::Instant,
};

const CHAIN: ChainId = ChainId([5; 32]);
const CHUNK_BYTES_MAX: u64 = 256 << 10;
/// The number of snapshots in the sequence. One percent of the entries change before each.
const SEQUENCE_LENGTH: u64 = 100;
/// The sequence is skipped for larger states.
const SEQUENCE_ENTRIES_MAX: u64 = 1_000_000;
/// The number of snapshots that the store keeps during the sequence.
const KEEP: usize = 3;

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

/// A state of records, with what is needed to change it and to sign its headers.
struct State {
    tree: Tree,
    keys: Vec<(Place, Vec<u8>)>,
    random: u64,
    height: u64,
    secret: SecretKey,
    set: ValidatorSet,
}

fn value(seed: u64) -> Vec<u8> {
    let hash = Sha256::digest(seed.to_be_bytes());
    let mut value = hash.to_vec();
    value.extend_from_slice(&hash[..16]);
    codec::encode(&Record {
        value,
        version: Version(seed),
        writer: Address([3; 32]),
        written_at: Height(1),
        deposit: Amount(1),
    })
}

impl State {
    fn of(entries: u64) -> Result<Self> {
        let key = |number: u64| {
            let hash = hex::encode(&Sha256::digest(number.to_be_bytes())[..16]);
            let key = Key::Record {
                space: "bench".into(),
                key: hash.into_bytes(),
            };
            (key.place(), key.encode())
        };
        let mut keys: Vec<(Place, Vec<u8>)> = (0..entries).map(key).collect();
        keys.sort_unstable();
        let values: Vec<Vec<u8>> = (0..entries).map(value).collect();
        let entries = keys
            .iter()
            .zip(&values)
            .map(|((place, key), value)| EntryRef {
                place: *place,
                key,
                value,
            });
        let secret = SecretKey::from_seed([1; 32]);
        let set = validator_set(slice::from_ref(&secret));
        Ok(Self {
            tree: Tree::build(entries)?,
            keys,
            random: 7,
            height: 1,
            secret,
            set,
        })
    }

    fn next(&mut self) -> u64 {
        let step = self.random.wrapping_mul(6_364_136_223_846_793_005);
        self.random = step.wrapping_add(1_442_695_040_888_963_407);
        self.random >> 33
    }

    /// Changes one percent of the entries, and returns their size in bytes.
    fn change(&mut self) -> Result<u64> {
        let count = self.keys.len() as u64 / 100;
        let mut values = Vec::new();
        for _ in 0..count {
            let at = usize::try_from(self.next())? % self.keys.len();
            values.push((at, value(self.random)));
        }
        let mut bytes = 0;
        let mut changed = BTreeSet::new();
        let mut changes = Vec::new();
        for (at, value) in &values {
            let (place, key) = &self.keys[*at];
            if changed.insert(*at) {
                bytes += (key.len() + value.len()) as u64;
            }
            let op = Op::Put { key, value };
            changes.push(Change { place: *place, op });
        }
        self.tree.apply(&changes)?;
        self.height += 1;
        Ok(bytes)
    }

    fn certified(&self) -> CertifiedHeader {
        let header = Header {
            state_root: self.tree.root(),
            ..test_chain::header(CHAIN, self.height, slice::from_ref(&self.secret))
        };
        test_chain::certified(header, slice::from_ref(&self.secret))
    }

    fn write(
        &self,
        store: &Store,
        previous: Option<&LoadedSnapshot>,
    ) -> Result<(SnapshotReport, LoadedSnapshot)> {
        let (certified, set) = (self.certified(), self.set.clone());
        let report = write_snapshot(store, &self.tree, certified, set, CHUNK_BYTES_MAX, previous)?;
        let manifest: Arc<_> = store.read_manifest(&report.manifest)?;
        let tree = self.tree.clone();
        Ok((report, LoadedSnapshot { manifest, tree }))
    }
}

/// Prints a result, and appends it to the file in `TINTYPE_BENCH_OUT`.
fn report(entries: u64, case: &str, figures: &[(&str, f64)]) -> Result {
    let mut line = format!("{{\"bench\":\"store\",\"entries\":{entries},\"case\":\"{case}\"");
    for (name, figure) in figures {
        line.push_str(&format!(",\"{name}\":{figure:.3}"));
    }
    line.push('}');
    println!("{line}");
    if let Ok(path) = std::env::var("TINTYPE_BENCH_OUT") {
        let mut file = File::options().create(true).append(true).open(path)?;
        writeln!(file, "{line}")?;
    }
    Ok(())
}

/// Measures the seconds to write `bytes` bytes to one file and sync it.
fn plain_write(dir: &Path, bytes: u64) -> Result<f64> {
    let block = vec![7; 1 << 20];
    let started = Instant::now();
    let mut file = File::create(dir.join("plain"))?;
    let mut left = bytes;
    while left > 0 {
        let now = left.min(block.len() as u64);
        file.write_all(&block[..usize::try_from(now)?])?;
        left -= now;
    }
    file.sync_all()?;
    Ok(started.elapsed().as_secs_f64())
}

/// Measures the seconds to read all chunks and hash their bytes once.
fn plain_read(dir: &Path) -> Result<f64> {
    let started = Instant::now();
    for file in std::fs::read_dir(dir.join("chunks"))? {
        let mut bytes = Vec::new();
        File::open(file?.path())?.read_to_end(&mut bytes)?;
        std::hint::black_box(Sha256::digest(&bytes));
    }
    Ok(started.elapsed().as_secs_f64())
}

fn measure_size(entries: u64) -> Result {
    let mut state = State::of(entries)?;
    let dir = tempfile::tempdir()?;
    let store = Store::open(dir.path())?;
    let count = entries as f64;

    let started = Instant::now();
    let (first, snapshot) = state.write(&store, None)?;
    let seconds = started.elapsed().as_secs_f64();
    report(
        entries,
        "first snapshot",
        &[
            ("seconds", seconds),
            ("entries_per_second", count / seconds),
            ("state_bytes", first.bytes as f64),
            ("written_bytes", first.new_bytes as f64),
            ("limit_seconds", plain_write(dir.path(), first.new_bytes)?),
        ],
    )?;

    let started = Instant::now();
    let loaded = store.load(&snapshot.manifest)?;
    let seconds = started.elapsed().as_secs_f64();
    assert_eq!(loaded.root(), state.tree.root(), "the same state");
    drop(loaded);
    report(
        entries,
        "load",
        &[
            ("seconds", seconds),
            ("entries_per_second", count / seconds),
            ("limit_seconds", plain_read(dir.path())?),
        ],
    )?;

    let changed = state.change()?;
    let started = Instant::now();
    let (second, _) = state.write(&store, Some(&snapshot))?;
    let seconds = started.elapsed().as_secs_f64();
    let manifest_bytes = store.read_manifest(&second.manifest)?.encode().len() as u64;
    let all = second.new_bytes + manifest_bytes;
    report(
        entries,
        "1% changed",
        &[
            ("seconds", seconds),
            ("changed_bytes", changed as f64),
            ("written_bytes", all as f64),
            ("times_changed", all as f64 / changed as f64),
            ("chunks_touched", second.new_chunks as f64),
            ("chunks", second.chunks as f64),
            ("limit_seconds", plain_write(dir.path(), all)?),
        ],
    )?;
    if entries <= SEQUENCE_ENTRIES_MAX {
        measure_sequence(&mut state)?;
    }
    Ok(())
}

/// Writes a hundred snapshots in sequence.
fn measure_sequence(state: &mut State) -> Result {
    let dir = tempfile::tempdir()?;
    let store = Store::open(dir.path())?;
    let (first, mut last) = state.write(&store, None)?;
    let (mut written, mut changed, mut most, mut seconds) = (0, 0, 0, 0.0);
    for _ in 1..SEQUENCE_LENGTH {
        changed += state.change()?;
        let started = Instant::now();
        let (report, snapshot) = state.write(&store, Some(&last))?;
        store.retain(KEEP, &BTreeSet::new())?;
        seconds += started.elapsed().as_secs_f64();
        written += report.new_bytes;
        most = store.stored_bytes().max(most);
        last = snapshot;
    }
    let started = Instant::now();
    let loaded = store.load(&last.manifest)?;
    let load_seconds = started.elapsed().as_secs_f64();
    assert_eq!(loaded.root(), state.tree.root(), "the same state");
    let size = first.bytes as f64;
    report(
        state.keys.len() as u64,
        "100 snapshots, 1% changed each",
        &[
            ("seconds_each", seconds / SEQUENCE_LENGTH as f64),
            ("times_changed", written as f64 / changed as f64),
            ("disk_times_state", most as f64 / size),
            ("load_seconds", load_seconds),
        ],
    )
}

fn main() -> Result {
    let sizes = std::env::var("SIZES").unwrap_or_else(|_| "10000,100000,1000000".into());
    for size in sizes.split(',') {
        measure_size(size.trim().parse()?)?;
    }
    Ok(())
}
