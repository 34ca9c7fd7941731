//! Approves changes as operators do who have only the folder of one node, with its key.

use crate::{
    load::Load,
    net::Testnet,
    program::{number, text, with_json},
    wait::eventually,
};
use ledger::test_chain::key;
use serde_json::{Value, json};
use std::{fs, os::unix::fs::symlink, process::Command};

/// The operator of one node.
struct Operator<'a>(&'a Testnet, usize);

impl Operator<'_> {
    fn dir(&self) -> std::path::PathBuf {
        self.0.dir().join(format!("node{}", self.1))
    }

    fn ok(&self, line: &str) -> Value {
        crate::net::program(&self.dir()).ok(line)
    }

    fn fails(&self, line: &str, exit_code: i32, code: &str) -> String {
        crate::net::program(&self.dir()).fails(line, exit_code, code)["error"].to_string()
    }

    /// Runs a line in a shell. Returns its standard output.
    fn shell(&self, line: &str) -> String {
        let output = Command::new("/bin/sh")
            .args(["-c", line])
            .env("PATH", self.0.temp_path("bin"))
            .env("TINTYPE_DIR", self.dir())
            .current_dir(self.0.temp_path(""))
            .output()
            .unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// The line that `query changes` prints for the only open change, once this node has it.
    fn printed_command(&self, after: &Value) -> String {
        let height = number(after, "height");
        let printed = self.shell(&format!("tintype query changes --min-height {height}"));
        let lines: Vec<_> = printed.lines().filter(|l| l.contains("tintype")).collect();
        assert_eq!(lines.len(), 1, "{printed}");
        lines[0].to_owned()
    }

    /// Names and keys by name, once this node has the height.
    fn validators(&self, height: u64) -> Vec<(String, String)> {
        let answer = self.ok(&format!("query validators --min-height {height}"));
        assert_eq!(answer["verified"], true, "{answer}");
        names_and_keys(&answer)
    }
}

fn names_and_keys(answer: &Value) -> Vec<(String, String)> {
    let pair = |v: &Value| (text(v, "name").to_owned(), text(v, "public_key").to_owned());
    let mut all = Vec::from_iter(answer["validators"].as_array().unwrap().iter().map(pair));
    all.sort();
    all
}

#[test]
fn operators_with_one_key_each_change_the_chain() {
    let net = Testnet::up_with("--protocol 7 --snapshot-interval 10");
    fs::create_dir(net.temp_path("bin")).unwrap();
    let program = env!("CARGO_BIN_EXE_tintype-under-test");
    symlink(program, net.temp_path("bin/tintype")).unwrap();
    let operators = [0, 1, 2, 3].map(|n| Operator(&net, n));
    replacing_needs_an_upgrade(&operators);
    parameters_are_pasted_and_signed_elsewhere(&operators);
    slips_are_refused(&operators);

    let load = Load::light(&net);
    net.kill("node3");
    let absent = key(78).public_key().to_bech32();
    let fatal = format!("tx validator replace node2 {absent} --timeout 1");
    operators[0].fails(&fatal, 3, "no_quorum");
    let (mut keys, mut committed) = (Vec::new(), Vec::new());
    for n in (0..4).rev() {
        keys.insert(0, (format!("node{n}"), replace_key(&operators, n)));
        committed.push(net.transfer("alice", "bob", 1));
        // A node that follows one space trusts the validators of each snapshot for the next one,
        // so only one key may change between two snapshots.
        net.advance_to_snapshot(&["node0"]);
    }
    load.wait_for(1);
    committed.extend(load.finish());
    net.assert_all_have(&committed, 4);
    assert_eq!(operators[1].validators(1), keys);
    operators[1].fails("tx transfer node1 node2 0", 2, "invalid_address");
    a_newcomer_has_its_name_on_all_nodes(&operators);
}

