//! Only changes are written. Chains of patches are read, kept, served, shortened and removed like whole chunks.

use crate::{
    chunk::{self, patch},
    fixtures::{Random, certified, set},
    manifest::LoadedSnapshot,
    store::{patches::PatchFile, *},
};
use ledger::state::tree::{Change, Op, Tree};
use std::fs;
use tempfile::TempDir;

/// Chunks of many entries, so that one changed entry is a small part.
const CUT: u64 = 16 << 10;

/// A state whose records change at random.
struct ChangingState {
    tree: Tree,
    random: Random,
    changed_bytes: u64,
}

impl ChangingState {
    fn new(entries: usize) -> Self {
        Self {
            tree: crate::fixtures::tree(entries, 1),
            random: Random::new(7),
            changed_bytes: 0,
        }
    }

    /// Changes `count` random entries to values of the same length.
    fn change(&mut self, count: usize) {
        let entries: Vec<_> = self.tree.iter().collect();
        let mut changed = Vec::new();
        for _ in 0..count {
            let entry = entries[self.random.below(entries.len() as u64) as usize];
            let value: Vec<u8> = entry
                .value
                .iter()
                .map(|_| self.random.next() as u8)
                .collect();
            changed.push((entry.place, entry.key.to_vec(), value));
        }
        let changes: Vec<Change<'_>> = changed
            .iter()
            .map(|(place, key, value)| Change {
                place: *place,
                op: Op::Put { key, value },
            })
            .collect();
        let bytes = changed
            .iter()
            .map(|(_, key, value)| key.len() + value.len());
        self.changed_bytes = bytes.sum::<usize>() as u64;
        self.tree.apply(&changes).unwrap();
    }
}

fn open() -> (TempDir, Store) {
    let dir = tempfile::tempdir().unwrap();
    let store = Store::open(dir.path()).unwrap();
    (dir, store)
}

/// Writes a snapshot on top of the previous one, and returns it.
fn write(
    store: &Store,
    tree: &Tree,
    height: u64,
    before: Option<&LoadedSnapshot>,
) -> (LoadedSnapshot, SnapshotReport) {
    let report = write_snapshot(store, tree, certified(tree, height), set(), CUT, before).unwrap();
    let manifest = store.read_manifest(&report.manifest).unwrap();
    let tree = tree.clone();
    (LoadedSnapshot { manifest, tree }, report)
}

fn disk_bytes(dir: &TempDir) -> u64 {
    let of = |folder: &str| {
        let files = fs::read_dir(dir.path().join(folder)).unwrap();
        files
            .map(|f| f.unwrap().metadata().unwrap().len())
            .sum::<u64>()
    };
    of("chunks") + of("patches")
}

#[test]
fn only_changes_are_written_and_the_whole_state_is_loaded() {
    let (dir, store) = open();
    let mut state = ChangingState::new(20_000);
    let (first, report) = write(&store, &state.tree, 1, None);
    state.change(200);
    let (second, after) = write(&store, &state.tree, 2, Some(&first));
    assert!(
        after.new_chunks > report.chunks / 2,
        "changes are spread over most chunks"
    );
    assert!(
        after.new_bytes < 4 * state.changed_bytes,
        "{} bytes for {} changed",
        after.new_bytes,
        state.changed_bytes
    );
    assert_eq!(store.new_bytes(&second.manifest), after.new_bytes);
    let store = Store::open(dir.path()).unwrap();
    for snapshot in [first, second] {
        let loaded = store.load(&snapshot.manifest).unwrap();
        assert!(loaded.iter().eq(snapshot.tree.iter()));
        let seen = Inspector::new(dir.path()).load(&snapshot.manifest).unwrap();
        assert_eq!(seen.root(), snapshot.tree.root());
    }
    assert_eq!(store.take_damage_reports(), Vec::<String>::new());
}

/// The state grows and shrinks, so that chunks are split and merged.
#[test]
fn a_state_that_grows_and_shrinks_is_loaded_as_it_was() {
    let (dir, store) = open();
    let mut before = None;
    for (height, count) in (1..).zip([300, 310, 900, 2_000, 2_010, 700, 1, 0, 40]) {
        let tree = crate::fixtures::tree(count, height);
        let (snapshot, _) = write(&store, &tree, height, before.as_ref());
        before = Some(snapshot);
    }
    let store = Store::open(dir.path()).unwrap();
    assert_eq!(store.manifests().len(), 9);
    for manifest in store.manifests() {
        assert_eq!(store.load(&manifest).unwrap().root(), manifest.root());
    }
}

