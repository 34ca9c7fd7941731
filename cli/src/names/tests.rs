//! What names, addresses and keys resolve to in a folder with a client key and a node.

use super::{typed::TypedIdentities, *};
use ledger::test_chain::key;
use node::config::{Config, write_key};
use std::fs;

/// Key 1 is the client `erin`, and key 2 the node `node4`.
fn folder() -> (tempfile::TempDir, Names) {
    let folder = tempfile::tempdir().unwrap();
    let names = Names::of(&Home::at(folder.path()));
    fs::create_dir(folder.path().join("keys")).unwrap();
    write_key(&names.key_file("erin").unwrap(), &key(1)).unwrap();
    let node = names.dir().files().node_dir("node4");
    fs::create_dir(node.path()).unwrap();
    node.write_config(&Config::named("node4")).unwrap();
    write_key(&node.key_file(), &key(2)).unwrap();
    (folder, names)
}

#[test]
fn a_prefix_matches_one_address_or_none() {
    let mut addresses = [Address([0xab; 32]); 3];
    addresses[1].0[4] = 0x11;
    let find = |text| find_by_prefix(text, addresses);
    assert_eq!(find("abababab1"), Ok(Some(addresses[1])));
    assert_eq!(
        find("0xABABABABAB"),
        Ok(Some(addresses[0])),
        "two names, one address"
    );
    assert_eq!(find("ffffffff"), Ok(None));
    assert_eq!(find("abababa"), Ok(None), "too short");
    assert_eq!(find("abababab").unwrap_err().code, "ambiguous_prefix");
}

#[test]
fn an_account_is_found_by_name_address_or_prefix() {
    let (folder, names) = folder();
    let address = key(1).address();
    let (hex, checked) = (address.to_string(), address.to_bech32());
    for text in [
        "erin",
        &hex,
        &format!("{hex:.10}"),
        &checked,
        &short_address(&address),
    ] {
        assert_eq!(names.address(text), Ok(address), "{text}");
    }
    assert_eq!(names.secret(&checked).unwrap().address(), address);
    assert_eq!(names.name_of(&address).as_deref(), Some("erin"));
    assert_eq!(names.address("mallory").unwrap_err().code, "not_found");
    assert!(
        names
            .address("Erin")
            .unwrap_err()
            .help
            .contains("did you mean erin")
    );
    assert_eq!(names.secret("mallory").unwrap_err().exit as u8, 3);
    assert_eq!(names.secret("../erin").unwrap_err().exit as u8, 2);
    let nowhere = Names::of(&Home::at(folder.path().join("none")));
    assert_eq!(nowhere.address("alice").unwrap_err().code, "no_testnet");
    assert_eq!(nowhere.address(&hex), Ok(address));
}

#[test]
fn a_validator_is_a_node_or_a_public_key() {
    let (_folder, names) = folder();
    let mut typed = TypedIdentities::new(&names);
    let (client, node) = (key(1).public_key(), key(2).public_key());
    assert_eq!(typed.validator_key("node4"), Ok(node));
    assert_eq!(typed.validator_key(&node.to_bech32()), Ok(node));
    assert_eq!(typed.validator_key(&client.to_string()), Ok(client));
    assert!(!typed.is_unchecked(&client.0));
    let (known, other) = (key(2).address().to_string(), key(3).address().to_bech32());
    for nobody in ["erin", &"0".repeat(64), &known, &other] {
        let refused = typed.validator_key(nobody).unwrap_err();
        assert_eq!((refused.exit as u8, &*refused.code), (3, "not_a_node"));
    }
    assert_eq!(typed.validator_key("node9").unwrap_err().code, "not_found");
}