fn replacing_needs_an_upgrade([first, second, third, _]: &[Operator<'_>; 4]) {
    let new = key(78).public_key().to_bech32();
    for change in [
        format!("replace node3 {new}"),
        format!("add {new} --name x"),
    ] {
        let error = first.fails(&format!("tx validator {change}"), 3, "unsupported_protocol");
        assert!(error.contains("tintype tx upgrade"), "{error}");
    }
    let pending = first.ok("tx upgrade 8");
    let message = text(&pending, "message");
    assert!(message.contains("1 (node0); 3 of 4 needed"), "{message}");
    second.shell("tintype tx upgrade 8 --sign-only --nonce 0 --last-valid 9999 > signed");
    first.shell("tintype tx send signed");
    third.shell("tintype tx upgrade 8 --sign-only > signed");
    let switch = first.shell("tintype tx send signed");
    assert!(
        switch.contains("3 of 4 needed; the new rules apply from height"),
        "{switch}"
    );
}

fn parameters_are_pasted_and_signed_elsewhere([first, second, third, last]: &[Operator<'_>; 4]) {
    let line = "tx parameter operations_max 32 entry_deposit 2";
    let tried = first.ok(&format!("{line} --dry-run"));
    assert_eq!(tried["status"], "would_commit", "{tried}");
    assert_eq!(tried["approval"]["approved_by"], json!(["node0"]));
    assert_eq!(first.ok("query changes")["changes"], json!([]));
    let sent = first.ok(line);
    first.fails(line, 3, "already_approved");
    let command = second.printed_command(&sent);
    let pasted = second.shell(&command);
    assert!(
        pasted.contains("2 (node0, node1); 3 of 4 needed"),
        "{pasted}"
    );
    third.shell(&format!("{command} --sign-only > signed"));
    let made: Value = serde_json::from_str(&last.shell("tintype tx send signed --json")).unwrap();
    let from = number(&made["approval"], "applies_from_height");
    assert_eq!(from, number(&made, "height") + 1);
    last.fails(line, 3, "nothing_to_change");
}

fn slips_are_refused([.., operator]: &[Operator<'_>; 4]) {
    let new = key(78).public_key().to_bech32();
    for (change, exit_code, code) in [
        (format!("add {new} --name Node1"), 1, "exists"),
        (format!("replace node0 {new} --name node1"), 1, "exists"),
        (format!("add {new} --name a;b"), 2, "usage"),
        (format!("replace nobody {new}"), 3, "not_found"),
        ("replace node0 node1".to_owned(), 3, "unsound_change"),
    ] {
        operator.fails(&format!("tx validator {change}"), exit_code, code);
    }
    let (own, other) = (
        operator.ok("keys show"),
        Operator(operator.0, 0).ok("keys show"),
    );
    assert_eq!(own["name"], "node3");
    let public_key: ledger::keys::PublicKey = text(&other, "public_key").parse().unwrap();
    let address = public_key.address();
    let forms = [
        public_key.to_string(),
        address.to_string(),
        address.to_bech32(),
    ];
    for form in forms.iter().map(String::as_str).chain(["node0"]) {
        let tried = operator.ok(&format!("tx validator remove {form} --dry-run"));
        let expected = format!("tintype tx validator remove {}", public_key.to_bech32());
        assert_eq!(tried["approval"]["command"], expected);
    }
}

/// Follows docs/guide/validators.md. Returns the new key.
fn replace_key(operators: &[Operator<'_>; 4], n: usize) -> String {
    let (owner, net) = (&operators[n], operators[n].0);
    let [first, second, third] = [1, 2, 3].map(|step| &operators[(n + step) % 4]);
    let new = text(&owner.ok("keys add next"), "public_key").to_owned();
    let line = format!("tx validator replace node{n} {new} --new-address");
    let sent = first.ok(&line);
    assert_eq!(sent["approval"]["quorum"], false, "{sent}");
    let command = second.printed_command(&sent);
    second.shell(&command);
    let made: Value = serde_json::from_str(&third.shell(&format!("{command} --json"))).unwrap();
    let from = number(&made["approval"], "applies_from_height");
    assert_eq!(from, number(&made, "height") + 2);
    for (height, has_new) in [(from - 1, false), (from, true)] {
        let all = names_and_keys(&third.ok(&format!("query validators --height {height}")));
        assert_eq!((all.len(), all[n].1 == new), (4, has_new), "{all:?}");
    }
    third.fails(&line, 3, "nothing_to_change");

    let name = format!("node{n}");
    if net.node_dir(&name).is_running() {
        net.ok(&format!("testnet stop {name}"));
    }
    fs::rename(owner.dir().join("keys/next"), owner.dir().join("key")).unwrap();
    net.start(&name);
    net.wait_for_status(&name, |node| {
        node["voting"] == true && number(node, "height") >= from
    });
    new
}

fn a_newcomer_has_its_name_on_all_nodes([first, second, third, _]: &[Operator<'_>; 4]) {
    let (net, newcomer) = (first.0, Operator(first.0, 4));
    // No key of the genesis votes any more, and the node begins with a snapshot.
    net.ok("testnet add --sync snapshot");
    let new = text(&newcomer.ok("keys show"), "public_key").to_owned();
    newcomer.fails("tx validator add node4", 1, "no_validator_key");
    let sent = first.ok(&format!("tx validator add {new} --name lisbon --power 2"));
    let command = second.printed_command(&sent);
    // Without --name, this is the change that the first operator has begun.
    second.ok(&format!("tx validator add {new} --power 2"));
    third.shell(&format!(
        "{command} --sign-only --nonce 0 --last-valid 9 --json"
    ));
    let made: Value = serde_json::from_str(&third.shell(&format!("{command} --json"))).unwrap();
    let from = number(&made["approval"], "applies_from_height");
    let expected = first.validators(from);
    assert_eq!(expected[0], ("lisbon".to_owned(), new));
    let seen = newcomer.ok(&format!(
        "query validators --min-height {from} --unverified"
    ));
    assert_eq!(names_and_keys(&seen), expected);
    let upgrade = newcomer.ok("query upgrade --unverified").to_string();
    assert!(upgrade.contains("lisbon"), "{upgrade}");
    let tried = newcomer.shell("tintype tx validator remove lisbon --dry-run");
    assert!(
        tried.contains("voting power 2 (lisbon); 5 of 6 needed"),
        "{tried}"
    );

    net.ok("snapshot take");
    net.ok("testnet add follower --space notes");
    eventually("a node that follows one space has the names", || {
        let args = ["query", "validators", "--node", "follower", "--unverified"];
        let output = net.program().run(&with_json(&args));
        let answer = serde_json::from_str(&output.stdout).unwrap();
        (output.exit_code == Some(0) && names_and_keys(&answer) == expected)
            .then_some(())
            .ok_or(output.stdout)
    });
}
