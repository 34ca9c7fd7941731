//! Tests of the light client with fake nodes that agree, with one that lies, and with a forked chain.

use super::*;
use crate::nodes::fake_node;
use client::paths;
use ledger::{
    block::Header,
    hash::StateRoot,
    keys::SecretKey,
    test_chain::{self, alice, keys},
    units::TimestampMs,
    validators::ValidatorSet,
};
use serde_json::{Value, json};

/// The height of all nodes.
const HEIGHT: u64 = 9;

fn genesis() -> Genesis {
    genesis_of(&keys(1, 4))
}

fn genesis_of(keys: &[SecretKey]) -> Genesis {
    Genesis {
        time: now(),
        ..test_chain::genesis("made-up", keys, vec![alice(&keys[0], 1)])
    }
}

fn block(genesis: &Genesis, root: u8, signers: &[SecretKey]) -> LightBlock {
    let validators = genesis.validator_set().unwrap();
    certified(
        genesis,
        (HEIGHT, BlockHash::default()),
        root,
        signers,
        &[validators.clone(), validators],
    )
}

/// A certified block with the validator sets of its height and the next one.
fn certified(
    genesis: &Genesis,
    (height, parent): (u64, BlockHash),
    root: u8,
    signers: &[SecretKey],
    sets: &[ValidatorSet; 2],
) -> LightBlock {
    let [validators, next] = sets.clone();
    let header = Header {
        parent,
        time: TimestampMs(genesis.time.0 + height),
        state_root: StateRoot([root; 32]),
        validators: validators.hash(),
        next_validators: next.hash(),
        ..test_chain::header(genesis.chain_id(), height, signers)
    };
    LightBlock::new(test_chain::certified(header, signers), validators)
}

/// A fake node with one block.
fn node(name: &'static str, block: &LightBlock) -> Client {
    node_at(name, HEIGHT, &[], std::slice::from_ref(block))
}

/// A fake node that reports `height` and has `blocks`.
fn node_at(
    name: &'static str,
    height: u64,
    spaces: &'static [&'static str],
    blocks: &[LightBlock],
) -> Client {
    let light = |block: &LightBlock| {
        let path = paths::light(&block.header.height);
        let document = json!({
            "height": block.header.height, "hash": block.header.hash(), "header": block.header,
            "certificate": block.certificate, "validators": block.validators,
        });
        (path, document)
    };
    let blocks: BTreeMap<String, Value> = blocks.iter().map(light).collect();
    fake_node::node(name, move |path| match path {
        paths::STATUS => Some(fake_node::status(name, height, true, spaces)),
        path => blocks.get(path).cloned(),
    })
}

fn follow_all(
    clients: &[Client],
    genesis: &Genesis,
    trust: Option<Checkpoint>,
) -> Result<ChainCheckReport> {
    let args = ChainArgs {
        trust,
        trusting_period: "14d".parse().unwrap(),
        height: None,
        strict: StrictArgs::default(),
    };
    check(clients, Ok(genesis.clone()), &args)
}

#[test]
fn nodes_that_agree_are_listed() {
    let genesis = genesis();
    let block = block(&genesis, 1, &keys(1, 4));
    let clients = [node("node0", &block), node("node1", &block)];
    let report = follow_all(&clients, &genesis, None).unwrap();
    assert_eq!((report.from, report.to), (Height(0), Height(HEIGHT)));
    assert_eq!(
        (report.headers_checked, report.validator_set_changes),
        (1, 0)
    );
    let hash = block.header.hash();
    assert!(report.nodes.iter().all(|node| node.hash == Some(hash)));
    assert_eq!(report.nodes.len(), 2);
}

/// The order of the nodes and the height of the follower do not matter.
#[test]
fn a_node_that_syncs_only_spaces_does_not_set_the_target_height() {
    let genesis = genesis();
    let block = block(&genesis, 1, &keys(1, 4));
    for height in [3, 50] {
        let clients = [
            node_at("flw", height, &["notes"], &[]),
            node("node0", &block),
        ];
        let report = follow_all(&clients, &genesis, None).unwrap();
        assert_eq!(report.to, Height(HEIGHT));
        let has_block: Vec<bool> = report.nodes.iter().map(|n| n.hash.is_some()).collect();
        assert_eq!(has_block, [false, true]);
    }
}