/// The size on disk of everything that must be read to load a snapshot, in bytes.
fn bytes_to_load(store: &Store, manifest: &Manifest) -> u64 {
    let index = store.index();
    let bytes = |id| {
        let chain = index.locations.chain(&id).unwrap();
        let patches = chain.patches.iter().map(|(_, patch)| patch.stored_bytes());
        chain.whole_bytes + patches.sum::<u64>()
    };
    manifest.chunk_ids().map(bytes).sum()
}

#[test]
fn a_hundred_snapshots_of_a_busy_state_take_less_than_twice_the_state() {
    let (dir, store) = open();
    let mut state = ChangingState::new(5_000);
    let (mut last, first) = write(&store, &state.tree, 1, None);
    let (mut written, mut changed) = (0, 0);
    for height in 2..=100 {
        state.change(100);
        let (snapshot, report) = write(&store, &state.tree, height, Some(&last));
        store.retain(2, &BTreeSet::new()).unwrap();
        written += report.new_bytes;
        changed += state.changed_bytes;
        let read = bytes_to_load(&store, &snapshot.manifest);
        assert!(
            read <= first.new_bytes * 3 / 2,
            "height {height}: {read} bytes to load"
        );
        let on_disk = disk_bytes(&dir);
        assert!(
            on_disk <= 2 * first.bytes,
            "height {height}: {on_disk} bytes on disk"
        );
        assert_eq!(on_disk, store.stored_bytes());
        last = snapshot;
    }
    assert!(
        written < 4 * changed,
        "{written} bytes written for {changed} changed"
    );
    let store = Store::open(dir.path()).unwrap();
    assert_eq!(
        store.load(&last.manifest).unwrap().root(),
        state.tree.root()
    );
    assert_eq!(disk_bytes(&dir), store.stored_bytes());
}

#[test]
fn the_base_of_a_chain_is_kept_as_long_as_the_chain() {
    let (dir, store) = open();
    let mut state = ChangingState::new(2_000);
    let (first, _) = write(&store, &state.tree, 1, None);
    state.change(20);
    let (second, _) = write(&store, &state.tree, 2, Some(&first));
    store.retain(1, &BTreeSet::new()).unwrap();
    assert_eq!(store.manifests().len(), 1);
    let mut chunks = second.manifest.chunk_ids();
    assert!(chunks.any(|id| !first.manifest.chunk_ids().any(|old| old == id)));
    assert_eq!(
        store.load(&second.manifest).unwrap().root(),
        state.tree.root()
    );
    // A state that shares nothing with the old ones. All old chunks are removed.
    let other = crate::fixtures::tree_of(&[vec![5; 9]]);
    write(&store, &other, 3, None);
    store.retain(1, &BTreeSet::new()).unwrap();
    assert_eq!(fs::read_dir(dir.path().join("patches")).unwrap().count(), 0);
    assert_eq!(fs::read_dir(dir.path().join("chunks")).unwrap().count(), 1);
}

/// Changes each byte of a patch file in turn. The snapshot that needs it cannot be loaded and is no longer offered, the
/// other one is unaffected, and writing the snapshot again repairs the damage.
#[test]
fn a_changed_byte_in_a_patch_file_is_detected() {
    let (dir, store) = open();
    let mut state = ChangingState::new(60);
    let (first, _) = write(&store, &state.tree, 1, None);
    state.change(1);
    let (second, _) = write(&store, &state.tree, 2, Some(&first));
    drop(store);
    let path = dir
        .path()
        .join("patches")
        .join(second.manifest.id().to_string());
    let good = fs::read(&path).unwrap();
    let manifest_path = dir
        .path()
        .join("manifests")
        .join(second.manifest.id().to_string());
    let manifest_bytes = fs::read(&manifest_path).unwrap();
    for at in 0..good.len() {
        let mut bad = good.clone();
        bad[at] ^= 0x40;
        fs::write(&path, &bad).unwrap();
        fs::write(&manifest_path, &manifest_bytes).unwrap();
        let store = Store::open(dir.path()).unwrap();
        let loaded = store.load(&second.manifest);
        assert!(loaded.is_err(), "byte {at}");
        assert!(!store.take_damage_reports().is_empty(), "byte {at}");
        let heights: Vec<u64> = store.manifests().iter().map(|m| m.height().0).collect();
        assert_eq!(heights, [1], "byte {at}");
        if at % 32 == 0 {
            write(&store, &second.tree, 2, Some(&first));
            let store = Store::open(dir.path()).unwrap();
            for snapshot in [&first, &second] {
                let loaded = store.load(&snapshot.manifest).unwrap();
                assert_eq!(loaded.root(), snapshot.tree.root(), "byte {at}");
            }
        }
    }
}

