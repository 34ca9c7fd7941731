//! Tests the scratch file, and that it outlasts a process.

use super::*;
use crate::{
    hash::StateRoot,
    scratch_folder::{ScratchFolder, file_of},
    state::tree::{Change, Op, Place, StateMemory, Tree},
    store::{disk::fault, frames},
};
use proptest::{collection::vec, prelude::*};
use sha2::{Digest, Sha256};
use std::{
    collections::BTreeSet,
    panic::{AssertUnwindSafe, catch_unwind},
};

fn scratch(dir: &Path) -> ScratchFile {
    ScratchFile::new(dir, |error| panic!("{}: {error}", error.code()))
}

proptest! {
    #[test]
    fn pieces_never_overlap_and_all_space_returns(
        steps in vec((1..40_000_usize, any::<Option<prop::sample::Index>>()), 1..60),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let (file, mut kept) = (scratch(dir.path()), Vec::new());
        for ((len, freed), fill) in steps.into_iter().zip(0..) {
            kept.push((file.write(vec![fill; len]), vec![fill; len]));
            if let Some(freed) = freed {
                file.free(kept.swap_remove(freed.index(kept.len())).0);
            }
        }
        prop_assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
        for (extent, bytes) in kept {
            prop_assert!(file.read(extent) == bytes);
            file.free(extent);
        }
        prop_assert_eq!(&*file.space(), &FreeSpace::default());
    }
}

#[test]
#[should_panic(expected = "it is damaged")]
fn a_changed_byte_is_never_returned() {
    let dir = tempfile::tempdir().unwrap();
    let file = scratch(dir.path());
    let extent = file.write(vec![7; 5000]);
    file.file().write_all_at(&[8], 4999).unwrap();
    file.read(extent);
}

/// `/dev/null` takes writes, but refuses a sync.
#[test]
#[cfg(target_os = "linux")]
fn only_a_paced_thread_waits_for_the_disk() {
    let file = scratch(Path::new("folder"));
    let null = File::options().write(true).open("/dev/null").unwrap();
    file.file.set(null).unwrap();
    file.pace(2 * PACED_BYTES).unwrap();
    pace_this_thread();
    file.write(vec![7]);
    file.pace(PACED_BYTES - 2 * PAGE_BYTES).unwrap();
    file.pace(PAGE_BYTES).unwrap_err();
    file.pace(PAGE_BYTES).unwrap();
}

#[test]
#[should_panic(expected = "disk_full: cannot write the state's scratch file")]
#[cfg(target_os = "linux")]
fn a_full_disk_is_named() {
    let file = scratch(Path::new("folder"));
    let full = File::options().write(true).open("/dev/full").unwrap();
    file.file.set(full).unwrap();
    file.write(vec![7]);
}

/// A process whose budget holds no state, and that looks for the one with this root.
fn start(dir: &Path, root: Option<StateRoot>) -> (StateMemory, ScratchFolder) {
    let memory = StateMemory::new(1 << 20, Box::new(scratch(Path::new("unused"))));
    let folder = ScratchFolder::open(dir, &memory, root).unwrap().unwrap();
    (memory, folder)
}

/// Sets the entries with these numbers to `len` bytes, or removes them if that is 0.
fn changed(tree: &Tree, numbers: impl IntoIterator<Item = u16>, len: usize) -> Tree {
    let places = numbers
        .into_iter()
        .map(|n| Place(Sha256::digest(n.to_be_bytes()).into()));
    let (key, value) = (&[][..], &vec![7; len][..]);
    let op = if len == 0 {
        Op::Remove
    } else {
        Op::Put { key, value }
    };
    let batch = BTreeSet::from_iter(places)
        .into_iter()
        .map(|place| Change { place, op });
    let mut tree = tree.clone();
    tree.apply(&Vec::from_iter(batch)).unwrap();
    tree
}

/// It has several lists.
fn large() -> Tree {
    changed(&Tree::default(), 0..1000, 10_000)
}

fn saved_in(dir: &Path) -> StateRoot {
    let tree = large();
    start(dir, None).1.save(&tree).unwrap();
    tree.root()
}

