//! The test vectors in `docs/vectors`: encoded proofs, light blocks and pictures with their expected results, for authors of other
//! verifiers. These tests verify them as such an author would, and check that this library still creates the same vectors.
//!
//! `TINTYPE_WRITE_VECTORS=1 cargo test -p tintype-ledger --test ledger vectors` writes them again.

mod inclusions;
mod operations;
mod pictures;
mod transactions;

use crate::samples::voters;
use ledger::{
    block::Header,
    codec,
    genesis::Genesis,
    hash::{ChainId, StateRoot},
    keys::SecretKey,
    light::{LightBlock, LightError, TrustedHeader},
    state::tree::{
        EntryRef, PageLimits, Place, PlaceRange, Proof, RANGE_PROOF_BYTES_MAX, RangeProof, Tree,
    },
    test_chain::{self, certified, genesis, keys, validator_set},
};
use serde_json::{Value, json};
use std::path::Path;

fn place(n: u8) -> Place {
    Place([n; 32])
}

/// Entries at 0x11…, 0x22…, up to 0x99….
fn tree() -> (Tree, Vec<Value>) {
    let entries: Vec<_> = (1..10u8)
        .map(|n| (place(n * 0x11), vec![b'k', n], vec![n; usize::from(n)]))
        .collect();
    let tree = Tree::build(entries.iter().map(|(place, key, value)| EntryRef {
        place: *place,
        key,
        value,
    }));
    let shown = entries
        .iter()
        .map(|(place, key, value)| shown(place, key, value));
    (tree.expect("in order"), shown.collect())
}

fn shown(place: &Place, key: &[u8], value: &[u8]) -> Value {
    json!({"place": place, "key": hex::encode(key), "value": hex::encode(value)})
}

/// The bytes with one bit flipped.
fn bent(bytes: &[u8], at: usize) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    bytes[at] ^= 1;
    bytes
}

fn proofs() -> Value {
    let (tree, entries) = tree();
    let (root, empty) = (tree.root(), Tree::default());
    let one = |name: &str, root: StateRoot, n: u8, proof: Vec<u8>| {
        let at = place(n);
        let found = proven(root, &at, &proof);
        json!({"name": name, "root": root, "place": at, "proof": hex::encode(proof), "result": found})
    };
    let prove = |tree: &Tree, n: u8| codec::encode(&tree.prove(&place(n)));
    let valid = |name: &str, tree: &Tree, n: u8| one(name, tree.root(), n, prove(tree, n));
    let there = prove(&tree, 0x55);
    let last = there.len() - 1;
    let longer = [&there[..], &[0]].concat();
    let vectors = vec![
        valid("inclusion", &tree, 0x55),
        valid("inclusion, the first entry", &tree, 0x11),
        valid("absence, by another entry", &tree, 0x56),
        valid("absence, beyond all entries", &tree, 0xff),
        valid("absence, of an empty tree", &empty, 0x55),
        one("invalid: of another place", root, 0x66, there.clone()),
        one(
            "invalid: of another root",
            empty.root(),
            0x55,
            there.clone(),
        ),
        one(
            "invalid: a sibling's hash changed",
            root,
            0x55,
            bent(&there, 20),
        ),
        one("invalid: the value changed", root, 0x55, bent(&there, last)),
        one("invalid: a byte left over", root, 0x55, longer),
        one("invalid: a byte missing", root, 0x55, there[1..].to_vec()),
    ];
    json!({"entries": entries, "root": root, "vectors": vectors})
}

/// The result of a proof, as in the vectors.
fn proven(root: StateRoot, at: &Place, proof: &[u8]) -> Value {
    let Ok(proof) = codec::decode::<Proof>(proof, 1 << 20) else {
        return json!("invalid");
    };
    match proof.verify(root, at) {
        Ok(Some(entry)) => shown(&entry.place, entry.key, entry.value),
        Ok(None) => json!("absent"),
        Err(_) => json!("invalid"),
    }
}

fn ranges() -> Value {
    let (tree, entries) = tree();
    let root = tree.root();
    let of = |from: u8, to: u8| PlaceRange {
        from: place(from),
        to: place(to),
    };
    let one = |name: &str, range: PlaceRange, proof: Vec<u8>| {
        let found = proven_range(root, range, &proof);
        let proof = hex::encode(proof);
        json!({"name": name, "root": root, "from": range.from, "to": range.to, "proof": proof, "result": found})
    };
    let prove = |range, entries| {
        let bytes = u64::MAX;
        codec::encode(&tree.prove_range(range, PageLimits { entries, bytes }))
    };
    let valid = |name: &str, range: PlaceRange| one(name, range, prove(range, 100));
    let (part, narrower) = (of(0x30, 0x70), of(0x40, 0x70));
    let middle = prove(part, 100);
    let first_value = middle.len() / 2;
    let longer = [&middle[..], &[0]].concat();
    let vectors = vec![
        valid("all", PlaceRange::ALL),
        valid("a part", part),
        valid("from entry to entry", of(0x33, 0x77)),
        valid("nothing, between two entries", of(0x34, 0x43)),
        valid("nothing, after all entries", of(0xa0, 0xff)),
        one("a first page of two", part, prove(part, 2)),
        one(
            "a narrower range than was proven for",
            narrower,
            prove(of(0x34, 0x70), 100),
        ),
        one(
            "a wider range: there is more",
            of(0x30, 0x90),
            middle.clone(),
        ),
        one("invalid: it begins late", of(0x20, 0x70), middle.clone()),
        one(
            "invalid: it shows what lies outside",
            of(0x30, 0x60),
            middle.clone(),
        ),
        one("invalid: one bit changed", part, bent(&middle, first_value)),
        one("invalid: a byte left over", part, longer),
    ];
    json!({"entries": entries, "root": root, "vectors": vectors})
}

