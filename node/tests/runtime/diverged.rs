//! Starts a node whose state has diverged among three correct ones, as a memory fault might leave it. It must detect this at the first
//! block, report it and stop voting. The others must go on, and report which node differs, at which height, and in which entries.

use harness::{
    in_process::{ALICE, Net, folders},
    wait::{TIMEOUT, wait_for},
};
use ledger::{
    codec,
    state::{
        State,
        entries::{Account, Entry},
        tree::{
            Change, Difference, Op, Part, PlaceRange, Prefix, RANGE_PROOF_BYTES_MAX, RangeProof,
        },
    },
    units::Amount,
};
use node::{api::types, runtime::RecoveredNode};
use snapshot::state_diff::{ClaimedState, ProvenFault, StateHolder, decode_parts, state_diff};

const NODES: usize = 4;

/// Replaces the state with one in which alice has one coin too many.
fn diverge(recovered: &mut RecoveredNode) {
    let state = State::genesis(&recovered.genesis).unwrap();
    let account = Account {
        balance: Amount(1_001),
        ..state.account(&ALICE).unwrap()
    };
    let key = Account::key(&ALICE);
    let (key_bytes, value) = (key.encode(), codec::encode(&account));
    let mut tree = state.tree().clone();
    tree.apply(&[Change {
        place: key.place(),
        op: Op::Put {
            key: &key_bytes,
            value: &value,
        },
    }])
    .unwrap();
    recovered.folder.state =
        Some(State::from_parts(state.protocol_version(), state.height(), tree).unwrap());
}

/// A node's state at height 1, read over HTTP.
struct HttpState<'a>(&'a Net, usize);

impl HttpState<'_> {
    fn read<T: serde::de::DeserializeOwned>(&self, what: &str) -> T {
        let path = format!("/v1/states/1/{what}");
        let text = self.0.text(self.1, &path);
        serde_json::from_str(&text.unwrap_or_default()).unwrap()
    }
}

impl StateHolder for HttpState<'_> {
    type Error = ProvenFault;

    fn parts(&self, below: &Prefix) -> Result<Vec<Part>, ProvenFault> {
        let (prefix, bits) = (below.bits(), below.bit_count());
        let answer: types::StateParts = self.read(&format!("parts?prefix={prefix}&bits={bits}"));
        Ok(decode_parts(&hex::decode(answer.parts_hex).unwrap()).unwrap())
    }

    fn entries(&self, PlaceRange { from, to }: PlaceRange) -> Result<RangeProof, ProvenFault> {
        let answer: types::StateRange = self.read(&format!("entries?from={from}&to={to}"));
        let proof = hex::decode(answer.proof).unwrap();
        Ok(codec::decode(&proof, RANGE_PROOF_BYTES_MAX).unwrap())
    }

    fn fault_error(&self, fault: ProvenFault) -> ProvenFault {
        fault
    }
}

/// The entries in which two nodes differ at height 1, which are the balances of accounts.
fn differences(net: &Net, left: usize, right: usize) -> Vec<(Vec<u8>, u64, u64)> {
    let (left, right) = (HttpState(net, left), HttpState(net, right));
    let claimed = |holder: &HttpState<'_>| {
        let parts: types::StateParts = holder.read("parts");
        parts.state_root
    };
    let (old, new) = (claimed(&left), claimed(&right));
    let (old, new) = (
        ClaimedState {
            root: old,
            holder: &left,
        },
        ClaimedState {
            root: new,
            holder: &right,
        },
    );
    let mut found = Vec::new();
    let balance = |value: &[u8]| codec::decode::<Account>(value, 1 << 10).unwrap().balance.0;
    state_diff(&old, &new, |Difference { old, new, .. }| {
        let (old, new) = (old.unwrap(), new.unwrap());
        found.push((old.key.to_vec(), balance(old.value), balance(new.value)));
    })
    .unwrap();
    found
}

#[test]
fn a_diverged_state_is_detected_at_the_first_block_and_reported_by_everyone() {
    let (_folder, dirs, keys) = folders(NODES);
    let diverged = 3;
    let net = Net::start(&dirs, |i, recovered| {
        if i == diverged {
            diverge(recovered);
        }
    });
    let events = net.alarm_event(0);

    let status = wait_for("the alarm of the spoilt node", || {
        net.status(diverged).filter(|s| !s["alarm"].is_null())
    });
    assert_eq!(status["height"], 0, "it does not continue: {status}");
    assert_eq!(status["ready"], false, "{status}");

    let event = events.recv_timeout(TIMEOUT).unwrap();
    assert_eq!(event["alarm"], "peer_differs", "{event}");
    assert_eq!(event["subject"], keys[diverged].to_string(), "{event}");
    assert_eq!(event["height"], 1, "{event}");
    assert_ne!(event["here"], event["theirs"], "{event}");
    for node in 0..NODES {
        wait_for("an alarm in the metrics", || {
            net.text(node, "/metrics")?
                .contains("tintype_alarms_total 1\n")
                .then_some(())
        });
    }

    let height = |node| net.status(node).and_then(|s| s["height"].as_u64());
    wait_for("the others to go on", || {
        (0..diverged)
            .all(|node| height(node) >= Some(5))
            .then_some(())
    });
    assert_eq!(height(diverged), Some(0));

    // This must also work after the chain has gone on for so long that the state would normally be gone.
    let gone = format!("/v1/accounts/{ALICE}?height=2");
    wait_for("the next state to be dropped", || {
        net.text(0, &gone).is_none().then_some(())
    });
    for node in [0, diverged] {
        assert_eq!(net.status(node).unwrap()["disputed"], 1);
    }
    let alice = Account::key(&ALICE).encode();
    assert_eq!(differences(&net, 0, diverged), [(alice, 1_000, 1_001)]);
    net.stop();
}