fn assert_same(saved: &Tree, expected: &Tree) {
    assert_eq!(saved.root(), expected.root());
    assert!(saved.view().iter().eq(expected.iter()));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    fn after_any_crash_the_state_of_the_last_snapshot_is_there(
        runs in vec((vec((vec(0..1200_u16, 1..200), 0..3_usize), 1..4), 0..20_u64), 1..4),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let (mut root, mut expected) = (saved_in(dir.path()), large());
        for (batches, operations) in runs {
            let (memory, folder) = start(dir.path(), Some(root));
            let (mut tree, mut whole) = (folder.tree(root).unwrap(), expected.clone());
            prop_assert_eq!((memory.usage().reads, memory.usage().writes), (0, 0));
            assert_same(&tree, &expected);
            let _crash = fault::crash_at(operations);
            for (numbers, len) in batches {
                tree = changed(&tree, numbers.clone(), len * 20_000);
                whole = changed(&whole, numbers, len * 20_000);
                if folder.save(&tree).is_ok() {
                    (root, expected) = (whole.root(), whole.clone());
                }
                let _ = folder.keep_only(Some(root));
            }
        }
        let (memory, folder) = start(dir.path(), Some(root));
        assert_same(&folder.tree(root).unwrap(), &expected);
        folder.keep_only(None).unwrap();
        prop_assert_eq!(disk::names(dir.path()).unwrap(), [folder::PIECES]);
        prop_assert_eq!(&*file_of(&memory).unwrap().space(), &FreeSpace::default());
    }
}

#[test]
fn saving_a_small_change_writes_one_piece_and_one_list() {
    let dir = tempfile::tempdir().unwrap();
    let root = saved_in(dir.path());
    let (memory, folder) = start(dir.path(), Some(root));
    let tree = changed(&folder.tree(root).unwrap(), [5], 10_001);
    folder.save(&tree).unwrap();
    let [old, new] = [root, tree.root()].map(|root| {
        let mut index = File::open(dir.path().join(root.to_string())).unwrap();
        frames::read::<(u32, Vec<Extent>)>(&mut index).unwrap().1
    });
    assert!(old.len() > 1);
    assert_eq!(new.iter().filter(|list| !old.contains(list)).count(), 1);
    assert_eq!(memory.usage().writes, 1);
}

#[test]
fn only_the_file_of_a_node_is_synced_in_the_background() {
    let dir = tempfile::tempdir().unwrap();
    let ((memory, _), unnamed) = (start(dir.path(), None), scratch(dir.path()));
    let files = [file_of(&memory).unwrap(), &unnamed];
    let write_half = || {
        files.map(|file| {
            file.write(vec![7; usize::try_from(PACED_BYTES / 2).unwrap()]);
            file.syncer.get().is_some()
        })
    };
    assert_eq!(
        [write_half(), write_half()],
        [[false, false], [true, false]]
    );
}

#[test]
fn no_index_names_pieces_that_are_not_durable() {
    let dir = tempfile::tempdir().unwrap();
    let (_, folder) = start(dir.path(), None);
    let _fault = fault::fail(disk::Op::Sync, 0, 5);
    let error = folder.save(&large()).unwrap_err().to_string();
    assert!(error.contains(folder::PIECES), "{error}");
    assert_eq!(disk::names(dir.path()).unwrap(), [folder::PIECES]);
}

#[test]
fn a_state_whose_saving_has_failed_is_saved_by_the_next_attempt() {
    let dir = tempfile::tempdir().unwrap();
    let tree = large();
    {
        let (_, folder) = start(dir.path(), None);
        let _fault = fault::fail(disk::Op::Sync, 0, 5);
        folder.save(&tree).unwrap_err();
        folder.save(&tree).unwrap();
    }
    let saved = start(dir.path(), Some(tree.root())).1.tree(tree.root());
    assert_same(&saved.unwrap(), &tree);
}

