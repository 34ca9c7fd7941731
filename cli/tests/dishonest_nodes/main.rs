//! Runs the program against dishonest nodes. What it shows as verified must be true, and what cannot be verified must be hidden unless the
//! user accepts it.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test fails by panicking"
)]

mod chain;
mod comparing;
mod roots;

use chain::{Chain, error};
use harness::program::{Program, split_args, with_json};
use serde_json::{Value, json};
use std::sync::Arc;
use tempfile::TempDir;

/// A folder with a chain's genesis, and fake nodes of this chain.
struct World {
    chain: Arc<Chain>,
    dir: TempDir,
}

impl World {
    fn new() -> Self {
        let chain = Arc::new(Chain::new());
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("genesis.json"), chain.genesis.to_json()).unwrap();
        // The blocks are from 1970.
        std::fs::write(dir.path().join("client.toml"), "max_age = '200y'").unwrap();
        Self { chain, dir }
    }

    fn honest(&self) -> String {
        self.chain.serve(|_, _| {})
    }

    /// A node that sets these JSON pointers to these values in every answer.
    fn with_values(&self, lies: &[(&str, Value)]) -> String {
        let lies: Vec<(String, Value)> = lies
            .iter()
            .map(|(place, value)| ((*place).to_owned(), value.clone()))
            .collect();
        self.chain.serve(move |_, (_, answer)| {
            for (place, value) in &lies {
                *answer.pointer_mut(place).unwrap() = value.clone();
            }
        })
    }

    /// A node that removes these fields from every answer, and then changes the rest with `tamper`.
    fn without_fields(
        &self,
        fields: &'static [&str],
        tamper: impl Fn(&mut Value) + Send + 'static,
    ) -> String {
        self.chain.serve(move |_, (_, answer)| {
            let map = answer.as_object_mut().unwrap();
            fields.iter().for_each(|field| drop(map.remove(*field)));
            tamper(answer);
        })
    }

    /// Runs a query on the node. Returns the exit code and the document.
    fn query(&self, node: &str, line: &str) -> (i32, Value) {
        self.run(&format!("query --node {node} {line}"))
    }

    /// Saves an answer to a file and verifies it offline.
    fn verify(&self, answer: &Value) -> (i32, Value) {
        let file = self.dir.path().join("answer.json");
        std::fs::write(&file, answer.to_string()).unwrap();
        self.run(&format!("verify answer {}", file.display()))
    }

    fn program(&self) -> Program {
        Program::new(env!("CARGO_BIN_EXE_tintype"), self.dir.path())
    }

    fn run(&self, line: &str) -> (i32, Value) {
        let output = self.program().run(&with_json(&split_args(line)));
        let document = serde_json::from_str(&output.stdout);
        let document = document.unwrap_or_else(|e| panic!("{line}: {e}: {output:?}"));
        (output.exit_code.unwrap(), document)
    }

    #[track_caller]
    fn shown(&self, node: &str, line: &str) -> Value {
        let (exit, document) = self.query(node, line);
        assert_eq!(exit, 0, "{line}: {document}");
        document
    }

    #[track_caller]
    fn refused(&self, node: &str, line: &str, code: &str) -> Value {
        let query = format!("query --node {node} {line}");
        let document = self.program().fails(&query, 4, code);
        assert!(document.get("balance").is_none(), "{line}: {document}");
        document
    }
}

/// Queries whose answers can be fully proven.
fn provable_queries(world: &World) -> Vec<String> {
    let [applied, failed] = world.chain.ids();
    let mut lines: Vec<String> = [
        "account alice",
        "account alice --height 1",
        "account alice --height 0",
        "record notes hello",
        "space notes",
        "validators",
        "block 1",
        "block latest",
    ]
    .map(str::to_owned)
    .into();
    lines.extend([applied, failed].map(|id| format!("tx {id}")));
    lines
}

#[test]
fn an_honest_node_is_verified_and_shown() {
    let world = World::new();
    let node = world.honest();
    for line in provable_queries(&world) {
        let document = world.shown(&node, &line);
        assert_eq!(document["verified"], true, "{line}: {document}");
    }
    let (exit, absent) = world.query(&node, "record notes nothing");
    assert_eq!((exit, &absent["verified"]), (3, &json!(true)), "{absent}");
}

