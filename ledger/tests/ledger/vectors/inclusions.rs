//! Vectors of the path that proves a transaction and its outcome in a block.

use super::{bytes, parsed, read};
use ledger::{
    block::{TransactionPath, TransactionTree, transactions_root},
    hash::{Hash, TxId},
    state::{Code, Outcome},
};
use serde_json::{Value, json};

/// The transaction at `index` of a block with `count`, of which every third has failed.
fn vector(count: u32, index: u32) -> Value {
    let leaf = |n: u32| {
        let mut id = [7; 32];
        id[..4].copy_from_slice(&n.to_be_bytes());
        let code = [Code::Applied, Code::Applied, Code::InsufficientBalance][n as usize % 3];
        (TxId(id), Outcome::from(code))
    };
    let all = Vec::from_iter((0..count).map(leaf));
    let leaves = || all.iter().map(|(id, outcome)| (*id, outcome));
    let path = TransactionTree::new(leaves()).path(index).expect("a leaf");
    let digits = String::from_iter(path.siblings.iter().map(Hash::to_string));
    let (id, outcome) = leaf(index);
    json!({
        "name": format!("index {index} of {count}"), "id": id,
        "inclusion": {"index": index, "count": count, "outcome": outcome.code, "path": digits},
        "transactions_root": transactions_root(leaves()), "valid": true,
    })
}

fn inclusions() -> Value {
    let valid = [
        (1, 0),
        (2, 0),
        (2, 1),
        (3, 2),
        (5, 4),
        (6, 5),
        (7, 6),
        (8, 3),
        (5000, 1234),
        (5000, 4999),
    ];
    let mut vectors = Vec::from(valid.map(|(count, index)| vector(count, index)));
    let sample = vector(7, 2);
    let path = sample["inclusion"]["path"].as_str().expect("hex");
    let changes = [
        ("a failure is called applied", "outcome", json!("applied")),
        ("another position", "index", json!(3)),
        ("a position past the end", "index", json!(10)),
        ("another count with the same shape", "count", json!(8)),
        ("a count of zero", "count", json!(0)),
        ("no path", "path", json!("")),
        ("the first hash is missing", "path", json!(path[64..])),
        ("the last hash is missing", "path", json!(path[..128])),
        ("the last byte is missing", "path", json!(path[..190])),
        ("a byte is left over", "path", json!(format!("{path}00"))),
        (
            "a hash is left over",
            "path",
            json!(format!("{path}{}", &path[..64])),
        ),
        (
            "a hash is false",
            "path",
            json!(format!("{}{}", "0".repeat(64), &path[64..])),
        ),
    ];
    for (name, field, value) in changes {
        let mut changed = sample.clone();
        changed["inclusion"][field] = value;
        (changed["name"], changed["valid"]) = (json!(name), json!(false));
        vectors.push(changed);
    }
    let mut other = sample.clone();
    (other["name"], other["valid"]) = (json!("another transaction"), json!(false));
    other["id"] = json!(TxId([9; 32]));
    vectors.push(other);
    json!({"vectors": vectors})
}

#[test]
fn inclusions_match_the_vectors() {
    let made = inclusions();
    let document = read("inclusions.json", &made);
    for vector in document["vectors"].as_array().expect("a list") {
        let inclusion = &vector["inclusion"];
        let path = bytes(&inclusion["path"]);
        let (siblings, rest) = path.as_chunks();
        let path = TransactionPath {
            index: parsed(&inclusion["index"]),
            count: parsed(&inclusion["count"]),
            siblings: siblings.iter().copied().map(Hash).collect(),
        };
        let root = path.root(parsed(&vector["id"]), parsed(&inclusion["outcome"]));
        let is_valid = rest.is_empty() && root == Some(parsed(&vector["transactions_root"]));
        assert_eq!(is_valid, vector["valid"], "{}", vector["name"]);
    }
    assert!(document == made, "the format of a path has changed");
}