#[test]
fn an_unfinished_patch_at_the_end_is_removed() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("file");
    let name = ManifestId::default();
    let mut state = ChangingState::new(50);
    let old = state.tree.clone();
    state.change(3);
    let (old, new) = (
        old.top().unwrap().clone(),
        state.tree.top().unwrap().clone(),
    );
    let base = ChunkId(old.hash());
    let bytes = patch::encode(base, &old, &new, chunk::BYTES_MAX)
        .unwrap()
        .unwrap();
    let file = PatchFile::create(&path, name).unwrap();
    let id = ChunkId(new.hash());
    let first = file.append(id, base, &bytes).unwrap();
    file.append(base, id, &bytes).unwrap();
    let full = fs::read(&path).unwrap();
    for len in 0..full.len() {
        fs::write(&path, &full[..len]).unwrap();
        let (file, records) = PatchFile::open(&path, name, true).unwrap();
        let whole = usize::from(len as u64 >= first.stored_bytes());
        assert_eq!(records.len(), whole, "{len} bytes");
        assert_eq!(fs::metadata(&path).unwrap().len(), file.len());
        let record = file.append(id, base, &bytes).unwrap();
        assert!(matches!(file.read(&record).unwrap(), Content::Intact(read) if read == bytes));
        let (_, records) = PatchFile::open(&path, name, false).unwrap();
        assert_eq!(records.len(), whole + 1, "{len} bytes");
    }
}

#[test]
fn a_peer_gets_a_patch_on_a_chunk_that_it_has_or_the_whole_chunk() {
    let (_dir, store) = open();
    let mut state = ChangingState::new(2_000);
    let (first, _) = write(&store, &state.tree, 1, None);
    let mut last = first.clone();
    for height in 2..=4 {
        state.change(20);
        last = write(&store, &state.tree, height, Some(&last)).0;
    }
    // Written without the previous snapshot, so no chunk is stored as a patch.
    state.change(20);
    let (unrelated, _) = write(&store, &state.tree, 5, None);
    let (mut patches, mut patch_bytes, mut whole_bytes) = (0, 0, 0);
    for new in [&last, &unrelated] {
        for chunk in new.manifest.chunks() {
            let whole = store.chunk_for_peer(&new.manifest, chunk, None).unwrap();
            assert!(new.manifest.verify_chunk(chunk, &whole).is_ok());
            let unknown_id = Some(ChunkId(ledger::hash::Hash([3; 32])));
            let same = store
                .chunk_for_peer(&new.manifest, chunk, unknown_id)
                .unwrap();
            assert_eq!(same, whole, "a peer without the base gets the whole chunk");
            let (base, old) = first.base_of(&chunk.prefix).unwrap();
            let bytes = store
                .chunk_for_peer(&new.manifest, chunk, Some(base))
                .unwrap();
            if base != ChunkId(chunk.hash) {
                assert_eq!(patch::base_of(&bytes), Some(base));
                let verified = new.manifest.verify_patch(chunk, &old, &bytes).unwrap();
                assert_eq!(verified.id(), ChunkId(chunk.hash));
                patches += 1;
                patch_bytes += bytes.len();
                whole_bytes += whole.len();
            }
        }
    }
    assert!(patches > 10, "{patches}");
    assert!(
        patch_bytes < whole_bytes / 4,
        "{patch_bytes} of {whole_bytes}"
    );
    assert_eq!(store.take_damage_reports(), Vec::<String>::new());
}

