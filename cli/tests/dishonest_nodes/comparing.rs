//! Tests of `tintype diff`: it lists the entries that differ, tells which node matches the chain, and detects nodes that send inconsistent
//! data.

use super::{Chain, World};
use crate::chain::error;
use harness::program::assert_has;
use ledger::{hash::Hash, state::tree::Part};
use serde_json::{Value, json};
use std::sync::Arc;

impl World {
    fn diff_fails(&self, left: &str, right: &str, exit: i32, code: &str) -> Value {
        let line = format!("diff {left} {right}");
        self.program().fails(&line, exit, code)
    }
}

/// A chain whose last state does not match its last header.
pub fn corrupted_chain() -> Arc<Chain> {
    let mut chain = Chain::new();
    chain.corrupt_last_state();
    Arc::new(chain)
}

#[test]
fn two_states_are_compared_down_to_their_entries() {
    let world = World::new();
    let (honest, diverged) = (world.honest(), corrupted_chain().serve(|_, _| {}));
    let (exit, report) = world.run(&format!("diff {honest} {}", world.honest()));
    assert_eq!((exit, &report["equal"]), (0, &json!(true)), "{report}");
    assert_has(&report, &json!({"height": 2, "entries": []}));

    let report = world.diff_fails(&honest, &diverged, 4, "states_differ");
    let counts = ["added", "removed", "changed"].map(|name| report[name].as_u64());
    assert_eq!(counts, [Some(1), Some(0), Some(1)], "{report}");
    assert_eq!(report["certified"], report["left"]["root"], "{report}");
    let mut found: Vec<(&Value, &Value, &Value)> = report["entries"]
        .as_array()
        .unwrap()
        .iter()
        .map(|e| (&e["key"], &e["left"]["value"], &e["right"]["value"]))
        .collect();
    found.sort_by_key(|(key, ..)| key.to_string());
    let null = Value::Null;
    let expected = [
        (&json!("notes/ghost"), &null, &json!("boo")),
        (&json!("notes/hello"), &json!("world"), &json!("WORLD")),
    ];
    assert_eq!(found, expected);

    // They agree at the height before.
    let (exit, report) = world.run(&format!("diff {diverged} {honest} --height 1"));
    assert_eq!((exit, &report["equal"]), (0, &json!(true)), "{report}");
}

#[test]
fn a_difference_is_reported_even_if_the_states_are_pruned() {
    let world = World::new();
    let pruned_node = corrupted_chain().serve(|target, response| {
        if target.starts_with("/v1/states/") {
            *response = error(410, "pruned", "it is gone");
        }
    });
    let report = world.diff_fails(&world.honest(), &pruned_node, 4, "states_differ");
    let message = report["error"]["message"].as_str().unwrap();
    assert!(message.contains("it is gone"), "{message}");
}

#[test]
fn inconsistent_data_is_detected() {
    let world = World::new();
    let honest = world.honest();
    let tampering = |what: &'static str, tamper: fn(&mut Value)| {
        corrupted_chain().serve(move |target, (_, answer)| {
            if target.contains(what) {
                tamper(answer);
            }
        })
    };
    let dishonest_nodes = [
        tampering("/parts", |answer| {
            let bytes = hex::decode(answer["parts_hex"].as_str().unwrap()).unwrap();
            let mut parts: Vec<Part> = ledger::codec::decode(&bytes, 1 << 20).unwrap();
            parts[0].hash = Hash([0; 32]);
            answer["parts_hex"] = hex::encode(ledger::codec::encode(&parts)).into();
        }),
        tampering("/parts", |answer| answer["parts_hex"] = "".into()),
        tampering("/parts", |answer| answer["parts_hex"] = "zz".into()),
        tampering("/entries", |answer| answer["proof"] = "0000000000".into()),
        tampering("/roots", |answer| answer["root"] = "ab".repeat(32).into()),
    ];
    for dishonest in dishonest_nodes {
        let report = world.diff_fails(&honest, &dishonest, 4, "verification_failed");
        let message = report["error"]["message"].as_str().unwrap();
        assert!(message.contains(&dishonest), "{message}");
    }
    let other = world.with_values(&[("/chain_id", "cd".repeat(32).into())]);
    for height in ["", " --height 2"] {
        world.diff_fails(&honest, &format!("{other}{height}"), 1, "other_chain");
    }
}

/// An old dispute, or one that only one node still knows of, must not hide another difference.
#[test]
fn disputed_heights_are_compared_first_and_then_the_latest() {
    let world = World::new();
    let disputing = |chain: Arc<Chain>, height: Value| {
        chain.serve(move |target, (_, answer)| {
            if target == "/v1/status" {
                answer["disputed"] = height.clone();
            }
        })
    };
    let null = Value::Null;
    for (left, right, height) in [
        (json!(1), &null, 2),
        (json!(1), &json!(2), 2),
        (json!(77), &null, 2),
    ] {
        let left = disputing(Arc::clone(&world.chain), left);
        let right = disputing(corrupted_chain(), right.clone());
        let (exit, report) = world.run(&format!("diff {left} {right}"));
        assert_eq!((exit, &report["height"]), (4, &json!(height)), "{report}");
    }
}

#[test]
fn a_starting_node_is_not_ready() {
    let world = World::new();
    let starting = Arc::clone(&world.chain).serve(|target, (_, answer)| {
        if target == "/v1/status" {
            answer["height"] = json!(0);
            answer["state_root"] = Value::Null;
        }
    });
    world.diff_fails(&world.honest(), &starting, 1, "not_ready");
    world.diff_fails(&starting, &world.honest(), 1, "not_ready");
}
