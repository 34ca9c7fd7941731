//! Checks what `tintype status` prints.

use super::*;
use crate::nodes::{
    agreement::{
        ComparedRoot, NodeVerdict, RootComparison, RootReference, RootSource, RootVerdict,
    },
    remedies::NodePlace,
    status::{Agreement, SnapshotHead},
};
use client::api::{Problem, ProblemKind};
use ledger::{
    hash::{ChainId, StateRoot},
    units::Height,
};

fn render(status: &NetworkStatus) -> String {
    render_within(status, usize::MAX)
}

fn problems(message: &str) -> Vec<Problem> {
    vec![Problem::new(ProblemKind::Unknown, message)]
}

fn compared(root: StateRoot) -> ComparedRoot {
    ComparedRoot {
        height: Height(123_456),
        root: Some(root),
        expected_root: Some(StateRoot([0xab; 32])),
        evidence: RootSource::Api,
        compared_with: RootReference::Certificate,
    }
}

fn status() -> NetworkStatus {
    let root = StateRoot([0xab; 32]);
    let height = Height(123_456);
    let node = |index: u16, validator| NodeStatus {
        http: Some(format!("http://127.0.0.1:{}", 26_001 + index)),
        peers: 4,
        verdict: NodeVerdict {
            result: RootVerdict::Agrees(compared(root)),
            ..NodeVerdict::default()
        },
        voting: validator,
        height: Some(height),
        state_root: Some(root),
        snapshot: Some(SnapshotHead { height, root }),
        ..NodeStatus::without_details(&format!("node{index}"), State::Running, validator)
    };
    NetworkStatus {
        comparison: RootComparison {
            has_trust: true,
            ..RootComparison::default()
        },
        chain_id: Some(ChainId([1; 32])),
        dir: "testnet".into(),
        agreement: Some(Agreement {
            height,
            root: Some(root),
            agree: true,
            nodes: 2,
            certified: true,
        }),
        nodes: vec![node(0, true), node(1, false)],
        ..NetworkStatus::default()
    }
}

#[test]
fn the_narrow_table_fits_80_columns_with_all_values() {
    let text = render_within(&status(), 79);
    for line in text.lines() {
        assert!(line.chars().count() <= 79, "{line}");
    }
    let cells = ["127.0.0.1:26001", "123,456", "abababab", "yes", "follower"];
    for cell in cells {
        assert!(text.contains(cell), "{cell} is not in\n{text}");
    }
    assert!(
        text.contains("all nodes agree with the certified state (height 123,456"),
        "{text}"
    );
    assert_eq!(render_within(&status(), 200), render(&status()));
}

#[test]
fn problems_are_printed_below_the_table() {
    let mut status = status();
    status.nodes[1].problems = problems("its votes do not count");
    for text in [render(&status), render_within(&status, 79)] {
        assert!(
            text.contains("\nPROBLEM  node1: its votes do not count\n"),
            "{text}"
        );
    }
}

#[test]
fn a_node_that_cannot_know_the_tolerance_says_whom_to_ask() {
    let mut status = status();
    for node in &mut status.nodes {
        node.validator = false;
    }
    assert!(render(&status).ends_with("fault tolerance: unknown; ask a validator\n"));
    status.absence.absent_validators = Some(Vec::new());
    assert!(render(&status).contains("fault tolerance: unknown; ask a sentry"));
}

#[test]
fn absence_is_shown_as_the_node_reports_it() {
    let mut status = status();
    assert!(render(&status).ends_with("fault tolerance: unknown\n"));
    status.reported_by = Some("node0".into());
    status.absence = serde_json::from_value(serde_json::json!({
        "absent_validators": [{
            "name": "bern", "address": "00".repeat(32), "public_key": "00".repeat(32), "power": 1,
            "last_vote_height": 1199, "absent_since_height": 1200, "absent_since": 0,
        }],
        "fault_tolerance": {
            "total_power": 4, "absent_power": 1, "spare_power": 0, "spare_validators": 0,
            "source": "votes",
        },
    }))
    .unwrap();
    for node in &mut status.nodes {
        node.problems = problems("validator bern is absent");
    }
    let text = render(&status);
    let expected = "PROBLEM  node0, node1: validator bern is absent\n\
                    fault tolerance: one more failure can stop the chain (power 1 of 4 is absent, says node0)\n\
                    absent: bern since height 1,200\n";
    assert!(text.ends_with(expected), "{text}");
}