/// The result of a range proof, as in the vectors.
fn proven_range(root: StateRoot, range: PlaceRange, proof: &[u8]) -> Value {
    let Ok(proof) = codec::decode::<RangeProof>(proof, RANGE_PROOF_BYTES_MAX) else {
        return json!("invalid");
    };
    let Ok(proven) = proof.verify(root, range) else {
        return json!("invalid");
    };
    let entries = proven.entries.iter();
    let entries: Vec<Value> = entries.map(|e| shown(&e.place, e.key, e.value)).collect();
    json!({"entries": entries, "next": proven.next})
}

/// A block of the validators with these keys, signed by some of them.
fn signed_block(
    chain: ChainId,
    height: u64,
    keys: &[SecretKey],
    signers: &[SecretKey],
) -> LightBlock {
    let header = Header {
        state_root: StateRoot([height.to_be_bytes()[7]; 32]),
        protocol_version: 5,
        ..test_chain::header(chain, height, keys)
    };
    LightBlock::new(certified(header, signers), validator_set(keys))
}

fn light() -> Value {
    let own = voters();
    let genesis = Genesis {
        protocol_version: 5,
        ..genesis("vectors", &own, vec![])
    };
    let block = |height: u64, keys: &[SecretKey], signers: &[SecretKey]| {
        signed_block(genesis.chain_id(), height, keys, signers)
    };
    let half = keys(3, 4);
    let untrusted = keys(11, 4);
    let one = |name: &str, block: LightBlock| {
        let bytes = codec::encode(&block);
        let result = believed(&genesis, &bytes);
        json!({"name": name, "light_block": hex::encode(bytes), "result": result})
    };
    let mut other_chain = block(9, &own, &own);
    other_chain.header.chain.0[0] ^= 1;
    let mut other_root = block(9, &own, &own);
    other_root.header.state_root.0[0] ^= 1;
    let vectors = vec![
        one("the first block", block(1, &own, &own)),
        one("three of four signed", block(9, &own, &own[..3])),
        one(
            "half of the validators were replaced",
            block(9, &half, &half),
        ),
        one(
            "too far: all validators were replaced",
            block(9, &untrusted, &untrusted),
        ),
        one("false: two of four signed", block(9, &own, &own[..2])),
        one(
            "false: the first block, voted on by others",
            block(1, &half, &half),
        ),
        one("false: of another chain", other_chain),
        one("false: another state root than was signed", other_root),
    ];
    json!({"genesis": genesis, "chain_id": genesis.chain_id(), "vectors": vectors})
}

/// The result of verifying a light block from the genesis, as in the vectors.
fn believed(genesis: &Genesis, block: &[u8]) -> Value {
    let block = LightBlock::decode(block).expect("a light block");
    match TrustedHeader::genesis(genesis)
        .expect("sound")
        .verify(block)
    {
        Ok(trusted) => json!({
            "height": trusted.height(),
            "hash": trusted.hash(),
            "state_root": trusted.state().expect("a block").root(),
        }),
        Err(LightError::TooFar { .. }) => json!("too far"),
        Err(_) => json!("false"),
    }
}

/// Reads the file. Writes it first if requested.
fn read(name: &str, made: &Value) -> Value {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../docs/vectors")
        .join(name);
    if std::env::var_os("TINTYPE_WRITE_VECTORS").is_some() {
        let text = serde_json::to_string_pretty(made).expect("JSON");
        std::fs::write(&path, text + "\n").expect("written");
    }
    serde_json::from_slice(&std::fs::read(path).expect("read")).expect("JSON")
}

fn parsed<T: serde::de::DeserializeOwned>(value: &Value) -> T {
    serde_json::from_value(value.clone()).expect("of its type")
}

fn bytes(value: &Value) -> Vec<u8> {
    hex::decode(value.as_str().expect("text")).expect("hex")
}

/// Checks that every vector has its expected result, and that this library still creates the same vectors.
fn check(name: &str, made: &Value, result: impl Fn(&Value, &Value) -> Value) {
    let document = read(name, made);
    for vector in document["vectors"].as_array().expect("a list") {
        let found = result(&document, vector);
        assert_eq!(found, vector["result"], "{name}: {}", vector["name"]);
        let text = vector["name"].as_str().expect("text");
        let failed = ["\"invalid\"", "\"false\"", "\"too far\""].contains(&&*found.to_string());
        let expected = ["invalid", "false", "too far"]
            .iter()
            .any(|w| text.starts_with(w));
        assert_eq!(failed, expected, "{name}: {text}: {found}");
    }
    assert!(
        document == *made,
        "{name}: the vectors are no longer what is made; a format has changed"
    );
}

#[test]
fn proofs_match_the_vectors() {
    check("proofs.json", &proofs(), |_, v| {
        proven(
            parsed(&v["root"]),
            &parsed(&v["place"]),
            &bytes(&v["proof"]),
        )
    });
}

#[test]
fn range_proofs_match_the_vectors() {
    check("range-proofs.json", &ranges(), |_, v| {
        let range = PlaceRange {
            from: parsed(&v["from"]),
            to: parsed(&v["to"]),
        };
        proven_range(parsed(&v["root"]), range, &bytes(&v["proof"]))
    });
}

#[test]
fn light_blocks_match_the_vectors() {
    check("light-blocks.json", &light(), |document, v| {
        believed(&parsed(&document["genesis"]), &bytes(&v["light_block"]))
    });
}
