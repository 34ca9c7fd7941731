//! When a folder's files are read.

use super::*;
use ledger::test_chain::{genesis, key};
use node::config::write_key;
use std::fs;

#[test]
fn clones_share_the_names_until_a_reload() {
    let folder = tempfile::tempdir().unwrap();
    let home = Home::at(folder.path());
    let (clone, keys) = (home.clone(), home.files().keys_dir());
    fs::create_dir(&keys).unwrap();
    write_key(&keys.join("erin"), &key(1)).unwrap();
    let names = |home: &Home| Vec::from_iter(home.address_book().addresses().unwrap().clone());
    assert_eq!(names(&home), [("erin".to_owned(), key(1).address())]);

    fs::rename(keys.join("erin"), keys.join("fred")).unwrap();
    assert_eq!(names(&clone), [("erin".to_owned(), key(1).address())]);
    home.reload();
    assert_eq!(names(&clone), [("fred".to_owned(), key(1).address())]);
}

#[test]
fn the_genesis_is_read_again_only_if_it_has_changed() {
    let folder = tempfile::tempdir().unwrap();
    let home = Home::at(folder.path());
    let file = home.files().genesis_file();
    assert_eq!(home.chain_id(), Ok(None));

    for name in ["first", "the-second"] {
        let genesis = genesis(name, &[key(1)], Vec::new());
        fs::write(&file, genesis.to_json()).unwrap();
        assert_eq!(home.chain_id(), Ok(Some(genesis.chain_id())));
        let loaded = home.load_genesis().unwrap();
        assert!(Arc::ptr_eq(&loaded, &home.load_genesis().unwrap()));
    }
    fs::write(&file, "{").unwrap();
    assert!(home.genesis_if_any().is_err());
    fs::remove_file(&file).unwrap();
    assert_eq!(home.genesis_if_any(), Ok(None));
    assert!(home.genesis().is_err());
}
