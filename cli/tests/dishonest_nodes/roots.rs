//! Tests of `verify roots` and `status`: only verified evidence makes a node agree.

use super::{Chain, World, comparing::corrupted_chain};
use crate::chain::error;
use harness::program::{assert_has, split_args};
use ledger::{
    envelope::{Attestation, AttestedRoot},
    hash::StateRoot,
    test_chain::key,
    units::Height,
};
use serde_json::{Value, json};
use std::sync::Arc;

/// A node with its own name, whose other answers `tamper` may change.
fn named(
    chain: &Arc<Chain>,
    name: &'static str,
    tamper: impl Fn(&str, &mut (u16, Value)) + Send + 'static,
) -> String {
    chain.serve(move |target, response| {
        if target == "/v1/status" {
            response.1["name"] = name.into();
        }
        tamper(target, response);
    })
}

fn pair(chain: &Arc<Chain>, tamper: fn(&str, &mut (u16, Value))) -> String {
    ["a", "b"].map(|name| named(chain, name, tamper)).join(",")
}

fn results(report: &Value) -> Vec<&str> {
    let nodes = report["nodes"].as_array().unwrap().iter();
    nodes
        .map(|node| node["verdict"]["result"].as_str().unwrap())
        .collect()
}

#[test]
fn a_majority_with_one_wrong_root_differs_from_the_certificate() {
    let world = World::new();
    let wrong = pair(&corrupted_chain(), |_, _| {});
    for command in ["verify roots", "status"] {
        world
            .program()
            .fails(&format!("{command} --node {wrong}"), 4, "roots_differ");
        let line = format!("{command} --node {wrong},{}", world.honest());
        let report = world.program().fails(&line, 4, "roots_differ");
        assert_eq!(results(&report), ["differs", "differs", "agrees"]);
    }

    std::fs::remove_file(world.dir.path().join("genesis.json")).unwrap();
    let line = format!("verify roots --no-strict --node {wrong}");
    let report = world.program().ok(&line);
    assert_eq!(report["nodes"][0]["verdict"]["compared_with"], "nodes");
    let trusted = world.chain.block(1).hash;
    world
        .program()
        .fails(&format!("{line} --trust 1:{trusted}"), 4, "roots_differ");
}

#[test]
fn nodes_without_a_valid_certificate_are_unknown() {
    let world = World::new();
    let forging = pair(&world.chain, |target, (_, answer)| {
        if target.starts_with("/v1/light") {
            answer["header"]["state_root"] = "ab".repeat(32).into();
        }
    });
    let withholding = pair(&world.chain, |target, response| {
        if target.starts_with("/v1/light") {
            *response = error(410, "pruned", "it is gone");
        }
    });
    for (nodes, code) in [(&forging, "not_compared"), (&withholding, "unchecked")] {
        let line = format!("verify roots --no-strict --node {nodes}");
        let report = world.program().fails(&line, 4, code);
        assert_eq!(results(&report), ["unknown"; 2]);
        assert_eq!(report["agree"], false);
        let report = world.program().ok(&format!("{line},{}", world.honest()));
        assert_eq!(results(&report), ["agrees"; 3]);
    }
    world
        .program()
        .fails(&format!("status --node {forging}"), 4, "not_compared");
}

#[test]
fn a_node_without_a_state_is_unknown() {
    let world = World::new();
    let late = named(&world.chain, "late", |_, response| {
        if response.1.get("ready").is_some() {
            response.1["height"] = 0.into();
            response.1["state_root"] = Value::Null;
        } else {
            *response = error(503, "not_ready", "it has no state");
        }
    });
    let line = format!(
        "verify roots --node {},{late}",
        pair(&world.chain, |_, _| {})
    );
    let report = world.program().fails(&line, 4, "unchecked");
    assert_eq!(results(&report), ["agrees", "agrees", "unknown"]);
    assert_eq!(report["not_compared"], json!([late]));
}

#[test]
fn two_certified_branches_are_a_fork() {
    let world = World::new();
    let mut branch = Chain::new();
    branch.replace_last_block();
    let other = named(&Arc::new(branch), "other", |_, _| {});
    let line = format!("verify roots --node {},{other}", world.honest());
    let report = world.program().fails(&line, 4, "roots_differ");
    assert_eq!(results(&report), ["differs"; 2]);
    assert!(
        report["certificate_fault"].to_string().contains("forked"),
        "{report}"
    );
}

