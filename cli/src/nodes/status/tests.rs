//! What follows from the rows of a survey of four validators.

use super::*;
use crate::nodes::{
    agreement::{ComparedRoot, RootReference, RootSource, RootVerdict},
    remedies::NodePlace,
};
use client::api::{
    AbsentValidator, FaultTolerance, Problem, ProblemKind,
    RemedyKind::{self, *},
};
use ledger::{
    keys::{PublicKey, SecretKey},
    units::{Power, TimestampMs},
    validators::{Validator, ValidatorSet},
};
use serde_json::json;

type Change = fn(&mut NodeStatus);

fn key(index: u8) -> PublicKey {
    SecretKey::from_seed([index; 32]).public_key()
}

fn validators() -> ValidatorSet {
    let all = (0..4).map(|index| Validator::new(key(index), Power(1)));
    ValidatorSet::new(all.collect()).unwrap()
}

fn absence(absent: &[u8]) -> Absence {
    let entry = |index: &u8| AbsentValidator {
        name: None,
        address: key(*index).address(),
        public_key: key(*index),
        power: Power(1),
        last_vote_height: None,
        absent_since_height: Height(5),
        absent_since: TimestampMs(5),
    };
    let absent = Vec::from_iter(absent.iter().map(entry));
    let is_absent = |address: &_| absent.iter().any(|one| one.address == *address);
    Absence {
        fault_tolerance: Some(FaultTolerance::of(&validators(), is_absent, "votes")),
        absent_validators: Some(absent),
    }
}

fn advise(node: &mut NodeStatus, kinds: &[RemedyKind]) {
    let advice = |kind: &RemedyKind| NodePlace::Remote.advice(&node.name, (*kind).into());
    node.remedies = kinds.iter().map(advice).collect();
}

/// The other nodes report the `absent` ones, as they do after ten seconds.
fn network(absent: &[u8]) -> NetworkStatus {
    let row = |index: u8| {
        let mut node = NodeStatus {
            voting: true,
            ready: true,
            peers: 3,
            height: Some(Height(7)),
            public_key: Some(key(index)),
            ..NodeStatus::without_details(&format!("node{index}"), State::Running, true)
        };
        if !absent.contains(&index) {
            node.absence = absence(absent);
            let problem = Problem::new(ProblemKind::ValidatorAbsent, "in any words");
            let about = |one: &u8| problem.clone().about(key(*one).address(), Height(5));
            node.problems = absent.iter().map(about).collect();
            advise(&mut node, &[StartValidators][..absent.len().min(1)]);
        }
        node
    };
    let mut status = NetworkStatus {
        nodes: (0..4).map(row).collect(),
        ..NetworkStatus::default()
    };
    status.comparison.validators = Some(validators());
    status
}

fn stop(node: &mut NodeStatus) {
    let public_key = node.public_key;
    *node = NodeStatus::without_details(&node.name, State::Stopped, node.validator);
    node.public_key = public_key;
    advise(node, &[Start]);
}

fn wipe(node: &mut NodeStatus) {
    node.voting = false;
    advise(node, &[VoteFrom]);
}

fn diverge(node: &mut NodeStatus) {
    node.verdict.result = RootVerdict::Differs(ComparedRoot {
        height: Height(5),
        root: None,
        expected_root: None,
        evidence: RootSource::Api,
        compared_with: RootReference::Alarm,
    });
    advise(node, &[Restart]);
}

fn silence(node: &mut NodeStatus) {
    node.state = State::Unreachable;
    advise(node, &[Inspect]);
}

fn concluded(mut status: NetworkStatus) -> NetworkStatus {
    status.conclude();
    status
}

fn remedies(status: &NetworkStatus) -> Vec<(&str, RemedyKind)> {
    let all = status.remedies.iter();
    all.map(|one| (&*one.node, one.remedy.kind)).collect()
}

fn own_problems(status: &NetworkStatus) -> usize {
    status
        .nodes
        .iter()
        .flat_map(NodeStatus::own_problems)
        .count()
}

/// The absent power, the spare power and the spare validators.
fn figure(absence: &Absence) -> Option<(u64, i64, u64)> {
    let figure = absence.fault_tolerance.as_ref()?;
    Some((
        figure.absent_power.0,
        figure.spare_power,
        figure.spare_validators,
    ))
}