#[test]
fn answers_that_contradict_their_proof_are_rejected() {
    let world = World::new();
    let [applied, failed] = world.chain.ids();
    let other = "07".repeat(32);
    let (record, block) = ("record notes hello", "block 1");
    let (applied, failed) = (format!("tx {applied}"), format!("tx {failed}"));
    for (line, place, lie) in [
        ("account alice", "/balance", json!(999_999_999)),
        ("account alice", "/address", json!(other)),
        ("account alice", "/nonce", json!(77)),
        (record, "/space", json!("OTHER-SPACE")),
        (record, "/key", json!("OTHER-KEY")),
        (record, "/key_hex", json!("00")),
        (record, "/value", json!("LIE")),
        (record, "/value", json!(null)),
        (record, "/value_hex", json!("4c4945")),
        ("space notes", "/space", json!("OTHER-SPACE")),
        ("space notes", "/owner", json!(other)),
        ("validators", "/validators/0/address", json!(other)),
        ("validators", "/validators/0/power", json!(9)),
        (block, "/height", json!(2)),
        (block, "/hash", json!(other)),
        (block, "/parent", json!(other)),
        (block, "/time", json!(5)),
        (block, "/proposer", json!(other)),
        (block, "/state_root", json!(other)),
        (block, "/transactions/0", json!(other)),
        (block, "/transactions", json!([])),
        (block, "/outcomes/0", json!("not_a_writer")),
        (block, "/header/state_root", json!(other)),
        (block, "/certificate/signatures", json!([])),
        (&applied, "/id", json!(other)),
        (&applied, "/block_hash", json!(other)),
        (&applied, "/state_root", json!(other)),
        (&applied, "/index", json!(1)),
        (&applied, "/height", json!(null)),
        (&applied, "/status", json!("failed")),
        (&applied, "/inclusion/path", json!(other)),
        (&applied, "/inclusion/count", json!(2)),
        (&applied, "/header/time", json!(5)),
        (&applied, "/certificate/signatures", json!([])),
        (&failed, "/inclusion/outcome", json!("applied")),
        (&failed, "/status", json!("committed")),
        (&failed, "/code", json!("not_a_writer")),
    ] {
        // A transaction query also requests the pictures, which lack this field.
        let (pointer, value) = (place.to_owned(), lie.clone());
        let kind = line.split(' ').next().unwrap();
        let path = match kind {
            "tx" => "/v1/transactions/",
            _ => "/v1/",
        };
        let node = world.chain.serve(move |target, (_, answer)| {
            if target.starts_with(path) {
                *answer.pointer_mut(&pointer).unwrap() = value.clone();
            }
        });
        let (exit, document) = world.query(&node, line);
        let found = (exit, &document["error"]["code"]);
        let expected = (4, &json!("verification_failed"));
        assert_eq!(found, expected, "{line} with {place} {lie}: {document}");
    }
}

/// The node returns a different, valid block.
#[test]
fn a_block_must_be_the_requested_one() {
    let world = World::new();
    let chain = Arc::clone(&world.chain);
    let second = world.shown(&world.honest(), "block 2")["hash"].clone();
    let node = chain.serve({
        let first = world.chain.block(1);
        move |_, (_, answer)| *answer = json!(first)
    });
    world.refused(&node, "block 2", "verification_failed");
    // `1` is always a height, even if the hash of another block starts with it.
    assert_ne!(world.shown(&node, "block 1")["hash"], second);
}

#[test]
fn unproven_fields_are_kept_apart() {
    let world = World::new();
    let node = world.with_values(&[("/next_nonce", json!(424_242)), ("/name", json!("mallory"))]);
    let account = world.shown(&node, "account alice");
    assert_eq!(account["verified"], true);
    assert_eq!(account["name"], "alice");
    assert_eq!(account["node_says"], json!({"next_nonce": 424_242}));
    assert!(account.get("next_nonce").is_none(), "{account}");

    // Names from the node are replaced with local ones.
    let node = world.with_values(&[("/validators/0/name", json!("mallory"))]);
    let list = world.shown(&node, "validators");
    assert_eq!(list["validators"][0]["name"], "node0", "{list}");

    let [_, failed] = world.chain.ids();
    let line = format!("tx {failed}");
    let node = world.chain.serve(|target, (_, answer)| {
        if target.starts_with("/v1/transactions/") {
            answer["message"] = json!("LIE");
            answer["elapsed_ms"] = json!(3);
            answer["replaced_by"] = json!("07".repeat(32));
        }
    });
    let shown = world.shown(&node, &line);
    assert_eq!(shown["message"], "the sender's balance was too small");
    assert_eq!(shown["node_says"], json!({"message": "LIE"}));
    assert_eq!(shown["elapsed_ms"], json!(null));
    assert_eq!(shown["replaced_by"], json!(null));
}

