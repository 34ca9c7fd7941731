//! Typing errors and files as people save them. Nothing that was not meant is signed.

use crate::{
    net::Testnet,
    program::{number, text},
};
use ledger::{hash::Address, keys::SecretKey, test_chain::key};
use serde_json::{Value, json};
use std::{fs, io::Write, process::Stdio};

fn local_key(net: &Testnet, file: &str) -> SecretKey {
    node::config::read_key(&net.dir().join(file)).unwrap()
}

/// Writes a file, and returns its path for a command line.
fn file(net: &Testnet, name: &str, content: impl AsRef<[u8]>) -> String {
    fs::write(net.temp_path(name), content).unwrap();
    net.temp_path(name).display().to_string()
}

fn utf16(text: &str) -> Vec<u8> {
    let marked = format!("\u{feff}{text}\r\n");
    marked.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

fn with_stdin(net: &Testnet, line: &str, input: &[u8]) -> Value {
    let words: Vec<&str> = line.split(' ').chain(["--json"]).collect();
    let mut command = net.command(&words);
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(input).unwrap();
    serde_json::from_slice(&child.wait_with_output().unwrap().stdout).unwrap()
}

#[test]
fn slips_cost_nothing() {
    let net = Testnet::up();
    recipients_that_are_something_else_are_refused(&net);
    secrets_are_never_signed_or_shown(&net);
    assert_eq!(number(&net.ok("query account alice"), "nonce"), 1);
    files_are_read_as_people_save_them(&net);
    a_change_that_would_stop_the_chain_needs_force(&net);
}

fn recipients_that_are_something_else_are_refused(net: &Testnet) {
    let (bob, stranger) = (local_key(net, "keys/bob"), key(77));
    let created = net.ok(&format!(
        "tx transfer alice {} 1,000",
        stranger.address().to_bech32()
    ));
    assert_eq!(created["new_accounts"], json!([stranger.address()]));
    let mut mistyped = bob.address().to_bech32();
    let last = mistyped.pop();
    mistyped.push(if last == Some('q') { 'p' } else { 'q' });
    for to in [
        mistyped,
        bob.public_key().to_bech32(),
        bob.public_key().to_string(),
        stranger.public_key().to_string(),
        text(&created, "id").to_owned(),
        text(&created, "block_hash").to_owned(),
    ] {
        net.fails(&format!("tx transfer alice {to} 5"), 2, "invalid_address");
        net.fails(&format!("testnet fund {to} 5"), 2, "invalid_address");
        net.fails(
            &format!("tx space create s --writer {to}"),
            2,
            "invalid_address",
        );
    }
    for address in [
        bob.address().to_bech32(),
        bob.address().to_string(),
        stranger.address().to_string(),
    ] {
        net.fails(&format!("tx validator add {address}"), 3, "not_a_node");
    }
    let bobs_file = net.temp_path("bob.key").display().to_string();
    net.ok(&format!("keys export bob {bobs_file}"));
    net.fails(
        &format!("tx transfer alice carol 8 --key {bobs_file}"),
        2,
        "usage",
    );
    net.fails(
        &format!("tx transfer alce carol 8 --key {bobs_file}"),
        2,
        "usage",
    );
    let paid = net.ok(&format!(
        "tx transfer bob 0x{} 8 --key {bobs_file}",
        stranger.address()
    ));
    assert_eq!(paid["new_accounts"], json!([]));
    assert_eq!(
        net.ok(&format!("query account {}", stranger.address()))["balance"],
        1008
    );
    let output = net.run(&format!(
        "tx transfer bob {} 1 --new-address",
        Address([9; 32])
    ));
    assert!(
        output.stderr.contains(&Address([9; 32]).to_bech32()),
        "{output:?}"
    );
    net.fails("keys add Bob", 1, "exists");
}

fn secrets_are_never_signed_or_shown(net: &Testnet) {
    let [local, remote] = [local_key(net, "keys/bob"), key(77)].map(|key| hex::encode(key.seed()));
    let key_file = file(net, "seed", &local);
    for line in [
        format!("tx transfer alice {local} 1"),
        format!("tx transfer alice {remote} 1"),
        format!("tx transfer alice {local}x 1"),
        format!("tx transfer {local} bob 1"),
        format!("tx transfer alice bob {local}"),
        format!("tx transfer alice bob 1 --key {local}"),
        format!("tx validator add {local}"),
        format!("tx validator remove {local}"),
        format!("tx put notes k --value-file {key_file}"),
        format!("tx batch {key_file}"),
        format!("query account {local}"),
        format!("query tx {local}"),
        format!("keys import erin 0x{local}"),
        format!("keys add {local}"),
        format!("genesis paris={local}"),
    ] {
        let output = net.run(&line);
        assert!(
            matches!(output.exit_code, Some(1..=3)),
            "{line}: {output:?}"
        );
        let printed = output.stdout + &output.stderr;
        assert!(
            !printed.contains(&local[8..24]) && !printed.contains(&remote[8..24]),
            "{line}: {printed}"
        );
    }
}

fn files_are_read_as_people_save_them(net: &Testnet) {
    let exported = net.ok("keys export carol").to_string();
    let imported = with_stdin(net, "keys import copy -", &utf16(&exported));
    assert_eq!(
        imported["address"],
        json!(local_key(net, "keys/carol").address())
    );
    let public = file(net, "public", text(&imported, "public_key"));
    net.fails(&format!("keys import wrong {public}"), 1, "key_malformed");
    let batch = json!([
        {"kind": "create_space", "space": "notes"},
        {"kind": "put", "space": "notes", "key": "grün", "value": "1"},
    ]);
    let sent = with_stdin(net, "tx batch -", &utf16(&batch.to_string()));
    let mut edited = net.ok(&format!("query tx {}", text(&sent, "id")))["operations"][1].clone();
    let whole = net
        .ok(&format!("query tx {}", text(&sent, "id")))
        .to_string();
    net.fails(
        &format!("tx batch {}", file(net, "whole", whole)),
        2,
        "usage",
    );
    edited["key"] = "other".into();
    net.fails(
        &format!(
            "tx batch {}",
            file(net, "edited", json!([edited]).to_string())
        ),
        2,
        "usage",
    );
    net.ok("tx put notes cold -3.5");
    let address = text(&net.node("node0"), "http").replace("http://", "");
    assert_eq!(
        net.ok(&format!("query record notes grün --node {address}"))["value"],
        "1"
    );
    let large = file(net, "large", "");
    fs::File::create(&large).unwrap().set_len(1 << 36).unwrap();
    net.fails(
        &format!("tx put notes k --value-file {large}"),
        3,
        "too_large",
    );
    let offline = "tx transfer dave bob 3 --sign-only --nonce 0 --last-valid 100,000 --raw --node 127.0.0.1:1";
    let signed = file(net, "signed", utf16(&net.ok(offline).to_string()));
    assert_eq!(net.ok(&format!("tx send {signed}"))["status"], "committed");
    net.ok("snapshot take");
    let archive = net.temp_path("archive");
    net.ok(&format!("snapshot export latest {}", archive.display()));
    let verified = with_stdin(net, "snapshot verify -", &fs::read(archive).unwrap());
    assert!(number(&verified, "height") > 0);
}

fn a_change_that_would_stop_the_chain_needs_force(net: &Testnet) {
    net.ok("testnet add follower --space notes");
    net.ok("testnet stop node3");
    let absent = key(78).public_key().to_bech32();
    let batch = json!([{"kind": "approve_validator", "public_key": "node2", "power": 0}]);
    let (key, url) = (
        net.temp_path("node0.key"),
        text(&net.node("node0"), "http").to_owned(),
    );
    fs::copy(net.dir().join("node0/key"), &key).unwrap();
    // As on a host that has only its own key.
    let remote = format!(
        "--key {} --node {url} --dir {}",
        key.display(),
        net.temp_path("").display()
    );
    for line in [
        "tx validator remove node2".to_owned(),
        format!(
            "tx validator add {} --new-address --timeout 1 {remote}",
            local_key(net, "follower/key").public_key()
        ),
        format!(
            "tx batch {} --from node0",
            file(net, "change", batch.to_string())
        ),
        format!("tx validator add {absent} --timeout 1"),
        format!(
            "tx validator remove {} --timeout 1 {remote}",
            local_key(net, "node2/key").address()
        ),
    ] {
        let refused = net.fails(&line, 3, "no_quorum");
        assert!(refused.to_string().contains("not running"), "{refused}");
    }
    net.ok("tx validator remove node2 --force --from node0");
    net.ok("tx validator remove node3");
}

#[test]
fn a_genesis_takes_no_address_for_a_key_and_no_key_for_an_address() {
    let net = Testnet::empty();
    let (paris, rome) = (key(1), key(2));
    // Half of all addresses are curve points, and so pass for public keys.
    let owner = (3..)
        .map(key)
        .find(|key| ledger::keys::PublicKey(key.address().0).can_be_owned())
        .unwrap();
    let out = net.temp_path("genesis.json");
    let genesis = |rest: String| {
        format!(
            "genesis --out {} paris={} {rest}",
            out.display(),
            paris.public_key().to_bech32()
        )
    };
    for rest in [
        format!("rome={}", rome.address().to_bech32()),
        format!("rome={0} --account a={0}=1", owner.address()),
        format!("--account a={}=1", paris.public_key()),
        format!("--account a={}=1", hex::encode(paris.seed())),
        format!("--account a={}=1,5", rome.address()),
    ] {
        assert_eq!(net.run(&genesis(rest.clone())).exit_code, Some(2), "{rest}");
    }
    net.ok(&genesis(format!(
        "--account a={}=1,000",
        rome.address().to_bech32()
    )));
    let written: Value = serde_json::from_slice(&fs::read(out).unwrap()).unwrap();
    assert_eq!(
        written["accounts"],
        json!([{"name": "a", "address": rome.address(), "balance": 1000}])
    );
}