#[test]
fn a_validator_that_cannot_vote_counts_once_and_before_any_node_misses_it() {
    for fail in [stop, wipe, diverge] {
        for absent in [&[][..], &[3]] {
            let mut status = network(absent);
            fail(&mut status.nodes[3]);
            let status = concluded(status);
            assert_eq!(figure(&status.absence), Some((1, 0, 0)));
            assert_eq!(figure(&status.nodes[1].absence), Some((1, 0, 0)));
            assert_eq!(status.unnoticed.len(), 1 - absent.len());
        }
    }
    let mut status = network(&[]);
    stop(&mut status.nodes[3]);
    status.comparison.validators = None;
    assert_eq!(figure(&concluded(status).absence), None);
}

#[test]
fn a_hidden_api_and_a_stopped_spare_do_not_lower_the_tolerance() {
    let mut status = network(&[]);
    silence(&mut status.nodes[3]);
    let mut spare = status.nodes[2].clone();
    stop(&mut spare);
    status.nodes.push(spare);
    assert_eq!(figure(&concluded(status).absence), Some((0, 1, 1)));
}

#[test]
fn a_running_spare_does_not_lower_the_tolerance() {
    let mut status = network(&[]);
    status.nodes[3].voting = false;
    status.nodes[3].signer = Some("spare".into());
    assert_eq!(figure(&concluded(status).absence), Some((0, 1, 1)));
}

#[test]
fn one_failed_validator_has_one_remedy_and_the_others_have_none() {
    let table: [(Change, RemedyKind); 4] = [
        (stop, Start),
        (wipe, VoteFrom),
        (diverge, Restart),
        (silence, StartValidators),
    ];
    for (fail, remedy) in table {
        let mut status = network(&[3]);
        fail(&mut status.nodes[3]);
        let status = concluded(status);
        assert_eq!(remedies(&status), [("node3", remedy)]);
        assert_eq!(own_problems(&status), 0);
    }
}

#[test]
fn a_missed_validator_without_a_row_is_still_reported() {
    let mut status = network(&[2, 3]);
    status.nodes.pop();
    stop(&mut status.nodes[2]);
    let status = concluded(status);
    assert_eq!(
        remedies(&status),
        [("node2", Start), ("node0", StartValidators)]
    );
    assert_eq!(own_problems(&status), 2);
}

#[test]
fn a_stopped_sentry_explains_its_validator() {
    let mut status = network(&[]);
    let mut sentry = NodeStatus::without_details("sentry", State::Running, false);
    stop(&mut sentry);
    status.nodes.push(sentry);
    let guarded = &mut status.nodes[3];
    guarded.sentry = Some("sentry".into());
    guarded.problems = vec![Problem::new(ProblemKind::CannotFollow, "no peers")];
    advise(guarded, &[Reconnect]);
    let status = concluded(status);
    assert_eq!(remedies(&status), [("sentry", Start)]);
    assert_eq!(
        (own_problems(&status), figure(&status.absence)),
        (0, Some((1, 0, 0)))
    );
}

#[test]
fn a_follower_of_spaces_does_not_hide_a_stall() {
    let mut status = network(&[]);
    status.nodes.truncate(2);
    status.nodes[0].stands_still_seconds = Some(15);
    let is_stalled = |status: &NetworkStatus| {
        let effect = status.partition_effect().unwrap();
        effect.contains("stalled at height 7")
    };
    assert!(!is_stalled(&status));
    status.nodes[1].spaces = vec!["notes".into()];
    assert!(is_stalled(&status));
}

#[test]
fn json_has_each_problem_as_a_sentence_and_with_its_kind() {
    let node = json!(network(&[3]).nodes[0]);
    assert_eq!(node["problems"], json!(["in any words"]));
    assert_eq!(node["problem_details"][0]["kind"], "validator_absent");
}

#[test]
fn a_stopped_node_has_null_fields_in_json() {
    let json = json!(NodeStatus::without_details("node0", State::Stopped, true));
    assert_eq!(json["state"], "stopped");
    for field in "pid http p2p height block_hash state_root snapshot sync".split(' ') {
        assert_eq!(json.get(field), Some(&json!(null)), "{field} of {json}");
    }
}