#[test]
fn what_a_transaction_means_is_not_taken_from_the_node() {
    let world = World::new();
    let detail = world.chain.detail(2);
    let line = format!("tx {}", detail.id);
    let lies = json!({
        "role": "report", "failure": "LIE", "memo": "LIE", "reference": "LIE", "fee": 424_242,
        "actions": [{"operation": 0, "kind": "memo", "text": "LIE"}],
        "receipt": {
            "id": detail.id, "fuel": 1, "fee": 0, "result": "LIE", "events": [], "calls": [],
            "error": null, "page": null,
        },
    });
    let node = world.chain.serve(move |target, (_, answer)| {
        let item = if target.starts_with("/v1/blocks/2") {
            answer["transactions_detail"] = json!([detail]);
            answer["sent_transactions"] = 424_242.into();
            &mut answer["transactions_detail"][0]
        } else if target.starts_with("/v1/transactions/") {
            answer["sender"] = json!(detail.content.sender);
            answer["nonce"] = json!(detail.content.nonce);
            answer["operations"] = json!(detail.content.operations);
            answer["transaction"] = json!(detail.content.transaction);
            answer
        } else {
            return;
        };
        for (name, lie) in lies.as_object().unwrap() {
            item[name] = lie.clone();
        }
    });
    for (line, item) in [(&*line, ""), ("block 2", "/transactions_detail/0")] {
        for option in ["", " --proof"] {
            let shown = world.shown(&node, &format!("{line}{option}"));
            let text = shown.to_string();
            assert!(!text.contains("LIE") && !text.contains(":424242"), "{text}");
            let item = shown.pointer(item).unwrap();
            assert_eq!(item["role"], "user", "{text}");
            assert_eq!(item["failure"], "insufficient_balance", "{text}");
        }
    }
}

/// A dishonest node may simply leave the proof out.
#[test]
fn an_unproven_answer_is_shown_only_with_unverified() {
    let world = World::new();
    let state_proof = &["proof", "header", "certificate"];
    let raise_balance = |answer: &mut Value| answer["balance"] = json!(999_999_999);
    let node = world.without_fields(state_proof, raise_balance);
    let refusal = world.refused(&node, "account alice", "unverified");
    let text = refusal.to_string();
    assert!(
        text.contains("--unverified") && text.contains("no proof"),
        "{text}"
    );
    let shown = world.shown(&node, "account alice --unverified");
    assert_eq!(shown["verified"], false);
    assert_eq!(shown["balance"], 999_999_999);

    for fields in [&["proof"][..], &["header", "certificate"], &["certificate"]] {
        let node = world.without_fields(fields, |_| ());
        for line in [
            "account alice",
            "record notes hello",
            "space notes",
            "validators",
        ] {
            world.refused(&node, line, "unverified");
        }
    }
    // An invalid proof is rejected even with `--unverified`.
    let node = world.with_values(&[("/balance", json!(1))]);
    world.refused(&node, "account alice --unverified", "verification_failed");
    // The same for the genesis state, which needs no certificate.
    let node = world.with_values(&[("/balance", json!(1))]);
    world.refused(&node, "account alice --height 0", "verification_failed");
}

#[test]
fn absence_must_be_proven_too() {
    let world = World::new();
    let denies = world.chain.serve(|_, response| {
        *response = error(404, "not_found", "there is none");
    });
    world.refused(&denies, "account alice", "unverified");
    let (exit, document) = world.query(&denies, "account alice --unverified");
    assert_eq!(
        (exit, &document["verified"]),
        (3, &json!(false)),
        "{document}"
    );
    // The node denies an account, but sends the proof that it exists.
    let denies = world.chain.serve(|_, response| {
        *response = Chain::absent(&response.1);
    });
    world.refused(&denies, "account alice", "verification_failed");
}