#[test]
fn a_start_removes_what_it_cannot_use_and_no_file_of_others() {
    fn write_index(index: &Path, version: u32, change: impl Fn(&mut Vec<Extent>)) {
        let (_, mut lists): (u32, _) = frames::read(&mut File::open(index).unwrap()).unwrap();
        change(&mut lists);
        frames::write(&mut File::create(index).unwrap(), &(version, lists)).unwrap();
    }
    let changes: [fn(&Path, &File); 6] = [
        |index, _| fs::remove_file(index).unwrap(),
        |index, _| fs::write(index, "damaged").unwrap(),
        |index, _| write_index(index, folder::VERSION + 1, |_| ()),
        |index, _| write_index(index, folder::VERSION, |lists| lists.truncate(1)),
        |_, pieces| {
            pieces
                .set_len(pieces.metadata().unwrap().len() - 1)
                .unwrap()
        },
        |_, pieces| pieces.lock().unwrap(),
    ];
    for change in changes {
        let dir = tempfile::tempdir().unwrap();
        let (root, path) = (saved_in(dir.path()), |name: &str| dir.path().join(name));
        let pieces = File::options()
            .write(true)
            .open(path(folder::PIECES))
            .unwrap();
        fs::write(path("notes"), "").unwrap();
        change(&path(&root.to_string()), &pieces);
        assert!(start(dir.path(), Some(root)).1.tree(root).is_none());
        assert_eq!(disk::names(dir.path()).unwrap(), ["notes"]);
    }
}

fn flip(dir: &Path, bits: [u8; 5]) {
    let pieces = File::options().write(true).open(dir.join(folder::PIECES));
    let bytes = bits.map(|bits| 7 ^ bits);
    pieces.unwrap().write_all_at(&bytes, 5000).unwrap();
}

/// These keep the checksum, like bytes that were wrong before they were written.
const UNNOTICED_BITS: [u8; 5] = [0x41, 0x06, 0x71, 0xdb, 0x01];

#[test]
#[should_panic(expected = "their hash")]
fn each_piece_of_an_earlier_run_is_verified_before_an_entry_of_it_is_used() {
    let dir = tempfile::tempdir().unwrap();
    let root = saved_in(dir.path());
    // The damage is in the first piece, which is read last.
    flip(dir.path(), UNNOTICED_BITS);
    let tree = start(dir.path(), Some(root)).1.tree(root).unwrap();
    let places = Vec::from_iter(large().iter().map(|entry| entry.place));
    assert!(places.iter().rev().all(|place| tree.contains(place)));
}

#[test]
fn a_damaged_piece_ends_only_one_run() {
    for flipped in [[1, 0, 0, 0, 0], UNNOTICED_BITS] {
        let dir = tempfile::tempdir().unwrap();
        let root = saved_in(dir.path());
        flip(dir.path(), flipped);
        let tree = start(dir.path(), Some(root)).1.tree(root).unwrap();
        let failure = catch_unwind(AssertUnwindSafe(move || tree.view().iter().count()));
        let message: Box<String> = failure.unwrap_err().downcast().unwrap();
        assert_eq!(message.contains("their hash"), flipped[1] != 0, "{message}");
        assert!(start(dir.path(), Some(root)).1.tree(root).is_none());
    }
}

#[test]
fn the_bytes_change_only_with_the_version() {
    let dir = tempfile::tempdir().unwrap();
    let tree = changed(&changed(&large(), 0..900, 30), [1], 50_000);
    start(dir.path(), None).1.save(&tree).unwrap();
    let checksum = |name: String| crc32fast::hash(&fs::read(dir.path().join(name)).unwrap());
    let found = [tree.root().to_string(), folder::PIECES.into()].map(checksum);
    assert_eq!(
        (folder::VERSION, found),
        (1, [2_576_496_634, 1_922_361_698])
    );
}

#[test]
fn a_file_is_cold_until_the_systems_cache_has_served_many_reads_in_a_row() {
    let dir = tempfile::tempdir().unwrap();
    let file = scratch(dir.path());
    let extent = file.write(vec![7; 100]);
    for _ in 0..WARM_READS_MIN {
        assert!(file.is_cold());
        assert_eq!(file.read(extent), [7; 100]);
    }
    // Not every file system says what it has cached.
    assert_eq!(file.is_cold(), read_cached(file.file(), extent).is_none());
}

#[test]
fn a_saved_state_has_the_changes_that_were_only_in_memory() {
    let dir = tempfile::tempdir().unwrap();
    let root = saved_in(dir.path());
    let change = |tree: &Tree| changed(&changed(tree, [3, 500], 10), [3, 900], 20);
    let expected = change(&large());
    {
        let (memory, folder) = start(dir.path(), Some(root));
        let tree = change(&folder.tree(root).unwrap());
        assert!(memory.usage().writes < 3, "each changed piece is written");
        folder.save(&tree).unwrap();
    }
    let saved = start(dir.path(), Some(expected.root()))
        .1
        .tree(expected.root());
    assert_same(&saved.unwrap(), &expected);
}