/// The validator set changed, and the most advanced nodes have only the newest block.
#[test]
fn a_header_missing_on_one_node_is_requested_from_another() {
    let genesis = genesis();
    let old = genesis.validator_set().unwrap();
    let new = genesis_of(&keys(50, 4)).validator_set().unwrap();
    let mut parent = BlockHash::default();
    let mut blocks = Vec::new();
    for height in 1..HEIGHT {
        let next = if height + 1 == HEIGHT { &new } else { &old };
        let sets = [old.clone(), next.clone()];
        let block = certified(&genesis, (height, parent), 1, &keys(1, 4), &sets);
        parent = block.header.hash();
        blocks.push(block);
    }
    let newest = certified(
        &genesis,
        (HEIGHT, parent),
        1,
        &keys(50, 4),
        &[new.clone(), new],
    );
    let newcomer = node_at("n9", HEIGHT, &[], std::slice::from_ref(&newest));
    let archive = node_at("node0", HEIGHT - 1, &[], &blocks);
    let clients = [newcomer.clone(), newcomer.clone(), archive];
    let report = follow_all(&clients, &genesis, None).unwrap();
    assert_eq!(
        (report.to, report.validator_set_changes),
        (Height(HEIGHT), 1)
    );
    let failure = follow_all(std::slice::from_ref(&newcomer), &genesis, None).unwrap_err();
    assert!(
        failure.message.contains("needed to continue: n9: "),
        "{failure}"
    );
    // The error names the node that sent the invalid header.
    for block in &mut blocks {
        block.certificate.signatures.truncate(2);
    }
    let dishonest = node_at("dishonest", HEIGHT - 1, &[], &blocks);
    let failure = follow_all(&[newcomer, dishonest], &genesis, None).unwrap_err();
    assert_eq!(failure.code, "verification_failed");
    assert!(
        failure.message.contains("from dishonest is invalid"),
        "{failure}"
    );
}

/// Three of four validators signed each block, so both are reported.
#[test]
fn two_certified_blocks_of_one_height_are_a_fork() {
    let genesis = genesis();
    let (one, other) = (
        block(&genesis, 1, &keys(1, 4)),
        block(&genesis, 2, &keys(1, 4)[1..]),
    );
    let clients = [node("node0", &one), node("node1", &other)];
    let failure = follow_all(&clients, &genesis, None).unwrap_err();
    assert_eq!(
        (failure.exit, &*failure.code),
        (Exit::Disagreement, "forked")
    );
    for block in [&one, &other] {
        let hash = block.header.hash().to_string();
        assert!(failure.message.contains(&hash), "{failure}");
    }
    assert_eq!(failure.details["verified"], false);
    assert_eq!(failure.details["nodes"].as_array().map(Vec::len), Some(2));
}

/// A block that only two of four validators signed is no fork, but an error of the node that sent it.
#[test]
fn a_node_with_an_uncertified_block_is_named() {
    let genesis = genesis();
    let (one, false_block) = (
        block(&genesis, 1, &keys(1, 4)),
        block(&genesis, 2, &keys(1, 4)[2..]),
    );
    for clients in [
        [node("node0", &one), node("dishonest", &false_block)],
        [node("dishonest", &false_block), node("node0", &one)],
    ] {
        let failure = follow_all(&clients, &genesis, None).unwrap_err();
        let expected = (Exit::Disagreement, "verification_failed");
        assert_eq!((failure.exit, &*failure.code), expected);
        let message = &failure.message;
        assert!(
            message.contains("dishonest")
                && message.contains("height 9")
                && message.contains("2/3"),
            "{message}"
        );
    }
}

#[test]
fn a_trusted_block_must_have_the_given_hash() {
    let genesis = genesis();
    let block = block(&genesis, 1, &keys(1, 4));
    let clients = [node("node0", &block)];
    let at = |hash| Checkpoint {
        height: Height(HEIGHT),
        hash,
    };
    // There is no later block to verify.
    let failure = follow_all(&clients, &genesis, Some(at(block.header.hash()))).unwrap_err();
    assert_eq!(failure.code, "not_ahead");
    let other = at(BlockHash([9; 32]));
    let failure = follow_all(&clients, &genesis, Some(other)).unwrap_err();
    assert_eq!(failure.code, "verification_failed");
    let other_genesis = Genesis {
        chain_name: "another".into(),
        ..genesis
    };
    let failure = follow_all(&clients, &other_genesis, Some(at(block.header.hash()))).unwrap_err();
    assert_eq!(failure.code, "other_chain");
}

#[test]
fn a_period_has_a_unit() {
    let seconds = |text: &str| text.parse::<Period>().map(|p| p.0.as_secs()).ok();
    assert_eq!(seconds("90s"), Some(90));
    assert_eq!(seconds("10m"), Some(600));
    assert_eq!(seconds("36h"), Some(36 * 3600));
    assert_eq!(seconds("14d"), Some(14 * 86400));
    for wrong in ["", "14", "d", "-1d", "1.5d", "14\u{e4}"] {
        assert_eq!(seconds(wrong), None, "{wrong}");
    }
}

/// A single node that claims a height that no other has, or lags behind, does not change the target height.
#[test]
fn the_target_height_is_the_median() {
    for (heights, expected) in [
        (&[1_000_000, 9, 9, 8][..], 9),
        (&[9, 9, 9, 1], 9),
        (&[10, 9], 9),
        (&[7], 7),
    ] {
        let node = |height: &u64| node_at("node", *height, &[], &[]);
        let clients: Vec<Client> = heights.iter().map(node).collect();
        assert_eq!(
            RespondingNodes::of(&clients).unwrap().height,
            Height(expected)
        );
    }
}