#[test]
fn first_blocks_and_versions_are_shown_if_they_matter() {
    let mut status = status();
    for node in &mut status.nodes {
        (node.earliest_block, node.version) = (Some(Height(1)), Some("0.1".into()));
    }
    let text = render(&status);
    assert!(
        !text.contains("EARLIEST") && !text.contains("0.1 on"),
        "{text}"
    );
    status.nodes[1].earliest_block = Some(Height(120_001));
    status.nodes[1].version = Some("0.2".into());
    for text in [render(&status), render_within(&status, 79)] {
        assert!(text.contains("120,001   123,456"), "{text}");
        assert!(text.contains("0.1 on node0; 0.2 on node1"), "{text}");
    }
}

#[test]
fn a_syncing_node_shows_its_progress_and_no_agreement() {
    let mut status = status();
    let sync = client::api::SyncProgress {
        mode: "blocks".into(),
        height: Height(1245),
        peers: 3,
        ..Default::default()
    };
    status.nodes[1].height = Some(Height(1103));
    status.nodes[1].verdict = NodeVerdict::default();
    status.nodes[1].sync = Some(sync.clone());
    for text in [render(&status), render_within(&status, 79)] {
        let row = text.lines().nth(2).unwrap();
        assert!(row.contains("syncing 1103/1245"), "{text}");
        assert!(row.ends_with('?') || row.ends_with("unknown"), "{text}");
    }
    status.nodes[1].sync = Some(client::api::SyncProgress {
        bytes_done: 30,
        bytes_total: 120,
        ..sync
    });
    assert!(render(&status).contains("syncing 25%"));
}

#[test]
fn height_and_agreement_stay_at_40_columns() {
    let mut status = status();
    status.nodes[0].name = "a-node-with-a-name-that-fills-a-whole-line".into();
    status.nodes[1].state = State::Unreachable;
    let text = render_within(&status, 39);
    assert!(width(&parts_within(&status, 39).table) <= 39, "{text}");
    assert!(
        text.lines().nth(1).unwrap().ends_with("123,456  yes"),
        "{text}"
    );
    assert!(
        text.contains("all nodes agree with the certified state (height 123,456"),
        "{text}"
    );
}

#[test]
fn the_live_view_fits_every_window() {
    let mut status = status();
    status.nodes = vec![status.nodes[0].clone(); 30];
    let problem = format!("cannot write to /{}: the disk is full", "x".repeat(90));
    status.nodes[29].problems = problems(&problem);
    for columns in [19, 39, 60, 79, 200] {
        for rows in [1, 2, 9, 23, 60] {
            let lines = live::screen(&status, "Press Ctrl-C to stop all nodes", columns, rows);
            let text = lines.join("\n");
            assert!(width(&text) <= columns && lines.len() <= rows, "{text}");
            if rows >= 23 {
                assert!(lines.join(" ").contains("the disk is full"), "{text}");
                assert!(text.contains("agree"), "{text}");
            }
        }
    }
}

#[test]
fn one_diverged_node_of_a_hundred_keeps_its_cause_and_remedy_at_80_by_24() {
    let mut status = status();
    let numbered = |number| NodeStatus {
        name: format!("node{number}"),
        problems: problems(&format!("problem {}", number % 30)),
        ..status.nodes[0].clone()
    };
    status.nodes = (0..100).map(numbered).collect();
    status.nodes[77].verdict.result = RootVerdict::Differs(compared(StateRoot([0xcd; 32])));
    let restart = client::api::RemedyKind::Restart.into();
    status.remedies = vec![NodePlace::Remote.advice("node77", restart)];

    let lines = live::screen(&status, "Press Ctrl-C to stop all nodes", 79, 23);
    let text = lines.join(" ");
    assert!(
        lines[0].starts_with("node77 differs from the certified state"),
        "{text}"
    );
    let first_row = lines.iter().find(|line| line.contains("running")).unwrap();
    assert!(
        first_row.starts_with("node77") && first_row.contains("cdcdcdcd"),
        "{text}"
    );
    for part in [
        "certified abababababab",
        "REMEDY  node77",
        "tintype node --dir",
    ] {
        assert!(text.contains(part), "{part} is not in {text}");
    }
}
