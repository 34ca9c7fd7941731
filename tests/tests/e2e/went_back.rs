//! Queries take a minimum height and what people type. After `testnet load`, every follower ends,
//! and a client goes on reading.

use crate::{
    net::Testnet,
    process::ChildProcess,
    program::{number, split_args, text},
    wait::eventually,
};
use client::{Options, Sender, api::Account, paths};
use ledger::{hash::Address, keys::PublicKey, transaction::Operation, units::Amount};
use serde_json::Value;
use std::{fs, path::PathBuf, process::Stdio, time::Duration};

#[test]
fn followers_end_and_readers_go_on_when_the_chain_goes_back() {
    let net = Testnet::up_with("--validators 1");
    net.ok("tx space create notes");
    net.ok("testnet save early");
    queries_take_a_minimum_height(&net);
    queries_take_and_show_what_people_paste(&net);
    net.ok("snapshot take");
    let folder = |name: &str| net.temp_path(name).display().to_string();
    let lines = [
        "events --from 1".to_owned(),
        "events --from 1 --space notes".to_owned(),
        format!("backup {}", folder("backup")),
        format!("snapshot export latest {} --every 1", folder("exports")),
    ];
    let start = |(index, line): (usize, &String)| Following::start(&net, line, index);
    let followers: Vec<Following> = lines.iter().enumerate().map(start).collect();
    let client = net.client("node0");
    let key = node::config::read_key(&net.dir().join("keys/alice")).unwrap();
    let (to, amount) = (Address([7; 32]), Amount(5000));
    let options = Options::waiting(Some(Duration::from_secs(60)));
    let sender = Sender::new(&client).unwrap().new_address();
    let paid = sender.send(&key, &[Operation::Transfer { to, amount }], options);
    assert_eq!(client.min_height(), paid.unwrap().height);

    net.ok("testnet load early");
    net.transfer("alice", "bob", 1);
    let error = client.get::<Account>(&paths::account(&to)).unwrap_err();
    assert_eq!(error.code, "not_found", "{error}");
    for (follower, line) in followers.into_iter().zip(&lines) {
        let (exit_code, last) = follower.finish();
        assert_eq!(exit_code, Some(4), "`{line}`: {last}");
        assert_eq!(last["error"]["code"], "chain_went_back", "`{line}`: {last}");
    }
}

fn queries_take_a_minimum_height(net: &Testnet) {
    let far = net
        .program()
        .start(&split_args("query spaces --min-height 99999 --json"));
    let paid = net.transfer("alice", "bob", 1);
    let transaction = format!("tx {}", paid.id);
    for query in [
        "accounts",
        "upgrade",
        "block latest",
        "history bob",
        &transaction,
    ] {
        let answer = net.ok(&format!("query {query} --min-height {}", paid.height));
        let height = answer.get("to_height").unwrap_or(&answer["height"]);
        assert!(height.as_u64() >= Some(paid.height), "{query}: {answer}");
    }
    net.fails("query --height 1 account bob --min-height 1", 2, "usage");
    let refused = far.finish_json(5);
    assert_eq!(refused["error"]["code"], "behind", "{refused}");
    assert_eq!(number(&refused, "min_height"), 99999);
}

fn queries_take_and_show_what_people_paste(net: &Testnet) {
    let paid = net.transfer("alice", "bob", 1);
    let transaction = net.ok(&format!("query tx 0x{}", paid.id.to_uppercase()));
    assert_eq!(transaction["id"], paid.id);
    let block = net.ok(&format!("query block 0x{}", paid.block_hash.to_uppercase()));
    assert_eq!(block["height"], paid.height);
    net.fails("query block 1,000,000", 3, "future_height");
    net.fails("snapshot show 1,000,000", 3, "not_found");
    let validator = &net.ok("query validators")["validators"][0];
    let key: PublicKey = text(validator, "public_key").parse().unwrap();
    let shown = net.run("query validators").stdout;
    assert!(shown.contains(&key.to_bech32()), "{shown}");
    assert!(shown.contains(&key.address().to_bech32()), "{shown}");
}

/// A command that follows the chain. It is killed if the test fails.
struct Following {
    child: ChildProcess,
    output: PathBuf,
}

impl Following {
    /// Returns when the command has printed its first document.
    fn start(net: &Testnet, line: &str, index: usize) -> Self {
        let output = net.temp_path(&format!("follower{index}"));
        let mut command = net.command(&split_args(&format!("{line} --json")));
        command.stdout(fs::File::create(&output).unwrap());
        let child = ChildProcess::start(command.stderr(Stdio::null()));
        let following = Self { child, output };
        eventually(&format!("`{line}` prints something"), || {
            following.last_line().ok_or_else(String::new)
        });
        following
    }

    fn last_line(&self) -> Option<Value> {
        serde_json::from_str(fs::read_to_string(&self.output).ok()?.lines().last()?).ok()
    }

    fn finish(mut self) -> (Option<i32>, Value) {
        (self.child.exit_code(), self.last_line().unwrap())
    }
}
