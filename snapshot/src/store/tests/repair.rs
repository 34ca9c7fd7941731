//! A repair restores a snapshot from memory, whatever interrupts it.

use super::{crashes::cut_after, *};
use crate::manifest::LoadedSnapshot;
use ledger::store::disk::fault::{crash_at, full_at};

fn written(store: &Store) -> LoadedSnapshot {
    let tree = tree(300, 1);
    write(store, &tree, 7);
    let manifest = store.manifests().remove(0);
    LoadedSnapshot { manifest, tree }
}

fn first_chunk(store: &Store, snapshot: &LoadedSnapshot) -> PathBuf {
    store.chunk_path(&ChunkId(snapshot.manifest.chunks()[0].hash))
}

#[test]
fn an_interrupted_repair_loses_no_other_chunk_and_can_be_repeated() {
    for fault in [crash_at, full_at] {
        for step in 0.. {
            let (dir, store) = open();
            let snapshot = written(&store);
            fs::remove_file(first_chunk(&store, &snapshot)).unwrap();
            let (result, is_enough) = cut_after(fault, step, || store.repair(&snapshot));
            let store = Store::open(dir.path()).unwrap();
            assert!(store.chunk_ids().len() + 1 >= snapshot.manifest.chunks().len());
            if is_enough {
                result.unwrap();
            } else {
                store.repair(&snapshot).unwrap();
            }
            assert_eq!((heights(&store), files(&dir, INCOMPLETE)), (vec![7], 0));
            store.load(&snapshot.manifest).unwrap();
            if is_enough {
                assert!(step > 2, "only {step} changes");
                break;
            }
        }
    }
}

#[test]
fn a_snapshot_is_complete_again_when_its_file_is_back() {
    let (dir, store) = open();
    let snapshot = written(&store);
    let (chunk, away) = (first_chunk(&store, &snapshot), dir.path().join("away"));
    fs::rename(&chunk, &away).unwrap();
    assert!(Store::open(dir.path()).unwrap().manifests().is_empty());
    fs::rename(&away, &chunk).unwrap();
    let store = Store::open(dir.path()).unwrap();
    assert_eq!(heights(&store), [7]);
    store.load(&snapshot.manifest).unwrap();
}