#[test]
fn only_its_own_signature_speaks_for_a_hidden_validator() {
    let (validator, forger) = (key(1), key(9));
    let (right, wrong) = (Chain::new().block(1).state_root, StateRoot([7; 32]));
    for (signer, root, exit, expected) in [
        (
            &validator,
            right,
            0,
            json!({"result": "agrees", "evidence": "attestation", "age_blocks": 1}),
        ),
        (
            &validator,
            wrong,
            4,
            json!({"result": "differs", "height": 1}),
        ),
        (&forger, right, 0, json!({"result": "unknown"})),
        (&forger, wrong, 0, json!({"result": "unknown"})),
    ] {
        let world = World::new();
        let claim = AttestedRoot {
            height: Height(1),
            root,
        };
        let mut attestation = Attestation::new(signer, &world.chain.genesis.chain_id(), claim);
        attestation.node = validator.public_key();
        let signed = client::api::SignedRoot::from(attestation);
        let url = named(&world.chain, "api", move |target, response| {
            if target.starts_with("/v1/attestations") {
                *response = (200, json!({"attestations": [signed]}));
            }
        });
        world.program().ok(&format!("remote add api {url}"));
        for command in ["verify roots --no-strict", "status"] {
            let (found, report) = world.run(command);
            assert_eq!(found, exit, "{report}");
            assert_has(&report["others"][0]["verdict"], &expected);
        }
    }
}

#[test]
fn a_node_without_new_blocks_cannot_show_that_a_hidden_validator_agrees() {
    let world = World::new();
    let claim = AttestedRoot {
        height: Height(1),
        root: world.chain.block(1).state_root,
    };
    let chain_id = world.chain.genesis.chain_id();
    let signed = client::api::SignedRoot::from(Attestation::new(&key(1), &chain_id, claim));
    let url = named(&world.chain, "api", move |target, response| {
        if target == "/v1/status" {
            response.1["ready"] = false.into();
        } else if target.starts_with("/v1/attestations") {
            *response = (200, json!({"attestations": [signed]}));
        }
    });
    world.program().ok(&format!("remote add api {url}"));
    for command in ["verify roots", "status"] {
        let (_, report) = world.run(command);
        let unknown = json!({"result": "unknown", "reason": "absent"});
        assert_has(&report["others"][0]["verdict"], &unknown);
    }
}

fn without_block_1(target: &str, response: &mut (u16, Value)) {
    match target {
        "/v1/status" => response.1["earliest_block"] = 2.into(),
        "/v1/light/1" => *response = error(410, "pruned", "it is gone"),
        _ => {}
    }
}

#[test]
fn a_pruned_height_is_compared_without_its_certificate() {
    let world = World::new();
    let nodes = pair(&world.chain, without_block_1);
    let report = world.program().ok(&format!(
        "verify roots --no-strict --height 1 --node {nodes}"
    ));
    assert_has(
        &report["nodes"][0]["verdict"],
        &json!({"result": "agrees", "compared_with": "nodes"}),
    );

    let claim = AttestedRoot {
        height: Height(1),
        root: StateRoot([7; 32]),
    };
    let signed = client::api::SignedRoot::from(Attestation::new(
        &key(1),
        &world.chain.genesis.chain_id(),
        claim,
    ));
    let url = named(&world.chain, "api", move |target, response| {
        without_block_1(target, response);
        if target.starts_with("/v1/attestations") {
            *response = (200, json!({"attestations": [signed]}));
        }
    });
    world.program().ok(&format!("remote add api {url}"));
    let report = world.program().fails("verify roots", 4, "roots_differ");
    assert_eq!(report["others"][0]["agrees"], false);
}

#[test]
fn a_node_can_report_that_a_hidden_validator_differs() {
    let world = World::new();
    let url = named(&world.chain, "api", |target, (_, answer)| {
        if target == "/v1/status" {
            answer["problem_details"] =
                json!([{"kind": "root_differs", "message": "in any words"}]);
        }
    });
    world.program().ok(&format!("remote add api {url}"));
    world.program().fails("verify roots", 4, "roots_differ");
}

#[test]
fn the_plain_command_needs_a_certified_root_of_every_validator() {
    let world = World::new();
    let line = format!("verify roots --node {}", pair(&world.chain, |_, _| {}));
    let lenient = format!("{line} --no-strict");
    assert_eq!(world.program().ok(&lenient)["validators_not_checked"], 1);
    let text = world.program().run(&split_args(&lenient)).stdout;
    let first = text.lines().next().unwrap();
    assert!(first.ends_with("; 1 validator was not checked"), "{text}");
    for strict in [line, format!("{lenient} --strict")] {
        world.program().fails(&strict, 4, "unchecked");
    }

    let claim = AttestedRoot {
        height: Height(1),
        root: world.chain.block(1).state_root,
    };
    let chain_id = world.chain.genesis.chain_id();
    let signed = client::api::SignedRoot::from(Attestation::new(&key(1), &chain_id, claim));
    let url = named(&world.chain, "api", move |target, response| {
        if target.starts_with("/v1/attestations") {
            *response = (200, json!({"attestations": [signed]}));
        }
    });
    let line = format!("verify roots --node {url}");
    assert_eq!(world.program().ok(&line)["validators_not_checked"], 0);

    std::fs::remove_file(world.dir.path().join("genesis.json")).unwrap();
    let line = format!("{line},{}", world.honest());
    world.program().fails(&line, 4, "unchecked");
}