/// The power fails before the manifest is stored. The leftover chunks and patches are not used.
#[test]
fn chunks_that_were_not_synced_before_a_power_failure_are_not_used() {
    let (dir, store) = open();
    let mut state = ChangingState::new(2_000);
    let (first, _) = write(&store, &state.tree, 1, None);
    state.change(20);
    let power = ledger::store::disk::fault::prepare_power_failure();
    let new = state.tree.split_by_size(CUT);
    let manifest = crate::fixtures::manifest(&state.tree, 2);
    for subtree in &new {
        let bytes = match first.base_of(&subtree.prefix()) {
            Some((base, old)) => patch::encode(base, &old, subtree, chunk::BYTES_MAX)
                .unwrap()
                .unwrap(),
            None => chunk::encode(subtree).unwrap(),
        };
        store.put_chunk(manifest.id(), subtree, &bytes).unwrap();
    }
    power.fail();
    drop(store);
    let store = Store::open(dir.path()).unwrap();
    let (second, _) = write(&store, &state.tree, 2, Some(&first));
    for snapshot in [first, second] {
        assert_eq!(
            store.load(&snapshot.manifest).unwrap().root(),
            snapshot.tree.root()
        );
    }
    assert_eq!(store.take_damage_reports(), Vec::<String>::new());
}

/// A store with chains of patches, and its last snapshot.
fn used_store() -> (TempDir, Store, LoadedSnapshot) {
    let (dir, store) = open();
    let mut state = ChangingState::new(2_000);
    let (mut last, _) = write(&store, &state.tree, 1, None);
    for height in 2..=4 {
        state.change(20);
        last = write(&store, &state.tree, height, Some(&last)).0;
    }
    (dir, store, last)
}

#[test]
fn chunks_pass_from_store_to_store_as_they_are_stored() {
    let (mut _dir, mut from, LoadedSnapshot { manifest, .. }) = used_store();
    for _ in 0..2 {
        let ((dir, to), mut pairs) = (open(), 0);
        to.set_sync_target(&manifest).unwrap();
        for chunk in manifest.chunks() {
            let bytes = from.stored_chunk_for_peer(&manifest, chunk, None).unwrap();
            let parts = chunk::pair::split(&bytes).inspect(|_| pairs += 1);
            let verified = parts.map(|parts| chunk::pair::verify(parts, chunk, chunk.totals.bytes));
            let verified = verified
                .unwrap_or_else(|| chunk::verify(&bytes, chunk))
                .unwrap();
            let for_older_peer = from.chunk_for_peer(&manifest, chunk, None).unwrap();
            assert_eq!(for_older_peer, chunk::encode(verified.subtree()).unwrap());
            to.put_chunk(manifest.id(), verified.subtree(), &bytes)
                .unwrap();
            to.sweep().unwrap();
        }
        assert!(pairs > manifest.chunks().len() / 2, "{pairs}");
        to.put_manifest(&manifest).unwrap();
        from = Store::open(dir.path()).unwrap();
        assert_eq!(from.load(&manifest).unwrap().root(), manifest.root());
        _dir = dir;
    }
}

#[test]
fn a_pair_with_a_false_base_is_refused_even_if_it_gives_the_chunk() {
    let mut state = ChangingState::new(100);
    let old = state.tree.top().unwrap().clone();
    state.change(3);
    let (new, large) = (state.tree.top().unwrap(), crate::fixtures::tree(150, 1));
    let verify = |base: &ledger::state::tree::Subtree, id| {
        let changes = patch::encode(ChunkId(id), base, new, u64::MAX)
            .unwrap()
            .unwrap();
        chunk::pair::verify(
            (&chunk::encode(base).unwrap(), &changes),
            &new.part(),
            new.totals().bytes,
        )
    };
    assert!(verify(&old, old.hash()).is_ok());
    assert!(matches!(
        verify(&old, new.hash()),
        Err(chunk::ChunkError::WrongBase { .. })
    ));
    let large = large.top().unwrap();
    assert!(matches!(
        verify(large, large.hash()),
        Err(chunk::ChunkError::DeclaredLength { .. })
    ));
}

#[test]
fn the_halves_of_a_split_chunk_are_sent_without_their_base() {
    let (_dir, store) = open();
    let (mut last, mut halves) = (write(&store, &crate::fixtures::tree(400, 1), 1, None).0, 0);
    for height in 2..=12 {
        let tree = crate::fixtures::tree(400 + 20 * height as usize, 1);
        last = write(&store, &tree, height, Some(&last)).0;
        for chunk in last.manifest.chunks() {
            let chain = store.index().locations.chain(&ChunkId(chunk.hash)).unwrap();
            let bytes = store
                .stored_chunk_for_peer(&last.manifest, chunk, None)
                .unwrap();
            match chunk::pair::split(&bytes) {
                Some(parts) => chunk::pair::verify(parts, chunk, chunk.totals.bytes),
                None => chunk::verify(&bytes, chunk).inspect(|_| halves += chain.patches.len()),
            }
            .unwrap();
        }
    }
    assert!(halves > 0);
}
