//! The test that the Rust client's README shows.

const TINTYPE: &str = env!("CARGO_BIN_EXE_tintype-under-test");

use client::{
    Client, Options, ProofChecker, Sender,
    api::Account,
    ledger::{
        genesis::Genesis, hash::Address, keys::SecretKey, transaction::Operation, units::Amount,
    },
    paths,
};
use serde_json::Value;
use std::{process::Command, time::Duration};

struct AppTestnet(tempfile::TempDir);

impl AppTestnet {
    fn run(&self, line: &str) -> Value {
        let mut command = Command::new(TINTYPE);
        command.args(line.split(' ')).args(["--json", "--dir"]);
        let output = command.arg(self.0.path()).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        serde_json::from_slice(&output.stdout).unwrap()
    }
}

impl Drop for AppTestnet {
    fn drop(&mut self) {
        self.run("testnet down");
    }
}

#[test]
fn a_payment_during_a_partition_is_made_once() {
    let testnet = AppTestnet(tempfile::tempdir().unwrap());
    let status = testnet.run("testnet --detach");
    let client = Client::new("node0", status["nodes"][0]["http"].as_str().unwrap());
    let alice = SecretKey::from_seed([1; 32]);
    let shop = Address([2; 32]);
    testnet.run(&format!(
        "testnet fund {} 1000",
        alice.address().to_bech32()
    ));
    let pay = |seconds| {
        let transfer = Operation::Transfer {
            to: shop,
            amount: Amount(5),
        };
        let options = Options::waiting(Some(Duration::from_secs(seconds)));
        let sender = Sender::new(&client)?.new_address();
        sender.send_once(&alice, &[transfer], "INV-7", options)
    };

    testnet.run("testnet partition node0,node1 node2,node3");
    assert!(pay(2).is_err(), "neither half has a quorum");
    testnet.run("testnet heal");
    pay(60).unwrap();

    let genesis = std::fs::read(testnet.0.path().join("genesis.json")).unwrap();
    let checker = ProofChecker::new(Genesis::from_json(&genesis).ok(), &client);
    let path = paths::account(&shop) + "?proof=true";
    let (answer, _) = checker.get_verified::<Account>(&path, &shop).unwrap();
    assert_eq!(answer.account.balance, Amount(5));
}

#[test]
fn the_readme_shows_this_test() {
    let readme = include_str!("../../../cli/client/README.md");
    let (_, after_constant) = readme.split_once("= \"tintype\";").unwrap();
    let (shown, _) = after_constant.split_once("```").unwrap();
    assert!(shown.contains("#[test]") && include_str!("client_readme.rs").contains(shown));
}