/// Only its path proves the outcome of a transaction.
#[test]
fn a_transaction_without_its_path_is_unverified() {
    let world = World::new();
    let [applied, _] = world.chain.ids();
    let line = format!("tx {applied}");
    for fields in [&["inclusion"], &["header"], &["certificate"]] {
        let node = world.without_fields(fields, |_| ());
        world.refused(&node, &line, "unverified");
        let shown = world.shown(&node, &format!("{line} --unverified"));
        assert_eq!(shown["verified"], false, "{shown}");
    }

    let pending = world.chain.serve(|_, (_, answer)| {
        for field in ["height", "block_hash", "state_root", "index", "inclusion"] {
            answer[field] = json!(null);
        }
        answer["status"] = json!("pending");
    });
    let shown = world.shown(&pending, &line);
    let found = (&shown["status"], &shown["verified"]);
    assert_eq!(found, (&json!("pending"), &json!(false)), "{shown}");
    world.refused(&pending, &format!("{line} --proof"), "unverified");
}

#[test]
fn a_missing_or_invalid_genesis_is_an_error() {
    let world = World::new();
    let file = world.dir.path().join("genesis.json");
    let node = world.honest();
    std::fs::write(&file, "{}").unwrap();
    let (exit, document) = world.query(&node, "validators");
    assert_ne!(exit, 0, "{document}");
    std::fs::remove_file(&file).unwrap();
    for line in ["validators", "block latest"] {
        world.refused(&node, line, "unverified");
        let shown = world.shown(&node, &format!("{line} --unverified"));
        assert_eq!(shown["verified"], false, "{line}");
    }
}

/// A saved answer is verified with the proof in the file, and its fields are compared with what is proven.
#[test]
fn a_saved_answer_is_checked_offline() {
    let world = World::new();
    let node = world.honest();
    let alice = world.chain.alice.address();
    let queries = [
        "account alice",
        "record notes hello",
        "space notes",
        "validators",
    ];
    let mut saved: Vec<Value> = queries
        .iter()
        .map(|line| world.shown(&node, &format!("{line} --proof")))
        .collect();
    saved.extend(
        [
            format!("/v1/accounts/{alice}?proof=true"),
            format!("/v1/accounts/{alice}?height=0&proof=true"),
            "/v1/spaces/notes/records/hello?proof=true".into(),
            "/v1/spaces/notes?proof=true".into(),
            "/v1/validators?proof=true".into(),
            "/v1/blocks/2".into(),
        ]
        .map(|target| world.chain.answer(&target).1),
    );
    for answer in &saved {
        let (exit, report) = world.verify(answer);
        let found = (exit, &report["verified"], &report["height"]);
        assert_eq!(found, (0, &json!(true), &answer["height"]), "{report}");
        let not_proven = report["not_proven"].as_array().unwrap();
        assert_eq!(
            not_proven.contains(&json!("next_nonce")),
            answer.get("next_nonce").is_some(),
            "{report}"
        );
        let proven = &report["proven"];
        assert_eq!(proven.get("balance"), answer.get("balance"), "{report}");
        assert_eq!(proven.get("next_nonce"), None, "{report}");
    }
    for (n, place, lie) in [
        (0, "/balance", json!(999_999_999)),
        (0, "/address", json!("07".repeat(32))),
        (1, "/value", json!("LIE")),
        (1, "/key", json!("OTHER")),
        (2, "/changes", json!(77)),
        (3, "/validators/0/power", json!(9)),
        (5, "/nonce", json!(77)),
        (9, "/state_root", json!("07".repeat(32))),
    ] {
        let mut altered = saved[n].clone();
        *altered.pointer_mut(place).unwrap() = lie;
        let (exit, report) = world.verify(&altered);
        let found = (exit, &report["error"]["code"]);
        assert_eq!(
            found,
            (4, &json!("verification_failed")),
            "{place}: {report}"
        );
    }
    let bare = world.shown(&node, "account alice");
    let (exit, report) = world.verify(&bare);
    assert_eq!((exit, &report["error"]["code"]), (4, &json!("unverified")));
    let (exit, report) = world.verify(&json!({"x": 1}));
    assert_eq!((exit, &report["error"]["code"]), (1, &json!("bad_answer")));
    let (exit, report) = world.query(&node, "accounts --proof");
    assert_eq!((exit, &report["error"]["code"]), (2, &json!("usage")));
}

#[test]
fn a_forged_payment_cannot_pass_as_its_block() {
    let world = World::new();
    let mut forged = json!(world.chain.block(1));
    assert_eq!(world.verify(&forged).0, 0);
    forged["operations"] = json!([{"kind": "transfer", "amount": 5000}]);
    assert_eq!(world.verify(&forged).1["error"]["code"], "bad_answer");
}
